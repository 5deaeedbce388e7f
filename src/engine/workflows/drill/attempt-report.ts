// Presents an attempt as the documented result of a drill, which screens, pages and the directory of past runs take.
import { hash } from 'node:crypto';
import * as names from '../../model/drill-names.ts';
import type { DrillRecord, DrillRestore } from '../../model/drill-record.ts';
import { asSentence, counted, showDuration } from '../../model/measure-words.ts';
import { FAILURES, nameRepository, type RepositoryPlace } from '../../model/proof.ts';
import { hideSecretsIn } from '../../model/secrets.ts';
import { describeSnapshot, describeState } from '../../report/backup-words.ts';
import { listFacts } from '../../report/parts.ts';
import { describeObjectives } from '../../report/words.ts';
import * as attempts from '../repository/attempts/attempt.ts';
import { type Attempt, type Content, DRILL_RESULT } from '../repository/attempts/attempt.ts';
import { findTypedRepository } from './old-records.ts';
import { findRepository } from './page.ts';
import { describePlace } from './restore-facts.ts';

export const DEFAULT_LABEL = 'backup';

const SCENARIOS = {
  verification: names.SNAPSHOT_VERIFICATION,
  rehearsal: names.SNAPSHOT_REHEARSAL,
  drill: names.RESTORE_DRILL,
  restore: names.REAL_RESTORE,
};
const NOT_KEPT =
  'This report is made from the history of the repository, which keeps no command lines, no output of checks or ' +
  'servers, and no list of what was left untested.';
/** A backup has no clients, elections or commands of its own. */
const UNMEASURED = { electionMs: null, failureRatePercent: null, replicaLag: null, steps: [], decision: [] };
const NO_TRAFFIC = { lanes: [], bucketMs: 1000, writes: [], ticks: [], brackets: [] };
/** Only a drill has a drill file, and what that sets. */
const NO_FILE = { seed: '', service: null, environment: null, drillFile: '', artefacts: [] };
const NO_GOALS = { objectives: [], followUps: [], controls: [] };

/** What an attempt is of. */
export interface Subject {
  /** The repository or the file, as it was given. */
  readonly source: string;
  readonly repository: RepositoryPlace | null;
  /** The command that makes another attempt like this one. */
  readonly command: string;
  /** Tells the files of several clusters apart in one history. */
  readonly label?: string;
  /** For an attempt that has ended before it knew. */
  readonly product?: string | undefined;
}

/** Returns null if nothing shows the product, so that a mistyped name does not become a backup that is due. */
export function reportRehearsal(attempt: Attempt, subject: Subject, past: readonly DrillRecord[]): DrillRecord | null {
  const { repository, source, label } = subject;
  const before = past.findLast((run) =>
    repository === null
      ? run.scenario === names.SNAPSHOT_REHEARSAL && run.cluster?.id === label
      : findRepository(run) === nameRepository(repository) || findTypedRepository(run) === source,
  );
  const product = attempt.content?.product ?? before?.engine;
  return product === undefined ? null : reportAttempt(attempt, { ...subject, product });
}

export function reportAttempt(attempt: Attempt, subject: Subject): DrillRecord {
  const { kind, mode, outcome } = attempt;
  const content: Partial<Content> = attempt.content ?? {};
  const { tool = '', basis, drill, host, operator, server } = content;
  const { repository, command } = subject;
  const verdict = outcome === 'passed' ? 'pass' : FAILURES.includes(outcome) ? 'fail' : 'could-not-run';
  const problem = verdict === 'pass' ? null : (content.problem ?? `the ${kind} ${attempts.describeOutcome(attempt)}`);
  const restore = describeRestore(attempt, subject);
  const measured = { ...describeRun(attempt, verdict, problem), ...describeDrill(drill) };
  const record: DrillRecord = {
    drillId: attempts.idOfAttempt(attempt),
    scenario: SCENARIOS[kind],
    engine: subject.product ?? content.product ?? 'unknown',
    verdict,
    problem,
    rpo: { acknowledged: 0, lost: null, duplicated: null },
    version: 1,
    tool,
    ...measured,
    ...describeCourse(attempt, measured),
    cluster: { id: subject.label ?? drill?.label ?? subject.source, command },
    ...(kind === 'drill' ? { restore } : { backup: describeBackup(content, subject) }),
    proof: { kind, mode, outcome, repository, ...(basis && { basis }) },
    ...(mode === 'point' && { isChosenPoint: true }),
    ...(mode === 'scheduled' && { isScheduled: true }),
    statement: writeStatement(attempt, subject, { ...measured, problem }),
    provenance: listFacts({
      tool: `raft-inspector ${tool}`,
      engine: server,
      repository: repository && nameRepository(repository),
      cluster: basis?.clusterId,
      command,
      host,
      initiator: operator,
    }),
    ...UNMEASURED,
  };
  // The drill file has to match its hash.
  return { ...hideSecretsIn(record), drillFile: record.drillFile };
}

/** The values of every attempt but a drill that has ended. */
function describeRun(attempt: Attempt, verdict: DrillRecord['verdict'], problem: string | null) {
  const { checks: made = [], restoreMs, place, drill }: Partial<Content> = attempt.content ?? {};
  const checks = made.map(({ name, ok, detail }) => ({
    name,
    ok,
    detail: detail ?? (name === names.FINISHED_CHECK ? (problem ?? '') : ''),
  }));
  if (problem !== null && drill === undefined && !checks.some(({ ok }) => ok === false))
    checks.push({ name: names.FINISHED_CHECK, ok: verdict === 'fail' ? false : null, detail: problem });
  const startMs = attempts.startOf(attempt);
  return {
    checks,
    rtoMs: verdict === 'pass' ? (restoreMs ?? null) : null,
    startedAt: new Date(startMs).toISOString(),
    durationMs: attempt.outcome === 'killed' ? 0 : Math.max(0, attempts.endOf(attempt) - startMs),
    title: `A backup is restored ${attempt.kind === 'drill' ? 'onto spare servers' : 'and served by a real server'}`,
    nodes: place?.names.length || 1,
    ...NO_FILE,
    ...NO_GOALS,
  };
}

function describeDrill(drill: Content['drill']): Partial<DrillRecord> {
  if (drill === undefined) return {};
  const { hosts, events, drillFile, followUps = [], ...rest } = drill;
  return {
    ...DRILL_RESULT.parse(rest),
    followUps,
    ...(hosts.length > 0 && { hosts: hosts.map((host) => ({ ...host, found: host.found ?? null })) }),
    ...(events.length > 0 && { events: events.map((event) => ({ ...event, detail: event.detail ?? '' })) }),
    ...(drillFile !== undefined && {
      drillFile,
      artefacts: [{ name: 'drill.yaml', sha256: hash('sha256', drillFile) }],
    }),
  };
}

function describeCourse({ kind, content }: Attempt, run: Pick<DrillRecord, 'startedAt' | 'durationMs'>) {
  const phases = content?.phases ?? [];
  return {
    phases: phases.map(({ name, ok, atMs, durationMs }) => {
      return { name, startedAt: new Date(Date.parse(run.startedAt) + atMs).toISOString(), durationMs, ok };
    }),
    timeline: {
      zeroAt: run.startedAt,
      zeroIs: `the ${kind === 'drill' ? 'download' : kind} begins`,
      fromMs: 0,
      toMs: run.durationMs,
      phases: phases.map(({ name, ok, atMs, durationMs }) => ({ name, ok, fromMs: atMs, toMs: atMs + durationMs })),
      ...NO_TRAFFIC,
    },
  };
}

function describeBackup({ snapshot, reached }: Partial<Content>, { source, repository }: Subject) {
  if (snapshot === undefined) return { path: source, bytes: 0, takenAt: null };
  const { object, bytes, takenAt } = snapshot;
  const state = reached?.replayed === undefined ? undefined : { ...reached, replayed: reached.replayed };
  return {
    path: repository === null ? object : `${source}/${object}`,
    bytes,
    takenAt,
    ...(state && { reached: state }),
  };
}

function describeRestore({ content, mode }: Attempt, subject: Subject): DrillRestore {
  const { reached = null, ...snapshot } = describeBackup(content ?? {}, subject);
  const { place = { kind: 'hosts' as const, names: [] }, drill }: Partial<Content> = content ?? {};
  const facts = { source: subject.source, reached, place };
  if (drill === undefined) {
    const cleanUp = { isDone: false, detail: 'the drill has recorded no end' };
    return { ...facts, snapshot: null, keys: null, cut: null, point: mode === 'point' ? 'given' : 'latest', cleanUp };
  }
  const { point, keys, sha256, cut, isClean, cleanUp = '' } = drill;
  return {
    ...facts,
    snapshot: sha256 === null ? null : { ...snapshot, sha256 },
    point,
    keys,
    cut: cut && { ...cut, detail: cut.detail ?? '' },
    cleanUp: { isDone: isClean, detail: cleanUp },
  };
}

type Judged = Pick<DrillRecord, 'problem' | 'checks' | 'objectives' | 'rtoMs' | 'rpoMs'>;

/** The five sentences of a report: what was broken, done, proven and not tested, and whether the objectives held. */
function writeStatement({ kind, content }: Attempt, subject: Subject, judged: Judged): string[] {
  const { problem, checks, rtoMs, rpoMs, objectives } = judged;
  const own = checks.filter(({ name }) => name === attempts.OWN_CHECK || names.nameOwnCheck(name) !== null);
  const checked = own.length === 0 ? '' : `, and ${counted(own.length, 'check')} of your own passed against it`;
  // A missed objective does not affect what the checks have proven.
  const isProven = problem === null || (rtoMs !== null && !checks.some(({ ok }) => ok === false));
  const loss = rpoMs === undefined ? '' : ` A disaster would have lost the last ${showDuration(rpoMs)} at most.`;
  const held = objectives.length === 0 ? 'No objective was set.' : describeObjectives(objectives);
  return [
    `Nothing was broken. The ${kind} assumes that ${subject.source} is all that is left of the cluster.`,
    describeWork(content ?? {}, subject),
    asSentence(
      isProven
        ? `${content?.detail ?? 'it has passed, and its record cannot be read'}${checked}`
        : `it is not proven that the cluster can be restored: ${problem}`,
      [content?.server ?? []].flat(),
    ),
    content?.notTested?.join(' ') ?? NOT_KEPT,
    rtoMs === null ? 'No recovery time was measured.' : `The recovery took ${showDuration(rtoMs)}.${loss} ${held}`,
  ];
}

function describeWork(content: Partial<Content>, subject: Subject): string {
  if (content.snapshot === undefined) return 'No snapshot was restored.';
  const { reached, ...snapshot } = describeBackup(content, subject);
  const { place = { kind: 'local' as const, names: [] }, isolation, drill } = content;
  return [
    `the snapshot ${describeSnapshot(snapshot)} was tried on ${describePlace(place)}`,
    reached && `its state is that of ${describeState(reached)}`,
    isolation ?? drill?.cleanUp,
  ]
    .flatMap((text) => (text === undefined ? [] : asSentence(text)))
    .join(' ');
}
