import { z } from 'zod';

// The only declaration of the evidence format and of the member report in it. Other files import its types with
// `import type`, so that zod is loaded only when an evidence file is read. The field names are stable.

export const counter = z.int().nonnegative();
export const maybeCounter = counter.nullable();
export const text = z.string().max(65_536);
export const maybeText = text.nullable();
const ids = z.array(text).max(10_000);
const hex = (length: number) =>
  z
    .string()
    .regex(/^[0-9a-f]*$/)
    .length(length);
export const position = z.strictObject({ term: counter, index: counter });
const termRun = z.strictObject({ term: counter, first: counter, last: counter });
const confSets = { voters: ids, learners: ids };

export const salvageSchema = z.strictObject({
  /** Where everything up to `baseIndex` comes from. With `log`, that index is 0. */
  from: z.enum(['log', 'snapshot', 'state']),
  baseIndex: counter,
  /** The last of the entries that follow `baseIndex` without a gap. */
  lastEntry: position,
  /** The entries up to this index are known to be the committed ones. */
  committed: counter,
});

const findingSchema = z.strictObject({
  /** A stable id in kebab case. */
  rule: text,
  severity: z.enum(['info', 'warn', 'error']),
  /** The label of the member, or null if the finding is about several members or none. */
  member: maybeText,
  /** The path below the member's directory where possible, or null if no single file is meant. */
  file: maybeText,
  /** The start of the record or page. */
  byteOffset: maybeCounter,
  message: text,
  /** What to do about it, in one sentence. Empty if there is nothing to do. */
  fix: text,
});

const reportSchema = z.strictObject({
  path: text,
  label: text.min(1),
  /** The name of a store in the registry of products. */
  store: text,
  /** `fork` is set if the data shows that a fork of the program has written it, such as `openbao`. */
  software: z.strictObject({ name: text, version: maybeText, fork: text.exactOptional() }).nullable(),
  memberId: maybeText,
  clusterId: maybeText,
  /**
   * Embedded engine: grows with each forced recovery. A newer generation of a cluster replaces the older ones that it
   * descends from, whatever their terms are.
   */
  generation: maybeCounter.exactOptional(),
  /** Embedded engine: distinguishes recoveries and restores that led to the same generation. */
  lineage: z
    .strictObject({
      /** Null if the member has not been started yet, or was first started by an older version. */
      id: maybeText,
      /** The lineages that it descends from. */
      formerIds: z.array(text),
      /** The recovery or restore that created the member, until its first start. */
      unstartedPlanId: maybeText,
    })
    .exactOptional(),
  /** Embedded engine: the name of the state machine. */
  machine: maybeText.exactOptional(),
  /** Embedded engine: set if `machine` is the name of a built-in machine, but the data is that of a service's own. */
  isServiceMachine: z.literal(true).exactOptional(),
  hardState: z.strictObject({
    currentTerm: counter,
    /** hashicorp/raft: the address as stored, and only while `LastVoteTerm` equals `CurrentTerm`. */
    votedFor: maybeText,
    /** Null if the store does not save one. */
    commitIndex: maybeCounter,
  }),
  /**
   * The unbroken run of readable, effective entries at the end of the log. `entries` always equals `lastIndex -
   * firstIndex + 1`, so the `lastIndex` of an empty log is `firstIndex - 1`.
   */
  log: z.strictObject({
    firstIndex: counter,
    lastIndex: z.int().min(-1),
    lastTerm: counter,
    entries: counter,
    /** The total size of the payloads. */
    bytes: counter,
    /** A store may add kinds of its own, such as `barrier`. */
    byKind: z.object({ command: counter, noop: counter, confChange: counter }).catchall(counter),
    termRuns: z.array(termRun),
  }),
  snapshots: z.array(
    z.strictObject({
      /** The path below the member's directory. */
      file: text,
      term: counter,
      index: counter,
      bytes: counter,
      status: z.enum(['verified', 'unverifiable', 'bad']),
      confState: z.strictObject(confSets).nullable(),
      /** RFC 3339, if the file itself records the time. */
      takenAt: z.iso.datetime().exactOptional(),
    }),
  ),
  /** The last entry of the log, or of the newest usable snapshot if that is later. Members are ranked by it. */
  lastEntry: position,
  appliedIndex: maybeCounter,
  commitFloor: counter,
  inDoubt: z.strictObject({ from: counter, to: counter, entries: counter }).nullable(),
  /** The newest configuration in the log or a snapshot. */
  confState: z
    .strictObject({
      ...confSets,
      index: counter,
      /** Whether its log entry comes after `commitFloor`. */
      pending: z.boolean(),
      members: z.array(
        z.strictObject({ id: text, name: maybeText, addresses: ids, role: z.enum(['voter', 'learner']) }),
      ),
    })
    .nullable(),
  state: z
    .strictObject({
      revision: maybeCounter,
      keys: maybeCounter,
      /** etcd: HashKV at `revision`, as a number. Other stores: lower-case hex. */
      hash: z.union([z.number(), text]).nullable(),
      bytes: maybeCounter,
      /** etcd: -1 if nothing was compacted. Hashes of one revision are comparable only if this is equal. */
      compactRevision: z.int().min(-1).exactOptional(),
    })
    .nullable(),
  /** Each damaged place, with the entries lost in it. `tail` is the last intact entry after it. */
  damage: z.array(
    z.strictObject({
      file: text,
      byteOffset: counter,
      fromIndex: maybeCounter,
      toIndex: maybeCounter,
      tail: position.nullable(),
    }),
  ),
  health: z.enum(['ok', 'torn-tail', 'damaged', 'unreadable', 'encrypted']),
  checked: z.enum(['checksums', 'structure']),
  /** The member's name in its own data, or null if the format has none. */
  name: maybeText,
  /** The revision after the whole log is applied. It is an upper bound if the log contains transactions. */
  revisionAtEnd: maybeCounter,
  /** The process that has the files open, according to /proc/locks. */
  running: z.strictObject({ pid: maybeCounter }).nullable(),
  /** When the files were last modified, in RFC 3339 UTC. It is a hint for people, and never used for ranking. */
  lastWritten: maybeText,
  /**
   * Whether the member can be started from its own files. If not, it cannot be the source of a recovery, and `reason`
   * completes "cannot be started: ".
   */
  startable: z.union([z.strictObject({ ok: z.literal(true) }), z.strictObject({ ok: z.literal(false), reason: text })]),
  /**
   * Whether the real server starts on these files, possibly after cutting off records. False if it exits, panics or
   * hangs. Null or absent if that is unknown, depends on the patch release, or the server starts but accepts no writes.
   */
  serverStarts: z.boolean().nullable().exactOptional(),
  /** The message that the server prints when it does not start, if known. */
  serverSays: maybeText.exactOptional(),
  /** The ids of the encryption keys in use (`none` if some data is in clear), and of those that were not given. */
  encryption: z.strictObject({ keys: z.array(text), missing: z.array(text) }).exactOptional(),
  /** The data shows that the member was restored or recovered, so it may lack entries that it acknowledged earlier. */
  restored: z.boolean().exactOptional(),
  /**
   * Set if intact entries after a damaged place continue from what the state machine has applied. A recovery keeps
   * everything up to here, although the server itself would drop it.
   */
  heldTo: position.exactOptional(),
  /** For a member that cannot be started: the intact part, which a recovery keeps if no other member qualifies. */
  salvage: salvageSchema.exactOptional(),
  /** Raised alarms (etcd: `NOSPACE`, `CORRUPT`). The cluster accepts no writes until they are disarmed. */
  alarms: z.array(text).exactOptional(),
});

const configurationSchema = z.strictObject({
  index: counter,
  term: counter,
  source: z.enum(['log', 'snapshot']),
  /** What changed, in the product's terms: `add voter n3`, `remove n1`, `configuration of 3`. */
  change: text,
  ...confSets,
  /** False for a change that the server would reject when it applies the entry. */
  effective: z.boolean(),
});

const entryDigest = z.strictObject({ index: counter, term: counter, digest: hex(16) });

const fingerprintSchema = z.strictObject({
  /** All readable effective entries, including those before a snapshot jump and those after damage. */
  runs: z.array(termRun),
  /**
   * Digests over index, term, kind and data of the entries from `block * 256` to `block * 256 + 255`, without
   * configuration changes. `first`, `last` and `entries` are set only if the block is not full.
   */
  blocks: z.array(
    z.strictObject({
      block: counter,
      digest: hex(16),
      first: counter.exactOptional(),
      last: counter.exactOptional(),
      entries: counter.exactOptional(),
    }),
  ),
  /** Configuration entries are kept apart, because two servers may list the same members in a different order. */
  configurations: z.array(entryDigest),
  /** The first command, for products whose entry 1 is the same in different clusters. Older versions omit it. */
  firstCommand: entryDigest.exactOptional(),
  /** Digests of consecutive entries from index `first`, `width` hex digits each. Null if there are no entries. */
  tail: z.strictObject({ first: counter, width: z.int().min(8).max(64), digests: z.string().max(1 << 20) }).nullable(),
});

export const doubtSchema = z.strictObject({
  from: counter,
  to: counter,
  entries: counter,
  bytes: counter,
  /** Most frequent first. */
  ops: z.array(z.strictObject({ op: text, entries: counter })),
  /** Most frequent first, at most eight. */
  prefixes: z.array(z.strictObject({ prefix: text, entries: counter })),
  /** Set if there is exactly one entry besides no-ops. */
  single: z
    .strictObject({ index: counter, op: text, key: maybeText, valueBytes: maybeCounter, detail: text })
    .nullable(),
  /** The last writes inside transactions, oldest first. Absent if there are none, and in files of older versions. */
  writes: z
    .array(z.strictObject({ index: counter, op: text, key: text }))
    .max(100)
    .exactOptional(),
  /**
   * The revisions before `from` and after `to`, if the store has revisions. `exact` is false if transactions or range
   * deletions may have left a revision unused.
   */
  revisions: z.strictObject({ before: counter, after: counter, exact: z.boolean() }).nullable(),
});

/** The schema is strict, because an unknown field means another version of the format and must not be skipped. */
export const evidenceSchema = z.strictObject({
  format: z.literal('raft-inspector/evidence'),
  version: z.literal(1),
  collectedAt: z.iso.datetime(),
  /** The version of the tool that wrote the file. */
  tool: text,
  report: reportSchema,
  findings: z.array(findingSchema),
  configurations: z.array(configurationSchema),
  log: fingerprintSchema,
  /** Summarises the entries in `report.inDoubt`, or those in doubt up to `report.heldTo` or in `report.salvage`. */
  doubt: doubtSchema.nullable(),
  /** For stores without a server id: a SHA-256 that is equal for copies of one member with the same log. */
  storeDigest: hex(64).exactOptional(),
  /** Identifies the gossip keys without revealing them. The key that encrypts comes first. */
  keyring: z.strictObject({ file: text, fingerprints: z.array(hex(16)) }).exactOptional(),
  /** The SHA-256 of the canonical form of all other fields. */
  digest: hex(64),
});

export type EvidenceFile = z.output<typeof evidenceSchema>;
