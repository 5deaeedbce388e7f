import { CallError } from '../../model/calls.ts';
import type { WatchResponse } from '../adapters/generated/raft_inspector/v1/client.ts';
import { METHODS } from '../adapters/grpc/client-methods.ts';
import type { NodeStatus } from '../ports/node-api.ts';
import { checkBytes } from './arguments.ts';
import type { Link } from './link.ts';
import { backoffMs, mayRetry, type Timing } from './retry.ts';

export interface WatchOptions {
  /** The machine's request for events from an index on; null: from now on. */
  readonly request: (from: number | null) => Uint8Array;
  /** Returns the index of an event's entry, or null if it has none. A machine emits at most one event per entry. */
  readonly indexOf: (event: Uint8Array) => number | null;
  /** First index to report; null: what changes from now on. */
  readonly from: number | null;
  /** Ends the stream. */
  readonly signal: AbortSignal;
  /** Called when the member was lost and the watch goes on elsewhere. */
  readonly onResume?: ((reason: string) => void) | undefined;
}

/** @internal */
export interface WatchSource {
  find(): Promise<Link>;
  ask(link: Link): Promise<NodeStatus>;
  turn(link: Link): void;
}

/**
 * A restarted member holds fewer old events than the others, so `compacted` is believed only after this many such
 * answers in a row.
 */
const MOST_COMPACTED = 4;

/**
 * Yields each event once, in log order, switching members as needed.
 * @throws {CallError} Only for errors that another member would repeat: `bad-request`, `compacted`, `wrong-lineage`,
 * `not-authorized`, `too-large`.
 * @internal
 */
export async function* watchFrom(options: WatchOptions, pace: Timing, source: WatchSource): AsyncGenerator<Uint8Array> {
  let next = options.from;
  let failures = 0;
  let compacted = 0;
  while (!options.signal.aborted) {
    let link: Link | null = null;
    try {
      link = await source.find();
      // Record the current index, so that a break before the first event does not lose the changes made meanwhile.
      const start = next ?? (await source.ask(link)).appliedIndex + 1;
      for await (const event of streamEvents(link, options, next, source, pace, failures > 0)) {
        failures = 0;
        next ??= start;
        if (typeof event === 'number') next = Math.max(next, event + 1);
        if (event === null || typeof event === 'number') continue;
        compacted = 0;
        const index = options.indexOf(event);
        if (index !== null && index < next) continue; // told already, by the member before
        if (index !== null) next = index + 1;
        yield event;
      }
      if (options.signal.aborted) return;
      throw new CallError('failed', 'unreachable', `${link.address} ended the watch`);
    } catch (error) {
      if (options.signal.aborted) return;
      if (!(error instanceof CallError)) throw error;
      if (error.rule === 'compacted') compacted += 1;
      if (!mayResume(error, compacted)) throw error;
      if (link !== null) source.turn(link);
      options.onResume?.(error.message);
      await pace.sleep(failures === 0 ? 0 : backoffMs(failures, pace));
      failures += 1;
    }
  }
}

/** @param compacted How many members in a row have answered `compacted`. */
function mayResume(error: CallError, compacted: number): boolean {
  return (error.rule === 'compacted' && compacted < MOST_COMPACTED) || mayRetry(error, 'read');
}

/** When a watch is silent for this long, the client checks that the member can still deliver events. */
const SILENCE_MS = 1_000;
/** The watch moves to another member after this many checks in a row that find no leader. */
const MOST_LEADERLESS = 2;

/**
 * Yields null once, when the watch is established. A number is the index up to which all events were sent.
 * @throws {CallError} Also when the member was removed, has no leader or gets no entries, since it would stay silent.
 */
async function* streamEvents(
  link: Link,
  options: WatchOptions,
  from: number | null,
  source: WatchSource,
  timing: Timing,
  hasMoved: boolean,
): AsyncGenerator<Uint8Array | number | null> {
  const request = options.request(from);
  checkBytes('watch request', request);
  const { stream, toError } = link.serverStream(
    METHODS.watch,
    (header) => ({ header, request, wantsProgress: true }),
    null,
  );
  const stop = (): void => stream.cancel();
  options.signal.addEventListener('abort', stop, { once: true });
  const heard = { since: false, leaderless: 0 };
  let behindAt: number | null = null;
  let isLeft = false;
  // Destroying the stream is what ends the loop below, whatever it is waiting for.
  const callOff = timing.every(SILENCE_MS, () => {
    const wasHeard = heard.since;
    heard.since = false;
    if (!wasHeard) return check();
    heard.leaderless = 0;
    // A busy watch has to learn of new members too: this one may be the last of those that it knows.
    void source.ask(link).catch(() => undefined);
  });
  const check = (): void => void silent().catch((error: Error) => isLeft || stream.destroy(error));
  const silent = async (): Promise<void> => {
    const { isRemoved, leader, isBehind, appliedIndex } = await source.ask(link);
    if (isRemoved) throw new CallError('failed', 'removed', `${link.address} was removed from the cluster`);
    heard.leaderless = leader === null ? heard.leaderless + 1 : 0;
    if (heard.leaderless >= MOST_LEADERLESS)
      throw new CallError('failed', 'unreachable', `${link.address} hears no leader`);
    if (isBehind && behindAt === appliedIndex)
      throw new CallError('failed', 'too-stale', `${link.address} is stuck at entry ${appliedIndex}`);
    behindAt = isBehind ? appliedIndex : null;
  };
  try {
    for await (const { event, progress } of stream as AsyncIterable<WatchResponse>) {
      if (event !== undefined) heard.since = true;
      // The next member may be cut off as well, and every one that is would cost the full wait again.
      else if (hasMoved && progress === undefined) check();
      yield event ?? progress ?? null;
    }
  } catch (error) {
    throw toError(error);
  } finally {
    isLeft = true;
    callOff();
    options.signal.removeEventListener('abort', stop);
    stream.on('error', () => undefined);
    stream.cancel();
  }
}
