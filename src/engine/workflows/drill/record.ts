import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { hash, randomBytes } from 'node:crypto';
import type { DrillRecord, FollowUp, DrillObjective } from '../../model/drill-record.ts';
import type { DrillFile, DrillLimits } from './drill-file.ts';
import { limitsOn, numbersWrites } from './engines.ts';
import type { Finish } from './finish.ts';
import { HISTORY_FILE } from './traffic.ts';
import { buildTimeline, type Measure, type Completion } from './timeline.ts';
import type { Scenario, ScenarioResult } from './scenario.ts';
import type { ClusterStage, ToolPlace } from './stage/stage.ts';
import { FINISHED_CHECK, NO_SERVICE, RESTORE_DRILL } from '../../model/drill-names.ts';
import { commandText } from '../../model/command.ts';
import { hideSecretsIn } from '../../model/secrets.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { counted } from '../../model/measure-words.ts';
import { describeObjectives, missedWords } from '../../report/words.ts';
import { runSync } from '../../system/process.ts';
import { orElse } from '../../system/or-else.ts';
import { operatorName } from '../../operations/steps/operator.ts';
import { listFacts } from '../../report/parts.ts';

/** The measurements of a run. An objective counts as missed if its value is null, which means not measured. */
export type Measured = Readonly<Record<DrillObjective['name'], number | null>>;

const CLOCK = 'monotonic clock of the drill process';
const ONE_BY_ONE =
  'A loss of writes was not provoked: members that die one after the other leave every acknowledged write on a ' +
  'survivor, which guarantees an RPO of 0. To test that, set kill: at-once in the drill file.';
const NO_BACKUP = `No backup of yours was restored; ${commandText('drill run', [RESTORE_DRILL])} does that.`;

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
  return listFacts({
    tool: `raft-inspector ${tool.version}`,
    build: buildDigest(tool),
    engine: `${stage.software}, node ${process.version}`,
    cluster: cluster?.id,
    command: cluster?.command,
    host: `${os.hostname()}, ${os.type()} ${os.release()} ${os.arch()}`,
    machine: `${os.availableParallelism()} cores, ${processor}, ${Math.round(os.totalmem() / 2 ** 30)} GiB`,
    'load average': loadAverages.join(' '),
    seed: stage.file.seed,
    commit: commit(),
    pipeline: pipeline && `${pipeline}=${process.env[pipeline]}`,
    initiator: operatorName(),
    'clock skew': `none: one clock for all ${cluster === null ? 'members and ' : ''}clients`,
    redaction: 'values are marks of the drill itself',
    'how to check': 'sha256sum -c over the artefacts below',
  });
}

/** The digest of the tool's main script, or null if it cannot be read. */
function buildDigest(tool: ToolPlace): string | null {
  const main = path.join(path.dirname(tool.supervisor), 'main.js');
  return orElse(() => hash('sha256', fs.readFileSync(main)).slice(0, 16), null);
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

function measure({ kind, traffic, recorder }: ClusterStage, acted: Acted | null): Measured {
  const failureRatePercent = calculateFailureRate(traffic.endings, recorder.brackets);
  if (acted === null) {
    const unmeasured = { rtoMs: null, rpoMs: null, rpoLost: null, rpoDuplicated: null, electionMs: null };
    return { ...unmeasured, failureRatePercent, replicaLag: null };
  }
  const { rto, rpoMs = null, election } = acted.result;
  const { audit, replicaLag } = acted.finish;
  return {
    rtoMs: rto?.ms == null ? null : Math.round(rto.ms),
    rpoMs,
    rpoLost: audit?.lost.length ?? null,
    rpoDuplicated: numbersWrites(kind) ? (audit?.duplicated.length ?? null) : null,
    electionMs: election?.ms ?? null,
    failureRatePercent,
    replicaLag,
  };
}

/** Chooses the limits that apply to a run, and compares it with them. A run that was cut short keeps that verdict. */
function judgeRun(
  { stage, scenario, outcome: { acted, failure } }: Ended,
  measured: Measured,
): Pick<DrillRecord, 'verdict' | 'problem' | 'objectives'> {
  if (failure?.kind === 'could-not-run') return { verdict: failure.kind, problem: failure.message, objectives: [] };
  const { file, recorder } = stage;
  const { rto, election, leaderLoss } = acted?.result ?? {};
  const { electionMs, ...others }: DrillLimits = {
    ...limitsOn(file.engine, scenario, file.timing),
    ...file.objectives,
  };
  if (!stage.hasKeys) for (const name of ['rpoLost', 'rpoDuplicated'] as const) delete others[name];
  const limits = electionMs === undefined || election === null ? others : { ...others, electionMs };
  const points = { rto: measuredBetween(rto), election: measuredBetween(election) };
  const objectives = judgeObjectives(limits, measured, points, recorder.brackets.length > 0).map((objective) =>
    file.objectives?.[objective.name] === undefined ? { ...objective, isDefault: true as const } : objective,
  );
  if (failure !== null) return { verdict: failure.kind, problem: failure.message, objectives };
  return { ...decideVerdict(recorder.checks, objectives, leaderLoss), objectives };
}

/** Builds the record that `drill run` prints and stores. */
export function buildRecord(ended: Ended): DrillRecord {
  const { text, scenario, stage, outcome, endMs, lastFollowUps, cluster } = ended;
  const { file, recorder, traffic } = stage;
  const { failure, acted } = outcome;
  const { leaderLoss, decision = [] } = acted?.result ?? {};
  const unfinished =
    failure === null
      ? []
      : [{ name: FINISHED_CHECK, ok: failure.kind === 'fail' ? false : null, detail: failure.message }];
  const measured = measure(stage, acted);
  const { objectives, ...judged } = judgeRun(ended, measured);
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
    ...describeRisk(stage, acted),
    objectives,
    phases: recorder.phases.map(({ name, fromMs, toMs, ok }) => ({
      name,
      startedAt: new Date(recorder.startedAt.getTime() + fromMs).toISOString(),
      durationMs: Math.round((toMs ?? endMs) - fromMs),
      ok,
    })),
    checks: [...recorder.checks, ...unfinished],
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
    decision: [...decision],
    drillFile: text,
    provenance: collectProvenance(stage, cluster),
    artefacts: [
      { name: HISTORY_FILE, sha256: hash('sha256', fs.readFileSync(stage.options.history.file)) },
      { name: 'drill.yaml', sha256: hash('sha256', text) },
    ],
    controls: file.controls,
  };
  // The operator's hooks appear in steps and errors, and may hold a token. The drill file has to match its hash.
  return { ...hideSecretsIn(record), drillFile: text };
}

/** Only the writes before an outage can be lost in it, and only if no survivor had to hold them. */
function describeRisk({ recorder, traffic, hasKeys }: ClusterStage, acted: Acted | null) {
  const outage = recorder.brackets.find(({ name }) => name === NO_SERVICE);
  const kill = acted?.result.kill;
  if (outage === undefined || !hasKeys) return {};
  const before = traffic.writes.filter(({ outcome, endedAt }) => outcome === 'ok' && endedAt <= outage.fromMs);
  return { writesBeforeOutage: before.length, ...(kill !== undefined && { kill }) };
}

function measuredBetween(measure: Measure | null | undefined): [from: string, to: string] {
  return [measure?.from ?? '-', measure?.to ?? '-'];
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
  const held = describeObjectives(objectives, acted?.result.leaderLoss);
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
  return [result.broken, result.done, proven, [...listGaps(stage, result), notTested].join(' '), held];
}

/** What a drill that has run to its end has still not tested, as sentences. */
function listGaps(stage: ClusterStage, result: ScenarioResult): string[] {
  return [
    result.notTested ?? [],
    stage.onlyShutsDown
      ? 'A crash was not tested: where the drill asks for a kill, a pod could only be shut down.'
      : [],
    result.leaderLoss === undefined
      ? []
      : 'A leader that is stopped can hand over first, so an election after a crash may take longer.',
    result.kill === 'one-by-one' ? ONE_BY_ONE : [],
    stage.file.backup === undefined || stage.isShared ? NO_BACKUP : [],
  ].flat();
}
