import crypto from 'node:crypto';
import os from 'node:os';
import { z } from 'zod';
import { RefusedError } from '../../errors.ts';
import { unlessFailed } from '../../live/failures.ts';
import { hasFormatMark } from './format-mark.ts';
import type { ObjectStore } from './object-store.ts';
import { isGone, markThisProcess, PROCESS_MARK } from './process-mark.ts';
import { NEWEST_FORMAT, readJson, type Shipped, SHIPPED, SKEW_MS } from './record.ts';
import { Versions } from './replaceable.ts';

/** The lease of formats 1 and 2, which is only read. */
const EARLIER_NAME = 'shipper.json';
export const LEASE_MS = 20_000;
export const RENEW_MS = 5000;

/** Every object of the newest restore was read back or written after `atMs`, which never gets older than `limitMs`. */
const READ_BACK = z.object({ atMs: z.number(), nextAtMs: z.number(), limitMs: z.number() });
export type ReadBackPromise = z.output<typeof READ_BACK>;

const WAITING = z.object({
  host: z.string(),
  ...PROCESS_MARK.shape,
  expiresAtMs: z.number(),
  clockAheadMs: z.number().optional(),
  message: z.string(),
  hint: z.string(),
});
export type WaitingShipper = z.output<typeof WAITING>;

const LEASE = z.object({
  id: z.string(),
  host: z.string(),
  ...PROCESS_MARK.shape,
  expiresAtMs: z.number(),
  isReleased: z.boolean().optional(),
  /** Set if its holder cannot prove that the backup is complete. A shipper that can may then take it. */
  isYielding: z.boolean().optional(),
  /** The newest format that its holder reads. Versions up to 0.3.0 do not say that. */
  format: z.int().optional(),
  intervalMs: z.number().optional(),
  shipped: SHIPPED.nullable(),
  readBack: READ_BACK.optional(),
  /** Set while its proofs cover only a part of the writes. It says why, and what would change that. */
  doubt: z.object({ message: z.string(), hint: z.string() }).optional(),
  /** Set while the clock of its holder disagrees with the servers'. */
  clockAheadMs: z.number().optional(),
  /** Added to a lease that has ended by a shipper that runs, and cannot work. It claims nothing. */
  waiting: WAITING.optional(),
});

type LeaseRecord = z.output<typeof LEASE>;

/** Each renewal is a new version. */
class LeaseObjects {
  readonly versions: Versions<LeaseRecord>;
  private isMarked = false;

  constructor(private readonly store: ObjectStore) {
    this.versions = new Versions(store, 'lease', LEASE);
  }

  /** Until the repository has the mark of format 3, the lease of an earlier format may be the newer one. */
  async read(): Promise<LeaseRecord | null> {
    const newest = await this.versions.read();
    if (newest !== null && (this.isMarked ||= await hasFormatMark(this.store))) return newest.value;
    const earlier = await readJson(this.store, { name: EARLIER_NAME, schema: LEASE });
    return newest === null || (earlier?.expiresAtMs ?? 0) > (newest.value?.expiresAtMs ?? 0) ? earlier : newest.value;
  }

  /** Replaces what `read` has returned. */
  async write(lease: LeaseRecord): Promise<void> {
    await this.versions.add(lease);
    // What it may not delete is left to a prune.
    void unlessFailed(this.versions.removeDue());
  }
}

export function readLease(store: ObjectStore): Promise<LeaseRecord | null> {
  return new LeaseObjects(store).read();
}

export function removeOldLeases(store: ObjectStore): Promise<void> {
  return new LeaseObjects(store).versions.removeOld();
}

export async function isShipping(store: ObjectStore): Promise<boolean> {
  return (await readHeldLease(store)) !== null;
}

export async function readHeldLease(store: ObjectStore): Promise<LeaseRecord | null> {
  const lease = await readLease(store);
  return lease !== null && !hasEnded(lease) && Date.now() < findExpiry(lease) ? lease : null;
}

/** The shipper that runs without the lease, because it cannot work. */
export async function readWaitingShipper(store: ObjectStore): Promise<WaitingShipper | null> {
  const { waiting } = (await readLease(store)) ?? {};
  return waiting !== undefined && !isGone(waiting) && Date.now() < findExpiry(waiting) ? waiting : null;
}

/** The reader may have the clock of the writer or that of the servers, so the later of the two counts. */
function findExpiry({ expiresAtMs, clockAheadMs = 0 }: Pick<LeaseRecord, 'expiresAtMs' | 'clockAheadMs'>): number {
  return expiresAtMs - Math.min(0, clockAheadMs);
}

interface LeaseOptions extends Pick<LeaseRecord, 'readBack' | 'doubt' | 'clockAheadMs'> {
  readonly isReleased?: boolean;
  readonly isYielding?: boolean;
  /** Asked if another shipper yields. */
  readonly canProve?: (() => Promise<boolean>) | undefined;
}

function hasEnded(lease: LeaseRecord): boolean {
  return lease.isReleased === true || isGone(lease);
}

/**
 * Keeps a second shipper away. Two can overlap until the next renewal, because not every store has conditional writes.
 * That does no harm: both ship the same committed entries, under different names.
 */
export class Lease {
  private readonly id = crypto.randomUUID();
  /** The renewal that was seen last, and when it runs out by the monotonic clock of this process. */
  private seen: { readonly renewal: string; readonly endsAt: number } | null = null;

  private readonly objects: LeaseObjects;
  /** What the last renewal says about reading back. A shipper that takes over keeps that schedule. */
  readBack: ReadBackPromise | null = null;

  constructor(
    private readonly store: ObjectStore,
    private readonly intervalMs: number,
  ) {
    this.objects = new LeaseObjects(store);
  }

  /**
   * Takes, renews or releases the lease. Returns whether this shipper has held it without a break.
   * @throws {RefusedError} `shipper-running`.
   */
  async write(
    shipped: Shipped | null,
    { isReleased, isYielding, canProve, readBack, doubt, clockAheadMs }: LeaseOptions = {},
  ): Promise<boolean> {
    const found = await this.objects.read();
    const isOwn = found?.id === this.id;
    const isUnchanged = this.isLastWritten(found);
    const isHeld = found !== null && this.isHeld(found);
    if (found !== null && !isOwn && isHeld) await this.refuseUnlessYielded(found, canProve);
    const lease: LeaseRecord = {
      id: this.id,
      host: os.hostname(),
      ...markThisProcess(),
      expiresAtMs: Date.now() + (isReleased ? 0 : LEASE_MS),
      ...(isReleased && { isReleased }),
      ...(isYielding && isUnchanged && { isYielding }),
      format: NEWEST_FORMAT,
      intervalMs: this.intervalMs,
      shipped: (isOwn ? shipped : null) ?? found?.shipped ?? null,
      readBack: (isOwn ? readBack : undefined) ?? found?.readBack,
      doubt,
      clockAheadMs,
    };
    const endsAt = performance.now() + LEASE_MS;
    await this.objects.write(lease);
    this.readBack = lease.readBack ?? null;
    this.seen = { renewal: identifyRenewal(lease), endsAt };
    return isUnchanged && isHeld;
  }

  /** Says why this shipper does not take the lease, or with null that it has stopped. It leaves a held lease alone. */
  async noteWaiting(reason: Pick<WaitingShipper, 'message' | 'hint' | 'clockAheadMs'> | null): Promise<void> {
    const found = await this.objects.read();
    if (found === null || this.isHeld(found)) return;
    const own = { host: os.hostname(), ...markThisProcess() };
    if (reason === null && (found.waiting?.host !== own.host || found.waiting.pid !== own.pid)) return;
    const waiting = reason === null ? undefined : { ...own, expiresAtMs: Date.now() + LEASE_MS, ...reason };
    await this.objects.write({ ...found, waiting });
  }

  /** False if another shipper has taken over, or the repository is gone or was replaced by an older copy of itself. */
  async isUnchanged(): Promise<boolean> {
    return this.isLastWritten(await this.objects.read());
  }

  /** The lease of another shipper may be taken only if that one yields, and this one can prove what it cannot. */
  private async refuseUnlessYielded(found: LeaseRecord, canProve: LeaseOptions['canProve']): Promise<void> {
    if (found.isYielding === true && (await canProve?.())) return;
    throw new RefusedError(
      'shipper-running',
      `process ${found.pid} on ${found.host} is shipping to ${this.store.location}`,
      `Stop it, or add --standby to take over when it fails. If it is gone, its claim ends within ${LEASE_MS / 1000} s`,
    );
  }

  private isLastWritten(found: LeaseRecord | null): boolean {
    return found?.id === this.id && identifyRenewal(found) === this.seen?.renewal;
  }

  /** The holder's clock may be wrong, so it counts only at the first look. After that, a lease lasts while it changes. */
  private isHeld(found: LeaseRecord): boolean {
    const renewal = identifyRenewal(found);
    if (renewal !== this.seen?.renewal) {
      const claimedMs = findExpiry(found) - Date.now();
      const firstMs = claimedMs > LEASE_MS + SKEW_MS ? 0 : Math.min(claimedMs, LEASE_MS);
      this.seen = { renewal, endsAt: performance.now() + (this.seen === null ? firstMs : LEASE_MS) };
    }
    return !hasEnded(found) && performance.now() < this.seen.endsAt;
  }
}

function identifyRenewal({ id, expiresAtMs }: LeaseRecord): string {
  return `${id} ${expiresAtMs}`;
}
