// Judges a restore drill, and says what its record holds.
import path from 'node:path';
import { CorruptDataError, InspectorError, RefusedError } from '../../../errors.ts';
import { FINISHED_CHECK, nameOwnCheck } from '../../../model/drill-names.ts';
import type { DrillObjective, DrillRestore, FollowUp, ReportHost } from '../../../model/drill-record.ts';
import { showList } from '../../../model/measure-words.ts';
import { missedWords } from '../../../report/words.ts';
import type { Ending } from '../../repository/attempts/attempt.ts';
import { hideCommands } from '../../repository/attempts/objects.ts';
import { carryFollowUps, decideVerdict } from '../record.ts';
import type { Recorder } from '../timeline.ts';
import type { Download } from './download.ts';
import { listLimits, type RestoreRequest } from './request.ts';
import { RESTORE_TITLE } from './scenario.ts';

/** What an attempt has learnt. */
interface Observed {
  readonly hosts: ReportHost[];
  readonly recorder: Recorder;
  readonly restore: DrillRestore;
  readonly product: string;
  readonly notTested: readonly string[];
  readonly passedAtMs: number | null;
}

/** Why the drill did not run to its end. */
export interface Failure {
  readonly verdict: 'fail' | 'could-not-run';
  readonly problem: string;
  readonly error: unknown;
}

interface Course {
  readonly backup: Download | null;
  readonly failure: Failure | null;
  readonly lastFollowUps: readonly FollowUp[];
}

export function describeDrill(observed: Observed, request: RestoreRequest, course: Course): Ending {
  const { recorder, restore, hosts, passedAtMs } = observed;
  const { file, text } = request.source;
  const { snapshot } = restore;
  const { failure, backup } = course;
  const endMs = recorder.nowMs();
  const rtoMs = passedAtMs === null ? null : Math.round(passedAtMs);
  const rpoMs = backup?.completeAtMs == null ? null : Math.max(0, recorder.startedAt.getTime() - backup.completeAtMs);
  const objectives = failure?.verdict === 'could-not-run' ? [] : judgeObjectives(request, { rtoMs, rpoMs });
  const { verdict, problem } = failure ?? decideVerdict(recorder.checks, objectives);
  const outcome = verdict === 'pass' ? 'passed' : classifyFailure(course, request);
  return {
    outcome,
    detail: outcome === 'passed' ? 'the backup was restored' : explainFailure(observed, course, objectives),
    problem: problem ?? undefined,
    product: observed.product,
    place: restore.place,
    ...(snapshot && {
      snapshot: { ...snapshot, object: request.repo ? `snapshots/${path.basename(snapshot.path)}` : snapshot.path },
    }),
    reached: restore.reached ?? undefined,
    phases: recorder.phases.map(({ name, ok, fromMs, toMs }) => {
      return { name, ok, atMs: Math.round(fromMs), durationMs: Math.round((toMs ?? endMs) - fromMs) };
    }),
    checks: recorder.checks.map((check) => ({ ...check, command: nameOwnCheck(check.name) ?? undefined })),
    notTested: listUntested(observed),
    drill: {
      verdict,
      title: file.title ?? RESTORE_TITLE,
      seed: file.seed ?? '',
      nodes: Math.max(1, hosts.length),
      service: file.service,
      environment: file.environment,
      startedAt: recorder.startedAt.toISOString(),
      durationMs: Math.round(endMs),
      rtoMs,
      ...(rpoMs !== null && { rpoMs }),
      objectives,
      controls: file.controls,
      // The files of one directory are the backups of one cluster, whose drills can be compared.
      label: request.repo ?? restore.source.replace(/[^/:]*$/, '*'),
      point: restore.point,
      keys: restore.keys,
      sha256: snapshot?.sha256 ?? null,
      cut: restore.cut,
      isClean: restore.cleanUp.isDone,
      cleanUp: restore.cleanUp.detail,
      hosts,
      events: recorder.events.toSorted((a, b) => a.at.localeCompare(b.at)),
      drillFile: text,
      followUps: carryFollowUps(file, course.lastFollowUps),
    },
  };
}

const POINTS = {
  rtoMs: { from: 'the download begins', to: 'the checks have passed', clock: 'monotonic clock of the drill process' },
  rpoMs: {
    from: 'the last moment that the backup is proven to cover',
    to: 'the download begins',
    clock: 'clocks of the machine that made the backup, and of this one',
  },
} as const;

function judgeObjectives(request: RestoreRequest, measured: Record<keyof typeof POINTS, number | null>) {
  return listLimits(request).map((limit): DrillObjective => {
    const value = measured[limit.name];
    return { ...limit, ...POINTS[limit.name], measured: value, ok: value !== null && value <= limit.limit };
  });
}

/** A missed objective is `check-failed`. */
function classifyFailure(course: Course, { signal }: RestoreRequest): Ending['outcome'] {
  if (course.failure?.verdict === 'could-not-run') return signal.aborted ? 'interrupted' : 'incomplete';
  if (isDamaged(course)) return 'damaged';
  return course.failure === null ? 'check-failed' : 'failed';
}

function isDamaged({ backup, failure }: Course): boolean {
  return backup?.flaw != null || failure?.error instanceof CorruptDataError;
}

/** The drill's own sentence, like the message of an error, can quote a server or a check, and thus stored values. */
function explainFailure({ recorder, restore }: Observed, course: Course, objectives: DrillObjective[]): string {
  const failed = hideCommands(recorder.checks, 'name').filter(
    ({ name, ok }) => ok === false && name !== FINISHED_CHECK,
  );
  const phase = hideCommands(recorder.phases, 'name').find(({ ok }) => !ok);
  const damaged = course.backup?.fetched?.damage[0];
  const reasons = [
    damaged === undefined ? [] : `${damaged.object} ${damaged.problem}`,
    damaged === undefined && isDamaged(course) ? 'an object of the backup is damaged or missing' : [],
    describeError(course.failure?.error) ?? [],
    failed.length === 0 ? [] : `these checks did not pass: ${showList(failed.map(({ name }) => name))}`,
    objectives.filter(({ ok, measured }) => !ok && measured !== null).map((missed) => missedWords(missed)),
    failed.length === 0 && phase !== undefined ? `the phase "${phase.name}" did not succeed` : [],
    restore.cleanUp.isDone ? [] : 'the targets were not cleaned up',
  ].flat();
  return reasons.join('; ') || 'it ended before its checks';
}

function describeError(error: unknown): string | null {
  if (!(error instanceof InspectorError)) return null;
  if (!(error instanceof RefusedError)) return `it ended with the error ${error.code}`;
  return error.rule === 'wrong-key'
    ? 'no private key that opens the backup was given (wrong-key)'
    : `it was refused by the rule ${error.rule}`;
}

function listUntested({ recorder: { checks }, restore, notTested, passedAtMs }: Observed): string[] {
  const isUnchecked = passedAtMs !== null && checks.every(({ name, ok }) => ok !== false && !nameOwnCheck(name));
  return [
    ...notTested,
    ...(isUnchecked ? ['No application was tested, because no check was given.'] : []),
    ...(restore.point === 'latest' ? [] : ['The newest state was not restored, so the RPO rests on the listing.']),
    'The time to notice a disaster, to get the machines and keys, and to redirect the clients is not included.',
  ];
}
