// Applies the entries that the server would never reach, because damage or a cut has ended its log before them. The
// server cannot skip a hole, so the salvage applies all entries after its base itself, and the new log begins after
// them.
import { boltCounter } from '../../../formats/bbolt/bytes.ts';
import { counted } from '../../../model/measure-words.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { compactIncomplete } from './complete-keys.ts';
import type { Doubts } from './doubts.ts';
import { guessWindow } from './guess-window.ts';
import { addGuessedRows } from './guessed-rows.ts';
import { listHoles, type LogFacts, readLogFacts, readRequests } from './log-facts.ts';
import type { CutEntries, LaterLog } from './log-remains.ts';
import type { Surroundings } from './machine.ts';
import { END, START, startOf } from './positions.ts';
import { proveWindow } from './replay-window.ts';
import { encodePosition } from './rows.ts';
import { nameKeysOf, type SalvagedDb } from './salvaged-db.ts';
import { advanceBuckets, grantMissingLeases, type RepairedBuckets } from './small-buckets.ts';
import { describeSurroundings } from './surroundings.ts';
import { WatchedKeys } from './watched-keys.ts';
import type { Window } from './windows.ts';

/**
 * Returns null if the entries write more than fits into memory. They are then announced as lost.
 * @param reached The last entry that the server reaches by itself.
 */
export function applyLaterEntries(db: SalvagedDb, log: LaterLog, reached: LogIndex): SalvagedDb | null {
  const { history, doubts } = db;
  const holes = listHoles(log, log.first, log.last);
  const facts = readLogFacts(log, log.last, new Map());
  const { losses, ...repaired } = advanceBuckets(db, facts);
  const revision = history.lastRevision();
  const gap = { from: startOf(revision + 1), to: END };
  const window: Window = {
    start: { index: db.applied, revision },
    end: null,
    gaps: [gap],
    lacksEntries: holes.length > 0,
  };
  const watched = new WatchedKeys();
  watched.addWindow(window, { log, applied: log.last });
  for (const row of history.rows(START, watched.names)) watched.note(row);
  const surroundings = { ...describeLater(repaired, facts), keepsValue: watched.keepsValue.bind(watched) };
  const job = { history, log, applied: log.last, surroundings, states: watched.states, isEndIntact: false };
  // A proof needs every key and the revision as they were at the base.
  const isBaseExact = !doubts.concernsKeys && db.compacted === history.compacted;
  const proof = isBaseExact ? proveWindow(window, job, 0) : null;
  const outcome = proof?.kind === 'proven' ? proof : guessWindow(window, job);
  if (outcome === null || watched.isFull) {
    doubts.addEntries(reached + 1, log.last);
    return null;
  }

  let { compacted } = db;
  if (outcome.kind === 'proven') history.add(outcome.rows);
  else {
    const keys = addGuessedRows(window, gap, outcome, { ...job, watched, doubts });
    if (keys > 0) doubts.addLoss(`${counted(keys, 'key')} from those entries may have another revision than before.`);
    compacted = compactIncomplete(history, [gap], doubts);
  }
  doubts.addHoles(holes);
  for (const loss of [describeSource(log, reached), ...losses]) doubts.addLoss(loss);
  grantMissingLeases(repaired, history.rows(gap.from), facts);
  recordProgress(repaired, log, compacted);
  const advanced = { from: db.applied, to: { index: log.last, term: log.lastTerm } };
  const method = [
    ...db.method,
    `The writes of entries ${log.first}-${log.last} are applied as far as they can be read.`,
  ];
  return { ...db, ...repaired, applied: log.last, advanced, compacted, method };
}

/** No bucket shows the state after these entries, so a hole or an alarm among them puts all their outcomes in doubt. */
function describeLater({ buckets }: RepairedBuckets, facts: LogFacts): Omit<Surroundings, 'keepsValue'> {
  const isWhole = facts.lostTo === 0;
  const small = new Map([...buckets].map(([name, rows]) => [name, { rows, isWhole }]));
  const known = describeSurroundings({ buckets: small }, facts);
  return isWhole && facts.alarmChangedAt === 0 ? known : { ...known, mayReject: () => true };
}

function describeSource({ copy, last }: LaterLog, reached: LogIndex): string {
  const source =
    copy === null
      ? `Damage ends the log at entry ${reached}, so the intact entries up to ${last} are taken from behind it.`
      : `etcd has cut its log, so the intact entries after ${reached} and up to ${last} are taken from ${copy}.`;
  return `${source} The last ones may never have been acknowledged.`;
}

function recordProgress({ buckets }: RepairedBuckets, { last, lastTerm }: LaterLog, compacted: number): void {
  const meta = buckets.get('meta');
  meta?.set('consistent_index', boltCounter(last));
  if (meta?.has('term') === true) meta.set('term', boltCounter(lastTerm));
  if (compacted > 0) meta?.set('scheduledCompactRev', encodePosition(startOf(compacted)));
}

/** Their writes are not applied, because the member has gone on without them, and may hold newer ones. */
export function nameCutWrites(cut: CutEntries, doubts: Doubts): void {
  for (const { request } of readRequests(cut, cut.first, cut.last)) nameKeysOf(request, 'old', doubts);
  doubts.addLoss(
    'etcd has cut entries from its log and has gone on without them, although they may have been acknowledged. ' +
      'They are not applied, and may have changed users, roles or leases too. The keys of those that can still be ' +
      `read are named. Their values are in ${cut.copy}.`,
  );
}
