import { checkMemberId, memberIdArg } from '../../cli/flags/member.ts';
import { MembershipCommand, membershipFlags } from '../../cli/cluster/membership-command.ts';
import { command } from '../../engine/model/command.ts';

const TIMEOUT_MS = 10_000;

export default class MemberPromote extends MembershipCommand {
  static override summary = 'Make a learner a voter';
  static override description = `Without --execute, this command only previews the change. If the learner is a few
entries behind, the command waits up to --timeout for it to catch up. If it is far behind, the change is refused (exit
4, learner-lagging).

If one more failure would then cost the cluster its majority, you must confirm with the cluster id. Exits 0 if the
member is already a voter.`;
  static override examples = ['etcd-4 --host etcd-1,etcd-2,etcd-3', 'etcd-4 --endpoint etcd-1:2379 --execute'];
  static override commonFlags = ['host', 'statefulset', 'endpoint', 'execute', 'confirm'];
  static override args = { id: memberIdArg };
  static override flags = { ...membershipFlags };

  protected async execute() {
    const { args, flags } = await this.parse(MemberPromote);
    const { id } = args;
    return this.change(flags, {
      request: (kind) => ({ kind: 'promote', id: checkMemberId(id, kind) }),
      command: command('member promote', [id]),
      timeoutMs: this.globals.timeout ?? TIMEOUT_MS,
    });
  }
}
