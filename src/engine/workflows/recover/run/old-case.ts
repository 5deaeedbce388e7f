// The ways in which the journal of an earlier release differs from today's. See docs/formats/cases.md.
import path from 'node:path';
import { z } from 'zod';
import { oldReleaseError } from '../../../model/old-release.ts';
import type { RunReport } from '../../../model/run-report.ts';
import { hostPart } from '../../../operations/rejoin/blocks.ts';
import { productNamed } from '../../../products/index.ts';
import { orElse } from '../../../system/or-else.ts';
import { readTextFile } from '../../../system/text-file.ts';
import { RUN_FILE } from '../report/read-case.ts';
import type { Ending, JournalLine, RunJournal } from './journal.ts';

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

const MAX_ANSWER_BYTES = 8 * 1024 ** 2;
const ANSWER = z.object({
  events: z.array(z.unknown()),
  risks: z.array(z.string()),
  voters: z.object({ healthy: z.int() }),
});

/** The end of a run whose journal has no line for it. Up to 0.5.0, that is only in the answer which the case has kept. */
export function readOldEnding({ caseDir, state, events, risks, missingPods, voters }: RunReport): Ending {
  const read = () => ANSWER.parse(JSON.parse(readTextFile(path.join(caseDir, RUN_FILE), MAX_ANSWER_BYTES)));
  const kept = orElse(read, null);
  if (kept?.events.length === events.length) return { healthy: kept.voters.healthy, risks: kept.risks, missingPods };
  return { healthy: state === 'done' ? voters.wanted : 0, risks, missingPods };
}
