import { z } from 'zod';
import { proofSchema } from './proof.ts';

const time = z.number();
const count = z.int().min(0);
/** RFC 3339, UTC. */
const moment = z.iso.datetime();
const stretch = { fromMs: time, toMs: time };

/** A limit of a drill, and how the run did against it. Milliseconds or counts, as the name says. */
const objective = z.object({
  name: z.enum(['rtoMs', 'rpoMs', 'rpoLost', 'rpoDuplicated', 'electionMs', 'failureRatePercent', 'replicaLag']),
  limit: z.number(),
  /** Set if the operator did not set the limit. Records up to 0.4.0 do not say. */
  isDefault: z.literal(true).optional(),
  /** Null: it could not be measured, and the objective is missed. */
  measured: z.number().nullable(),
  ok: z.boolean(),
  /** From which event to which, and on which clock. */
  from: z.string(),
  to: z.string(),
  clock: z.string(),
});
export type DrillObjective = z.output<typeof objective>;

/** An action item that came out of a drill. It is carried over until it is closed. */
const followUp = z.object({
  id: z.string(),
  text: z.string(),
  owner: z.string().nullable(),
  /** Dates, RFC 3339 full-date. */
  openedAt: z.string(),
  due: z.string().nullable(),
  state: z.enum(['open', 'closed']),
});
export type FollowUp = z.output<typeof followUp>;

const laneState = z.enum(['leader', 'voter', 'learner', 'down', 'rebuilding']);
export type LaneState = z.output<typeof laneState>;

/** The events of a run, in milliseconds from `zeroAt`. They are enough to draw its chart again. */
const timeline = z.object({
  /** The fault, or the run's beginning where there is none. */
  zeroAt: moment,
  zeroIs: z.string(),
  ...stretch,
  phases: z.array(z.object({ name: z.string(), ...stretch, ok: z.boolean() })),
  lanes: z.array(z.object({ member: z.string(), spans: z.array(z.object({ state: laneState, ...stretch })) })),
  /** Writes per bucket of `bucketMs`. */
  bucketMs: z.number().positive(),
  /** What the field `writes` counts: `requests` if the clients wrote nothing, and writes by default. */
  counts: z.enum(['writes', 'requests']).optional(),
  writes: z.array(z.object({ atMs: time, acknowledged: count, failed: count })),
  ticks: z.array(
    z.object({
      n: z.int(),
      atMs: time,
      kind: z.enum(['command', 'fault']),
      label: z.string(),
      step: z.int().nullable(),
    }),
  ),
  brackets: z.array(z.object({ name: z.string(), ...stretch, fromEvent: z.string(), toEvent: z.string() })),
});
export type DrillTimeline = z.output<typeof timeline>;

/** A command of the run, exactly as it can be typed. */
const step = z.object({
  n: z.int(),
  command: z.string(),
  atMs: time,
  durationMs: time,
  exit: z.int(),
  by: z.enum(['hand', 'automatic']),
  ok: z.boolean(),
});
export type DrillStep = z.output<typeof step>;

const maybeText = z.string().nullable();

/** A machine or member that took part. A fact that is not known is null. */
export const reportHostSchema = z.object({
  host: maybeText,
  member: maybeText,
  address: maybeText,
  dataDir: maybeText,
  version: maybeText,
  /** Its state at the beginning. */
  found: maybeText,
  /** Its part in the recovery or the drill. */
  role: maybeText,
});
export type ReportHost = z.output<typeof reportHostSchema>;

/** A step that the tool took by itself. */
export const reportEventSchema = z.object({
  at: moment,
  durationMs: time.nullable(),
  host: maybeText,
  what: z.string(),
  status: z.enum(['done', 'skipped', 'failed', 'interrupted']),
  detail: z.string(),
});
export type ReportEvent = z.output<typeof reportEventSchema>;

/** `bound` says whether the last entry was written `before` or `after` that time. Without it, the time is exact. */
const reachedState = z.object({
  index: count.nullable(),
  time: maybeText,
  bound: z.enum(['exact', 'before', 'after']).optional(),
  replayed: count,
});

/** What a restore drill has restored, and where. A fact is null if the drill ended before it was known. */
export const restoreSchema = z.object({
  /** What was given to `--repo` or `--snapshot`. */
  source: z.string(),
  /** `sha256` is that of the file as it is stored. */
  snapshot: z.object({ path: z.string(), bytes: count, sha256: z.string(), takenAt: maybeText }).nullable(),
  /** Whether it is the newest state, one that the operator named, or one that the seed drew. */
  point: z.enum(['latest', 'given', 'drawn']),
  /** The last entry of the copy, the time of that state, and how many entries of the log were replayed to reach it. */
  reached: reachedState.nullable(),
  /** The number of keys in the copy, if the product tells it. */
  keys: count.nullable(),
  /** `local` is one server on the operator's machine. `hosts` of the record has the details. */
  place: z.object({ kind: z.enum(['hosts', 'statefulset', 'containers', 'local']), names: z.array(z.string()) }),
  cut: z.object({ isProven: z.boolean(), detail: z.string(), allowed: z.array(z.string()) }).nullable(),
  /** `isDone` means that no data of the backup is left on the targets. */
  cleanUp: z.object({ isDone: z.boolean(), detail: z.string() }),
});
export type DrillRestore = z.output<typeof restoreSchema>;

/** The check that no member of the operator's own cluster was left down. */
export const STARTED_AGAIN = 'every member was started again';

/** The result that `drill run` prints and stores. The documented fields come first, then those that reports need. */
export const drillRecordSchema = z.object({
  drillId: z.string().regex(/^\d{4}-\d{2}-\d{2}-[0-9a-f]{4,16}$/),
  scenario: z.string(),
  engine: z.string(),
  seed: z.string(),
  verdict: z.enum(['pass', 'fail', 'could-not-run']),
  rtoMs: z.number().nullable(),
  /** The time from the oldest acknowledged write that was lost to the disaster, if the drill measured it. */
  rpoMs: z.number().optional(),
  /** Null: the run broke off before the writes were counted. */
  rpo: z.object({ acknowledged: count, lost: count.nullable(), duplicated: count.nullable() }),
  /** How many of those writes were acknowledged before the service was lost, and were thus at risk. */
  writesBeforeOutage: count.optional(),
  /** How the majority was killed. With `one-by-one`, a survivor holds every acknowledged write. */
  kill: z.enum(['one-by-one', 'at-once']).optional(),
  objectives: z.array(objective),
  phases: z.array(z.object({ name: z.string(), startedAt: z.string(), durationMs: time, ok: z.boolean() })),
  checks: z.array(z.object({ name: z.string(), ok: z.boolean().nullable(), detail: z.string() })),
  followUps: z.array(followUp),

  version: z.literal(1),
  /** Version of the tool. */
  tool: z.string(),
  startedAt: moment,
  durationMs: time,
  title: z.string(),
  service: z.string().nullable(),
  environment: z.string().nullable(),
  nodes: z.int().min(1),
  /** The operator's own cluster, and the command that ran the drill there; null: one that was made for the drill. */
  cluster: z.object({ id: z.string(), command: z.string() }).nullable().default(null),
  /** Set for the rehearsal of a snapshot. `cluster` then holds its label and its command. */
  backup: z
    .object({
      path: z.string(),
      bytes: count,
      takenAt: maybeText,
      /** The restored state, and how many entries of the log were replayed. Records up to 0.4.0 do not say. */
      reached: reachedState.optional(),
    })
    .optional(),
  /** Set for a restore drill. `cluster` then holds a label for the source, and the command. */
  restore: restoreSchema.optional(),
  /** Set for the report of an attempt to restore or read a backup. */
  proof: proofSchema.optional(),
  /** Set for the rehearsal of a point or a timeline that the operator chose. It says nothing about the newest state. */
  isChosenPoint: z.boolean().optional(),
  /** Set if a shipper has started the rehearsal. Only the history of a repository knows that. */
  isScheduled: z.literal(true).optional(),
  electionMs: z.number().nullable(),
  /**
   * Set if the leader was stopped gracefully, or by a command of the operator's. It may then have handed its role over,
   * so that `electionMs` is not the time of an election.
   */
  leaderLoss: z.enum(['graceful', 'command']).optional(),
  /** The members of the operator's own cluster. */
  hosts: z.array(reportHostSchema).optional(),
  /** What was done on the hosts. */
  events: z.array(reportEventSchema).optional(),
  /** Share of client operations that failed while the service should have been up, in percent. */
  failureRatePercent: z.number().nullable(),
  /** Entries the slowest member lagged at the end. */
  replicaLag: z.number().nullable(),
  /** Why it could not run or failed, one sentence; null when it passed. */
  problem: z.string().nullable(),
  /** Five sentences: what was broken, done, proven, not tested, and whether the objectives held. */
  statement: z.array(z.string()),
  timeline,
  steps: z.array(step),
  /** The pick of the run, in lines, as its screen shows it; empty where the scenario needs none. */
  decision: z.array(z.string()),
  /** The drill file in full. */
  drillFile: z.string(),
  provenance: z.array(z.object({ name: z.string(), value: z.string() })),
  artefacts: z.array(z.object({ name: z.string(), sha256: z.string() })),
  controls: z.array(z.string()),
});
export type DrillRecord = z.output<typeof drillRecordSchema>;
