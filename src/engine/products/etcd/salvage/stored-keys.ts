// The keys of a damaged database, for the commands that list keys and put them back.
import type { KeyRow, SalvagedKeys } from '../../../disk/keys.ts';
import { CorruptDataError } from '../../../errors.ts';
import { viewOf } from '../../../formats/bbolt/bytes.ts';
import type { MemberReading } from '../../../model/reading.ts';
import { isFile } from '../../../system/file-source.ts';
import { Generations } from '../disk/db/generations.ts';
import { readParts } from '../disk/reader.ts';
import { listDbErrors } from '../recover/rebuild-base.ts';
import { Salvager } from './choose.ts';
import { type DamagedMember, describeFile, describeMember, isSalvageable, listChanged } from './member.ts';
import { describeSalvage } from './report.ts';
import { decodeRow, keyOfRow } from './rows.ts';
import type { SalvagedDb } from './salvaged-db.ts';

/** Returns null if nothing is left, or if the damage cannot be located, so that any value may be wrong. */
export function openSalvagedKeys(place: string, reading: MemberReading | null): SalvagedKeys | null {
  const member = findMember(place, reading);
  if (member === null) return null;
  using salvager = new Salvager(member, []);
  const db = salvager.choose();
  const isUnexplained = reading === null && db.doubts.isEmpty && db.origin === 'newest' && db.method.length === 0;
  if (isUnexplained || db.history.rows().next().done === true) return null;
  const rowsOf = (name: string) => db.buckets.get(name) ?? new Map<string, Buffer>();
  return {
    index: db.applied,
    historyAfter: db.compacted,
    mayReject: rowsOf('auth').get('authEnabled')?.[0] === 1 || rowsOf('alarm').size > 0,
    salvage: describeSalvage(db, salvager.log),
    read(prefix, visit) {
      using again = new Salvager(member, []);
      visitRows(again.choose(), { prefix, place }, visit);
    },
  };
}

function findMember(place: string, reading: MemberReading | null): DamagedMember | null {
  if (reading !== null && listDbErrors(reading).length === 0) return null;
  if (isFile(place)) return describeFile(place);
  // An intact log that begins with the first entry shows every key by itself.
  if (reading === null || (reading.report.log.entries > 0 && !isSalvageable({ dataDir: place, reading }))) return null;
  const changed = listChanged(reading, () => readParts(place, {}));
  return describeMember(reading, readParts(place, { depth: 'log' }), changed);
}

/** Rows are stored by revision, so a first pass has to find the newest one of each key. */
function visitRows(
  { history, doubts }: SalvagedDb,
  { prefix, place }: { prefix: string; place: string },
  visit: (row: KeyRow) => void,
): void {
  function* selected() {
    let ordinal = 0;
    for (const row of history.rows()) {
      const key = keyOfRow(row);
      if (key !== '' && key.startsWith(prefix)) yield { row, key, ordinal: ordinal++ };
    }
  }
  const generations = new Generations(Infinity, Infinity);
  for (const { row, key, ordinal } of selected())
    generations.add(viewOf(Buffer.from(key, 'latin1')), 0, key.length, row.main, row.isTombstone, ordinal);
  if (!generations.finish()) throw new CorruptDataError(place, 0, 'it has too many keys', 'Give a longer --prefix');
  for (const { row, key, ordinal } of selected()) {
    const isLive = generations.liveKeys > 0 && generations.isHashed(row.main, row.isTombstone, ordinal);
    visit({
      key,
      revision: row.main,
      bytes: row.message.length,
      isLive,
      isDoubtful: doubts.has(key),
      content: () => (row.isTombstone ? null : decodeRow(row)),
    });
  }
}
