import path from 'node:path';
import type { Answer } from '../../cli/frame/base-command.ts';
import { CaseCommand, caseFlags, planArg } from '../../cli/recover/case-command.ts';
import { escapeControl } from '../../cli/frame/escape.ts';
import { clientEnvironment } from '../../cli/cluster/client-environment.ts';
import { toolProgram } from '../../cli/practice/lab-frame.ts';
import { writeError } from '../../cli/frame/output.ts';
import { rehearseLines } from '../../cli/render/apply.ts';
import { EXIT } from '../../engine/errors.ts';
import { finding } from '../../engine/model/finding.ts';
import type { RehearsalReport } from '../../engine/model/verify-report.ts';
import { keepResult, REHEARSAL_FILE } from '../../engine/workflows/recover/case/case-results.ts';
import { rehearse } from '../../engine/workflows/rehearsal/rehearse.ts';
import { encryptionFlags, parseKeySource } from '../../cli/flags/encryption.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { commandText, withFlags } from '../../engine/model/command.ts';
import { planCommand } from '../../engine/workflows/recover/commands.ts';
import { textFlag } from '../../cli/flags/common.ts';
import { isOnHost, sourceOnHost } from '../../engine/workflows/recover/plan/source-place.ts';
import type { RecoveryPlan } from '../../engine/model/plan.ts';

export default class RecoverRehearse extends CaseCommand<RehearsalReport> {
  static override summary = 'Try the plan on a copy, with a real server';
  static override description = `The source is only read. The copy is made in a temporary directory, and its server
listens only on loopback. Both are removed afterwards.

For the embedded engine, no separate server binary is needed. For etcd, you need an etcd binary of the same minor
version as the data, from --binary, ETCD_BINARY or PATH.

The result is stored in the case directory, where recover apply and recover verify use it.

Exits 0 if the rehearsal passed, 3 if it failed, 7 if the source has changed since the plan was made, and 11 if the
offline checks passed but no server is available to run the copy.`;
  static override examples = [
    '<%= config.bin %> recover rehearse',
    '<%= config.bin %> recover rehearse plan.json --scratch /mnt/big',
    '<%= config.bin %> recover rehearse 5c2e91 --binary /opt/etcd-3.5.16/etcd --json',
  ];
  static override args = { plan: planArg };
  static override flags = {
    data: textFlag('<[host:]dir>', 'Data directory of the source, if it differs from the one in the plan'),
    scratch: textFlag('<dir>', 'Where to make the copy (default: the directory for temporary files)'),
    binary: textFlag('<file>', 'The etcd or Consul binary to start (default: ETCD_BINARY or CONSUL_BINARY, then PATH)'),
    ...caseFlags,
    ...encryptionFlags,
  };

  protected async execute(): Promise<Answer<RehearsalReport>> {
    const { args, flags } = await this.parse(RecoverRehearse);
    const overrides = this.checkOverrides(OVERRIDES['recover rehearse']);
    const { plan, caseDir, name } = await this.openPlan(args.plan, flags.case, flags.data);
    const problem = await this.beginCase(flags.data);
    const options = {
      program: toolProgram(this.config.root),
      scratch: flags.scratch === undefined ? undefined : path.resolve(flags.scratch),
      binary: flags.binary,
      encryption: parseKeySource(flags),
      overrides: [...overrides],
      startMs: this.globals.timeout,
      verifyMs: this.globals.timeout,
      user: clientEnvironment('etcd', process.env).user,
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
