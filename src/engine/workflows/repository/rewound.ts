// Until the next snapshot, the newest state of a repository holds what a rewind has taken out of the cluster.
import { RefusedError } from '../../errors.ts';
import { flagWords } from '../../model/command.ts';
import { printable } from '../../model/control-characters.ts';
import { showMoment } from '../../model/measure-words.ts';
import type { Descent } from './descent.ts';
import type { FetchedBackup } from './fetch.ts';
import { findOpenRewind } from './history/kinship.ts';
import { nameTimeline, type Target } from './history/target.ts';

type Point = Readonly<{ until: number; timeline: number | undefined }>;

export class RewoundError extends RefusedError {
  /** @param targets The state to which the cluster was rewound, and the newest one. */
  constructor(
    at: string,
    readonly targets: readonly [Point, Point],
  ) {
    const [rewound, newest] = targets.map((target) => flagWords(target).join(' '));
    super(
      'rewound',
      `the cluster was rewound to entry ${targets[0].until} on ${printable(showMoment(at))}, and has no backup from after that`,
      `To restore that state, add ${rewound}. To bring back what the rewind has discarded too, add ${newest}`,
    );
  }
}

/** Returns the refusal if no state was named, and the newest one would undo a rewind. */
export function refuseRewound(
  { origin: { catalog, backup }, complete }: Pick<FetchedBackup, 'origin' | 'complete'>,
  descents: readonly Descent[],
  { until, beforeMs, timeline }: Target,
): RewoundError | null {
  const rewind = (until ?? beforeMs ?? timeline) === undefined ? findOpenRewind(catalog, descents) : undefined;
  if (rewind === undefined) return null;
  const { index, timeline: from = backup.timeline } = rewind.from;
  if (from === backup.timeline && index >= complete.index) return null;
  const named = nameTimeline(catalog, backup);
  return new RewoundError(rewind.at, [
    { until: index, timeline: named && from },
    { until: complete.index, timeline: named },
  ]);
}
