import path from 'node:path';
import { Args, Flags } from '@oclif/core';
import type { Answer } from '../../cli/answer.ts';
import { BaseCommand } from '../../cli/base-command.ts';
import { PartlyDoneError } from '../../cli/change-command.ts';
import { changeFlags } from '../../cli/consent.ts';
import { phaseLines, programOf, supervisorOf } from '../../cli/lab-frame.ts';
import { liveFlags } from '../../cli/live-flags.ts';
import { showDuration } from '../../cli/measure.ts';
import { drillScreen, regressionWords } from '../../cli/render/drill.ts';
import { findingLines } from '../../cli/render/screen.ts';
import { leftDown, onStagingCluster } from '../../cli/staging-drill.ts';
import { writeError } from '../../cli/output.ts';
import { DeclinedError, EXIT, UnreachableError, UsageError } from '../../engine/errors.ts';
import {
  HISTORY_DIRECTORY,
  keepRecord,
  makeDirectory,
  readHistory,
  regressionsOf,
  runsBefore,
} from '../../engine/workflows/drill/history.ts';
import { exitOf } from '../../engine/workflows/drill/judge.ts';
import type { DrillOptions } from '../../engine/workflows/drill/run.ts';
import type { DrillSource } from '../../engine/workflows/drill/source.ts';
import type { StagingJournal } from '../../engine/workflows/drill/staging/staging-journal.ts';
import type { DrillRecord } from '../../engine/model/drill-record.ts';
import { finding } from '../../engine/model/finding.ts';
import { givenFlags } from '../../cli/flags.ts';
import {
  command,
  type Command,
  commandText,
  formatCommand,
  helpCommand,
  shellCommand,
} from '../../engine/model/command.ts';

const hookFlags = {
  'hook-stop': Flags.string({
    helpGroup: 'CLUSTER',
    helpValue: '<command>',
    summary: 'Command that stops the member $RAFT_INSPECTOR_MEMBER',
  }),
  'hook-start': Flags.string({
    helpGroup: 'CLUSTER',
    helpValue: '<command>',
    summary: 'Command that starts it again',
  }),
};

/** What a run on the operator's own cluster needs besides the drill. */
type Staging = DrillOptions['staging'];

export default class DrillRun extends BaseCommand<DrillRecord> {
  static override summary = 'Break a cluster, recover it, and check the result';
  static override description = `Starts real member processes in a temporary directory, puts them under load, and runs
the drill. It then reports whether acknowledged writes were lost or duplicated, how long the recovery and the election
took, and whether every check passed.

By default the members run the embedded engine. With engine: etcd or engine: consul in the drill file, they are real
servers, started from ETCD_BINARY, CONSUL_BINARY or PATH.

With --endpoint, --hook-stop and --hook-start, the drill runs on your own staging cluster. It shows what it will do,
asks for the cluster id, and then stops and starts members with your commands. It writes only to its own keys, and
writes nothing to Nomad and Vault.

No other cluster is touched. Ctrl-C stops the processes that the drill started and restarts your members.

Exits 0 if the drill passed, 3 if a check failed, 8 if one of your members is still down, 10 if an objective was missed,
and 11 if the drill could not run.`;
  static override examples = [
    '<%= config.bin %> drill run quorum-loss-3 --output results',
    '<%= config.bin %> drill run drills/quorum-loss.yaml --output results --history drills/history',
    '<%= config.bin %> drill run partition-3-2 --seed 4711 --json',
    '<%= config.bin %> drill run failover --endpoint 10.0.0.11:2379 --hook-stop ./stop.sh --hook-start ./start.sh',
  ];
  static override args = {
    scenario: Args.string({
      description: 'Name of a drill (drill init lists them), or a drill file. Default with --endpoint: failover',
    }),
  };
  static override flags = {
    output: Flags.string({
      char: 'o',
      aliases: ['out'],
      helpValue: '<dir>',
      summary: 'Directory for the record and the report (HTML, Markdown, JUnit)',
    }),
    history: Flags.string({
      helpValue: '<dir>',
      default: `./${HISTORY_DIRECTORY}`,
      summary: 'Directory of past runs, to which this run is added',
    }),
    seed: Flags.string({ helpValue: '<word>', summary: 'Random seed; runs with the same seed break the same members' }),
    ...hookFlags,
    ...liveFlags,
    confirm: changeFlags.confirm,
  };
  private readonly stop = new AbortController();
  /** Of a drill on the operator's own cluster: what it has stopped. */
  private journal: StagingJournal | null = null;

  private hasBegun = false;

  protected async execute(): Promise<Answer<DrillRecord>> {
    const { args, flags } = await this.parse(DrillRun);
    const { openDrill } = await import('../../engine/workflows/drill/source.ts');
    const { prepareResults } = await import('../../engine/workflows/drill/results.ts');
    const isOwnCluster =
      Object.keys(givenFlags({ ...hookFlags, ...liveFlags, confirm: changeFlags.confirm }, flags)).length > 0;
    if (args.scenario === undefined && !isOwnCluster)
      throw new UsageError('no scenario given', 'See its help', { next: [helpCommand('drill run')] });
    const source = openDrill(args.scenario ?? 'failover', flags.seed);
    const past = readHistory(flags.history);
    makeDirectory(flags.history, '--history');
    if (flags.output !== undefined) prepareResults(flags.output);
    const last = past.records.findLast((record) => record.scenario === source.file.scenario);
    const run = (drill: DrillSource, staging?: Staging): Promise<DrillRecord> =>
      this.carryOut(drill, staging, { out: flags.output, past: past.records, last });
    const again = command(
      'drill run',
      [args.scenario],
      givenFlags(DrillRun.flags, { ...flags, output: undefined, confirm: undefined }),
    );
    const record = isOwnCluster
      ? await onStagingCluster(source, run, {
          flags,
          command: formatCommand(again),
          hookStop: flags['hook-stop'],
          hookStart: flags['hook-start'],
          confirm: flags.confirm,
          history: flags.history,
          isQuiet: this.globals.quiet,
          onJournal: (journal) => (this.journal = journal),
        })
      : await run(source);
    const kept = keepRecord(flags.history, record);
    const regressions = regressionsOf(record, past.records);
    const down = leftDown(this.journal);
    const fix = commandText('drill history', [], givenFlags({ history: DrillRun.flags.history }, flags));
    const findings = [
      ...past.findings,
      ...down.map(({ name, line }) =>
        finding('still-down', 'error', `${name} is still down: its start command failed`, { fix: line }),
      ),
    ];
    const nextOf = ({ verdict }: DrillRecord): Command[] => {
      if (down.length > 0) return down;
      if (verdict === 'could-not-run') return [again];
      return flags.output === undefined
        ? [command('drill report', [kept], { o: 'report.html' })]
        : [shellCommand('open', path.join(flags.output, 'report.html'))];
    };
    return {
      data: record,
      findings: [
        ...findings,
        ...regressions.map((regression) => finding('drill-regression', 'warn', regressionWords(regression), { fix })),
      ],
      findingsDecide: false,
      exits: [exitOf(record), ...(down.length > 0 ? [EXIT.partial] : [])],
      next: nextOf(record),
      *screen(style) {
        yield* drillScreen(record, runsBefore(record, past.records), style);
        // The start command is printed below on one line, so that it can be pasted.
        yield* findingLines(
          findings.map((each) => (each.rule === 'still-down' ? { ...each, fix: 'Start it by hand' } : each)),
          style,
        );
      },
    };
  }

  /** Runs it within `--timeout`, and says what became of everything when the operator ends it. */
  private async carryOut(
    source: DrillSource,
    staging: Staging,
    { out, past, last }: { out: string | undefined; past: readonly DrillRecord[]; last: DrillRecord | undefined },
  ): Promise<DrillRecord> {
    const { runDrill } = await import('../../engine/workflows/drill/run.ts');
    const { writeResults } = await import('../../engine/workflows/drill/results.ts');
    const { InterruptedError } = await import('../../engine/workflows/drill/stage/stage.ts');
    const { timeout } = this.globals;
    this.hasBegun = true;
    let isLate = false;
    const giveUp = (): void => {
      isLate = true;
      this.stop.abort();
    };
    const timer = timeout === undefined ? undefined : setTimeout(giveUp, timeout);
    try {
      return await runDrill(source, {
        tool: {
          program: programOf(this.config.root),
          supervisor: supervisorOf(this.config.root),
          version: this.config.version,
        },
        signal: this.stop.signal,
        lastFollowUps: last?.followUps,
        onPhase: phaseLines(this.globals.quiet),
        staging,
        keep: (record, files) => (out === undefined ? undefined : writeResults(out, record, past, files.history)),
      });
    } catch (error) {
      if (!(error instanceof InterruptedError)) throw error;
      const down = leftDown(this.journal);
      if (down.length > 0)
        throw new PartlyDoneError(
          `the drill was ended, and ${down.map(({ name }) => name).join(', ')} could not be started again`,
          `By hand: ${down.map(({ line }) => line).join('; ')}`,
          { next: staging === undefined ? [] : [{ line: staging.command }] },
        );
      const undone = staging === undefined ? 'everything it started was stopped' : 'all your members run again';
      if (isLate)
        throw new UnreachableError(
          `the drill did not finish within ${showDuration(timeout ?? 0)}; ${undone}`,
          'Allow more with --timeout',
        );
      const all = staging === undefined ? 'everything the drill started was stopped' : undone;
      throw new DeclinedError(`interrupted; ${all}, and no record was kept`, '');
    } finally {
      clearTimeout(timer);
    }
  }

  /** A drill that has begun ends itself at `--timeout`, and must first start again the members that it stopped. */
  protected override answerTimeout(): void {
    if (!this.hasBegun && leftDown(this.journal).length === 0) super.answerTimeout();
  }

  /** The first Ctrl-C undoes the drill and ends the run. The second exits without restarting the operator's members. */
  protected override answerInterrupts(): () => void {
    const onInterrupt = (): void => {
      const down = this.stop.signal.aborted ? leftDown(this.journal) : [];
      if (down.length > 0) {
        const names = down.map(({ name }) => name).join(', ');
        const lines = down.map(({ line }) => `  ${line}\n`).join('');
        writeError(`Exiting without waiting. If ${names} stays down, run the same command again, or:\n${lines}`);
        process.exit(EXIT.partial);
      }
      this.stop.abort();
    };
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, onInterrupt);
    return () => {
      for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.off(signal, onInterrupt);
      // An abandoned drill may still be waiting for members that are gone.
      if (this.stop.signal.aborted) process.exit();
    };
  }
}
