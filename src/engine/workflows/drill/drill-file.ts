import { load } from 'js-yaml';
import { z } from 'zod';
import { UsageError } from '../../errors.ts';
import { REPOSITORY_LOCATION } from '../../model/repository-location.ts';
import { parseTypedYaml } from '../../system/typed-yaml.ts';
import { findLine } from '../../formats/yaml-lines.ts';
import { withBoundedAliases } from '../../system/yaml-aliases.ts';
import { isRecord } from '../../model/is-record.ts';
import { showList } from '../../model/measure-words.ts';
import { MACHINE_NAMES } from '../../model/machine-names.ts';
import { ENGINES, PRACTICE_ENGINE } from './engines.ts';
import { faultSchema, MAX_DRILL_MS } from './fault.ts';
import { commandText } from '../../model/command.ts';

/** Largest drill file, in bytes. */
export const MAX_DRILL_FILE_BYTES = 256 * 1024;

const text = z.string().min(1).max(500);
const date = z
  .string()
  .regex(/^\d{4}-\d{2}-\d{2}$/, 'expected a date such as 2026-03-14')
  .refine(isDay, { error: 'this day does not exist' });
/** YAML parses an unquoted date into a `Date`, which is converted back. */
const looseDate = z.preprocess((value) => (value instanceof Date ? value.toISOString().slice(0, 10) : value), date);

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
  id: z.string().regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,31}$/),
  text,
  owner: text.nullable().default(null),
  openedAt: looseDate,
  due: looseDate.nullable().default(null),
  state: z.enum(['open', 'closed']).default('open'),
});

/** The scenario of a drill, its load, and its objectives. */
export const drillSchema = z.strictObject({
  version: z.literal(1).default(1),
  scenario: z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/),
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
    .regex(REPOSITORY_LOCATION, 'expected a directory on this machine, or s3://bucket/prefix')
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
 * @throws {UsageError} When the file is not valid. The message names the line and the value.
 */
export function parseDrill(
  source: string,
  name: string,
  scenarioLoad: (scenario: string) => Partial<DrillLoad> | undefined = () => undefined,
): DrillFile {
  const hint = `To start from a template, run ${commandText('drill init')}; the fields are in docs/reference/drills.md`;
  if (Buffer.byteLength(source) > MAX_DRILL_FILE_BYTES)
    throw new UsageError(`${name} is larger than ${MAX_DRILL_FILE_BYTES} bytes`, hint);
  let document: unknown;
  try {
    document = withBoundedAliases(parseTypedYaml(source, (each) => load(each, { filename: name })).value);
  } catch (cause) {
    const { reason, mark } = cause as { reason?: string; mark?: { line: number } };
    const place = mark === undefined ? name : `${name}, line ${mark.line + 1}`;
    throw new UsageError(`${place}: is not YAML (${reason ?? String(cause)})`, hint, { cause });
  }
  const filled = withLoad(document, scenarioLoad);
  const parsed = drillSchema.safeParse(filled);
  if (parsed.success) return parsed.data;
  throw fieldError(filled, parsed.error.issues, hint).in(name, source);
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

const MOST_KEYS = 5;
const MOST_CHARS = 80;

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

/** Describes the first problem in a document, including the value that was found. */
function fieldError(document: unknown, issues: readonly z.core.$ZodIssue[], hint: string): FieldError {
  const issue = deepest(issues);
  const path = issue?.path ?? [];
  const name = path.length === 0 ? 'the file' : path.map(String).join('.');
  if (issue?.code === 'unrecognized_keys') {
    const shown = issue.keys.slice(0, MOST_KEYS).map((key) => `"${key.slice(0, MOST_CHARS)}"`);
    const more = issue.keys.length - shown.length;
    const keys = `${shown.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
    const place = path.length === 0 ? '' : ` in ${name}`;
    return new FieldError(
      [...path, issue.keys[0] ?? ''],
      `unknown ${issue.keys.length > 1 ? 'keys' : 'key'}${place}: ${keys}`,
      hint,
    );
  }
  const found = path.reduce<unknown>(
    (value, key) => (value as Record<PropertyKey, unknown> | undefined)?.[key],
    document,
  );
  if (found === undefined) return new FieldError(path, `${name} is missing`, hint);
  const value = JSON.stringify(found)?.slice(0, MOST_CHARS) ?? String(found);
  return new FieldError(path, `${name} is ${value}; ${describeExpected(issue)}`, hint);
}

function describeExpected(issue: z.core.$ZodIssue | undefined): string {
  switch (issue?.code) {
    case 'invalid_value':
      return `expected ${showList(issue.values.map(String), 'or')}`;
    case 'invalid_type':
      return `expected ${issue.expected}`;
    case 'too_small':
      return `expected at least ${issue.minimum}`;
    case 'too_big':
      return `expected at most ${issue.maximum}`;
    default:
      return issue?.message ?? 'expected a drill file';
  }
}

/** A union reports errors for all its branches. The branch that matched furthest is the one that was meant. */
function deepest([issue]: readonly z.core.$ZodIssue[]): z.core.$ZodIssue | undefined {
  if (issue?.code !== 'invalid_union') return issue;
  const branches = [...issue.errors].sort(
    (a, b) => (b[0]?.path.length ?? 0) - (a[0]?.path.length ?? 0) || a.length - b.length,
  );
  const below = deepest(branches[0] ?? []);
  return below === undefined ? issue : { ...below, path: [...issue.path, ...below.path] };
}
