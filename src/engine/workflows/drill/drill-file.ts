import { z } from 'zod';
import { UsageError } from '../../errors.ts';
import { REPOSITORY_LOCATION } from '../../model/repository-location.ts';
import { readYaml } from '../../system/read-yaml.ts';
import { findLine } from '../../system/yaml-lines.ts';
import { isRecord } from '../../model/is-record.ts';
import { MACHINE_NAMES } from '../../model/machine-names.ts';
import { ENGINES, PRACTICE_ENGINE } from './engines.ts';
import { faultSchema, MAX_DRILL_MS } from './fault.ts';
import { commandText } from '../../model/command.ts';

/** Largest drill file, in bytes. */
export const MAX_DRILL_FILE_BYTES = 256 * 1024;

const PROSE = ['title', 'service', 'environment', 'controls', 'text', 'owner'];

const text = z.string().min(1).max(500);
const date = z
  .string()
  .regex(/^\d{4}-\d{2}-\d{2}$/, 'takes a date such as 2026-03-14')
  .refine(isDay, { error: 'this day does not exist' });

const loadSchema = z.strictObject({
  clients: z.int().min(1).max(256).default(8),
  /** Operations per second of all clients together. */
  rate: z.int().min(1).max(10_000).default(300),
  /** A run with a lower rate before the fault is void, because it would prove little. */
  minRate: z.int().min(1).max(10_000).default(100),
  valueBytes: z.int().min(16).max(16_384).default(64),
  keys: z.int().min(1).max(100_000).default(256),
  /** The percentage of operations that are linearizable reads. */
  readPercent: z.int().min(0).max(90).default(10),
  /** Milliseconds of load before the first fault. */
  warmupMs: z.int().min(200).max(600_000).default(2000),
  /** How long a client waits for one answer. */
  timeoutMs: z.int().min(50).max(60_000).default(1500),
});

const objectivesSchema = z.strictObject({
  rtoMs: z.int().min(1).optional(),
  rpoMs: z.int().min(0).optional(),
  rpoLost: z.int().min(0).optional(),
  rpoDuplicated: z.int().min(0).optional(),
  electionMs: z.int().min(1).optional(),
  failureRatePercent: z.number().min(0).max(100).optional(),
  replicaLag: z.int().min(0).optional(),
});

const followUpSchema = z.strictObject({
  id: z
    .string()
    .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,31}$/, 'takes up to 32 letters, digits, dots, dashes and underscores'),
  text,
  owner: text.nullable().default(null),
  openedAt: date,
  due: date.nullable().default(null),
  state: z.enum(['open', 'closed']).default('open'),
});

/** The scenario of a drill, its load, and its objectives. */
export const drillSchema = z.strictObject({
  version: z.literal(1).default(1),
  scenario: z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/, 'is not the name of a drill'),
  title: text.optional(),
  engine: z.enum(ENGINES).default(PRACTICE_ENGINE),
  /** The state machine of the embedded engine; default: kv. */
  machine: z.enum(MACHINE_NAMES).optional(),
  nodes: z.literal([3, 5, 7]).optional(),
  /** A number or word that selects the affected members, unless the file names them. Random by default. */
  seed: z
    .union([z.int().min(0), z.string().min(1).max(64)])
    .transform(String)
    .optional(),
  /** `fast`: elections within 150 to 300 ms. `calm`: ten times that, for slow links and busy machines. */
  timing: z.enum(['fast', 'calm']).optional(),
  load: loadSchema.prefault({}),
  /** The faults of the scenario `faults`. In a scenario that is a named fault, they replace its own. */
  faults: z
    .array(
      z.union([
        z.strictObject({
          preset: z.string(),
          atMs: z.int().min(0).max(MAX_DRILL_MS).optional(),
          forMs: z.int().min(1).max(MAX_DRILL_MS).optional(),
          target: z.string().optional(),
        }),
        faultSchema,
      ]),
    )
    .max(64)
    .default([]),
  /** Whether the majority is killed one member after the other, or all at once. */
  kill: z.enum(['one-by-one', 'at-once']).default('one-by-one'),
  /** Whether clients return as soon as the rebuilt cluster is verified, or only when it has its full size. */
  reopen: z.enum(['after-check', 'after-grow']).default('after-check'),
  /** The operator's own commands. The drill fails if one of them exits with a non-zero code. */
  checks: z.array(z.string().min(1).max(4096)).max(64).default([]),
  objectives: objectivesSchema.optional(),
  /** The operator's own data directory or archive to start from. It is copied and never modified. */
  backup: z.string().min(1).max(4096).optional(),
  /** A directory or `s3://bucket/prefix`. The drill uses a new prefix below it, and removes that at the end. */
  repo: z
    .string()
    .max(4096)
    .regex(REPOSITORY_LOCATION, 'takes a directory on this machine, or s3://bucket/prefix')
    .optional(),
  /** Whether the repository is encrypted, with a key that exists only during the drill. */
  encrypt: z.boolean().optional(),
  service: text.nullable().default(null),
  environment: text.nullable().default(null),
  controls: z.array(text).max(64).default([]),
  followUps: z.array(followUpSchema).max(256).default([]),
});

/** A validated drill file, with the defaults filled in. */
export type DrillFile = z.output<typeof drillSchema>;
export type DrillLoad = DrillFile['load'];
export type DrillLimits = NonNullable<DrillFile['objectives']>;

/**
 * Parses a drill file.
 * @param scenarioLoad Returns a scenario's own defaults for the fields of `load`.
 * @throws {UsageError} When the file is not valid. The message names the line and the field.
 */
export function parseDrill(
  source: string,
  name: string,
  scenarioLoad: (scenario: string) => Partial<DrillLoad> | undefined = () => undefined,
): DrillFile {
  const hint = `To start from a template, run ${commandText('drill init')}; the fields are in docs/reference/drills.md`;
  if (Buffer.byteLength(source) > MAX_DRILL_FILE_BYTES)
    throw new UsageError(`${name} is larger than ${MAX_DRILL_FILE_BYTES} bytes`, hint);
  const schema = z.preprocess((document) => withLoad(document, scenarioLoad), drillSchema);
  return readYaml(source, schema, { name, hint, prose: PROSE });
}

function withLoad(document: unknown, scenarioLoad: (scenario: string) => Partial<DrillLoad> | undefined): unknown {
  if (!isRecord(document) || typeof document['scenario'] !== 'string') return document;
  const { load: own = {} } = document;
  return isRecord(own) ? { ...document, load: { ...scenarioLoad(document['scenario']), ...own } } : document;
}

/** Some parsers read 2026-02-30 as a day in March, and others reject it. */
function isDay(text: string): boolean {
  const at = Date.parse(`${text}T00:00:00Z`);
  return !Number.isNaN(at) && new Date(at).toISOString().startsWith(text);
}

type Path = readonly PropertyKey[];

/** A field of a drill file has an invalid value. */
export class FieldError extends UsageError {
  constructor(
    readonly path: Path,
    message: string,
    hint: string,
  ) {
    super(message, hint);
  }

  /** Returns this error with the file name and line number added. */
  in(file: string, text: string): UsageError {
    return new UsageError(`${file}, line ${findLine(text, this.path)}: ${this.message}`, this.hint, { cause: this });
  }
}
