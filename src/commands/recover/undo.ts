import path from 'node:path';
import type { Answer } from '../../cli/frame/base-command.ts';
import { CaseCommand, type OpenedPlan, caseFlags, planArg } from '../../cli/recover/case-command.ts';
import { changeFlags, type Executed } from '../../cli/frame/change-command.ts';
import { DiskChanges, type DisksOfPlan, locateDisks } from '../../cli/recover/disk-changes.ts';
import { undoableLines, undoLines } from '../../cli/render/apply.ts';
import { EXIT, RefusedError } from '../../engine/errors.ts';
import type { UndoReport } from '../../engine/model/apply-report.ts';
import { finding } from '../../engine/model/finding.ts';
import { type RecoveryPlan } from '../../engine/model/plan.ts';
import {
  memberDirectory,
  lostPlans,
  planBeside,
  recoveryStatus,
  type Undoable,
  undoable,
} from '../../engine/operations/install/status.ts';
import { prepareUndo } from '../../engine/operations/install/undo.ts';
import { MOVED_ON } from '../../engine/operations/install/work-area.ts';
import { findCase } from '../../engine/operations/install/case/case-files.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { planCommand, undoCommand } from '../../engine/operations/install/plan/commands.ts';
import { command, type ToolCommand, withFlags } from '../../engine/model/command.ts';
import { profileFlag, textFlag } from '../../cli/flags/common.ts';
import { hostFlags } from '../../cli/cluster/live-flags.ts';
import { openRun, undoRunAnswer } from '../../cli/recover/undo-run.ts';
import type { RunUndoReport } from '../../engine/workflows/recover/run/undo.ts';
import { isOnHost, sourceOnHost } from '../../engine/operations/install/plan/source-place.ts';
import { siteOf } from '../../cli/recover/data-site.ts';
import { REAL_WORLD } from '../../engine/operations/install/world.ts';

/** Without a plan: what can be undone. */
interface UndoList {
  undoable: Undoable[];
}

/** The requested plan, the command as it was given, and the plan's disks. */
type Asked = { plan: RecoveryPlan; given: ToolCommand<'recover undo'>; caseDir: string | null; disks: DisksOfPlan };

export default class RecoverUndo extends CaseCommand<Executed<UndoReport> | UndoList | RunUndoReport> {
  static override summary = 'Restore the data as it was before recover run or recover apply';
  static override description = `After recover run, this puts the old data and settings back on every host, and starts
the servers that were running before. If you name the hosts, it undoes their last run, even if someone else started it.
It refuses (exit 4) if other commands have changed the hosts since. Without --execute, it only previews the change.

After recover apply, name the plan to undo, or leave it out to list the plans that can be undone. The backup is
verified, restored in the work directory (usually next to the data, ending in .ri), and then renamed into place. File
names, contents, modes, owners and times are all restored.

If a server may have accepted writes since the plan was applied, the command refuses (exit 7), because those writes
would be lost. With --override ${MOVED_ON}, it restores the original anyway and keeps the current data in the work
directory.

If the disk has been moved or mounted elsewhere since, give the data directory with --data.`;
  static override examples = [
    '# Preview, in the directory where you ran the recovery',
    '--statefulset vault/vault --execute',
    '5c2e91 --execute',
    '--data /var/lib/etcd --execute',
  ];
  static override commonFlags = ['execute', 'confirm', 'host', 'statefulset', 'case'];
  static override args = { plan: planArg };
  static override flags = {
    data: textFlag(
      '<[host:]dir>',
      'Data directory, if it differs from the one in the plan; without a plan, undoes the last one applied there',
    ),
    ...caseFlags,
    ...hostFlags,
    profile: profileFlag,
    ...changeFlags,
  };

  protected async execute(): Promise<Answer<Executed<UndoReport> | UndoList | RunUndoReport>> {
    const { args, flags } = await this.parse(RecoverUndo);
    const overrides = this.checkOverrides(OVERRIDES['recover undo']);
    const run = args.plan === undefined && flags.data === undefined ? await openRun(flags) : null;
    if (run !== null) {
      this.keepIn(run.journal.caseDir);
      return undoRunAnswer(run, flags, overrides.size > 0, (resume) => this.changing(resume)).finally(() =>
        run.opened?.close(),
      );
    }
    if (args.plan === undefined && flags.data === undefined && !flags.execute) return this.list(findCase(flags.case));
    const { plan, caseDir, given, disks: meant } = await this.asked(args.plan, flags.data, flags.case);
    const undo = args.plan === undefined && flags.data === undefined ? undoCommand(plan, { case: flags.case }) : given;
    const disks = [];
    for (const recoveryPlan of meant.here) {
      const dataDir = flags.data ?? memberDirectory(recoveryPlan, plan, caseDir);
      const options = { dataDir, caseDir, undo, overrides: [...overrides], progress: this.progress };
      const site = await siteOf(dataDir, { plan: recoveryPlan, caseDir });
      disks.push({ plan: recoveryPlan, prepared: await prepareUndo(recoveryPlan, options, REAL_WORLD, site) });
    }
    const loses = disks.every((disk) => disk.prepared.preview.setAside === null)
      ? 'the plan is abandoned, and the data stays as it is'
      : 'writes accepted since the apply leave the directory';
    const changes = new DiskChanges<UndoReport>(plan, disks, meant.elsewhere, {
      command: given,
      overrides,
      severe: overrides.size === 0 ? null : `${[...overrides].join(', ')} is overridden: ${loses}`,
      already: 'already-undone',
      lines: (disk, style) => undoLines(disk.report, disk.plan, style),
      wayOn: ({ exitCode }, disk) =>
        exitCode === EXIT.drift ? [command('inspect member', [disk.report.dataDir])] : [],
    });
    const preview = await changes.settle(flags, {
      showSteps: (names) => this.showSteps(names),
      changing: (resume, soFar) => this.changing(resume, soFar),
    });
    if (preview !== null) return preview;
    return {
      data: changes.result,
      next: [
        command(
          'inspect member',
          changes.disks.map((disk) => disk.report.dataDir),
        ),
      ],
      screen: (style) => changes.lines(style),
    };
  }

  private async asked(word: string | undefined, data: string | undefined, caseDir: string | undefined): Promise<Asked> {
    if (word !== undefined || data === undefined || isOnHost(data)) {
      const opened = await this.openPlan(word ?? (isOnHost(data) ? await planOnHost(data) : undefined), caseDir, data);
      const given = withFlags(planCommand('recover undo', opened.name), { data });
      return { plan: opened.plan, caseDir: opened.caseDir, given, disks: begun(opened, data !== undefined) };
    }
    const plan = await planBeside(data);
    const given = command('recover undo', [], { data, case: caseDir });
    return { plan, caseDir: caseDir ?? null, given, disks: { here: [plan], elsewhere: [] } };
  }

  private async list(caseDir: string): Promise<Answer<UndoList>> {
    const found = await undoable(caseDir);
    // Without --case, a plan is looked for in the cases of this directory.
    const isFound = ({ file }: Undoable): boolean => path.dirname(file) === caseDir && caseDir.startsWith('case-');
    const next = found
      .filter((undoable) => undoable.state !== 'undone')
      // One command undoes all disks of a plan.
      .filter((undoable, at, all) => all.findIndex((other) => other.planId === undoable.planId) === at)
      .map((undoable) => undoCommand(undoable, isFound(undoable) ? {} : { case: caseDir }));
    const findings = (await lostPlans(caseDir)).map(({ message, hint }) =>
      finding('journal-not-found', 'warn', message, { fix: hint }),
    );
    return {
      data: { undoable: found },
      findings,
      next,
      screen: (style) => undoableLines(found, caseDir, style, findings),
    };
  }
}

/** The id of the last plan on a host. The plan itself stays in its case. */
async function planOnHost(data: string): Promise<string> {
  const { dataAt, lastPlanOnHost } = await import('../../cli/recover/on-host.ts');
  const planId = await lastPlanOnHost(await dataAt(data, {}));
  if (planId !== null) return planId;
  const hint = 'Name the directory as it was given to recover apply';
  throw new RefusedError('nothing-to-undo', `no plan was begun on ${data}`, hint);
}

/** Of several disks, those on which the plan was begun: there is nothing to undo on the others. */
function begun(opened: OpenedPlan, isOne: boolean): DisksOfPlan {
  const disks = locateDisks(opened, 'undo', isOne);
  if (disks.here.length === 1) return disks;
  const here = disks.here.filter((plan) => {
    const dataDir = sourceOnHost(plan) ?? undefined;
    return recoveryStatus(plan, { dataDir, caseDir: opened.caseDir }).state !== 'planned';
  });
  return here.length === 0 ? disks : { ...disks, here };
}
