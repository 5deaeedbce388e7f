import { setTimeout } from 'node:timers/promises';
import type { MemberId } from '../../../raft/core/types.ts';
import type { ServerHealth } from './products.ts';

/** Autopilot asks every server each 2 s: two times in a row without an answer. */
const SILENT_MS = 5000;
const LOOK_AGAIN_MS = 500;
const REAL_TIME = { nowMs: () => performance.now(), pause: (ms: number) => setTimeout(ms) };

/**
 * Whether a server runs, whatever autopilot calls it: a new leader calls every other unhealthy for some seconds. What
 * runs either becomes healthy or has new figures meanwhile; of one that is gone they stand still until gossip knows.
 * @param look Its health as it is now; undefined when it is not known any more.
 */
export async function isRunning(
  look: () => Promise<ServerHealth | undefined>,
  { nowMs, pause }: { nowMs: () => number; pause: (ms: number) => Promise<unknown> } = REAL_TIME,
): Promise<boolean> {
  const endsAt = nowMs() + SILENT_MS;
  let before: string | null = null;
  for (;;) {
    const health = await look();
    if (health === undefined || !health.isInGossip) return false;
    if (health.healthy || (health.isAlive && before !== null && health.contact !== before)) return true;
    if (health.isAlive) before = health.contact;
    if (nowMs() >= endsAt) return false;
    await pause(LOOK_AGAIN_MS);
  }
}

/**
 * When each server was last heard of. Until gossip has found that a server is gone, which takes Nomad 40 s, autopilot
 * goes on to call it healthy with the last figures that it got: they stand still to the nanosecond.
 */
export class Contacts {
  private readonly seen = new Map<MemberId, { readonly figure: string; readonly at: number }>();

  constructor(private readonly nowMs: () => number = () => performance.now()) {}

  /** For how long a server has been silent, in milliseconds; null while that means nothing. */
  silenceOf({ id, contact }: Pick<ServerHealth, 'id' | 'contact'>): number | null {
    const before = this.seen.get(id);
    const now = this.nowMs();
    // The leader is always 0 away from itself.
    if (contact === null || /^0(?:s|$)/.test(contact)) this.seen.delete(id);
    else if (before?.figure !== contact) this.seen.set(id, { figure: contact, at: now });
    else if (now - before.at > SILENT_MS) return Math.round(now - before.at);
    return null;
  }
}
