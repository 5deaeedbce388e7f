import { ProtobufError, ProtobufReader, WIRE } from '../../../formats/protobuf.ts';
import { bytesField, varintField } from '../../../formats/protobuf-writer.ts';

/** The key that names the active node. */
export const LOCK_KEY = 'core/lock';
export const KEYRING = 'core/keyring';

/** One change to Vault's storage. `value` is null for a delete, and points into the bytes of the command. */
export interface VaultWrite {
  /** The key with one character for each byte, so that keys sort as they do in the file. */
  key: string;
  value: Buffer | null;
}

const [DELETE, PUT] = [1, 2];
/** Vault's code for a checkpoint of the log verifier. The verifier's own entries consist of this byte. */
const CHECKPOINT = 16;
const BEGIN = 64;
const MAX_KEY_BYTES = 32_768;

const PLAIN_KINDS = {
  [DELETE]: 'delete',
  [PUT]: 'put',
  4: 'restore callback',
  8: 'get',
  [CHECKPOINT]: 'verifier checkpoint',
} as const;
/** Only OpenBao has transactions, and it gives code 16 another meaning in them (physical/raft/fsm.go). */
const TRANSACTION_KINDS = {
  [DELETE]: 'delete',
  [PUT]: 'put',
  16: 'check key',
  32: 'check list',
  [BEGIN]: 'begin',
  128: 'commit',
} as const;

type ValueOf<T> = T[keyof T];
export type OperationKind = ValueOf<typeof PLAIN_KINDS> | ValueOf<typeof TRANSACTION_KINDS>;

export interface VaultOperation {
  readonly kind: OperationKind;
  /** As in `VaultWrite`. */
  readonly key: string;
  /** Null if the field is absent, which is how an empty value is stored. */
  readonly value: Buffer | null;
}

export interface VaultCommand {
  readonly operations: readonly VaultOperation[];
  /** A transaction is logged before its checks are made, so it may have been rejected. */
  readonly isTransaction: boolean;
  /** Whether it has a part that Vault never writes. A plain write of OpenBao before 2.4.4 has none. */
  readonly isOpenBao: boolean;
}

/**
 * Decodes a protobuf `LogData` {1 repeated {1 operation, 2 flags, 3 key, 4 value}, 2 lowest active index}
 * (physical/raft/types.proto). Returns the reason instead if any part of it is not understood.
 */
export function decodeVaultCommand(command: Uint8Array): VaultCommand | string {
  if (command.length === 1 && command[0] === CHECKPOINT) {
    const operations = [{ kind: PLAIN_KINDS[CHECKPOINT], key: '', value: null }];
    return { operations, isTransaction: false, isOpenBao: false };
  }
  try {
    return decodeLogData(Buffer.from(command.buffer, command.byteOffset, command.length));
  } catch (error) {
    if (error instanceof ProtobufError) return error.message;
    throw error;
  }
}

/** The writes that a command makes unless it is rejected. */
export function listWrites({ operations }: VaultCommand): VaultWrite[] {
  return operations
    .filter(({ kind }) => isWrite(kind))
    .map(({ kind, key, value }) => ({ key, value: kind === 'put' ? (value ?? Buffer.alloc(0)) : null }));
}

/** The writes that a command makes unless it is rejected, or null if they are unknown. */
export function decodeVaultWrites(command: Uint8Array): VaultWrite[] | null {
  const decoded = decodeVaultCommand(command);
  return typeof decoded === 'string' ? null : listWrites(decoded);
}

export function isWrite(kind: OperationKind): boolean {
  return kind === 'put' || kind === 'delete';
}

function decodeLogData(bytes: Buffer): VaultCommand | string {
  const operations: VaultOperation[] = [];
  let isTransaction = false;
  let hasActiveIndex = false;
  for (const reader = new ProtobufReader(bytes); reader.next();) {
    if (reader.field === 2 && reader.wire === WIRE.varint) {
      hasActiveIndex = true;
      continue;
    }
    if (reader.field !== 1 || reader.wire !== WIRE.bytes) return `field ${reader.field} is not part of a command`;
    const { code, key, value } = decodeOperation(bytes, reader.from, reader.to);
    if (operations.length === 0) isTransaction = code === BEGIN;
    const kinds: Readonly<Record<number, OperationKind>> = isTransaction ? TRANSACTION_KINDS : PLAIN_KINDS;
    const kind = kinds[code];
    if (kind === undefined) return `operation ${code} is not known`;
    if (isWrite(kind) && (key === '' || key.length > MAX_KEY_BYTES)) return `a key has ${key.length} bytes`;
    operations.push({ kind, key, value });
  }
  if (isTransaction && !isWellFormed(operations)) return 'a transaction does not end with its only commit';
  return { operations, isTransaction, isOpenBao: isTransaction || hasActiveIndex };
}

function isWellFormed(transaction: readonly VaultOperation[]): boolean {
  const inner = transaction.slice(1, -1);
  return transaction.at(-1)?.kind === 'commit' && inner.every(({ kind }) => kind !== 'begin' && kind !== 'commit');
}

/**
 * Rewrites a command so that it deletes the chosen keys instead of writing them. All other bytes stay, including the
 * fields and operations that only OpenBao has. Returns null if it writes none of those keys, or is not a command.
 */
export function turnPutsIntoDeletes(command: Uint8Array, isChosen: (key: Uint8Array) => boolean): Buffer | null {
  const pieces: Uint8Array[] = [];
  let copiedTo = 0;
  try {
    const reader = new ProtobufReader(command);
    for (let start = 0; reader.next(); start = reader.offset) {
      const key = reader.field === 1 ? decodePutKey(reader.message) : null;
      if (key === null || !isChosen(key)) continue;
      const removal = Buffer.concat([varintField(1, DELETE), bytesField(3, key)]);
      pieces.push(command.subarray(copiedTo, start), bytesField(1, removal));
      copiedTo = reader.offset;
    }
  } catch (error) {
    if (error instanceof ProtobufError) return null;
    throw error;
  }
  return pieces.length === 0 ? null : Buffer.concat([...pieces, command.subarray(copiedTo)]);
}

function decodePutKey(operation: ProtobufReader): Uint8Array | null {
  let isPut = false;
  let key: Uint8Array | null = null;
  while (operation.next()) {
    if (operation.field === 1) isPut = operation.number === PUT;
    if (operation.field === 3) key = operation.bytes;
  }
  return isPut ? key : null;
}

type StoredOperation = { code: number; key: string; value: Buffer | null };

function decodeOperation(bytes: Buffer, from: number, to: number): StoredOperation {
  const found: StoredOperation = { code: 0, key: '', value: null };
  for (const reader = new ProtobufReader(bytes, from, to); reader.next();) {
    if (reader.field === 1) found.code = reader.number;
    else if (reader.field === 3 && reader.wire === WIRE.bytes)
      found.key = bytes.toString('latin1', reader.from, reader.to);
    else if (reader.field === 4 && reader.wire === WIRE.bytes) found.value = bytes.subarray(reader.from, reader.to);
    else if (reader.field !== 2) throw new ProtobufError(`field ${reader.field} is not part of an operation`);
  }
  return found;
}

/**
 * Whether a value begins as Vault's barrier writes it: the term of the key as a big-endian u32 from 1, then version 1
 * or 2 (vault/barrier_aes_gcm.go `encrypt`). The rest is ciphertext, which never has a long run of zeros.
 */
export function isEncryptedValue(bytes: Buffer, from = 0, to = bytes.length): boolean {
  return to - from > 5 && bytes[from] === 0 && bytes.readUInt32BE(from) > 0 && [1, 2].includes(bytes[from + 4] ?? 0);
}
