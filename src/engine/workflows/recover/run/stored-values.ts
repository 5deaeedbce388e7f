import path from 'node:path';
import { showSize } from '../../../model/measure-words.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { orElse } from '../../../system/or-else.ts';
import { listFiles } from '../../../system/tree.ts';
import { findAbandoned } from '../../../operations/install/partial-copies.ts';
import { CASE_BACKUPS, CASE_COPIES } from '../../../operations/install/case/case-files.ts';
import { RunJournal } from './journal.ts';

/** Restored data, and the temporary directories that a command leaves behind if it is killed. */
const OTHER_DATA = /^(?:restored-|raft-inspector-(?:rehearsal|replay|result)-)/;

/** Says which stored values of the cluster are in a case on this machine, and how to remove them. Null if none are. */
export function describeStoredValues(caseDir: string): { sentence: string; removeCommand: string } | null {
  const isData = (name: string): boolean => name === CASE_COPIES || name === CASE_BACKUPS || OTHER_DATA.test(name);
  const places = orElse(() => REAL_FILES.list(caseDir), [])
    .filter((name) => isData(name))
    .map((name) => path.join(caseDir, name))
    .concat(findAbandoned(caseDir).map(({ directory }) => directory))
    .map((directory) => ({ directory, files: orElse(() => listFiles(directory), []) }))
    .filter(({ files }) => files.length > 0);
  if (places.length === 0) return null;
  // A backup consists of links to the files of a copy.
  const sizes = new Map(places.flatMap(({ files }) => files.map(({ facts }) => [facts.inode, facts.allocatedBytes])));
  const bytes = [...sizes.values()].reduce((sum, size) => sum + size, 0);
  const isOpen = orElse(() => new RunJournal(caseDir).isOpen, true);
  const advice = isOpen
    ? 'Remove them when the run is finished.'
    : 'An undo does not need them, because the hosts keep the original files.';
  return {
    sentence: `${caseDir} on this machine holds the stored values of the cluster, including any secrets (${showSize(bytes)}). ${advice}`,
    removeCommand: `rm -rf -- ${places.map(({ directory }) => shellQuote(directory)).join(' ')}`,
  };
}
