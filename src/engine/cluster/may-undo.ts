// Judges the undo of a recovery by what the hosts show now. The journal knows only what its own commands have done.
import { RefusedError } from '../errors.ts';
import type { MemberList } from '../live/member-list.ts';
import { showList } from '../model/measure-words.ts';

/** A host on which the run has stopped the server, or replaced the data. */
export interface UndoHost {
  readonly name: string;
  /** Whether the run's data is in place there, or may be, so that the undo replaces it. */
  readonly isPending: boolean;
  readonly isRunning: boolean;
  /** Whether a file was written after the run had put it there. */
  readonly isWritten: boolean;
  /** The ids of the changes to its data that other commands have made since the run began, and have not undone. */
  readonly laterChanges: readonly string[];
  /** The members, if its server runs on the run's data and answers. */
  readonly list: MemberList | null;
}

export interface UndoVerdict {
  /** Whether the undo may take writes back that the journal knows nothing of. */
  readonly hasMovedOn: boolean;
  readonly refusal: RefusedError | null;
}

/** @param knownIds The ids of the old members, and that of the rebuilt one. */
export function judgeUndo(hosts: readonly UndoHost[], knownIds: readonly string[]): UndoVerdict {
  const pending = hosts.filter(({ isPending }) => isPending);
  // Once all data is back, the undo only ends, unless that would change the settings under a later recovery.
  const isOver = pending.length === 0 && hosts.every(({ laterChanges }) => laterChanges.every(isOfMember));
  return {
    hasMovedOn: pending.some(
      ({ isRunning, isWritten, laterChanges }) => isRunning || isWritten || laterChanges.length > 0,
    ),
    refusal: isOver ? null : (refuseLaterChange(hosts) ?? refuseNewMembers(pending, knownIds)),
  };
}

/**
 * Selects the changes that other commands have made to a host since a run began. The host orders them against the run's
 * own. Only where it cannot do the run's times count, which are by another laptop's clock.
 * @param changes Those that are in effect on the host.
 * @param run `seen` are the changes that an interrupted undo has found there, and has judged.
 */
export function listLaterChanges(
  changes: readonly { readonly id: string; readonly at: string }[],
  run: Readonly<{ ids: readonly string[]; seen: readonly string[]; firstAt: string; lastAt: string }>,
): string[] {
  // A join makes changes that the journal does not list, under ids that begin with one that it does.
  const isOwn = ({ id }: { readonly id: string }): boolean => run.ids.some((own) => `${id}-`.startsWith(`${own}-`));
  const [ownAt] = changes.flatMap((change) => (isOwn(change) ? change.at : [])).sort();
  const isLater = (at: string): boolean =>
    ownAt === undefined ? at > run.firstAt : at > ownAt || (at > run.firstAt && at <= run.lastAt);
  return changes
    .filter((change) => !isOwn(change) && (run.seen.length > 0 ? !run.seen.includes(change.id) : isLater(change.at)))
    .map(({ id }) => id);
}

export function isOfMember(changeId: string): boolean {
  return changeId.startsWith('member-');
}

/** A member that was only replaced goes back with the others. After any other change, old and new data would meet. */
function refuseLaterChange(hosts: readonly UndoHost[]): RefusedError | null {
  for (const { name, isPending, laterChanges } of hosts) {
    const later = laterChanges.find((changeId) => !isPending || !isOfMember(changeId));
    if (later !== undefined)
      return new RefusedError(
        'other-plan',
        `another command has changed the data on ${name} (${later}) since this run began`,
        'Nothing was changed. To keep the present cluster, leave this run as it is. To go back, undo the later recovery first',
      );
  }
  return null;
}

/** Members that the undo does not stop would go on serving the new cluster, and meet the old one. */
function refuseNewMembers(pending: readonly UndoHost[], knownIds: readonly string[]): RefusedError | null {
  for (const { list } of pending) {
    const healthy = list?.members.filter((member) => member.healthy) ?? [];
    const added = healthy.filter(({ id }) => !knownIds.includes(id));
    if (added.length > 0 && healthy.length > pending.length)
      return new RefusedError(
        'other-plan',
        `the cluster now has the members ${showList(healthy.map(({ name, id }) => name || id))}, and this run has ` +
          `changed only ${showList(pending.map(({ name }) => name))}`,
        'Nothing was changed. To keep the present cluster, leave this run as it is. To go back, first remove the members that were added since',
      );
  }
  return null;
}
