import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { RefusedError, UsageError } from '../../errors.ts';
import type { DrillRecord, FollowUp } from '../../model/drill-record.ts';
import type { DrillFile } from './drill-file.ts';
import { startsRealServers } from './engines.ts';
import { finish } from './finish.ts';
import { HISTORY_FILE, HistoryFile, newSeed, seededRandom } from './traffic.ts';
import { Recorder } from './timeline.ts';
import { adaptToHosts, type Scenario, type ScenarioResult } from './scenario.ts';
import { readBackupClusterId } from './scenarios/backup.ts';
import { scenarioNamed } from './scenarios/index.ts';
import { type DrillSource, formatTemplate } from './source.ts';
import { LabStage } from './stage/lab-stage.ts';
import { ServerStage } from './stage/server-stage.ts';
import { DrillStage } from './stage/drill-stage.ts';
import { OwnClusterStage } from './stage/own-cluster-stage.ts';
import type { OwnCluster } from './staging/own-cluster.ts';
import { MOST_KEYS } from './staging/staging-keys.ts';
import {
  type ClusterStage,
  CouldNotRunError,
  InterruptedError,
  type StageOptions,
  type ToolPlace,
} from './stage/stage.ts';
import { writeNewFile } from '../../operations/install/case/case-directory.ts';
import { pageOfDrill } from './page.ts';
import { renderHtml } from '../../report/html.ts';
import { renderJunit } from '../../report/junit.ts';
import { renderMarkdown } from '../../report/markdown.ts';
import { untilAborted } from '../../system/wait.ts';
import { checkDrill } from './check-drill.ts';
import { type Acted, buildRecord, type Outcome } from './record.ts';
import { makeDirectory, RECORD_FILE } from './history.ts';
import { findFullDisk, noteScratchParent } from '../../system/full-disk.ts';

export interface DrillOptions {
  readonly tool: ToolPlace;
  readonly signal: AbortSignal;
  /** Called as each phase begins. */
  readonly onPhase?: ((name: string) => void) | undefined;
  /** The action items from the last run of this scenario. */
  readonly lastFollowUps?: readonly FollowUp[] | undefined;
  /** The operator's own cluster. Without it, the drill creates a cluster. */
  readonly staging?: OwnCluster | undefined;
  /** Is given the record that has to stay if the drill is killed, before a cluster of the operator's is touched. */
  readonly keepUnended?: ((record: DrillRecord) => void) | undefined;
  /** Called before the history file of the clients is removed. */
  readonly keep?: ((record: DrillRecord, historyFile: string) => void) | undefined;
}

const UNENDED: Outcome = {
  acted: null,
  failure: { kind: 'could-not-run', message: 'it was killed, or is still running' },
};

/** How long the steps of an interrupted run get to notice that their cluster is gone. */
const ABANDON_MS = 2000;

/**
 * Runs a drill and cleans up, however it ends: the drill's own members are stopped, and the operator's are restarted.
 * @throws {UsageError} When a scenario or fault does not exist.
 * @throws {InterruptedError} When the operator ends the run.
 */
export async function runDrill(source: DrillSource, options: DrillOptions): Promise<DrillRecord> {
  const { staging, tool, signal, onPhase } = options;
  const named = scenarioNamed(source.file.scenario);
  const scenario = staging?.control.reach === 'hosts' ? adaptToHosts(named) : named;
  const file = staging === undefined ? checkDrill(source, scenario) : onStaging(source.file, staging);
  const text =
    staging === undefined || source.name !== null
      ? source.text
      : formatTemplate(scenario, file.engine, staging.command);
  noteScratchParent(os.tmpdir());
  const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'raft-inspector-drill-'));
  const { seed } = file;
  const { snapshotEntries } = scenario;
  const recorder = new Recorder(undefined, onPhase);
  const nodes = Array.from({ length: file.nodes }, (_, at) => `n${at + 1}`);
  const head = { seed, nodes, version: tool.version };
  const history = new HistoryFile(path.join(scratch, HISTORY_FILE), head, recorder.nowMs);
  const shared = { file, scratch, tool, recorder, history, random: seededRandom(seed), signal, snapshotEntries };
  const stage = openStage(shared, staging);
  signal.addEventListener('abort', () => onPhase?.(stage.describeShutdown()), { once: true });
  const cluster = staging === undefined ? null : { id: staging.list.clusterId, command: staging.command };
  const { lastFollowUps = [] } = options;
  const run = { text, scenario, stage, lastFollowUps, cluster };
  if (staging !== undefined) options.keepUnended?.(buildRecord({ ...run, outcome: UNENDED, endMs: 0 }));
  const acting = act(stage, scenario);
  try {
    const outcome = await awaitOutcome(stage, untilAborted(acting, signal));
    const endMs = recorder.nowMs();
    await stage.down();
    history.close();
    const record = buildRecord({ ...run, outcome, endMs });
    options.keep?.(record, history.file);
    return record;
  } finally {
    await stage.down().catch(() => undefined); // already down, or its supervisor has exited
    await Promise.race([
      acting.catch(() => undefined),
      new Promise((resolve) => setTimeout(resolve, ABANDON_MS).unref()),
    ]);
    fs.rmSync(scratch, { recursive: true, force: true, maxRetries: 3 });
  }
}

function openStage(options: StageOptions, staging: DrillOptions['staging']): ClusterStage {
  if (staging !== undefined) return new OwnClusterStage(options, staging);
  return startsRealServers(options.file.engine) ? new ServerStage(options) : new LabStage(options);
}

/** The size of the operator's cluster is given. Its timing is unknown, so the slower one is assumed. */
function onStaging(file: DrillFile, staging: OwnCluster): StageOptions['file'] {
  return {
    ...file,
    engine: staging.plan.product,
    nodes: staging.list.members.length,
    timing: 'calm',
    seed: file.seed ?? newSeed(),
    load: { ...file.load, keys: MOST_KEYS },
  };
}

async function act(stage: ClusterStage, scenario: Scenario): Promise<Acted> {
  const { recorder } = stage;
  const { backup } = stage.file;
  const clusterId =
    backup !== undefined && stage instanceof DrillStage ? await readBackupClusterId(stage, backup) : undefined;
  await recorder.phase('prepare', () => stage.up(clusterId));
  // Clients cannot write until the backup has been restored.
  if (backup === undefined) await recorder.phase('load', () => stage.load());
  const result = await runOn(stage, scenario);
  if (result === undefined) throw new CouldNotRunError(`${scenario.name} does not run on ${stage.software}`);
  return { result, finish: await recorder.phase('verify', () => finish(stage, result.beyondReach ?? new Set())) };
}

async function runOn(stage: ClusterStage, scenario: Scenario): Promise<ScenarioResult | undefined> {
  if (stage instanceof LabStage) return scenario.run(stage);
  if (stage instanceof OwnClusterStage && scenario.onHosts !== undefined) return scenario.onHosts.run(stage);
  return stage instanceof ServerStage ? scenario.runAnywhere?.(stage) : scenario.runOnCluster?.(stage);
}

/** Converts the result or the error of a run into its outcome. @throws {InterruptedError} */
async function awaitOutcome({ traffic, options }: ClusterStage, acting: Promise<Acted>): Promise<Outcome> {
  const failed = (kind: 'could-not-run' | 'fail', message: string, acted: Acted | null = null): Outcome => ({
    acted,
    failure: { kind, message },
  });
  const brokenOff = (error: Error): Outcome =>
    failed('could-not-run', `the clients of the drill stopped: ${error.message}`);
  try {
    const acted = await acting;
    if (traffic.failure !== null) return brokenOff(traffic.failure);
    if (!traffic.overflow) return { acted, failure: null };
    return failed('could-not-run', 'too many operations to check: lower the rate, or shorten the drill', acted);
  } catch (error) {
    if (options.signal.aborted || error instanceof InterruptedError) throw new InterruptedError('interrupted');
    if (traffic.failure !== null) return brokenOff(traffic.failure);
    const full = findFullDisk(error);
    if (full !== null) return failed('could-not-run', `${full.reason}. ${full.hint}`);
    const message = error instanceof Error ? error.message : String(error);
    if (error instanceof CouldNotRunError || error instanceof UsageError) return failed('could-not-run', message);
    if (error instanceof RefusedError && error.rule === 'lab-down')
      return failed('could-not-run', `the practice cluster stopped: ${message}`);
    return failed('fail', message);
  }
}

/** Checks that the results can be written, before the drill spends its time. @throws {UsageError} */
export function prepareResults(directory: string): void {
  makeDirectory(directory, '--output');
  const taken = fs.readdirSync(directory);
  if (taken.includes(RECORD_FILE))
    throw new UsageError(
      `${directory} holds the results of an earlier drill`,
      'Name a new directory with --output: nothing is overwritten',
    );
}

/** Writes the record, the history of the clients if it had any, and the report in every format. */
export function writeResults(
  directory: string,
  record: DrillRecord,
  past: readonly DrillRecord[],
  historyFile: string | null,
): void {
  const page = pageOfDrill(record, past);
  if (historyFile !== null)
    fs.copyFileSync(historyFile, path.join(directory, HISTORY_FILE), fs.constants.COPYFILE_EXCL);
  const files = {
    'drill.yaml': record.drillFile,
    'report.html': renderHtml(page),
    'report.md': renderMarkdown(page),
    'junit.xml': renderJunit(page),
    // The record is written last, so its presence shows that the other files are complete.
    [RECORD_FILE]: `${JSON.stringify(record, null, 1)}\n`,
  };
  for (const [name, text] of Object.entries(files)) writeNewFile(path.join(directory, name), text);
}
