import { chainHex } from '../../../raft/native/chain-hash.ts';
import type { ChainPosition } from '../../../raft/native/position-records.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import type { LogReading } from './log-reading.ts';
import { placeIn } from './log-view.ts';
import { isUsable, type MemberSnapshot } from './snapshot-directory.ts';
import type { StoredRecords } from './stored-records.ts';

const MAX_PER_RULE = 20;
const OTHER_MEMBER = 'Take these entries from another member: recover compare shows which one holds them';
const DO_NOT_START =
  'Do not start this member: compare it with the others, and replace it under a new id where they are whole';
const COPY_FIRST = 'Copy the directory before anything else: the storage library may crash on this file';

/** Collects the errors of one file. */
class FileErrors {
  readonly found: Finding[] = [];

  constructor(private readonly file: string) {}

  add(rule: string, byteOffset: number | null, message: string, fix = DO_NOT_START): void {
    const place = byteOffset === null ? { file: this.file, byteOffset } : placeIn(this.file, byteOffset);
    this.found.push(finding(rule, 'error', message, { ...place, fix }));
  }
}

/**
 * Reports the problems of the `raft` environment, causes first, with the rules that the engine refuses to start with.
 */
export function logFindings(file: string, log: LogReading): Finding[] {
  const errors = new FileErrors(file);
  checkPages(errors, log);
  checkRecords(errors, log.records);
  for (const { byteOffset, problem } of log.walDamage.slice(0, MAX_PER_RULE))
    errors.add('wal-damaged', byteOffset, `the write-ahead file: ${problem}`);
  checkEntries(errors, log);
  checkEnd(errors, log);
  if (log.freeDamage !== null) {
    const message = `the list of free pages: ${log.freeDamage.problem}; no content is lost by it`;
    errors.add('free-list-bad', log.freeDamage.byteOffset, message, COPY_FIRST);
  }
  return errors.found;
}

function checkPages(errors: FileErrors, log: LogReading): void {
  const { badMetas, pageDamage, walDamage, lostCommit, survey } = log;
  const isWal = (byteOffset: number): boolean => walDamage.some((damage) => damage.byteOffset === byteOffset);
  for (const { byteOffset, problem } of badMetas)
    errors.add('meta-page-bad', byteOffset, `${problem}; the other one was read`, COPY_FIRST);
  if (lostCommit !== null && !isWal(lostCommit.damage.byteOffset)) {
    const { damage, tail } = lostCommit;
    const far =
      tail === null
        ? 'how far the log went with it is not known'
        : `the log went to ${tail.position.term}/${tail.position.index} with it`;
    const message = `the newest commit leads into damage (${damage.problem}); the one before it was read, ${far}`;
    errors.add('commit-lost', damage.byteOffset, message);
  }
  if (pageDamage !== null && !survey.damage.some((range) => range.byteOffset === pageDamage.byteOffset))
    errors.add('page-bad', pageDamage.byteOffset, pageDamage.problem, COPY_FIRST);
}

function checkRecords(errors: FileErrors, records: StoredRecords): void {
  for (const stored of Object.values(records)) {
    if (!('rule' in stored)) continue;
    const fix = stored.rule === 'record-newer' ? 'Read it with a newer version of this tool' : DO_NOT_START;
    errors.add(stored.rule, stored.byteOffset, stored.problem, fix);
  }
}

function checkEntries(errors: FileErrors, { survey }: LogReading): void {
  const reported = new Set(survey.problems.map((problem) => problem.byteOffset));
  const unreported = survey.damage.filter((range) => !reported.has(range.byteOffset));
  for (const { fromIndex, toIndex, byteOffset, reason } of unreported.slice(0, MAX_PER_RULE)) {
    const which =
      fromIndex === null
        ? 'a part of the log'
        : toIndex === fromIndex
          ? `entry ${fromIndex}`
          : `entries ${fromIndex}..${toIndex ?? '?'}`;
    errors.add('log-damage', byteOffset, `${which} cannot be read: ${reason}`, OTHER_MEMBER);
  }
  const more = unreported.length - MAX_PER_RULE;
  if (more > 0) errors.add('log-damage', null, `${more} more damaged places`, OTHER_MEMBER);
  for (const { rule, byteOffset, message } of survey.problems.slice(0, MAX_PER_RULE))
    errors.add(rule, byteOffset, message);
}

/** Checks that the entries, both descriptors and the hard state agree on where the log ends. */
function checkEnd(errors: FileErrors, { records, survey, tail }: LogReading): void {
  const { tail: first, tailCopy: second, hardState, base, snapshots } = records;
  if (first.value !== null && second.value !== null && !isSame(first.value, second.value)) {
    const message = `one tail descriptor says ${show(first.value)}, its copy ${show(second.value)}`;
    errors.add('tail-differs', first.byteOffset, message);
  }
  const end = survey.last ?? base.value;
  if (end === null || survey.damage.length > 0) return;
  if (tail !== null && !isSame(tail.position, end)) {
    const message = `the log ends at ${show(end)}, its tail descriptor says ${show(tail.position)}`;
    errors.add('tail-differs', tail.byteOffset, message);
  }
  if (hardState.value === null) return;
  const { commit, term } = hardState.value;
  const wrong = (rule: string, message: string): void => errors.add(rule, hardState.byteOffset, message);
  const says = `the hard state says ${commit} is committed`;
  if (commit > end.index)
    wrong('commit-beyond-log', `${says}, the log ends at ${end.index}: acknowledged entries are missing here`);
  if (term < end.term) wrong('term-behind-log', `the hard state says term ${term}, the log ends in term ${end.term}`);
  const newest = snapshots.value?.[0];
  if (newest !== undefined && commit < newest.index)
    wrong('commit-below-snapshot', `${says}, snapshot ${newest.id} covers more`);
}

/** Whether snapshots and log belong together, and leave no gap. */
export function fitFindings(
  file: string,
  { records, survey, tail }: LogReading,
  snapshots: readonly MemberSnapshot[],
): Finding[] {
  const errors = new FileErrors(file);
  const base = records.base.value?.index ?? 0;
  const { value: names, byteOffset } = records.snapshots;
  const wrong = (rule: string, message: string): void => errors.add(rule, byteOffset, message);
  const usable = snapshots.filter((snapshot) => isUsable(snapshot, names !== null));
  if (base > 0 && !usable.some((snapshot) => snapshot.position.index >= base))
    wrong('snapshot-gap', `the log begins at entry ${base + 1}, and no sound snapshot covers what was before`);
  const end = tail?.position.index ?? survey.last?.index ?? base;
  for (const { id, index, chainHash } of names ?? []) {
    if (index < base) wrong('snapshot-gap', `snapshot ${id} ends before the log begins, at entry ${base + 1}`);
    else if (index > end && survey.damage.length === 0)
      wrong('snapshot-beyond-log', `snapshot ${id} covers more than the log, which ends at ${end}`);
    const known = survey.chainAt.get(index);
    if (known !== undefined && known !== chainHash)
      wrong(
        'snapshot-differs',
        `snapshot ${id} was taken from another log: the chain hash at ${index} is ${known}, not ${chainHash}`,
      );
  }
  return errors.found;
}

function isSame(a: ChainPosition, b: ChainPosition): boolean {
  return a.index === b.index && a.term === b.term && Buffer.compare(a.chainHash, b.chainHash) === 0;
}

function show({ term, index, chainHash }: ChainPosition): string {
  return `${term}/${index}, chain ${chainHex(chainHash).slice(0, 8)}…`;
}
