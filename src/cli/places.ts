import { Flags } from '@oclif/core';
import {
  EXIT,
  type ExitCode,
  type InspectorError,
  PermissionError,
  UnknownStoreError,
  UnreadableError,
  UsageError,
} from '../engine/errors.ts';
import type { Finding } from '../engine/model/finding.ts';
import type { MemberReading, Progress } from '../engine/model/reading.ts';
import { type OpenedMember, type OpenOptions, openPlaces } from '../engine/places/open.ts';
import { unreadableFinding } from '../engine/places/unreadable.ts';
import { encryptionFlags, type EncryptionFlagValues, keysFrom } from './encryption-flags.ts';
import { walDirFlag } from './flags.ts';
import { withWaysOut } from './wrong-place.ts';

/** The flags of every command that takes places. */
export const placeFlags = {
  'wal-dir': walDirFlag,
  from: Flags.string({
    helpValue: '<file>',
    summary: 'Read the data directory from a static pod manifest, systemd unit or server configuration',
  }),
  ...encryptionFlags,
};

export type PlaceFlagValues = EncryptionFlagValues & { 'wal-dir'?: string | undefined; from?: string | undefined };

/**
 * Opens what the command line names; `command` is the one to type with the members of a directory above them. @throws
 * {UsageError} When it names nothing.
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
  const walDir = flags['wal-dir'];
  const opened = await openPlaces(words, {
    ...options,
    ...keysFrom(flags),
    ...(walDir === undefined ? {} : { walDir }),
    ...(flags.from === undefined ? {} : { from: flags.from }),
  });
  return withWaysOut(opened, command);
}

/**
 * For commands that judge members against each other: a disk that this user may not read may be the best of them, so
 * nothing is said without it.
 * @throws {PermissionError} With the command to type.
 */
export function refuseUnpermitted(opened: readonly OpenedMember[]): void {
  for (const member of opened)
    if (member.kind === 'unreadable' && member.error instanceof PermissionError) throw member.error;
}

/** Why nothing at all could be read; null when something was. */
export function nothingRead(opened: readonly OpenedMember[]): InspectorError[] | null {
  const errors = opened.flatMap((member) => (member.kind === 'unreadable' ? [member.error] : []));
  return errors.length === opened.length ? errors : null;
}

/** The same where no place holds a member's data at all, damaged or not: the wrong places were named. */
export function wrongPlaces(opened: readonly OpenedMember[]): InspectorError[] | null {
  const errors = nothingRead(opened);
  const isWrong = (error: InspectorError): boolean =>
    error instanceof UnknownStoreError || error instanceof UnreadableError;
  return errors?.every(isWrong) === true ? errors : null;
}

/** The one member whose log is to be walked: evidence holds no entries. */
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

/** The directories that were read where they lie: nothing may be written into them. */
export function originals(opened: readonly OpenedMember[]): string[] {
  return opened.flatMap((member) => (member.kind === 'reading' && member.isOriginal ? [member.directory] : []));
}

/** What the places themselves have to say: readers' findings, and why a place could not be read. */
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
