import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { scratchDirectory } from '../../sites/paths/unpack-room.ts';

const MEMORY_BYTES = 32 << 20;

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
  private heldBytes = 0;
  private fd: number | null = null;
  private fileBytes = 0;
  private readonly key = crypto.randomBytes(32);

  keep(value: Uint8Array): KeptValue {
    const facts = { bytes: value.length, digest: digestValue(value) };
    this.heldBytes += value.length;
    if (this.heldBytes <= MEMORY_BYTES) return { ...facts, read: inMemory(Buffer.from(value)) };
    this.fd ??= openNameless();
    const offset = this.fileBytes;
    fs.writeFileSync(this.fd, applyCipher(this.key, offset, value));
    this.fileBytes += value.length;
    return { ...facts, read: inFile(this.fd, this.key, offset, value.length) };
  }
}

function inMemory(copy: Buffer): () => Buffer {
  return () => copy;
}

function inFile(fd: number, key: Buffer, offset: number, bytes: number): () => Buffer {
  return () => {
    const value = Buffer.alloc(bytes);
    fs.readSync(fd, value, 0, bytes, offset);
    return applyCipher(key, offset, value);
  };
}

/** Encrypts and decrypts. Each value counts its blocks from its offset, so no two share a counter. */
function applyCipher(key: Buffer, offset: number, bytes: Uint8Array): Buffer {
  const counter = Buffer.alloc(16);
  counter.writeBigUInt64BE(BigInt(offset));
  return crypto.createCipheriv('aes-256-ctr', key, counter).update(bytes);
}

function openNameless(): number {
  const file = path.join(scratchDirectory(), 'values');
  const fd = fs.openSync(file, 'wx+', 0o600);
  fs.rmSync(file);
  return fd;
}
