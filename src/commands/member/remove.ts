import { Flags } from '@oclif/core';
import { memberIdArg } from '../../cli/flags/member.ts';
import { MembershipCommand, membershipFlags } from '../../cli/cluster/membership-command.ts';
import { RefusedError } from '../../engine/errors.ts';
import { memberNamed, type MemberList, nameOf } from '../../engine/live/member-list.ts';
import { givenFlags, type Values } from '../../cli/flags/common.ts';
import { command } from '../../engine/model/command.ts';

const TIMEOUT_MS = 15_000;

/** For scripts and runbooks: when the command runs, the member may be up again or already removed. */
const EARLIER = {
  'if-down': Flags.boolean({ summary: 'Refuse (member-up) if the member is up' }),
  'ignore-not-found': Flags.boolean({ summary: 'Exit 0 if there is no such member' }),
};

export default class MemberRemove extends MembershipCommand {
  static override summary = 'Remove a member permanently';
  static override description = `Without --execute, this command only previews the change. If the member is the leader,
the leadership is moved first. If the token does not allow that, or --timeout leaves less than 20 seconds, the others
hold an election instead. The member's id can never be used again.

With --host or --container, its server is stopped and kept from starting, and its data is set aside.

If the cluster could not lose another member afterwards, you must confirm with the cluster id. Exits 0 if the member was
already removed.

Refusals (exit 4): margin-lost if the remaining healthy voters would not be a majority, last-voter, unknown-member,
change-pending, and member-up (only if --if-down is given).`;
  static override examples = [
    'etcd-2 --host etcd-1,etcd-2,etcd-3',
    'etcd-2 --endpoint etcd-1:2379 --execute --confirm 8c6d8b45',
  ];
  static override commonFlags = ['host', 'statefulset', 'endpoint', 'if-down', 'execute', 'confirm'];
  static override args = { id: memberIdArg };
  static override flags = { ...EARLIER, ...membershipFlags };

  protected async execute() {
    const { args, flags } = await this.parse(MemberRemove);
    return this.change(flags, {
      request: () => ({ kind: 'remove', id: args.id }),
      leaving: args.id,
      look: (list) => asPlanned(list, args.id, flags),
      command: command('member remove', [args.id], givenFlags(EARLIER, flags)),
      timeoutMs: this.globals.timeout ?? TIMEOUT_MS,
    });
  }
}

/** @throws {RefusedError} `member-up`. */
function asPlanned(list: MemberList, word: string, flags: Values<typeof EARLIER>): MemberList {
  const member = memberNamed(list, word);
  if (member === undefined && flags['ignore-not-found'] === true)
    return { ...list, removedIds: [...list.removedIds, word] };
  if (member?.healthy === true && flags['if-down'] === true)
    throw new RefusedError(
      'member-up',
      `${nameOf(list, member.id)} is up again`,
      'It does not need to be replaced. To remove it anyway, leave out --if-down',
    );
  return list;
}
