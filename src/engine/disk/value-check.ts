// Databases have no checksums for their values, but a log holds the recent ones a second time. A product compares the two
// in a partial copy of a member, and fetches no more of the database than the log describes.
import type { Key } from './keys.ts';

const [FIRST_BATCH, MAX_BATCH] = [16, 4096];

/** The way to the parts of a partial copy that are still on their host. */
export interface CheckLink {
  /** The part of its allowance that the check has used. It stops at 1. Without a limit, this stays 0. */
  readonly spent: number;
  /** How much to ask for at a time. */
  readonly pieceBytes: number;
  /** Fetches what has been asked for. */
  fetch(): Promise<void>;
  /** Runs independent readers until each has had what it needs. @throws What a reader throws for any other reason. */
  readEach<T>(readers: readonly (() => T)[]): Promise<T[]>;
}

/** Gives a key the value that it should have, if nobody has written it since. */
export interface ValueRepair {
  readonly key: Key;
  /** The revision of what the damaged data holds, or 0 if that lacks the key. */
  readonly revision: number;
  /** Null if the key should not exist. */
  readonly value: Uint8Array | null;
}

export interface ValueComparison {
  /** The entries whose writes were compared. Null if there were none. */
  readonly entries: { readonly from: number; readonly to: number } | null;
  /** What is wrong, as a clause that names no key. Null if nothing is. */
  readonly damage: string | null;
  /** The keys that do not hold what the log wrote. Damage may have none. */
  readonly keys: readonly Key[];
  /** Why a part of the log could not be used, as a clause. */
  readonly doubt: string | null;
  /** Null unless the true values are certain, and a client can write them. It may fetch all of the database. */
  readonly findRepairs: (() => Promise<ValueRepair[]>) | null;
}

export const NOTHING_COMPARED: ValueComparison = {
  entries: null,
  damage: null,
  keys: [],
  doubt: null,
  findRepairs: null,
};

/** @throws {CorruptDataError} If a page that it needs is damaged. */
export type CompareValues = (directory: string, link: CheckLink) => Promise<ValueComparison>;

/** How the data of a product is checked if only parts of it have been fetched. */
export interface ValueCheck {
  /** A sentence about what stays unchecked, however much is fetched. */
  readonly limits: string;
  /** Whether the server's start checks all that the comparison does, so that none follows it. */
  readonly isDoneByStart: boolean;
  load(): Promise<CompareValues>;
}

export async function readOne<T>(link: CheckLink, reader: () => T): Promise<T> {
  return (await link.readEach([reader]))[0] as T;
}

/** Runs readers in their order, in growing batches, for a share of the allowance. Returns the results of those that ran. */
export async function readWhileAllowed<T>(link: CheckLink, share: number, readers: readonly (() => T)[]): Promise<T[]> {
  const results: T[] = [];
  const limit = link.spent + share;
  for (let count = FIRST_BATCH; results.length < readers.length && link.spent < limit;) {
    const before = link.spent;
    results.push(...(await link.readEach(readers.slice(results.length, results.length + count))));
    const affordable = (count * (limit - link.spent)) / Math.max(link.spent - before, 1e-6);
    count = Math.ceil(Math.min(MAX_BATCH, 8 * count, Math.max(FIRST_BATCH, affordable)));
  }
  return results;
}
