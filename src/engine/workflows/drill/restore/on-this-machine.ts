// A restore drill without targets, on the isolated server of a rehearsal.
import { CheckFailedError, UsageError } from '../../../errors.ts';
import type { FollowUp } from '../../../model/drill-record.ts';
import { asSentence } from '../../../model/measure-words.ts';
import type { SnapshotRehearsal } from '../../../model/verify-report.ts';
import { rehearseSnapshot } from '../../../operations/rehearse/rehearse-snapshot.ts';
import { planReplay } from '../../../operations/replay/plan.ts';
import { untilAborted } from '../../../system/wait.ts';
import { RestoreAttempt, type RestoreResult } from './attempt.ts';
import { describeReached, type Download } from './download.ts';
import type { RestoreRequest } from './request.ts';

const LEFT_OUT =
  'No target was named, so one server on this machine stood for the cluster. Your hosts, their settings, ' +
  'certificates and network, the transfer to them, and the growth to full strength were not tested.';
/** The name that a rehearsal gives to each check of the operator's. */
const OWN = 'check';

export async function restoreOnThisMachine(
  request: RestoreRequest,
  lastFollowUps: readonly FollowUp[],
): Promise<RestoreResult> {
  const attempt = await RestoreAttempt.begin(request, { kind: 'local', names: [] });
  attempt.notTested.push(LEFT_OUT);
  await attempt.measure((backup) => untilAborted(rehearse(attempt, request, backup), request.signal));
  if (attempt.restore.reached !== null) attempt.restore.cleanUp = { isDone: true, detail: 'the copy was deleted' };
  return attempt.end(lastFollowUps);
}

async function rehearse(attempt: RestoreAttempt, request: RestoreRequest, backup: Download) {
  const { recorder, restore } = attempt;
  const { beforeMs, scratch, binary, overrides, keys, progress } = request;
  const { checks: commands } = request.source.file;
  const { fetched } = backup;
  // After damage, the newest state is the one before it, as in `recover run`.
  const until = backup.until ?? (beforeMs === undefined ? fetched?.complete.index : undefined);
  const replay =
    fetched && (await planReplay({ ...fetched, members: [] }, { until, beforeMs, binary, overrides, scratch }));
  restore.reached = describeReached(backup, replay);
  const beganMs = recorder.nowMs();
  request.onPhase('restore');
  const report = await rehearseSnapshot({
    ...request.server,
    ...(keys && { keys }),
    file: backup.file ?? '',
    openReplay: () => Promise.resolve(replay),
    checks: commands,
    scratch,
    overrides,
    progress,
  });
  restore.keys = replay?.report.entries ? null : (report.snapshot.state?.keys ?? null);
  noteRehearsal(attempt, report, commands, beganMs);
}

/** @throws {InspectorError} If the rehearsal has ended before the operator's checks could decide it. */
function noteRehearsal(
  attempt: RestoreAttempt,
  report: SnapshotRehearsal,
  commands: readonly string[],
  beganMs: number,
): void {
  const { recorder, restore } = attempt;
  attempt.product = report.product ?? attempt.product;
  attempt.notTested.push(...report.limits.map((limit) => asSentence(limit)));
  if (report.isolation !== null)
    restore.cut = { isProven: report.isolation.kind === 'namespace', detail: report.isolation.detail, allowed: [] };
  for (const { name, ok, atMs, durationMs } of report.phases)
    recorder.phases.push({ name, ok, fromMs: beganMs + atMs, toMs: beganMs + atMs + durationMs });
  for (const { name, ok, detail } of report.checks) if (name !== OWN) recorder.check(name, ok, detail);
  const own = report.checks.filter(({ name }) => name === OWN);
  for (const [at, check] of own.entries()) attempt.addOwnCheck(commands[at] ?? '', check);
  if (report.verdict === 'pass')
    attempt.passedAtMs = recorder.phases.findLast(({ name }) => name === 'check')?.toMs ?? null;
  else if (report.verdict === 'unverifiable') throw new UsageError(report.detail, '');
  else if (own.every(({ ok }) => ok !== false)) throw new CheckFailedError(report.detail, '');
}
