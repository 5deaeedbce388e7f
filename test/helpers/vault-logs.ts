// Cuts the whole log of a Vault or OpenBao into a snapshot and the entries after it, at any entry.
import fs from 'node:fs';
import path from 'node:path';
import type { ReplayedLog } from '../../src/engine/disk/replay.ts';
import { readBolt } from '../../src/engine/formats/bbolt/file.ts';
import { bytesField } from '../../src/engine/formats/protobuf-writer.ts';
import type { LogEntry } from '../../src/engine/model/reading.ts';
import type { SnapshotFileReport } from '../../src/engine/model/snapshot-file.ts';
import { raftBoltdbReader } from '../../src/engine/products/hashicorp/disk/raft-boltdb/reader.ts';
import { listWrites } from '../../src/engine/products/hashicorp/disk/vault-operations.ts';
import { VaultCommands } from '../../src/engine/products/hashicorp/disk/vault-replay.ts';
import { TransactionJudge } from '../../src/engine/products/hashicorp/disk/vault-transactions.ts';
import { hashicorpRecipe } from '../../src/engine/products/hashicorp/recover/restore.ts';

export class WholeLog {
  readonly entries: LogEntry[] = [];
  /** The transactions that took no effect. */
  readonly rejected: number[] = [];

  constructor(dataDir: string) {
    const [commands, judge] = [new VaultCommands(), new TransactionJudge()];
    for (const record of raftBoltdbReader.read(dataDir, {}).records()) {
      if (record.type !== 'entry') continue;
      const entry = { ...record, data: Buffer.from(record.data) };
      this.entries.push(entry);
      if (judge.apply(entry.index, commands.read(entry)!) === 'rejected') this.rejected.push(entry.index);
    }
  }

  /** What the cluster held after an entry, in the order of vault.db. */
  stateAt(index: number): Map<string, Buffer> {
    const commands = new VaultCommands();
    const state = new Map<string, Buffer>();
    for (const entry of this.entries.slice(0, index))
      for (const { key, value } of this.rejected.includes(entry.index) ? [] : listWrites(commands.read(entry)!))
        if (value === null) state.delete(key);
        else state.set(key, value);
    return new Map([...state].sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  /** The state.bin of a snapshot that ends with this entry. */
  snapshotAt(index: number): Buffer {
    const records = [...this.stateAt(index)].map(([key, value]) => {
      const record = Buffer.concat([bytesField(1, Buffer.from(key, 'latin1')), bytesField(2, value)]);
      // A record begins with its length, as a field does after its tag.
      return bytesField(1, record).subarray(1);
    });
    return Buffer.concat(records);
  }

  between(after: number, to = this.entries.length): ReplayedLog {
    return { last: this.entries[to - 1]!, entries: () => this.entries.slice(after, to) };
  }

  /** Restores a snapshot at `after` with the given log, and returns the checks of the result that have failed. */
  async restore(after: number, log: ReplayedLog | undefined, into: string) {
    const from = `${into}.snapshot`;
    fs.mkdirSync(from);
    fs.writeFileSync(path.join(from, 'state.bin'), this.snapshotAt(after));
    const { term } = this.entries[after - 1]!;
    const report = { format: 'vault-archive', index: after, term, parts: [{}] } as SnapshotFileReport;
    const server = { name: undefined, id: 'bao-1', addresses: ['127.0.0.1:8201'], bumpRevision: null };
    const request = { ...server, file: from, log, into, overrides: [], now: new Date(), act: true };
    const recipe = hashicorpRecipe(report, request, from)!;
    return recipe.check(into, await recipe.build(into)).filter(({ ok }) => ok !== true);
  }
}

export function readStored(dataDir: string): Map<string, Buffer> {
  return readBolt(path.join(dataDir, 'vault.db'), 'vault.db', (bolt) => {
    const items = bolt.bucket('data')?.items() ?? [];
    return new Map(Array.from(items, ({ key, value }) => [Buffer.from(key).toString('latin1'), Buffer.from(value)]));
  });
}
