import { Args, Flags } from '@oclif/core';
import type { Answer } from '../../cli/frame/base-command.ts';
import { ChangeCommand, changeFlags } from '../../cli/frame/change-command.ts';
import { listFlag, textsFlag } from '../../cli/flags/common.ts';
import { toolProgram } from '../../cli/practice/lab-frame.ts';
import { runbookLines } from '../../cli/render/runbook.ts';
import { openRunbook } from '../../cli/runbook/file.ts';
import {
  parseAnswers,
  askOperator,
  checkSteps,
  pathWith,
  createRunbookReporter,
} from '../../cli/runbook/interaction.ts';
import { serveRelay } from '../../cli/sudo/relay.ts';
import { operatorPassword } from '../../cli/sudo/source.ts';
import { DeclinedError, EXIT, InspectorError, RefusedError, UsageError } from '../../engine/errors.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { operatorName } from '../../engine/operations/steps/operator.ts';
import { runRunbook } from '../../engine/workflows/runbook/run-runbook.ts';
import {
  isOver,
  refuseEdited,
  type RunbookEvent,
  RunbookJournal,
  type RunbookReport,
  runbookReport,
} from '../../engine/workflows/runbook/runbook-journal.ts';
import { command, type Command, withFlags } from '../../engine/model/command.ts';

interface RunbookRunReport extends RunbookReport {
  file: string;
}

export default class RunbookRun extends ChangeCommand<RunbookRunReport> {
  static override summary = 'Run a runbook, step by step';
  static override description = `Reads a YAML runbook, from runbook render or written by hand. Without --execute, it
only shows the steps and their status. With --execute, it stops at the first step that fails (exit 8) or at an
unanswered question (exit 5).

To continue, even after kill -9, run the same command again. It does not repeat finished steps, and it waits for a
command that is still running.

On a terminal, it asks you the runbook's questions. Otherwise, answer them with --answer <step>=<text>. Answers are
recorded in the journal.`;
  static override examples = [
    'recovery.yaml',
    'recovery.yaml --execute --step',
    "recovery.yaml --execute --answer 'stop-writes=firewall closed'",
  ];
  static override commonFlags = ['execute', 'step', 'answer', 'skip'];
  static override args = { runbook: Args.string({ required: true, description: 'YAML file' }) };
  static override flags = {
    execute: changeFlags.execute,
    step: Flags.boolean({ summary: 'Run one step, then stop' }),
    answer: textsFlag('<step>=<text>', 'Answer the question of a step'),
    skip: listFlag('<step>', 'Skip a step that you did by hand'),
    repeat: listFlag('<step>', 'Rerun an interrupted step'),
  };

  protected async execute(): Promise<Answer<RunbookRunReport>> {
    const { args, flags } = await this.parse(RunbookRun);
    const { file, runbook, directory, values, missing } = await openRunbook(args.runbook);
    const { steps } = runbook;
    const { answer = [], skip = [], repeat = [] } = flags;
    const answers = parseAnswers(answer, steps);
    checkSteps('--skip', skip, steps);
    checkSteps('--repeat', repeat, steps);
    const events = RunbookJournal.read(file, runbook);
    refuseEdited(runbook, values, events);
    // The next run must also skip the steps that were done by hand.
    const again = (done: readonly RunbookEvent[]) =>
      command('runbook run', [args.runbook], {
        execute: true,
        step: flags.step,
        skip: skip.filter((id) => !isOver(done, id)),
      });
    const answerWith = (report: RunbookReport, findings: Finding[], next: Command[]): Answer<RunbookRunReport> => ({
      data: { file: args.runbook, ...report },
      findings,
      next,
      screen: (style) => runbookLines(report, steps, style, findings),
    });
    if (!flags.execute) {
      const open = missing.map((what) =>
        finding('not-filled-in', 'warn', what, { fix: `Write it in ${args.runbook}` }),
      );
      const standing = runbookReport(runbook, events);
      return answerWith(standing, open, standing.next === null ? [] : [again(events)]);
    }
    if (missing.length > 0)
      throw new UsageError(
        `${args.runbook} is not filled in: ${missing.join('; ')}`,
        'Write the values under "values", or set variables of these names',
      );

    using relay = await serveRelay(operatorPassword());
    const journal = RunbookJournal.open(file, runbook);
    let failure: InspectorError | null = null;
    this.changing(again(events), () => ({ file: args.runbook, ...runbookReport(runbook, journal.events) }));
    try {
      journal.add({ event: 'run', by: operatorName() });
      await runRunbook(runbook, {
        ...createRunbookReporter(runbook, this.globals.quiet, () => this.clearProgress()),
        journal,
        values,
        env: { PATH: pathWith(toolProgram(this.config.root), journal.directory, relay?.socket) },
        directory,
        oneStep: flags.step === true,
        skip,
        repeat,
        by: operatorName(),
        ask: async ({ id }, question) => answers.get(id) ?? askOperator(question),
        progress: (text) => this.progress(0, 0, text),
      });
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      failure = error;
    } finally {
      journal.close();
    }
    const changed = journal.events.slice(events.length).some(({ event }) => event !== 'run');
    const standing = { ...runbookReport(runbook, journal.events), changed };
    const resume = again(journal.events);
    if (failure === null) return answerWith(standing, [], standing.next === null ? [] : [resume]);
    const isAsking = failure instanceof DeclinedError;
    const rule = isAsking ? 'not-answered' : failure instanceof RefusedError ? failure.rule : 'step-failed';
    const next = isAsking ? withFlags(resume, { answer: `${standing.next ?? ''}=<answer>` }) : resume;
    const findings = [finding(rule, 'error', failure.message, { fix: failure.hint })];
    return {
      ...answerWith(standing, findings, [next]),
      findingsDecide: false,
      exits: [isAsking ? EXIT.declined : EXIT.partial],
    };
  }
}
