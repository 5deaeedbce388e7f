import type { MemberId } from '../../../model/raft.ts';
import { goDurationMs, type ServerHealth } from './api.ts';
import { type Clock, REAL_CLOCK, waitUntil } from '../../../system/wait.ts';
import { UnreachableError } from '../../../errors.ts';
import type { SilentMember } from '../../../live/cluster.ts';
import { NOT_HEARD } from '../../../live/confirm-voters.ts';

/** Autopilot polls every server every 2 s, so this is two missed polls in a row. */
const SILENT_MS = 5000;
const RECHECK_MS = 500;
/** A Vault standby reports every 5 s, and autopilot shows that up to 2 s later. */
const HEARD_WITHIN_MS = 10_000;

/** The leader always reports 0 for itself. */
function showsContact({ contact }: Pick<ServerHealth, 'contact'>): boolean {
  return contact !== null && !/^0(?:s|$)/.test(contact);
}

/** Until a node reports, a new active node of Vault lists it with term 0, as last heard at the change. */
export function isUnreported(health: ServerHealth | undefined, leader: ServerHealth): boolean {
  if (health === undefined || health.id === leader.id || health.healthy || health.term > 0) return false;
  return (goDurationMs(health.contact ?? '') ?? Infinity) < HEARD_WITHIN_MS;
}

/**
 * Finds out whether a server is running. Autopilot's verdict is not enough: a new leader reports all others as
 * unhealthy for some seconds, and a stopped server stays healthy until gossip notices. A running server gets a new
 * contact time, and that of a stopped one stays the same.
 * @param readHealth Returns undefined once the server is no longer listed.
 */
export async function isRunning(
  readHealth: () => Promise<ServerHealth | undefined>,
  { nowMs, pause }: Clock = REAL_CLOCK,
): Promise<boolean> {
  const startedAt = nowMs();
  let before: string | null = null;
  for (;;) {
    const health = await readHealth();
    if (health === undefined || !health.isInGossip) return false;
    if (health.healthy && !showsContact(health)) return true;
    if (health.isAlive && before !== null && health.contact !== before) return true;
    if (health.isAlive) before = health.contact;
    if (nowMs() - startedAt >= (health.healthy ? HEARD_WITHIN_MS : SILENT_MS)) return false;
    await pause(RECHECK_MS);
  }
}

/**
 * Waits until the leader has heard from these servers after this call began, and they have received entries. Returns
 * the others. A heartbeat alone proves nothing, because Vault sends it on another connection than its log.
 * @param wanted The index that each server has to reach, unless its log is seen to grow.
 * @throws {UnreachableError} When the timeout is too short to tell.
 */
export async function findSilent(
  wanted: ReadonlyMap<MemberId, number>,
  readHealths: () => Promise<ReadonlyMap<MemberId, ServerHealth>>,
  timeoutMs: number,
  clock: Clock = REAL_CLOCK,
): Promise<SilentMember[]> {
  if (wanted.size === 0) return [];
  const startedMs = clock.nowMs();
  let before = { healths: await readHealths(), atMs: 0 };
  let silent = [...wanted.keys()];
  const heardAt = new Map<MemberId, number>();
  const areAllHeard = async (): Promise<boolean> => {
    const now = { atMs: clock.nowMs() - startedMs, healths: await readHealths() };
    silent = silent.filter((id) => {
      const health = now.healths.get(id);
      // A changed report was made after the previous read, and its time of contact counts back from then.
      const isNew = health?.healthy === true && health.contact !== before.healths.get(id)?.contact;
      if (!isNew || (health.lastContactMs ?? Infinity) > before.atMs) return true;
      const index = health.lastIndex ?? 0;
      if (!heardAt.has(id)) heardAt.set(id, index);
      return index < (wanted.get(id) ?? 0) && index <= (heardAt.get(id) ?? 0);
    });
    before = now;
    return silent.length === 0;
  };
  const describe = (id: MemberId): SilentMember => ({
    id,
    problem: heardAt.has(id) ? `it sends heartbeats, but its log stays at entry ${heardAt.get(id)}` : NOT_HEARD,
  });
  const wait = { timeoutMs: Math.min(timeoutMs, HEARD_WITHIN_MS), intervalMs: RECHECK_MS / 2, clock, endsEarly: true };
  if ((await waitUntil(areAllHeard, wait)) !== null || timeoutMs >= HEARD_WITHIN_MS) return silent.map(describe);
  throw new UnreachableError(
    'the time was too short to confirm that the other voters are up, so nothing was changed',
    'Run it again with --timeout 30s',
  );
}

/**
 * Detects silent servers. Until gossip notices that a server is gone, which takes 40 s in Nomad, autopilot keeps
 * reporting it as healthy, with a contact time that stays the same to the nanosecond.
 */
export class Contacts {
  private readonly seen = new Map<MemberId, { readonly contact: string; readonly at: number }>();

  constructor(private readonly nowMs: () => number = () => performance.now()) {}

  /** How long a server has been silent, or null if that is too short to matter. */
  silentMs({ id, contact }: Pick<ServerHealth, 'id' | 'contact'>): number | null {
    const before = this.seen.get(id);
    const now = this.nowMs();
    if (contact === null || !showsContact({ contact })) this.seen.delete(id);
    else if (before?.contact !== contact) this.seen.set(id, { contact, at: now });
    else if (now - before.at > SILENT_MS) return Math.round(now - before.at);
    return null;
  }
}
