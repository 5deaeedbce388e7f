// The record on the hosts holds the journal of a drill, so that the same command puts it right from any directory.
import { z } from 'zod';
import { UsageError } from '../../../errors.ts';
import { showList } from '../../../model/measure-words.ts';
import { followJournal, readJournal } from '../../../operations/change/journal.ts';
import type { Records } from '../../../operations/change/records.ts';
import { CLUSTER_KINDS } from '../../../products/index.ts';
import type { Host } from '../../../sites/host.ts';
import { adoptRecordedRun, type Naming, readRecordedRun } from '../../recover/run/shared-case.ts';
import { type DrillEvent, unfinishedIn } from './drill-journal.ts';
import { MOST_KEYS, STAGING_PREFIX } from './staging-keys.ts';

const RUN_ID = z.string().regex(/^[A-Za-z0-9-]{1,80}$/);

/** Whoever may write the record must not be able to have other keys deleted. */
const KEYS = z
  .object({
    kind: z.enum(CLUSTER_KINDS),
    clusterId: z.string(),
    runId: RUN_ID,
    prefix: z.string(),
    upTo: z.int().min(0).max(MOST_KEYS),
  })
  .refine(({ prefix, runId, upTo }) => upTo === 0 || prefix === `${STAGING_PREFIX}${runId}/`);

/** A drill with hooks does not match. Only its own directory has the commands that start its members. */
const LINE: z.ZodType<DrillEvent> = z.object({
  at: z.iso.datetime(),
  planId: z.literal('hosts'),
  event: z.enum(['begin', 'keys', 'stop', 'aside', 'recovering', 'putting-back', 'settled', 'removed']),
  runId: RUN_ID.exactOptional(),
  hosts: z.array(z.string()).exactOptional(),
  keys: KEYS.exactOptional(),
});

/** The cached journal, with what others have added to its drill, or else with the unfinished drill of these hosts. */
export function followDrill(
  records: Records,
  cached: readonly DrillEvent[],
  named: readonly Pick<Host, 'name'>[],
): readonly DrillEvent[] {
  const record = records.found.drill;
  const lines = record && readJournal(record, records, LINE);
  if (record === undefined || lines?.[0]?.event !== 'begin') return cached;
  const own = unfinishedIn(cached) && cached.findLast(({ event }) => event === 'begin')?.runId;
  const isDue =
    own == null
      ? record.isOpen && areSameHosts(lines[0].hosts ?? [], named)
      : own === record.id || record.replaces.includes(own);
  return isDue ? followJournal(cached, lines) : cached;
}

export function recoveryIdOf(drillId: string): string {
  return `${drillId}-recovery`;
}

/**
 * Brings the case of a drill's recovery up to date, so that it can be undone. A recovery that `recover run` has continued is
 * that operator's, and is left out.
 * @returns Whether the recovery is finished. Clients may have used its cluster since.
 */
export function followRecovery(records: Records, drillId: string, naming: Naming, caseDir: string): boolean {
  const run = readRecordedRun(records);
  if (run === null || 'doubt' in run || run.runId !== recoveryIdOf(drillId)) return false;
  const has = (event: string): boolean => run.lines.some((line) => line.event === event);
  if (has('done') && !has('undoing')) return true;
  if (run.lines.every((line) => line.event !== 'confirmed' || line.isPart)) adoptRecordedRun(run, naming, caseDir);
  return false;
}

function areSameHosts(earlier: readonly string[], named: readonly Pick<Host, 'name'>[]): boolean {
  return earlier.length === named.length && named.every(({ name }) => earlier.includes(name));
}

/** @throws {UsageError} If an unfinished drill ran on other hosts than these. */
export function refuseOtherHosts(earlier: readonly string[], named: readonly Pick<Host, 'name'>[]): void {
  if (areSameHosts(earlier, named)) return;
  throw new UsageError(
    `an earlier drill on ${showList(earlier)} was interrupted`,
    'Run the drill on those hosts again to put them right, or use another --history',
  );
}
