/** The position of a command. It is the same on every member, and is the only clock that a machine may read. */
export interface CommandPlace {
  /** The index of its log entry, which is higher than that of every earlier command. */
  readonly index: number;
  /** The leader's wall clock when it took the command, in milliseconds. It may go back when the leader changes. */
  readonly timeMs: number;
}

/**
 * A state machine that a service implements, with its state in memory. All members apply the same commands in the same
 * order, so results and state must depend only on the commands, and not on clocks, random numbers, files or the
 * network. An invalid command must return a result that says so, because an exception stops the member.
 */
export interface Machine {
  /** The name is stored with the data, which can then be opened only with this machine. */
  readonly name: string;
  /** Applies a command, and returns the result for its client. */
  apply(command: Uint8Array, place: CommandPlace): Uint8Array;
  /** Answers from the present state, and changes nothing. */
  query(request: Uint8Array): Uint8Array;
  /** The whole state at this moment. */
  snapshot(): Uint8Array;
  /** Replaces the whole state with a result of `snapshot`, which may come from another member or an older version. */
  restore(snapshot: Uint8Array): void;
}

/** A machine whose state is too large to copy. It writes and reads its snapshots as streams. */
export interface StreamMachine extends Pick<Machine, 'name' | 'apply' | 'query'> {
  /**
   * Fixes the state of this moment, and returns it as a stream. Commands are applied while the stream is read, and must
   * not show in it. Only one stream is open at a time, and none during a restore.
   */
  snapshotStream(): SnapshotStream;
  /**
   * Replaces the whole state, and reads `source` to its end. No other method is called meanwhile, so the old state can
   * be dropped first. If the source fails, this may be called again with an older snapshot.
   */
  restoreStream(source: SnapshotSource): Promise<void>;
}

export type AnyMachine = Machine | StreamMachine;

export interface SnapshotStream {
  /** Pieces of any size, from a generator or a `Readable`, for example. Each is copied before the next is requested. */
  readonly chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
  /** Called exactly once, even if `chunks` was read only in part or not at all. It is not awaited. */
  close?(): void;
}

/** The bytes of a snapshot, which the machine may keep. Iterating gives other pieces than those that were written. */
export interface SnapshotSource extends AsyncIterable<Uint8Array> {
  /** Reads exactly `length` bytes. @throws {RangeError} When the snapshot ends before that. */
  read(length: number): Promise<Uint8Array>;
  /** Whether any bytes are left. */
  hasMore(): Promise<boolean>;
}
