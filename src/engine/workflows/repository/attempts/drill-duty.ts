// When the next restore drill of a repository is due, without reading the contents of its other attempts.
import { KINDS } from '../../../model/proof.ts';
import type { Catalog } from '../history/types.ts';
import type { ObjectStore } from '../object-store.ts';
import { timeInName } from '../record.ts';
import { findBasis } from './basis.ts';
import { type Duty, findFirstBackupMs, judgeDuties } from './due.ts';
import { listAttempts, readAttempts } from './objects.ts';

export async function readDrillDuty(store: ObjectStore, catalog: Catalog): Promise<Duty> {
  const [drills, basis] = await Promise.all([readAttempts(store, 'drill'), findBasis(catalog)]);
  const proofs = drills
    .toReversed()
    .map((each) => ({ ...each, atMs: timeInName(each.id), basis: each.content?.basis }));
  const judge = (times: readonly { atMs: number }[]): Duty =>
    judgeDuties({ proofs, basis, firstBackupMs: findFirstBackupMs(catalog, times) }, catalog.nowMs).drill;
  const duty = judge(proofs);
  if (duty.passedMs !== null) return duty;
  // The first drill is due a period after the first backup, of which a prune may have left only the attempts.
  const times: { atMs: number }[] = [];
  for (const kind of KINDS) for await (const { id } of listAttempts(store, kind)) times.push({ atMs: timeInName(id) });
  return judge(times);
}
