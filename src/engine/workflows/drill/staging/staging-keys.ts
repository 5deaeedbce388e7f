import { InspectorError } from '../../../errors.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import type { KvRead } from '../../../raft/client/kv-client.ts';
import { type KvPort, marksOf, type ProbePort } from '../traffic.ts';
import type { DrillKeys, StagingJournal } from './staging-journal.ts';

/** Keys are noted in the journal so many at a time, before they are written. */
const NOTED_KEYS = 1000;
const AT_ONCE = 32;
const ATTEMPTS = 3;
const CALL_MS = 10_000;
const LINEARIZABLE = { kind: 'linearizable' } as const;

/** Each write of a staging drill has a key of its own up to here. */
export const MOST_KEYS = 100_000;

/** What keys of every drill on a running cluster begin with. */
export const STAGING_PREFIX = 'raft-inspector/drill/';

/**
 * Clients of a drill on a running cluster. Every write has a key of its own below a prefix of the run, so that single
 * reads and writes are enough on every kind of cluster, and nobody else's keys are touched. A client that gets no
 * answer goes on at another member, as the clients of the cluster do.
 */
export class StagingKeys {
  /** Revision that each key was acknowledged with; 0 where that is not known. */
  private readonly written = new Map<string, number>();
  private noted = 0;
  private readonly call: ReturnType<typeof byTurns>;

  /** @param routes The same cluster, each with another member first. */
  constructor(
    routes: readonly LiveCluster[],
    private readonly journal: Pick<StagingJournal, 'noteKeys'>,
    private readonly of: Omit<DrillKeys, 'upTo'>,
  ) {
    this.call = byTurns(routes);
  }

  port(): KvPort {
    return {
      append: async (key, mark, value, timeoutMs) => {
        const number = Number(mark);
        if (number >= MOST_KEYS) throw new Error(`a drill on a running cluster writes fewer than ${MOST_KEYS} keys`);
        if (number > this.noted) this.note(number);
        this.written.set(key, 0);
        const { revision } = await this.call((cluster) => cluster.kv().put(this.nameOf(mark), value, { timeoutMs }));
        this.written.set(key, revision);
        return revision;
      },
      read: async (key, timeoutMs) => {
        const mark = key.slice(key.lastIndexOf('/') + 1);
        const { found, index } = await this.get(mark, timeoutMs);
        return { marks: found === null ? null : marksOf(found.value), index };
      },
      readAll: async () => {
        const state = new Map<string, string[]>();
        await inTurn([...this.written], async ([key, revision]) => {
          const mark = key.slice(key.lastIndexOf('/') + 1);
          const { found } = await patiently(() => this.get(mark, CALL_MS));
          if (found === null) return;
          const marks = marksOf(found.value);
          // A later revision than the acknowledged one: it took effect again.
          state.set(key, revision > 0 && found.revision > revision ? [...marks, ...marks] : marks);
        });
        return state;
      },
      close: () => undefined, // the clusters are closed by who opened them
    };
  }

  /** How many keys there may be. */
  get count(): number {
    return this.written.size;
  }

  private get(mark: string, timeoutMs: number): Promise<KvRead> {
    return this.call((cluster) => cluster.kv().get(this.nameOf(mark), { level: LINEARIZABLE, timeoutMs }));
  }

  private note(number: number): void {
    this.noted = Math.ceil(number / NOTED_KEYS) * NOTED_KEYS;
    this.journal.noteKeys({ ...this.of, upTo: this.noted });
  }

  private nameOf(mark: string): Buffer {
    return Buffer.from(`${this.of.prefix}${mark}`);
  }
}

/** For clusters without keys: clients ask for what only an elected leader answers, and change nothing. */
export function probePort(routes: readonly LiveCluster[]): ProbePort {
  const call = byTurns(routes);
  return {
    probe: (timeoutMs) => call((cluster) => cluster.probe({ timeoutMs })),
    close: () => undefined, // the clusters are closed by who opened them
  };
}

/** Calls by one of the routes, and by the next one since the last failure. */
function byTurns(routes: readonly LiveCluster[]): <T>(work: (cluster: LiveCluster) => Promise<T>) => Promise<T> {
  let now = 0;
  return async (work) => {
    const at = now;
    const route = routes[at % routes.length];
    if (route === undefined) throw new RangeError('a cluster without a way to it');
    try {
      return await work(route);
    } catch (error) {
      if (now === at) now += 1;
      throw error;
    }
  };
}

/** Deletes the keys of a drill; those that were never written are not there to delete. */
export async function removeKeys(
  cluster: LiveCluster,
  { prefix, upTo }: { readonly prefix: string; readonly upTo: number },
): Promise<void> {
  if (upTo === 0) return;
  const kv = cluster.kv();
  const marks = Array.from({ length: upTo }, (_, at) => at + 1);
  await inTurn(marks, async (mark) => {
    await patiently(() => kv.delete(Buffer.from(`${prefix}${mark}`), { timeoutMs: CALL_MS }));
  });
}

/** For calls that do no harm when they are repeated. */
async function patiently<T>(call: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof InspectorError) || attempt === ATTEMPTS) throw error;
    }
  }
}

/** A few at a time. */
async function inTurn<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const rest = items.values();
  await Promise.all(
    Array.from({ length: AT_ONCE }, async () => {
      for (const item of rest) await work(item);
    }),
  );
}
