import dns from 'node:dns';
import { setTimeLimit, setWaitLimit } from '../../engine/system/time-limit.ts';
import { stoppableLookup } from '../../engine/live/lookup.ts';

/** Commands apply `--timeout` to their own calls, and can then say what was slow. They get this long to do so. */
const GRACE_MS = 5000;
const LONGEST_TIMER_MS = 2 ** 31 - 1;

/**
 * Enforces the operator's limits: calls `onOverdue` if the command is still running shortly after `wholeMs`.
 * @param waitMs The value of `--timeout`, which no single wait may exceed.
 * @returns The function that lifts the limits again.
 */
export function enforceLimits(
  wholeMs: number | undefined,
  waitMs: number | undefined,
  onOverdue: () => void,
): () => void {
  setTimeLimit(wholeMs);
  setWaitLimit(waitMs);
  // The grace begins when the limit is noticed. A command that was suspended needs it to learn who has taken over.
  const beginGrace = (): void => void (timer = setTimeout(onOverdue, GRACE_MS));
  let timer = wholeMs === undefined ? undefined : setTimeout(beginGrace, Math.min(wholeMs, LONGEST_TIMER_MS));
  const restoreLookups = makeLookupsStoppable();
  return () => {
    clearTimeout(timer);
    setTimeLimit(undefined);
    setWaitLimit(undefined);
    restoreLookups();
  };
}

/**
 * Even `process.exit` waits for a lookup of Node's own, which takes up to minutes when no name server answers. gRPC
 * offers no option for another lookup, so the functions are replaced for the length of the command.
 */
function makeLookupsStoppable(): () => void {
  const stopped = new AbortController();
  const stop = (): void => stopped.abort();
  process.once('exit', stop);
  const lookup = stoppableLookup(stopped.signal);
  const [original, originalPromise] = [dns.lookup, dns.promises.lookup];
  type Words = Parameters<typeof lookup>;
  // Connections ask for all addresses. Other callers, such as a server that begins to listen, are left alone.
  const wantsAll = (options: unknown): boolean => (options as dns.LookupOptions | undefined)?.all === true;
  Object.assign(dns, { lookup: (...words: Words) => (wantsAll(words[1]) ? lookup : original)(...words) });
  Object.assign(dns.promises, {
    lookup: (host: string, options: dns.LookupOptions) =>
      wantsAll(options)
        ? new Promise((resolve, reject) =>
            lookup(host, options, (error, all) => (error ? reject(error) : resolve(all))),
          )
        : originalPromise(host, options),
  });
  return () => {
    Object.assign(dns, { lookup: original });
    Object.assign(dns.promises, { lookup: originalPromise });
    process.off('exit', stop);
    stop();
  };
}
