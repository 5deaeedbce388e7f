export interface KvPut {
  readonly kind: 'put';
  readonly database: string;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** One change in a transaction. Keys sort as bytes, and a database is created by its first put. */
export type KvOperation =
  | KvPut
  | { readonly kind: 'remove'; readonly database: string; readonly key: Uint8Array }
  /** Removes a whole database, cheaply. */
  | { readonly kind: 'drop'; readonly database: string };

/** Keys in `[from, until)`; both ends optional. */
export interface KvRange {
  readonly from?: Uint8Array;
  readonly until?: Uint8Array;
  /** From the greatest key down. */
  readonly reverse?: boolean;
  readonly limit?: number;
  /** Set if each value is used up before the store is read again, so that it need not be a copy. */
  readonly isBorrowed?: boolean;
}

/** A consistent view for reading. Values are copies and may be kept, unless their range is borrowed. */
export interface KvReader {
  get(database: string, key: Uint8Array): Uint8Array | undefined;
  range(database: string, range?: KvRange): Iterable<readonly [key: Uint8Array, value: Uint8Array]>;
  /** Names of the databases, sorted. */
  databases(): string[];
}

/** A view that stays as it was until released, while writes go on. */
export interface KvView extends KvReader {
  release(): void;
}

/** An ordered key-value environment with transactions over several databases: what the log and `kv` are stored in. */
export interface KvStore extends KvReader {
  /**
   * Applies the operations atomically and in the order of calls. They are durable when the promise resolves. After a
   * rejection the state of the disk is unknown, so the caller must end the process and never retry.
   */
  transact(operations: readonly KvOperation[]): Promise<void>;
  view(): KvView;
  close(): Promise<void>;
}
