// The small objects that describe a repository. docs/formats/repository.md explains them.
import crypto from 'node:crypto';
import { z } from 'zod';
import { tryParseJson } from '../../model/is-record.ts';
import { type ObjectStore, readObject } from './object-store.ts';

export const SNAPSHOTS = 'snapshots';
/** The format of a record. Format 3 only adds folders, and has a mark of its own. */
export const FORMAT = 2;
export const NEWEST_FORMAT = 3;
export const MAX_RECORD_BYTES = 1 << 20;
/** How far the clocks of two machines may differ before a time counts as wrong. */
export const SKEW_MS = 60_000;

const count = z.int().nonnegative();

/** The last shipped entry of a history, the last time at which the cluster had no later one, and its revision at most. */
export const SHIPPED = z.object({
  history: z.string(),
  index: z.int(),
  completeAtMs: z.number(),
  revision: z.int().optional(),
  /** Set while the shipper is behind or has no proof. Writes after this time may be missing, whatever the segments say. */
  provenToMs: z.number().optional(),
  /** The member that gave the last proof. It may have joined after the last snapshot. */
  member: z.string().optional(),
  /** Set if the shipper's clock disagreed with the servers' at that proof. It is negative for one that was behind. */
  clockAheadMs: z.number().optional(),
});
export type Shipped = z.output<typeof SHIPPED>;

export const RECORD = z.object({
  format: z.literal([1, FORMAT]),
  /** The object with the snapshot, and its size and SHA-256 as it is stored. */
  object: z.string().regex(/^snapshots\/[\w-]+\.snap(?:\.age)?$/),
  bytes: count,
  sha256: z.string(),
  recipients: z.array(z.string()),
  /** Set if it has no recipients because of `--no-encryption`. */
  isPlainByChoice: z.boolean().optional(),
  takenAt: z.iso.datetime(),
  product: z.string(),
  /** Set if the servers run a fork of the product. */
  fork: z.string().optional(),
  clusterId: z.string().nullable(),
  members: z.array(z.string()),
  addresses: z.array(z.string()),
  index: count,
  term: count.nullable(),
  revision: count.nullable(),
  /** Set if a shipper took it, to begin this history. */
  history: z.string().nullable(),
  /** Rises whenever the cluster does not continue what the repository holds. Format 1 does not have it. */
  timeline: z.int().optional(),
  /** The histories and snapshots of format 1 that belong to the same timeline. */
  adopts: z.array(z.string()).optional(),
  /** Set if nothing showed that the snapshot continues its timeline. It is the entry at which the timeline ended then. */
  unplacedAt: count.optional(),
  /** What the lease said about the history before the one that this snapshot begins. */
  previous: SHIPPED.optional(),
  /** It holds every write that was acknowledged before this time. Null if no majority has confirmed it. */
  completeAt: z.iso.datetime().nullable().optional(),
  /** What a restore needs besides the snapshot. Each completes "It needs ". */
  needs: z.array(z.string()).optional(),
  /** Changes with the keys that unseal it. */
  sealId: z.string().optional(),
  /** Set if the clock that dated it disagreed with the servers'. */
  clockAheadMs: z.number().optional(),
  /** The ids of the records of descent that were known when it was taken. They admit no further cluster. */
  settles: z.array(z.string()).optional(),
});

/** Describes a stored snapshot. It is written after the snapshot and removed before it. */
export type SnapshotRecord = z.output<typeof RECORD>;

/** Says that a cluster was refused because nothing showed that it comes from the one in the repository. */
export const REFUSAL = {
  name: 'refusal.json',
  schema: z.object({
    refusedAt: z.iso.datetime(),
    clusterId: z.string().nullable(),
    /** Its members. Versions up to 0.5.0 do not record them. */
    members: z.array(z.string()).optional(),
    /** The records of descent that were known and did not lead to it. It cannot grow into one of them. */
    passedOver: z.array(z.string()).optional(),
    /** The entry at which the refused cluster was. */
    foundIndex: count,
    /** Where the repository ended. */
    timeline: z.int(),
    index: count,
  }),
};
export type Refusal = z.output<typeof REFUSAL.schema>;

/** What `snapshot prune` has decided to remove. It explains what an interrupted run leaves behind. */
export const EXPIRED = {
  name: 'expired.json',
  schema: z.object({
    /** Names of snapshots, without their suffix. */
    snapshots: z.array(z.string()),
    /** For each history, the segments that end before this entry. */
    logs: z.record(z.string(), count),
  }),
};
export type Expired = z.output<typeof EXPIRED.schema>;

/** Returns null if the object is missing or damaged. */
export async function readJson<T>(store: ObjectStore, kind: { name: string; schema: z.ZodType<T> }): Promise<T | null> {
  const text = (await readObject(store, kind.name, MAX_RECORD_BYTES))?.toString('utf8');
  return text === undefined ? null : (kind.schema.safeParse(tryParseJson(text)).data ?? null);
}

export function writeJson(store: ObjectStore, name: string, value: object): Promise<void> {
  return store.put(name, [Buffer.from(`${JSON.stringify(value, null, 2)}\n`)]);
}

/** The name that a snapshot shares with its record. */
export function withoutSuffix(name: string): string {
  return name.replace(/\.(?:json|snap|snap\.age|thinned)$/, '');
}

export function recordName({ object }: Pick<SnapshotRecord, 'object'>): string {
  return `${withoutSuffix(object)}.json`;
}

/** The mark beside a snapshot whose successors or log a prune has removed on purpose. Its name says all. */
export function thinnedName({ object }: Pick<SnapshotRecord, 'object'>): string {
  return `${withoutSuffix(object)}.thinned`;
}

/** A unique name that sorts by time, such as `20261227T041620123Z-5f3a9c1e`. */
export function nameByTime(atMs: number): string {
  return `${new Date(atMs).toISOString().replaceAll(/[-:.]/g, '')}-${crypto.randomBytes(4).toString('hex')}`;
}

export function timeInName(name: string): number {
  const [, date = '', ...time] = /(\d{8})T(\d\d)(\d\d)(\d\d)(\d{3})Z/.exec(name) ?? [];
  return Date.parse(
    `${date.slice(0, 4)}-${date.slice(4, 6)}-${date.slice(6)}T${time.slice(0, 3).join(':')}.${time[3]}Z`,
  );
}

export function tagCluster({ clusterId, recipients }: Pick<SnapshotRecord, 'clusterId' | 'recipients'>): string {
  return crypto.hash('sha256', JSON.stringify([clusterId, recipients.toSorted()]), 'hex').slice(0, 8);
}

/** A history outlives the snapshot that began it, so its name has to identify its timeline and its cluster. */
export function nameHistory(snapshot: string, timeline: number, tag: string): string {
  return `${snapshot}-t${timeline}-${tag}`;
}

/** Returns the snapshot that began a history, without its suffix, and the timeline, which format 1 does not name. */
export function parseHistory(name: string): { snapshot: string; timeline: number | undefined } {
  const [, snapshot = name, timeline] = /^(.+?)(?:-t(-?\d{1,9}))?-[0-9a-f]{8}$/.exec(name) ?? [];
  return { snapshot: `${SNAPSHOTS}/${snapshot}`, timeline: timeline === undefined ? undefined : Number(timeline) };
}
