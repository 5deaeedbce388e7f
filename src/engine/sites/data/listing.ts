import crypto from 'node:crypto';
import path from 'node:path';
import { z } from 'zod';
import { RefusedError, UnreadableError, UsageError } from '../../errors.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { isBelow } from '../../system/scope.ts';
import { shellScript } from '../../system/shell-script.ts';
import { type HostUser, refusalOf, scriptError } from './call.ts';
import { type HostData, isKeyFile, isMainFile, LOG_PLACE, placeName, STORE_DIRECTORIES } from './shape.ts';

/** A file or directory on a host. */
export interface HostEntry {
  /** Its place in a copy of the data directory, which is `''` itself. */
  readonly path: string;
  /** Its path on the host. */
  readonly source: string;
  readonly bytes: number;
  readonly allocatedBytes: number;
  /** `uid:gid`. */
  readonly owner: string;
  /** In octal. */
  readonly mode: string;
  readonly modifiedMs: number;
  readonly inode: string;
  /** Its size, inode and modification time, as the swap compares them. */
  readonly stamp: string;
  /** Differs after any change. Null if the file is so new that a further write might not show. */
  readonly version: string | null;
}

export interface HostDirectory extends HostEntry {
  readonly real: string;
  /** Files can be renamed between directories with the same value. */
  readonly mount: string;
  readonly freeBytes: number;
}

const noteSchema = z.object({
  /** By the operator's clock, but later than that of every earlier change on the host. */
  at: z.string(),
  /** The directory that takes the replaced files, relative to the data directory. Null if there were none. */
  kept: z.string().nullable(),
  only: z.array(z.string()).readonly().nullable(),
  walDir: z.string().nullable(),
  /** The id of the plan that the change belongs to. */
  plan: z.string().nullable(),
  /** A digest of the files that the plan has put in place. */
  result: z.string().optional(),
  /** Whether the data directory is empty afterwards. */
  leavesNoFiles: z.boolean().optional(),
});

/** What a journal on a host records about its change. */
export type ChangeNote = z.infer<typeof noteSchema>;

export interface HostJournal extends ChangeNote {
  /** `change-<id>` or `undo-<id>`. */
  readonly name: string;
  /** An interrupted change is `abandoned` by the first step of its undo. */
  readonly state: 'begun' | 'done' | 'abandoned';
}

/** The member's data on a host at one moment. */
export interface Listing {
  readonly data: HostData;
  /** Each directory comes before those in it. */
  readonly directories: readonly HostDirectory[];
  readonly files: readonly HostEntry[];
  /** They are never read or moved, and are not among `files`. */
  readonly keyFiles: readonly HostEntry[];
  readonly journals: readonly HostJournal[];
  readonly user: HostUser | null;
  /** The free space of the data directory, or of the place where it would be created. */
  readonly freeBytes: number;
  /** Whether a directory can be made beside the data directory, on the same filesystem. */
  readonly hasRoomBeside: boolean;
  /** The server's user as `uid:gid`, if it is known. */
  readonly owner: string | null;
  readonly hasher: Hasher;
  /** Whether files are compressed on their way to and from the host. */
  readonly isCompressed: boolean;
}

/** A program on the host, and the same algorithm here. */
export interface Hasher {
  readonly program: string;
  readonly algorithm: string;
}

const SHA256: Hasher = { program: 'sha256sum', algorithm: 'sha256' };
/** This is about three times as fast as the sha256sum of most distributions. */
const BLAKE2: Hasher = { program: 'b2sum', algorithm: 'blake2b512' };

const MAX_LISTING_BYTES = 16 * 1024 ** 2;
const MAX_FILE_BYTES = 1024 ** 4;
const CONTROL = /\p{Cc}/u;

/** @throws {UsageError} For a path that the scripts cannot handle. */
function normalized(data: HostData): HostData {
  const clean = (directory: string): string => {
    const plain = path.posix.normalize(directory).replace(/\/$/, '');
    if (plain === '' || CONTROL.test(plain))
      throw new UsageError(
        `${JSON.stringify(directory)} on ${data.host.name} cannot be a data directory`,
        'Name the data directory of one member',
      );
    return plain.startsWith('/') ? plain : `./${plain}`;
  };
  const dataDir = clean(data.dataDir);
  const walDir = data.walDir === null ? null : clean(data.walDir);
  return { ...data, dataDir, walDir: walDir === `${dataDir}/${LOG_PLACE}` ? null : walDir };
}

/** Lists a member's data in one call, which changes nothing. It waits for a swap that is still running on the host. */
export async function listData(given: HostData): Promise<Listing> {
  const data = normalized(given);
  const { host, dataDir, walDir, only, owner } = data;
  const linkable = `/${STORE_DIRECTORIES.join('/')}/`;
  const args = [dataDir, walDir ?? '', LOG_PLACE, only?.join('\n') ?? '', linkable, owner ?? ''];
  for (let attempt = 1; ; attempt += 1) {
    const result = await host.run(shellScript('sites/data/shell/list.sh'), args, { maxBytes: MAX_LISTING_BYTES });
    if (result.code === 0) return withContainerUser(parseListing(data, result.stdout));
    // A running server may remove a file just as it is listed.
    if (refusalOf(result)[0] !== 'changing' || attempt === 3) throw scriptError(data, result, 'read');
  }
}

/** A script sees no process of another container. */
export async function findContainerUser({ host, dataDir }: HostData): Promise<HostUser | null> {
  return (await host.container?.mayRun()) === true ? { pid: '1', program: 'the server', file: dataDir } : null;
}

async function withContainerUser(listing: Listing): Promise<Listing> {
  return { ...listing, user: listing.user ?? (await findContainerUser(listing.data)) };
}

function parseListing(data: HostData, text: string): Listing {
  const lines = text.split('\n');
  const end = lines.indexOf('mounts');
  if (end === -1) throw malformed(data);
  const rows = lines.slice(0, end).map((line) => line.split('\t'));
  const all = (kind: string): string[][] => rows.filter(([first]) => first === kind).map((row) => row.slice(1));
  const nowMs = Number(all('now')[0]?.[0]) * 1000;
  // The kernel escapes spaces and similar characters as three octal digits.
  const mounts = lines
    .slice(end + 1)
    .map((line) => line.replaceAll(/\\([0-7]{3})/g, (_, code: string) => String.fromCodePoint(parseInt(code, 8))));
  const [reals, frees] = [all('real'), all('free')];
  const directories = all('directory').map((fields, at): HostDirectory => {
    const real = reals[at]?.[0] ?? '';
    const above = mounts.filter((mount) => isBelow(real, mount)).sort((a, b) => b.length - a.length);
    return {
      ...parseEntry(data, fields, nowMs),
      real,
      mount: `${fields[4]} ${above[0]}`,
      freeBytes: product(frees[at]),
    };
  });
  const twice = directories.find(({ real }, at) => directories.findIndex((other) => other.real === real) < at);
  const link = all('link').find(([file = '']) => isMainFile(placeInCopy(data, file)) || file.endsWith('.wal'));
  if (twice !== undefined || link !== undefined)
    throw new RefusedError(
      'symlink',
      `${twice?.source ?? link?.[0]} on ${data.host.name} is a symbolic link that cannot be replaced safely`,
      'Put the file or directory itself in its place',
    );
  const [pid, program = '', file = ''] = all('user')[0] ?? [];
  const owner = /^(\d+)(?::(\d+))?$/.exec(all('owner')[0]?.[0] ?? '');
  // No server writes a name that is not UTF-8, and such a name could not be passed back to the host.
  const isNamed = (entry: HostEntry): boolean => !entry.path.includes('\uFFFD');
  const files = all('file')
    .map((fields) => parseEntry(data, fields, nowMs))
    .filter(isNamed);
  return {
    data,
    directories: directories.filter(isNamed),
    files: files.filter((entry) => !isKeyFile(entry.path)),
    keyFiles: files.filter((entry) => isKeyFile(entry.path)),
    journals: all('journal').map(([name = '', state, note = '']) => {
      const parsed = noteSchema.safeParse(tryParseJson(note));
      if (!parsed.success || (state !== 'begun' && state !== 'done' && state !== 'abandoned')) throw malformed(data);
      return { ...parsed.data, name, state };
    }),
    user: pid === undefined ? null : { pid, program, file },
    freeBytes: product(all('room')[0]),
    hasRoomBeside: all('beside').length > 0 && !directories.slice(0, 1).some(({ real }) => mounts.includes(real)),
    owner: owner === null ? null : `${owner[1]}:${owner[2] ?? owner[1]}`,
    hasher: all('hasher').length > 0 && crypto.getHashes().includes(BLAKE2.algorithm) ? BLAKE2 : SHA256,
    isCompressed: data.prefersCompression === true && all('gzip').length > 0,
  };
}

function product([blocks, size]: readonly string[] = []): number {
  return Number(blocks) * Number(size);
}

function parseEntry(data: HostData, fields: readonly string[], nowMs: number): HostEntry {
  const [size, blocks, owner = '', mode = '', , inode = '', modified = '', changed = '', source = ''] = fields;
  const [bytes, modifiedMs, changedMs] = [Number(size), parseTime(modified), parseTime(changed)];
  const isValid = /^\d+:\d+ [0-7]{1,4} \d+ \d+$/.test(`${owner} ${mode} ${size} ${blocks}`) && bytes <= MAX_FILE_BYTES;
  if (!isValid || fields.length !== 9 || Number.isNaN(modifiedMs + changedMs)) throw malformed(data);
  const stamp = `${size} ${inode} ${modified}`;
  const isTooNew = !/\.\d*[1-9]/.test(changed) && nowMs - changedMs < 3000;
  return {
    path: placeInCopy(data, source),
    source,
    bytes,
    allocatedBytes: Number(blocks) * 512,
    owner,
    mode,
    modifiedMs,
    inode,
    stamp,
    version: isTooNew ? null : `${stamp} ${changed}`,
  };
}

/** Parses a time as `stat` prints it in UTC. */
function parseTime(text: string): number {
  return Date.parse(`${text.slice(0, 23).replace(' ', 'T')}Z`);
}

/** The result is checked, because it becomes a path on this machine. */
function placeInCopy(data: HostData, source: string): string {
  const { dataDir, walDir } = data;
  if (source === dataDir) return '';
  const isLog = walDir !== null && isBelow(source, walDir);
  if (!isLog && !isBelow(source, dataDir)) throw malformed(data);
  const below = isLog ? `${LOG_PLACE}${source.slice(walDir.length)}` : source.slice(dataDir.length + 1);
  if (below.split('/').some((part) => ['', '.', '..'].includes(part) || part.includes('\0'))) throw malformed(data);
  return below;
}

function malformed(data: HostData): UnreadableError {
  return new UnreadableError(
    placeName(data),
    'the host sent a list of files that cannot be understood',
    'Check that it has the stat of GNU coreutils or of BusyBox',
  );
}
