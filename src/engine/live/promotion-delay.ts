import { showDuration } from '../model/measure-words.ts';
import type { PromotionDelay } from './cluster.ts';

/** The usual delay is 10 s. */
const LONG_MS = 60_000;

export function isLongDelay(delay: PromotionDelay | null | undefined): delay is PromotionDelay {
  return delay != null && delay.ms >= LONG_MS;
}

export function describeDelay({ setting, ms }: PromotionDelay): string {
  return `a server gets its vote only after ${showDuration(ms)} of good health (${setting})`;
}
