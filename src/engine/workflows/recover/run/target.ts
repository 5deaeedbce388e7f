import { showTime } from '../../../model/measure-words.ts';
import type { RestoreTarget } from '../../../model/run-report.ts';
import type { RunOptions } from './options.ts';

type TargetOptions = Pick<RunOptions, 'beforeMs' | 'until' | 'timeline'>;

/** Undefined if the command asks for the newest state. */
export function targetOf({ beforeMs, until, timeline }: TargetOptions): RestoreTarget | undefined {
  const target = {
    ...(beforeMs !== undefined && { before: new Date(beforeMs).toISOString() }),
    ...(until !== undefined && { until }),
    ...(timeline !== undefined && { timeline }),
  };
  return Object.keys(target).length === 0 ? undefined : target;
}

/** Completes "its state ". Null unless a point is named, because a timeline alone only chooses the backup. */
export function describePoint({ before, until, timeline }: RestoreTarget = {}): string | null {
  const where = timeline === undefined ? '' : ` in timeline ${timeline}`;
  if (before !== undefined) return `before ${showTime(before)}${where}`;
  return until === undefined ? null : `at entry ${until}${where}`;
}

export function isRewind({ beforeMs, until }: TargetOptions): boolean {
  return (beforeMs ?? until) !== undefined;
}
