// The objects that say from which entry on the clock of a shipper was in doubt, or no longer. The name says all.
import crypto from 'node:crypto';
import { type ClockNote, findNotesAt } from './history/clock-doubts.ts';
import type { StoredLog } from './history/types.ts';
import type { ListedObject, ObjectStore } from './object-store.ts';
import { timeInName } from './record.ts';

export const CLOCK_NOTES = 'history/clock';
const NAME = /^history\/clock\/([\w-]+)\/(\d{16})-(ahead|behind)-(\d{1,16})-[0-9a-f]{8}$/;
const CONTENT = Buffer.from("The name of this file compares the clock of a shipper with the servers'.\n");
/** Two comparisons of the same clocks differ by up to this much. */
const SAME_MS = 1500;

/** The notes of each history, in index order. */
export async function readClockNotes(store: ObjectStore): Promise<Map<string, ClockNote[]>> {
  const notes = new Map<string, ClockNote[]>();
  for await (const { name } of store.list(CLOCK_NOTES)) {
    const [, history, from, side, apartMs] = NAME.exec(name) ?? [];
    if (history === undefined) continue;
    const own = notes.get(history) ?? [];
    own.push({ from: Number(from), aheadMs: Number(apartMs) * (side === 'ahead' ? 1 : -1) });
    notes.set(history, own);
  }
  return notes;
}

/** The notes of old histories that count for no stored entry. */
export async function* listSpentClockNotes(
  store: ObjectStore,
  logs: readonly StoredLog[],
  beforeMs: number,
): AsyncGenerator<ListedObject> {
  for await (const object of store.list(CLOCK_NOTES)) {
    const [, history = '', from] = NAME.exec(object.name) ?? [];
    if (!(timeInName(history) < beforeMs)) continue;
    const log = logs.find((each) => each.history === history);
    const [standing] = findNotesAt(log?.clockNotes ?? [], (log?.spans[0]?.first ?? 0) - 1);
    if (log === undefined || Number(from) < (standing?.from ?? 0)) yield object;
  }
}

/** Stores a note unless the earlier ones say the same. Returns those that count from its entry on. */
export async function noteClock(store: ObjectStore, history: string, earlier: readonly ClockNote[], note: ClockNote) {
  const { from, aheadMs } = note;
  const standing = findNotesAt(earlier, from);
  const later = earlier.filter((each) => each.from > from);
  const isSame = (other: ClockNote): boolean =>
    Math.abs(other.aheadMs - aheadMs) <= (other.aheadMs * aheadMs === 0 ? 0 : SAME_MS);
  const atEntry = standing.filter((each) => each.from === from);
  if (standing.length === 0 ? aheadMs === 0 : standing.every(isSame) || atEntry.some(isSame))
    return [...standing, ...later];
  const stem = `${String(from).padStart(16, '0')}-${aheadMs < 0 ? 'behind' : 'ahead'}-${Math.abs(aheadMs)}`;
  await store.put(`${CLOCK_NOTES}/${history}/${stem}-${crypto.randomBytes(4).toString('hex')}`, [CONTENT]);
  return [...atEntry, note, ...later];
}
