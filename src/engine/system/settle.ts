import path from 'node:path';
import { RefusedError } from '../errors.ts';
import { removeTree, renameDurably, syncPath } from './durable.ts';
import type { FileOps } from './file-ops.ts';
import { isNotData } from './not-data.ts';

/** Whole and checked, and on its way into the place. */
const READY = 'ready';
/**
 * A server takes a directory for its own by these names: they come last, in this order. Until then it finds what it
 * finds in an empty one. etcd with a log beside its data begins anew on data without a log, so the log comes first.
 */
const DECISIVE = ['wal', 'snap', 'data', 'member', 'raft'];
/** So do programs whose log is not in a directory of its own: they would begin it without its snapshots. */
const LOG_FILE = /^(?!vault\.db$|wal-meta\.db$).*\.(?:db|wal)$/;

/**
 * What stands where a directory is to be made: nothing, an empty directory (a mount point perhaps), or something that
 * is in the way.
 */
type Standing = 'absent' | 'empty' | 'taken';

/** @param suffix Of the place where it is built: what a run that was killed left there does not count. */
export function standingOf(ops: FileOps, target: string, suffix: string): Standing {
  const facts = ops.facts(target);
  if (facts === null) return 'absent';
  return facts.kind === 'directory' && namesIn(ops, target, suffix).length === 0 ? 'empty' : 'taken';
}

/** Names in a directory, without those that do not make it used. */
export function namesIn(ops: FileOps, target: string, suffix: string): string[] {
  const own = path.basename(homeInside(target, suffix));
  return ops.list(target).filter((name) => !isNotData(name) && name !== own);
}

/**
 * Where a directory is built before it gets its place, always on the filesystem of the place: beside it, or inside of
 * it where it is there already, since a mount point cannot be renamed over.
 */
export function homeFor(ops: FileOps, target: string, suffix: string): string {
  return ops.facts(target) === null ? homeBeside(target, suffix) : homeInside(target, suffix);
}

/** Both places where a run that was killed may have left something. */
export function homesOf(target: string, suffix: string): [beside: string, inside: string] {
  return [homeBeside(target, suffix), homeInside(target, suffix)];
}

function homeBeside(target: string, suffix: string): string {
  return path.join(path.dirname(target), `.${path.basename(target)}${suffix}`);
}

function homeInside(target: string, suffix: string): string {
  return path.join(target, `.new${suffix}`);
}

/** What a killed `settle` has not moved yet, to be settled again; null for nothing. */
export function waitingIn(ops: FileOps, home: string): string | null {
  const ready = path.join(home, READY);
  return ops.facts(ready) !== null && ops.list(ready).length > 0 ? ready : null;
}

/**
 * Gives a directory that is whole, durable and checked its place: in one step where nothing is there; else name by
 * name, so that a server never finds a part that it would start from, and `resume` can finish it.
 * @param home Where it was built, as `homeFor` says.
 * @throws {RefusedError} `not-empty` when something else has taken the place of a part: nothing is moved then.
 */
export function settle(ops: FileOps, home: string, built: string, target: string): void {
  if (path.dirname(home) !== target) return renameDurably(ops, built, target);
  const ready = path.join(home, READY);
  if (built !== ready) renameDurably(ops, built, ready);
  moveAll(ops, ready, target);
}

/**
 * Finishes what a killed `settle` had begun to move, or removes what is not needed any more.
 * @returns Whether the directory got its last parts just now.
 * @throws {RefusedError} `not-empty` when something else has taken the place of a part: nothing is overwritten.
 */
export function resume(ops: FileOps, home: string, target: string, suffix: string): boolean {
  const waiting = path.dirname(home) === target ? waitingIn(ops, home) : null;
  const isBegun = waiting !== null && namesIn(ops, target, suffix).length > 0;
  if (isBegun) moveAll(ops, waiting, target);
  removeTree(ops, home);
  syncPath(ops, path.dirname(home));
  return isBegun;
}

function moveAll(ops: FileOps, from: string, target: string): void {
  const rank = (name: string): number => (LOG_FILE.test(name) ? DECISIVE.length : DECISIVE.indexOf(name));
  const names = ops.list(from).sort((a, b) => rank(a) - rank(b));
  const taken = names.map((name) => path.join(target, name)).find((place) => ops.facts(place) !== null);
  if (taken !== undefined)
    throw new RefusedError(
      'not-empty',
      `${taken} has appeared before ${target} was whole: nothing is ever overwritten`,
      'Stop what made it, a server perhaps, and move that away; then run this again: it finishes what was begun',
    );
  for (const name of names) renameDurably(ops, path.join(from, name), path.join(target, name));
}
