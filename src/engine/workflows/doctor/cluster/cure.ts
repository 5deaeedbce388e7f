import { RefusedError, UsageError } from '../../../errors.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import { memberOf, nameOf } from '../../../live/member-list.ts';
import type { Cure } from './examine.ts';

interface CureOptions {
  /** For one step: a large file takes minutes. */
  readonly timeoutMs: number;
  readonly pause: (ms: number) => Promise<void>;
  readonly begun: (cure: Cure) => void;
}

const ASK_MS = 5000;
const POLL_MS = 300;

/** What a step does, for people. */
export function cureWords(cure: Cure): string {
  switch (cure.kind) {
    case 'compact':
      return 'remove the history of keys: watches from older revisions begin anew';
    case 'defragment':
      return `make the database of ${cure.name} anew: it answers nothing meanwhile`;
    case 'end-alarm':
      return 'end the alarm: writes are taken again';
  }
}

/** Takes the steps in order, one member at a time, each only while all others are well. */
export async function applyCures(cluster: LiveCluster, cures: readonly Cure[], options: CureOptions): Promise<void> {
  const maintenance = cluster.maintenance?.();
  if (maintenance === undefined) throw new UsageError(`${cluster.kind} needs no such care`, '');
  const { timeoutMs } = options;
  for (const cure of cures) {
    options.begun(cure);
    if (cure.kind === 'compact') await maintenance.compact({ timeoutMs });
    else if (cure.kind === 'end-alarm') await maintenance.endSpaceAlarm({ timeoutMs });
    else {
      await othersAreWell(cluster, cure.member, options);
      await maintenance.defragment(cure.member, { timeoutMs });
    }
  }
}

/** @throws {RefusedError} `member-down`: a second one must not pause. */
async function othersAreWell(cluster: LiveCluster, id: string, { timeoutMs, pause }: CureOptions): Promise<void> {
  const endsAt = performance.now() + timeoutMs;
  for (;;) {
    const list = await cluster.memberList({ timeoutMs: ASK_MS });
    const down = list.members.find((member) => member.id !== id && !member.healthy);
    if (down === undefined && memberOf(list, id) !== undefined) return;
    if (performance.now() > endsAt)
      throw new RefusedError(
        'member-down',
        `${down === undefined ? id : nameOf(list, down.id)} is down, so no other member may pause`,
        'Start it, then run the same command again',
      );
    await pause(POLL_MS);
  }
}
