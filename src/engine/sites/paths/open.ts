import fs from 'node:fs';
import path from 'node:path';
import { InspectorError, UnknownStoreError, UnreadableError, UsageError } from '../../errors.ts';
import { HostError } from '../host.ts';
import type { Evidence } from '../../model/evidence.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import type { MemberReading, ReadOptions } from '../../model/reading.ts';
import { isFile, isDirectory, listDirectory } from '../../system/file-source.ts';
import { permissionError, readPermitted } from '../../system/permission.ts';
import { findMember, isArchive, unpackArchive } from './archive.ts';
import { finding } from '../../model/finding.ts';
import { checkConfiguredId, type ConfiguredId } from './configured-id.ts';
import { looksLikeEvidence, openEvidence } from './evidence-file.ts';
import { chooseLabels, localPlace, type Place, parsePlace } from './place.ts';
import { type HostPath, MissingOnHostError, parseHostPath } from './host-path.ts';
import { loadReaders } from '../../products/index.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { HalfSwappedError, isStartBlocker } from '../../system/start-blocker.ts';
import { commandText } from '../../model/command.ts';
import { orElse } from '../../system/or-else.ts';

/** Where the files of a member were read from. */
export interface PlaceFiles {
  /** The path that was given, or its unpacked copy, which exists until this process ends. */
  directory: string;
  /** False for the unpacked copy of an archive or of another host's directory. */
  isOriginal: boolean;
}

type MemberData =
  | ({ kind: 'reading'; reading: MemberReading } & PlaceFiles)
  | { kind: 'evidence'; evidence: Evidence }
  | { kind: 'unreadable'; error: InspectorError };

export type OpenedMember = { label: string; path: string } & MemberData;

export interface OpenOptions extends ReadOptions {
  /** A manifest, unit or server configuration that names one more directory. */
  from?: string;
  /** The id that the settings of the last place give it, if the caller has read them. */
  configuredId?: ConfiguredId;
  /** With `report`, a remote host may send evidence instead of its files. The default is `records`. */
  need?: 'report' | 'records';
  /** Puts the separate log of a remote member into its copy, because a plan needs one directory with both. */
  joinsLog?: boolean;
}

/** `own` is the name that the member has in its own data. */
type Content = { own: string | null } & MemberData;

/**
 * Opens the members that the arguments name. One that cannot be read is returned as `unreadable`, so that it does not
 * hide the others.
 * @throws {UsageError} If an argument is not a path, or two members have the same label.
 */
export async function openPlaces(args: readonly string[], options: OpenOptions = {}): Promise<OpenedMember[]> {
  const wanted: { place: Place; walDir: string | undefined }[] = args.map((word) => ({
    place: preferLocal(parsePlace(word)),
    walDir: options.walDir,
  }));
  let { configuredId } = options;
  let assumption: string | undefined;
  if (options.from !== undefined) {
    const { serverFrom } = await import('../settings/local-start.ts');
    const server = await serverFrom(options.from);
    ({ assumption } = server);
    if (server.serverId !== undefined) configuredId = { file: options.from, id: server.serverId };
    wanted.push({
      place: { kind: 'local', label: server.name, path: server.dataDir },
      walDir: options.walDir ?? server.walDir ?? undefined,
    });
  }
  // All hosts are asked at once, so that the waits for those that are down overlap.
  const fetches = await Promise.allSettled(
    wanted.map(async ({ place, walDir }) => (place.kind === 'remote' ? fetchRemote(place, walDir, options) : null)),
  );
  const opened: { place: Place; content: Content }[] = [];
  for (const [at, { place, walDir }] of wanted.entries())
    opened.push({ place, content: await tryOpen(place, () => open(place, walDir, fetches[at], options)) });
  // A host that could not be used is called by its name, unless another place may be called that too.
  const names = opened.map(
    ({ place, content }) =>
      place.label ??
      (content.kind === 'unreadable' && content.error instanceof HostError ? content.error.host : content.own),
  );
  const labels = chooseLabels(
    opened.map(({ place, content }, at) => {
      const isShared = names.filter((name) => name === names[at]).length > 1;
      return { given: place.label, own: content.own ?? (isShared ? null : (names[at] ?? null)), path: place.path };
    }),
  );
  const members = opened.map(({ place, content }, at) => toMember(content, labels[at] ?? place.path, place.path));
  const last = members.at(-1);
  if (configuredId !== undefined && last?.kind === 'reading')
    last.reading.findings.push(...checkConfiguredId(last.reading, configuredId));
  if (assumption !== undefined && last?.kind === 'reading') {
    const fix = 'If that is wrong, name the unit of the server, or its data directory';
    last.reading.findings.push(finding('path-assumed', 'warn', assumption, { member: last.label, fix }));
  }
  return members;
}

/** A name such as `backup-05:51:25` is local if it exists here. `host:/path` always means the host. */
function preferLocal(place: Place): Place {
  const isLocal = place.kind === 'remote' && !place.directory.startsWith('/') && fs.existsSync(place.path);
  return isLocal ? localPlace(place.label, place.path) : place;
}

function toMember(content: Content, label: string, shown: string): OpenedMember {
  const { own: _, ...data } = content;
  if (data.kind === 'reading') {
    data.reading.report.label = label;
    data.reading.report.path = shown;
    for (const each of data.reading.findings) each.member ??= label;
  }
  return { label, path: shown, ...data };
}

async function tryOpen(place: Place, attempt: () => Promise<Content>): Promise<Content> {
  try {
    return await attempt();
  } catch (error) {
    if (!(error instanceof InspectorError) || (error.exitCode === 2 && error.code !== 'UNREADABLE')) throw error;
    // A timeout applies to the whole command, and not to one local member.
    if (error.code === 'UNREACHABLE' && place.kind !== 'remote') throw error;
    return { kind: 'unreadable', error, own: null };
  }
}

/** The temporary copies of a remote place and of its WAL directory. */
interface Fetched {
  readonly copy: string;
  readonly walDir: string | undefined;
}

async function fetchRemote(
  remote: Extract<Place, { kind: 'remote' }>,
  walDir: string | undefined,
  { need, keys, joinsLog }: OpenOptions,
): Promise<Fetched> {
  const { fetchCopy, fetchEvidence } = await import('./remote-files.ts');
  const place: HostPath = { host: remote.target, path: remote.directory };
  const isReportEnough = need === 'report' && walDir === undefined && keys === undefined;
  const copy = (isReportEnough ? await fetchEvidence(place) : null) ?? (await fetchCopy(place));
  if (walDir === undefined) return { copy, walDir };
  try {
    const log = await fetchCopy(parseHostPath(walDir) ?? { ...place, path: walDir });
    const usual = path.join(copy, (await import('../data/shape.ts')).LOG_PLACE);
    if (joinsLog !== true || !isDirectory(path.dirname(usual))) return { copy, walDir: log };
    fs.rmSync(usual, { recursive: true, force: true });
    fs.renameSync(log, usual);
    return { copy, walDir: undefined };
  } catch (error) {
    // The operator may have copied the WAL to this machine.
    if (error instanceof MissingOnHostError && isDirectory(walDir)) return { copy, walDir };
    throw error;
  }
}

async function open(
  place: Place,
  givenWalDir: string | undefined,
  fetch: PromiseSettledResult<Fetched | null> | undefined,
  options: OpenOptions,
): Promise<Content> {
  if (fetch?.status === 'rejected') throw fetch.reason;
  const { from: _from, need: _need, joinsLog: _joinsLog, walDir: _walDir, ...rest } = options;
  const walDir = fetch?.value == null ? givenWalDir : fetch.value.walDir;
  const read: ReadOptions = walDir === undefined ? rest : { ...rest, walDir };
  if (fetch?.value != null) {
    const { copy } = fetch.value;
    if (isArchive(copy)) return openArchive(copy, place.path, read);
    if (isFile(copy) && looksLikeEvidence(copy)) return openEvidence(copy, place.path);
    const member = await findMember(isFile(copy) ? path.dirname(copy) : copy, place.path, read).catch(
      (error: unknown) => {
        if (!(error instanceof UnknownStoreError)) throw error;
        throw new UnknownStoreError(
          error.message,
          'Name the data directory of a member. For a backup, use snapshot inspect',
        );
      },
    );
    return readMember(member, place.path, read);
  }
  if (walDir !== undefined && parseHostPath(walDir) !== null)
    throw new UsageError(
      `--wal-dir ${walDir} is on another host, and ${place.path} is on this machine`,
      'Name the data directory on that host too, as host:path',
    );
  checkExists(place.path, place.label === null ? null : `${place.label}=${place.path}`);
  // The name counts too, so that an archive with a damaged beginning is reported as such.
  if (isArchive(place.path) || (place.kind === 'archive' && isFile(place.path)))
    return openArchive(place.path, place.path, read);
  if (isEvidenceFile(place.path)) return openEvidence(place.path, place.path);
  return readMember(place.path, place.path, read);
}

/** The name counts too, so that a file which is no longer UTF-8 is reported as such. */
function isEvidenceFile(file: string): boolean {
  return isFile(file) && (file.endsWith('.evidence.json') || looksLikeEvidence(file));
}

async function openArchive(file: string, shown: string, read: ReadOptions): Promise<Content> {
  const { directory } = await unpackArchive(file, shown);
  return readMember(await findMember(directory, shown, read), shown, read);
}

async function readMember(directory: string, shown: string, read: ReadOptions): Promise<Content> {
  const { readerFor } = await loadReaders();
  let reading: MemberReading | undefined;
  try {
    reading = readPermitted(() => readerFor(directory, shown, read).read(directory, read));
  } finally {
    if (reading?.report.health !== 'ok') refuseHalfSwapped(directory, shown);
  }
  return { kind: 'reading', reading, own: reading.report.name, directory, isOriginal: directory === shown };
}

/**
 * Checks the path without opening it, so that a FIFO cannot block.
 * @throws {UnreadableError} If it is not a readable file or directory.
 */
function checkExists(file: string, asTyped: string | null): void {
  let stat: fs.Stats;
  try {
    stat = fs.statSync(file);
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code ?? '';
    if (code === 'EACCES') throw permissionError(file, cause);
    const words: Record<string, string> = {
      ENOENT: 'no such file or directory',
      ELOOP: 'a loop of symbolic links',
      ENOTDIR: 'part of its path is not a directory',
      ENAMETOOLONG: 'the name is too long',
    };
    // `a=b` means the path b with the label a, even if a directory named `a=b` exists.
    const hint =
      asTyped !== null && fs.existsSync(asTyped)
        ? `${asTyped.split('=')[0]} was read as a label. If you mean the path ${asTyped}, ` +
          `write ${shellQuote(`./${asTyped}`)}`
        : undefined;
    throw new UnreadableError(file, words[code] ?? code, hint, { cause });
  }
  if (stat.isFIFO()) throw new UnreadableError(file, 'is a FIFO, not a file or directory', 'Name the data directory');
  if (!stat.isFile() && !stat.isDirectory())
    throw new UnreadableError(file, 'is neither a file nor a directory', 'Name the data directory');
  if (stat.isFile() && stat.size === 0)
    throw new UnreadableError(file, 'is empty, 0 bytes', 'The copy may have failed: copy it again');
  try {
    fs.accessSync(file, stat.isDirectory() ? fs.constants.R_OK | fs.constants.X_OK : fs.constants.R_OK);
  } catch (cause) {
    throw permissionError(file, cause);
  }
}

/** Names are checked breadth first, so a server's own files come long before this limit. */
const MAX_NAMES = 2000;

/** @throws {HalfSwappedError} If the directory contains the start blocker of a recovery. */
export function refuseHalfSwapped(directory: string, shown: string): void {
  const names = [''];
  for (const below of names) {
    const file = path.join(directory, below);
    // Errors are ignored: a database has few files, and the reader reports those that cannot be read.
    if (isDirectory(file)) {
      const inside = names.length < MAX_NAMES ? orElse(() => listDirectory(file, MAX_NAMES), []) : [];
      names.push(...inside.map((name) => path.join(below, name)));
    } else if (orElse(() => isStartBlocker(file, REAL_FILES), false))
      throw new HalfSwappedError(
        shown,
        `recover apply, undo or fence was interrupted here, and ${below || 'this file'} keeps the server from starting`,
        `No data is lost. Run that command again to finish it; ${commandText('recover status')} shows where it stopped`,
      );
  }
}
