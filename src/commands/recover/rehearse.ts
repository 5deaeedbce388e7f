import type { Answer } from '../../cli/frame/base-command.ts';
import { CaseCommand, caseFlags, planArg } from '../../cli/recover/case-command.ts';
import { escapeControl } from '../../cli/frame/escape.ts';
import { writeError } from '../../cli/frame/output.ts';
import { rehearseLines } from '../../cli/render/apply.ts';
import { EXIT, UsageError } from '../../engine/errors.ts';
import { refusePartialPlan } from '../../engine/operations/install/partial-copies.ts';
import { finding } from '../../engine/model/finding.ts';
import type { RehearsalReport } from '../../engine/model/verify-report.ts';
import { keepResult, REHEARSAL_FILE } from '../../engine/operations/install/case/case-results.ts';
import { rehearse } from '../../engine/operations/rehearse/rehearse.ts';
import { rehearsalFlags, rehearsalOptions } from '../../cli/flags/rehearsal.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { command, commandText, withFlags } from '../../engine/model/command.ts';
import { planCommand } from '../../engine/operations/install/plan/commands.ts';
import { profileFlag, textFlag } from '../../cli/flags/common.ts';
import { isOnHost, sourceOnHost } from '../../engine/operations/install/plan/source-place.ts';
import { isSnapshotPath } from '../../engine/operations/snapshot/find.ts';
import type { RecoveryPlan } from '../../engine/model/plan.ts';

export default class RecoverRehearse extends CaseCommand<RehearsalReport> {
  static override summary = 'Try the plan on a copy, with a real server';
  static override description = `Applies the plan to a temporary copy of the data, and starts a server on it that is cut
off from other machines. Both are removed afterwards. The original data is only read.

The server program comes from --binary, from ETCD_BINARY, CONSUL_BINARY, NOMAD_BINARY or VAULT_BINARY, or from PATH.
etcd must be of the same minor version as the data. The embedded engine needs no program, but a service's own state
machine needs --machine-module. Vault completes the recovery only when it is unsealed, so add --unseal-command or
--unseal-by-hand.

The result is stored in the case directory, where recover apply and recover verify use it.

Exits 0 if the rehearsal passed, 3 if it failed, 7 if the source has changed since the plan was made, and 11 if the
offline checks passed but no server is available to run the copy, or it stayed sealed.`;
  static override examples = ['', 'plan.json --scratch /mnt/big', '5c2e91 --binary /opt/etcd-3.5.16/etcd --json'];
  static override commonFlags = ['binary', 'scratch', 'unseal-command'];
  static override args = { plan: planArg };
  static override flags = {
    data: textFlag('<[host:]dir>', 'Data directory of the source, if it differs from the one in the plan'),
    ...caseFlags,
    ...rehearsalFlags,
    profile: profileFlag,
  };

  protected async execute(): Promise<Answer<RehearsalReport>> {
    const { args, flags } = await this.parse(RecoverRehearse);
    const overrides = this.checkOverrides(OVERRIDES['recover rehearse']);
    await refuseSnapshot(args.plan);
    const { plan, caseDir, name } = await this.openPlan(args.plan, flags.case, flags.data);
    refusePartialPlan(plan);
    const problem = await this.beginCase(flags.data);
    const run = { root: this.config.root, timeoutMs: this.globals.timeout, clearProgress: () => this.clearProgress() };
    const options = {
      ...rehearsalOptions(flags, run),
      overrides: [...overrides],
      verifyMs: this.globals.timeout,
      progress: this.progress,
    };
    const place = flags.data ?? sourceOnHost(plan) ?? undefined;
    const onHost = isOnHost(place) ? await import('../../cli/recover/on-host.ts') : null;
    const tryOn = (planned: RecoveryPlan, dataDir: string | undefined) => rehearse(planned, { ...options, dataDir });
    const report = await (onHost?.withPlannedCopy(plan, place ?? '', { caseDir, progress: this.progress }, tryOn) ??
      tryOn(plan, place));
    const isKept = problem === null && keepResult(this.readers, caseDir, REHEARSAL_FILE, report);
    this.clearProgress();
    const why = problem ?? `${caseDir} cannot be written`;
    if (!isKept && !this.globals.quiet)
      writeError(`The result is not kept: ${escapeControl(why)}. Name a case directory with --case\n`);
    const fix = `Do not apply the plan. Read the failed phase above, and review the plan: ${commandText('recover show')}`;
    return {
      data: report,
      findings: report.verdict === 'fail' ? [finding('rehearsal-failed', 'error', report.detail, { fix })] : [],
      exits: report.verdict === 'unverifiable' ? [EXIT.unverifiable] : [],
      next:
        report.verdict === 'fail'
          ? [planCommand('recover show', name)]
          : [withFlags(planCommand('recover apply', name), { data: flags.data })],
      screen: (style) => rehearseLines(report, plan, style),
    };
  }
}

/** The two rehearsals are easily confused. @throws {UsageError} When the argument is a snapshot and not a plan. */
async function refuseSnapshot(word: string | undefined): Promise<void> {
  if (word === undefined || !(await isSnapshotPath(word))) return;
  throw new UsageError(`${word} is a snapshot, not a recovery plan`, 'To prove a backup, rehearse it as a snapshot', {
    next: [command('snapshot rehearse', [word])],
  });
}
