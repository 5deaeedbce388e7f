import { randomBytes } from 'node:crypto';
import os from 'node:os';
import { FINISHED_CHECK, SNAPSHOT_REHEARSAL, SNAPSHOT_VERIFICATION } from '../../model/drill-names.ts';
import type { DrillRecord } from '../../model/drill-record.ts';
import { asSentence, showDuration, showSize, showTime } from '../../model/measure-words.ts';
import { hideSecretsIn } from '../../model/secrets.ts';
import type { SnapshotRehearsal } from '../../model/verify-report.ts';
import { operatorName } from '../../operations/steps/operator.ts';
import { describeState } from '../../report/backup-words.ts';
import { listFacts } from '../../report/parts.ts';
import {
  type Attempt,
  describeOutcome,
  endOf,
  idOfAttempt,
  type Outcome,
  startOf,
} from '../repository/attempts/attempt.ts';
import { findReached } from '../repository/attempts/rehearsal.ts';

export const DEFAULT_LABEL = 'backup';

const VERDICTS = { pass: 'pass', fail: 'fail', unverifiable: 'could-not-run' } as const;
const OUTCOMES: Readonly<Partial<Record<Outcome, DrillRecord['verdict']>>> = {
  passed: 'pass',
  'check-failed': 'fail',
  damaged: 'fail',
  failed: 'fail',
};

export interface RehearsalRun {
  /** Tells the backups of several clusters apart in one history. */
  readonly label: string;
  /** The command that repeats the rehearsal. */
  readonly command: string;
}

export interface AttemptRun extends RehearsalRun {
  readonly repository: string;
  readonly engine: string;
}

/** What differs between the records of backups. */
interface BackupRun extends RehearsalRun, Pick<DrillRecord, 'drillId' | 'scenario' | 'engine' | 'verdict' | 'tool'> {
  readonly startedAt: string;
  readonly durationMs: number;
  readonly restoreMs: number | null;
  readonly detail: string;
  readonly backup: NonNullable<DrillRecord['backup']>;
  readonly isChosenPoint: boolean;
  readonly isScheduled?: boolean;
  readonly phases: readonly { name: string; ok: boolean; atMs: number; durationMs: number }[];
  readonly checks: DrillRecord['checks'];
  readonly statement: string[];
  readonly provenance: Parameters<typeof listFacts>[0];
}

/** The last rehearsal with this label. */
function findLastRehearsal(past: readonly DrillRecord[], label: string): DrillRecord | undefined {
  return past.findLast(({ scenario, cluster }) => scenario === SNAPSHOT_REHEARSAL && cluster?.id === label);
}

/**
 * Turns the rehearsal of a snapshot into a record of the drill history. Only a complete proof counts as a pass.
 * @returns Null if the file is too damaged to show its product, and no earlier rehearsal with this label does.
 */
export function recordOfRehearsal(
  rehearsal: SnapshotRehearsal,
  { attempt, ...run }: RehearsalRun & { readonly tool: string; readonly attempt?: Attempt | undefined },
  past: readonly DrillRecord[],
): DrillRecord | null {
  const { snapshot, startedAt } = rehearsal;
  const engine = rehearsal.product ?? findLastRehearsal(past, run.label)?.engine;
  if (engine === undefined) return null;
  return buildRecord({
    ...rehearsal,
    ...run,
    drillId:
      attempt === undefined ? `${startedAt.slice(0, 10)}-${randomBytes(4).toString('hex')}` : idOfAttempt(attempt),
    scenario: SNAPSHOT_REHEARSAL,
    engine,
    verdict: VERDICTS[rehearsal.verdict],
    backup: { path: snapshot.path, bytes: snapshot.bytes, takenAt: snapshot.takenAt, reached: findReached(rehearsal) },
    isChosenPoint: attempt?.mode === 'point',
    checks: rehearsal.checks.map(({ name, ok, detail }) => ({ name, ok, detail })),
    statement: writeStatement(rehearsal),
    provenance: {
      tool: `raft-inspector ${run.tool}`,
      engine: rehearsal.server,
      snapshot: `${snapshot.path}, ${snapshot.format}, ${snapshot.bytes} bytes, last entry ${snapshot.index ?? 'unknown'}`,
      isolation: rehearsal.isolation?.detail ?? null,
      command: run.command,
      host: `${os.hostname()}, ${os.type()} ${os.release()} ${os.arch()}`,
      initiator: operatorName(),
    },
  });
}

/** The same for the rehearsal of a repository that has ended in an error. */
export function recordOfFailure(
  attempt: Attempt,
  run: RehearsalRun & { readonly repository: string },
  past: readonly DrillRecord[],
): DrillRecord | null {
  const before = findLastRehearsal(past, run.label);
  const product = attempt.content?.product;
  const engine = product ?? before?.engine;
  if (engine === undefined) return null;
  // An empty place is a lost backup only if the backup was there before, and otherwise a mistyped name.
  const isElsewhere = product === undefined && !`${before?.backup?.path}/`.startsWith(`${run.repository}/`);
  return recordOfAttempt(isElsewhere ? { ...attempt, outcome: 'incomplete' } : attempt, { ...run, engine });
}

/** Turns an attempt in the history of a repository into a record. One without an end counts as killed. */
export function recordOfAttempt(attempt: Attempt, { repository, ...run }: AttemptRun): DrillRecord {
  const { kind, mode, outcome } = attempt;
  const { tool = '', snapshot, restoreMs, phases = [], checks = [], server, host, operator } = attempt.content ?? {};
  const reached = attempt.content?.reached;
  const state = reached?.replayed === undefined ? undefined : { ...reached, replayed: reached.replayed };
  const detail = `the ${kind} ${describeOutcome(attempt)}`;
  return buildRecord({
    ...run,
    drillId: idOfAttempt(attempt),
    scenario: kind === 'rehearsal' ? SNAPSHOT_REHEARSAL : SNAPSHOT_VERIFICATION,
    verdict: OUTCOMES[outcome] ?? 'could-not-run',
    tool,
    startedAt: new Date(startOf(attempt)).toISOString(),
    durationMs: outcome === 'killed' ? 0 : Math.max(0, endOf(attempt) - startOf(attempt)),
    restoreMs: restoreMs ?? null,
    detail,
    backup:
      snapshot === undefined
        ? { path: repository, bytes: 0, takenAt: null }
        : {
            path: `${repository}/${snapshot.object}`,
            bytes: snapshot.bytes,
            takenAt: snapshot.takenAt,
            ...(state && { reached: state }),
          },
    isChosenPoint: mode === 'point',
    isScheduled: mode === 'scheduled',
    phases,
    checks: checks.map((check) => ({ ...check, detail: '' })),
    statement: [
      'Nothing was broken. The attempt assumes that this repository is all that is left of the cluster.',
      `The repository ${repository} was tried.${state === undefined ? '' : ` Its state is that of ${describeState(state)}`}`,
      asSentence(detail),
      'Your own hosts, configuration, certificates and clients were not tested.',
      'No objective was set.',
    ],
    provenance: { tool: `raft-inspector ${tool}`, engine: server, command: run.command, host, initiator: operator },
  });
}

function buildRecord(run: BackupRun): DrillRecord {
  const { drillId, scenario, engine, verdict, tool, startedAt, durationMs, detail, label, command } = run;
  const checks = [...run.checks];
  if (verdict !== 'pass' && !checks.some(({ ok }) => ok === false))
    checks.push({ name: FINISHED_CHECK, ok: verdict === 'fail' ? false : null, detail });
  return hideSecretsIn({
    drillId,
    scenario,
    engine,
    seed: '',
    verdict,
    rtoMs: verdict === 'pass' ? run.restoreMs : null,
    rpo: { acknowledged: 0, lost: null, duplicated: null },
    objectives: [],
    phases: run.phases.map(({ name, ok, atMs, durationMs }) => ({
      name,
      startedAt: new Date(Date.parse(startedAt) + atMs).toISOString(),
      durationMs,
      ok,
    })),
    checks,
    followUps: [],
    version: 1,
    tool,
    startedAt,
    durationMs,
    title: 'A backup is restored and served by a real server',
    service: null,
    environment: null,
    nodes: 1,
    cluster: { id: label, command },
    backup: run.backup,
    ...(run.isChosenPoint && { isChosenPoint: true }),
    ...(run.isScheduled === true && { isScheduled: true }),
    electionMs: null,
    failureRatePercent: null,
    replicaLag: null,
    problem: verdict === 'pass' ? null : detail,
    statement: run.statement,
    timeline: {
      zeroAt: startedAt,
      zeroIs: 'the rehearsal begins',
      fromMs: 0,
      toMs: durationMs,
      phases: run.phases.map(({ name, ok, atMs, durationMs }) => ({ name, ok, fromMs: atMs, toMs: atMs + durationMs })),
      lanes: [],
      bucketMs: 1000,
      writes: [],
      ticks: [],
      brackets: [],
    },
    steps: [],
    decision: [],
    drillFile: '',
    provenance: listFacts(run.provenance),
    artefacts: [],
    controls: [],
  });
}

/** The five sentences of a report: what was broken, done, proven and not tested, and how long it took. */
function writeStatement(rehearsal: SnapshotRehearsal) {
  const { verdict, detail, snapshot, checks, limits, isolation, restoreMs } = rehearsal;
  const reached = findReached(rehearsal);
  const taken = snapshot.takenAt === null ? '' : `, taken at ${showTime(snapshot.takenAt)}`;
  const passed = checks.filter(({ ok }) => ok === true).map((check) => check.detail);
  const skipped = checks.filter(({ ok }) => ok === null).map((check) => check.detail);
  const sentences = (texts: readonly string[]): string => texts.map((text) => asSentence(text)).join(' ');
  return [
    'Nothing was broken. The rehearsal assumes that this backup is all that is left of the cluster.',
    sentences([
      `the snapshot ${snapshot.path} (${showSize(snapshot.bytes)}${taken}) was tried in scratch space`,
      ...(reached.replayed === 0 ? [] : [`the restored state is that of ${describeState(reached)}`]),
      ...(isolation === null ? [] : [isolation.detail]),
    ]),
    sentences([
      verdict === 'pass' ? detail : `the backup is not proven: ${detail}`,
      ...(verdict === 'fail' || passed.length === 0 ? [] : [`checked: ${passed.join('; ')}`]),
    ]),
    sentences([...skipped, ...limits, 'your own hosts, configuration, certificates and clients were not tested']),
    verdict === 'pass' && restoreMs !== null
      ? `On this machine, one server served ${showDuration(restoreMs)} after the restore began. No objective was set.`
      : 'No recovery time was measured.',
  ];
}
