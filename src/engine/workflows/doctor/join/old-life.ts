import { detectReader } from '../../../products/readers.ts';
import { listDirectory } from '../../../system/file-source.ts';
import { readPermitted } from '../../../disk/permission.ts';
import { InspectorError, PermissionError } from '../../../errors.ts';
import type { MemberList } from '../../../live/member-list.ts';
import { setAsideCommand } from '../../../model/old-members.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import { type DoctorCheck, good, notKnown, unread, wrong, shellFix } from '../check.ts';
import { helpText } from '../../../model/command.ts';

/** Whose data lie in the directory that a new member is to begin with. */
export interface OldLife {
  readonly names: readonly string[];
  /** Null where no Raft data were found, or they name no member. */
  readonly member: {
    readonly id: string | null;
    readonly name: string | null;
    readonly clusterId: string | null;
  } | null;
}

/** Null where this user may not look. */
export function oldLifeIn(directory: string): OldLife | null {
  try {
    const names = readPermitted(() => listDirectory(directory));
    const reader = names.length === 0 ? null : detectReader(directory);
    if (reader === null) return { names, member: null };
    const { memberId, clusterId, name } = readPermitted(() => reader.read(directory, { depth: 'log' })).report;
    return { names, member: { id: memberId, name, clusterId } };
  } catch (error) {
    if (error instanceof PermissionError) return null;
    if (error instanceof InspectorError) return { names: ['damaged data'], member: null };
    throw error;
  }
}

/** A new member begins with an empty directory: data of another life would be taken for its own. */
export function judgeOldLife(directory: string | null, life: OldLife | null, list: MemberList): DoctorCheck {
  const name = 'data';
  if (directory === null) return notKnown(name, 'name the data directory of the new member with --data');
  if (life === null) return unread(name, 'this user may not look into it; run it as root');
  if (life.names.length === 0) return good(name, 'empty or absent, as it has to be');
  const place = directory.replace(/\/+$/, '');
  const away = shellFix(setAsideCommand(shellQuote(place), 'old'));
  const { member } = life;
  if (member === null) return wrong(name, `not empty: ${life.names.slice(0, 3).join(', ')}`, away);
  const called = member.name ?? member.id ?? 'a member';
  if (member.clusterId !== null && member.clusterId !== list.clusterId)
    return wrong(name, `data of ${called}, of another cluster (${member.clusterId})`, away);
  return list.members.some(({ id }) => id === member.id)
    ? wrong(
        name,
        `data of ${called}, which is a member still: it need not join, only be started`,
        `Start it with these data. To begin anew instead: ${helpText('member replace')}`,
      )
    : wrong(name, `data of an earlier life of ${called}, which was removed: its server would end at once`, away);
}
