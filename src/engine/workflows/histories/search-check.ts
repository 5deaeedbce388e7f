import { pairOperations, type History, type Operation, applyTo, type KeyState } from './history.ts';

/**
 * Keys with more operations are not searched, because the search is exponential in the number of overlapping operations
 * (C.8 of porcupine's papers).
 */
export const MAX_OPERATIONS_PER_KEY = 2_000;
const MAX_STEPS = 2_000_000;

interface Moment {
  readonly operation: number;
  readonly isCall: boolean;
  previous: Moment | null;
  next: Moment | null;
  match: Moment | null;
}

/**
 * The black-box check of Wing and Gong (1993) and Lowe (2017). For each key, it searches for an order of the operations
 * that respects real time and explains every result, using only the calls and their answers. Each set of linearized
 * operations is remembered with its state, so no branch is tried twice. An operation with an unknown outcome may take
 * effect at any later time, or never. Reads below the level `linearizable` promise less and are ignored. An empty
 * result means that no violation was found.
 */
export function checkBySearch(history: History): readonly SearchComplaint[] {
  const byKey = new Map<string, Operation[]>();
  const applied = appliedIndexes(history);
  for (const operation of pairOperations(history)) {
    if (
      operation.outcome === 'fail' ||
      (operation.op === 'get' && (operation.outcome !== 'ok' || operation.level !== 'linearizable'))
    )
      continue;
    byKey.set(operation.k, [...(byKey.get(operation.k) ?? []), operation]);
  }
  const complaints: SearchComplaint[] = [];
  for (const [key, operations] of byKey) {
    // The order of the log is tried first, if it is known. That is fast, and the order is checked like any other.
    const chosen = operations.filter((operation) => operation.outcome === 'ok' || applied?.has(operation.id) === true);
    const byLog = (operation: Operation): number =>
      2 * (operation.index ?? applied?.get(operation.id) ?? Number.MAX_SAFE_INTEGER / 2) +
      (operation.op === 'get' ? 1 : 0);
    if (applied !== null && isValidOrder(chosen.toSorted((a, b) => byLog(a) - byLog(b) || a.invoked - b.invoked)))
      continue;
    if (operations.length > MAX_OPERATIONS_PER_KEY) {
      complaints.push({
        verdict: 'gave-up',
        message: `the ${operations.length} operations on ${key} are too many to search`,
      });
      continue;
    }
    const isExplained = applied !== null && search(chosen, MAX_STEPS / 20, byLog) === 'yes';
    const verdict = isExplained
      ? 'yes'
      : search(operations, MAX_STEPS, (operation) => operation.ended ?? Number.MAX_SAFE_INTEGER);
    if (verdict === 'no')
      complaints.push({
        verdict,
        message: `no order of the ${operations.length} operations on ${key} explains their results`,
      });
    if (verdict === 'gave-up')
      complaints.push({
        verdict,
        message: `the search over ${operations.length} operations on ${key} was given up after ${MAX_STEPS} steps`,
      });
  }
  return complaints;
}

/** A key whose history is not linearizable (`no`), or for which the search ended without an answer (`gave-up`). */
export interface SearchComplaint {
  readonly verdict: 'no' | 'gave-up';
  readonly message: string;
}

/** Whether this order respects real time and explains every result. It takes one pass, so it has no limit. */
function isValidOrder(order: readonly Operation[]): boolean {
  let current: KeyState = null;
  let lastInvoked = Number.NEGATIVE_INFINITY;
  for (const operation of order) {
    if (operation.ended !== null && operation.ended <= lastInvoked) return false;
    lastInvoked = Math.max(lastInvoked, operation.invoked);
    const { state, r } = applyTo(current, operation);
    if (operation.outcome === 'ok' && operation.r !== r) return false;
    current = state;
  }
  return true;
}

function appliedIndexes({ lines }: History): ReadonlyMap<string, number> | null {
  const indexes = new Map<string, number>();
  for (const line of lines) if (line.t === 'applied') indexes.set(line.id, line.index);
  return indexes.size === 0 ? null : indexes;
}

/** Calls and returns in order of time; unknown operations return after everything. */
function linkMoments(operations: readonly Operation[]): Moment {
  const rows: { at: number; operation: number; isCall: boolean }[] = [];
  for (const [at, operation] of operations.entries()) {
    rows.push({ at: operation.invoked, operation: at, isCall: true });
    rows.push({ at: operation.ended ?? Number.MAX_SAFE_INTEGER, operation: at, isCall: false });
  }
  rows.sort((a, b) => a.at - b.at);
  const head: Moment = { operation: -1, isCall: false, previous: null, next: null, match: null };
  const calls = new Map<number, Moment>();
  let last = head;
  for (const { operation, isCall } of rows) {
    const moment: Moment = { operation, isCall, previous: last, next: null, match: null };
    last.next = moment;
    last = moment;
    if (isCall) calls.set(operation, moment);
    else (calls.get(operation) as Moment).match = moment;
  }
  return head;
}

interface Level {
  readonly candidates: readonly Moment[];
  next: number;
  readonly state: KeyState;
  taken: Moment | null;
}

/**
 * Searches depth first. The candidates at each level are the operations that began before the first unexplained answer.
 * `rank` selects which to try first, and affects only how fast an order is found.
 */
function search(
  operations: readonly Operation[],
  maxSteps: number,
  rank: (operation: Operation) => number,
): 'yes' | 'no' | 'gave-up' {
  const head = linkMoments(operations);
  const ranks = operations.map(rank);
  const seen = new Set<string>();
  const bits = new Uint32Array(Math.ceil(operations.length / 32));
  let known = operations.filter((operation) => operation.outcome === 'ok').length;
  const levels: Level[] = [{ candidates: candidatesAt(head, ranks), next: 0, state: null, taken: null }];
  for (let steps = 0; known > 0; steps += 1) {
    if (steps > maxSteps) return 'gave-up';
    const level = levels.at(-1);
    if (level === undefined) return 'no';
    if (level.taken !== null) {
      // This choice led to a dead end, so undo it.
      flip(bits, level.taken.operation);
      unlift(level.taken);
      if (operations[level.taken.operation]?.outcome === 'ok') known += 1;
      level.taken = null;
    }
    const candidate = level.candidates[level.next];
    level.next += 1;
    if (candidate === undefined) {
      levels.pop();
      continue;
    }
    const operation = operations[candidate.operation] as Operation;
    const { state, r } = applyTo(level.state, operation);
    if (operation.outcome === 'ok' && operation.r !== r) continue;
    flip(bits, candidate.operation);
    const key = `${bits.join(',')}|${state === null ? '-' : `+${state}`}`;
    if (seen.has(key)) {
      flip(bits, candidate.operation);
      continue;
    }
    seen.add(key);
    lift(candidate);
    level.taken = candidate;
    if (operation.outcome === 'ok') known -= 1;
    levels.push({ candidates: candidatesAt(head, ranks), next: 0, state, taken: null });
  }
  return 'yes';
}

function candidatesAt(head: Moment, ranks: readonly number[]): Moment[] {
  const candidates: Moment[] = [];
  for (let at = head.next; at?.isCall === true; at = at.next) candidates.push(at);
  return candidates.sort((a, b) => (ranks[a.operation] ?? 0) - (ranks[b.operation] ?? 0));
}

function flip(bits: Uint32Array, at: number): void {
  bits[at >>> 5] = ((bits[at >>> 5] as number) ^ (1 << (at & 31))) >>> 0;
}

function lift(call: Moment): void {
  const answer = call.match as Moment;
  for (const moment of [call, answer]) {
    if (moment.previous !== null) moment.previous.next = moment.next;
    if (moment.next !== null) moment.next.previous = moment.previous;
  }
}

function unlift(call: Moment): void {
  const answer = call.match as Moment;
  for (const moment of [answer, call]) {
    if (moment.previous !== null) moment.previous.next = moment;
    if (moment.next !== null) moment.next.previous = moment;
  }
}
