import type { LogIndex, Term } from '../../model/raft.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { EntryDecoder, LogEntry, MemberReading } from '../../model/reading.ts';
import { isStateDamaged } from '../../cluster/disks/verdict.ts';
import type { MemberReport } from '../../model/member-report.ts';

export const CHECKS = ['indexes', 'terms', 'checksums', 'hard state', 'vote', 'snapshots', 'state', 'content'] as const;
export type CheckName = (typeof CHECKS)[number];

/** `ok` is null if the check could not be made. */
export interface Check {
  name: CheckName;
  ok: boolean | null;
  detail: string;
}

const LISTED_UNDECODABLE = 20;

/** Checks the entries of one member as they are read. */
export class LogChecker {
  readonly findings: Finding[] = [];
  entries = 0;
  damaged = 0;
  gaps = 0;
  falls = 0;
  undecodable = 0;
  private last: { index: LogIndex; term: Term } | null = null;
  private sawDamage = false;

  constructor(
    private readonly reading: MemberReading,
    private readonly decode: EntryDecoder | null,
  ) {}

  damage(): void {
    this.damaged += 1;
    this.sawDamage = true;
  }

  entry(entry: LogEntry): void {
    this.entries += 1;
    const { last } = this;
    if (last !== null && entry.index !== last.index + 1 && !this.sawDamage) this.gap(last.index, entry);
    if (last !== null && entry.term < last.term) {
      this.falls += 1;
      const message = `entry ${entry.index} has term ${entry.term}, the one before it ${last.term}: terms never fall`;
      this.add('term-falls', 'error', message, entry, 'Do not use this member as a source');
    }
    this.last = { index: entry.index, term: entry.term };
    this.sawDamage = false;
    if (this.decode !== null && entry.kind === 'command' && this.decode(entry).undecodable) this.undecoded(entry);
  }

  /** A jump in the indexes is normal if a snapshot covers it, because the log continues after an installed snapshot. */
  private gap(before: LogIndex, entry: LogEntry): void {
    const explained =
      entry.index > before &&
      this.reading.report.snapshots.some((snapshot) => snapshot.status !== 'bad' && snapshot.index >= entry.index - 1);
    if (explained) return;
    this.gaps += 1;
    const words =
      entry.index > before
        ? `entries ${before + 1} to ${entry.index - 1} are missing`
        : `index ${entry.index} comes after ${before}`;
    const fix = 'Take the entries from another member: inspect member lists what each still holds';
    this.add('index-gap', 'error', words, entry, fix);
  }

  private undecoded(entry: LogEntry): void {
    this.undecodable += 1;
    if (this.undecodable > LISTED_UNDECODABLE) return;
    const message = `entry ${entry.index} holds no operation that is known`;
    this.add('undecodable-entry', 'warn', message, entry, 'If another program wrote it, name its decoder: --decode');
  }

  private add(rule: string, severity: Finding['severity'], message: string, entry: LogEntry, fix: string): void {
    const { file, byteOffset } = entry;
    this.findings.push(finding(rule, severity, message, { file, byteOffset, member: this.reading.report.label, fix }));
  }
}

/**
 * Checks that the positions in a report fit each other, without repeating what the reader has found. Both `inspect
 * member` and `inspect fsck` report these findings, so that they never disagree.
 */
export function fitFindings(reading: Pick<MemberReading, 'report' | 'findings'>): Finding[] {
  const { report } = reading;
  const { hardState, lastEntry, label: member } = report;
  const found: Finding[] = [];
  const wrong = (rule: string, message: string, fix: string): void =>
    void found.push(finding(rule, 'error', message, { member, fix }));
  if (lastEntry.term > hardState.currentTerm && ['ok', 'encrypted'].includes(report.health))
    wrong(
      'term-behind-log',
      `the hard state says term ${hardState.currentTerm}, the log ends in term ${lastEntry.term}`,
      'The hard state was lost or is from an older copy: do not start this member',
    );
  if ((hardState.commitIndex ?? 0) > lastEntry.index && report.damage.length === 0)
    wrong(
      'commit-beyond-log',
      `the hard state says ${hardState.commitIndex} is committed, the log ends at ${lastEntry.index}`,
      'Acknowledged entries are missing here: do not start this member',
    );
  const readableTo = report.damage.reduce((most, range) => Math.max(most, range.tail?.index ?? 0), lastEntry.index);
  if ((report.appliedIndex ?? 0) > readableTo)
    wrong(
      'applied-beyond-log',
      `the state has applied ${report.appliedIndex}, the log ends at ${lastEntry.index}`,
      'Log and state were copied at different times: copy both again with the server stopped',
    );
  return found.filter(
    (finding) =>
      !reading.findings.some(
        (known) =>
          known.severity === 'error' &&
          (known.rule === finding.rule || READER_EQUIVALENTS[finding.rule]?.includes(known.rule) === true),
      ),
  );
}

/** Findings of a reader that mean the same as one of those above. The reader knows more, so its finding is kept. */
const READER_EQUIVALENTS: Readonly<Record<string, readonly string[]>> = {
  'applied-beyond-log': ['db-ahead-of-log'],
};

/** One row of the screen for each check. */
export function summariseChecks(
  reading: MemberReading,
  watch: LogChecker,
  findings: readonly Finding[],
  decoded: boolean,
): Check[] {
  const { report } = reading;
  const range = report.log.entries > 0 ? `${report.log.firstIndex}-${report.log.lastIndex}` : 'empty log';
  const { votedFor, currentTerm, commitIndex } = report.hardState;
  const voter = votedFor === null || voterNames(reading).includes(votedFor);
  const members = report.confState?.members ?? [];
  const name =
    members.find((member) => member.id === votedFor || member.addresses.includes(votedFor ?? ''))?.name ?? votedFor;
  const badSnapshots = report.snapshots.filter((snapshot) => snapshot.status === 'bad').length;
  const fit = findError(findings, /^(?:term-behind|commit-beyond)/);
  return [
    {
      name: 'indexes',
      ok: watch.gaps === 0 && watch.damaged === 0,
      detail: watch.gaps + watch.damaged === 0 ? range : `${watch.gaps + watch.damaged} gaps`,
    },
    {
      name: 'terms',
      ok: watch.falls === 0,
      detail: watch.falls === 0 ? `${report.log.termRuns.length} runs, never fall` : `fall ${watch.falls} times`,
    },
    { name: 'checksums', ...checksumResult(report, watch) },
    {
      name: 'hard state',
      ok: fit === undefined,
      detail: fit?.message ?? `term ${currentTerm}, commit ${commitIndex ?? 'not stored'}`,
    },
    {
      name: 'vote',
      ok: voter ? true : null,
      detail: votedFor === null ? 'none in this term' : voter ? `for ${name}` : `for ${name}, not a member now`,
    },
    {
      name: 'snapshots',
      ok: badSnapshots === 0,
      detail: badSnapshots > 0 ? `${badSnapshots} bad` : `${report.snapshots.length} sound`,
    },
    { name: 'state', ok: isStateSound(reading, findings), detail: describeState(reading) },
    { name: 'content', ...contentResult(report, watch, decoded) },
  ];
}

function findError(findings: readonly Finding[], rule: RegExp): Finding | undefined {
  return findings.find((finding) => finding.severity === 'error' && rule.test(finding.rule));
}

/** Returns null if the member stores no state. */
function isStateSound(reading: MemberReading, findings: readonly Finding[]): boolean | null {
  const { state, appliedIndex, health, damage } = reading.report;
  if (findError(findings, /^(?:applied-beyond|db-)/) !== undefined || isStateDamaged(reading)) return false;
  if (state === null && appliedIndex === null) return null;
  // Damage counts against the state unless the log or a failing start explains it.
  return health !== 'damaged' || damage.length > 0 || findError(findings, /^server-does-not-start$/) !== undefined;
}

function describeState(reading: MemberReading): string {
  const { appliedIndex } = reading.report;
  if (appliedIndex !== null) return `applied ${appliedIndex}`;
  return isStateDamaged(reading) ? 'cannot be read' : 'stores no applied index';
}

function checksumResult({ checked }: MemberReport, { damaged, entries }: LogChecker): Omit<Check, 'name'> {
  if (damaged > 0) return { ok: false, detail: `${damaged} damaged` };
  if (checked === 'checksums') return { ok: true, detail: `${entries} entries` };
  return { ok: null, detail: 'not throughout; structure is sound' };
}

function contentResult({ health }: MemberReport, { undecodable }: LogChecker, decoded: boolean): Omit<Check, 'name'> {
  if (health === 'encrypted') return { ok: null, detail: 'encrypted' };
  if (!decoded) return { ok: null, detail: 'no decoder' };
  return { ok: undecodable === 0, detail: undecodable === 0 ? 'all decoded' : `${undecodable} undecodable` };
}

function voterNames(reading: MemberReading): string[] {
  const conf = reading.report.confState;
  return conf === null
    ? []
    : [...conf.voters, ...conf.learners, ...conf.members.flatMap((member) => [member.id, ...member.addresses])];
}
