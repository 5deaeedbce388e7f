// Reads and writes files that are named as `[user@]host:path`. Each is tried as the login user first, and then as root.
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { InspectorError, RefusedError, PermissionError, UnreadableError, UsageError } from '../../errors.ts';
import { type Host, HostError, type HostResult } from '../host.ts';
import { sudoPasswords } from '../sudo-password.ts';
import { openHost, transportOf } from '../transports.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { FREE_SPACE_ON_HOST } from '../../model/free-space.ts';
import { cannotWrite } from '../../system/new-file.ts';
import { LOST_AND_FOUND, WORK_DIRECTORY } from '../../system/not-data.ts';
import { noteNeighbours } from '../../system/neighbours.ts';
import { mayHaveIncrements } from '../../model/increments.ts';
import { noteLockedCopy } from '../../system/proc.ts';
import { shellScript } from '../../system/shell-script.ts';
import { findFullDisk } from '../../system/full-disk.ts';
import { Room } from '../../system/room.ts';
import { hashFile } from '../../system/tree.ts';
import { showSize } from '../../model/measure-words.ts';
import { unpackArchive } from './archive.ts';
import { looksLikeEvidence } from './evidence-file.ts';
import { type HostPath, MissingOnHostError, parseHostPath } from './host-path.ts';
import { findLockedFiles } from './remote-walk.ts';
import { MAX_UNPACKED_BYTES, scratchDirectory } from './unpack-room.ts';

const IDLE_MS = 60_000;
const MAX_EVIDENCE_BYTES = 64 * 1024 ** 2;
const DENIED = /permission denied/i;
/** What no reader needs: preallocated and unfinished files, gossip state, and reserved space. */
const LEFT_OUT = [
  '*.tmp',
  'db.tmp*',
  '*.part',
  '*.snap.broken',
  'serf',
  'ballast',
  // Keys stay on their host.
  '*.key',
  '*.pem',
  '*.p12',
  '*.pfx',
  '*.keyring',
  'keystore',
  'fixtures',
  'secret-id',
  'acl-tokens.json',
  'auto-config.json',
  LOST_AND_FOUND,
  `${WORK_DIRECTORY}*`,
];

const COLLECT = 'command -v raft-inspector >/dev/null && exec raft-inspector recover collect --quiet -o - -- "$1"';

/** The exit code of `write-new-file.sh` if the name is taken. */
const EXISTS = 17;
/** The same if the file does not fit, with this much to spare for a server on that disk. */
const NO_ROOM = 28;
const SPARE_ON_HOST = 4 * 1024 * 1024;

const hosts = new Map<string, Host>();

/**
 * The host of a path. Paths on one host share its connection, which ends with this process.
 * @throws {UsageError} If the place has an unknown scheme.
 */
export function hostOf(place: HostPath): Host {
  // A place with an unknown scheme has been split like `host://path`, and must not lead to a login on that host.
  transportOf(shown(place));
  const key = `${process.env['RAFT_INSPECTOR_SSH']} ${place.host}`;
  const host = hosts.get(key) ?? openHost(place.host);
  hosts.set(key, host);
  return host;
}

/** Scripts start in the home directory. A relative path gets `./`, so that it cannot be taken for an option. */
export function pathForScript({ path: given }: HostPath): string {
  return given.startsWith('/') ? given : `./${given.replace(/^~(?:\/|$)/, '')}`;
}

function shown(place: HostPath): string {
  return `${place.host}:${place.path}`;
}

/** @throws {PermissionError} If the login user may not do it, and sudo cannot be used. */
async function asUserThenRoot<End extends HostResult>(
  place: HostPath,
  verb: 'read' | 'write',
  attempt: (asLoginUser: boolean) => Promise<End>,
): Promise<End> {
  // Some versions of tar skip files that they may not read, and the result would look like a damaged member.
  const first = await attempt(true);
  if (!DENIED.test(first.stderr)) return first;
  const asRoot = shellQuote(`root@${place.host.replace(/^.*@/, '')}:${place.path}`);
  const denied = (why: string, hint: string): PermissionError =>
    new PermissionError(shown(place), 'another user', `the login user may not ${verb} it, and ${why}`, hint);
  const second = await attempt(false).catch((error: unknown) => {
    if (!(error instanceof HostError) || error.fault !== 'sudo') throw error;
    throw denied(error.message, `${error.hint}\nOr connect as a user who may ${verb} it: ${asRoot}`);
  });
  if (!DENIED.test(second.stderr)) return second;
  throw denied(`neither may root (${complaint(second)})`, 'Check the permissions on that host');
}

function complaint({ stderr, code }: HostResult): string {
  // GNU tar's last line only says that there were errors before it.
  const line = stderr.split('\n').findLast((each) => each !== '' && !each.includes('Exiting with failure status'));
  return line?.slice(0, 200) ?? `exit ${code}`;
}

/**
 * Asks the tool on the host, if it is installed there, for the evidence of a member. That saves copying its data.
 * @returns A temporary file, or null if the files are needed.
 */
export async function fetchEvidence(place: HostPath): Promise<string | null> {
  const file = path.join(scratchDirectory(), 'remote.evidence.json');
  const limits = { asLoginUser: true, maxBytes: MAX_EVIDENCE_BYTES };
  const { code } = await download(place, COLLECT, [pathForScript(place)], file, limits);
  return code === 0 && looksLikeEvidence(file) ? file : null;
}

/**
 * Copies a file or a directory to a temporary directory, which exists until this process ends. The files keep their
 * times. Nothing is written on the host. It uses tar and not `RangeCopy`, because the path may hold anything, such as
 * links to backups, and because a copy that is never updated gains nothing from the calls that compare digests.
 * @returns The path of the copy. That of a file ends in its name.
 * @throws {HostError} If the host cannot be used, or stops sending.
 * @throws {UnreadableError} If the host answers but the path cannot be read.
 */
export async function fetchCopy(place: HostPath): Promise<string> {
  const target = pathForScript(place);
  const name = path.posix.basename(target);
  const args = [target, path.posix.dirname(target), name, ...LEFT_OUT.map((each) => `--exclude=${each}`)];
  const archive = path.join(scratchDirectory(), 'remote.tar');
  try {
    const end = await asUserThenRoot(place, 'read', async (asLoginUser) => {
      const locked = await findLockedFiles(hostOf(place), target, shown(place), { asLoginUser, timeoutMs: IDLE_MS });
      const limits = { asLoginUser, maxBytes: MAX_UNPACKED_BYTES };
      return { ...(await download(place, shellScript('sites/paths/shell/pack.sh'), args, archive, limits)), locked };
    });
    // GNU tar exits with 1 if a file changed while it was read. That means a running server.
    const hasChanged = end.code === 1 && /changed as we read|removed before we read|shrank by/.test(end.stderr);
    if (end.code !== 0 && !hasChanged) {
      const hint = `Check the path on ${hostOf(place).name}`;
      if (end.code === 3 && end.stderr.includes('No such file'))
        throw new MissingOnHostError(shown(place), 'no such file or directory', hint);
      throw new UnreadableError(shown(place), complaint(end), hint);
    }
    const { directory } = await unpackArchive(archive, shown(place), { mayBeEmpty: true });
    const copy = end.stderr.startsWith('file\n') ? path.join(directory, name) : directory;
    for (const [below, lock] of end.locked) noteLockedCopy(path.join(copy, below), lock);
    if (copy !== directory && mayHaveIncrements(name))
      noteNeighbours(copy, await listFolder(place, path.posix.dirname(target)));
    return copy;
  } finally {
    fs.rmSync(archive, { force: true });
  }
}

async function listFolder(place: HostPath, folder: string): Promise<string[]> {
  const { stdout } = await asUserThenRoot(place, 'read', (asLoginUser) =>
    hostOf(place).run(shellScript('sites/paths/shell/list-backups.sh'), [folder], { asLoginUser, timeoutMs: IDLE_MS }),
  );
  return stdout.split('\n');
}

async function download(
  place: HostPath,
  script: string,
  args: readonly string[],
  file: string,
  { asLoginUser, maxBytes }: { asLoginUser: boolean; maxBytes: number },
): Promise<HostResult> {
  const host = hostOf(place);
  const stop = new AbortController();
  const idle = setTimeout(() => {
    if (sudoPasswords().isAwaited) return void idle.refresh();
    const message = `${host.name} sent nothing for ${IDLE_MS / 1000} s`;
    stop.abort(new HostError(host.name, 'timeout', message, 'Check its disks and the network'));
  }, IDLE_MS);
  let bytes = 0;
  const room = new Room(path.dirname(file), `the copy of ${shown(place)}`);
  const output = new Transform({
    transform(chunk: Buffer, _encoding, done): void {
      idle.refresh();
      bytes += chunk.length;
      try {
        room.take(chunk.length);
      } catch (refusal) {
        stop.abort(refusal);
        return done(refusal as Error);
      }
      if (bytes <= maxBytes) return done(null, chunk);
      const hint = 'Pack the directory on that host, and copy the archive here';
      done(new UnreadableError(shown(place), `sends more than ${maxBytes} bytes`, hint));
    },
  });
  const out = fs.createWriteStream(file, { mode: 0o600 }).once('error', (cause: NodeJS.ErrnoException) => {
    if (cause.syscall === undefined) return;
    const problem = `cannot be copied to the temporary directory: ${cause.code}`;
    stop.abort(findFullDisk(cause) ?? new UnreadableError(shown(place), problem, 'Set TMPDIR to another disk'));
  });
  const [ran, written] = await Promise.allSettled([
    host.run(script, args, { asLoginUser, output, signal: stop.signal }),
    pipeline(output, out),
  ]);
  clearTimeout(idle);
  if (ran.status === 'rejected') throw stop.signal.reason ?? ran.reason;
  if (written.status === 'rejected') throw stop.signal.reason ?? written.reason;
  return ran.value;
}

/**
 * Calls `work` with local paths. Each `host:path` is copied to this machine first, and is put back in place of the
 * copy's path in the result, which must be plain data, and in an error.
 */
export async function withLocalCopies<Words extends readonly string[], Result>(
  words: readonly [...Words],
  work: (paths: Words) => Promise<Result>,
): Promise<Result> {
  const names = new Map<string, string>();
  const paths: string[] = [];
  for (const word of words) {
    const place = parseHostPath(word);
    const copy = place === null ? word : await fetchCopy(place);
    if (place !== null) names.set(copy, word.replace(/(?<=[^:])\/+$/, '').replace(/:$/, ':.'));
    paths.push(copy);
  }
  try {
    return await withNames(names, () => work(paths as unknown as Words));
  } finally {
    for (const copy of names.keys()) fs.rmSync(copy, { recursive: true, force: true });
  }
}

/** Replaces temporary paths with the names that the operator knows, in the result of `work` or in its error. */
export async function withNames<Result>(
  names: ReadonlyMap<string, string>,
  work: () => Promise<Result>,
): Promise<Result> {
  if (names.size === 0) return work();
  const rename = (value: unknown): unknown => {
    if (typeof value === 'string') return [...names].reduce((text, [copy, name]) => text.split(copy).join(name), value);
    if (Array.isArray(value)) return value.map(rename);
    if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value;
    return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, rename(each)]));
  };
  try {
    return rename(await work()) as Result;
  } catch (error) {
    if (error instanceof InspectorError) Object.assign(error, rename({ ...(error as object), message: error.message }));
    throw error;
  }
}

type NewContent = { file: string; sha256?: string } | { text: string };

async function measure(content: NewContent): Promise<{ bytes: number; sha256: string }> {
  if ('text' in content) return { bytes: Buffer.byteLength(content.text), sha256: crypto.hash('sha256', content.text) };
  return { bytes: fs.statSync(content.file).size, sha256: content.sha256 ?? (await hashFile(content.file)).sha256 };
}

/**
 * Creates a file on a host, completely or not at all, and never overwrites one. Only its owner may read it.
 * @param content A local file with its digest if that is known, or the text. Null only checks that the file could be written, and makes its directory.
 * @throws {UsageError} If the name is taken, or the file cannot be written.
 */
export async function writeOnHost(place: HostPath, content: NewContent | null): Promise<void> {
  if (/(?:^~?|\/)$/.test(place.path))
    throw new UsageError(`${shown(place)} is a directory`, 'Add the name of a new file');
  const read = (): AsyncIterable<Buffer> | Buffer[] =>
    content === null ? [] : 'text' in content ? [Buffer.from(content.text)] : fs.createReadStream(content.file);
  const { bytes, sha256 } = content === null ? { bytes: 0, sha256: '' } : await measure(content);
  const file = pathForScript(place);
  const args = [file, path.posix.dirname(file), sha256, String(bytes + SPARE_ON_HOST)];
  const end = await asUserThenRoot(place, 'write', (asLoginUser) =>
    hostOf(place).run(shellScript('sites/paths/shell/write-new-file.sh'), args, { asLoginUser, input: read() }),
  );
  if (end.code === NO_ROOM) {
    const sizes = `${showSize(Number(end.stdout))} free in ${path.posix.dirname(file)}, and the file needs ${showSize(bytes + SPARE_ON_HOST)}`;
    throw new RefusedError(
      'no-space',
      `${hostOf(place).name} has ${sizes}`,
      `${FREE_SPACE_ON_HOST}. Or choose another disk`,
    );
  }
  if (end.code !== 0)
    throw cannotWrite(shown(place), end.code === EXISTS ? { code: 'EEXIST' } : new Error(complaint(end)));
}
