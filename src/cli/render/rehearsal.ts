import { describeStateAsOf } from '../../engine/model/state-as-of.ts';
import { showDuration, showTime } from '../../engine/model/measure-words.ts';
import type { SnapshotRehearsal } from '../../engine/model/verify-report.ts';
import { checks, head, paragraphs, steps } from './screen.ts';
import type { Lines, Style } from './style.ts';

const VERDICTS = { pass: 'PASSED', fail: 'FAILED', unverifiable: 'UNVERIFIABLE' };

/** The screen of `snapshot rehearse`. `recordFile` is null if the result is not in the history. */
export function* snapshotRehearsalLines(report: SnapshotRehearsal, recordFile: string | null, style: Style): Lines {
  const { verdict, snapshot, server, phases, detail, restoreMs, isolation, limits } = report;
  const context = `${server ?? 'no server'}  ${showDuration(report.durationMs)}`;
  yield* head(style, VERDICTS[verdict], `rehearsal of ${snapshot.path}`, context);
  const shown = phases.map(({ name: id, ok, ...phase }) => ({ ...phase, id, status: ok ? 'done' : 'failed' }) as const);
  yield* steps(style, shown);
  yield* checks(style, report.checks);
  // A failed check has been shown already.
  const isExplained = verdict === 'pass' || report.checks.some(({ ok }) => ok === false);
  const needs = (snapshot.needs ?? []).map((need) => need.detail);
  yield* paragraphs(style, [
    verdict === 'fail'
      ? ['problem', isExplained ? null : detail, style.bad]
      : ['unproven', isExplained ? null : detail],
    ['restore', verdict === 'pass' && restoreMs !== null ? `serving after ${showDuration(restoreMs)}` : null],
    ['taken', snapshot.takenAt === null ? null : showTime(snapshot.takenAt)],
    ['reaches', snapshot.verdict === 'bad' ? null : `the state as of ${describeStateAsOf(report.asOf)}`],
    ['needs', needs],
    ['isolation', isolation?.detail ?? null, isolation?.kind === 'settings' ? style.caution : undefined],
    ['limits', limits],
    ['record', recordFile],
  ]);
  yield style.dim('  The snapshot was only read, and the scratch space has been removed.');
}
