import { isUtf8 } from 'node:buffer';
import fs from 'node:fs';
import { Args, Flags } from '@oclif/core';
import { UsageError, UnreadableError } from '../../engine/errors.ts';
import { isTerminal } from '../frame/output.ts';
import { commandText } from '../../engine/model/command.ts';

/** The maximum size of a value in bytes: the limit of the kv service. */
export const MAX_VALUE_BYTES = 1536 * 1024;

/**
 * Reads a value from the command line: the word itself, `-` for stdin, `@file` for a file's bytes.
 * @throws {UsageError} When it is too long, or stdin is a terminal. @throws {UnreadableError} When the file cannot be
 * read.
 */
export async function valueFrom(word: string, mode: 'expand' | 'literal'): Promise<Uint8Array> {
  if (mode === 'expand' && word === '-') return readStdin();
  if (mode === 'expand' && word.startsWith('@')) return readValueFile(word.slice(1));
  return bounded(Buffer.from(word, 'utf8'), 'the value');
}

/** A value in JSON output: text if the bytes are UTF-8, otherwise base64. */
export interface ShownValue {
  value: string | null;
  /** The encoding of `value`. Null if there is no value. */
  encoding: 'utf8' | 'base64' | null;
}

export function jsonValue(bytes: Uint8Array | null): ShownValue {
  if (bytes === null) return { value: null, encoding: null };
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const encoding = isUtf8(buffer) ? 'utf8' : 'base64';
  return { value: buffer.toString(encoding), encoding };
}

async function readStdin(): Promise<Uint8Array> {
  if (isTerminal(0))
    throw new UsageError(
      'the value should come from stdin, but stdin is a terminal',
      `Pipe it in: printf %s value | ${commandText('kv put', ['key', '-'])}`,
    );
  const held: Buffer[] = [];
  let bytes = 0;
  try {
    // Asynchronously, so that Ctrl-C and --timeout work while a pipe is silent. `process.stdin` would present a
    // directory as an empty value, so that is read directly, and fails.
    const stdin = fs.fstatSync(0).isDirectory() ? fs.createReadStream('', { fd: 0 }) : process.stdin;
    for await (const chunk of stdin as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > MAX_VALUE_BYTES) break;
      held.push(chunk);
    }
  } catch (cause) {
    throw new UsageError(
      `stdin cannot be read: ${(cause as NodeJS.ErrnoException).code ?? String(cause)}`,
      'Pipe the value in, or name a file: @file',
      { cause },
    );
  }
  if (bytes > MAX_VALUE_BYTES) throw tooLong('stdin');
  return Buffer.concat(held);
}

function readValueFile(file: string): Uint8Array {
  let fd: number | undefined;
  try {
    fd = fs.openSync(file, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
    const stat = fs.fstatSync(fd);
    if (!stat.isFile())
      throw new UnreadableError(file, 'is not a regular file', 'Name a file, or pipe the value in with -');
    if (stat.size > MAX_VALUE_BYTES) throw tooLong(file);
    return bounded(fs.readFileSync(fd), file);
  } catch (cause) {
    if (cause instanceof UsageError || cause instanceof UnreadableError) throw cause;
    throw new UnreadableError(
      file,
      `cannot be read (${(cause as NodeJS.ErrnoException).code ?? 'unknown error'})`,
      'Check the path and its permissions',
      { cause },
    );
  } finally {
    if (fd !== undefined) fs.closeSync(fd);
  }
}

function bounded(bytes: Uint8Array, what: string): Uint8Array {
  if (bytes.length > MAX_VALUE_BYTES) throw tooLong(what);
  return bytes;
}

function tooLong(what: string): UsageError {
  return new UsageError(
    `${what} is longer than ${MAX_VALUE_BYTES} bytes`,
    'etcd takes 1.5 MiB, the embedded engine 1 MiB: store the value elsewhere, and its location here',
  );
}

const MAX_KEY_BYTES = 4096;

/** A key, as text. */
export const keyArg = Args.string({ required: true, description: 'Name of the key' });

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
