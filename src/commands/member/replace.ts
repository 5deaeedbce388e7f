import { Args } from '@oclif/core';
import { addressArg, completeMember, newMemberFlags, readNewMember } from '../../cli/flags/member.ts';
import { MembershipCommand, membershipFlags } from '../../cli/cluster/membership-command.ts';
import { command } from '../../engine/model/command.ts';
import { textFlag } from '../../cli/flags/common.ts';

const TIMEOUT_MS = 5 * 60_000;

export default class MemberReplace extends MembershipCommand {
  static override summary = 'Replace a member with a new one';
  static override description = `Without --execute, this command only previews the change. If the old member is up, it
stays until the new one is a voter: the steps are add, wait, promote and remove. If it is down, it is removed first.

With --host, the command also prepares and starts the new server on its host. It stops the old one, keeps it from
starting, and sets its data aside. To rebuild a member
on the same host after its data was lost or damaged, or if its state differs from the others',
give its name twice. The embedded engine needs a new id and the
old address instead.

After an interruption (exit 8), run the same command again. It continues where it stopped and repeats nothing.`;
  static override examples = [
    'etcd-2 etcd-2 --host etcd-1,etcd-2,etcd-3 # Rebuild a member whose data is lost or damaged',
    'etcd-2 etcd-4 --host etcd-1,etcd-2,etcd-3,etcd-4 # Move a member to a new host',
    'etcd-2 etcd-4 https://etcd-4:2380 --endpoint https://etcd-1:2379 --execute',
  ];
  static override commonFlags = ['host', 'statefulset', 'execute', 'confirm'];
  static override controlsServices = true;
  static override args = {
    old: Args.string({ required: true, description: 'Member to replace' }),
    new: Args.string({
      required: true,
      description: 'Name of the new member; with hosts, it may be the same as <old>',
    }),
    address: addressArg,
  };
  static override flags = {
    ...newMemberFlags,
    case: textFlag('<dir>', 'Directory for the journal (default: ./case-<first 8 characters of the cluster id>)'),
    ...membershipFlags,
  };

  protected async execute() {
    const { args, flags } = await this.parse(MemberReplace);
    const joining = await readNewMember(args.new, args.address, flags);
    return this.change(flags, {
      request: (kind) => ({ kind: 'replace', old: args.old, ...completeMember(joining, kind) }),
      leaving: args.old,
      joining,
      command: command('member replace', [args.old, args.new, joining.address], {
        name: flags.name,
        'ca-key': flags['ca-key'],
        case: flags.case,
      }),
      timeoutMs: this.globals.timeout ?? TIMEOUT_MS,
      keepsJournal: true,
    });
  }
}
