import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { createHash, randomBytes } from 'node:crypto';
import { RefusedError, UsageError } from '../../errors.ts';
import type { DrillRecord, FollowUp, DrillObjective } from '../../model/drill-record.ts';
import { type DrillFile, FieldError, type DrillLimits } from './drill-file.ts';
import { startsRealServers, limitsOn, numbersWrites } from './engines.ts';
import { finish, type Finish } from './finish.ts';
import { HISTORY_FILE, HistoryFile, newSeed, seededRandom } from './traffic.ts';
import { checkTargets, expandFaults } from './presets.ts';
import { Recorder, buildTimeline, type Measure, type Completion } from './timeline.ts';
import { adaptToHosts, type Scenario, type ScenarioResult } from './scenario.ts';
import { readBackupClusterId } from './scenarios/backup.ts';
import { refuseEngine, scenarioNamed, takesFaults } from './scenarios/index.ts';
import { type DrillSource, formatTemplate } from './source.ts';
import { type HostCluster, HostStage } from './stage/host-stage.ts';
import { LabStage } from './stage/lab-stage.ts';
import { ServerStage } from './stage/server-stage.ts';
import { DrillStage } from './stage/drill-stage.ts';
import { type StagingCluster, StagingStage } from './stage/staging-stage.ts';
import { MOST_KEYS } from './staging/staging-keys.ts';
import {
  type ClusterStage,
  CouldNotRunError,
  InterruptedError,
  type StageOptions,
  type ToolPlace,
} from './stage/stage.ts';
import { commandText } from '../../model/command.ts';
import { FINISHED_CHECK } from '../../model/drill-names.ts';
import { hideSecretsIn } from '../../model/secrets.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { counted } from '../../model/measure-words.ts';
import { missedWords } from '../../report/words.ts';
import { runSync } from '../../system/process.ts';
import { writeNewFile } from '../recover/case/case-directory.ts';
import { operatorName } from '../recover/plan/operator.ts';
import { pageOfDrill } from './page.ts';
import { renderHtml } from '../../report/html.ts';
import { renderJunit } from '../../report/junit.ts';
import { renderMarkdown } from '../../report/markdown.ts';
import { makeDirectory, RECORD_FILE } from './history.ts';

export interface DrillOptions {
  readonly tool: ToolPlace;
  readonly signal: AbortSignal;
  /** Called as each phase begins. */
  readonly onPhase?: ((name: string) => void) | undefined;
  /** The action items from the last run of this scenario. */
  readonly lastFollowUps?: readonly FollowUp[] | undefined;
  /** The operator's own cluster. Without it, the drill creates a cluster. */
  readonly staging?: ((StagingCluster | HostCluster) & { readonly command: string }) | undefined;
  /** Called before the history file of the clients is removed. */
  readonly keep?: ((record: DrillRecord, historyFile: string) => void) | undefined;
}

type Filled = StageOptions['file'];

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
  const scenario = staging !== undefined && 'hosts' in staging ? adaptToHosts(named) : named;
  const file = staging === undefined ? checked(source, scenario) : onStaging(source.file, staging);
  const text =
    staging === undefined || source.name !== null
      ? source.text
      : formatTemplate(scenario, file.engine, staging.command);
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
  const acting = act(stage, scenario);
  try {
    const outcome = await awaitOutcome(stage, untilAborted(acting, signal));
    const endMs = recorder.nowMs();
    await stage.down();
    history.close();
    const cluster = staging === undefined ? null : { id: staging.list.clusterId, command: staging.command };
    const { lastFollowUps = [] } = options;
    const record = buildRecord({ text, scenario, stage, outcome, endMs, lastFollowUps, cluster });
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
  if (staging === undefined) return new (startsRealServers(options.file.engine) ? ServerStage : LabStage)(options);
  return 'hosts' in staging ? new HostStage(options, staging) : new StagingStage(options, staging);
}

/** Validates the drill. @throws {UsageError} With the line in the drill file, if there is one. */
function checked({ file, text, name }: DrillSource, scenario: Scenario): Filled {
  try {
    return filledIn(file, scenario);
  } catch (error) {
    throw error instanceof FieldError && name !== null ? error.in(name, text) : error;
  }
}

/** The size of the operator's cluster is given. Its timing is unknown, so the slower one is assumed. */
function onStaging(file: DrillFile, staging: StagingCluster | HostCluster): Filled {
  return {
    ...file,
    engine: 'hosts' in staging ? staging.plan.product : staging.cluster.kind,
    nodes: staging.list.members.length,
    timing: 'calm',
    seed: file.seed ?? newSeed(),
    load: { ...file.load, keys: MOST_KEYS },
  };
}

function filledIn(file: DrillFile, scenario: Scenario): Filled {
  const { name } = scenario;
  const nodes = file.nodes ?? scenario.nodes;
  const refuse = (field: keyof DrillFile, problem: string, hint: string): never => {
    throw new FieldError([field], problem, hint);
  };
  if (file.faults.length > 0 && !takesFaults(name))
    refuse('faults', `${name} follows a fixed script and does not take faults`, 'Use scenario: faults');
  if (name === 'faults' && file.faults.length === 0)
    refuse('faults', 'the scenario faults needs a list of faults', `See: ${commandText('drill init', ['faults'])}`);
  if (file.backup !== undefined && scenario.takesBackup !== true)
    refuse('backup', `${name} does not start from a backup`, 'Use scenario: backup-only');
  if (scenario.takesRepository !== true) {
    const hint = 'Use scenario: continuous-backup';
    for (const field of ['repo', 'encrypt'] as const)
      if (file[field] !== undefined) refuse(field, `${name} does not use a backup repository`, hint);
    if (file.objectives?.rpoMs !== undefined)
      throw new FieldError(['objectives', 'rpoMs'], `${name} does not measure the loss in time`, hint);
  }
  refuseEngine(scenario, file.engine);
  // The servers of a drill are not cut off from the network, and the drill has none of the backup's credentials.
  if (file.backup !== undefined && startsRealServers(file.engine))
    refuse(
      'backup',
      `backup is for the embedded engine, not for ${file.engine}`,
      'Leave backup out, and the drill takes its own. To prove one of yours, use snapshot rehearse',
    );
  if (file.objectives?.rpoDuplicated !== undefined && !numbersWrites(file.engine))
    throw new FieldError(
      ['objectives', 'rpoDuplicated'],
      `${file.engine} does not show whether a write took effect twice`,
      'Leave rpoDuplicated out',
    );
  if (file.machine !== undefined && startsRealServers(file.engine))
    refuse('machine', `machine is for the embedded engine, not for ${file.engine}`, 'Leave machine out');
  if (file.machine !== undefined && scenario.machines?.includes(file.machine) === false)
    refuse('machine', `${name} does not run with ${file.machine}`, `Use machine: ${scenario.machines.join(' or ')}`);
  if (nodes < scenario.nodes)
    refuse('nodes', `${name} needs at least ${scenario.nodes} members, but nodes is ${nodes}`, 'Leave nodes out');
  if (nodes !== scenario.nodes && scenario.scales !== true)
    refuse('nodes', `${name} always runs with ${scenario.nodes} members, but nodes is ${nodes}`, 'Leave nodes out');
  checkTargets(expandFaults(file), nodes);
  // The order of two writes to one key could not be read back, so each gets a key of its own.
  const load = numbersWrites(file.engine) ? file.load : { ...file.load, keys: MOST_KEYS };
  return { ...file, nodes, load, timing: file.timing ?? scenario.timing, seed: file.seed ?? newSeed() };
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
  if (stage instanceof HostStage && scenario.onHosts !== undefined) return scenario.onHosts.run(stage);
  return stage instanceof ServerStage ? scenario.runAnywhere?.(stage) : scenario.runOnCluster?.(stage);
}

/** Rejects as soon as the operator ends the run, without waiting for the current step. @throws {InterruptedError} */
function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const aborted = new Promise<never>((_, reject) => {
    const stop = (): void => reject(new InterruptedError('interrupted'));
    if (signal.aborted) stop();
    else signal.addEventListener('abort', stop, { once: true });
  });
  return Promise.race([work, aborted]);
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
    const message = error instanceof Error ? error.message : String(error);
    if (error instanceof CouldNotRunError || error instanceof UsageError) return failed('could-not-run', message);
    if (error instanceof RefusedError && error.rule === 'lab-down')
      return failed('could-not-run', `the practice cluster stopped: ${message}`);
    return failed('fail', message);
  }
}

/** The measurements of a run. An objective counts as missed if its value is null, which means not measured. */
export type Measured = Readonly<Record<DrillObjective['name'], number | null>>;

const CLOCK = 'monotonic clock of the drill process';

/** Compares each limit with its measurement, in the order in which reports show them. */
export function judgeObjectives(
  limits: DrillLimits,
  measured: Measured,
  points: Readonly<Record<'rto' | 'election', readonly [from: string, to: string]>>,
  isOutageExcused: boolean,
): DrillObjective[] {
  const words: Record<DrillObjective['name'], readonly [from: string, to: string]> = {
    rtoMs: points.rto,
    rpoMs: ['oldest lost write', 'every disk gone'],
    rpoLost: ['every acknowledged write', 'read back at the end'],
    rpoDuplicated: ['every write', 'counted in the final state'],
    electionMs: points.election,
    failureRatePercent: [
      'first operation',
      `last operation${isOutageExcused ? ', not counting the outage until clients were let back in' : ''}`,
    ],
    replicaLag: ['traffic ends', 'slowest member, entries behind the commit index'],
  };
  return (Object.keys(words) as DrillObjective['name'][]).flatMap((name) => {
    const limit = limits[name];
    if (limit === undefined) return [];
    const value = measured[name];
    const [from, to] = words[name];
    const clock = name === 'rpoLost' || name === 'rpoDuplicated' ? 'none: counted' : CLOCK;
    return [{ name, limit, measured: value, ok: value !== null && value <= limit, from, to, clock }];
  });
}

/** The percentage of operations that failed outside the excused periods, or null if there were no operations. */
export function calculateFailureRate(
  endings: readonly Completion[],
  excused: readonly { readonly fromMs: number; readonly toMs: number }[],
): number | null {
  const counted = endings.filter(
    ({ atMs }) => !excused.some((stretch) => atMs >= stretch.fromMs && atMs <= stretch.toMs),
  );
  if (counted.length === 0) return null;
  return Math.round((counted.filter((ending) => !ending.ok).length / counted.length) * 10_000) / 100;
}

/** A failed check or a missed objective fails the run, and checks are reported first. A skipped check does not. */
export function decideVerdict(
  checks: readonly CheckLine[],
  objectives: readonly DrillObjective[],
  leaderLoss?: DrillRecord['leaderLoss'],
): { verdict: 'pass' | 'fail'; problem: string | null } {
  const failed = checks.find((check) => check.ok === false);
  if (failed !== undefined) return { verdict: 'fail', problem: `check failed: ${failed.name}: ${failed.detail}` };
  const missed = objectives.find((objective) => !objective.ok);
  return missed === undefined
    ? { verdict: 'pass', problem: null }
    : { verdict: 'fail', problem: missedWords(missed, leaderLoss) };
}

/** Combines the action items of the file with the open ones of the last run. For the same id, the file wins. */
export function carryFollowUps(file: Pick<DrillFile, 'followUps'>, last: readonly FollowUp[]): FollowUp[] {
  const named = new Set(file.followUps.map((item) => item.id));
  return [...file.followUps, ...last.filter((item) => item.state === 'open' && !named.has(item.id))];
}

const PIPELINES = ['GITHUB_RUN_ID', 'CI_PIPELINE_URL', 'CI_PIPELINE_ID', 'BUILD_URL', 'BUILDKITE_BUILD_URL'] as const;

/** Collects the facts about who started a run and what it ran on. */
function collectProvenance(stage: ClusterStage, cluster: DrillRecord['cluster']): DrillRecord['provenance'] {
  const { tool } = stage.options;
  const pipeline = PIPELINES.find((name) => process.env[name] !== undefined);
  const processor = os.cpus()[0]?.model ?? 'unknown processor';
  const loadAverages = os.loadavg().map((average) => average.toFixed(2));
  const rows: [name: string, value: string | null][] = [
    ['tool', `raft-inspector ${tool.version}`],
    ['build', buildDigest(tool)],
    ['engine', `${stage.software}, node ${process.version}`],
    ['cluster', cluster?.id ?? null],
    ['command', cluster?.command ?? null],
    ['host', `${os.hostname()}, ${os.type()} ${os.release()} ${os.arch()}`],
    ['machine', `${os.availableParallelism()} cores, ${processor}, ${Math.round(os.totalmem() / 2 ** 30)} GiB`],
    ['load average', loadAverages.join(' ')],
    ['seed', stage.file.seed],
    ['commit', commit()],
    ['pipeline', pipeline === undefined ? null : `${pipeline}=${process.env[pipeline]}`],
    ['initiator', operatorName()],
    ['clock skew', `none: one clock for all ${cluster === null ? 'members and ' : ''}clients`],
    ['redaction', 'values are marks of the drill itself'],
    ['how to check', 'sha256sum -c over the artefacts below'],
  ];
  return rows.flatMap(([name, value]) => (value === null ? [] : [{ name, value }]));
}

/** The digest of the tool's main script, or null if it cannot be read. */
function buildDigest(tool: ToolPlace): string | null {
  try {
    const main = path.join(path.dirname(tool.supervisor), 'main.js');
    return sha256(fs.readFileSync(main)).slice(0, 16);
  } catch {
    return null;
  }
}

function commit(): string | null {
  const named = process.env['GITHUB_SHA'] ?? process.env['CI_COMMIT_SHA'];
  if (named !== undefined) return named;
  const { code, stdout } = runSync('git', ['rev-parse', '--short=12', 'HEAD'], { timeoutMs: 2000 });
  return code === 0 ? stdout.trim() : null;
}

/** The results of a scenario that ran to its end. */
export interface Acted {
  readonly result: ScenarioResult;
  readonly finish: Finish;
}

/** How a run went, before it is judged. */
export interface Outcome {
  /** Null if the scenario did not finish. */
  readonly acted: Acted | null;
  /** Null if nothing cut the run short. */
  readonly failure: { readonly kind: 'could-not-run' | 'fail'; readonly message: string } | null;
}

/** A finished run. */
interface Ended {
  /** The drill file. */
  readonly text: string;
  readonly scenario: Scenario;
  readonly stage: ClusterStage;
  readonly outcome: Outcome;
  readonly endMs: number;
  /** The action items from the last run of this scenario. */
  readonly lastFollowUps: readonly FollowUp[];
  /** The operator's own cluster, or null if the drill created one. */
  readonly cluster: DrillRecord['cluster'];
}

/** Builds the record that `drill run` prints and stores. */
export function buildRecord({ text, scenario, stage, outcome, endMs, lastFollowUps, cluster }: Ended): DrillRecord {
  const { file, recorder, traffic } = stage;
  const { result = null, finish: ended = null } = outcome.acted ?? {};
  const found = ended?.audit ?? null;
  const { rto, election, leaderLoss } = result ?? {};
  const measured: Measured = {
    rtoMs: rto?.ms == null ? null : Math.round(rto.ms),
    rpoMs: result?.rpoMs ?? null,
    rpoLost: found?.lost.length ?? null,
    rpoDuplicated: numbersWrites(stage.kind) ? (found?.duplicated.length ?? null) : null,
    electionMs: election?.ms ?? null,
    failureRatePercent: calculateFailureRate(traffic.endings, recorder.brackets),
    replicaLag: ended?.replicaLag ?? null,
  };
  const { kind, message: problem = null } = outcome.failure ?? {};
  if (problem !== null) recorder.check(FINISHED_CHECK, kind === 'fail' ? false : null, problem);
  const usual = limitsOn(file.engine, scenario, file.timing);
  const { electionMs, ...others }: DrillLimits = { ...usual, ...file.objectives };
  if (!stage.hasKeys) for (const name of ['rpoLost', 'rpoDuplicated'] as const) delete others[name];
  const limits = electionMs === undefined || election === null ? others : { ...others, electionMs };
  const points = { rto: measuredBetween(rto), election: measuredBetween(election) };
  const isVoid = kind === 'could-not-run';
  const objectives = isVoid ? [] : judgeObjectives(limits, measured, points, recorder.brackets.length > 0);
  const judged =
    kind !== undefined ? { verdict: kind, problem } : decideVerdict(recorder.checks, objectives, leaderLoss);
  const acknowledged = traffic.writes.filter((write) => write.outcome === 'ok').length;
  const record: DrillRecord = {
    drillId: `${recorder.startedAt.toISOString().slice(0, 10)}-${randomBytes(2).toString('hex')}`,
    scenario: scenario.name,
    engine: stage.kind,
    seed: file.seed,
    ...judged,
    rtoMs: measured.rtoMs,
    ...(measured.rpoMs !== null && { rpoMs: measured.rpoMs }),
    rpo: { acknowledged, lost: measured.rpoLost, duplicated: measured.rpoDuplicated },
    objectives,
    phases: recorder.phases.map(({ name, fromMs, toMs, ok }) => ({
      name,
      startedAt: new Date(recorder.startedAt.getTime() + fromMs).toISOString(),
      durationMs: Math.round((toMs ?? endMs) - fromMs),
      ok,
    })),
    checks: recorder.checks,
    followUps: carryFollowUps(file, lastFollowUps),
    version: 1,
    tool: stage.options.tool.version,
    startedAt: recorder.startedAt.toISOString(),
    durationMs: Math.round(endMs),
    title:
      file.title ??
      (file.nodes === scenario.nodes ? scenario.title : `${scenario.title}; here with ${file.nodes} members`),
    service: file.service,
    environment: file.environment,
    nodes: file.nodes,
    cluster,
    electionMs: measured.electionMs,
    ...(leaderLoss !== undefined && { leaderLoss }),
    ...(cluster !== null && { hosts: stage.describeHosts() }),
    ...(recorder.events.length > 0 && { events: recorder.events.toSorted((a, b) => a.at.localeCompare(b.at)) }),
    failureRatePercent: measured.failureRatePercent,
    replicaLag: measured.replicaLag,
    statement: writeStatement(stage, outcome, { ...judged, objectives }, acknowledged),
    timeline: buildTimeline(recorder, traffic.endings, endMs, stage.hasKeys ? 'writes' : 'requests'),
    steps: recorder.steps.map((step) => ({
      ...step,
      atMs: Math.round(step.atMs - (recorder.zero?.atMs ?? 0)),
      durationMs: Math.round(step.durationMs),
    })),
    decision: [...(result?.decision ?? [])],
    drillFile: text,
    provenance: collectProvenance(stage, cluster),
    artefacts: [
      { name: HISTORY_FILE, sha256: sha256(fs.readFileSync(stage.options.history.file)) },
      { name: 'drill.yaml', sha256: sha256(text) },
    ],
    controls: file.controls,
  };
  // The operator's hooks appear in steps and errors, and may hold a token. The drill file has to match its hash.
  return { ...hideSecretsIn(record), drillFile: text };
}

function measuredBetween(measure: Measure | null | undefined): [from: string, to: string] {
  return [measure?.from ?? '-', measure?.to ?? '-'];
}

function sha256(content: string | Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}

/**
 * The summary of a report in five sentences: what was broken, done, proven and not tested, and whether objectives held.
 */
function writeStatement(
  stage: ClusterStage,
  { acted }: Outcome,
  { objectives, ...judged }: Pick<DrillRecord, 'verdict' | 'problem' | 'objectives'>,
  acknowledged: number,
): string[] {
  const { file, recorder } = stage;
  const writes = `with ${acknowledged} writes of ${file.load.valueBytes} bytes`;
  const elsewhere = `Your other clusters were not tested: these were ${file.nodes} members of ${stage.software},`;
  const onPractice =
    `Your own network, disks, data size and version were not tested: ${file.nodes} processes of the ${file.engine} ` +
    `engine ran on one machine, ${writes}${file.backup === undefined ? '' : ', on a copy of your own backup'}.`;
  const load = stage.hasKeys ? writes : 'which were queried but not written to';
  const notTested = stage.isShared ? `${elsewhere} ${load}.` : onPractice;
  const unproven = [`The reason: ${judged.problem ?? 'unknown'}.`, 'Nothing was proven.', notTested];
  if (judged.verdict === 'could-not-run')
    return [
      'The drill could not run, so it says nothing about the cluster.',
      ...unproven,
      'No objective was measured.',
    ];
  const missed = objectives.filter((objective) => !objective.ok);
  const others = objectives.length - missed.length;
  const held = [
    ...missed.map((objective) => `${missedWords(objective, acted?.result.leaderLoss)}.`),
    ...(missed.length === 0
      ? [`All ${others} objectives were met.`]
      : others === 0
        ? []
        : [`The other ${others} ${others === 1 ? 'was' : 'were'} met.`]),
  ].join(' ');
  if (acted === null && stage.story !== null)
    return [
      stage.story.broken,
      stage.story.done,
      'It is not proven that this cluster can be recovered.',
      notTested,
      held,
    ];
  if (acted === null) return ['The drill ended early.', ...unproven, held];
  const [result, audit] = [acted.result, acted.finish.audit];
  const doubtful = audit === null ? 0 : audit.doubtful.there + audit.doubtful.absent;
  const doubt =
    doubtful === 0
      ? ''
      : ` ${counted(doubtful, 'write')} got no answer; reading back showed whether ${doubtful === 1 ? 'it' : 'each'} had been applied.`;
  // A missed limit does not affect what the checks have proven.
  const proven = recorder.checks.some((check) => check.ok === false)
    ? `Not every check passed: ${judged.problem ?? 'a check failed'}.`
    : `${result.proven}${doubt}`;
  const gaps = [
    result.notTested ?? [],
    result.leaderLoss === undefined
      ? []
      : 'A leader that is stopped can hand over first, so an election after a crash may take longer.',
    file.backup === undefined || stage.isShared ? 'No backup of yours was restored.' : [],
    notTested,
  ];
  return [result.broken, result.done, proven, gaps.flat().join(' '), held];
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

/** Writes the record, the history of the clients, and the report in every format. */
export function writeResults(
  directory: string,
  record: DrillRecord,
  past: readonly DrillRecord[],
  historyFile: string,
): void {
  const page = pageOfDrill(record, past);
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
