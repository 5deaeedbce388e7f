import { z } from 'zod';
import { counter, doubtSchema, maybeCounter, maybeText, position, text } from './evidence-schema.ts';
import { MAX_PLAN_FILES, PLAN_FORMAT, PLAN_VERSION } from './plan-format.ts';
import { salvageSchema } from './salvage-schema.ts';

// The plan format, version 1. Import its types from plan.ts, which does not load zod.

// The bounds are far above what a plan needs. They keep a forged file from using up memory.
const MAX_LIST = 10_000;

const name = text.min(1);
const texts = z.array(text).max(MAX_LIST);
const sha256 = z.string().regex(/^[0-9a-f]{64}$/, 'is not a SHA-256');
const details = z.record(text, z.unknown());

const member = z.strictObject({ id: text, name: maybeText, addresses: texts, role: z.enum(['voter', 'learner']) });
/** A member as the cluster configuration lists it. */
export type PlannedMember = z.output<typeof member>;

const fingerprint = z.strictObject({ path: name, bytes: counter, sha256 });
/** A file of the source at the time of planning. `path` is relative to the data directory and uses `/`. */
export type FileFingerprint = z.output<typeof fingerprint>;

const change = z.strictObject({
  path: name,
  kind: z.enum(['create', 'replace', 'remove']),
  /** A size is null if there is no file, or if it is known only after the build. */
  bytesBefore: maybeCounter,
  bytesAfter: maybeCounter,
  /** A description for people. Lines begin with `+` (added), `-` (removed), `~` (changed) or a blank. */
  lines: texts,
});
/** A planned change to one file. */
export type FileChange = z.output<typeof change>;

const swap = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('files') }),
  z.strictObject({ kind: z.literal('directory'), path: text }),
]);
/**
 * How the result replaces the original.
 * - `files`: the changed files are renamed into place in the order of `changes`. A server may start after any rename.
 * - `directory`: the files below `path` only work together, so the server is kept from starting until all of them are
 *   swapped. `path` is relative to the data directory, and empty for the data directory itself.
 */
export type Swap = z.output<typeof swap>;

const step = z.strictObject({
  id: name,
  kind: z.enum(['backup', 'build', 'check', 'swap']),
  target: text,
  before: details.nullable(),
  after: details.nullable(),
});
/** One step of an apply. `before` and `after` depend on the kind of step, and are meant for screens and for diff. */
export type PlanStep = z.output<typeof step>;

const fence = z.strictObject({ member: text, id: maybeText, addresses: texts, action: text });
/** A former member that must not come back. `action` tells the operator what to do, in one sentence. */
export type Fence = z.output<typeof fence>;

const join = z.strictObject({
  member: text,
  /** The peer address of the member. Absent if it is unknown, and in plans of earlier versions. */
  address: text.exactOptional(),
  /** One setting per line, in the syntax of the server's configuration or command line. */
  settings: texts,
});
/** The settings of a member that joins the recovered cluster. */
export type Join = z.output<typeof join>;

const outcome = z.strictObject({
  clusterId: maybeText,
  memberId: maybeText,
  generation: maybeCounter,
  voters: texts,
  /** The last entry that the plan writes or keeps. */
  lastEntry: position,
  commitIndex: maybeCounter,
  /** The running result has a higher term than this. */
  termAbove: counter,
  revision: maybeCounter,
  stateHash: z.union([z.number(), text]).nullable(),
  /**
   * The revision up to which history was compacted when `stateHash` was taken, because the hash leaves that history out.
   * It is -1 if nothing was compacted, and absent if it is unknown.
   */
  compactRevision: z.int().min(-1).exactOptional(),
});
/** The state that the check after the build, and later `recover verify`, expect to find. */
export type PlannedOutcome = z.output<typeof outcome>;

const loss = z.strictObject({
  verdict: z.enum(['none', 'possible', 'unknown', 'certain']),
  proof: z.enum(['proven', 'proven-if-torn', 'conditional', 'bounded', 'best-effort', 'certain-loss']),
  /** One sentence in the operator's words. */
  statement: text,
  why: text,
  /** Highest index proven committed by any member or by the operator. */
  floor: counter,
  /** Up to here the source certainly holds what was committed. */
  safeTo: counter,
  /** Kept entries that may or may not have been committed. */
  inDoubt: z.strictObject({ from: counter, to: counter, entries: counter }).nullable(),
  /** The range of entries that the source may lack. `to` is null if there is no upper bound. */
  missing: z.strictObject({ from: counter, to: maybeCounter }).nullable(),
});

const ranked = z.strictObject({
  rank: counter,
  label: text,
  path: text,
  role: z.enum(['voter', 'learner', 'none', 'unknown']),
  lastEntry: position,
  currentTerm: counter,
  commitFloor: counter,
  health: z.enum(['ok', 'torn-tail', 'damaged', 'unreadable', 'encrypted']),
  /** Why it cannot be the source; null for candidates. */
  disqualified: maybeText,
  /** Why it has this rank, in words. */
  reason: text,
});

const doubt = doubtSchema.extend({
  ops: doubtSchema.shape.ops.max(MAX_LIST),
  prefixes: doubtSchema.shape.prefixes.max(MAX_LIST),
});

const onePlan = z.strictObject({
  format: z.literal(PLAN_FORMAT),
  version: z.literal(PLAN_VERSION),
  /** Screens and paths use its first six characters. */
  planId: z.uuid(),
  createdAt: z.iso.datetime(),
  /** The version of the tool that wrote the plan. */
  tool: text,
  /** The `user@host` who made the plan, and thereby accepted its loss statement. */
  madeBy: text.exactOptional(),
  cluster: z.strictObject({ clusterId: maybeText, members: z.array(member).max(MAX_LIST) }),
  /** The name of a store in the registry. `parsePlan` checks that it exists. */
  store: name,
  /** The program that runs on the store, if the directory layout shows it: `etcd`, `consul`, `rqlite` and so on. */
  product: maybeText,
  /** The kind of a recovery target in the registry. `parsePlan` checks that it exists. */
  target: name,
  evidence: z
    .array(z.strictObject({ label: name, digest: sha256 }))
    .min(1)
    .max(MAX_LIST),
  /** The label of the source. */
  source: name,
  /** An absolute path. Null if the plan was made from an archive: it is then applied with `--data` or `--into`. */
  dataDir: maybeText,
  files: z.array(fingerprint).max(MAX_PLAN_FILES),
  /**
   * The files and directories below `dataDir` that belong to the member, if it holds other things too. The rest is not
   * compared, backed up or swapped. Absent if the whole directory belongs to the member.
   */
  scope: z.array(name).min(1).max(100).exactOptional(),
  /**
   * The files that `recover run` has read only in part. Their `sha256` is not that of their content, so
   * no other command can compare the data with the plan. Absent if all files were read.
   */
  partlyRead: z.array(name).min(1).max(MAX_PLAN_FILES).exactOptional(),
  why: z.strictObject({
    loss,
    ranking: z.array(ranked).max(MAX_LIST),
    quorum: z.strictObject({ voters: counter, quorum: counter, surveyed: counter, needed: counter }),
  }),
  /** The facts that the operator stated with flags, in words. */
  facts: texts,
  inDoubt: z.enum(['keep', 'drop']),
  doubt: doubt.nullable(),
  keepTo: counter,
  /** Null if the cluster keeps its id. By default the embedded engine keeps it and gets a new generation. */
  newClusterId: maybeText,
  /** The names or ids of the members that do not come back. */
  dead: texts,
  targetMembers: counter,
  steps: z.array(step).max(100),
  changes: z.array(change).max(MAX_PLAN_FILES),
  swap,
  /** Everything that the target needs for a repeatable build, besides the source's files. */
  parameters: details,
  outcome,
  fences: z.array(fence).max(MAX_LIST),
  joins: z.array(join).max(MAX_LIST),
  /** The operator's own commands, which `recover verify` runs. */
  checks: texts,
  rollback: z.strictObject({ command: text, until: text }),
  /** The rules that the operator overrode. */
  overrides: z.array(z.strictObject({ rule: name, at: z.iso.datetime(), by: text })).max(100),
  /** Anything else that a reviewer should know, one sentence each. */
  notes: texts,
  /** Present if the database or the log of the source is damaged, with what is saved of it. */
  salvage: salvageSchema.exactOptional(),
  /** Present if the store holds Kubernetes data. */
  kubernetes: z.strictObject({ revision: z.enum(['bumped', 'unchanged', 'may-go-back']) }).exactOptional(),
  /** The alarms that stay raised in the result (etcd). Absent if there are none. */
  alarms: texts.exactOptional(),
  /** How to reach the running result. It holds only paths, never a secret. */
  connection: z.strictObject({ endpoints: texts, cacert: maybeText, cert: maybeText, key: maybeText }).nullable(),
  /** The size limit of the server's database, if the operator named a configuration that sets one (etcd). */
  quotaBytes: counter.exactOptional(),
  /** The SHA-256 of the canonical form of all other fields. */
  digest: sha256,
});

const copy = onePlan
  .pick({
    dataDir: true,
    target: true,
    keepTo: true,
    files: true,
    scope: true,
    steps: true,
    changes: true,
    swap: true,
    parameters: true,
    outcome: true,
  })
  .extend({ label: name, serverId: name });
/**
 * The fields that differ for each further voter, in a plan that keeps all voters. `planForCopy` combines them with the
 * shared fields into a complete plan.
 */
export type PlannedCopy = z.output<typeof copy>;

/** The schema is strict, because an unknown field means that another version wrote the plan. */
export const planSchema = onePlan.extend({
  /** The other voters that get the same change as the source. Absent if the source becomes a cluster of one. */
  copies: z.array(copy).max(100).exactOptional(),
});
/** A recovery that has been decided. It is saved as a file that a person can review, and sealed by its digest. */
export type RecoveryPlan = z.output<typeof planSchema>;
