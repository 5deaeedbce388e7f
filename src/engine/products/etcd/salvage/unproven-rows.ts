// A compaction removes a deleted key together with its deletion. A row from an older copy can therefore be of a key
// that was deleted since, and nothing in the database shows it. Such a row is dropped if that can be proven, and named
// if not.
import type { Key } from '../../../disk/keys.ts';
import type { Doubts } from './doubts.ts';
import { History } from './history.ts';
import { findLastRequests } from './last-requests.ts';
import { listHoles } from './log-facts.ts';
import { type KeyState, toKeyState } from './machine.ts';
import type { Patched } from './patches.ts';
import { isBefore, START, startOf } from './positions.ts';
import type { ReplayJob } from './replay-window.ts';
import { keyOfRow, type Row } from './rows.ts';

const MAX_CANDIDATES = 200_000;

type Job = Pick<ReplayJob, 'history' | 'log' | 'applied' | 'surroundings'>;

export function judgeUnprovenRows(job: Job, { patches, opened }: Patched, doubts: Doubts): void {
  const { history } = job;
  const { compacted } = history;
  const candidates = new Map<Key, KeyState>();
  const compactedPatches = patches.filter(({ from }) => from.main <= compacted);
  for (const row of new History([], compactedPatches, compacted).rows()) {
    if (row.isUnproven !== true || row.message.length === 0) continue;
    if (candidates.size >= MAX_CANDIDATES) {
      doubts.addRevisions({ from: START, to: startOf(compacted + 1) }, 'old');
      break;
    }
    supersede(row);
    if (!row.isTombstone) candidates.set(keyOfRow(row), toKeyState(row, false));
  }
  if (candidates.size === 0) return;

  // Of all rows of a key up to the compaction, only the last one stays.
  function supersede(row: Row): void {
    const key = keyOfRow(row);
    const candidate = candidates.get(key);
    if (candidate === undefined || !isBefore(candidate, row)) return;
    if (row.main <= compacted) history.drop(candidate);
    candidates.delete(key);
  }
  for (const { runs } of opened)
    for (const row of new History(runs, [], compacted).rows(START, candidates.keys()))
      if (row.main <= compacted) supersede(row);
  for (const row of history.rows(START, candidates.keys())) supersede(row);

  compareWithLog(candidates, job, doubts);
}

/** Only the log can show that a key has been deleted since, or has stayed as it is. */
function compareWithLog(candidates: ReadonlyMap<Key, KeyState>, job: Job, doubts: Doubts): void {
  const { history, surroundings, log, applied } = job;
  // A hole may hide the deletion of a key that was put before it.
  const lastHoleAt = listHoles(log, 0, applied).at(-1)?.from ?? 0;
  const requests = findLastRequests(candidates.keys(), job);
  for (const [key, candidate] of candidates) {
    const last = requests.get(key);
    const hasExpired = candidate.lease !== null && surroundings.hasLease(candidate.lease, applied + 1) === false;
    const isDeleted = last?.digest === null && (last.needs === 0 || last.needs === candidate.main);
    if (hasExpired || isDeleted) history.drop(candidate);
    else if (last?.digest !== candidate.digest || last.index < lastHoleAt) doubts.name(key, 'old');
  }
}
