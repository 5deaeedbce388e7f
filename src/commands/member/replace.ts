import { Args } from '@oclif/core';
import { addressArg, checkNewMember, newMemberFlags, resolveAddress } from '../../cli/flags/member.ts';
import { MembershipCommand, membershipFlags } from '../../cli/cluster/membership-command.ts';
import { checkPeerAddress, refuseUsedDirectory } from '../../engine/workflows/membership/join-settings.ts';
import { command } from '../../engine/model/command.ts';
import { textFlag } from '../../cli/flags/common.ts';

const TIMEOUT_MS = 5 * 60_000;

export default class MemberReplace extends MembershipCommand {
  static override summary = 'Replace a member with a new one';
  static override description = `Without --execute, this command only previews the change. If the old member is up, it
stays until the new one is a voter: the steps are add, wait, promote and remove. If it is down, it is removed first.

After an interruption (exit 8), run the same command again. It continues where it stopped and repeats nothing.`;
  static override examples = [
    '<%= config.bin %> <%= command.id %> n2 n4 10.0.0.14:7001 --endpoint 10.0.0.11:7001',
    '<%= config.bin %> <%= command.id %> n2 n4 127.0.0.1:7104 --execute --lab ./lab',
  ];
  static override args = {
    old: Args.string({ required: true, description: 'Member to replace' }),
    new: Args.string({ required: true, description: 'Id of the new member; it must not have been used before' }),
    address: addressArg,
  };
  static override flags = {
    ...newMemberFlags,
    case: textFlag('<dir>', 'Directory for the journal (default: ./case-<first 8 characters of the cluster id>)'),
    ...membershipFlags,
  };

  protected async execute() {
    const { args, flags } = await this.parse(MemberReplace);
    const id = args.new;
    const address = await resolveAddress(id, args.address, flags.lab);
    checkNewMember(id, address);
    if (flags.data !== undefined) refuseUsedDirectory(flags.data);
    return this.change(flags, {
      request: (kind) => ({
        kind: 'replace',
        old: args.old,
        id,
        name: flags.name ?? id,
        address: checkPeerAddress(kind, address),
      }),
      command: command('member replace', [args.old, id, address], { name: flags.name, case: flags.case }),
      timeoutMs: this.globals.timeout ?? TIMEOUT_MS,
      keepsJournal: true,
    });
  }
}
