// Where the objects that a prune has deleted end, so that a listing need not pass them.
import { z } from 'zod';
import type { LogIndex } from '../../model/raft.ts';
import type { Catalog } from './history/types.ts';
import { listFolder, listRecent } from './list-log.ts';
import type { ObjectStore } from './object-store.ts';
import { SNAPSHOTS } from './record.ts';
import { Versions } from './replaceable.ts';
import { LOG, namePrefix } from './segment.ts';

const CLEARED = z.object({
  /** The first object in the folder of the snapshots. If an earlier one is put back, its log may be back too. */
  firstSnapshot: z.string(),
  /** No lasting segment sorts before this name. */
  log: z.string(),
  /** For each history, the entry before which no recent segment begins. */
  recent: z.record(z.string(), z.int().nonnegative()),
});

export type Cleared = z.output<typeof CLEARED>;

const openVersions = (store: ObjectStore): Versions<Cleared> => new Versions(store, 'pruned', CLEARED);

export async function readCleared(store: ObjectStore): Promise<Cleared | null> {
  return (await openVersions(store).read())?.value ?? null;
}

export function firstRecent(cleared: Cleared | null, history: string): LogIndex {
  return cleared !== null && Object.hasOwn(cleared.recent, history) ? (cleared.recent[history] ?? 0) : 0;
}

/** Looks where the remaining objects begin, and records that. */
export async function recordCleared(store: ObjectStore, { timelines }: Catalog, earlier: Cleared | null) {
  const snapshot = await first(store.list(SNAPSHOTS));
  const segment = await first(listFolder(store, LOG, ''));
  if (snapshot === undefined || segment === undefined) return;
  const recent: [string, LogIndex][] = [];
  for (const { history } of timelines.flatMap(({ histories }) => histories)) {
    const from = firstRecent(earlier, history);
    recent.push([history, (await first(listRecent(store, history, from)))?.first ?? from]);
  }
  const versions = openVersions(store);
  await versions.read();
  const log = namePrefix(segment.history, segment.first);
  await versions.add({ firstSnapshot: snapshot.name, log, recent: Object.fromEntries(recent) });
  await versions.removeOld();
}

async function first<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of items) return item;
  return undefined;
}
