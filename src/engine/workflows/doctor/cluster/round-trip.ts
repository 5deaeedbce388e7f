import net from 'node:net';
import { stoppableLookup } from '../../../live/lookup.ts';
import { type MemberList, memberOf, nameOf } from '../../../live/member-list.ts';
import { type DoctorCheck, good, notKnown, warning } from '../../../model/doctor-check.ts';
import { addressOf, splitAddress } from '../../../system/route.ts';
import type { MemberVitals } from './probes.ts';

export interface RoundTrip {
  readonly endpoint: string;
  readonly ms: number;
}

const NAME = 'round-trip';
const ATTEMPTS = 3;
/** About half of the usual heartbeat interval. A bucket of etcd's histogram ends at 51.2 ms. */
const SLOW_MS = 52;
const SLOW_FIX =
  'Every write waits for such a trip. Keep the members in one region, or set their heartbeat interval to about this ' +
  'time and their election timeout to ten times as much';

/** Times the TCP handshake with each endpoint, which takes one round trip. The fastest attempt counts. */
export async function measureRoundTrips(endpoints: readonly string[], timeoutMs: number): Promise<RoundTrip[]> {
  const signal = AbortSignal.timeout(timeoutMs);
  const measured = endpoints.map(async (endpoint) => {
    const times: number[] = [];
    while (times.length < ATTEMPTS) {
      const ms = await timeHandshake(endpoint, signal);
      if (ms === null) break;
      times.push(ms);
    }
    return times.length === 0 ? [] : [{ endpoint, ms: Math.min(...times) }];
  });
  return (await Promise.all(measured)).flat();
}

function timeHandshake(endpoint: string, signal: AbortSignal): Promise<number | null> {
  const { host, port } = splitAddress(addressOf(endpoint));
  if (port < 1 || port > 65_535 || signal.aborted) return Promise.resolve(null);
  return new Promise((resolve) => {
    let startedAt = performance.now();
    const socket = net.connect({ host, port, lookup: stoppableLookup(signal) });
    const giveUp = (): void => end(null);
    const end = (ms: number | null): void => {
      signal.removeEventListener('abort', giveUp);
      socket.destroy();
      resolve(ms);
    };
    socket.on('lookup', () => (startedAt = performance.now()));
    socket.once('connect', () => end(performance.now() - startedAt)).once('error', giveUp);
    signal.addEventListener('abort', giveUp);
  });
}

function show(ms: number): string {
  return ms === Infinity ? 'more than 3 s' : `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`;
}

/**
 * Prefers what the members measure between themselves.
 * @param fromHere Null if the connections go through ssh.
 */
export function roundTripCheck(
  list: MemberList,
  vitals: readonly MemberVitals[],
  fromHere: readonly RoundTrip[] | null,
): DoctorCheck[] {
  if (list.members.length < 2) return [];
  const [slowest] = vitals
    .flatMap(({ member, roundTrips }) => roundTrips.map((trip) => ({ from: member, ...trip })))
    .filter(({ to }) => memberOf(list, to)?.healthy === true)
    .toSorted((a, b) => b.ms - a.ms);
  if (slowest !== undefined) {
    const pair = `${nameOf(list, slowest.from)} and ${nameOf(list, slowest.to)}`;
    return slowest.ms > SLOW_MS
      ? [warning(NAME, `usually up to ${show(slowest.ms)} between ${pair}; at most 50 ms is advised`, SLOW_FIX)]
      : [good(NAME, `usually within ${show(slowest.ms)} between the members`)];
  }
  if (fromHere === null)
    return [notKnown(NAME, 'it cannot be measured through a tunnel; run this command on a host, with --endpoint')];
  const sorted = fromHere.toSorted((a, b) => a.ms - b.ms);
  const [near, far] = [sorted[0], sorted.at(-1)];
  if (near === undefined || far === undefined) return [notKnown(NAME, 'no endpoint accepted a connection in time')];
  // This machine may be far from all members. Only the difference shows how far they are from each other.
  if (far.ms - near.ms <= SLOW_MS) return [good(NAME, `at most ${show(far.ms)} from this machine`)];
  const detail = `${show(far.ms)} to ${far.endpoint}, but ${show(near.ms)} to ${near.endpoint}, so they are far apart`;
  return [warning(NAME, detail, SLOW_FIX)];
}

/** The check for a new member on this machine. */
export function newMemberRoundTrip(fromHere: readonly RoundTrip[]): DoctorCheck {
  const [far] = fromHere.toSorted((a, b) => b.ms - a.ms);
  if (far === undefined) return notKnown(NAME, 'no endpoint accepted a connection in time');
  return far.ms > SLOW_MS
    ? warning(NAME, `${show(far.ms)} to ${far.endpoint}; at most 50 ms is advised`, SLOW_FIX)
    : good(NAME, `at most ${show(far.ms)} to the endpoints`);
}
