import zlib from 'node:zlib';
import type { LogIndex, LogPosition } from '../../../model/raft.ts';
import type { LogEntry, LogRecord, ReplicatedEntry } from '../../../model/reading.ts';
import { chunkOf } from './raft-log.ts';
import {
  decodeVaultCommand,
  isEncryptedValue,
  KEYRING,
  listWrites,
  type VaultCommand,
  type VaultWrite,
} from './vault-operations.ts';
import { TransactionJudge } from './vault-transactions.ts';

/** Vault keeps some ten thousand entries in its log, so these limits are only reached by unusual settings. */
const MAX_KEYS = 500_000;
const MAX_KEY_BYTES = 128 << 20;
const MAX_PENDING_BYTES = 256 << 20;
const ZEROED_SECTOR = Buffer.alloc(512);
const NO_COMMAND: VaultCommand = { operations: [], isTransaction: false, isOpenBao: false };

/** Reassembles commands that were logged in parts, as Vault's state machine does (go-raftchunking fsm.go). */
export class VaultCommands {
  private readonly pending = new Map<number, Map<number, Buffer>>();
  private pendingBytes = 0;
  private term = 0;

  /** The writes that an entry makes unless it is rejected. Null if they are unknown. */
  writesOf(entry: ReplicatedEntry): VaultWrite[] | null {
    const command = this.read(entry);
    return command && listWrites(command);
  }

  /** The command of an entry, which is empty for a part that does not complete it. Null if it is unknown. */
  read(entry: ReplicatedEntry): VaultCommand | null {
    if (entry.kind !== 'command') return NO_COMMAND;
    const chunk = chunkOf(entry);
    if (chunk === null) return decodeOrNull(entry.data);
    // A new leader never completes the commands of the previous one.
    if (entry.term !== this.term) this.forget();
    this.term = entry.term;
    this.pendingBytes += entry.data.length;
    if (this.pendingBytes > MAX_PENDING_BYTES) {
      this.forget();
      return null;
    }
    const parts = this.pending.get(chunk.operation) ?? new Map<number, Buffer>();
    this.pending.set(chunk.operation, parts.set(chunk.part, Buffer.from(entry.data)));
    // The last part completes the command, even if the first parts are no longer in the log.
    if (parts.size < chunk.parts) return chunk.part === chunk.parts ? null : NO_COMMAND;
    this.pending.delete(chunk.operation);
    const command = Buffer.concat([...parts].sort(([a], [b]) => a - b).map(([, data]) => data));
    this.pendingBytes -= command.length;
    return decodeOrNull(command);
  }

  private forget(): void {
    this.pending.clear();
    this.pendingBytes = 0;
  }
}

function decodeOrNull(bytes: Uint8Array): VaultCommand | null {
  const command = decodeVaultCommand(bytes);
  return typeof command === 'string' ? null : command;
}

/** The newest write of a key. `crc` is that of the value, and null for a delete. */
export interface LastWrite {
  index: LogIndex;
  crc: number | null;
  bytes: number;
}

/** What Vault's log says about the content of vault.db. */
export interface VaultReplay {
  /** The last write of each key in the unbroken run of entries at the end of the log. */
  writes: Map<string, LastWrite>;
  /**
   * The keys that a rejected transaction has tried to write since then. OpenBao forgets its recent writes when it
   * restarts, and can then apply a transaction that the other members have rejected.
   */
  disputed: Set<string>;
  /** The last entry that was read, or null. */
  last: LogPosition | null;
  /** The commands after the applied index: their number, the term of the last one, and the number in that term. */
  behind: { commands: number; lastTerm: number; inLastTerm: number; hasConfiguration: boolean };
  /** The term of the entry at the applied index, if it is part of that run. */
  termAt: number | null;
  /** The newest entry with an encrypted value that is partly zeros, which only damage explains. */
  zeroed: Pick<LogEntry, 'index' | 'file' | 'byteOffset'> | null;
  /** Why the whole state cannot be rebuilt from the log alone, or null if it can. */
  whyIncomplete: string | null;
}

/** Reads the log once. It keeps a few numbers for each key, and no values. */
export function replayVaultLog(records: Iterable<LogRecord>, applied: LogIndex = 0): VaultReplay {
  const replay: VaultReplay = {
    writes: new Map(),
    disputed: new Set(),
    last: null,
    behind: { commands: 0, lastTerm: 0, inLastTerm: 0, hasConfiguration: false },
    termAt: null,
    zeroed: null,
    whyIncomplete: null,
  };
  const commands = new VaultCommands();
  const judge = new TransactionJudge();
  let keyBytes = 0;
  const beginAnew = (why: string): void => {
    replay.whyIncomplete ??= why;
    replay.writes.clear();
    replay.disputed.clear();
    judge.forget();
    replay.termAt = null;
    keyBytes = 0;
  };
  for (const record of records) {
    if (record.type === 'damage') {
      beginAnew('the log is damaged too');
      continue;
    }
    const { index, term } = record;
    const next = (replay.last?.index ?? 0) + 1;
    if (index !== next) beginAnew(`the log no longer holds entries ${next}..${index - 1}`);
    replay.last = { term, index };
    if (index === applied) replay.termAt = term;
    if (index > applied) countBehind(replay.behind, record);
    const command = commands.read(record);
    if (command === null) {
      beginAnew(`entry ${index} holds an operation whose effect is not known`);
      continue;
    }
    const outcome = judge.apply(index, command);
    if (outcome === 'unknown') replay.whyIncomplete ??= `the transaction in entry ${index} may have been rejected`;
    for (const write of listWrites(command)) {
      if (outcome === 'applied') keyBytes += noteWrite(replay, record, write, keyBytes);
      else noteUnapplied(replay, write, outcome);
    }
  }
  if (replay.last === null) replay.whyIncomplete ??= 'the log is empty';
  if (replay.writes.get(KEYRING)?.crc == null) replay.whyIncomplete ??= 'the log does not hold the keyring';
  return replay;
}

/** Returns the bytes that a new key adds to `keyBytes`. */
function noteWrite(
  replay: VaultReplay,
  { index, file, byteOffset }: LogEntry,
  { key, value }: VaultWrite,
  keyBytes: number,
): number {
  replay.disputed.delete(key);
  if (value !== null && isEncryptedValue(value) && value.includes(ZEROED_SECTOR)) {
    replay.zeroed = { index, file, byteOffset };
    replay.whyIncomplete ??= `entry ${index} of the log is damaged too`;
    replay.writes.delete(key);
    return 0;
  }
  const isNew = !replay.writes.has(key);
  if (isNew && (replay.writes.size >= MAX_KEYS || keyBytes >= MAX_KEY_BYTES)) {
    replay.whyIncomplete ??= 'the log holds too many keys to replay it';
    return 0;
  }
  replay.writes.set(key, { index, crc: value && zlib.crc32(value), bytes: value?.length ?? 0 });
  return isNew ? key.length : 0;
}

/** After a write that may have been applied, the value is not known. A rejected one only disputes it. */
function noteUnapplied(replay: VaultReplay, { key }: VaultWrite, outcome: 'rejected' | 'unknown'): void {
  if (outcome === 'unknown') replay.writes.delete(key);
  else if (replay.writes.has(key)) replay.disputed.add(key);
}

function countBehind(behind: VaultReplay['behind'], entry: LogEntry): void {
  behind.hasConfiguration ||= entry.kind === 'confChange';
  if (entry.kind !== 'command' || (chunkOf(entry)?.part ?? 1) > 1) return;
  behind.commands += 1;
  behind.inLastTerm = entry.term === behind.lastTerm ? behind.inLastTerm + 1 : 1;
  behind.lastTerm = entry.term;
}
