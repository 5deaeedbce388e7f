// Removes the small records that outlive the backups that they are about, so that a repository stops growing.
import { type AttemptKind, KINDS } from '../../model/proof.ts';
import { parseAttempt, folderOf, startOf, type AttemptName } from './attempts/attempt.ts';
import { listEndedChecks } from './attempts/failed-checks.ts';
import { listSpentClockNotes } from './clock-notes.ts';
import { listSpentDamage } from './damage.ts';
import { listSpentDescents } from './descent.ts';
import type { Catalog } from './history/types.ts';
import type { ListedObject, ObjectStore } from './object-store.ts';

/** An audit looks back a year, however few backups are kept. */
const SHORTEST_MS = 400 * 86_400_000;

/**
 * Yields the records that are older than every snapshot that stays, and on which no judgement depends. They can be
 * removed in this order, and the removal can be interrupted anywhere.
 * @param nowMs By the slower of the clocks.
 */
export async function* listSpentHistory(
  store: ObjectStore,
  catalog: Catalog,
  { oldestMs, nowMs }: { oldestMs: number; nowMs: number },
): AsyncGenerator<ListedObject> {
  const beforeMs = Math.min(oldestMs, nowMs - SHORTEST_MS);
  for (const kind of KINDS) yield* listSpentAttempts(store, kind, beforeMs);
  yield* listEndedChecks(store, beforeMs);
  yield* listSpentDamage(store, catalog.contents.damaged, beforeMs);
  yield* listSpentClockNotes(store, catalog.contents.logs, beforeMs);
  yield* listSpentDescents(store, catalog.contents.records);
}

/** The newest attempt of each mode and outcome stays, however old it is, because it may be the last proof or failure. */
async function* listSpentAttempts(store: ObjectStore, kind: AttemptKind, beforeMs: number) {
  const attempts = new Map<string, { name: AttemptName; object: ListedObject }[]>();
  for await (const object of store.list(folderOf(kind))) {
    const name = parseAttempt(object.name);
    if (name !== null) attempts.set(name.id, [...(attempts.get(name.id) ?? []), { name, object }]);
  }
  const seen = new Set<string>();
  for (const parts of attempts.values()) {
    // Without its ending, the beginning of an attempt would say that it was killed.
    parts.sort((a, b) => Number(b.name.outcome === 'begun') - Number(a.name.outcome === 'begun'));
    const sort = parts.map(({ name }) => `${name.mode} ${name.outcome}`).at(-1) ?? '';
    if (seen.has(sort) && parts.every(({ name }) => startOf(name) < beforeMs)) yield* parts.map(({ object }) => object);
    seen.add(sort);
  }
}
