import { createHash } from 'node:crypto';
import { ByteBuilder, ByteCursor } from '../../native/byte-cursor.ts';
import { compareBytes, decodeRecord, encodeRecord, type KvRecord } from '../../native/kv-record.ts';
import { KvStateHash } from '../../native/kv-state-hash.ts';
import { StorageDamagedError } from '../../ports/damage.ts';
import { CallError } from '../../ports/node-api.ts';
import type { SessionAnswer, SessionCall, Command, StateMachine, StateView } from '../../ports/state-machine.ts';
import { SessionTable, type SessionRows } from '../table/session-table.ts';
import type { Machine } from './machine.ts';

const VERSION = 1;
const PIECE_BYTES = 256 * 1024;
const NO_STATE = '0'.repeat(64);

/**
 * Runs a service's own machine. Its state is in memory, so a start restores the newest snapshot and applies the entries
 * after it. The digest covers all results so far, so members with different digests have given different answers.
 */
export class MemoryMachine implements StateMachine {
  readonly name: string;
  private rows = new MemoryRows();
  private sessions = new SessionTable(this.rows, KvStateHash.empty());
  private applied = 0;
  private digest = NO_STATE;

  constructor(private readonly machine: Machine) {
    this.name = machine.name;
  }

  open(): Promise<{ readonly appliedIndex: number }> {
    return Promise.resolve({ appliedIndex: this.applied });
  }

  apply(commands: readonly Command[], upTo: number): Promise<readonly Uint8Array[]> {
    const results = commands.map((command) => {
      // A copy: the result is kept for retries, and the machine may write to its buffer again.
      const result = this.sessions.answer(
        command,
        ({ index, payload, wallClockMs }) =>
          new Uint8Array(this.machine.apply(payload, { index, timeMs: wallClockMs })),
      );
      const head = new ByteBuilder().u64(command.index).build();
      this.digest = createHash('sha256').update(this.digest).update(head).update(result).digest('hex');
      return result;
    });
    this.applied = Math.max(this.applied, upTo);
    return Promise.resolve(results);
  }

  earlier(call: SessionCall): (SessionAnswer & { readonly revision: number }) | null {
    return this.sessions.earlier(call);
  }

  /** A query changes nothing, so one that throws need not end the member. */
  query(request: Uint8Array): Uint8Array {
    try {
      return new Uint8Array(this.machine.query(request));
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      throw new CallError('failed', 'bad-request', `the state machine ${this.name} threw: ${reason.slice(0, 200)}`);
    }
  }

  watch(): () => void {
    throw new CallError('failed', 'bad-request', `the state machine ${this.name} has no watches`);
  }

  appliedIndex(): number {
    return this.applied;
  }

  stateHash(): string {
    return this.digest;
  }

  snapshot(): Promise<StateView> {
    const out = new ByteBuilder().u8(VERSION).u32(this.rows.size);
    for (const [, record] of this.rows.range()) out.bytes(encodeRecord(record));
    const content = out.raw(this.machine.snapshot()).build();
    return Promise.resolve({
      index: this.applied,
      stateHash: this.digest,
      async *chunks() {
        for (let at = 0; at < content.length; at += PIECE_BYTES) yield content.subarray(at, at + PIECE_BYTES);
      },
      release: () => undefined,
    });
  }

  async restore(index: number, stateHash: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const out = new ByteBuilder();
    for await (const chunk of chunks) out.raw(chunk);
    const from = new ByteCursor(out.build());
    const rows = new MemoryRows();
    try {
      const version = from.u8();
      if (version !== VERSION) throw new RangeError(`version ${version}, known is ${VERSION}`);
      for (let left = from.u32(); left > 0; left--) rows.set(decodeRecord('sessions', new Uint8Array(0), from.bytes()));
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      throw new StorageDamagedError('snapshot-content', `snapshot at index ${index}`, error.message, { cause: error });
    }
    this.machine.restore(from.rest());
    this.rows = rows;
    this.sessions = new SessionTable(rows, KvStateHash.empty());
    [this.applied, this.digest] = [index, stateHash];
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** The answers that are kept for sessions, by key. */
class MemoryRows implements SessionRows {
  private readonly records = new Map<string, KvRecord>();

  get size(): number {
    return this.records.size;
  }

  set(record: KvRecord): void {
    this.records.set(Buffer.from(record.key).toString('latin1'), {
      ...record,
      key: record.key.slice(),
      value: record.value.slice(),
    });
  }

  delete(key: Uint8Array): void {
    this.records.delete(Buffer.from(key).toString('latin1'));
  }

  *range(): Generator<readonly [Uint8Array, KvRecord]> {
    for (const record of [...this.records.values()].sort((a, b) => compareBytes(a.key, b.key)))
      yield [record.key, record];
  }
}
