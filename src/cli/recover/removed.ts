// Tells `recover undo`, `status` and `report` what `recover clean` has removed on this machine.
import path from 'node:path';
import { findRemoval, readOwnRemovals, type Removal } from '../../engine/operations/change/removals.ts';
import { caseDirectories } from '../../engine/operations/install/case/case-files.ts';
import { orElse } from '../../engine/system/or-else.ts';
import { holdsRecovery } from '../../engine/workflows/recover/clean/on-this-machine.ts';
import { RunJournal } from '../../engine/workflows/recover/run/journal.ts';
import { runIdOf } from '../../engine/workflows/recover/run/shared-case.ts';

function listCases(given: string | undefined): string[] {
  return (given === undefined ? orElse(caseDirectories, []) : [given]).filter(holdsRecovery);
}

/** The removal of the case that was meant, if there is no other. @param word The plan that the operator has named. */
export function findRemovedCase(given: string | undefined, word: string | undefined): Removal | null {
  if (listCases(given).length > 0 || (word !== undefined && !/^[\da-f-]+$/.test(word))) return null;
  const isMeant = (directory: string): boolean =>
    given === undefined ? path.dirname(directory) === path.resolve() : directory === path.resolve(given);
  const removal = readOwnRemovals().findLast(({ cases }) => cases.some(isMeant));
  return removal ? { ...removal, cases: removal.cases.filter(isMeant).map((each) => path.basename(each)) } : null;
}

/** The removal of data that the run in the only case has set aside. */
export function findRemovedData(given: string | undefined): Removal | null {
  const [only, other] = listCases(given);
  if (only === undefined || other !== undefined) return null;
  return findRemoval(orElse(() => runIdOf(new RunJournal(only).recorded), undefined));
}
