import fs from 'node:fs';
import path from 'node:path';
import {
  EXIT,
  type ExitCode,
  type InspectorError,
  PermissionError,
  UnknownStoreError,
  UnreachableError,
  UnreadableError,
  UsageError,
} from '../../engine/errors.ts';
import { HostError } from '../../engine/sites/host.ts';
import type { Finding } from '../../engine/model/finding.ts';
import { showList } from '../../engine/model/measure-words.ts';
import type { MemberReading, Progress } from '../../engine/model/reading.ts';
import { type OpenedMember, type OpenOptions, openPlaces } from '../../engine/sites/paths/open.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';
import { unreadableFinding } from '../../engine/sites/paths/unreadable.ts';
import { hasProc } from '../../engine/system/proc.ts';
import { manner } from '../frame/output-options.ts';
import { writeError } from '../frame/output.ts';
import { encryptionFlags, keysFrom } from './encryption.ts';
import { textFlag, walDirFlag, type Values } from './common.ts';
import { isNotData } from '../../engine/system/not-data.ts';
import { isBackupFile } from '../../engine/operations/snapshot/backups.ts';
import { type Command, command } from '../../engine/model/command.ts';
import { loadReaders, type Readers } from '../../engine/products/index.ts';

const MAX_ENTRIES = 1000;

/**
 * Improves the error for a place that is a snapshot or the parent of data directories, by suggesting the right command.
 * @param id The command to suggest with the right directories.
 */
async function suggestRightPlaces(
  opened: readonly OpenedMember[],
  id: 'inspect member' | 'recover pick',
): Promise<OpenedMember[]> {
  const below = new Map<OpenedMember, string[]>();
  for (const member of opened) {
    const isUnknown = member.kind === 'unreadable' && member.error instanceof UnknownStoreError;
    if (isUnknown && !(await isBackupFile(member.path))) below.set(member, membersIn(member.path, await loadReaders()));
  }
  const all = opened.flatMap((member) => below.get(member) ?? [member.path]);
  const next = [command(id, all)];
  return opened.map((member) => {
    if (member.kind !== 'unreadable' || !(member.error instanceof UnknownStoreError)) return member;
    const members = below.get(member);
    if (members === undefined) return { ...member, error: isSnapshot(member.path, id) };
    return members.length === 0 ? member : { ...member, error: areBelow(member.path, members, next) };
  });
}

function isSnapshot(place: string, id: 'inspect member' | 'recover pick'): InspectorError {
  const isPick = id === 'recover pick';
  const hint = isPick ? 'A snapshot is restored with snapshot restore, and needs no plan' : 'Inspect it as a snapshot';
  const next = [command(isPick ? id : 'snapshot inspect', [place])];
  return new UnknownStoreError(`${place} is a snapshot, not the data of a member`, hint, { next });
}

function areBelow(place: string, members: readonly string[], next: Command[]): InspectorError {
  const names = members.map((member) => path.basename(member));
  const [verb, hint] = names.length === 1 ? ['does', 'Name that directory'] : ['do', 'Name those directories'];
  return new UnknownStoreError(`${place} holds no Raft data, but ${showList(names)} in it ${verb}`, hint, { next });
}

/** The members' directories directly below a directory. */
function membersIn(directory: string, { detectReader }: Readers): string[] {
  try {
    return fs
      .readdirSync(directory, { withFileTypes: true })
      .slice(0, MAX_ENTRIES)
      .filter((entry) => entry.isDirectory() && !isNotData(entry.name))
      .filter((entry) => detectReader(path.join(directory, entry.name)) !== null)
      .map((entry) => path.join(directory, entry.name))
      .sort();
  } catch {
    return []; // It is a file or is not readable, which the original error already says.
  }
}

/** The flags of every command that takes places. */
export const placeFlags = {
  'wal-dir': walDirFlag,
  from: textFlag(
    '<[host:]file>',
    'Read the data directory from a static pod manifest, systemd unit or server configuration',
  ),
  ...encryptionFlags,
};

export type PlaceFlagValues = Values<typeof placeFlags>;

/**
 * Opens the places on the command line. If one is the parent of data directories, its error suggests `command`.
 * @throws {UsageError} If no place is given.
 */
export async function openNamed(
  words: string[],
  flags: PlaceFlagValues,
  {
    command = 'inspect member',
    ...options
  }: OpenOptions & { progress: Progress; command?: 'inspect member' | 'recover pick' },
): Promise<OpenedMember[]> {
  if (words.length === 0 && flags.from === undefined)
    throw new UsageError('no data directory given', 'Add one, or --from <manifest, unit or configuration>');
  const remote = await placeFromHost(flags.from);
  const walDir = flags['wal-dir'] ?? remote?.walDir;
  if (remote?.walDir !== undefined && words.length > 0 && flags['wal-dir'] === undefined)
    throw new UsageError(
      `--from ${flags.from} names a WAL directory, which the other places may not have`,
      `Name the place as ${remote.word}, and give --wal-dir if all have the same one`,
    );
  const opened = await openPlaces(remote === null ? words : [...words, remote.word], {
    ...options,
    ...keysFrom(flags),
    ...(remote?.id !== undefined && { configuredId: { file: flags.from ?? '', id: remote.id } }),
    ...(walDir === undefined ? {} : { walDir }),
    ...(flags.from === undefined || remote !== null ? {} : { from: flags.from }),
  });
  if (originals(opened).length > 0 && !hasProc() && !manner().quiet)
    writeError('This system has no /proc, so it is not checked whether a server is running on these files.\n');
  return suggestRightPlaces(opened, command);
}

/** The data directory that `--from host:file` names. Null if that file is on this machine. */
async function placeFromHost(
  from: string | undefined,
): Promise<{ word: string; walDir: string | undefined; id: string | undefined } | null> {
  const file = from === undefined ? null : parseHostPath(from);
  if (file === null) return null;
  const { hostOf } = await import('../../engine/sites/paths/remote-files.ts');
  const { findServer } = await import('../../engine/sites/platforms.ts');
  const { data, facts } = await findServer(hostOf(file), { from: file.path });
  return {
    word: `${file.host}:${data.dataDir}`,
    id: facts.serverId,
    walDir: data.walDir === null ? undefined : `${file.host}:${data.walDir}`,
  };
}

/**
 * For commands that rank members. The data that this user may not read could be the best, so no result is given
 * without it. The same holds for a host that could not be used, unless it may be lost.
 * @throws {PermissionError} With the command to type.
 * @throws {HostError} Also if no host could be reached and nothing else was read.
 */
export function refuseUnpermitted(opened: readonly OpenedMember[]): void {
  for (const error of placeErrors(opened)) if (error instanceof PermissionError) throw error;
  const answered = hostErrors(opened).find((error) => !error.mayBeLost);
  if (answered !== undefined) throw answered;
  if (nothingRead(opened) !== null) refuseUnreached(opened);
}

/** The command with sudo, if this user may not read one of the places. */
export function withRights(opened: readonly OpenedMember[]): Command[] {
  return placeErrors(opened).flatMap((error) => (error instanceof PermissionError ? error.next : []));
}

/** Why places could not be read. */
export function placeErrors(opened: readonly OpenedMember[]): InspectorError[] {
  return opened.flatMap((member) => (member.kind === 'unreadable' ? [member.error] : []));
}

/** Why hosts could not be used. Nothing is known about the data on them. */
export function hostErrors(opened: readonly OpenedMember[]): HostError[] {
  return placeErrors(opened).filter((error) => error instanceof HostError);
}

/** @throws {UnreachableError} Naming each host that could not be used, if there is one. */
export function refuseUnreached(opened: readonly OpenedMember[]): void {
  const [first, ...others] = hostErrors(opened);
  if (first === undefined) return;
  const lines = [first, ...others].map(({ message }) => message);
  throw others.length === 0 ? first : new UnreachableError(lines.join('; '), first.hint, { lines });
}

/** The errors, if no place could be read. Otherwise null. */
export function nothingRead(opened: readonly OpenedMember[]): InspectorError[] | null {
  const errors = placeErrors(opened);
  return errors.length === opened.length ? errors : null;
}

/** The errors, if no place contains a member's data, not even damaged data. The operator then gave the wrong paths. */
export function wrongPlaces(opened: readonly OpenedMember[]): InspectorError[] | null {
  const errors = nothingRead(opened);
  const isWrong = (error: InspectorError): boolean =>
    error instanceof UnknownStoreError || error instanceof UnreadableError;
  return errors?.every(isWrong) === true ? errors : null;
}

/** The single member whose log a command reads. An evidence file is refused, because it has no entries. */
export function oneReading(opened: readonly OpenedMember[]): MemberReading {
  const [only] = opened;
  if (only === undefined || opened.length > 1)
    throw new UsageError('this command takes one data directory', 'Run it once for each');
  if (only.kind === 'unreadable') throw only.error;
  if (only.kind === 'evidence')
    throw new UsageError(
      `${only.path} is evidence, which holds no entries`,
      'Name the data directory it was collected from',
    );
  return only.reading;
}

/** The directories that were read in place. Nothing may be written into them. */
export function originals(opened: readonly OpenedMember[]): string[] {
  return opened.flatMap((member) => (member.kind === 'reading' && member.isOriginal ? [member.directory] : []));
}

/** The readers' findings, and one finding for each place that could not be read. */
export function placeFindings(opened: readonly OpenedMember[]): Finding[] {
  return opened.flatMap((member) =>
    member.kind === 'reading'
      ? member.reading.findings
      : member.kind === 'evidence'
        ? member.evidence.findings
        : [unreadableFinding(member.label, member.error)],
  );
}

/** Exit 11 for each member whose key was not given. */
export function lockedExits(opened: readonly OpenedMember[]): ExitCode[] {
  return opened.flatMap((member) =>
    member.kind === 'reading' && member.reading.report.health === 'encrypted' ? [EXIT.unverifiable] : [],
  );
}
