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
