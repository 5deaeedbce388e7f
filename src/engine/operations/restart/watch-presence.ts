import net from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { InspectorError } from '../../errors.ts';
import { resultOrError } from '../../live/failures.ts';
import type { Service } from '../../sites/services/service.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import type { LiveMember, MemberList } from '../../live/member-list.ts';

/** Whether a member's process was replaced. `unknown` means that there is no evidence either way. */
export type ProcessSign = 'restarted' | 'same' | 'unknown';

/** Watches the process of a member. Only the process itself counts: its uptime, or a refused connection. */
export interface Presence {
  /** The process that is watched, as its host names it. Absent if it is watched from outside. */
  readonly process?: string;
  readonly sign: () => Promise<ProcessSign>;
  /** Whether a process is running again. Nomad reports a stopped server as healthy for a while. */
  readonly isBack: () => Promise<boolean>;
  readonly close: () => void;
}

/** A moment before the watch began. A restart counts from then on. */
export interface EarlierMoment {
  readonly agoMs: number;
  /** The member had been running for at least this long by then. */
  readonly uptimeMs: number;
  /** Its process at that moment, if a host has named it. */
  readonly process?: string | undefined;
}

export interface WatchedCluster {
  readonly cluster: Pick<LiveCluster, 'uptimeMs'>;
  readonly list: Pick<MemberList, 'members'>;
  /** As the operator named them. */
  readonly endpoints: readonly string[];
}

interface Address {
  readonly host: string;
  readonly port: number;
}

const CONNECT_MS = 2000;
const ASK_MS = 5000;
/** etcd reports times in whole seconds. */
const ROUNDING_MS = 2000;
/** A proxy without a server behind it closes a connection at once. A server waits some seconds for the first bytes. */
const AT_ONCE_MS = 200;
const KEEP_ALIVE_MS = 1000;

export async function watchPresence(
  { cluster, list, endpoints }: WatchedCluster,
  member: LiveMember,
  earlier: EarlierMoment | null = null,
): Promise<Presence> {
  const readUptime = async (): Promise<number | null> =>
    (await cluster.uptimeMs?.(member, { timeoutMs: ASK_MS })) ?? null;
  const uptimeMs = await readUptime();
  if (uptimeMs !== null) return watchUptime(readUptime, earlier ?? { agoMs: 0, uptimeMs });
  return watchConnections(addressesToWatch(member, list, endpoints), earlier !== null);
}

/**
 * Watches a process through its host. Returns null if the host does not show it.
 * @param reconnect Is called after the host has failed, which it does during a reboot.
 */
export async function watchOnHost(
  service: Pick<Service, 'identify'>,
  earlier: EarlierMoment | null,
  reconnect: () => Promise<void>,
): Promise<Presence | null> {
  const identify = async (): Promise<string | null | undefined> => {
    const found = await resultOrError(service.identify?.() ?? Promise.resolve(undefined));
    return found instanceof InspectorError ? reconnect().then(() => undefined) : found;
  };
  const process = earlier === null ? await identify() : earlier.process;
  if (process == null) return null;
  return {
    process,
    async sign() {
      const now = await identify();
      return now === undefined ? 'unknown' : now === process ? 'same' : 'restarted';
    },
    isBack: async () => (await identify()) !== null,
    close: () => undefined,
  };
}

/** A process that has kept running is older by the time that has passed. A new one is younger than that time. */
function watchUptime(readUptime: () => Promise<number | null>, before: EarlierMoment): Presence {
  const since = performance.now() - before.agoMs;
  return {
    sign: async () => {
      const passedMs = performance.now() - since;
      const uptimeMs = await readUptime();
      if (uptimeMs === null) return 'unknown';
      const isYounger = uptimeMs < passedMs + before.uptimeMs / 2 || uptimeMs < before.uptimeMs - ROUNDING_MS;
      return isYounger ? 'restarted' : 'same';
    },
    isBack: async () => (await readUptime()) !== null,
    close: () => undefined,
  };
}

/**
 * Holds a silent connection to each address, and connects again as soon as it is closed. Servers close idle connections
 * by themselves, so that proves nothing; a refused connection does.
 * @param isLate The restart may have happened before the watching began.
 */
async function watchConnections(addresses: readonly Address[], isLate: boolean): Promise<Presence> {
  const first = await Promise.all(addresses.map(async (address) => ({ address, socket: await connect(address) })));
  const watched = first.flatMap(({ address, socket }) => (socket instanceof net.Socket ? [{ address, socket }] : []));
  let sign: ProcessSign = watched.length === 0 || isLate ? 'unknown' : 'same';
  const over = new AbortController();
  const hold = async (address: Address, opened: net.Socket): Promise<void> => {
    let briefInARow = 0;
    for (let socket: Connected = opened; socket !== 'refused'; socket = await connect(address)) {
      const heldAt = performance.now();
      if (socket !== 'failed') await untilClosed(socket, over.signal);
      const isBrief = socket === 'failed' || performance.now() - heldAt < AT_ONCE_MS;
      briefInARow = isBrief ? briefInARow + 1 : 0;
      if (sign === 'same' && (socket === 'failed' || briefInARow > 1)) sign = 'unknown';
      // A dying process also drops a few connections at once, and its successor may listen a tenth of a second later.
      // The pause therefore grows slowly, so that the refusal in between is not missed.
      if (briefInARow > 1) await pause(Math.min(briefInARow, AT_ONCE_MS));
      if (over.signal.aborted) return;
    }
    sign = 'restarted';
  };
  for (const { address, socket } of watched) void hold(address, socket);
  return {
    sign: () => Promise.resolve(sign),
    isBack: async () => {
      const sockets = await Promise.all(watched.map(({ address }) => connect(address)));
      const open = sockets.filter((socket) => socket instanceof net.Socket);
      for (const socket of open) socket.destroy();
      return open.length === watched.length;
    },
    close: () => over.abort(),
  };
}

/**
 * Returns one client address (or else the peer address), and the named endpoints on a host that only this member uses.
 */
export function addressesToWatch(
  member: LiveMember,
  { members }: WatchedCluster['list'],
  endpoints: readonly string[],
): Address[] {
  const peerHosts = ({ addresses }: LiveMember): string[] => addresses.flatMap(parseAddress).map(({ host }) => host);
  const others = members.filter(({ id }) => id !== member.id);
  const isOwnHost = ({ host }: Address): boolean =>
    peerHosts(member).includes(host) && !others.flatMap(peerHosts).includes(host);
  const ownUrl = member.clientUrls?.find((url) => !others.some(({ clientUrls = [] }) => clientUrls.includes(url)));
  const all = [
    ...parseAddress(ownUrl ?? member.addresses[0] ?? ''),
    ...endpoints.flatMap(parseAddress).filter(isOwnHost),
  ];
  return [...new Map(all.map((address) => [`${address.host} ${address.port}`, address])).values()];
}

function parseAddress(text: string): Address[] {
  const [, host = '', port = '0'] = /^(?:\w+:\/\/)?(.+):(\d+)\/?$/.exec(text) ?? [];
  return Number(port) > 0 && Number(port) <= 65_535
    ? [{ host: host.replaceAll(/[[\]]/g, ''), port: Number(port) }]
    : [];
}

/** `failed`: a timeout or a routing error, which says nothing about the process. */
type Connected = net.Socket | 'refused' | 'failed';

function connect(address: Address): Promise<Connected> {
  return new Promise((resolve) => {
    const socket = net.connect({ ...address, timeout: CONNECT_MS });
    socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED' ? 'refused' : 'failed'));
    socket.once('timeout', () => {
      socket.destroy();
      resolve('failed');
    });
    socket.once('connect', () => resolve(socket.setTimeout(0).setKeepAlive(true, KEEP_ALIVE_MS).resume()));
  });
}

function untilClosed(socket: net.Socket, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      signal.removeEventListener('abort', end);
      socket.destroy();
      resolve();
    };
    if (socket.closed || signal.aborted) return end();
    socket.once('close', end);
    signal.addEventListener('abort', end);
  });
}
