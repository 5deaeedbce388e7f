import type { DrillRestore } from '../../../model/drill-record.ts';
import type { Timeline } from '../../repository/history/types.ts';
import { seededRandom } from '../traffic.ts';
import type { RestoreRequest } from './request.ts';

export function kindOfPoint({ source, beforeMs, until, timeline }: RestoreRequest): DrillRestore['point'] {
  if (source.file.seed !== undefined) return 'drawn';
  return (beforeMs ?? until ?? timeline) === undefined ? 'latest' : 'given';
}

/** Draws one of the entries that can be restored, each with the same chance. Undefined if there is none. */
export function drawEntry({ ranges }: Pick<Timeline, 'ranges'>, seed: string): number | undefined {
  const oldestFirst = ranges
    .toReversed()
    .map(({ from, to }) => ({ first: from.index, count: to.index - from.index + 1 }));
  let place = Math.floor(seededRandom(seed)() * oldestFirst.reduce((sum, { count }) => sum + count, 0));
  for (const { first, count } of oldestFirst) {
    if (place < count) return first + place;
    place -= count;
  }
  return undefined;
}
