import crypto from 'node:crypto';
import os from 'node:os';
import { z } from 'zod';
import { RefusedError } from '../../errors.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { readProcFile, tryReadLink } from '../../system/proc.ts';
import { type ObjectStore, readObject } from './object-store.ts';

const NAME = 'shipper.json';
const LEASE_MS = 20_000;
export const RENEW_MS = 5000;

const LEASE = z.object({
  id: z.string(),
  host: z.string(),
  pid: z.int(),
  /** Identifies the boot and the container in which `pid` is valid. */
  pidSpace: z.string().nullable(),
  expiresAtMs: z.number(),
  /** The last shipped entry, and the last time at which the cluster had no later one. */
  shipped: z.object({ history: z.string(), index: z.int(), completeAtMs: z.number() }).nullable(),
});

type LeaseRecord = z.output<typeof LEASE>;

export async function readLease(store: ObjectStore): Promise<LeaseRecord | null> {
  return LEASE.safeParse(tryParseJson((await readObject(store, NAME, 1 << 16))?.toString('utf8') ?? '')).data ?? null;
}

export function isHeld({ expiresAtMs, pid, pidSpace }: LeaseRecord): boolean {
  const hasEnded = pidSpace !== null && pidSpace === readPidSpace() && !readProcFile('/proc', String(pid), 'cmdline');
  return Date.now() < expiresAtMs && !hasEnded;
}

function readPidSpace(): string | null {
  const [boot, namespace] = [readProcFile('/proc/sys/kernel/random/boot_id'), tryReadLink('/proc/self/ns/pid')];
  return boot === null || namespace === null ? null : `${boot.trim()} ${namespace}`;
}

/**
 * Keeps a second shipper away. Two can overlap until the next renewal, because not every store has conditional writes.
 * That does no harm: both ship the same committed entries, under different names.
 */
export class Lease {
  private readonly id = crypto.randomUUID();

  constructor(private readonly store: ObjectStore) {}

  /**
   * Takes or renews the lease. Returns whether this shipper has held it without a break.
   * @throws {RefusedError} `shipper-running`.
   */
  async renew(shipped: LeaseRecord['shipped'], forMs = LEASE_MS): Promise<boolean> {
    const found = await readLease(this.store);
    const isOwn = found?.id === this.id;
    if (found !== null && !isOwn && isHeld(found))
      throw new RefusedError(
        'shipper-running',
        `process ${found.pid} on ${found.host} is shipping to ${this.store.location}`,
        `Stop it, or add --standby to take over when it fails. If it is gone, its claim ends within ${LEASE_MS / 1000} s`,
      );
    const holder = { id: this.id, host: os.hostname(), pid: process.pid, pidSpace: readPidSpace() };
    const progress = (isOwn ? shipped : null) ?? found?.shipped ?? null;
    const lease: LeaseRecord = { ...holder, expiresAtMs: Date.now() + forMs, shipped: progress };
    await this.store.put(NAME, [Buffer.from(`${JSON.stringify(lease)}\n`)]);
    return isOwn && isHeld(found);
  }
}
