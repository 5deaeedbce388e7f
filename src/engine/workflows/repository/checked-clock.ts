// Compares the clock that dates the backups with that of the servers. Nothing shows which of two clocks is right.
import { unlessFailed } from '../../live/failures.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showDuration } from '../../model/measure-words.ts';
import { type BackedUpCluster, STATUS_MS } from './source.ts';

/** A doubt begins when the clocks are certainly further apart than the first, and ends at the second. */
const APART_MS = 2000;
const TOGETHER_MS = 1000;
/** A server tells its time in whole seconds. */
const RESOLUTION_MS = 1000;
/** A step of this machine's clock shows at once, because the monotonic clock does not take it. */
const STEP_MS = 500;
const COMPARE_AGAIN_MS = 60_000;
/** Until the first answer. */
const RETRY_MS = 5000;

export interface ClockReading {
  readonly atMs: number;
  /** How far that time may be ahead of the servers'. It is negative if it is behind, and 0 unless it is in doubt. */
  readonly aheadMs: number;
}

/** A server's time minus the monotonic clock lies between these. */
interface Bounds {
  readonly low: number;
  readonly high: number;
}

export class CheckedClock {
  /** What the servers have answered to the last question, and the last answer of a named one. */
  private readonly answers = new Map<string, Bounds>();
  private named: Bounds | null = null;
  private asked = { endpoint: '', at: -Infinity, offsetMs: 0 };
  private isInDoubt = false;

  /** False until a server has told its time. A reading then shows no doubt, and must not end one. */
  get isCompared(): boolean {
    return this.named !== null || this.answers.size > 0;
  }

  /**
   * Asks the servers for their time, unless the last answers still hold. Without an answer, the one before counts. It
   * waits only for the named one, which may be this very machine.
   */
  async compare(
    source: Pick<BackedUpCluster, 'readClock' | 'endpoints'>,
    server: { readonly endpoint: string } | undefined,
  ) {
    const { readClock, endpoints } = source;
    if (readClock === undefined || server === undefined) return;
    const [{ endpoint }, at, { asked }] = [server, performance.now(), this];
    const offsetMs = Date.now() - at;
    const hasStepped = Math.abs(offsetMs - asked.offsetMs) > STEP_MS;
    const isFresh = at - asked.at < (this.isCompared ? COMPARE_AGAIN_MS : RETRY_MS);
    if (endpoint === asked.endpoint && !hasStepped && isFresh) return;
    this.asked = { endpoint, at, offsetMs };
    const ask = async (each: string): Promise<void> => {
      const toldMs = await unlessFailed(readClock(each, STATUS_MS));
      if (toldMs === null) this.answers.delete(each);
      else this.answers.set(each, { low: toldMs - performance.now(), high: toldMs + RESOLUTION_MS - at });
    };
    for (const other of endpoints) if (other !== endpoint) ask(other).catch(() => {});
    await ask(endpoint);
    this.named = this.answers.get(endpoint) ?? this.named;
  }

  /** The named server counts, and so do the middle ones, so that one follower with a wrong clock raises no doubt. */
  read(): ClockReading {
    const atMs = Date.now();
    const offsetMs = atMs - performance.now();
    const all = [...this.answers.values()].toSorted((a, b) => a.low - b.low);
    const middle = all.slice(Math.floor((all.length - 1) / 2), Math.floor(all.length / 2) + 1);
    const [widest] = [this.named ?? [], middle]
      .flat()
      .map(({ low, high }) => ({ least: offsetMs - high, most: offsetMs - low }))
      .toSorted((a, b) => Math.max(b.least, -b.most) - Math.max(a.least, -a.most));
    if (widest === undefined) return { atMs, aheadMs: 0 };
    const { least, most } = widest;
    this.isInDoubt = Math.max(least, -most) > (this.isInDoubt ? TOGETHER_MS : APART_MS);
    return { atMs, aheadMs: this.isInDoubt ? Math.round(least > 0 ? most : least) : 0 };
  }
}

/** @param owner Whose clock it is, such as "this machine". */
export function describeClock(aheadMs: number, owner = 'this machine'): { message: string; hint: string } {
  const apart = `${showDuration(Math.trunc(Math.abs(aheadMs) / 1000) * 1000)} ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
  return {
    message: `the clock of ${owner} is about ${apart} that of the servers, so the times of the backups are in doubt`,
    hint: 'Synchronise the clocks: timedatectl set-ntp true, or start chronyd. For a state of this period, a restore may need --until instead of --before',
  };
}

export function warnOfClock(aheadMs: number): Finding[] {
  const { message, hint } = describeClock(aheadMs);
  return aheadMs === 0 ? [] : [finding('clock-in-doubt', 'warn', message, { fix: hint })];
}
