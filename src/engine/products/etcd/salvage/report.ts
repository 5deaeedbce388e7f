import type { Salvage } from '../../../model/salvage.ts';
import { isKubernetesKey } from '../disk/kubernetes.ts';
import type { History } from './history.ts';
import type { KeptLog } from './kept-log.ts';
import { END, START } from './positions.ts';
import { keyOfRow } from './rows.ts';
import type { SalvagedDb } from './salvaged-db.ts';

/**
 * An API server is the first client of its store, and writes every few seconds, so both ends of the history show it.
 */
const SEARCHED_ROWS = 5000;
const SEARCHED_LEAVES = 200;

export function describeSalvage(db: SalvagedDb, log: KeptLog): Salvage {
  const { label, applied, advanced, doubts, isEndProven } = db;
  const index = Math.max(applied, log.last);
  const replayed = applied + 1 === index ? `entry ${index}` : `entries ${applied + 1}-${index}`;
  const rest = index > applied ? `, and etcd applies ${replayed} from the log` : '';
  const base =
    label === null
      ? 'No transaction of its db leads up to its log, so the db is put together from single pages.'
      : `The base is ${label}, at entry ${advanced?.from ?? applied}${rest}.`;
  const end = isEndProven
    ? 'the entries before that one give its last rows'
    : 'its last rows could not be compared with the log';
  const checked =
    'Every page that is used is intact and in its place, no revision is missing after the last compaction, and ' +
    `${end}. The db has no checksums, so a changed byte in an older value would not show.`;
  const term = log.termAt(index) ?? Math.max(log.lastTerm, log.survey.hardState?.term ?? 0, 1);
  return {
    result: doubts.isEmpty ? 'exact' : 'partial',
    lastEntry: advanced?.to ?? { index, term },
    method: [base, ...db.method, ...(doubts.isEmpty ? [checked] : [])],
    ...doubts.report(),
  };
}

export function holdsKubernetesRows(history: History): boolean {
  return [START, history.stepBack(END, SEARCHED_LEAVES)].some((from) => {
    let left = SEARCHED_ROWS;
    for (const row of history.rows(from)) {
      if (isKubernetesKey(keyOfRow(row))) return true;
      if (--left === 0) break;
    }
    return false;
  });
}
