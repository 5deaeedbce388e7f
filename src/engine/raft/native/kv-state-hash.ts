import { createHash, hash } from 'node:crypto';
import { Buffer } from 'node:buffer';

const LANES = 8;
const LANE_BYTES = 4;
const HEAD_BYTES = 12;
/** Pairs that fit are hashed in one call, which takes a third of the time of three updates. Nothing stays in it. */
const scratch = Buffer.alloc(16 * 1024);

/**
 * An incremental digest of a set of key-value pairs: the sum of the SHA-256 of each pair, in eight lanes of 32 bits.
 * Equal sets have equal digests, whatever the order of their changes. It detects accidents and bugs, but not forgery.
 */
export class KvStateHash {
  private constructor(private readonly lanes: Uint32Array) {}

  static empty(): KvStateHash {
    return new KvStateHash(new Uint32Array(LANES));
  }

  /** @throws {RangeError} When the text is not a digest. */
  static parse(hex: string): KvStateHash {
    if (!/^[0-9a-f]{64}$/.test(hex)) throw new RangeError(`state hash ${hex.slice(0, 80)} is not 64 hex digits`);
    const bytes = Buffer.from(hex, 'hex');
    return new KvStateHash(Uint32Array.from({ length: LANES }, (_, lane) => bytes.readUInt32BE(lane * LANE_BYTES)));
  }

  add(key: Uint8Array, value: Uint8Array, revision: number): void {
    const digest = pairDigest(key, value, revision);
    for (let lane = 0; lane < LANES; lane++)
      this.lanes[lane] = (this.lanes[lane] ?? 0) + digest.readUInt32BE(lane * LANE_BYTES);
  }

  remove(key: Uint8Array, value: Uint8Array, revision: number): void {
    const digest = pairDigest(key, value, revision);
    for (let lane = 0; lane < LANES; lane++)
      this.lanes[lane] = (this.lanes[lane] ?? 0) - digest.readUInt32BE(lane * LANE_BYTES);
  }

  toString(): string {
    for (let lane = 0; lane < LANES; lane++) scratch.writeUInt32BE(this.lanes[lane] ?? 0, lane * LANE_BYTES);
    return scratch.toString('hex', 0, LANES * LANE_BYTES);
  }
}

/**
 * sha256 of: u32 key length, u64 revision, key, value. The length keeps key and value apart. The digest is in the first
 * bytes of the result, until the next call.
 */
function pairDigest(key: Uint8Array, value: Uint8Array, revision: number): Buffer {
  scratch.writeUInt32BE(key.length, 0);
  scratch.writeUInt32BE(Math.floor(revision / 2 ** 32), 4);
  scratch.writeUInt32BE(revision % 2 ** 32, 8);
  const length = HEAD_BYTES + key.length + value.length;
  if (length > scratch.length)
    return createHash('sha256').update(scratch.subarray(0, HEAD_BYTES)).update(key).update(value).digest();
  scratch.set(key, HEAD_BYTES);
  scratch.set(value, HEAD_BYTES + key.length);
  scratch.write(hash('sha256', scratch.subarray(0, length), 'binary'), 'latin1');
  return scratch;
}
