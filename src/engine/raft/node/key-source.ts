import { spawnSync } from 'node:child_process';
import { UnreachableError, UnreadableError, UsageError } from '../../errors.ts';
import { NotTextError, readTextFile } from '../../system/text-file.ts';
import { withinTimeLimit } from '../../system/time-limit.ts';
import { KEY_BYTES, Keyring, type KeySource } from '../../model/keyring.ts';

const MAX_TEXT_BYTES = 64 * 1024;
const MAX_KEYS = 32;
const COMMAND_MS = 30_000;
const MAKE_ONE = `Put one key on each line, in base64 or hex. To make one: openssl rand -base64 ${KEY_BYTES}`;

/**
 * Reads the keys. Errors never quote what was read, since it may be a key.
 * @param directory Where a command runs.
 * @throws {UsageError} When there are no keys to be read.
 * @throws {UnreachableError} When the command fails.
 */
export function readKeyring(source: KeySource, directory = '.'): Keyring {
  return 'keyFile' in source
    ? parseKeys(readKeyFile(source.keyFile), source.keyFile)
    : parseKeys(runKeyCommand(source.keyCommand, directory), 'the output of the key command');
}

export function endsLikeKey(text: string): boolean {
  return /(?:[\w+/-]{20,}=|[0-9a-f]{64})$/i.test(text);
}

function readKeyFile(file: string): string {
  try {
    return readTextFile(file, MAX_TEXT_BYTES);
  } catch (cause) {
    if (!(cause instanceof UnreadableError)) throw cause;
    if (endsLikeKey(file))
      throw new UsageError(
        'the key file cannot be read, and its name looks like a key',
        'Put the key into a file, and name that file',
      );
    if (cause instanceof NotTextError) throw new UsageError(cause.message, `Save it as UTF-8. ${MAKE_ONE}`);
    throw new UsageError(cause.message, cause.hint, { cause, next: cause.next });
  }
}

function runKeyCommand(command: string, cwd: string): string {
  const timeout = withinTimeLimit(COMMAND_MS);
  const { stdout, status, signal, error } = spawnSync('/bin/sh', ['-c', command], {
    cwd,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout,
    killSignal: 'SIGKILL',
    maxBuffer: MAX_TEXT_BYTES,
  });
  if (status === 0 && error === undefined) return stdout;
  const reasons: Readonly<Record<string, string>> = {
    ETIMEDOUT: `did not end within ${Math.ceil(timeout / 1000)} s`,
    ENOBUFS: `printed more than ${MAX_TEXT_BYTES} bytes`,
  };
  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  const reason = reasons[code ?? ''] ?? `ended with ${code ?? signal ?? `exit ${status}`}`;
  throw new UnreachableError(`the key command ${reason}`, 'Run it yourself to see why: its output is never logged');
}

function parseKeys(text: string, origin: string): Keyring {
  const keys = text.split(/\r\n?|\n/).flatMap((line, at) => {
    const word = line.replace(/#.*/, '').trim();
    if (word === '') return [];
    if (/^[0-9a-f]{64}$/i.test(word)) return [Buffer.from(word, 'hex')];
    if (/^[\w+/-]{43}=?$/.test(word)) return [Buffer.from(word, 'base64')];
    throw new UsageError(`${origin}, line ${at + 1}: not a key of ${KEY_BYTES} bytes`, MAKE_ONE);
  });
  if (keys.length === 0) throw new UsageError(`${origin} holds no key`, MAKE_ONE);
  if (keys.length > MAX_KEYS)
    throw new UsageError(`${origin} holds ${keys.length} keys, limit ${MAX_KEYS}`, 'Remove those no longer in use');
  return new Keyring(keys);
}
