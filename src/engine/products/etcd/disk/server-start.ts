import { finding, type Finding } from '../../../model/finding.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import { minorOf } from './member-findings.ts';
import type { MemberParts } from './member-parts.ts';
import { followMembership } from './membership.ts';
import { isRolledBack } from './rolled-back.ts';
import { dbRefusal } from './start-db.ts';
import { walRefusal } from './start-wal.ts';
import { membershipSources } from './store-rules.ts';
import type { Refusal, Judgement } from './refusal.ts';

export type Known = Pick<MemberReport, 'memberId' | 'appliedIndex' | 'startable' | 'software'>;

/** `starts` as `MemberReport.serverStarts`. */
export interface ServerStart {
  starts: boolean | null;
  refusal: Refusal | null;
}

/** Newer releases may start by other rules: that they come up is not claimed. */
const NEWEST_MINOR = 6;

/**
 * Whether etcd itself would come up from these files as they are, looked at in the order in which it looks: the db, the
 * log, the snapshot that joins them, raft, and the entries that are applied at once.
 * @see etcd v3.5.30, server/etcdserver/server.go (NewServer); v3.6.14, server/etcdserver/bootstrap.go
 */
export function serverStart(report: Known, parts: MemberParts): ServerStart {
  const { directory } = parts;
  if (directory.shape !== 'member' || directory.segments.length === 0) return { starts: null, refusal: null };
  const minor = serverMinor(report, parts);
  const judgements = [
    () => dbRefusal(parts, minor),
    () => walRefusal(parts, minor),
    () => joinRefusal(parts, minor),
    () => removalRefusal(report, parts),
  ];
  let starts: boolean | null = minor > NEWEST_MINOR ? null : true;
  for (const judge of judgements) {
    const judged = judge();
    if (judged !== null && typeof judged === 'object') return { starts: false, refusal: judged };
    starts &&= judged;
  }
  return { starts, refusal: null };
}

/** The cluster's version is that of its oldest member; what 3.5 adds to the db tells that this one is newer. */
export function serverMinor({ software }: Pick<Known, 'software'>, parts: MemberParts): number {
  const isNewer = parts.backend.db?.term != null && !isRolledBack(parts);
  return Math.max(minorOf(software?.version ?? null), isNewer ? 5 : -1);
}

/** The snapshot a start would load: at or below the commit index that is left once etcd has cut the log at damage. */
export function startIndex({ usable, log: { survey } }: MemberParts): number {
  const commit = survey.hardState?.commit ?? 0;
  return usable.find(({ position }) => position.index <= commit)?.position.index ?? 0;
}

/** Snapshot, log and db must reach each other. */
function joinRefusal(parts: MemberParts, minor: number): Judgement {
  const { directory, backend, log, usable, snaps } = parts;
  const { run, hardState, termFall } = log.survey;
  const start = startIndex(parts);
  const applied = backend.db?.consistentIndex ?? 0;
  if (start > applied) {
    // A directory of etcd 2 has no db, and that release wants none.
    if (minor < 0 && backend.name === null) return null;
    const snap = usable.find(({ position }) => position.index === start);
    const has = backend.name === null ? 'there is no db' : `the db has applied only ${applied}`;
    return {
      why: `the snapshot covers entry ${start}, ${has}, and there is no ${hex(start)}.snap.db`,
      says: minor >= 0 && minor <= 3 ? NO_SNAP_DB_33 : NO_SNAP_DB,
      file: snap?.file ?? null,
      rule: 'db-behind-snapshot',
    };
  }
  const oldest = directory.segments[0];
  if (oldest && oldest.firstIndex > start) {
    const lost = snaps.length > 0 ? 'no snapshot that can be used covers' : 'there is no snapshot that covers';
    return {
      why: `the log begins after entry ${oldest.firstIndex}, and ${lost} what came before`,
      says: 'wal: file not found',
      file: oldest.name,
    };
  }
  const last = Math.max(run.last, start);
  const commit = hardState?.commit ?? 0;
  if (!run.isEmpty && run.first > start + 1)
    return {
      why: `entries ${start + 1}-${run.first - 1} are missing between snapshot and log`,
      says: 'slice bounds out of range',
    };
  if (commit > last)
    return {
      why: `entry ${commit} is committed, but the log ends at ${last}`,
      says: `state.commit ${commit} is out of range [${start}, ${last}]`,
      rule: 'commit-beyond-log',
    };
  if (termFall !== null) return null;
  // Ahead of the log, the db skips new entries until they pass it: 3.6 never becomes ready, older releases serve reads
  // only.
  if (applied <= last) return true;
  return minor < 6
    ? null
    : {
        why: `the db has applied entry ${applied}, the log ends at ${last}: it waits forever`,
        says: null,
        rule: 'db-ahead-of-log',
      };
}

const NO_SNAP_DB = "failed to find database snapshot file (snap: snapshot file doesn't exist)";
const NO_SNAP_DB_33 = "database snapshot file path error: snap: snapshot file doesn't exist";

/**
 * A member that finds its own removal among the entries it applies stops a second later; one that is no member waits
 * forever.
 */
function removalRefusal({ memberId }: Known, parts: MemberParts): Judgement {
  const { confChanges, hardState } = parts.log.survey;
  const commit = hardState?.commit ?? 0;
  const { voters, learners } = followMembership(membershipSources(parts), commit).membership;
  if (memberId === null || voters.size === 0 || voters.has(memberId) || learners.has(memberId)) return true;
  const fix =
    'Take a member that is still in the cluster. If none is left: the keys are intact ' +
    'in member/snap/db, and `snapshot restore` makes a new cluster from it';
  const start = startIndex(parts);
  const removal = confChanges.findLast(
    ({ index, change }) => index > start && index <= commit && change?.type === 'remove' && change.id === memberId,
  );
  if (!removal)
    return { why: 'this member is not in the configuration of its cluster: it waits forever', says: null, fix };
  return {
    why: `entry ${removal.index} removed this member from the cluster`,
    says: 'the member has been permanently removed from the cluster',
    fix,
  };
}

/**
 * The findings with the refusal among them, so that every looking command shows it. Where one tells already what is
 * wrong at the same place, it says in addition what comes of it.
 */
export function withRefusal(findings: readonly Finding[], refusal: Refusal, { software, startable }: Known): Finding[] {
  const { why, says, file = null, byteOffset = null, fix, rule } = refusal;
  const version = software?.version ? ` ${software.version}` : '';
  const effect = (source: string): string =>
    `etcd${version} does not start from ${source}${says === null ? '' : `: "${says}"`}`;
  const reported = findings.findIndex(
    (finding) =>
      finding.severity === 'error' &&
      (finding.rule === rule || (byteOffset !== null && finding.file === file && finding.byteOffset === byteOffset)),
  );
  if (reported >= 0)
    return findings.map((finding, at) =>
      at === reported ? { ...finding, message: `${finding.message}. ${effect('it')}` } : finding,
    );
  const usual = startable.ok
    ? 'Keep the files as they are: `recover plan` builds a member that starts from them'
    : 'Take the source from another member';
  const message = `${why}. ${effect('these files')}`;
  return [
    ...findings,
    finding(rule ?? 'server-does-not-start', 'error', message, { file, byteOffset, fix: fix ?? usual }),
  ];
}

function hex(index: number): string {
  return index.toString(16).padStart(16, '0');
}
