import { finding, type Finding } from '../../../model/finding.ts';
import { counted } from '../../../model/measure-words.ts';
import type { MemberReport, DamageReport } from '../../../model/member-report.ts';
import type { DataDir } from './data-dir.ts';
import { type MemberParts, isRolledBack, termAt } from './member-parts.ts';
import type { Membership } from './membership.ts';
import type { LogSurvey } from './log-survey.ts';
import type { WalDamage } from './wal-scan.ts';
import { commandText, placeholder } from '../../../model/command.ts';
import type { DbAlarm } from './db/schema.ts';

/**
 * Reports snapshots that are bad, missing, or not named by the log. They list the members and hold no keys, so nothing
 * is lost if etcd can start from an older one.
 */
export function snapshotFindings(
  { snaps, usable, log }: MemberParts,
  missing: string | null,
  starts: boolean | null,
): Finding[] {
  const severity = starts === true ? 'warn' : 'error';
  const fix =
    starts === false
      ? 'A snapshot file holds no keys, so none are lost with it'
      : 'etcd falls back to an older snapshot that the log names; make a copy of the directory ' +
        'before it starts, it renames bad files';
  const findings = snaps
    .filter(({ problem }) => problem !== null)
    .map(({ file, problem }) => finding('snap-bad', severity, `snapshot ${problem}`, { file, byteOffset: 0, fix }));
  if (missing !== null)
    findings.push(
      finding('snap-missing', severity, 'the newest snapshot that the log names is missing', { file: missing, fix }),
    );
  if (log.survey.isFatallyDamaged || log.inodes.length === 0) return findings;
  const newest = usable[0]?.position.index ?? 0;
  const [orphan, ...more] = snaps.filter(({ position, problem }) => problem === null && position.index > newest);
  if (orphan) {
    const { file, position } = orphan;
    const others = more.length === 0 ? '' : `, nor ${counted(more.length, 'older one')}`;
    const message =
      'the log does not name this snapshot ' +
      `(${position.term}/${position.index}) as committed${others}: etcd would not load it`;
    findings.push(finding('snap-orphan', 'warn', message, { file, fix: 'Nothing to do: an older one is taken' }));
  }
  return findings;
}

/** A directory without its log is damaged. A db that was given on its own is not, but later writes are unknown. */
export function missingParts({ shape, segments, snapPrefix, db }: DataDir): Finding[] {
  if (shape === 'db') {
    const fix = 'Name the data directory to have its log read as well';
    return [
      finding('db-only', 'info', 'only the db was given: writes that it has not applied are in the log', {
        file: db?.name ?? null,
        fix,
      }),
    ];
  }
  if (segments.length > 0) return [];
  const fix =
    'If the log is elsewhere, name its directory with --wal-dir. Otherwise take another member ' +
    'as the source, or make a new cluster of the db with snapshot restore';
  return [
    finding('wal-missing', 'error', 'the write-ahead log is missing: what was written after the db is lost here', {
      file: snapPrefix.replace(/snap\/$/, 'wal'),
      fix,
    }),
  ];
}

/** etcd creates the next segment before it acknowledges the write that filled the last one (Save and cut, wal.go). */
export function missingNext({ directory, log }: MemberParts): Finding[] {
  const newest = directory.segments.at(-1);
  if (!newest || !log.lacksNext) return [];
  const message =
    `the newest segment is full and closed (${log.ends[newest.ordinal]} bytes), and the ` +
    `next one, ${newest.seq + 1}, is missing: etcd continues in that one`;
  const fix =
    'Look for the file. Without it this member does not count for the proof: what it acknowledged last may ' +
    'be missing (a crash in the moment between two segments looks the same, and loses nothing)';
  return [finding('wal-end-missing', 'warn', message, { file: newest.name, fix })];
}

/**
 * A log that was cut short looks like one with an unfinished last write, and only the db's applied index tells them
 * apart. A crash does not remove the db, so without one the harmless cause cannot be assumed.
 */
export function unconfirmedEnd({ directory, backend, log }: MemberParts): Finding[] {
  if (directory.shape !== 'member' || backend.name !== null || !log.survey.isTorn) return [];
  const message =
    `the log breaks off after entry ${log.survey.run.last} and the db is missing, which a crash does not ` +
    'explain: acknowledged entries may have been cut off';
  const fix = 'Look for a complete copy before you start the server. Without one, recover plan keeps what is left';
  return [finding('wal-end-unconfirmed', 'warn', message, { file: directory.segments.at(-1)?.name ?? null, fix })];
}

/** Reports parts that cannot be from the same moment. */
export function fitFindings(
  { appliedIndex, hardState, lastEntry, running }: MemberReport,
  { backend, directory, log }: MemberParts,
): Finding[] {
  if (log.survey.isFatallyDamaged || directory.segments.length === 0 || running) return [];
  const findings: Finding[] = [];
  if ((appliedIndex ?? 0) > lastEntry.index) {
    const message =
      `the db has applied entry ${appliedIndex}, the log ends at ` +
      `${lastEntry.index}: they were copied at different times, or the end of the log is lost`;
    const fix = 'A start as it is would lose writes silently; the recovery plan rebuilds the log around the db';
    findings.push(finding('db-ahead-of-log', 'error', message, { file: backend.name, fix }));
  }
  if ((hardState.commitIndex ?? 0) > lastEntry.index) {
    const message =
      `entry ${hardState.commitIndex} is committed, but the log ends at ` + `${lastEntry.index}: its end is lost`;
    findings.push(
      finding('commit-beyond-log', 'error', message, {
        file: directory.segments.at(-1)?.name ?? null,
        fix: 'etcd panics on it: take the source from another member',
      }),
    );
  }
  return findings;
}

const FIX = 'Files from different members, clusters or times are mixed here: first find the ones that belong together';
const DB_FIX =
  `${FIX}. If only the db is left of its cluster, its keys are whole: \`snapshot ` +
  `restore\` makes a new cluster from this file`;
const LOG_FIX =
  'If the log is the right part, it holds every entry: move member/snap away, and etcd fills a new db from it';

/** Parts that cannot belong to the same cluster or history as the log. */
export interface ForeignParts {
  /** Completes "its db ...". Null if the db may belong to this log. */
  db: string | null;
  findings: Finding[];
}

/** Only member ids can show this. The db does not record whose it is, and a peer's db has the same content. */
export function foreignParts(
  parts: MemberParts,
  membership: Membership,
  { isRestored, isComplete }: { isRestored: boolean; isComplete: boolean },
): ForeignParts {
  const { backend, directory, snaps } = parts;
  const known = everyMemberId(parts, membership);
  if (directory.segments.length === 0 || known.size === 0) return { db: null, findings: [] };
  const findings: Finding[] = [];
  const db = dbReason(parts, known, isRestored);
  if (db !== null)
    findings.push(
      finding('db-of-other-cluster', 'error', `the db ${db}`, {
        file: backend.name,
        fix: isComplete ? `${DB_FIX}. ${LOG_FIX}` : DB_FIX,
      }),
    );
  const strangers = snaps.filter(({ confState, problem }) => {
    const ids = [...(confState?.voters ?? []), ...(confState?.learners ?? [])];
    return problem === null && ids.length > 0 && !ids.some((id) => known.has(id));
  });
  const [newest] = strangers;
  if (newest) {
    const who = strangers.length === 1 ? 'this snapshot knows' : `this snapshot and ${strangers.length - 1} more know`;
    const message = `${who} none of the members that the log names: it belongs to another cluster`;
    findings.push(finding('snap-of-other-cluster', 'error', message, { file: newest.file, fix: FIX }));
  }
  return { db, findings };
}

function dbReason(parts: MemberParts, known: ReadonlySet<string>, isRestored: boolean): string | null {
  const { db } = parts.backend;
  if (!db) return null;
  const theirs = [...db.members.map(({ id }) => id), ...db.removed];
  // Before 3.5 a restore leaves the members of the old cluster in the db, and no others.
  if (theirs.length > 0 && !isRestored && !theirs.some((id) => known.has(id)))
    return 'knows none of the members that the log names: it belongs to another cluster';
  const logged = db.consistentIndex === null ? null : termAt(parts, db.consistentIndex);
  if (!db.term || logged === null || logged === db.term || isRolledBack(parts)) return null;
  return (
    `has applied entry ${db.term}/${db.consistentIndex}, the log holds ` +
    `${logged}/${db.consistentIndex}: their histories differ`
  );
}

/** Every member that the log ever named, including this one. */
function everyMemberId(
  { log: { survey }, usable }: MemberParts,
  { voters, learners, removed }: Membership,
): Set<string> {
  const logged = survey.confChanges.flatMap(({ change }) => (change ? [change.id] : []));
  const snapped = usable.flatMap(({ confState }) => [...(confState?.voters ?? []), ...(confState?.learners ?? [])]);
  const all = new Set([...logged, ...snapped, ...voters, ...learners, ...removed]);
  if (all.size > 0 && survey.memberId !== null) all.add(survey.memberId);
  return all;
}

/**
 * Whether `snapshot restore` created the member. A restore writes a log with only the member entries, a snapshot right
 * after them in term 1, and a vote in that term. A server never does that, because a new cluster starts in term 1
 * without a vote and holds its first election in term 2. If those records have been purged, the restore still shows in
 * the snapshot file, together with more revisions than the later entries can have created.
 * @see etcd v3.3.25, etcdctl/ctlv3/command/snapshot_command.go (makeWALAndSnap); v3.5.30,
 * etcdutl/snapshot/v3_snapshot.go (saveWALAndSnap)
 */
export function isRestored({ log, snaps, backend }: Pick<MemberParts, 'log' | 'snaps' | 'backend'>): boolean {
  const { snapshots, confChanges, votedInFirstTerm } = log.survey;
  const founders = confChanges.filter(({ term }) => term === 1).length;
  const logged = snapshots.some(({ term, index }) => term === 1 && index > 0 && index === founders);
  if (logged && votedInFirstTerm) return true;
  const first = snaps.find(
    ({ position, confState }) => position.term === 1 && position.index === confState?.voters.length,
  );
  const { db } = backend;
  if (!first || db?.revision == null || db.consistentIndex === null) return false;
  // Each entry creates at most one revision, and the first revision is 2.
  return db.revision > 1 + db.consistentIndex - first.position.index;
}

/**
 * Whether the log and the snapshot were rebuilt around a db, as this tool's `recover apply` and `snapshot restore` do.
 * In a log that a server created, the first segment starts before the first entry.
 * @see etcd v3.6.14, server/storage/wal/wal.go (Create)
 */
export function isRemade({ directory }: Pick<MemberParts, 'directory'>): boolean {
  const [oldest] = directory.segments;
  return oldest !== undefined && oldest.seq === 0 && oldest.firstIndex > 0;
}

/** Warns that the member may lack what it acknowledged before the restore. */
export function restoredFindings({ restored, state }: MemberReport, parts: MemberParts): Finding[] {
  if (restored !== true) return [];
  const { backend } = parts;
  const revision = state?.revision == null ? '' : ` (its db is at revision ${state.revision})`;
  const made = isRemade(parts)
    ? 'log and snapshot of this member were rebuilt around its db, by a recovery or a restore'
    : 'this member was made from a snapshot file with `snapshot restore`';
  const message = `${made}${revision}: what it acknowledged before that may be missing`;
  const fix =
    'It does not count for the proof that nothing is lost: read the disks of the members that were not restored too';
  return [finding('restored-member', 'warn', message, { file: backend.name, fix })];
}

/** Alarms stay in the db until they are disarmed, and are the same on every member. */
export function alarmFindings(
  alarms: readonly DbAlarm[],
  file: string | null,
  nameOf: (id: string) => string | null,
): Finding[] {
  return alarms.map(({ memberId, alarm }) => {
    const who = memberId === '0' ? '' : ` for ${nameOf(memberId) ?? memberId}`;
    const message = `the alarm ${alarm} is raised${who}: the cluster takes no writes`;
    if (alarm === 'CORRUPT') {
      const fix =
        'The members hold different data: find out which is right before you use any of them (`recover compare`)';
      return finding('alarm-corrupt', 'error', message, { file, fix });
    }
    const fix =
      alarm === 'NOSPACE'
        ? 'Compact and defragment or raise --quota-backend-bytes, then `etcdctl alarm disarm`'
        : 'See `etcdctl alarm list`';
    return finding(alarm === 'NOSPACE' ? 'alarm-nospace' : 'alarm-raised', 'warn', message, { file, fix });
  });
}

/** Only this many findings are listed, so that a badly damaged log does not bury everything else. */
const LISTED = 20;
const NOT_A_TEAR =
  'Prefer a member without damage. If there is none, recover pick shows what this one still holds. Do not start etcd on it, which may cut whole records off';

/** Describes the problems in the log. */
export function logFindings(survey: LogSurvey, isRunning: boolean): Finding[] {
  const findings = survey.damages.slice(0, LISTED).map((damage) => damageFinding(damage, survey, isRunning));
  const more = survey.damages.length - LISTED;
  if (more > 0)
    findings.push(
      finding('wal-damage', 'error', `${more} more damaged places in the write-ahead log`, { fix: NOT_A_TEAR }),
    );
  for (const { first, last, endedBy } of survey.run.history.slice(0, LISTED)) {
    const why =
      endedBy === 'snapshot' ? 'the log then jumps to a snapshot from the leader' : 'what follows does not join it';
    findings.push(finding('log-history', 'info', `entries ${first}-${last} are history: ${why}`));
  }
  if (survey.metadataConflict) {
    const fix = 'Segments of two members are mixed here: separate them first';
    findings.push(
      finding(
        'wal-metadata-conflict',
        'error',
        'a segment belongs to another member or cluster than the segments before it',
        { ...survey.metadataConflict, fix },
      ),
    );
  }
  if (survey.termFall) {
    const { index, term, before, ...place } = survey.termFall;
    findings.push(
      finding('term-falls', 'error', `entry ${index} has term ${term}, the one before it term ${before}`, {
        ...place,
        fix: 'Do not use this member as the source',
      }),
    );
  }
  return findings;
}

function damageFinding(damage: WalDamage, survey: LogSurvey, isRunning: boolean): Finding {
  const where = { file: damage.segment.name, byteOffset: damage.byteOffset };
  if (damage.kind === 'torn') {
    const fix = isRunning
      ? ''
      : 'etcd cuts the unfinished record off at its next start. If it refuses, as it may before 3.5.7, use recover run';
    return finding('wal-torn-tail', isRunning ? 'info' : 'warn', `unfinished last write: ${damage.reason}`, {
      ...where,
      fix,
    });
  }
  if (damage.kind === 'missing-segment') {
    return finding('wal-segment-missing', 'error', `${damage.reason}; etcd will not start from it`, {
      ...where,
      fix: 'Find the missing file, or take the source from a member whose log is whole',
    });
  }
  const report = survey.reports.find(({ file, byteOffset }) => file === where.file && byteOffset === where.byteOffset);
  return finding('wal-damage', 'error', `${damage.reason}${lost(report)}`, { ...where, fix: NOT_A_TEAR });
}

/** Reports the entries that `--force-new-cluster` dropped. This matters less once other members have joined. */
export function droppedFindings({ dropped }: LogSurvey, voters: number): Finding[] {
  if (dropped === null) return [];
  const { from, to } = dropped;
  const what = from === to ? `entry ${from} was` : `entries ${from}-${to} were`;
  const message =
    `${what} dropped when this member was made the only one of its cluster (etcd ` +
    '--force-new-cluster, or a recovery): they may have been acknowledged to clients';
  const fix = `The disks of the former members may still hold them: ${commandText('inspect log', [placeholder('dir')], { 'from-index': from, 'to-index': to })}`;
  return [finding('entries-dropped', voters === 1 ? 'warn' : 'info', message, { fix })];
}

/** `: entry 2172 is lost; the records after it are intact, up to 2/3563`. */
function lost(report: DamageReport | undefined): string {
  if (!report) return '';
  const { fromIndex: from, toIndex: to, tail } = report;
  let entries = ': no entry is lost';
  if (from !== null)
    entries =
      to === null
        ? `: entries from ${from} on cannot be read`
        : from === to
          ? `: entry ${from} is lost`
          : `: entries ${from}-${to} are lost`;
  if (from === null && to !== null) entries = `: entries up to ${to} are lost`;
  if (from === null && to === null && !tail) entries = '';
  return (
    entries +
    (tail
      ? `; the records after it are intact, up to ${tail.term}/${tail.index}: this is damage, not an unfinished write`
      : '')
  );
}
