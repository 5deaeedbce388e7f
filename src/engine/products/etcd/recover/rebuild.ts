import fs from 'node:fs';
import path from 'node:path';
import type {
  BuildRequest,
  Decision,
  RecoveryTarget,
  SourceDirectory,
  TargetDraft,
} from '../../../disk/recovery-target.ts';
import { plannedRemoval, plannedWrite } from '../../../disk/target-kit.ts';
import { RefusedError } from '../../../errors.ts';
import { boltCounter } from '../../../formats/bbolt/bytes.ts';
import { type BucketEdit, editBolt } from '../../../formats/bbolt/write/edit.ts';
import { writeFreshBolt } from '../../../formats/bbolt/write/fresh-file.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { FileChange, PlannedOutcome } from '../../../model/plan.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { LogIndex, LogPosition, MemberId, Term } from '../../../model/raft.ts';
import { FileSource } from '../../../system/file-source.ts';
import { syncDirectory } from '../../../system/new-file.ts';
import { type MemberParts, mayBeOutdated } from '../disk/member-parts.ts';
import { etcdReader, readParts } from '../disk/reader.ts';
import { snapName } from '../disk/snap-file.ts';
import { SERVER_MAX_RECORD_BYTES } from '../disk/wal-frame.ts';
import { segmentName } from '../disk/wal-segments.ts';
import { confStateJson, encodeNormalEntry, FIRST_MINOR_WITH_CONF_STATE, memberJson } from '../write/raft-messages.ts';
import { writeSnapFile } from '../write/snap-file.ts';
import { replaceClusterPart, v2ClusterJson, v2StoreJson } from '../write/v2-store.ts';
import { writeSegment } from '../write/wal.ts';
import { buildDb, bumpEdits, bumpLines, entryRewriter, kubernetesFacts, planBump, readBumpedHash } from './bump.ts';
import { checkEtcd } from './check.ts';
import { filesIn, isPreallocatedSegment, joinPath, requireLayout } from './data-directory.ts';
import { type EtcdMembership, membershipAt, memberWords, minorAt } from './membership.ts';
import {
  clusterOfOne,
  isHousekeeping,
  keptAlarms,
  predictTailEffect,
  refuseBadAddress,
  sourceChangedError,
  type TailEffect,
  untestedServer,
} from './outcome.ts';
import { type RebuildParameters, rebuildSchema } from './parameters.ts';
import { type GivenBase, rebuildBase, type RebuildBase, lastOversized } from './rebuild-base.ts';
import { type StoreMember } from '../disk/raft-messages.ts';

/**
 * Writes a new log and snapshot around the db, and copies the entries that the db has not applied yet. It is used if
 * the log cannot be continued, and for a new cluster id.
 */
export const etcdRebuildTarget: RecoveryTarget = {
  isHousekeeping,
  serves: () => true,
  draft: async (source, decision) => draftRebuild(source, readParts(source.dataDir, { depth: 'log' }), decision, null),
  build: (request) => buildRebuild(request),
  check: async (directory, outcome, parameters) => {
    const { bump, db } = rebuildSchema.parse(parameters);
    return checkEtcd(directory, outcome, bump, db);
  },
};

/**
 * @param reason Why the append target was not used; null if it was not tried.
 * @param given The db that a salvage puts in the place of the member's.
 */
export function draftRebuild(
  source: SourceDirectory,
  parts: MemberParts,
  decision: Decision,
  reason: string | null,
  given?: GivenBase,
): TargetDraft {
  const layout = requireLayout(parts.directory, source.reading.report.log.entries > 0);
  refuseBadAddress(decision.selfAddress);
  const plan = planRebuild(source, parts, decision, given);
  const { report } = source.reading;
  const { base, membership, keepTo, snapshot, clusterId, term, self } = plan;
  const effect =
    base.content === null || given !== undefined
      ? UNKNOWN_EFFECT
      : predictTailEffect(source.reading, base.content, base.applied + 1, keepTo);
  const kubernetes = kubernetesFacts(source, { ...base, keepTo }, decision);
  const bump = planBump(layout.db, { ...base, keepTo }, decision);
  const raisedBy = bump === null ? 0 : bump.revision - bump.before.revision;
  const parameters = {
    walDir: layout.walDir,
    snapDir: layout.snapDir,
    db: layout.db,
    dbFrom: base.db,
    storeFrom: base.store,
    clusterId,
    snapshot,
    keepTo,
    term,
    version: membership.version,
    minor: membership.minor,
    member: { id: self.id, name: self.name, peerUrls: self.peerUrls, clientUrls: self.clientUrls },
    removed: plan.removed,
    bump,
  };
  const outcome: PlannedOutcome = {
    clusterId,
    memberId: self.id,
    generation: null,
    voters: [self.id],
    lastEntry: plan.last,
    commitIndex: keepTo,
    termAbove: term,
    revision: effect.revision === null ? null : effect.revision + raisedBy,
    ...(bump === null || base.db === null || effect.stateHash === null
      ? { stateHash: effect.stateHash }
      : { stateHash: readBumpedHash(source, base.db, bump.revision), compactRevision: bump.revision }),
  };
  return {
    kind: 'etcd-rebuild',
    keepTo,
    changes: rebuildChanges(source.dataDir, parameters, describeRebuild(plan, bumpLines(source, bump, keepTo))),
    swap: { kind: 'directory', path: layout.common },
    parameters,
    outcome,
    ...clusterOfOne(self, membership.others, decision, report.clusterId === clusterId ? null : clusterId),
    notes: [...(reason === null ? [] : [`Log and snapshot are rebuilt: ${reason}.`]), ...plan.notes],
    kubernetes,
    alarms: keptAlarms(base.content),
    untestedServer: untestedServer(membership.minor),
  };
}

/** One value for each of the three files that a rebuild writes. */
type PerFile<T> = Record<'wal' | 'snap' | 'db', T>;

/** If the whole log is replayed, the resulting state is known only after the server has started. */
const UNKNOWN_EFFECT: TailEffect = { revision: null, stateHash: null };

function describeRebuild(plan: RebuildPlan, bump: { wal: string[]; db: string[] }): PerFile<string[]> {
  const { base, self, membership, snapshot, keepTo, term, clusterId, dropped } = plan;
  const isMoved = self.peerUrls.join() !== membership.self.peerUrls.join();
  const entries =
    keepTo === snapshot.index
      ? 'no entry: the db has applied all of them'
      : keepTo === snapshot.index + 1
        ? `entry ${keepTo}, as it was`
        : `entries ${snapshot.index + 1}-${keepTo}, as they were`;
  return {
    wal: [
      `+ member ${memberWords(self)}, cluster ${clusterId}`,
      ...(isMoved ? [`~ new address of ${self.name ?? self.id}: ${self.peerUrls.join(', ')}`] : []),
      `+ snapshot ${snapshot.term}/${snapshot.index}`,
      `+ ${entries}`,
      ...bump.wal,
      ...dropped.map((index) => `~ entry ${index}: a membership change, emptied`),
      `+ hard state term ${term}, commit ${keepTo}`,
    ],
    snap: [
      `+ snapshot ${snapshot.term}/${snapshot.index}: one voter, ${memberWords(self)}`,
      ...(base.store === null ? [] : [`  keys of the v2 API, from ${base.store}`]),
    ],
    db: [
      ...(base.db === null ? ['+ empty: the server fills it from the log at its next start'] : []),
      ...(base.isKubernetes === undefined ? [] : [`+ the salvaged keys, at entry ${base.applied}`]),
      ...membership.others.map((member) => `- member ${memberWords(member)}`),
      `  member ${memberWords(self)}`,
      ...bump.db,
    ],
  };
}

/** Releases before 3.5.5 exit at an oversized record. The data does not show which 3.5 release wrote it. */
const FIRST_MINOR_WITHOUT_LIMIT = 5;
/** The most bytes that a record adds to its payload. */
const RECORD_OVERHEAD = 64;

interface RebuildPlan {
  base: RebuildBase;
  membership: EtcdMembership;
  self: StoreMember;
  clusterId: string;
  /** Where the new log begins. The entries after it are kept. */
  snapshot: LogPosition;
  keepTo: LogIndex;
  last: LogPosition;
  term: Term;
  removed: MemberId[];
  /** The membership changes among the kept entries. They become empty entries. */
  dropped: LogIndex[];
  notes: string[];
}

/**
 * Plans a log and a snapshot around the member's db, or around an empty db that the log fills.
 * @throws {RefusedError} `db-unusable` if neither is possible; `record-too-large` if the server could not read an entry
 * that it still has to apply; `identity-unknown` or `address-unknown` if neither the files nor the operator give them.
 */
function planRebuild(source: SourceDirectory, read: MemberParts, decision: Decision, given?: GivenBase): RebuildPlan {
  const { report } = source.reading;
  const parts = includeEntriesAfterDamage(read, report);
  const { run, confChanges, memberWrites } = parts.log.survey;
  const id = requireMemberId(decision, report.memberId);
  const minor = minorAt(parts);
  const base = rebuildBase(source, parts, minor, lastOversized(parts, minor), given);
  refuseCutBelowFloor(parts, decision);
  const keepTo = Math.max(base.applied, run.isEmpty ? 0 : Math.min(decision.keepTo, run.last));
  refuseOversized(source, base.index + 1, keepTo, minor);
  const snapshot = { term: termAt(parts, base), index: base.index };
  const membership = membershipAt(parts, keepTo, id);
  const self = resolveOwnMember(membership, decision);
  const lastTerm = keepTo > snapshot.index ? (run.termAt(keepTo) ?? run.lastTerm) : snapshot.term;
  const changes = confChanges.filter(({ index }) => index > snapshot.index);
  const dropped = changes.filter(({ index }) => index <= keepTo).map(({ index }) => index);
  // Kept entries may still mention these ids. etcd panics on the attributes of a member that is neither present nor
  // removed.
  const mentioned = [
    ...membership.others.map((member) => member.id),
    ...changes.flatMap(({ change }) => (change ? [change.id] : [])),
    ...memberWrites.flatMap(({ index, write }) =>
      index > snapshot.index && write.type === 'attributes' ? [write.id] : [],
    ),
    ...membership.removed,
  ];
  const { id: clusterId, note } = clusterIdFor(report.clusterId, decision);
  return {
    base,
    membership,
    self,
    clusterId,
    snapshot,
    keepTo,
    last: { term: lastTerm, index: keepTo },
    term: Math.max(report.hardState.currentTerm, lastTerm),
    removed: [...new Set(mentioned)].filter((text) => text !== self.id).sort(),
    dropped,
    notes: [...note, ...base.notes],
  };
}

/** Keeps the intact entries after a damaged part of the log, if the db covers the damage. */
function includeEntriesAfterDamage(parts: MemberParts, { heldTo }: MemberReport): MemberParts {
  return heldTo === undefined || parts.across === null
    ? parts
    : { ...parts, log: { ...parts.log, survey: parts.across } };
}

/** @throws {RefusedError} `record-too-large` if a kept entry would make the server exit again. */
function refuseOversized({ reading }: SourceDirectory, from: LogIndex, to: LogIndex, minor: number): void {
  if (minor >= FIRST_MINOR_WITHOUT_LIMIT || from > to) return;
  for (const record of reading.records({ from, to })) {
    if (record.type !== 'entry' || record.bytes + RECORD_OVERHEAD < SERVER_MAX_RECORD_BYTES) continue;
    throw new RefusedError(
      'record-too-large',
      `entry ${record.index} has ${record.bytes} bytes, is not in the db yet, and etcd 3.${minor} cannot read it again`,
      'Start this directory once with etcd 3.5.5 or later, which can. Or leave the ' +
        'entry out, where it is not known committed: --in-doubt drop',
    );
  }
}

/** @throws {RefusedError} `below-floor` if an entry that is known to be committed would be dropped from the log. */
export function refuseCutBelowFloor(
  { log: { survey } }: MemberParts,
  { keepTo, floor }: Pick<Decision, 'keepTo' | 'floor'>,
): void {
  const least = Math.min(Math.max(floor, survey.provenCommit), survey.run.last);
  if (keepTo >= least || survey.run.isEmpty) return;
  throw new RefusedError(
    'below-floor',
    `the log cannot end at ${keepTo}: entries up to ${least} are known committed`,
    'Keep them: --in-doubt drop leaves out only what comes after them',
  );
}

/**
 * The term of the new snapshot, from the log, the db (3.5 and later) or a snapshot. Failing that, it is the term of the
 * next entry, or the highest known term if no entry follows.
 */
function termAt({ log, usable, snaps }: MemberParts, { index, applied, content }: RebuildBase): Term {
  const { run, hardState, provenTerm } = log.survey;
  const sound = [...usable, ...snaps].filter(({ problem }) => problem === null);
  const inSnap = sound.find(({ position }) => position.index === index)?.position.term;
  const inDb = index === applied && content !== null && !mayBeOutdated(content) ? content.term : null;
  const next = !run.isEmpty && run.first > index ? run.termRuns[0]?.term : undefined;
  const before = sound.flatMap(({ position }) => (position.index < index ? [position.term] : []));
  const known = run.termAt(index) ?? inDb ?? inSnap ?? next;
  return known ?? Math.max(hardState?.term ?? 0, provenTerm, run.lastTerm, ...before, 1);
}

function requireMemberId({ serverId }: Decision, stored: MemberId | null): MemberId {
  const id = stored ?? serverId;
  if (id !== null) return id;
  throw new RefusedError(
    'identity-unknown',
    'the log that identified this member is lost',
    'Name it: recover pick --id <label>=<hex id>; etcdctl member list or the other disks show it',
  );
}

function resolveOwnMember({ self }: EtcdMembership, decision: Decision): StoreMember {
  const planned = decision.members.find((member) => member.id === self.id);
  const stored = self.peerUrls.length > 0 ? self.peerUrls : (planned?.addresses ?? []);
  const peerUrls = decision.selfAddress === null ? stored : [decision.selfAddress];
  if (peerUrls.length === 0)
    throw new RefusedError(
      'address-unknown',
      'the files do not record the peer address of this member',
      'Give it with --self-address, such as https://10.0.0.11:2380',
    );
  return { ...self, name: self.name ?? planned?.name ?? null, peerUrls, isLearner: false };
}

function clusterIdFor(
  stored: string | null,
  { newClusterId, clusterId, randomHex }: Decision,
): { id: string; note: string[] } {
  const kept = stored ?? clusterId;
  if (newClusterId !== 'new' && kept !== null) return { id: kept, note: [] };
  // The first digit is never zero, because ids are written without leading zeros.
  const fresh = `${'89abcdef'[Number.parseInt(randomHex(1), 16) % 8]}${randomHex(15)}`;
  return {
    id: fresh,
    note: newClusterId === 'new' ? [] : ['The cluster id is new: no log is left that holds the old one.'],
  };
}

/**
 * A log that replaces a db keeps its first entry, so that it can do so again. After a bump it must not, because its
 * transactions would find other revisions than they expect when they are replayed into an empty db.
 */
function firstKeptEntry({ dbFrom, bump, snapshot }: RebuildParameters): number {
  return dbFrom === null && bump === null ? 1 : snapshot.index + 1;
}

/** The paths of the files that a rebuild writes, relative to the data directory. */
function rebuiltFiles(parameters: RebuildParameters): PerFile<string> {
  const { walDir, snapDir, db, snapshot } = parameters;
  return {
    wal: joinPath(walDir, segmentName(0, firstKeptEntry(parameters) - 1)),
    snap: joinPath(snapDir, snapName(snapshot)),
    db,
  };
}

/**
 * A rebuild writes one segment, one snapshot and the db. It removes the server's other segments, snapshots and
 * temporary files, and leaves files that are not the server's.
 */
function rebuildChanges(dataDir: string, parameters: RebuildParameters, lines: PerFile<string[]>): FileChange[] {
  const made = rebuiltFiles(parameters);
  const there = [
    ...filesIn(dataDir, parameters.walDir).filter(({ name }) => isWalFile(name)),
    ...filesIn(dataDir, parameters.snapDir).filter(({ name }) => isSnapFile(name)),
  ];
  const written = (['wal', 'snap', 'db'] as const).map((part) => plannedWrite(dataDir, made[part], lines[part]));
  const gone = there.filter((file) => !written.some((change) => change.path === file.path));
  return [...written, ...gone.map((file) => plannedRemoval(dataDir, file.path, []))];
}

function isWalFile(name: string): boolean {
  return name.endsWith('.wal') || isPreallocatedSegment(name);
}

function isSnapFile(name: string): boolean {
  const isTemporary = name.startsWith('db.tmp') || name.startsWith('tmp');
  return name === 'db' || name.endsWith('.snap') || name.endsWith('.snap.db') || isTemporary;
}

/** @param salvage The reading of the source, and a function that writes the db, if a salvage has them. */
export async function buildRebuild(
  { dataDir, into, parameters: given, progress }: BuildRequest,
  salvage?: { readonly reading: MemberReading; writeDb(file: string): void },
): Promise<void> {
  const parameters = rebuildSchema.parse(given);
  const { member, snapshot, clusterId, keepTo, term, minor, bump } = parameters;
  const reading = salvage?.reading ?? etcdReader.read(dataDir, { depth: 'log', ...(progress ? { progress } : {}) });
  const { wal, snap, db } = rebuiltFiles(parameters);
  for (const directory of [parameters.walDir, parameters.snapDir])
    fs.mkdirSync(path.join(into, directory), { recursive: true, mode: 0o700 });
  const confState = { voters: [member.id], learners: [] };
  writeStore(dataDir, path.join(into, snap), parameters);
  writeSegment(path.join(into, wal), {
    memberId: member.id,
    clusterId,
    snapshots: [{ position: snapshot, confState: minor >= FIRST_MINOR_WITH_CONF_STATE ? confState : null }],
    entries: encodeKeptEntries(reading, parameters),
    hardState: { term, vote: member.id, commit: keepTo },
  });
  const edits = [...memberEdits(parameters), ...(bump ? bumpEdits(bump.revision) : [])];
  if (salvage !== undefined) {
    salvage.writeDb(path.join(into, db));
    editBolt(path.join(into, db), edits);
  } else if (parameters.dbFrom === null) buildEmptyDb(path.join(into, db), parameters, edits);
  else await buildDb(path.join(dataDir, parameters.dbFrom), path.join(into, db), edits);
  for (const directory of [parameters.walDir, parameters.snapDir]) syncDirectory(path.join(into, directory));
}

/** Writes the `.snap` file. Its v2 store is the old one with only this member in it, or a new one. */
function writeStore(dataDir: string, file: string, parameters: RebuildParameters): void {
  const { member, removed, version, snapshot, storeFrom } = parameters;
  const confState = { voters: [member.id], learners: [] };
  if (storeFrom === null) return writeSnapFile(file, snapshot, confState, v2StoreJson(member, removed, version));
  using source = FileSource.open(path.join(dataDir, storeFrom), storeFrom);
  writeSnapFile(file, snapshot, confState, replaceClusterPart(source, v2ClusterJson(member, removed, version)));
}

/** Writes a db that has applied entry 1 and holds no key. The server applies the rest and adds the missing buckets. */
function buildEmptyDb(file: string, { snapshot, minor }: RebuildParameters, edits: readonly BucketEdit[]): void {
  writeFreshBolt(
    file,
    [
      { name: 'key', items: [] },
      {
        name: 'meta',
        items: [
          [Buffer.from('consistent_index'), boltCounter(snapshot.index)],
          ...(minor >= FIRST_MINOR_WITH_CONF_STATE ? [[Buffer.from('term'), boltCounter(snapshot.term)] as const] : []),
        ],
      },
    ],
    { freelist: 'none' },
  );
  editBolt(file, edits);
}

/** Encodes the kept entries, adjusted for a bump. A membership change becomes an empty entry at the same position. */
function* encodeKeptEntries(reading: MemberReading, parameters: RebuildParameters): Generator<Buffer> {
  const [from, to] = [firstKeptEntry(parameters), parameters.keepTo];
  const rewrite = entryRewriter(parameters.bump);
  let next = from;
  if (from > to) return;
  for (const record of reading.records({ from, to })) {
    if (record.type === 'damage') continue; // around the range; a hole in it shows in the next line
    if (record.index !== next) throw sourceChangedError(record.file, record.byteOffset, `entry ${next} was expected`);
    next++;
    yield encodeNormalEntry(record, record.kind === 'confChange' ? Buffer.alloc(0) : (rewrite(record) ?? record.data));
  }
  if (next <= to) throw sourceChangedError('the write-ahead log', 0, `it ends before entry ${next}`);
}

function memberEdits({ member, removed, minor }: RebuildParameters): BucketEdit[] {
  const edits: BucketEdit[] = [
    { bucket: 'members', kind: 'replace', items: [[member.id, memberJson(member)]] },
    { bucket: 'members_removed', kind: 'replace', items: removed.map((id) => [id, 'removed'] as const) },
  ];
  if (minor >= FIRST_MINOR_WITH_CONF_STATE)
    edits.push({ bucket: 'meta', kind: 'set', items: [['confState', confStateJson(member.id)]] });
  return edits;
}
