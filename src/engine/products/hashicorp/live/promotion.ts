import { z } from 'zod';
import type { PromotionDelay } from '../../../live/cluster.ts';
import { parseDuration } from '../../../model/measure-words.ts';
import type { HashicorpKind } from './api.ts';

const stabilization = z.object({ serverstabilizationtime: z.string() });

/** How long autopilot watches a server before it gives it a vote, as Go writes a duration. */
export const STABILIZATION = z
  .union([stabilization, z.object({ data: stabilization }).transform(({ data }) => data)])
  .transform(({ serverstabilizationtime }) => serverstabilizationtime);

export function toPromotionDelay(kind: HashicorpKind, isFork: boolean, duration: string): PromotionDelay {
  const autopilot =
    kind === 'vault' ? `${isFork ? 'bao' : kind} operator raft autopilot` : `${kind} operator autopilot`;
  return {
    ms: parseDuration(duration),
    setting: "autopilot's ServerStabilizationTime",
    shorten: `${autopilot} set-config -server-stabilization-time=10s`,
  };
}
