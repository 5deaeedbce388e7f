import fs from 'node:fs';
import path from 'node:path';
import { Flags } from '@oclif/core';
import { DeclinedError, EXIT, UnreachableError } from '../../engine/errors.ts';
import {
  command,
  type Command,
  commandText,
  formatCommand,
  shellCommand,
  type ToolCommand,
} from '../../engine/model/command.ts';
import type { DrillRecord } from '../../engine/model/drill-record.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { showList, showDuration } from '../../engine/model/measure-words.ts';
import * as history from '../../engine/workflows/drill/history.ts';
import type { DrillOptions } from '../../engine/workflows/drill/run.ts';
import type { DrillSource } from '../../engine/workflows/drill/source.ts';
import type { DrillJournal } from '../../engine/workflows/drill/staging/drill-journal.ts';
import type { Answer } from '../frame/base-command.ts';
import { PartlyDoneError } from '../frame/change-command.ts';
import { givenFlags } from '../flags/common.ts';
import { phaseLines, toolProgram, supervisorScript } from './lab-frame.ts';
import { writeError } from '../frame/output.ts';
import { showOnStderr } from '../frame/output-options.ts';
import { drillScreen, describeRegression, storedValueLines } from '../render/drill.ts';
import { findingLines } from '../render/screen.ts';
import type { DrillHosts } from '../../engine/workflows/drill/staging/drill-hosts.ts';
import { describeStopped } from '../../engine/operations/restart/stopped-servers.ts';
import type { HostDrillRequest } from './host-drill.ts';
import type { StagingFlags } from './staging-drill.ts';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

const ECHO_MS = 100;

const PUT_RIGHT = 'Run the same command again, which first brings the cluster back';

export const historyFlag = (summary = 'Directory of past runs') =>
  Flags.string({ helpValue: '<dir>', default: './drills/history', summary });

/** The command that opens the report in `output`, or else makes one from the record. */
export function openReportCommand({ drillId }: DrillRecord, recordFile: string, output: string | undefined): Command {
  if (output !== undefined) return shellCommand('open', path.join(output, 'report.html'));
  return command('drill report', [recordFile], { o: `report-${drillId}.html` });
}

/** Warns of each time that has become much slower. `drillScreen` has a line of its own for them. */
export function warnOfRegressions(record: DrillRecord, past: readonly DrillRecord[], directory: string): Finding[] {
  const fix = commandText('drill history', [], givenFlags({ history: historyFlag() }, { history: directory }));
  return history
    .findRegressions(record, past)
    .map((regression) => finding('drill-regression', 'warn', describeRegression(regression), { fix }));
}

interface DrillRequest {
  /** The name of a scenario, or a drill file. */
  readonly scenario: string;
  readonly flags: StagingFlags & Readonly<Record<'output' | 'seed' | 'engine', string | undefined>>;
  /** Whether the drill runs on the operator's own cluster. */
  readonly isStaging: boolean;
  /** Set if it runs there through the cluster's hosts. */
  readonly hosts: HostDrillRequest | null;
  /** The command that repeats this run. */
  readonly again: ToolCommand;
  readonly overrides: readonly string[];
  readonly tool: { readonly root: string; readonly version: string };
  readonly isQuiet: boolean;
  readonly timeoutMs: number | undefined;
}

/** One `drill run`. It handles `--timeout` and signals itself, because it has to undo its changes before it exits. */
export class DrillSession {
  private readonly stop = new AbortController();
  /** Records the members that a drill on the operator's own cluster has stopped. */
  private journal: DrillJournal | null = null;
  /** The same for a drill on hosts, with the command that brings them back. */
  private onHosts: { readonly hosts: DrillHosts; readonly again: Command } | null = null;
  /** Set for a restore drill, with the command that removes its copy while that is on the targets. */
  private restoring: { readonly cleanUp: Command | null } | null = null;
  private hasBegun = false;
  private timer: NodeJS.Timeout | undefined;
  /** Whether `--timeout` has ended the drill. */
  isLate = false;
  /** Finds the copies of the cluster's data that are on this machine now. */
  private storedValues = (): Finding[] => [];

  /** If true, the process must not simply exit at `--timeout`: there may be members to stop or to restart first. */
  get handlesTimeout(): boolean {
    return this.hasBegun || this.stillDown().length > 0 || this.hostsDown() !== null;
  }

  get signal(): AbortSignal {
    return this.stop.signal;
  }

  /** From now on, the time limit ends the drill as a signal does. */
  begin(timeoutMs: number | undefined): void {
    this.hasBegun = true;
    const giveUp = (): void => {
      this.isLate = true;
      this.stop.abort();
    };
    if (timeoutMs !== undefined) this.timer = setTimeout(giveUp, timeoutMs);
  }

  end(): void {
    clearTimeout(this.timer);
  }

  noteRemains(cleanUp: Command | null): void {
    this.restoring = { cleanUp };
  }

  async run(request: DrillRequest): Promise<Answer<DrillRecord>> {
    const { flags, isQuiet } = request;
    const { openDrill } = await import('../../engine/workflows/drill/source.ts');
    const { prepareResults } = await import('../../engine/workflows/drill/run.ts');
    const { onStagingCluster } = await import('./staging-drill.ts');
    const source = openDrill(request.scenario, flags.seed, request.hosts !== null, flags.engine);
    const past = history.readHistory(flags.history);
    history.makeDirectory(flags.history, '--history');
    if (flags.output !== undefined) prepareResults(flags.output);
    const run = (drill: DrillSource, staging?: DrillOptions['staging']): Promise<DrillRecord> =>
      this.runWithinTimeout(drill, staging, request, past.records);
    const onJournal = (journal: DrillJournal): void => void (this.journal = journal);
    const { again, hosts } = request;
    const record = await (hosts !== null
      ? this.runOnHosts(source, run, hosts, again)
      : request.isStaging
        ? onStagingCluster(source, run, { flags, again, overrides: request.overrides, isQuiet, onJournal })
        : run(source));
    return this.answer(record, history.keepRecord(flags.history, record), past, request);
  }

  private async runOnHosts(
    source: DrillSource,
    run: (drill: DrillSource, staging: DrillOptions['staging']) => Promise<DrillRecord>,
    request: HostDrillRequest,
    again: Command,
  ): Promise<DrillRecord> {
    const { onHosts } = await import('./host-drill.ts');
    const { findStoredValues } = await import('../../engine/workflows/drill/staging/left-cases.ts');
    this.storedValues = () => findStoredValues(request.history);
    try {
      return await onHosts(source, run, request, (hosts) => (this.onHosts = { hosts, again }));
    } catch (error) {
      this.showStoredValues();
      throw error;
    }
  }

  /** For a run that ends without an answer. */
  private showStoredValues(): void {
    showOnStderr((style) => storedValueLines(this.storedValues(), style));
  }

  /**
   * The first signal ends the run and undoes its changes. A second one exits without waiting for the operator's members
   * to start. Returns the function that removes the handlers.
   */
  handleInterrupts(): () => void {
    let lastAt = -Infinity;
    const onInterrupt = (): void => {
      // The signal is raised again after the temporary files have been removed.
      if (performance.now() - lastAt < ECHO_MS) return;
      lastAt = performance.now();
      if (this.restoring !== null && this.stop.signal.aborted) {
        if (this.restoring.cleanUp === null) process.exit(EXIT.declined);
        const next = formatCommand(this.restoring.cleanUp);
        writeError(`Exiting without waiting. The copy stays on its targets, cut off. To remove it:\n  ${next}\n`);
        process.exit(EXIT.partial);
      }
      const down = this.stop.signal.aborted ? this.stillDown() : [];
      if (down.length > 0) {
        const names = down.map(({ name }) => name).join(', ');
        const lines = down.map(({ line }) => `  ${line}\n`).join('');
        writeError(`Exiting without waiting. If ${names} stays down, run the same command again, or:\n${lines}`);
        process.exit(EXIT.partial);
      }
      const hosts = this.hostsDown();
      // Before the drill has begun, it only reads or finishes an earlier one, which the journal allows to be cut short.
      if (hosts !== null && (this.stop.signal.aborted || !this.hasBegun)) {
        this.showStoredValues();
        writeError(`Exiting without waiting. ${hosts.problem}. To bring it back:\n  ${formatCommand(hosts.again)}\n`);
        process.exit(EXIT.partial);
      }
      this.stop.abort();
    };
    for (const signal of SIGNALS) process.on(signal, onInterrupt);
    return () => {
      for (const signal of SIGNALS) process.off(signal, onInterrupt);
      // The abandoned steps may still be waiting for members that no longer exist.
      if (this.stop.signal.aborted) process.exit();
    };
  }

  private stillDown(): ReturnType<DrillJournal['restartCommands']> {
    return this.journal?.restartCommands() ?? [];
  }

  private hostsDown(): { readonly problem: string; readonly again: Command } | null {
    const changes = this.onHosts?.hosts.journal.changes() ?? null;
    if (this.onHosts === null || changes === null) return null;
    return { problem: `The cluster on ${showList(changes.hosts)} is not at full strength`, again: this.onHosts.again };
  }

  /** Says which servers are stopped, as their hosts show it now, and how to start them. */
  private async adviseOnHosts(): Promise<string> {
    const stopped = (await this.onHosts?.hosts.observeStopped()) ?? [];
    return `${describeStopped(stopped)} ${PUT_RIGHT}`;
  }

  private async runWithinTimeout(
    source: DrillSource,
    staging: DrillOptions['staging'],
    { flags: { output, history: directory }, tool: { root, version }, isQuiet, timeoutMs }: DrillRequest,
    past: readonly DrillRecord[],
  ): Promise<DrillRecord> {
    const { runDrill, writeResults } = await import('../../engine/workflows/drill/run.ts');
    const { InterruptedError } = await import('../../engine/workflows/drill/stage/stage.ts');
    this.begin(timeoutMs);
    let unended: string | undefined;
    try {
      return await runDrill(source, {
        tool: { program: toolProgram(root), supervisor: supervisorScript(root), version },
        signal: this.stop.signal,
        lastFollowUps: past.findLast(({ scenario }) => scenario === source.file.scenario)?.followUps,
        onPhase: phaseLines(isQuiet),
        staging,
        keepUnended: (record) => (unended = history.keepRecord(directory, record)),
        keep: (record, historyFile) =>
          output === undefined ? undefined : writeResults(output, record, past, historyFile),
      });
    } catch (error) {
      if (!(error instanceof InterruptedError)) throw error;
      const hosts = this.hostsDown();
      if (hosts !== null)
        throw new PartlyDoneError(`the drill was ended. ${hosts.problem}`, await this.adviseOnHosts(), {
          next: [hosts.again],
        });
      const down = this.stillDown();
      if (down.length > 0)
        throw new PartlyDoneError(
          `the drill was ended, and ${down.map(({ name }) => name).join(', ')} could not be started again`,
          `By hand: ${down.map(({ line }) => line).join('; ')}`,
          { next: staging === undefined ? [] : [{ line: staging.command }] },
        );
      const undone = staging === undefined ? 'everything it started was stopped' : 'all your members are running again';
      if (this.isLate)
        throw new UnreachableError(
          `the drill did not finish within ${showDuration(timeoutMs ?? 0)}; ${undone}`,
          'Allow more with --timeout',
        );
      const all = staging === undefined ? 'everything the drill started was stopped' : undone;
      throw new DeclinedError(`interrupted; ${all}, and no record was kept`, '');
    } finally {
      this.end();
      if (unended !== undefined) fs.rmSync(unended, { force: true });
    }
  }

  private async answer(
    record: DrillRecord,
    recordFile: string,
    past: { readonly records: readonly DrillRecord[]; readonly findings: readonly Finding[] },
    { flags, again }: DrillRequest,
  ): Promise<Answer<DrillRecord>> {
    const down = this.stillDown();
    const stillDown = (name: string, fix: string): Finding =>
      finding('still-down', 'error', `${name} was not seen to come back after its start command`, { fix });
    const hosts = this.hostsDown();
    const onHosts =
      hosts === null ? [] : [finding('still-down', 'error', hosts.problem, { fix: await this.adviseOnHosts() })];
    const stored = this.storedValues();
    return {
      data: record,
      findings: [
        ...past.findings,
        ...onHosts,
        ...down.map(({ name, line }) => stillDown(name, line)),
        ...warnOfRegressions(record, past.records, flags.history),
        ...stored,
      ],
      findingsDecide: false,
      exits: [history.drillExitCode(record), ...(down.length > 0 || hosts !== null ? [EXIT.partial] : [])],
      next:
        down.length > 0
          ? down
          : [
              record.verdict === 'could-not-run' || hosts !== null
                ? again
                : openReportCommand(record, recordFile, flags.output),
            ],
      *screen(style) {
        yield* drillScreen(record, history.runsBefore(record, past.records), style);
        // The start command is printed among the next steps, where it is not wrapped and can be pasted.
        yield* findingLines(
          [...past.findings, ...onHosts, ...down.map(({ name }) => stillDown(name, 'Start it by hand'))],
          style,
        );
        yield* storedValueLines(stored, style);
      },
    };
  }
}
