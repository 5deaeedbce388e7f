import path from 'node:path';
import { checkLine, compareLine } from '../../../disk/target-kit.ts';
import { InspectorError } from '../../../errors.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { assess } from '../../../model/assessment.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { LogPosition, Term } from '../../../model/raft.ts';
import { FileSource } from '../../../system/file-source.ts';
import type { RaftServer } from '../disk/configuration.ts';
import { findLayout } from '../disk/layout.ts';
import { raftBoltdbReader } from '../disk/raft-boltdb/reader.ts';
import { raftWalReader } from '../disk/raft-wal/reader.ts';
import { findingEffects } from '../store.ts';
import { hashLog, type KeptLog } from './kept-log.ts';
import type { LogEdit } from './log-edit.ts';

/** Reads a built directory as `inspect` does. @throws {InspectorError} If it is no longer a valid store. */
export function readResult(directory: string): MemberReading {
  const reader = findLayout(directory)?.store === 'raft-wal' ? raftWalReader : raftBoltdbReader;
  return reader.read(directory, {});
}

/** Reads the result back. If that works, `more` adds the checks of the target. */
export function checkResult(directory: string, more: (reading: MemberReading) => CheckLine[]): CheckLine[] {
  let reading: MemberReading;
  try {
    reading = readResult(directory);
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    return [checkLine('read back', false, error.message)];
  }
  return [readBackLine(reading), ...more(reading)];
}

function readBackLine({ report, findings }: MemberReading): CheckLine {
  const { isStateLost, whyNotWhole } = assess(report, findings, findingEffects);
  if (isStateLost) return checkLine('read back', false, `${whyNotWhole}. Plan again`);
  if (!report.startable.ok) return checkLine('read back', false, `cannot be started: ${report.startable.reason}`);
  return checkLine('read back', true, 'every part can be read, and a server can start from it');
}

/** Checks that the configuration lists only this server, as a voter at its address. */
export function configurationLine({ report }: MemberReading, own: RaftServer): CheckLine {
  const members = report.confState?.members ?? [];
  const [only] = members;
  const ok = members.length === 1 && only?.id === own.id && only.role === 'voter' && only.addresses[0] === own.address;
  const found = members.map(({ id, addresses, role }) => `${id} ${addresses[0] ?? ''} (${role})`).join(', ') || 'none';
  return checkLine('configuration', ok, `one voter: ${found}`, `found ${found}, planned ${own.id} ${own.address}`);
}

export function lastEntryLine({ report: { lastEntry } }: MemberReading, planned: LogPosition): CheckLine {
  return compareLine('last entry', `${lastEntry.term}/${lastEntry.index}`, `${planned.term}/${planned.index}`);
}

/** Checks that the kept entries are identical to those of the source. */
export function keptLogLine(reading: MemberReading, planned: KeptLog, to: number, but?: 'confChange'): CheckLine {
  const found = hashLog(reading, planned.from, to, but);
  const ok = found.entries === planned.entries && found.sha256 === planned.sha256;
  const digests = `${found.sha256.slice(0, 12)} is not ${planned.sha256.slice(0, 12)}`;
  const problem = `${found.entries} entries, ${planned.entries} were kept; ${digests}`;
  return checkLine('kept entries', ok, `${found.entries} entries as in the source`, problem);
}

/** Checks the term, and by default that no vote was cast in it. */
export function termLine({ report }: MemberReading, term: Term, votes: 'no vote' | 'any vote' = 'no vote'): CheckLine {
  const { currentTerm, votedFor } = report.hardState;
  const ok = currentTerm === term && (votedFor === null || votes === 'any vote');
  const vote = votedFor === null ? 'no vote' : `a vote for ${votedFor}`;
  return checkLine('term', ok, `${term}, ${votes} in it`, `${currentTerm} with ${vote}, planned ${term}`);
}

/** Checks the pages of every rewritten Bolt file. */
export function pageLines(directory: string, edit: LogEdit): CheckLine[] {
  const files = edit.store === 'raft-wal' ? [edit.meta] : [...new Set([edit.files.log, edit.files.stable])];
  return files.map((name) => pageLine(directory, name));
}

function pageLine(directory: string, name: string): CheckLine {
  try {
    using source = FileSource.open(path.join(directory, name), name);
    const bolt = BoltFile.open(source);
    const [problem] = bolt.check();
    const found = problem === undefined ? null : `byte ${problem.byteOffset}: ${problem.problem}`;
    return checkLine(`pages of ${name}`, found === null, found ?? `${bolt.highWater} pages, all in place`);
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    return { name: `pages of ${name}`, ok: false, detail: error.message };
  }
}
