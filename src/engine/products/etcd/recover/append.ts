import fs from 'node:fs';
import path from 'node:path';
import type {
  BuildRequest,
  Decision,
  RecoveryTarget,
  SourceDirectory,
  TargetDraft,
} from '../../../disk/recovery-target.ts';
import { RefusedError } from '../../../errors.ts';
import type { KubernetesFacts } from '../../../model/kubernetes.ts';
import type { FileChange, PlannedOutcome } from '../../../model/plan.ts';
import type { LogIndex, MemberId } from '../../../model/raft.ts';
import { FileSource } from '../../../system/file-source.ts';
import { mayBeAheadOfLog, type MemberParts } from '../disk/member-parts.ts';
import { followMembership } from '../disk/membership.ts';
import { readParts } from '../disk/reader.ts';
import { usableSnaps } from '../disk/snap-file.ts';
import { RECORD } from '../disk/wal-frame.ts';
import { walkWal } from '../disk/wal-scan.ts';
import { encodeConfChangeEntry, encodeHardState, memberJson, promoteJson } from '../write/raft-messages.ts';
import { appendToSegment, WalEncoder, type WalEnd } from '../write/wal.ts';
import { judgeRevision, kubernetesFacts } from './bump.ts';
import { checkEtcd } from './check.ts';
import { requireLayout } from './data-directory.ts';
import { type EtcdMembership, membershipAt, memberWords, minorAt } from './membership.ts';
import {
  clusterOfOne,
  dbNotes,
  isHousekeeping,
  keptAlarms,
  predictTailEffect,
  refuseBadAddress,
  sourceChangedError,
  untestedServer,
} from './outcome.ts';
import { type AppendParameters, appendSchema } from './parameters.ts';
import { draftRebuild, refuseCutBelowFloor } from './rebuild.ts';
import { dbFault, lastOversized } from './rebuild-base.ts';
import { type WalSegment } from '../disk/wal-segments.ts';

/**
 * The default target for etcd 3.3 to 3.7. It appends configuration changes and a hard state to the WAL, so every entry
 * is kept and a normal start applies them. It hands over to the rebuild target if the log cannot be continued, or if
 * the plan needs a new cluster id or a higher revision.
 */
export const etcdAppendTarget: RecoveryTarget = {
  isHousekeeping,
  serves: () => true,
  draft: draftAppend,
  build: buildAppend,
  check: async (directory, outcome) => checkEtcd(directory, outcome, null, null),
};

/**
 * A bump changes the db, but no log entry. A new member that replayed the old log would arrive at other revisions and
 * evaluate transactions differently. With a new snapshot, it receives the db itself.
 */
const REVISION_IS_RAISED = 'the revision is raised, and members that join must get it with a snapshot';

async function draftAppend(source: SourceDirectory, decision: Decision): Promise<TargetDraft> {
  const parts = readParts(source.dataDir, { depth: 'log' });
  requireLayout(parts.directory, source.reading.report.log.entries > 0);
  refuseBadAddress(decision.selfAddress);
  refuseCutBelowFloor(parts, decision);
  if (decision.newClusterId === 'new') return draftRebuild(source, parts, decision, 'a new cluster id was requested');
  const plan = planAppend(parts, decision);
  const why = isObstacle(plan) && plan.isAlone !== true ? plan.why : whyNotContinued(source, parts, plan);
  if (why !== null) return draftRebuild(source, parts, decision, why);
  if (decision.bumpRevision !== null) return draftRebuild(source, parts, decision, REVISION_IS_RAISED);
  if (!isObstacle(plan)) {
    const kept = { db: parts.backend.name, applied: parts.backend.db?.consistentIndex ?? 0, keepTo: plan.keepTo };
    return judgeRevision(kept, decision) === 'bumped'
      ? draftRebuild(source, parts, decision, REVISION_IS_RAISED)
      : draftFromAppendPlan(source, parts, plan, decision, kubernetesFacts(source, kept, decision));
  }
  // Every other obstacle has led to a rebuild above.
  throw new RefusedError(
    'already-alone',
    plan.why,
    'Start it as usual: it needs no other member. To give it a new cluster id, plan with --new-cluster-id new',
  );
}

/**
 * The reason to rebuild a log that could be continued: the server would not start on the files that stay, or might
 * reject the appended changes.
 */
function whyNotContinued(
  source: SourceDirectory,
  parts: MemberParts,
  plan: AppendPlan | AppendObstacle,
): string | null {
  const { serverStarts, serverSays, lastEntry } = source.reading.report;
  const fault = dbFault(source, parts, 'kept');
  if (fault !== null) return fault;
  if (mayBeAheadOfLog(parts))
    return 'its db may hold entries that were cut from its log, and members that join must get them with a snapshot';
  const oversized = lastOversized(parts, minorAt(parts));
  if (oversized)
    return `entry ${oversized.index} has ${oversized.bytes} bytes, and releases before 3.5.5 do not read it again`;
  // The entries that are cut off may be the reason why it does not start, for example the member's own removal.
  const isCut = !isObstacle(plan) && plan.keepTo < lastEntry.index;
  if (serverStarts === false && !isCut)
    return `etcd does not start on it as it is${serverSays == null ? '' : ` ("${serverSays}")`}`;
  return isObstacle(plan) ? null : findAmbiguousChange(parts, plan.keepTo);
}

function draftFromAppendPlan(
  source: SourceDirectory,
  parts: MemberParts,
  plan: AppendPlan,
  decision: Decision,
  kubernetes: KubernetesFacts | undefined,
): TargetDraft {
  const { membership, keepTo, parameters } = plan;
  const { report } = source.reading;
  const effect = predictTailEffect(source.reading, parts.backend.db, (report.appliedIndex ?? 0) + 1, keepTo);
  const { term, commit } = parameters;
  const outcome: PlannedOutcome = {
    clusterId: report.clusterId,
    memberId: report.memberId,
    generation: null,
    voters: [membership.self.id],
    lastEntry: { term, index: commit },
    commitIndex: commit,
    termAbove: term,
    ...effect,
  };
  const self =
    decision.selfAddress === null ? membership.self : { ...membership.self, peerUrls: [decision.selfAddress] };
  return {
    kind: 'etcd-append',
    keepTo,
    changes: [plan.change],
    swap: { kind: 'files' },
    parameters,
    outcome,
    ...clusterOfOne(self, membership.others, decision, null),
    notes: [...plan.notes, ...dbNotes(parts.backend.db, membership)],
    kubernetes,
    alarms: keptAlarms(parts.backend.db),
    untestedServer: untestedServer(membership.minor),
  };
}

async function buildAppend({ dataDir, into, parameters: given, progress }: BuildRequest): Promise<void> {
  const parameters = appendSchema.parse(given);
  const { tail, endOffset, crc } = parameters;
  const parts = readParts(dataDir, { depth: 'log', ...(progress ? { progress } : {}) });
  const end = findLogEnd(parts);
  if (parts.directory.segments.at(-1)?.name !== tail || end?.byteOffset !== endOffset || end.crc !== crc) {
    throw sourceChangedError(
      tail,
      end?.byteOffset ?? 0,
      `the log does not end at byte ${endOffset} as it did when the plan was made`,
    );
  }
  using source = FileSource.open(path.join(dataDir, tail), tail);
  appendToSegment(source, end, appendRecords(parameters), path.join(into, tail));
}

/** Why nothing can be appended to the log. */
interface AppendObstacle {
  /** Completes "Log and snapshot are rebuilt: ...". */
  why: string;
  /** There is nothing to append, because the member is the only one. */
  isAlone?: true;
}

export interface AppendPlan {
  membership: EtcdMembership;
  parameters: AppendParameters;
  change: FileChange;
  /** The last entry that is kept. */
  keepTo: LogIndex;
  notes: string[];
}

type AppendRequest = Pick<Decision, 'keepTo' | 'floor' | 'selfAddress'>;

/**
 * Plans the records that make this member a cluster of one: its promotion if it is a learner, and the removal of all
 * others. Returns an obstacle unless every release of etcd would accept the log and each change.
 */
function planAppend(parts: MemberParts, request: AppendRequest): AppendPlan | AppendObstacle {
  const { survey } = parts.log;
  const notes: string[] = [];
  const keepTo = stopBeforeOwnRemoval(parts, request, notes);
  const obstacle = logObstacle(parts, keepTo);
  if (obstacle !== null) return { why: obstacle };
  if (survey.memberId === null) return { why: 'its log does not say which member it is' };
  const membership = membershipAt(parts, keepTo, survey.memberId);
  const refused = memberObstacle(membership);
  if (refused) return refused;
  const end = findLogEnd(parts);
  if (!end) return { why: 'its newest segment holds no record' };
  const { run } = survey;
  const term = Math.max(survey.hardState?.term ?? 0, run.lastTerm);
  const changes = changesFor(membership, keepTo, request.selfAddress);
  if (changes.length === 0) return { isAlone: true, why: 'the member is a cluster of one already' };
  const vote = survey.hardState?.term === term ? survey.hardState.vote : null;
  const commit = keepTo + changes.length;
  if (!snapshotServes(parts, commit)) return { why: 'its newest snapshot is ahead of its db' };
  const tail = parts.directory.segments.at(-1) as WalSegment;
  const { byteOffset: endOffset, crc } = end;
  const parameters = { tail: tail.name, endOffset, crc, term, vote, commit, changes, bump: null };
  return { membership, parameters, change: describeAppend(parts, membership, parameters, keepTo), keepTo, notes };
}

function isObstacle(result: AppendPlan | AppendObstacle): result is AppendObstacle {
  return 'why' in result;
}

/** If an entry in doubt removes this member, no member would be left, so the log is cut before that entry. */
function stopBeforeOwnRemoval(
  { log: { survey } }: MemberParts,
  { keepTo, floor }: AppendRequest,
  notes: string[],
): LogIndex {
  const removal = survey.confChanges.find(
    ({ index, change }) =>
      index > floor && index <= keepTo && change?.type === 'remove' && change.id === survey.memberId,
  );
  if (!removal) return keepTo;
  notes.push(`Entry ${removal.index}, not known committed, removes this very member: it and what follows is dropped.`);
  return removal.index - 1;
}

function logObstacle(parts: MemberParts, keepTo: LogIndex): string | null {
  const start = parts.usable[0]?.position.index ?? 0;
  const applied = parts.backend.db?.consistentIndex ?? 0;
  return fileObstacle(parts) ?? startObstacle(parts, start, applied) ?? entryObstacle(parts, start, applied, keepTo);
}

/** Why the log or the db cannot be read. */
function fileObstacle({ directory, log: { survey }, backend }: MemberParts): string | null {
  const damage = survey.damages.find(({ kind }) => kind !== 'torn');
  if (directory.segments.length === 0) return 'there is no write-ahead log';
  if (damage) return `${damage.segment.name} is damaged at byte ${damage.byteOffset}`;
  if (survey.metadataConflict) return 'its segments name different members or clusters';
  if (backend.name !== null && !backend.db) return backend.problem ?? 'its db cannot be read';
  return null;
}

/** Why the db or the log does not continue from the snapshot at `start`. */
function startObstacle({ directory, log }: MemberParts, start: LogIndex, applied: LogIndex): string | null {
  const { run } = log.survey;
  if (start > applied) return `its snapshot covers entry ${start}, its db only ${applied}`;
  if ((directory.segments[0]?.firstIndex ?? 0) > start) return 'there is no snapshot from which the log could be read';
  if (!run.isEmpty && run.first > start + 1)
    return `entries ${start + 1}-${run.first - 1} are missing between snapshot and log`;
  return null;
}

/** Why the entries after the snapshot at `start` cannot be applied, or cannot end at `keepTo`. */
function entryObstacle(
  { log: { survey } }: MemberParts,
  start: LogIndex,
  applied: LogIndex,
  keepTo: LogIndex,
): string | null {
  const last = Math.max(survey.run.last, start);
  if (survey.termFall) return `the term falls at entry ${survey.termFall.index}`;
  if (applied > last) return `its db has applied entry ${applied}, the log ends at ${last}`;
  if ((survey.hardState?.commit ?? 0) > last)
    return `entry ${survey.hardState?.commit} was committed, the log ends at ${last}`;
  if (keepTo < Math.max(applied, survey.hardState?.commit ?? 0) || keepTo > last)
    return `the log cannot end at ${keepTo}`;
  const unknown = survey.confChanges.find(({ index, change }) => index > start && index <= keepTo && change === null);
  if (unknown) return `entry ${unknown.index} is a membership change of a kind that etcd cannot apply`;
  return null;
}

function memberObstacle(membership: EtcdMembership): AppendObstacle | null {
  const { self, isRemoved, isVoter, isLearner, rejected } = membership;
  if (isRemoved) return { why: 'this member was removed from the cluster' };
  if (!isVoter && !isLearner) return { why: "this member is not in raft's configuration" };
  // In many releases, an update of a learner causes this mismatch. Removing the others would then leave no voter.
  if (isLearner && !self.isLearner)
    return { why: 'etcd takes this learner for a voter, and would refuse to promote it' };
  const first = rejected[0];
  return first ? { why: `etcd would refuse to remove or promote ${first.id}: ${first.why}` } : null;
}

/** The new commit index may make a newer snapshot valid. That snapshot must not be ahead of the db. */
function snapshotServes({ snaps, log, backend }: MemberParts, commit: LogIndex): boolean {
  const newest = usableSnaps(snaps, log.survey.snapshots, commit)[0];
  return !newest || newest.position.index <= (backend.db?.consistentIndex ?? 0);
}

/** The promotion comes first, then the removals by id. The new address comes last: a removed member may have had it. */
function changesFor(
  { self, isVoter, others }: EtcdMembership,
  keepTo: LogIndex,
  selfAddress: string | null,
): AppendParameters['changes'] {
  const changes: Omit<AppendParameters['changes'][number], 'index'>[] = [];
  if (!isVoter) changes.push({ type: 'add-voter', id: self.id, context: promoteJson(self.id) });
  for (const { id } of others) changes.push({ type: 'remove', id, context: null });
  if (selfAddress !== null && !(self.peerUrls.length === 1 && self.peerUrls[0] === selfAddress)) {
    changes.push({ type: 'update', id: self.id, context: memberJson({ ...self, peerUrls: [selfAddress] }) });
  }
  return changes.map((change, i) => ({ index: keepTo + 1 + i, ...change }));
}

/** Each record stores the running checksum, so the last intact record gives both the offset and the checksum. */
function findLogEnd({ directory, log }: Pick<MemberParts, 'directory' | 'log'>): WalEnd | null {
  const tail = directory.segments.at(-1);
  if (!tail) return null;
  let end: WalEnd | null = null;
  for (const { damage, frame } of walkWal(directory.segments, { ends: log.ends, fromOrdinal: tail.ordinal })) {
    if (damage) break;
    end = { byteOffset: frame.nextOffset, crc: frame.storedCrc };
  }
  return end;
}

function describeAppend(
  { directory, log }: MemberParts,
  { self, others }: EtcdMembership,
  parameters: AppendParameters,
  keepTo: LogIndex,
): FileChange {
  const { tail, endOffset, term, commit, changes } = parameters;
  const bytes = fs.statSync((directory.segments.at(-1) as { path: string }).path).size;
  const names = new Map([self, ...others].map((member) => [member.id, member]));
  const lines = [`from byte ${endOffset}`];
  if (log.survey.isTorn) lines.push('- the unfinished record at its end');
  const { last } = log.survey.run;
  if (keepTo < last)
    lines.push(`- ${keepTo + 1 === last ? `entry ${last}` : `entries ${keepTo + 1}-${last}`}, replaced`);
  for (const { index, type, id } of changes)
    lines.push(
      `+ entry ${term}/${index}  ${changeVerb(type, id, self.id)} ${memberWords(names.get(id) ?? { name: null, id })}`,
    );
  lines.push(`+ hard state term ${term}, commit ${commit}`);
  const encoder = new WalEncoder(parameters.crc);
  const added = appendRecords(parameters).reduce((sum, { type, data }) => sum + encoder.record(type, data).length, 0);
  return { path: tail, kind: 'replace', bytesBefore: bytes, bytesAfter: Math.max(bytes, endOffset + added), lines };
}

function changeVerb(type: AppendParameters['changes'][number]['type'], id: MemberId, self: MemberId): string {
  if (type === 'remove') return 'remove';
  return type === 'update' ? 'new address of' : id === self ? 'promote' : 'add';
}

/** The records that are appended to the log, in order. */
export function appendRecords({ term, vote, commit, changes }: AppendParameters): { type: number; data: Buffer }[] {
  const entries = changes.map(({ index, ...change }) => ({
    type: RECORD.entry as number,
    data: encodeConfChangeEntry({ term, index }, change),
  }));
  return [...entries, { type: RECORD.state, data: encodeHardState({ term, vote, commit }) }];
}

/** With more changes than this, the log is rebuilt without checking each of them. */
const MAX_CHECKED_CHANGES = 200;

/**
 * Describes the first change up to `keepTo` that releases of etcd treat differently, which makes the set of voters
 * uncertain. etcd refuses a second learner (the limit is a setting since 3.6) and an address that is in use. Before
 * 3.5.31 and 3.6.12, updating a learner makes it a voter in the store, but not in raft.
 * @see etcd v3.5.30, server/etcdserver/api/membership/cluster.go (ValidateConfigurationChange, UpdateRaftAttributes)
 */
function findAmbiguousChange({ log: { survey }, usable }: MemberParts, keepTo: LogIndex): string | null {
  const start = usable[0]?.position.index ?? 0;
  const asked = survey.confChanges.filter(
    ({ index, change }) =>
      index > start && index <= keepTo && (change?.type === 'update' || change?.type === 'add-learner'),
  );
  if (asked.length > MAX_CHECKED_CHANGES) return 'its log holds too many changes of members to follow each';
  for (const { index, change } of asked) {
    if (change === null) continue;
    const sources = { snaps: usable, changes: survey.confChanges, writes: survey.memberWrites };
    const { learners, members } = followMembership(sources, index - 1).membership;
    if (change.type === 'add-learner') {
      if (learners.size > 0) return `entry ${index} adds a second learner, which etcd refuses by its settings`;
      continue;
    }
    const isLearner = learners.has(change.id) || members.get(change.id)?.isLearner === true;
    if (isLearner) return `entry ${index} updates a learner, which makes it a voter in some releases of etcd`;
    const others = [...members.values()].filter(({ id }) => id !== change.id).flatMap(({ peerUrls }) => peerUrls);
    if (change.peerUrls.some((url) => others.includes(url)))
      return `entry ${index} gives a member the address of another one, which etcd refuses`;
  }
  return null;
}
