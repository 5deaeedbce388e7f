import type { LogIndex, LogPosition, MemberId, Term } from '../../../raft/core/types.ts';
import { RefusedError } from '../../../errors.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import { mayBeOutdated } from '../disk/rolled-back.ts';
import type { StoreMember } from '../disk/v2-store.ts';
import { SERVER_MAX_RECORD_BYTES } from '../disk/wal-frame.ts';
import type { Decision, SourceDirectory } from '../../../disk/recovery-target.ts';
import { membershipAt, minorAt, type EtcdMembership } from './membership.ts';
import { lastOversized } from './oversized.ts';
import { rebuildBase, type RebuildBase } from './rebuild-base.ts';

/** Releases before 3.5.5 end at a record of their limit or more; of 3.5, the release is not told by the data. */
const FIRST_MINOR_WITHOUT_LIMIT = 5;
/** At most so much stands around the payload in its record. */
const RECORD_OVERHEAD = 64;

export interface RebuildPlan {
  base: RebuildBase;
  membership: EtcdMembership;
  self: StoreMember;
  clusterId: string;
  /** Where the new log begins: what lies behind it is taken over. */
  snapshot: LogPosition;
  keepTo: LogIndex;
  last: LogPosition;
  term: Term;
  removed: MemberId[];
  /** Membership changes among the entries taken over: they are emptied. */
  dropped: LogIndex[];
  notes: string[];
}

/**
 * Works out a log and a snapshot around the db of a member, or around an empty one that the log fills.
 * @throws {RefusedError} `db-unusable` where there is neither; `record-too-large` when the server could not read what
 * it has still to apply; `identity-unknown`, `address-unknown` where neither the files nor the operator tell them.
 */
export function planRebuild(source: SourceDirectory, read: MemberParts, decision: Decision): RebuildPlan {
  const { report } = source.reading;
  const parts = withAllHeld(read, report);
  const { run, confChanges, memberWrites } = parts.log.survey;
  const id = idOf(decision, report.memberId);
  const minor = minorAt(parts);
  const base = rebuildBase(source, parts, minor, lastOversized(parts, minor));
  refuseCut(parts, decision);
  const keepTo = Math.max(base.applied, run.isEmpty ? 0 : Math.min(decision.keepTo, run.last));
  refuseOversized(source, base.index + 1, keepTo, minor);
  const snapshot = { term: termAt(parts, base), index: base.index };
  const membership = membershipAt(parts, keepTo, id);
  const self = selfOf(membership, decision);
  const lastTerm =
    keepTo > snapshot.index
      ? (run.termRuns.find(({ first, last }) => keepTo >= first && keepTo <= last)?.term ?? run.lastTerm)
      : snapshot.term;
  const changes = confChanges.filter(({ index }) => index > snapshot.index);
  const dropped = changes.filter(({ index }) => index <= keepTo).map(({ index }) => index);
  // Ids that entries taken over still speak of: etcd panics on attributes of a member that is neither there nor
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

/** What is whole behind damage is kept, where db and log join over it. */
function withAllHeld(parts: MemberParts, { heldTo }: MemberReport): MemberParts {
  return heldTo === undefined || parts.across === null
    ? parts
    : { ...parts, log: { ...parts.log, survey: parts.across } };
}

/** @throws {RefusedError} `record-too-large`: what is taken over would end the server as it ends now. */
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

/**
 * Nothing that is known committed is ever dropped, as far as the log still holds it.
 * @throws {RefusedError} `below-floor`
 */
export function refuseCut(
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
 * Term of the entry that the new log begins behind: from the log, the db (3.5 and later), a snapshot; else the lowest
 * that fits the entries behind it, or the highest known where there are none.
 */
function termAt({ log, usable, snaps }: MemberParts, { index, applied, content }: RebuildBase): Term {
  const { run, hardState, provenTerm } = log.survey;
  const inLog = run.termRuns.find(({ first, last }) => index >= first && index <= last)?.term;
  const sound = [...usable, ...snaps].filter(({ problem }) => problem === null);
  const inSnap = sound.find(({ position }) => position.index === index)?.position.term;
  const inDb = index === applied && content !== null && !mayBeOutdated(content) ? content.term : null;
  const next = !run.isEmpty && run.first > index ? run.termRuns[0]?.term : undefined;
  const before = sound.flatMap(({ position }) => (position.index < index ? [position.term] : []));
  return inLog ?? inDb ?? inSnap ?? next ?? Math.max(hardState?.term ?? 0, provenTerm, run.lastTerm, ...before, 1);
}

function idOf({ serverId }: Decision, stored: MemberId | null): MemberId {
  const id = stored ?? serverId;
  if (id !== null) return id;
  throw new RefusedError(
    'identity-unknown',
    'no log is left that says which member this is',
    'Name it: recover pick --id <label>=<hex id>; etcdctl member list or the other disks show it',
  );
}

function selfOf({ self }: EtcdMembership, decision: Decision): StoreMember {
  const planned = decision.members.find((member) => member.id === self.id);
  const peerUrls =
    decision.selfAddress !== null
      ? [decision.selfAddress]
      : self.peerUrls.length > 0
        ? self.peerUrls
        : (planned?.addresses ?? []);
  if (peerUrls.length === 0)
    throw new RefusedError(
      'address-unknown',
      'the files do not say the peer address of this member',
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
  // The first digit is never zero: ids are spelled without leading zeros.
  const fresh = `${'89abcdef'[Number.parseInt(randomHex(1), 16) % 8]}${randomHex(15)}`;
  return {
    id: fresh,
    note: newClusterId === 'new' ? [] : ['The cluster id is new: no log is left that holds the old one.'],
  };
}
