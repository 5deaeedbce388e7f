import { ProtobufError, ProtobufReader, WIRE } from '../../../formats/protobuf.ts';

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
