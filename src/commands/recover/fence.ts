import { Args, Flags } from '@oclif/core';
import type { Answer } from '../../cli/frame/base-command.ts';
import { CaseCommand, caseFlags } from '../../cli/recover/case-command.ts';
import { fenceLines } from '../../cli/render/apply.ts';
import type { RecoveryPlan } from '../../engine/model/plan.ts';
import { fence, type FenceReport } from '../../engine/operations/install/fence.ts';
import { caseDirectories, planFiles } from '../../engine/operations/install/case/case-files.ts';
import { givenFlags, textFlag } from '../../cli/flags/common.ts';
import { command } from '../../engine/model/command.ts';
import { changeFlags, type Executed } from '../../cli/frame/change-command.ts';
import { siteOf } from '../../cli/recover/data-site.ts';
import { REAL_WORLD } from '../../engine/operations/install/world.ts';

export default class RecoverFence extends CaseCommand<Executed<FenceReport>> {
  static override summary = 'Keep an old member from starting again';
  static override description = `An old member that comes back after a recovery can disturb the new cluster, or re-form
the old one with other old members.

This command moves the data aside and leaves an empty data directory with the same owner, in which a new member can
start. If the directory is a mount point, the data stays on the same disk. For the embedded engine on this machine, it
adds a file that prevents the member from starting instead. --lift reverses either change.

It refuses to fence a directory that a running server is using, or the data that the plan recovers from.`;
  static override examples = [
    'etcd-2:/var/lib/etcd',
    '/var/lib/etcd --plan 5c2e91 --execute',
    '/var/lib/etcd --lift --execute',
  ];
  static override commonFlags = ['execute', 'lift', 'plan'];
  static override args = {
    place: Args.string({
      required: true,
      description: 'Data directory of the member that must not start again, as [host:]path',
    }),
  };
  static override flags = {
    plan: textFlag(
      '<plan>',
      'The recovery plan: a file, or the start of its id (default: the only plan of the case, if any)',
    ),
    lift: Flags.boolean({ summary: 'Remove the fence' }),
    ...caseFlags,
    execute: changeFlags.execute,
  };

  protected async execute(): Promise<Answer<Executed<FenceReport>>> {
    const { args, flags } = await this.parse(RecoverFence);
    // None of its refusals can be overridden safely.
    this.checkOverrides([]);
    const plan = await this.planIfAny(flags.plan, flags.case);
    const lift = flags.lift === true;
    const again = command('recover fence', [args.place], givenFlags(RecoverFence.flags, { ...flags, execute: true }));
    if (flags.execute) this.changing(again);
    const planIs = flags.plan === undefined && flags.case === undefined ? 'found' : 'named';
    const request = { dataDir: args.place, plan, planIs, lift, act: flags.execute === true } as const;
    const report = await fence(request, REAL_WORLD, await siteOf(args.place));
    // The plan found here belongs to another cluster: this disk is not part of its case.
    if (plan !== null && report.planId === null) this.keepIn(null);
    return {
      data: { ...report, ...(flags.execute && { changed: report.state === 'fenced' || report.state === 'lifted' }) },
      next: report.state === 'preview' ? [again] : [],
      screen: (style) => fenceLines(report, lift, style),
    };
  }

  /** A disk can be fenced without a plan; a case in this directory says which disk must not be. */
  private async planIfAny(word: string | undefined, given: string | undefined): Promise<RecoveryPlan | null> {
    const isThere = word !== undefined || given !== undefined || caseDirectories().flatMap(planFiles).length === 1;
    return isThere ? (await this.openPlan(word, given)).plan : null;
  }
}
