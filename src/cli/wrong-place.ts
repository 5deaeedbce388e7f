import fs from 'node:fs';
import path from 'node:path';
import type { OpenedMember } from '../engine/places/open.ts';
import { isNotData } from '../engine/system/not-data.ts';
import { isBackupFile } from '../engine/workflows/snapshot/backups.ts';
import { type InspectorError, UnknownStoreError } from '../engine/errors.ts';
import { command, type Command } from '../engine/model/command.ts';
import { loadReaders, type Readers } from '../engine/products/index.ts';

const MAX_ENTRIES = 1000;

/**
 * Places without Raft data that are next to the right ones: their errors then name those, and the one command to type.
 * @param id The command to suggest with the right directories.
 */
export async function withWaysOut(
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
    if (members === undefined) return { ...member, error: isSnapshot(member.path) };
    return members.length === 0 ? member : { ...member, error: areBelow(member.path, members, next) };
  });
}

function isSnapshot(place: string): InspectorError {
  return new UnknownStoreError(`${place} is a snapshot, not the data of a member`, 'Inspect it as a snapshot', {
    next: [command('snapshot inspect', [place])],
  });
}

function areBelow(place: string, members: readonly string[], next: Command[]): InspectorError {
  const names = members.map((member) => path.basename(member));
  const [list, hint] =
    names.length === 1
      ? [`${names[0]} in it does`, 'Name that directory']
      : [`${names.slice(0, -1).join(', ')} and ${names.at(-1)} in it do`, 'Name those directories'];
  return new UnknownStoreError(`${place} holds no Raft data, but ${list}`, hint, { next });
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
    return []; // a file, or not ours to read: the first error says so
  }
}
