import type { KvRecord } from '../../native/kv-record.ts';
import type { Command, Lease } from '../../ports/state-machine.ts';

/** Read access to the table, with keys in byte order. */
export interface TableReader {
  get(key: Uint8Array): KvRecord | null;
  /** Yields the records whose keys begin with `prefix`, each with the position from which a range can continue. */
  range(prefix: Uint8Array, from?: Uint8Array | null): Iterable<readonly [place: Uint8Array, record: KvRecord]>;
}

/** Write access for one command. Watches receive all its changes together. */
export interface Table extends TableReader {
  put(key: Uint8Array, value: Uint8Array): void;
  delete(key: Uint8Array): void;
}

/**
 * The logic of a state machine whose state is a table. The table provides storage, snapshots, watches and client
 * sessions. A program must depend only on the command and the table, so that every member gets the same result. Invalid
 * input must return a result that says so, because an exception stops the member.
 */
export interface Program {
  readonly name: string;
  apply(command: Omit<Command, 'kind'>, table: Table): Uint8Array;
  query(request: Uint8Array, table: TableReader): Uint8Array;
  /** Describes the rows that expire unless they are written again, if there are any. */
  readonly leases?: {
    readonly prefix: Uint8Array;
    ttlMsOf(value: Uint8Array): number;
    expire(due: readonly Lease[]): Uint8Array;
  };
}
