import { comparePositions, type LogPosition } from '../raft/core/types.ts';
import type { Finding } from './finding.ts';
import type { MemberReport } from './member-report.ts';

/**
 * How far a disk can be trusted to show everything its server ever acknowledged: `intact` in full; `torn` but for an
 * unfinished last record; `descriptor` only how far its log went; `missing` not at all.
 */
export type Standing = 'intact' | 'torn' | 'descriptor' | 'missing';

/** What a disk is worth, judged once from what was read of it. No command has a judgement of its own. */
export interface Assessment {
  /** The server of its version starts on it and serves what it held. */
  isWhole: boolean;
  /** Completes "it is not whole: "; null when it is. */
  whyNotWhole: string | null;
  /** What helps against that, in one sentence; empty when that is unknown. */
  whatHelps: string;
  /** What is left to do if it cannot be started and is the last disk; null when its reader does not say. */
  wayOut: string | null;
  /** How it counts for the proof that nothing committed is missing. */
  standing: Standing;
  /** Completes "it does not count: "; null when it counts in full. */
  whyNotCounted: string | null;
  /** Its state machine's content is damaged: what it applied is there only as far as the log holds it. */
  isStateLost: boolean;
  /** Where its log is known to have ended, unreadable parts included; null when damage hides it. */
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

/** Judges a disk by its report and the findings of its reader: the same for a directory and for an evidence file. */
export function assess(report: MemberReport, reported: readonly Finding[], storeEffects: FindingEffects): Assessment {
  const effects = { ...COMMON_EFFECTS, ...storeEffects };
  const findings = reported
    .filter(({ severity }) => severity !== 'info')
    .map((finding): JudgedFinding => ({ ...finding, ...effects[finding.rule] }));
  const end = endOf(report);
  const { whyNotWhole, whatHelps } = reasonNotWhole(report, findings);
  const missing = uncounted(report, findings, end);
  const judged = missing === null ? standingOf(report, end) : { standing: 'missing' as const, whyNotCounted: missing };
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

/** With the server's own words where they are known; else with what was found to be wrong. */
function whyNoStart({ serverSays, startable }: MemberReport, fault: Finding | undefined): string {
  if (serverSays) return `its server does not start on it: "${serverSays}"`;
  return startable.ok ? (fault?.message ?? 'its server does not start on it') : startable.reason;
}

/** Why what it acknowledged last may not be on it. */
function uncounted(report: MemberReport, findings: readonly JudgedFinding[], end: LogPosition | null): string | null {
  if (report.running) return 'it is running, so its files change while they are read';
  if (report.health === 'unreadable') return `it is ${report.health}`;
  // Behind damage the descriptors tell where the log ended: what cannot be read there was not cut off.
  const last = (end ?? report.lastEntry).index;
  if (report.commitFloor > last)
    return `it knows ${report.commitFloor} committed, but its log ends at ${last}: it lost its tail`;
  return findings.flatMap((finding) => finding.whyNotCounted ?? [])[0] ?? null;
}

function standingOf(report: MemberReport, end: LogPosition | null): Pick<Assessment, 'standing' | 'whyNotCounted'> {
  // Without its key a member still shows how far its log goes, and every checksum is verified.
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

function endOf(report: MemberReport): LogPosition | null {
  let end = report.lastEntry;
  const inLog = report.damage.filter((range) => isLogFile(range.file));
  if (inLog.some((report) => report.tail === null)) return null;
  for (const { tail } of inLog) if (tail && comparePositions(tail, end) > 0) end = tail;
  return end;
}
