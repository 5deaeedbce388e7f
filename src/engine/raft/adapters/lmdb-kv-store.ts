import fs from 'node:fs';
import { statfs } from 'node:fs/promises';
import type { Database, RangeOptions, RootDatabase, Transaction } from 'lmdb';
import { asBuffer, pooledCopy } from '../../model/bytes.ts';
import { StorageDamagedError, StorageFailedError } from '../ports/damage.ts';
import type { KvOperation, KvRange, KvReader, KvStore, KvView } from '../ports/kv-store.ts';
import { pathExists } from '../../system/permission.ts';

type Table = Database<Uint8Array, Uint8Array>;

/** Longest key, in bytes: what a page of 4,096 bytes allows. */
const MAX_KEY_BYTES = 1978;

const PAGE_BYTES = 4096;
const MAX_DATABASES = 512;
/** With less free space than this, an I/O error is treated as a full disk, since LMDB reports a short write as EIO. */
const FULL_BELOW_BYTES = 1024 * 1024;

/** The smallest possible key, since keys are not empty. The binding's default start would skip it. */
const LEAST_KEY = Buffer.of(0);

const BINARY = { encoding: 'binary', keyEncoding: 'binary', cache: false } as const;

/**
 * With `binary`, the library allocates a buffer for every value. A decoder gets its reused buffer instead, in which only
 * `length` marks the end of the value.
 */
const POOLED = {
  encode: asBuffer,
  decode: ({ buffer, byteOffset, length }: Uint8Array) => {
    const value = new Uint8Array(buffer, byteOffset, length);
    return isLending ? value : pooledCopy(value);
  },
};

/** Set while one row of a borrowed range is read. The library has no way to pass an option to a decoder. */
let isLending = false;

const ENVIRONMENT = {
  // If this is on, a failed flush rejects the promise but keeps the write.
  overlappingSync: false,
  // If this is on, a failed commit also rejects a promise that no caller holds, which ends the process.
  eventTurnBatching: false,
  noSubdir: false,
  maxDbs: MAX_DATABASES,
  pageSize: PAGE_BYTES,
} as const;

/**
 * An LMDB environment as a `KvStore`. A transaction is one LMDB transaction over all its sub-databases, written and
 * fsynced by LMDB's own thread: the event loop goes on meanwhile. A sub-database is created by a commit of its own just
 * before its first put; it does not count before that.
 */
export class LmdbKvStore implements KvStore {
  readonly #path: string;
  readonly #root: RootDatabase<Buffer, Uint8Array>;
  readonly #tables = new Map<string, Table>();
  readonly #newest = this.#reader(undefined, this.#tables);
  #queue: Promise<void> = Promise.resolve();
  #failure: Error | null = null;
  #views = 0;
  #isChanging = false;
  #held: { transaction: Transaction } | undefined;
  #closing: Promise<void> | null = null;

  private constructor(path: string, root: RootDatabase<Buffer, Uint8Array>) {
    this.#path = path;
    this.#root = root;
    for (const key of root.getKeys()) {
      // LMDB's binding ends names with a zero byte.
      const name = Buffer.from(key).toString('utf8').replace(/\0$/, '');
      this.#tables.set(name, this.#openTable(name));
    }
  }

  /**
   * Opens the environment in directory `path`, or makes one. Only for a directory that this process owns: the native
   * library may end the process on a damaged file.
   * @throws {StorageDamagedError} `store-unreadable`.
   */
  static async open(path: string): Promise<LmdbKvStore> {
    const { open } = await import('lmdb');
    checkRights(path);
    try {
      return new LmdbKvStore(path, open<Buffer, Uint8Array>(path, { ...BINARY, ...ENVIRONMENT }));
    } catch (error) {
      throw unreadable(path, error);
    }
  }

  transact(operations: readonly KvOperation[]): Promise<void> {
    const done = this.#queue.then(async () => {
      if (this.#failure !== null) throw this.#failure;
      try {
        this.#beginChange();
        await this.#commit(operations);
        this.#isChanging = false;
      } catch (error) {
        this.#failure = error instanceof RangeError ? error : await this.#failed(error);
        throw this.#failure;
      }
    });
    this.#queue = done.catch(() => undefined);
    return done;
  }

  get(database: string, key: Uint8Array): Uint8Array | undefined {
    return this.#newest.get(database, key);
  }

  range(database: string, range?: KvRange): Iterable<readonly [Uint8Array, Uint8Array]> {
    return this.#newest.range(database, range);
  }

  databases(): string[] {
    return this.#newest.databases();
  }

  view(): KvView {
    const transaction = this.#root.useReadTransaction();
    const reader = this.#reader(transaction, new Map(this.#tables));
    this.#views++;
    let isOpen = true;
    return {
      ...reader,
      release: () => {
        if (!isOpen) return;
        isOpen = false;
        this.#views--;
        transaction.done();
      },
    };
  }

  /** May be called twice. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#queue;
    this.#failure ??= new StorageFailedError('io', `${this.#path} is closed`);
    this.#beginChange();
    await this.#root.close();
  }

  /**
   * One read transaction serves all reads from one commit to the next. Left to itself, the library begins one in every
   * turn that reads, and wakes the process with a timer to end it. This relies on there being no other writer.
   */
  #holdRead(): { transaction: Transaction } | undefined {
    return this.#isChanging ? undefined : (this.#held ??= { transaction: this.#root.useReadTransaction() });
  }

  #beginChange(): void {
    this.#isChanging = true;
    this.#held?.transaction.done();
    this.#held = undefined;
  }

  async #commit(operations: readonly KvOperation[]): Promise<void> {
    for (const operation of operations) {
      if (operation.kind !== 'drop' && (operation.key.length === 0 || operation.key.length > MAX_KEY_BYTES))
        throw new RangeError(`key of ${operation.key.length} bytes, limit ${MAX_KEY_BYTES}`);
      if (operation.kind === 'put' && !this.#tables.has(operation.database))
        await this.#createTable(operation.database);
    }
    const gone = this.#droppedForGood(operations);
    // Most changes of a batch share one promise.
    const writes = new Set<Promise<unknown>>();
    writes.add(
      this.#root.batch(() => {
        for (const operation of operations) {
          const table = this.#tables.get(operation.database);
          if (table === undefined) continue;
          if (operation.kind === 'put') writes.add(table.put(operation.key, operation.value));
          else if (operation.kind === 'remove') writes.add(table.remove(operation.key));
          else writes.add(table.clearAsync());
        }
        for (const database of gone) {
          const table = this.#tables.get(database);
          if (table !== undefined) writes.add(table.drop());
        }
      }),
    );
    // All promises of a failed commit reject, so all are awaited and one error is thrown.
    const failed = (await Promise.allSettled(writes)).find((answer) => answer.status === 'rejected');
    if (failed?.status === 'rejected') throw failed.reason;
    for (const database of gone) this.#tables.delete(database);
  }

  /**
   * The databases that were dropped and not written again. While a view is open they stay empty, to keep its handles
   * valid.
   */
  #droppedForGood(operations: readonly KvOperation[]): ReadonlySet<string> {
    const gone = new Set<string>();
    for (const operation of operations) {
      if (operation.kind === 'drop') gone.add(operation.database);
      else if (operation.kind === 'put') gone.delete(operation.database);
    }
    return this.#views === 0 ? gone : new Set();
  }

  /**
   * Uses a transaction on LMDB's thread. A synchronous one would block the event loop, and heartbeats, during the
   * fsync.
   */
  async #createTable(name: string): Promise<void> {
    const table = await this.#root.transaction(() => {
      this.#root.resetReadTxn(); // opening ends the current read transaction, which may be that of a view
      return this.#openTable(name);
    });
    this.#tables.set(name, table);
  }

  #openTable(name: string): Table {
    const options = { ...BINARY, encoder: POOLED };
    return this.#root.openDB<Uint8Array, Uint8Array>(name, options);
  }

  #reader(transaction: Transaction | undefined, tables: ReadonlyMap<string, Table>): KvReader {
    const within = transaction === undefined ? {} : { transaction };
    const guarded = <T>(read: () => T): T => {
      try {
        return read();
      } catch (error) {
        throw unreadable(this.#path, error);
      }
    };
    return {
      get: (database, key) =>
        guarded(() => {
          const table = key.length === 0 || key.length > MAX_KEY_BYTES ? undefined : tables.get(database);
          return table?.get(key, transaction === undefined ? this.#holdRead() : within);
        }),
      range: (database, range = {}) =>
        readRows(tables.get(database), { ...rangeOptions(range), ...within }, range.isBorrowed === true, this.#path),
      databases: () =>
        guarded(() =>
          [...tables]
            .filter(([, table]) => !isEmpty(table, within))
            .map(([name]) => name)
            .sort(),
        ),
    };
  }

  async #failed(error: unknown): Promise<Error> {
    const cause = await commitError(error);
    const isFull =
      /MDB_MAP_FULL|ENOSPC|No space left/.test(cause.message) ||
      cause.code === 28 ||
      cause.code === 122 ||
      (await this.#isDiskFull());
    return new StorageFailedError(isFull ? 'full' : 'io', `commit to ${this.#path} failed: ${cause.message}`, {
      cause,
    });
  }

  async #isDiskFull(): Promise<boolean> {
    try {
      const { bavail, bsize } = await statfs(this.#path);
      return bavail * bsize < FULL_BELOW_BYTES;
    } catch {
      return false; // The commit's own error counts, not this one.
    }
  }
}

function* readRows(
  table: Table | undefined,
  options: RangeOptions,
  isBorrowed: boolean,
  path: string,
): Generator<readonly [Uint8Array, Uint8Array]> {
  if (table === undefined) return;
  const rows = table.getRange(options)[Symbol.iterator]();
  try {
    for (;;) {
      isLending = isBorrowed;
      const row = step(rows, path);
      if (row === null) return;
      yield row;
    }
  } finally {
    rows.return?.();
  }
}

function step(
  rows: Iterator<{ key: Uint8Array; value: Uint8Array }>,
  path: string,
): readonly [Uint8Array, Uint8Array] | null {
  try {
    const next = rows.next();
    return next.done === true ? null : [pooledCopy(next.value.key), next.value.value];
  } catch (error) {
    throw unreadable(path, error);
  } finally {
    isLending = false;
  }
}

/** LMDB walks down from `start`, which it includes, to `end`, which it leaves out; ours is always `[from, until)`. */
function rangeOptions({ from, until, reverse, limit }: KvRange): RangeOptions {
  const options: RangeOptions = limit === undefined ? {} : { limit };
  if (reverse !== true) {
    if (from !== undefined) options.start = asBuffer(from);
    if (until !== undefined) options.end = asBuffer(until);
    return options;
  }
  options.reverse = true;
  if (until !== undefined) Object.assign(options, { start: asBuffer(until), exclusiveStart: true });
  Object.assign(options, { end: from === undefined ? LEAST_KEY : asBuffer(from), inclusiveEnd: true });
  return options;
}

function isEmpty(table: Table, within: RangeOptions): boolean {
  for (const _ of table.getKeys({ limit: 1, ...within })) return false;
  return true;
}

/** Returns the error from LMDB's thread, which a rejected commit carries as a promise. */
async function commitError(error: unknown): Promise<Error & { code?: unknown }> {
  if (error instanceof Error && 'commitError' in error) {
    try {
      await error.commitError;
    } catch (inner) {
      if (inner instanceof Error) return inner;
    }
  }
  return error instanceof Error ? error : new Error(String(error));
}

/** LMDB reports a missing right with a bare number and without the file, and that must not be taken for damage. */
function checkRights(directory: string): void {
  const check = (file: string, mode: number): void => void (pathExists(file) && fs.accessSync(file, mode));
  const { R_OK, W_OK } = fs.constants;
  const files = ['data.mdb', 'lock.mdb'].map((name) => `${directory}/${name}`);
  for (const file of files) check(file, R_OK | W_OK);
  if (!files.every(pathExists)) check(directory, W_OK);
}

function unreadable(path: string, error: unknown): StorageDamagedError {
  return new StorageDamagedError('store-unreadable', path, error instanceof Error ? error.message : String(error), {
    cause: error,
  });
}
