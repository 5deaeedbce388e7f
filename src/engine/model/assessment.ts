import { comparePositions, type LogPosition } from './raft.ts';
import type { Finding } from './finding.ts';
import type { MemberReport } from './member-report.ts';

/**
 * How far a member can be trusted to show everything that it acknowledged. `intact`: completely. `torn`: except for an
 * unfinished last record. `descriptor`: only the position where its log ended. `missing`: not at all.
 */
export type Standing = 'intact' | 'torn' | 'descriptor' | 'missing';

/** The judgement of a member's data, which all commands share. */
export interface Assessment {
  /** A server of the same version starts on this data and serves everything that it held. */
  isWhole: boolean;
  /** Completes "it is not whole: ". Null if it is whole. */
  whyNotWhole: string | null;
  /** The remedy in one sentence, or empty if none is known. */
  whatHelps: string;
  /** Advice for the case that this is the last member and cannot be started. Null if the reader has none. */
  wayOut: string | null;
  /** How it counts for the proof that no committed entry is missing. */
  standing: Standing;
  /** Completes "it does not count: ". Null if it counts in full. */
  whyNotCounted: string | null;
  /** The content of its state machine is damaged, so it has applied entries only if they are still in the log. */
  isStateLost: boolean;
  /** Where its log ended, including unreadable parts. Null if damage hides that. */
  end: LogPosition | null;
}

/** What a finding implies for the member, beyond its message. */
interface FindingEffect {
  /** The server does not start on this data, or has lost some of it. */
  isNotWhole?: true;
  /** The member may lack entries that it acknowledged, so the proof ignores it. Completes "it does not count: ". */
  whyNotCounted?: string;
  /** The state machine's content cannot be read in full, and can only be rebuilt from the log. */
  isStateLost?: true;
  /** The finding's `file` may hold writes that the member has acknowledged, and that its log has lost. */
  holdsCutWrites?: true;
  /** The finding's `fix` says what is left to do when this is the last member and it cannot be the source. */
  namesWayOut?: true;
}

/** By rule. A finding of severity `info` has no effect, and any error means that the member is not whole. */
export type FindingEffects = Readonly<Record<string, FindingEffect>>;

type JudgedFinding = Finding & FindingEffect;

const COMMON_EFFECTS: FindingEffects = {
  'state-damaged': { isNotWhole: true },
  'term-behind-log': {
    whyNotCounted: 'its term and vote are older than its log: its parts are from different moments',
  },
};

/** Judges a member by its report and findings, so a directory and its evidence file get the same result. */
export function assess(report: MemberReport, reported: readonly Finding[], storeEffects: FindingEffects): Assessment {
  const effects = { ...COMMON_EFFECTS, ...storeEffects };
  const findings = reported
    .filter(({ severity }) => severity !== 'info')
    .map((finding): JudgedFinding => ({ ...finding, ...effects[finding.rule] }));
  const end = findLogEnd(report);
  const { whyNotWhole, whatHelps } = reasonNotWhole(report, findings);
  const missing = reasonNotCounted(report, findings, end);
  const judged =
    missing === null ? judgeStanding(report, end) : { standing: 'missing' as const, whyNotCounted: missing };
  const isStateLost = findings.some((finding) => finding.isStateLost === true);
  const last = findings.find((finding) => finding.severity === 'error' && finding.namesWayOut === true);
  const wayOut = report.startable.ok ? null : (last?.fix ?? null);
  return { isWhole: whyNotWhole === null, whyNotWhole, whatHelps, wayOut, isStateLost, end, ...judged };
}

function reasonNotWhole(
  report: MemberReport,
  findings: readonly JudgedFinding[],
): Pick<Assessment, 'whyNotWhole' | 'whatHelps'> {
  const fault = findings.find((finding) => finding.severity === 'error' || finding.isNotWhole === true);
  const because = (whyNotWhole: string | null): Pick<Assessment, 'whyNotWhole' | 'whatHelps'> => ({
    whyNotWhole,
    whatHelps: whyNotWhole === null ? '' : (fault?.fix ?? ''),
  });
  if (report.health === 'unreadable') return because(`it is ${report.health}`);
  if (report.serverStarts === false) return because(whyNoStart(report, fault));
  if (!report.startable.ok) return because(report.startable.reason);
  if (fault !== undefined) return because(fault.message);
  return because(report.health === 'damaged' || report.damage.length > 0 ? 'it is damaged' : null);
}

/** Quotes the server's own message if it is known. */
function whyNoStart({ serverSays, startable }: MemberReport, fault: Finding | undefined): string {
  if (serverSays) return `its server does not start on it: "${serverSays}"`;
  return startable.ok ? (fault?.message ?? 'its server does not start on it') : startable.reason;
}

/** Why the member may lack the entries that it acknowledged last. */
function reasonNotCounted(
  report: MemberReport,
  findings: readonly JudgedFinding[],
  end: LogPosition | null,
): string | null {
  if (report.running) return 'it is running, so its files change while they are read';
  if (report.health === 'unreadable') return `it is ${report.health}`;
  // The descriptors after a damaged place show where the log ended, so unreadable entries were not cut off.
  const last = (end ?? report.lastEntry).index;
  if (report.commitFloor > last)
    return `it knows ${report.commitFloor} committed, but its log ends at ${last}: it lost its tail`;
  return findings.flatMap((finding) => finding.whyNotCounted ?? [])[0] ?? null;
}

function judgeStanding(report: MemberReport, end: LogPosition | null): Pick<Assessment, 'standing' | 'whyNotCounted'> {
  // Even without its key, a member shows how far its log goes, and every checksum is verified.
  if (report.startable.ok && ['ok', 'encrypted'].includes(report.health) && report.damage.length === 0)
    return { standing: 'intact', whyNotCounted: null };
  if (report.startable.ok && report.health === 'torn-tail')
    return { standing: 'torn', whyNotCounted: 'its last record is unfinished' };
  if (end === null || end.index === 0)
    return { standing: 'missing', whyNotCounted: 'damage hides where its log ended' };
  return { standing: 'descriptor', whyNotCounted: 'it is damaged; only where its log ended is known' };
}

/** Damage in a snapshot or state file says nothing about where the log ended. */
function isLogFile(file: string): boolean {
  return !/(^|\/)(snap|snapshots)\//.test(file);
}

function findLogEnd(report: MemberReport): LogPosition | null {
  let end = report.lastEntry;
  const inLog = report.damage.filter((range) => isLogFile(range.file));
  if (inLog.some((report) => report.tail === null)) return null;
  for (const { tail } of inLog) if (tail && comparePositions(tail, end) > 0) end = tail;
  return end;
}
