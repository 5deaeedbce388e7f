// The one record of a verification, rehearsal, restore drill or real restore. docs/formats/repository-history.md describes it.
import { hash } from 'node:crypto';
import os from 'node:os';
import { z } from 'zod';
import {
  drillRecordSchema,
  type FollowUp,
  reportEventSchema,
  reportHostSchema,
  restoreSchema,
} from '../../../model/drill-record.ts';
import { type AttemptKind, BASIS, type Mode, MODES, type Outcome, OUTCOMES } from '../../../model/proof.ts';
import { operatorName } from '../../../operations/steps/operator.ts';
import { isGone, markThisProcess, PROCESS_MARK } from '../process-mark.ts';
import { nameByTime, timeInName } from '../record.ts';

/** The name of the checks that `--check` adds. */
export const OWN_CHECK = 'check';

/** A scheduled rehearsal is ended after this long. An attempt without an end then counts as killed. */
export const ATTEMPT_LIMIT_MS = 6 * 3_600_000;

const LAST_MS = 9_999_999_999_999;
const NAME =
  /^history\/(verification|rehearsal|drill|restore)\/\d{13}-(\d{8}T\d{9}Z-[0-9a-f]{8})\.([a-z]+)\.([a-z-]+)\.json$/;

const count = z.int().nonnegative();

/** Who made an attempt. The object of its beginning holds only this, and the `place` of a drill. */
const ORIGIN = z.object({
  host: z.string(),
  operator: z.string(),
  tool: z.string(),
  ...PROCESS_MARK.shape,
});

/**
 * A field that only the operator's own report gets. A history is not encrypted, and whatever was typed, or printed by a
 * server or a check, can show a secret or a stored value. Parsing drops it, like every field that is not named here.
 */
const unstored = <T = string>() =>
  z
    .custom<T>()
    .optional()
    .transform(() => undefined);

/** The fields that the result of a drill takes as they are. */
export const DRILL_RESULT = drillRecordSchema.pick({
  verdict: true,
  title: true,
  seed: true,
  nodes: true,
  service: true,
  environment: true,
  startedAt: true,
  durationMs: true,
  rtoMs: true,
  rpoMs: true,
  objectives: true,
  controls: true,
});

/** What only a restore drill has. */
const DRILL = z.object({
  ...DRILL_RESULT.shape,
  label: z.string().nullable(),
  ...restoreSchema.pick({ point: true, keys: true }).shape,
  sha256: z.string().nullable(),
  cut: z.object({ isProven: z.boolean(), allowed: z.array(z.string()), detail: unstored() }).nullable(),
  isClean: z.boolean(),
  cleanUp: unstored(),
  hosts: z.array(reportHostSchema.extend({ found: unstored<string | null>() })),
  events: z.array(reportEventSchema.extend({ detail: unstored() })),
  drillFile: unstored(),
  followUps: unstored<FollowUp[]>(),
});

const EVIDENCE = z.object({
  detail: z.string(),
  /** The whole reason of a failure. */
  problem: unstored(),
  product: z.string().optional(),
  basis: BASIS.optional(),
  /** The snapshot that was restored, by its name in the repository or the path of its file, and the state that it reached. */
  snapshot: z.object({ object: z.string(), bytes: count, takenAt: z.string().nullable() }).optional(),
  reached: z
    .object({
      index: count.nullable(),
      time: z.string().nullable(),
      bound: z.enum(['exact', 'before', 'after']).optional(),
      replayed: count.optional(),
    })
    .optional(),
  server: z.string().optional(),
  isolation: unstored(),
  restoreMs: z.number().optional(),
  phases: z.array(z.object({ name: z.string(), ok: z.boolean(), atMs: z.number(), durationMs: z.number() })).optional(),
  /** A check of the operator's has a `command`, which `id` identifies. */
  checks: z
    .array(
      z.object({
        name: z.string(),
        ok: z.boolean().nullable(),
        id: z.string().optional(),
        command: unstored(),
        detail: unstored(),
      }),
    )
    .optional(),
  /** What even a pass leaves untested, as sentences. */
  notTested: unstored<readonly string[]>(),
  /** What a verification has read. */
  read: z.object({ snapshots: count, segments: count, undecrypted: count }).optional(),
  /** Where a drill restores the backup. */
  place: restoreSchema.shape.place.optional(),
  drill: DRILL.optional(),
});

export const CONTENT = z.object({ ...ORIGIN.shape, ...EVIDENCE.partial().shape, endedAt: z.iso.datetime().optional() });

export type Content = z.input<typeof CONTENT>;
export type Evidence = z.input<typeof EVIDENCE>;
export type Ending = Evidence & { readonly outcome: Exclude<Outcome, 'begun'> };

/** All that the name of an object says. */
export interface AttemptName {
  readonly kind: AttemptKind;
  /** It holds the time of the beginning. */
  readonly id: string;
  readonly mode: Mode;
  readonly outcome: Outcome;
}

export interface Attempt extends AttemptName {
  /** Null if the object cannot be read. */
  readonly content: Content | null;
}

export function folderOf(kind: AttemptKind): string {
  return `history/${kind}`;
}

/** The time counts down, so that a listing begins with the newest attempt. */
export function stemOf({ kind, id }: Pick<AttemptName, 'kind' | 'id'>): string {
  return `${folderOf(kind)}/${String(LAST_MS - timeInName(id)).padStart(13, '0')}-${id}`;
}

export function nameAttempt(attempt: AttemptName): string {
  return `${stemOf(attempt)}.${attempt.mode}.${attempt.outcome}.json`;
}

/** Returns null for any other object. */
export function parseAttempt(name: string): AttemptName | null {
  const [, kind, id = '', ...words] = NAME.exec(name) ?? [];
  const mode = MODES.find((each) => each === words[0]);
  const outcome = OUTCOMES.find((each) => each === words[1]);
  if (mode === undefined || outcome === undefined || Number.isNaN(timeInName(id))) return null;
  return { kind: kind as AttemptKind, id, mode, outcome };
}

/** An attempt of this process that begins now. */
export function newAttempt(kind: AttemptKind, mode: Mode, tool: string, id = nameByTime(Date.now())): Attempt {
  const content = { host: os.hostname(), operator: operatorName(), tool, ...markThisProcess() };
  return { kind, id, mode, outcome: 'begun', content };
}

export function withEnding(begun: Attempt, { outcome, ...evidence }: Ending, endedMs = Date.now()): Attempt {
  const origin = begun.content ?? { host: '', operator: '', tool: '', pid: 0, pidSpace: null };
  return { ...begun, outcome, content: { ...origin, ...evidence, endedAt: new Date(endedMs).toISOString() } };
}

export function startOf({ id }: AttemptName): number {
  return timeInName(id);
}

/** An attempt has the same id in the repository and in a directory of past runs. */
export function idOfAttempt(attempt: AttemptName): string {
  return `${new Date(startOf(attempt)).toISOString().slice(0, 10)}-${hash('sha256', attempt.id, 'hex').slice(0, 8)}`;
}

export function endOf(attempt: Attempt): number {
  const endedAt = attempt.content?.endedAt;
  return endedAt === undefined ? startOf(attempt) : Date.parse(endedAt);
}

/** An attempt without an end that may still get one. A restarted container keeps its host name, and no process. */
export function mayBeRunning(attempt: Attempt, nowMs: number): boolean {
  const { outcome, content } = attempt;
  if (outcome !== 'begun' || nowMs - startOf(attempt) > ATTEMPT_LIMIT_MS) return false;
  if (content === null) return true;
  const wasRestarted = content.host === os.hostname() && content.pidSpace !== markThisProcess().pidSpace;
  return !wasRestarted && !isGone(content);
}

/** Completes "the last rehearsal ". */
export function describeOutcome({ outcome, content }: Attempt): string {
  const where = content?.host ? ` on ${content.host}` : '';
  if (outcome === 'begun' || outcome === 'killed') return `was killed${where} before it had a result`;
  const verb = {
    interrupted: 'was interrupted',
    incomplete: 'was incomplete',
    passed: 'passed',
    'check-failed': 'failed',
    damaged: 'found damage',
    failed: 'failed',
  }[outcome];
  return outcome === 'interrupted' ? verb : `${verb}: ${content?.detail ?? 'its record cannot be read'}`;
}
