import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { scratchDirectory } from './unpack-room.ts';

const MEMORY_BYTES = 32 << 20;
/** Values are gathered in blocks, because a buffer, a cipher or a write for each would cost more than a small value. */
const BLOCK_BYTES = 256 << 10;
const CIPHER_BLOCK = 16;

export interface KeptValue {
  readonly bytes: number;
  readonly digest: string;
  read(): Buffer;
}

export function digestValue(value: Uint8Array): string {
  return crypto.hash('sha256', value, 'base64');
}

/** Holds values for the life of this process. Beyond a small amount they go into a temporary file that has no name, under a key that only this process has. */
export class ValueStore {
  private block = new Block(0);
  private heldBytes = 0;
  private fd: number | null = null;
  private fileBytes = 0;
  private readonly key = crypto.randomBytes(32);

  keep(value: Uint8Array): KeptValue {
    if (value.length > this.block.room) {
      if (this.heldBytes > MEMORY_BYTES) this.putAway(this.block);
      this.block = new Block(Math.max(BLOCK_BYTES, value.length));
      this.heldBytes += this.block.room;
    }
    return new Value(this.block, this.block.add(value), value.length, digestValue(value));
  }

  private putAway(block: Block): void {
    const [fd, start, { key }] = [(this.fd ??= openNameless()), this.fileBytes, this];
    const content = block.read(0, block.usedBytes);
    fs.writeFileSync(fd, applyCipher(key, start, 0, content));
    this.fileBytes += content.length;
    block.moveTo((offset, bytes) => {
      const from = offset - (offset % CIPHER_BLOCK);
      const stored = Buffer.alloc(offset - from + bytes);
      fs.readSync(fd, stored, 0, stored.length, start + from);
      return applyCipher(key, start, from, stored).subarray(offset - from);
    });
  }
}

type ReadBytes = (offset: number, bytes: number) => Buffer;

class Block {
  usedBytes = 0;
  private content: Buffer | ReadBytes;

  constructor(public room: number) {
    this.content = Buffer.alloc(room);
  }

  /** Returns the offset of the copy. */
  add(value: Uint8Array): number {
    (this.content as Buffer).set(value, this.usedBytes);
    this.room -= value.length;
    return (this.usedBytes += value.length) - value.length;
  }

  read(offset: number, bytes: number): Buffer {
    const { content } = this;
    return typeof content === 'function' ? content(offset, bytes) : content.subarray(offset, offset + bytes);
  }

  moveTo(place: ReadBytes): void {
    this.content = place;
  }
}

class Value implements KeptValue {
  constructor(
    private readonly block: Block,
    private readonly offset: number,
    readonly bytes: number,
    readonly digest: string,
  ) {}

  read(): Buffer {
    return this.block.read(this.offset, this.bytes);
  }
}

/**
 * Encrypts and decrypts. The counter begins with the place of the block in the file, so no two blocks share one.
 * @param offset Where the bytes are in the block. It is a multiple of `CIPHER_BLOCK`.
 */
function applyCipher(key: Buffer, start: number, offset: number, bytes: Uint8Array): Buffer {
  const counter = Buffer.alloc(CIPHER_BLOCK);
  counter.writeBigUInt64BE(BigInt(start));
  counter.writeBigUInt64BE(BigInt(offset / CIPHER_BLOCK), 8);
  return crypto.createCipheriv('aes-256-ctr', key, counter).update(bytes);
}

function openNameless(): number {
  const file = path.join(scratchDirectory(), 'values');
  const fd = fs.openSync(file, 'wx+', 0o600);
  fs.rmSync(file);
  return fd;
}
