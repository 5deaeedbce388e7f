// The ways in which the journal of an earlier release differs from today's. See docs/formats/cases.md.
import { oldReleaseError } from '../../../model/old-release.ts';
import type { RunReport } from '../../../model/run-report.ts';
import { hostPart } from '../../../operations/rejoin/blocks.ts';
import { productNamed } from '../../../products/index.ts';
import type { JournalLine, RunJournal } from './journal.ts';

/** A journal names no version. Every release since 0.5.0 writes `hasIdentity`. */
export function isOldRun(lines: readonly JournalLine[]): boolean {
  return lines.some((line) => line.event === 'confirmed' && line.hasIdentity === undefined);
}

/** @throws {RefusedError} `old-release`, if the unfinished run was begun by release 0.4.0 or earlier. */
export function refuseOldRun({ isOpen, recorded, caseDir }: RunJournal): void {
  if (isOpen && isOldRun(recorded))
    throw oldReleaseError(`the unfinished run in ${caseDir}`, 'To begin a new run instead, add --case <new directory>');
}

/** The addresses that a run was to block. Releases up to 0.5.0 list only the old voters. */
export function machinesToBlock({ product, oldVoters, blocks }: RunReport): string[] {
  if (blocks !== undefined) return blocks.map(({ ip }) => ip);
  if (oldVoters == null || oldVoters.mayBePods === true) return [];
  if (productNamed(product).recovery.returningVoters[oldVoters.rebuild].areIgnored) return [];
  return oldVoters.voters.flatMap(({ addresses }) => addresses.flatMap((address) => hostPart(address) ?? []));
}
