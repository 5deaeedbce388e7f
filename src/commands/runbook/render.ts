import type { Answer } from '../../cli/frame/base-command.ts';
import { CaseCommand, stablePlanName, caseFlags, planArg } from '../../cli/recover/case-command.ts';
import { escapeControl } from '../../cli/frame/escape.ts';
import { liveFlags } from '../../cli/cluster/live-command.ts';
import {
  type RunbookFormat,
  runbookFormat,
  runbookText,
  isUpgradePlan,
  runbookOfRecovery,
  runbookOfReplacement,
  runbookOfUpgrade,
} from '../../cli/runbook/plans.ts';
import { UsageError } from '../../engine/errors.ts';
import type { Runbook } from '../../engine/workflows/runbook/runbook.ts';
import { command, type Command, commandText, placeholder, shellCommand } from '../../engine/model/command.ts';
import { planCommand } from '../../engine/operations/install/plan/commands.ts';
import { outputFlag, textFlag, type Values, choiceFlag } from '../../cli/flags/common.ts';
import { writeOutput } from '../../cli/flags/output-file.ts';

export interface RunbookReport {
  /** Null for the replacement of a member, which has no plan file. */
  planId: string | null;
  format: RunbookFormat;
  /** The runbook. */
  text: string;
  /** The file that was written; null when it went to stdout. */
  path: string | null;
}

/** A runbook before it is written, and the command that comes first in it. */
interface Made {
  planId: string | null;
  runbook: Runbook;
  first: Command;
}

const FORMATS = ['md', 'sh', 'yaml', 'table', 'json', 'ndjson'] as const;
const TIMEOUT_MS = 10_000;

export default class RunbookRender extends CaseCommand<RunbookReport> {
  static override summary = 'Write the steps of a recovery, an upgrade or a replacement';
  static override description = `Reads a recovery plan, or the file that upgrade plan wrote. With --replace, it queries
the running cluster instead and writes the steps for replacing one member, with the real names, ids and addresses.

Markdown is for people. It gives the exact command for each step, the expected result, what to do otherwise, the
questions to answer, and how to roll back. YAML is for runbook run. The sh format is a shell script that needs only this
tool.

--hook-start is your command for starting a member, whose name is in RAFT_INSPECTOR_MEMBER. Without it, the runbook asks
you to start the members.`;
  static override examples = [
    'plan.json -o runbook.md',
    'upgrade-3.5.16.yaml -o upgrade-steps.yaml',
    '--replace etcd-3 --endpoint https://etcd-1:2379 -o replace.yaml',
    '--replace etcd-2 --by etcd-4 --address https://etcd-4:2380 --endpoint https://etcd-1:2379',
  ];
  static override commonFlags = ['output', 'format', 'replace', 'endpoint'];
  static override args = { plan: planArg };
  static override flags = {
    format: choiceFlag(FORMATS, 'Format (default: from the file extension, else md)'),
    output: outputFlag('<[host:]file>', 'File to create (default: stdout)'),
    replace: textFlag('<member>', 'Write the steps for replacing this member of a running cluster'),
    by: textFlag('<name>', 'Name of the new member (default: the old name, if the cluster allows that)', {
      dependsOn: ['replace'],
    }),
    address: textFlag('<host:port>', 'Its peer address or URL (default: the old one)', { dependsOn: ['replace'] }),
    'hook-start': textFlag('<command>', 'Command that starts a member'),
    'unseal-command': textFlag(
      '<command>',
      'For an upgrade: command that unseals Vault. It is written into the runbook',
    ),
    ...caseFlags,
    ...liveFlags,
  };

  protected async execute(): Promise<Answer<RunbookReport>> {
    const { args, flags } = await this.parse(RunbookRender);
    const format = runbookFormat(flags.format, flags.output);
    const { planId, runbook, first } = await this.make(args.plan, flags);
    const text = await runbookText(runbook, format);
    const lines = (): string[] => text.trimEnd().split('\n');
    const file = flags.output === '-' ? undefined : flags.output;
    const data: RunbookReport = { planId, format, text, path: file ?? null };
    if (file === undefined) return { data, next: [first], screen: lines, markdown: lines, yaml: lines };
    const { isLocal } = await writeOutput(file, text);
    const what = planId === null ? 'runbook' : `runbook of plan ${planId.slice(0, 6)}`;
    const written = [`Runbook written to ${escapeControl(file)}`];
    const next = { md: first, sh: shellCommand('sh', file), yaml: command('runbook run', [file]) }[format];
    return {
      data,
      next: [isLocal ? next : first],
      markdown: () => written,
      yaml: () => written.map((line) => `# ${line}`),
      screen: (style) => [`${style.strong('WRITTEN')}  ${what}  ${escapeControl(file)}`],
    };
  }

  private async make(word: string | undefined, flags: Values<typeof RunbookRender.flags>): Promise<Made> {
    const { replace, 'hook-start': start, 'unseal-command': unseal } = flags;
    if (unseal !== undefined && (replace !== undefined || !isUpgradePlan(word)))
      throw new UsageError('--unseal-command needs the plan of an upgrade', 'Leave it out');
    if (replace !== undefined) {
      if (word !== undefined)
        throw new UsageError(`--replace needs no plan: leave out ${word}`, 'It asks the running cluster');
      const runbook = await runbookOfReplacement({ ...flags, replace }, this.globals.timeout ?? TIMEOUT_MS);
      return {
        planId: null,
        runbook,
        first: { line: runbook.steps.find(({ id }) => id === 'preview')?.commands?.[0] ?? '' },
      };
    }
    if (isUpgradePlan(word)) {
      if (start !== undefined)
        throw new UsageError(
          '--hook-start cannot be used with an upgrade plan',
          `Its restart command is part of the plan: ${commandText('upgrade plan', [], { 'hook-restart': placeholder('command') })}`,
        );
      return { ...(await runbookOfUpgrade(word, flags, unseal)), first: command('upgrade run', [word]) };
    }
    const opened = await this.openPlan(word, flags.case);
    const { plan } = opened;
    const name = stablePlanName(opened);
    const runbook = await runbookOfRecovery(plan, name, flags, start);
    return { planId: plan.planId, runbook, first: planCommand('recover rehearse', name) };
  }
}
