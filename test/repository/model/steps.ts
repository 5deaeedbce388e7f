import { chance } from '../../crash/recorded.ts';

const DAY_MS = 86_400_000;
/** The seeds below keep the sequences in which the planted faults show. */
export const FIRST_THINNING_SEED = 10_101;

/** A `share` is a number from 0 to 1, which chooses among whatever exists when the step is taken. */
export type Step =
  | { kind: 'write'; count: number }
  | { kind: 'save'; clockErrorMs: number }
  /** A member is cut off, the others take writes and fail, and the snapshot reaches the one that is left. */
  | { kind: 'save-lagging'; count: number }
  | { kind: 'follow'; clockErrorMs: number }
  | { kind: 'stop'; isKilled: boolean }
  /** The store does not answer while the cluster takes writes. */
  | { kind: 'outage'; count: number; restartsShipper: boolean; losesAnswers: boolean }
  /** The member of the shipper gets no more entries, and looks idle. */
  | { kind: 'cut-off'; count: number; hasStandby: boolean }
  | { kind: 'unmount'; count: number }
  /** The members discard their log. */
  | { kind: 'compact' }
  /** With the product's own tools, which leave no record. */
  | { kind: 'restore-and-continue'; share: number; movesHost: boolean }
  | { kind: 'wipe'; count: number }
  /** A cluster is founded under the same names and addresses, and may soon be larger than the old one. */
  | { kind: 'create-again'; count: number; hasNewIds: boolean }
  /** `recover run`, with or without the repository, while any shipper goes on running. */
  | { kind: 'rewind'; share: number; count: number; hasRepository: boolean; isUndone: boolean }
  /** The clock of the running shippers is wrong while the cluster takes writes, and may be corrected afterwards. */
  | { kind: 'wrong-clock'; clockErrorMs: number; count: number; isCorrected: boolean }
  | { kind: 'override' }
  | { kind: 'lose'; share: number; folder: 'snapshots' | 'log' }
  | { kind: 'put-back' }
  | {
      kind: 'prune';
      keep: number | undefined;
      share: number | undefined;
      failsAt: number;
      removesUnexplained: boolean;
      keepDaily: number | undefined;
    }
  | { kind: 'restore-before'; share: number };

export function drawSteps(seed: number): Step[] {
  const random = chance(seed);
  const below = (limit: number): number => Math.floor(random() * limit);
  const often = (share: number): boolean => random() < share;
  const hasWrongClocks = often(0.4);
  const clock = (share: number): number => (hasWrongClocks && often(share) ? (often(0.5) ? 1 : -1) * 400 * DAY_MS : 0);
  const weighted: [number, () => Step][] = [
    [7, () => ({ kind: 'write', count: often(0.3) ? 20 + below(20) : 1 + below(5) })],
    [4, () => ({ kind: 'save', clockErrorMs: clock(0.5) })],
    [1.5, () => ({ kind: 'save-lagging', count: 1 + below(8) })],
    [4, () => ({ kind: 'follow', clockErrorMs: clock(0.25) })],
    [2, () => ({ kind: 'stop', isKilled: often(0.5) })],
    [1.5, () => ({ kind: 'outage', count: 1 + below(5), restartsShipper: often(0.4), losesAnswers: often(0.5) })],
    [1, () => ({ kind: 'cut-off', count: 1 + below(5), hasStandby: often(0.5) })],
    [1, () => ({ kind: 'unmount', count: below(3) })],
    [0.7, () => ({ kind: 'compact' })],
    [1.5, () => ({ kind: 'restore-and-continue', share: random(), movesHost: often(0.3) })],
    [0.7, () => ({ kind: 'wipe', count: below(3) })],
    [0.5, () => ({ kind: 'override' })],
    [2, () => ({ kind: 'lose', share: often(0.5) ? 0.999 : random(), folder: often(0.6) ? 'snapshots' : 'log' })],
    [1, () => ({ kind: 'put-back' })],
    [
      3,
      () => {
        const share = often(0.6) ? random() : undefined;
        const keep = share === undefined || often(0.4) ? 1 + below(3) : undefined;
        return {
          kind: 'prune',
          keep,
          share,
          failsAt: often(0.25) ? below(6) : Infinity,
          removesUnexplained: often(0.1),
          keepDaily: seed >= FIRST_THINNING_SEED && seed % 2 === 1 ? 1 + (seed % 3) : undefined,
        };
      },
    ],
    [2, () => ({ kind: 'restore-before', share: random() })],
  ];
  const total = weighted.reduce((sum, [weight]) => sum + weight, 0);
  const draw = (): Step => {
    let left = random() * total;
    return (weighted.find(([weight]) => (left -= weight) < 0) ?? weighted[0]!)[1]();
  };
  const first: Step = often(0.7) ? { kind: 'follow', clockErrorMs: 0 } : { kind: 'save', clockErrorMs: 0 };
  const steps: Step[] = [
    { kind: 'write', count: often(0.3) ? 0 : 1 + below(30) },
    first,
    ...Array.from({ length: 8 + below(17) }, draw),
  ];
  return seed % 5 < 3 ? addSecondEvents(steps, chance(seed + 0x5ec0d)) : steps;
}

/** These are drawn apart from the others, so that the remaining seeds keep the sequences in which they once failed. */
function addSecondEvents(steps: readonly Step[], random: () => number): Step[] {
  const below = (limit: number): number => Math.floor(random() * limit);
  const often = (share: number): boolean => random() < share;
  const draw = (): Step[] => {
    const which = random();
    if (which < 0.2) return [{ kind: 'create-again', count: below(60), hasNewIds: often(0.5) }];
    if (which < 0.6)
      return [{ kind: 'rewind', share: random(), count: below(40), hasRepository: often(0.7), isUndone: often(0.25) }];
    const clockErrorMs = (often(0.5) ? 1 : -1) * [8000, 40_000, 3_600_000][below(3)]!;
    return [
      { kind: 'wrong-clock', clockErrorMs, count: 1 + below(20), isCorrected: often(0.7) },
      { kind: 'write', count: 1 + below(5) },
      { kind: 'restore-before', share: 1 - random() / 3 - 1e-9 },
    ];
  };
  return steps.flatMap((step, at) => (at > 0 && often(0.2) ? [step, ...draw()] : [step]));
}
