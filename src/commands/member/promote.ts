import type { Answer } from '../../cli/answer.ts';
import { checkMemberId, memberIdArg } from '../../cli/member-args.ts';
import { type MembershipChangeReport, MembershipCommand, membershipFlags } from '../../cli/membership-command.ts';
import { command } from '../../engine/model/command.ts';

const TIMEOUT_MS = 10_000;

export default class MemberPromote extends MembershipCommand {
  static override summary = 'Make a learner a voter';
  static override description = `Previews by default; acts with --execute. A learner that is a few entries behind gets
until --timeout to catch up; one that is far behind is refused (exit 4, learner-lagging).

When the cluster could not lose another member afterwards, you confirm with the cluster id. Exit 0 if it is already a
voter.`;
  static override examples = [
    '<%= config.bin %> <%= command.id %> n4 --lab ./lab',
    '<%= config.bin %> <%= command.id %> n4 --execute --lab ./lab --json',
  ];
  static override args = { id: memberIdArg };
  static override flags = { ...membershipFlags };

  protected async execute(): Promise<Answer<MembershipChangeReport>> {
    const { args, flags } = await this.parse(MemberPromote);
    const { id } = args;
    return this.change(flags, {
      request: (kind) => ({ kind: 'promote', id: checkMemberId(id, kind) }),
      command: command('member promote', [id]),
      timeoutMs: this.globals.timeout ?? TIMEOUT_MS,
      awaits: null,
      keepsJournal: false,
    });
  }
}
