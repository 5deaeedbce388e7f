import { createHash, randomBytes } from 'node:crypto';
import fs from 'node:fs';
import type { DrillRecord, FollowUp } from '../../model/drill-record.ts';
import { hideSecretsIn } from '../../model/secrets.ts';
import type { DrillLimits } from './drill-file.ts';
import type { Finish } from './finish.ts';
import { HISTORY_FILE } from './history-file.ts';
import { carryFollowUps, failureRateOf, type Measure, type Measured, objectivesOf, verdictOf } from './judge.ts';
import { limitsOn } from './engines.ts';
import { provenanceOf } from './provenance.ts';
import type { Scenario, ScenarioResult } from './scenario.ts';
import type { ClusterStage } from './stage/stage.ts';
import { statementOf } from './statement.ts';
import { timelineOf } from './timeline.ts';

/** A scenario that ran to its end. */
export interface Acted {
  readonly result: ScenarioResult;
  readonly finish: Finish;
}

/** How a run went, before it is judged. */
export interface Outcome {
  /** Null: it did not get that far. */
  readonly acted: Acted | null;
  /** Null: it ran to its end. */
  readonly failure: { readonly kind: 'could-not-run' | 'fail'; readonly message: string } | null;
}

/** A run that has ended, and all that it left. */
interface Ended {
  /** The drill file. */
  readonly text: string;
  readonly scenario: Scenario;
  readonly stage: ClusterStage;
  readonly outcome: Outcome;
  readonly endMs: number;
  /** Action items of the last run of this scenario. */
  readonly lastFollowUps: readonly FollowUp[];
  /** The operator's own cluster; null: one that was made for the drill. */
  readonly cluster: DrillRecord['cluster'];
}

/** What a run answers and keeps. */
export function recordOf({ text, scenario, stage, outcome, endMs, lastFollowUps, cluster }: Ended): DrillRecord {
  const { file, recorder, traffic } = stage;
  const { result = null, finish: ended = null } = outcome.acted ?? {};
  const found = ended?.audit ?? null;
  const { rto, election } = result ?? {};
  const measured: Measured = {
    rtoMs: rto?.ms == null ? null : Math.round(rto.ms),
    rpoLost: found?.lost.length ?? null,
    rpoDuplicated: found?.duplicated.length ?? null,
    electionMs: election?.ms ?? null,
    failureRatePercent: failureRateOf(traffic.endings, recorder.brackets),
    replicaLag: ended?.replicaLag ?? null,
  };
  const { kind, message: problem = null } = outcome.failure ?? {};
  if (problem !== null) recorder.check('the drill ran to its end', kind === 'fail' ? false : null, problem);
  const usual = limitsOn(file.engine, scenario, file.timing);
  const { electionMs, ...others }: DrillLimits = { ...usual, ...file.objectives };
  if (!stage.hasKeys) for (const name of ['rpoLost', 'rpoDuplicated'] as const) delete others[name];
  const limits = electionMs === undefined || election === null ? others : { ...others, electionMs };
  const points = { rto: pointsOf(rto), election: pointsOf(election) };
  const isVoid = kind === 'could-not-run';
  const objectives = isVoid ? [] : objectivesOf(limits, measured, points, recorder.brackets.length > 0);
  const judged = kind !== undefined ? { verdict: kind, problem } : verdictOf(recorder.checks, objectives);
  const acknowledged = traffic.writes.filter((write) => write.outcome === 'ok').length;
  const record: DrillRecord = {
    drillId: `${recorder.startedAt.toISOString().slice(0, 10)}-${randomBytes(2).toString('hex')}`,
    scenario: scenario.name,
    engine: stage.kind,
    seed: file.seed,
    ...judged,
    rtoMs: measured.rtoMs,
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
    failureRatePercent: measured.failureRatePercent,
    replicaLag: measured.replicaLag,
    statement: statementOf({ result, judged, checks: recorder.checks, objectives, audit: found, stage, acknowledged }),
    timeline: timelineOf(recorder, traffic.endings, endMs, stage.hasKeys ? 'writes' : 'requests'),
    steps: recorder.steps.map((step) => ({
      ...step,
      atMs: Math.round(step.atMs - (recorder.zero?.atMs ?? 0)),
      durationMs: Math.round(step.durationMs),
    })),
    decision: [...(result?.decision ?? [])],
    drillFile: text,
    provenance: provenanceOf(stage.options.tool, file.seed, stage.software, cluster),
    artefacts: [
      { name: HISTORY_FILE, sha256: sha256(fs.readFileSync(stage.options.history.file)) },
      { name: 'drill.yaml', sha256: sha256(text) },
    ],
    controls: file.controls,
  };
  // The operator's hooks appear in steps and errors, and may hold a token. The drill file has to match its hash.
  return { ...hideSecretsIn(record), drillFile: text };
}

function pointsOf(measure: Measure | null | undefined): [from: string, to: string] {
  return [measure?.from ?? '-', measure?.to ?? '-'];
}

function sha256(content: string | Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}
