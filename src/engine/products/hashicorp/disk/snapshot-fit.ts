import { comparePositions, type LogIndex, type LogPosition, type Term } from '../../../raft/core/types.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import { isFromRecovery, isUsable, type FileSnapshot } from './file-snapshots.ts';
import type { PlacedConfiguration } from './configuration.ts';
import type { ScannedLog } from './log-scan.ts';
import type { RaftLayout } from './layout.ts';
import type { Program } from './program.ts';
import { triedSnapshots } from './startable.ts';

/** What log and snapshots of a member say together. */
export interface Fit {
  /** The snapshot that the state machine begins from, and its index; 0 for none. */
  usable: FileSnapshot | undefined;
  base: LogIndex;
  lastEntry: LogPosition;
  /** The configuration in force, and all that are known, oldest first. */
  configuration: PlacedConfiguration | null;
  history: PlacedConfiguration[];
  isBornAlone: boolean;
  /** Bad snapshots that the server does without. */
  spare: readonly FileSnapshot[];
  findings: Finding[];
}

/** Puts log and snapshots together. Configurations of a branch that lost are taken out of `scan`. */
export function fitTogether(
  { program, log }: Pick<RaftLayout, 'program' | 'log'>,
  snapshots: readonly FileSnapshot[],
  scan: ScannedLog,
): Fit {
  const usable = snapshots.find(isUsable);
  const isBornAlone = hasOnlyKnownOne(scan, snapshots);
  const contradicted = contradictedTail(scan, usable);
  scan.configurations = configurationsThatFit(scan, usable, contradicted);
  return {
    usable,
    base: usable?.index ?? 0,
    lastEntry: lastPosition(scan, usable, contradicted),
    configuration: latestConfiguration(scan, usable),
    history: configurationHistory(scan, snapshots),
    isBornAlone,
    spare: spareSnapshots(program, snapshots, scan),
    findings: contradictionFindings(contradicted, usable, log),
  };
}

/** Entries behind the snapshot that cannot follow it. */
interface ContradictedTail {
  from: number;
  to: number;
  term: Term;
}

/**
 * A leader's snapshot is installed over a log that may hold entries of an older branch, and raft lets them stand until
 * the leader overwrites them (hashicorp/raft raft.go `installSnapshot`, `compactLogs`). Terms never fall in a log, so
 * what lies behind a snapshot with a lower term than its own belongs to that branch: it was never committed, and
 * nothing behind it follows the snapshot either.
 */
function contradictedTail({ log }: ScannedLog, usable: FileSnapshot | undefined): ContradictedTail | null {
  // A server alone has no other leader: where its term and vote were lost it began to count anew, and what it wrote
  // then stands.
  if (usable === undefined || log.entries === 0 || usable.servers?.length === 1) return null;
  const behind = log.termRuns.find((run) => run.last > usable.index);
  if (behind === undefined || behind.term >= usable.term) return null;
  return { from: Math.max(behind.first, usable.index + 1), to: log.lastIndex, term: behind.term };
}

/** The log's last entry, or the newest usable snapshot where the log is older than it or does not follow it. */
function lastPosition(
  { log }: ScannedLog,
  usable: FileSnapshot | undefined,
  contradicted: ContradictedTail | null,
): LogPosition {
  const last = { term: log.lastTerm, index: log.lastIndex };
  const ofLog = log.entries > 0 ? last : { term: 0, index: 0 };
  if (usable === undefined) return ofLog;
  const snapshot = { term: usable.term, index: usable.index };
  const isNewer = comparePositions(ofLog, snapshot) >= 0 || usable.servers?.length === 1;
  const follows = contradicted === null && ofLog.index >= snapshot.index && isNewer;
  return follows ? ofLog : snapshot;
}

/**
 * The log's configurations that are of the snapshot's branch: none of a contradicted tail, and none between the
 * configuration that the snapshot has and the snapshot itself, since that one was the newest committed (raft takes no
 * snapshot before a newer one is). A recovery's snapshot says nothing of the kind.
 */
function configurationsThatFit(
  scan: ScannedLog,
  usable: FileSnapshot | undefined,
  contradicted: ContradictedTail | null,
): PlacedConfiguration[] {
  if (usable?.servers == null || isFromRecovery(usable)) return scan.configurations;
  const { index, configurationIndex } = usable;
  return scan.configurations.filter((configuration) =>
    configuration.index > index ? contradicted === null : configuration.index <= configurationIndex,
  );
}

function contradictionFindings(
  contradicted: ContradictedTail | null,
  usable: FileSnapshot | undefined,
  file: string,
): Finding[] {
  if (contradicted === null || usable === undefined) return [];
  const { from, to, term } = contradicted;
  const which = from === to ? `entry ${from}` : `entries ${from}..${to}`;
  const message =
    `${which} in the log cannot follow the snapshot ${usable.term}/${usable.index}, which a later ` +
    `leader sent: term ${term} is older. They were never committed and do not count`;
  const fix =
    'A leader overwrites them. Alone, the server would take them for its own: a recovery from this member has to cut them off';
  return [finding('log-contradicts-snapshot', 'warn', message, { file, fix })];
}

/** Terms count from 2: the first configuration is written in term 1, and the first election is in the next one. */
const FIRST_ELECTED_TERM = 2;

/**
 * Whether the cluster began with one server and never had another: everything it wrote is committed, and there are no
 * other disks to look for. Its log has to begin with the cluster, or in the term of the first election: after a
 * recovery that term is past, and a recovery writes the same configuration.
 */
function hasOnlyKnownOne({ first, configurations }: ScannedLog, snapshots: readonly FileSnapshot[]): boolean {
  if (first === null || (first.index > 1 && first.term > FIRST_ELECTED_TERM)) return false;
  const inSnapshots = snapshots.filter((snapshot) => snapshot.servers !== null && isUsable(snapshot));
  if (inSnapshots.some((inSnapshot) => inSnapshot.configurationIndex > 1)) return false;
  const all = [
    ...configurations.map((configuration) => configuration.servers),
    ...inSnapshots.map((inSnapshot) => inSnapshot.servers ?? []),
  ];
  const ids = new Set(all.flatMap((servers) => servers.map(({ id }) => id)));
  return all.length > 0 && all.every((servers) => servers.length === 1) && ids.size === 1;
}

/**
 * The snapshots that are bad and that the server does without: it tries an older one next, and the log goes on from
 * there to past the bad one without a gap. The next snapshot takes its place.
 */
function spareSnapshots(
  program: Program,
  snapshots: readonly FileSnapshot[],
  { first, last, holes, damage }: ScannedLog,
): FileSnapshot[] {
  const tried = triedSnapshots(program, snapshots);
  const base = tried.find(isUsable)?.index ?? 0;
  if (first === null || last === null || first.index > base + 1 || (base === 0 && tried.length > 0)) return [];
  if (holes.some(({ to }) => to > base) || damage.some(({ toIndex }) => toIndex === null || toIndex > base)) return [];
  return snapshots.filter(
    (snapshot) => !isUsable(snapshot) && comparePositions(last, snapshot) >= 0 && last.index >= snapshot.index,
  );
}

/** What was reported as an error of a snapshot that the server does without is only a warning. */
export function easeFindings(findings: Finding[], spare: readonly FileSnapshot[]): void {
  for (const [at, finding] of findings.entries()) {
    if (finding.rule !== 'snapshot-bad' || !spare.some(({ file }) => finding.file?.startsWith(`${file}/`))) continue;
    const message = `${finding.message}. The server starts without it, from an older one or the log alone`;
    const fix = 'Nothing is lost. The next snapshot that the server takes replaces it';
    findings[at] = { ...finding, severity: 'warn', message, fix };
  }
}

/**
 * Newest restorable snapshot first, then every configuration entry behind it; what lies at or below it raft ignores.
 */
function latestConfiguration(scan: ScannedLog, usable: FileSnapshot | undefined): PlacedConfiguration | null {
  const newest = scan.configurations.at(-1);
  if (newest !== undefined && newest.index > (usable?.index ?? 0)) return newest;
  if (usable?.servers)
    return { index: usable.configurationIndex, term: usable.term, source: 'snapshot', servers: usable.servers };
  return newest ?? null;
}

/** Every configuration that log and snapshots tell, oldest first. */
function configurationHistory(scan: ScannedLog, snapshots: readonly FileSnapshot[]): PlacedConfiguration[] {
  const inLog = new Set(scan.configurations.map((c) => c.index));
  const inSnapshots = snapshots.filter((s) => isUsable(s) && !inLog.has(s.configurationIndex)).reverse();
  const unique = new Map<string, PlacedConfiguration>();
  for (const { servers, configurationIndex, term } of inSnapshots) {
    if (servers !== null)
      unique.set(`${configurationIndex} ${JSON.stringify(servers)}`, {
        index: configurationIndex,
        term,
        source: 'snapshot',
        servers,
      });
  }
  return [...unique.values(), ...scan.configurations].sort((a, b) => a.index - b.index);
}
