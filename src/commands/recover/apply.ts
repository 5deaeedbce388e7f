import path from 'node:path';
import {
  afterApplyLines,
  copyFindings,
  mayLackCertificates,
  resultFindings,
  startWords,
  verifyByHand,
  verifyCommand,
  severeReason,
} from '../../cli/recover/after-apply.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { othersFlags } from '../../cli/recover/asking-others.ts';
import { CaseCommand, backupFlags, caseFlags, planArg } from '../../cli/recover/case-command.ts';
import { changeFlags, type Executed } from '../../cli/frame/change-command.ts';
import { type Disk, DiskChanges, locateDisks } from '../../cli/recover/disk-changes.ts';
import { applyLines } from '../../cli/render/apply.ts';
import { warningLines } from '../../cli/render/screen.ts';
import { listOf } from '../../cli/render/words.ts';
import { EXIT, type InspectorError, UsageError } from '../../engine/errors.ts';
import type { ApplyReport, RecoveryStatus } from '../../engine/model/apply-report.ts';
import { type RecoveryPlan } from '../../engine/model/plan.ts';
import { prepareApplyAsGiven } from '../../cli/recover/prepare-apply.ts';
import { refusePartialPlan } from '../../engine/operations/install/partial-copies.ts';
import { recoveryStatus } from '../../engine/operations/install/status.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { givenFlags, textFlag } from '../../cli/flags/common.ts';
import { undoCommand } from '../../engine/operations/install/plan/commands.ts';
import { command, type Command, formatCommand, withFlags } from '../../engine/model/command.ts';
import { isOnHost, sourceOnHost } from '../../engine/operations/install/plan/source-place.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';

export default class RecoverApply extends CaseCommand<Executed<ApplyReport>> {
  static override summary = 'Back up the data and apply the plan';
  static override description = `Changes the data of a stopped member as recover plan described, so that it can start
without the lost members. Without --execute, this command only previews the change. With --execute, you must confirm
with the cluster id.

Nothing is changed until every check has passed, and the result is read back before it replaces the data. The command
first contacts the other voters at the addresses stored in the data. It refuses to change data in place if a majority of
them is still running. An address that answers but cannot be identified counts as running.

Data on another host (host:path) is changed over ssh, with sudo. That is the default for a plan that was made from it.

A plan for several data directories (recover plan --new-address) is applied to all of them on this host, or to none.

After an interruption (Ctrl-C, a full disk, kill -9), run the same command again to continue. recover undo restores the
original data.`;
  static override examples = [
    '',
    '--execute --confirm 8c6d8b45',
    'plan.json --into /srv/restored --execute --confirm 8c6d8b45',
  ];
  static override commonFlags = ['execute', 'confirm', 'into', 'data'];
  static override args = { plan: planArg };
  static override flags = {
    data: textFlag('<[host:]dir>', 'Data directory of this member, if it differs from the one in the plan'),
    into: textFlag(
      '<[host:]dir|.tgz>',
      'Build the result in a new or empty directory, or a new archive, and leave the source unchanged',
    ),
    ...backupFlags,
    ...caseFlags,
    ...othersFlags,
    ...changeFlags,
  };

  protected async execute(): Promise<Answer<Executed<ApplyReport>>> {
    const { args, flags } = await this.parse(RecoverApply);
    const overrides = this.checkOverrides(OVERRIDES['recover apply']);
    if (flags.into !== undefined && !isOnHost(flags.into) && parseHostPath(flags.into) !== null)
      throw new UsageError(`${flags.into} is an archive on another host`, 'Name a directory there, or an archive here');
    const opened = await this.openPlan(args.plan, flags.case, flags.data);
    const { plan, caseDir, name } = opened;
    const { here, elsewhere } = locateDisks(opened, 'apply', flags.data !== undefined || flags.into !== undefined);
    const undo = undoCommand(plan, name);
    const undoHere = withFlags(undo, { data: flags.data });
    const look = async (recoveryPlan: RecoveryPlan): Promise<Omit<Disk<ApplyReport>, 'report'>> => {
      const options = {
        dataDir: flags.data ?? sourceOnHost(recoveryPlan) ?? undefined,
        into: flags.into === undefined || isOnHost(flags.into) ? flags.into : path.resolve(flags.into),
        backupDir: backupFor(recoveryPlan, plan, flags['backup-dir']),
        caseDir,
        undo: undoHere,
        overrides: [...overrides],
        progress: this.progress,
      };
      // In place on a host, an interrupted swap of such a plan can still be finished.
      if (!isOnHost(options.dataDir) || options.into !== undefined) refusePartialPlan(recoveryPlan);
      return { plan: recoveryPlan, prepared: await prepareApplyAsGiven(recoveryPlan, options, flags) };
    };
    const disks = [];
    for (const plan of here) disks.push(await look(plan));
    const verify = await verifyCommand(plan, name, [flags.into, flags.data].find(isOnHost));
    const statusOf = (recoveryPlan: RecoveryPlan, { dataDir }: ApplyReport): RecoveryStatus =>
      recoveryStatus(recoveryPlan, { dataDir, caseDir });
    const changes = new DiskChanges<ApplyReport>(plan, disks, elsewhere, {
      command: command('recover apply', [args.plan], {
        case: flags.case,
        ...givenFlags(RecoverApply.flags, { ...flags, execute: false, confirm: undefined }),
      }),
      overrides,
      severe: severeReason(plan),
      already: 'already-applied',
      left: ({ plan, report }) => ({ backup: flags.into === undefined ? statusOf(plan, report).backup : null }),
      lines: (disk, style) => applyLines(disk.report, disk.plan, style, undo),
      wayOn: (error, disk) => wayOn(error, statusOf(disk.plan, disk.report), undoHere, verify),
    });
    const preview = await changes.settle(flags, {
      begin: () => this.beginCase(flags.data),
      showSteps: (names) => this.showSteps(names),
      changing: (resume, soFar) => this.changing(resume, soFar),
    });
    const ofCopy = flags.into === undefined ? [] : copyFindings(plan);
    if (preview !== null) {
      const warnings = [...ofCopy, ...resultFindings(plan)].filter(({ severity }) => severity !== 'info');
      return {
        ...preview,
        findings: [...(preview.findings ?? []), ...warnings],
        screen: (style) => [...preview.screen(style), ...warningLines(warnings, style)],
      };
    }
    const answer = changes.result;
    const steps = [
      ...startWords(plan, answer.result === answer.dataDir ? null : answer.result),
      verify === null ? verifyByHand(plan) : formatCommand(verify),
      ...fenceWords(plan),
    ];
    return {
      data: answer,
      findings: [...ofCopy, ...resultFindings(plan)],
      next: verify === null ? [] : [verify],
      nextSteps: steps.map((step, at) => `${at + 1} ${step}`),
      *screen(style) {
        yield* changes.lines(style);
        yield* warningLines(ofCopy, style);
        yield* afterApplyLines(plan, style);
        if (mayLackCertificates(verify))
          yield '  If the member uses TLS, give recover verify --cacert, --cert and --key.';
        const host = parseHostPath(answer.result)?.host;
        if (host !== undefined) yield `  Start the server on ${host}. The other steps are for this machine.`;
        else if (plan.fences.length > 0) yield '  The next steps are for this host.';
      },
    };
  }
}

/** Backups of several disks under one plan's name need a place each. */
function backupFor(recoveryPlan: RecoveryPlan, plan: RecoveryPlan, given: string | undefined): string | undefined {
  return given === undefined || recoveryPlan === plan
    ? given
    : path.join(given, recoveryPlan.source.replaceAll('/', '-'));
}

/** The next command, if running apply again does not help and the error names none. */
function wayOn(
  { exitCode }: InspectorError,
  { state }: RecoveryStatus,
  undo: Command,
  verify: Command | null,
): Command[] {
  if (exitCode !== EXIT.drift && exitCode !== EXIT.findings) return [];
  // The server has run on the result, as intended.
  if (state === 'applied') return verify === null ? [] : [verify];
  return state === 'applying' ? [undo] : [];
}

function fenceWords(plan: RecoveryPlan): string[] {
  const names = plan.fences.map((fence) => fence.member).sort();
  return names.length === 0 ? [] : [`keep ${listOf(names)} off until you add them again`];
}
