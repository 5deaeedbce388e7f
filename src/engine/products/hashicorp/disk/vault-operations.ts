import { ProtobufError, ProtobufReader, WIRE } from '../../../formats/protobuf.ts';
import { bytesField, varintField } from '../../../formats/protobuf-writer.ts';

/** The key that names the active node. */
export const LOCK_KEY = 'core/lock';

/** One change to Vault's storage. `value` is null for a delete, and points into the bytes of the command. */
export interface VaultWrite {
  /** The key with one character for each byte, so that keys sort as they do in the file. */
  key: string;
  value: Buffer | null;
}

const [DELETE, PUT] = [1, 2];
/** The callback after a restore, a read, and a checkpoint of the log verifier. */
const WITHOUT_EFFECT = new Set([4, 8, 16]);
/** The log verifier's own entries consist of this byte. */
const CHECKPOINT = 16;
const MAX_KEY_BYTES = 32_768;

/**
 * Decodes the writes of a command, which is a protobuf `LogData` {1 repeated {1 operation, 2 flags, 3 key, 4 value}}
 * (Vault physical/raft/types.proto). Returns null for other bytes, and for an operation with an unknown effect, such as
 * the conditional transactions of OpenBao.
 */
export function decodeVaultWrites(command: Uint8Array): VaultWrite[] | null {
  if (command.length === 1 && command[0] === CHECKPOINT) return [];
  const bytes = Buffer.from(command.buffer, command.byteOffset, command.length);
  const writes: VaultWrite[] = [];
  try {
    for (const reader = new ProtobufReader(bytes); reader.next();) {
      if (reader.field !== 1 || reader.wire !== WIRE.bytes) return null;
      const { operation, key, value } = decodeOperation(bytes, reader.from, reader.to);
      if (WITHOUT_EFFECT.has(operation)) continue;
      if ((operation !== PUT && operation !== DELETE) || key === '' || key.length > MAX_KEY_BYTES) return null;
      writes.push({ key, value: operation === PUT ? value : null });
    }
  } catch (error) {
    if (error instanceof ProtobufError) return null;
    throw error;
  }
  return writes;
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

function decodeOperation(bytes: Buffer, from: number, to: number): { operation: number; key: string; value: Buffer } {
  const found = { operation: 0, key: '', value: bytes.subarray(0, 0) };
  for (const reader = new ProtobufReader(bytes, from, to); reader.next();) {
    if (reader.field === 1) found.operation = reader.number;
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
