import path from 'node:path';
import { checkLine } from '../../../disk/target-kit.ts';
import { readBolt } from '../../../formats/bbolt/file.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { PlannedOutcome } from '../../../model/plan.ts';
import type { MemberReading } from '../../../model/reading.ts';
import { etcdReader } from '../disk/reader.ts';
import type { BumpParameters } from './parameters.ts';

/**
 * Reads a finished directory as etcd would and compares it with the plan: log, configuration, ids, commit index, db.
 * @throws {UnreadableError} When there is nothing to read.
 */
export function checkEtcd(
  directory: string,
  outcome: PlannedOutcome,
  bump: BumpParameters | null,
  db: string | null,
): CheckLine[] {
  const reading = etcdReader.read(directory, {});
  const { report } = reading;
  const { commitIndex } = report.hardState;
  const hasPlannedIds = report.memberId === outcome.memberId && report.clusterId === outcome.clusterId;
  const [errors, survived] = [
    blockingErrors(reading),
    reading.findings.filter(({ rule }) => TOLERATED_RULES.has(rule)),
  ];
  return [
    checkLine(
      'readable',
      errors.length === 0,
      errors[0]?.message ??
        ['every checksum of log and db holds', ...survived.map(({ message }) => `as before: ${message}`)].join('; '),
    ),
    configurationLine(report, outcome),
    entriesLine(reading, outcome),
    checkLine('commit index', commitIndex === outcome.commitIndex, `${commitIndex}, planned ${outcome.commitIndex}`),
    checkLine('ids', hasPlannedIds, `member ${report.memberId}, cluster ${report.clusterId}`),
    startLine(report),
    ...dbLines(directory, report, bump, db),
  ];
}

/**
 * Faults that the source had too and that etcd tolerates: it uses an older snapshot or the other meta page, or waits
 * until the alarm is disarmed.
 */
const TOLERATED_RULES = new Set(['snap-missing', 'snap-bad', 'snap-of-other-cluster', 'db-meta-bad', 'alarm-corrupt']);

function blockingErrors({ report, findings }: MemberReading): { message: string }[] {
  const errors = findings.filter(({ severity, rule }) => severity === 'error' && !TOLERATED_RULES.has(rule));
  return report.health === 'torn-tail' ? [...errors, { message: 'its log ends in an unfinished record' }] : errors;
}

function configurationLine({ confState }: MemberReport, { voters }: PlannedOutcome): CheckLine {
  const [found, learners] = [confState?.voters ?? [], confState?.learners ?? []];
  const ok = found.length === voters.length && voters.every((id) => found.includes(id)) && learners.length === 0;
  const actual = `voters ${found.join(', ') || 'none'}, learners ${learners.join(', ') || 'none'}`;
  return checkLine('one voter', ok, `${voters.join(', ')}, no learner`, actual);
}

/** Without a db, etcd creates one and applies the whole log (measured on 3.4), so the log must begin at entry 1. */
function startLine({ serverStarts, state, log }: MemberReport): CheckLine {
  const name = 'etcd starts from it';
  if (state === null && serverStarts !== false) {
    const problem = 'there is no db, and the log does not begin with entry 1';
    return checkLine(name, log.firstIndex === 1, 'there is no db: the whole log is applied again', problem);
  }
  // Damage fails the other checks, so what remains unknown here depends on the release of etcd.
  if (serverStarts == null)
    return { name, ok: null, detail: 'nothing speaks against it, but only a rehearsal can tell for this release' };
  return checkLine(name, serverStarts, `snapshot, log and db ${serverStarts ? 'fit' : 'do not fit'} each other`);
}

/** Checks that the indexes are consecutive, that terms never fall, and that the log ends where it was planned. */
function entriesLine(reading: MemberReading, { lastEntry }: PlannedOutcome): CheckLine {
  const { report } = reading;
  const { firstIndex, entries } = report.log;
  if (entries === 0) {
    const { term, index } = report.lastEntry;
    const ok = index === lastEntry.index && term === lastEntry.term;
    return checkLine('no entry missing', ok, `no entry after the snapshot at ${term}/${index}`);
  }
  let [next, term] = [firstIndex, 0];
  for (const record of reading.records({ from: firstIndex })) {
    if (record.type !== 'entry' || record.index !== next || record.term < term)
      return checkLine('no entry missing', false, `the log breaks before entry ${next}`);
    next++;
    term = record.term;
  }
  const ok = next - 1 === lastEntry.index && term === lastEntry.term;
  return checkLine('no entry missing', ok, `${firstIndex}-${next - 1} without a gap, last ${term}/${next - 1}`);
}

function dbLines(
  directory: string,
  { state }: MemberReport,
  bump: BumpParameters | null,
  db: string | null,
): CheckLine[] {
  if (db === null) return [];
  const problems = readBolt(path.join(directory, db), db, (bolt) => bolt.check());
  const lines = [
    checkLine('db', problems.length === 0, problems[0]?.problem ?? 'every page of the database is sound and used once'),
  ];
  if (bump)
    lines.push(
      checkLine('revision', state?.revision === bump.revision, `${state?.revision}, planned ${bump.revision}`),
    );
  return lines;
}
