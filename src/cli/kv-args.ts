import { Args, Flags } from '@oclif/core';
import { UsageError } from '../engine/errors.ts';

const MAX_KEY_BYTES = 4096;

/** A key, as text. */
export const keyArg = Args.string({ required: true, description: 'Key' });

/** A value, or where it comes from. */
export const valueArg = Args.string({
  required: true,
  description: 'Value; - reads it from stdin, @file from a file',
});

export const literalFlag = Flags.boolean({ summary: 'Treat - and @ in values as ordinary characters' });

/** How long a call may take without `--timeout`, in milliseconds. */
export const KV_TIMEOUT_MS = 5000;

/** A key as bytes. @throws {UsageError} When it is empty or too long. */
export function keyBytes(key: string): Uint8Array {
  const bytes = Buffer.from(key, 'utf8');
  if (bytes.length >= 1 && bytes.length <= MAX_KEY_BYTES) return bytes;
  throw new UsageError(`a key has 1 to ${MAX_KEY_BYTES} bytes, this one has ${bytes.length}`, 'Choose another key');
}
