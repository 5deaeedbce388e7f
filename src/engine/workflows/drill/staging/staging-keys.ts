import { InspectorError } from '../../../errors.ts';
import { LEAST_BUMP } from '../../../model/revision.ts';
import type { LiveCluster, DrillKeyStore } from '../../../live/cluster.ts';
import type { KvRead } from '../../../model/kv.ts';
import { type KvPort, parseMarks, type ProbePort } from '../traffic.ts';
import type { DrillJournal, DrillKeys } from './drill-journal.ts';
import { removeLeftKeys } from '../../../operations/change/claim.ts';

/**
 * Removes the keys that the journal records. Returns the reason if that fails.
 * @param count The exact number of keys, if it is known.
 */
export async function removeDrillKeys(
  cluster: LiveCluster,
  journal: DrillJournal,
  count?: number,
): Promise<string | null> {
  const keys = journal.keys();
  if (keys === null) return null;
  try {
    await removeKeys(cluster, { ...keys, upTo: count ?? keys.upTo });
    await removeLeftKeys(cluster, keys.runId);
    journal.noteRemoved();
    return null;
  } catch (error) {
    if (error instanceof InspectorError) return error.message;
    throw error;
  }
}

/** Keys are recorded in the journal in batches of this size, before they are written. */
const NOTED_KEYS = 1000;
const AT_ONCE = 32;
const ATTEMPTS = 3;
const CALL_MS = 10_000;
const LINEARIZABLE = { kind: 'linearizable' } as const;

/** Each write of a staging drill has its own key, up to this number. */
export const MOST_KEYS = 100_000;

/** The prefix of the keys of every drill on the operator's own cluster. */
export const STAGING_PREFIX = 'raft-inspector/drill/';

/**
 * The clients of a drill on the operator's own cluster. Every write has its own key below the run's prefix, so plain
 * reads and writes are enough on every kind of cluster, and no other keys are touched. A client that gets no answer
 * moves on to another member, as the cluster's real clients do.
 */
export class StagingKeys {
  /** The revision with which each key was acknowledged, or 0 if it is unknown. */
  private readonly written = new Map<string, number>();
  private noted = 0;
  private readonly call: ReturnType<typeof withFailover>;

  /** @param routes Connections to the cluster, each of which tries another member first. */
  constructor(
    routes: readonly LiveCluster[],
    private readonly journal: Pick<DrillJournal, 'noteKeys'>,
    private readonly of: Omit<DrillKeys, 'upTo'>,
  ) {
    this.call = withFailover(routes);
  }

  port(): KvPort {
    return {
      append: async (key, mark, value, timeoutMs) => {
        const number = Number(mark);
        if (number >= MOST_KEYS) throw new Error(`a drill on a running cluster writes fewer than ${MOST_KEYS} keys`);
        if (number > this.noted) this.note(number);
        this.written.set(key, 0);
        const { revision } = await this.call((cluster) =>
          drillKeyStore(cluster).put(this.keyFor(mark), value, { timeoutMs }),
        );
        this.written.set(key, revision);
        return revision;
      },
      read: async (key, timeoutMs) => {
        const mark = key.slice(key.lastIndexOf('/') + 1);
        const { found, index } = await this.get(mark, timeoutMs);
        return { marks: found === null ? null : parseMarks(found.value), index };
      },
      readAll: async () => {
        const state = new Map<string, string[]>();
        await forEachConcurrently([...this.written], async ([key, revision]) => {
          const mark = key.slice(key.lastIndexOf('/') + 1);
          const { found } = await withRetries(() => this.get(mark, CALL_MS));
          if (found === null) return;
          const marks = parseMarks(found.value);
          // A revision later than the acknowledged one means that the write took effect again. But if it was only in
          // the log when a recovery raised the revision, its own is raised too.
          const later = revision > 0 ? found.revision - revision : 0;
          state.set(key, later > 0 && later < LEAST_BUMP ? [...marks, ...marks] : marks);
        });
        return state;
      },
      close: () => undefined, // the caller closes the connections
    };
  }

  /** The number of keys that may exist. */
  get count(): number {
    return this.written.size;
  }

  private get(mark: string, timeoutMs: number): Promise<KvRead> {
    return this.call((cluster) => drillKeyStore(cluster).get(this.keyFor(mark), { level: LINEARIZABLE, timeoutMs }));
  }

  private note(number: number): void {
    this.noted = Math.ceil(number / NOTED_KEYS) * NOTED_KEYS;
    this.journal.noteKeys({ ...this.of, upTo: this.noted });
  }

  private keyFor(mark: string): Buffer {
    return Buffer.from(`${this.of.prefix}${mark}`);
  }
}

/** @throws {UsageError} When the cluster has no place for the keys of a drill. */
export function drillKeyStore(cluster: LiveCluster): DrillKeyStore {
  return cluster.drillKeyStore?.() ?? cluster.kv();
}

/** For clusters without keys. Clients send a read-only request that only an elected leader answers. */
export function probePort(routes: readonly LiveCluster[]): ProbePort {
  const call = withFailover(routes);
  return {
    probe: (timeoutMs) => call((cluster) => cluster.probe({ timeoutMs })),
    close: () => undefined, // the caller closes the connections
  };
}

/** Returns a function that uses one route, and switches to the next after a failure. */
function withFailover(routes: readonly LiveCluster[]): <T>(work: (cluster: LiveCluster) => Promise<T>) => Promise<T> {
  let now = 0;
  return async (work) => {
    const at = now;
    const route = routes[at % routes.length];
    if (route === undefined) throw new RangeError('there is no route to the cluster');
    try {
      return await work(route);
    } catch (error) {
      if (now === at) now += 1;
      throw error;
    }
  };
}

/** Deletes the keys of a drill. Some of them may never have been written. */
export async function removeKeys(
  cluster: LiveCluster,
  { prefix, upTo }: { readonly prefix: string; readonly upTo: number },
): Promise<void> {
  if (upTo === 0) return;
  const kv = drillKeyStore(cluster);
  const marks = Array.from({ length: upTo }, (_, at) => at + 1);
  await forEachConcurrently(marks, async (mark) => {
    await withRetries(() => kv.delete(Buffer.from(`${prefix}${mark}`), { timeoutMs: CALL_MS }));
  });
}

/** Retries a call. Use it only for calls that are safe to repeat. */
async function withRetries<T>(call: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof InspectorError) || attempt === ATTEMPTS) throw error;
    }
  }
}

/** Processes `AT_ONCE` items at a time. */
async function forEachConcurrently<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const rest = items.values();
  await Promise.all(
    Array.from({ length: AT_ONCE }, async () => {
      for (const item of rest) await work(item);
    }),
  );
}
