// LZW as Go's compress/lzw writes it with the order LSB and literals of eight bits: no header, codes of 9 to 12 bits.
import { setImmediate } from 'node:timers/promises';
import { CorruptDataError } from '../../errors.ts';
import type { FileSource } from '../../system/file-source.ts';
import { TruncatedArchiveError } from './entry.ts';
import { refuseBomb } from './gzip.ts';

const CLEAR = 256;
const END = 257;
const CODES = 4096;
const CHUNK_BYTES = 1 << 20;

/** @throws {CorruptDataError} If the stream is damaged, truncated, or a bomb. It has no checksum. */
export async function* readLzw(source: FileSource): AsyncGenerator<Buffer> {
  const table = new CodeTable();
  let out = Buffer.allocUnsafe(CHUNK_BYTES + CODES);
  let [filled, plainBytes, position, bits, bitCount] = [0, 0, 0, 0, 0];
  for (const chunk of source.chunks(0, source.size))
    for (const byte of chunk) {
      position++;
      bits |= byte << bitCount;
      if ((bitCount += 8) < table.width) continue;
      const code = bits & ((1 << table.width) - 1);
      bits >>>= table.width;
      bitCount -= table.width;
      if (code === END) return yield out.subarray(0, filled);
      const length = table.expand(code, out, filled);
      if (length < 0) throw new CorruptDataError(source.name, position, 'the LZW stream is broken');
      if ((filled += length) < CHUNK_BYTES) continue;
      refuseBomb(source, (plainBytes += filled), position);
      yield out.subarray(0, filled);
      [out, filled] = [Buffer.allocUnsafe(CHUNK_BYTES + CODES), 0];
      await setImmediate(); // Lets timers and signal handlers run.
    }
  throw new TruncatedArchiveError(
    source.name,
    position,
    `the LZW stream is cut short: the file ends after ${position} bytes`,
  );
}

/** Each code above `END` stands for the text of an earlier code and one more byte. */
class CodeTable {
  width = 9;
  private readonly earlier = new Uint16Array(CODES);
  private readonly lastByte = Uint8Array.from({ length: CODES }, (_, code) => code);
  private readonly firstByte = this.lastByte.slice();
  private readonly lengths = new Uint16Array(CODES).fill(1);
  private next = END + 1;
  private previous = -1;

  /** Writes the text of a code, and returns its length, or -1 if there is no such code. */
  expand(code: number, out: Buffer, at: number): number {
    const { earlier, lastByte, firstByte, lengths, previous, next } = this;
    if (code === CLEAR) {
      [this.width, this.next, this.previous] = [9, END + 1, -1];
      return 0;
    }
    if (code > next || (code === next && previous < 0)) return -1;
    if (previous >= 0 && next < CODES) {
      earlier[next] = previous;
      firstByte[next] = firstByte[previous] as number;
      lastByte[next] = firstByte[code] as number;
      lengths[next] = (lengths[previous] as number) + 1;
      if (++this.next === 1 << this.width && this.next < CODES) this.width++;
    }
    this.previous = code;
    const length = lengths[code] as number;
    for (let to = at + length - 1, part = code; to >= at; to--, part = earlier[part] as number)
      out[to] = lastByte[part] as number;
    return length;
  }
}
