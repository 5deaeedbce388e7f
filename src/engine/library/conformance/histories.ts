import type { CommandPlace } from '../../raft/machines/memory/machine.ts';

export interface LoggedCommand extends CommandPlace {
  readonly command: Uint8Array;
}

const FIRST_TIME_MS = Date.UTC(2026, 0, 1);
/** 40 days and 7 hours, which reaches every month, weekday and hour. */
const LEAP_MS = (40 * 24 + 7) * 3_600_000;

/** The leader's clock can stand still, fall, leap, and go back and forth. */
const ODD_CLOCKS: readonly ((at: number) => number)[] = [
  () => 0,
  (at) => -at,
  (at) => -(at % 256) * LEAP_MS,
  (at) => (at % 256) * LEAP_MS,
  (at) => (at % 2) * 90_000,
];

/** The commands in their order, a millisecond apart. */
export function planHistory(commands: readonly Uint8Array[]): LoggedCommand[] {
  return commands.map((command, at) => ({ command, index: at + 2, timeMs: FIRST_TIME_MS + at }));
}

/**
 * Logs that a cluster could make of these commands. They are repeated, so that the last ones have consequences too.
 * Indexes have gaps, because a log also holds entries that are not commands.
 */
export function planHistories(commands: readonly Uint8Array[]): LoggedCommand[][] {
  const rounds = [...commands, ...commands, ...commands.toReversed()];
  return [
    planHistory(rounds),
    planHistory([...commands.toReversed(), ...commands]),
    ...ODD_CLOCKS.map((clock) =>
      rounds.map((command, at) => ({ command, index: 3 * at + 5, timeMs: FIRST_TIME_MS + clock(at) })),
    ),
  ];
}
