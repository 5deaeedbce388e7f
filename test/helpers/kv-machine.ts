import { KV } from '../../src/engine/raft/machines/kv/kv-program.ts';
import { TableMachine, type TableOptions } from '../../src/engine/raft/machines/table/table-machine.ts';
import type { KvStore } from '../../src/engine/raft/ports/kv-store.ts';

export type KvMachineOptions = TableOptions;

/** The key-value state machine. */
export class KvMachine extends TableMachine {
  constructor(store: KvStore, options: Partial<KvMachineOptions> = {}) {
    super(KV, store, options);
  }
}
