import type { Clock } from '../ports/clock.ts';
import type { Disk } from '../ports/disk.ts';
import type { KvStore } from '../ports/kv-store.ts';
import type { StateMachine } from '../ports/state-machine.ts';
import type { Transport } from '../ports/transport.ts';

/** Wraps a member's disk, network and clock. Only a practice cluster can supply decorators. */
export interface Decorators {
  transport(inner: Transport): Transport;
  /** `raft`: log and hard state; `state`: the state machine's own store. */
  kvStore(inner: KvStore, role: 'raft' | 'state'): KvStore;
  /** Snapshot files. */
  disk(inner: Disk): Disk;
  clock(inner: Clock): Clock;
  machine?(inner: StateMachine): StateMachine;
}

export const UNDECORATED: Decorators = {
  transport: (inner) => inner,
  kvStore: (inner) => inner,
  disk: (inner) => inner,
  clock: (inner) => inner,
};
