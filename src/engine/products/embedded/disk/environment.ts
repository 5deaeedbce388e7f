import path from 'node:path';
import type { HardState } from '../../../raft/core/entry.ts';
import { META_KEY, TAIL_COPY_KEY } from '../../../raft/native/layout.ts';
import type { PageDamage, BadMeta } from '../../../raft/native/pages/page.ts';
import { hasMoved, openLmdb, type LmdbView, laterValues } from '../../../raft/native/pages/lmdb-file.ts';
import { decodeHardState, decodePosition } from '../../../raft/native/position-records.ts';
import { FileSource } from '../../../system/file-source.ts';
import type { PlacedTail } from './stored-records.ts';

const ATTEMPTS = 8;

/** An environment opened for reading, and which of its two views is read. */
export interface Environment {
  readonly source: FileSource;
  readonly name: string;
  /** The view that is read. Null if neither is usable. */
  readonly view: LmdbView | null;
  /** The newest view, if it is damaged and the previous one is read instead. */
  readonly forsaken: { readonly view: LmdbView; readonly damage: PageDamage } | null;
  /** The damage in the view that is read. Null if all pages of its databases are consistent. */
  readonly damage: PageDamage | null;
  /** Damage in the list of free pages, which loses no content. */
  readonly freeDamage: PageDamage | null;
  readonly badMetas: readonly BadMeta[];
}

/**
 * Opens an environment, runs `work` on it and closes it. If damage shows up and a running server has committed
 * meanwhile, pages may have been reused during the read, so the read is repeated.
 * @throws {UnreadableError} When the file cannot be opened.
 */
export function readEnvironment<T extends { readonly isDamaged: boolean }>(
  root: string,
  name: string,
  work: (environment: Environment) => T,
): T {
  for (let attempt = 1; ; attempt++) {
    using source = FileSource.open(path.join(root, name), name);
    const environment = openEnvironment(source, name);
    const result = work(environment);
    const isSuspicious =
      result.isDamaged ||
      environment.damage !== null ||
      environment.forsaken !== null ||
      environment.badMetas.length > 0;
    const newest = environment.forsaken?.view ?? environment.view;
    if (!isSuspicious || attempt === ATTEMPTS || newest === null || !hasMoved(newest)) return result;
  }
}

/** Chooses the newest view, or the previous one if only that is intact. The commit that it lacks is reported. */
export function openEnvironment(source: FileSource, name: string): Environment {
  const { views, badMetas } = openLmdb(source);
  const [newest = null, older = null] = views;
  const damage = newest?.contentDamage() ?? null;
  const isOlderTaken =
    newest !== null &&
    older !== null &&
    damage !== null &&
    older.meta.transaction > 0 &&
    older.contentDamage() === null;
  const view = isOlderTaken ? older : newest;
  return {
    source,
    name,
    view,
    forsaken: isOlderTaken ? { view: newest, damage } : null,
    damage: isOlderTaken ? null : damage,
    freeDamage: view?.freeDamage() ?? null,
    badMetas,
  };
}

/** The small records that can be found of the commit after a view. */
export interface LaterRecords {
  readonly tail: PlacedTail | null;
  readonly hardState: HardState | null;
  /** Whether any page of that commit is there. */
  readonly isThere: boolean;
}

/**
 * Searches for records of the commit after `view`, whose meta page is lost. They give an upper bound for the end of the
 * log. The file does not show whether that commit was ever finished.
 */
export function laterRecords(view: LmdbView): LaterRecords {
  let tail: PlacedTail | null = null;
  let hardState: HardState | null = null;
  let isThere = false;
  for (const { key, value, byteOffset } of laterValues(view)) {
    isThere = true;
    if (key.equals(META_KEY.tail) || key.equals(TAIL_COPY_KEY)) {
      const position = decodePosition('tail', value);
      if (position.ok) tail = { position: position.value, byteOffset };
    } else if (key.equals(META_KEY.hardState)) {
      const decoded = decodeHardState(value);
      if (decoded.ok) hardState = decoded.value;
    }
  }
  return { tail, hardState, isThere };
}
