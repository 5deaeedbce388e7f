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

export interface ClockReading {
  readonly atMs: number;
  /** How far that time may be ahead of the servers'. It is negative if it is behind, and 0 unless it is in doubt. */
  readonly aheadMs: number;
}

export class CheckedClock {
  /** The servers' time minus the monotonic clock lies between these. */
  private servers: { readonly low: number; readonly high: number } | null = null;
  private asked = { endpoint: '', at: -Infinity, offsetMs: 0 };
  private isInDoubt = false;

  /** Asks the server for its time, unless the last answer still holds. Without an answer, the one before counts. */
  async compare(source: Pick<BackedUpCluster, 'readClock'>, server: { readonly endpoint: string } | undefined) {
    if (source.readClock === undefined || server === undefined) return;
    const [{ endpoint }, at, { asked }] = [server, performance.now(), this];
    const offsetMs = Date.now() - at;
    const hasStepped = Math.abs(offsetMs - asked.offsetMs) > STEP_MS;
    if (endpoint === asked.endpoint && !hasStepped && at - asked.at < COMPARE_AGAIN_MS) return;
    this.asked = { endpoint, at, offsetMs };
    const toldMs = await unlessFailed(source.readClock(endpoint, STATUS_MS));
    if (toldMs !== null) this.servers = { low: toldMs - performance.now(), high: toldMs + RESOLUTION_MS - at };
  }

  read(): ClockReading {
    const atMs = Date.now();
    if (this.servers === null) return { atMs, aheadMs: 0 };
    const offsetMs = atMs - performance.now();
    const [least, most] = [offsetMs - this.servers.high, offsetMs - this.servers.low];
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
