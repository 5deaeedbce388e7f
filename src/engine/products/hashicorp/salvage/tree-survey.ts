// Judges the leaves of one transaction of vault.db. A page that has the right shape can still be the wrong one: a lost
// write leaves an older version in its place, and the pages of an older transaction may have been used again.
import type { PageSet } from '../../../formats/bbolt/bytes.ts';
import { LeafCells } from '../../../formats/bbolt/page.ts';
import type { BoltRemains, SoundLeaf, TreePiece } from '../../../formats/bbolt/remains.ts';
import type { TreeRoot } from '../../../formats/bbolt/walk.ts';
import type { LogIndex } from '../../../model/raft.ts';
import type { VaultRoot } from '../disk/vault-roots.ts';
import { END, type Span, spanOfKey } from './key-spans.ts';
import { type CopyFacts, keyAt } from './leaf-facts.ts';
import type { LoggedWrite, LoggedWrites } from './logged-writes.ts';

/** bbolt splits a leaf where it is half full, but leaves at least two rows in each part (node.go `splitIndex`). */
const ROWS_AFTER_SPLIT = 2;

/** A leaf or a hole of a tree. */
export interface Piece extends Span {
  /** Null if there is no page to read. */
  readonly page: TreeRoot | null;
  readonly parents: readonly number[];
  /**
   * - `sound`: nothing speaks against it.
   * - `suspect`: it may be another version than its parent means.
   * - `stale`: it differs from the log.
   * - `torn`: it is made of two versions.
   * - `misplaced`: its place holds a leaf with other keys.
   * - `lost`: its place holds nothing that can be used.
   */
  state: 'sound' | 'suspect' | 'stale' | 'torn' | 'misplaced' | 'lost';
  /** As in `LeafFacts`. */
  readonly date: LogIndex;
}

export interface TreeSurvey {
  readonly pieces: Piece[];
  /** The single keys in sound leaves whose values are partly zeros. */
  readonly zeroed: Span[];
  /** The number of branches above a leaf. */
  readonly depth: number;
  /** Whether a branch may be an older version, and the log lacks the entry that would show it. */
  readonly mayBeOld: boolean;
}

export interface TreeRequest {
  readonly remains: BoltRemains;
  readonly root: VaultRoot;
  readonly logged: LoggedWrites;
  readonly facts: CopyFacts;
  /** Writes after this entry may have used the pages of the tree again. Null if it is the newest of its file. */
  readonly reusedAfter: LogIndex | null;
  readonly reached: PageSet;
  readonly onPage: () => void;
}

export function surveyTree(request: TreeRequest): TreeSurvey {
  const pieces: Piece[] = [];
  const zeroed: Span[] = [];
  const misleading = new Set<number>();
  for (const piece of request.remains.walk(request.root.data, request.reached)) {
    const span = { from: pieces.at(-1)?.to ?? '', to: piece.upper?.toString('latin1') ?? END };
    const { state, date } = piece.kind === 'leaf' ? judgeLeaf(piece, span, request, zeroed) : judgeHole(piece);
    const page = piece.kind === 'leaf' ? piece.page.id || piece.page : findHole(piece, state, request.remains);
    pieces.push({ from: span.from, to: span.to, page, parents: piece.parents, state, date });
    const parent = piece.parents.at(-1);
    if (piece.kind === 'hole' && piece.isWritten && state !== 'torn' && parent !== undefined) misleading.add(parent);
    request.onPage();
  }
  const depth = findUsualDepth(pieces);
  for (const piece of pieces) if (piece.state === 'sound' && piece.parents.length !== depth) piece.state = 'suspect';
  suspectOldBranches(pieces);
  const mayBeOld = suspectMisleadingBranches(pieces, misleading, request);
  return { pieces, zeroed, depth, mayBeOld };
}

/**
 * If a branch leads to the wrong page, either of them may have lost a write. Only the log tells which. Returns true if
 * it cannot, in which case the other leaves of that branch are suspect.
 */
function suspectMisleadingBranches(
  pieces: readonly Piece[],
  misleading: ReadonlySet<number>,
  { root, logged }: TreeRequest,
): boolean {
  const applied = root.applied.index;
  if (misleading.size === 0 || logged.isUnbroken(applied - 1, applied)) return false;
  for (const piece of pieces)
    if (piece.state === 'sound' && piece.parents.some((id) => misleading.has(id))) piece.state = 'suspect';
  return true;
}

function judgeHole({ torn }: TreePiece & { kind: 'hole' }): Pick<Piece, 'state' | 'date'> {
  if (torn === null) return { state: 'lost', date: 0 };
  return { state: new LeafCells().fill(torn) ? 'misplaced' : 'torn', date: 0 };
}

/** A misplaced leaf is read with the loose ones. */
function findHole(
  { error }: TreePiece & { kind: 'hole' },
  state: Piece['state'],
  { pageSize }: BoltRemains,
): number | null {
  return state === 'misplaced' || error.byteOffset === 0 ? null : Math.floor(error.byteOffset / pageSize);
}

function judgeLeaf(leaf: SoundLeaf, span: Span, request: TreeRequest, zeroed: Span[]): Pick<Piece, 'state' | 'date'> {
  const { date, differences, isTorn, ...facts } = request.facts.readLeaf(leaf, span, request.root.applied.index);
  if (isTorn) return { state: 'torn', date };
  if (differences > 0) return { state: 'stale', date };
  zeroed.push(...facts.zeroed.map(spanOfKey));
  // Vault's storage is never empty once it has applied an entry.
  const isSuspect = leaf.cells.count === 0 || mayBeReused(leaf, span, date, request);
  return { state: isSuspect ? 'suspect' : 'sound', date };
}

/** A later version of a leaf has the same first key. If the leaf has been split, that version lacks the last keys. */
function mayBeReused(leaf: SoundLeaf, { to }: Span, date: LogIndex, request: TreeRequest): boolean {
  const { reusedAfter, logged, remains } = request;
  if (reusedAfter === null) return false;
  if (date > reusedAfter) return true;
  const { count, ends } = leaf.cells;
  if (count > ROWS_AFTER_SPLIT && (ends[count - 1] ?? 0) > remains.pageSize / 2) return false;
  const beyond = logged.keysIn(spanOfKey(keyAt(leaf, count - 1)).to, to);
  return beyond.some((key) => isPutAfter(logged.writes.get(key) ?? null, reusedAfter));
}

function isPutAfter(last: LoggedWrite | null, index: LogIndex): boolean {
  for (let write = last; write !== null && write.index > index; write = write.earlier)
    if (write.crc !== null) return true;
  return false;
}

/** All leaves of a tree are equally deep, so any other has taken the place of a branch, or the reverse. */
function findUsualDepth(pieces: readonly Piece[]): number {
  const counts: number[] = [];
  for (const { state, parents } of pieces)
    if (state !== 'lost' && state !== 'misplaced') counts[parents.length] = (counts[parents.length] ?? 0) + 1;
  return counts.length === 0 ? Infinity : counts.indexOf(Math.max(...Object.values(counts)));
}

/**
 * An older version of a branch leads to older leaves, and the log exposes only those that it has changed. So a branch
 * with such leaves is believed only if more of its leaves hold what the log has written.
 */
function suspectOldBranches(pieces: readonly Piece[]): void {
  const branches = new Map<number, { dated: number; stale: number; misplaced: number }>();
  for (const { state, date, parents } of pieces) {
    const kind = state === 'stale' || state === 'misplaced' ? state : state === 'sound' && date > 0 ? 'dated' : null;
    if (kind === null) continue;
    for (const id of parents) {
      const counts = branches.get(id) ?? { dated: 0, stale: 0, misplaced: 0 };
      counts[kind]++;
      branches.set(id, counts);
    }
  }
  // One misplaced leaf is better explained by the loss of that leaf.
  const isOld = (id: number): boolean => {
    const { dated = 0, stale = 0, misplaced = 0 } = branches.get(id) ?? {};
    return (stale > 0 || misplaced > 1) && stale + misplaced >= dated;
  };
  for (const piece of pieces) if (piece.state === 'sound' && piece.parents.some(isOld)) piece.state = 'suspect';
}
