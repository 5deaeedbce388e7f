// What belongs to the simulation that is running. Every bundled module may import this, so it loads none of them.
import { Scheduler } from './scheduler.ts';
import type { Stage } from './stage.ts';

export const current: { scheduler: Scheduler; stage?: Stage; planted?: string } = { scheduler: new Scheduler() };

export function stage(): Stage {
  return current.stage!;
}

export function isPlanted(fault: string): boolean {
  return current.planted === fault;
}
