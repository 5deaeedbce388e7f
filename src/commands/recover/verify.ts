import type { Answer } from '../../cli/frame/base-command.ts';
import { CaseCommand, caseFlags, planArg } from '../../cli/recover/case-command.ts';
import { checkFlag, durationFlag } from '../../cli/flags/common.ts';
import { liveFlags } from '../../cli/cluster/live-command.ts';
import { verifyAnswer } from '../../cli/recover/verify-answer.ts';
import type { VerifyReport } from '../../engine/model/verify-report.ts';

export default class RecoverVerify extends CaseCommand<VerifyReport> {
  static override summary = 'Check that the recovered cluster matches the plan';
  static override description = `Waits up to 30s for a leader. --timeout changes that and also limits the whole run. It
compares the state with the plan or the rehearsal, then writes a key under raft-inspector/verify/, reads it back and
deletes it.

It connects to the endpoints in the plan, or to --endpoint. Endpoints of former members are not expected to answer.
--check runs your own shell command with RAFT_INSPECTOR_ENDPOINTS set.

A check that could not be made is shown with a dash and does not count as a failure. Exits 3 if a check failed, 6 if no
member answers, and 11 if an endpoint could not be read or a check was not permitted.`;
  static override examples = [
    '',
    '--host etcd-1 --check ./smoke.sh',
    '--endpoint https://etcd-1:2379 --cacert ca.crt --cert client.crt --key client.key',
  ];
  static override commonFlags = ['host', 'endpoint', 'check', 'timeout'];
  static override args = { plan: planArg };
  static override flags = {
    check: checkFlag('Your own check: a shell command that exits 0 on success'),
    'check-timeout': durationFlag({ summary: 'Time limit for each --check (default 1m)' }),
    ...caseFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<VerifyReport>> {
    const { args, flags } = await this.parse(RecoverVerify);
    return verifyAnswer(await this.openPlan(args.plan, flags.case), flags, this.globals.timeout);
  }
}
