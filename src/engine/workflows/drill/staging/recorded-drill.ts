// The record on the hosts holds the journal of a drill, so that the same command finds it from any directory.
import { z } from 'zod';
import { UsageError } from '../../../errors.ts';
import type { ChangeRecord } from '../../../model/change-record.ts';
import { printable } from '../../../model/control-characters.ts';
import { showList } from '../../../model/measure-words.ts';
import { followJournal, readJournal } from '../../../operations/change/journal.ts';
import type { Records } from '../../../operations/change/records.ts';
import { CLUSTER_KINDS } from '../../../products/index.ts';
import type { Host } from '../../../sites/host.ts';
import { changesIn, type DrillEvent, unfinishedIn } from './drill-journal.ts';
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

type Named = readonly Pick<Host, 'name'>[];

export interface EarlierDrill {
  /** The cached journal, with what others have added to its drill, or else with the unfinished drill of these hosts. */
  readonly lines: readonly DrillEvent[];
  /** Null if it has left nothing to be done. */
  readonly hosts: readonly string[] | null;
  readonly isAdopted: boolean;
  /** Why only `recover run` may bring its cluster back, as a clause. */
  readonly obstacle: string | null;
}

/** @throws {UsageError} If the cached drill is unfinished, and ran on other hosts. */
export function findEarlierDrill(records: Records, cached: readonly DrillEvent[], named: Named): EarlierDrill {
  const lines = followDrill(records, cached, named);
  const hosts = unfinishedIn(lines);
  if (hosts !== null && !areSameHosts(hosts, named))
    throw new UsageError(
      `an earlier drill on ${showList(hosts)} was interrupted`,
      'Run the drill on those hosts again to put them right, or use another --history',
    );
  const { runId = '', isAdopted = false } = findBegin(lines) ?? {};
  const changes = changesIn(lines);
  const needsCase = isAdopted && changes !== null && (changes.isRecovering || changes.isPuttingBack);
  const later = findLaterChange(records, runId);
  const obstacle =
    later === undefined
      ? needsCase && 'it ran in another directory, and has begun to replace data'
      : printable(`${later.operators.at(-1)} has changed the cluster since, with ${later.command}`);
  return { lines, hosts, isAdopted, obstacle: (changes !== null && obstacle) || null };
}

function followDrill(records: Records, cached: readonly DrillEvent[], named: Named): readonly DrillEvent[] {
  const record = records.found.drill;
  const [begin, ...rest] = (record && readJournal(record, records, LINE)) ?? [];
  if (record === undefined || begin?.event !== 'begin') return cached;
  const own = unfinishedIn(cached) === null ? undefined : findBegin(cached)?.runId;
  if (own === record.id) return followJournal(cached, [begin, ...rest]);
  const isDue = record.isOpen ? areSameHosts(begin.hosts ?? [], named) : own !== undefined;
  const isNext = isDue && (own === undefined || record.replaces.includes(own));
  return isNext ? followJournal(cached, [{ ...begin, isAdopted: true }, ...rest]) : cached;
}

/** A drill's own recovery is recorded by the same call as the drill. */
function findLaterChange({ found }: Records, drillId: string): ChangeRecord | undefined {
  const { drill } = found;
  if (drill?.id !== drillId) return drill?.replaces.includes(drillId) === true ? drill : undefined;
  return Object.values(found).find(({ call, generation }) => call !== drill.call && generation >= drill.generation);
}

function findBegin(lines: readonly DrillEvent[]): DrillEvent | undefined {
  return lines.findLast(({ event }) => event === 'begin');
}

function areSameHosts(earlier: readonly string[], named: Named): boolean {
  return earlier.length === named.length && named.every(({ name }) => earlier.includes(name));
}
