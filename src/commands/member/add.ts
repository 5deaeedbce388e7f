import { Flags } from '@oclif/core';
import { addressArg, completeMember, memberIdArg, newMemberFlags, readNewMember } from '../../cli/flags/member.ts';
import { MembershipCommand, membershipFlags } from '../../cli/cluster/membership-command.ts';
import { command } from '../../engine/model/command.ts';

const TIMEOUT_MS = 60_000;

export default class MemberAdd extends MembershipCommand {
  static override summary = 'Add a member, and wait until it has caught up';
  static override description = `The new member joins as a learner: it receives the log, but does not vote until you run
member promote. There can be only one learner at a time. Without --execute, this command only previews the change.

The command returns when the member is healthy and has every entry committed so far. For etcd without --host, add the
member first, start it with the printed settings, and then run member wait.

With --host, name the hosts of the members and of the new server, which must be installed and configured. The command
then moves any old data on the new host aside, changes the settings, starts the server, waits and promotes it. With a
profile, name only the new host. The command then prints the new line for the profile.

Exits 0 if it is already a member, and 8 if it was added but did not catch up in time. Refusals (exit 4): id-reused,
name-in-use, address-in-use, not-empty, too-many-learners, change-pending.`;
  static override examples = [
    'etcd-4 --host etcd-1,etcd-2,etcd-3,etcd-4',
    'etcd-4 --profile prod',
    'etcd-4 https://etcd-4:2380 --endpoint https://etcd-1:2379 --execute # Add a server that you start yourself',
    'n4 --lab ./lab --execute',
  ];
  static override commonFlags = ['host', 'endpoint', 'execute', 'confirm'];
  static override controlsServices = true;
  static override args = { id: memberIdArg, address: addressArg };
  static override flags = {
    ...newMemberFlags,
    'no-wait': Flags.boolean({ summary: 'Return as soon as the change is committed, without waiting for the member' }),
    ...membershipFlags,
  };

  protected async execute() {
    const { args, flags } = await this.parse(MemberAdd);
    const { id } = args;
    const joining = await readNewMember(id, args.address, flags);
    return this.change(flags, {
      request: (kind) => ({ kind: 'add', ...completeMember(joining, kind) }),
      joining,
      command: command('member add', [id, joining.address], { name: flags.name, 'ca-key': flags['ca-key'] }),
      timeoutMs: this.globals.timeout ?? TIMEOUT_MS,
      awaits: id,
      returnsAtCommit: flags['no-wait'],
    });
  }
}
