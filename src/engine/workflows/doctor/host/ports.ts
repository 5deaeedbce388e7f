import net from 'node:net';
import path from 'node:path';
import type { ConfiguredListener } from '../../../live/host-checks.ts';
import { type DoctorCheck, good, notKnown, warning, wrong } from '../../../model/doctor-check.ts';
import { listProcesses, readProcFile, tryListing, tryReadLink } from '../../../system/proc.ts';

/** Where a member listens. */
export interface MemberPort {
  /** An address or a name; `*` for every address. */
  readonly host: string;
  readonly port: number;
  readonly opensLater?: true;
}

export interface MemberPorts {
  readonly ports: readonly MemberPort[];
  /** Whether these are the product's default ports, because the settings name none. */
  readonly areAssumed: boolean;
}

export function memberPorts(listeners: readonly ConfiguredListener[], usualPorts: readonly number[]): MemberPorts {
  const configured = listeners.flatMap(({ address, ...rest }) => parsePort(address).map((at) => ({ ...at, ...rest })));
  if (configured.length > 0) return { ports: configured, areAssumed: false };
  return { ports: usualPorts.map((port) => ({ host: '*', port })), areAssumed: true };
}

/** Parses `https://10.0.0.11:2380` or `10.0.0.11:7001`. A Unix socket has no port. */
function parsePort(text: string): MemberPort[] {
  const [, host = '', port = ''] = /^(?:https?:\/\/)?(\[[^\]]*\]|[^/:]*):(\d+)\/?$/.exec(text.trim()) ?? [];
  const plain = host.replace(/^\[(.*)\]$/, '$1');
  return port === '' ? [] : [{ host: /^(?:|0\.0\.0\.0|::)$/.test(plain) ? '*' : plain, port: Number(port) }];
}

/** @param pid The member's server, if it is running. */
export function judgePorts(
  { ports, areAssumed }: MemberPorts,
  listeners: readonly Listener[] | null,
  pid: number | null,
): DoctorCheck {
  const name = 'ports';
  if (ports.length === 0) return notKnown(name, 'name its configuration with --from');
  if (listeners === null) return notKnown(name, 'this system does not list its listening sockets');
  const held = ports.map((wanted) => ({
    wanted,
    by: listeners.filter((listener) => listener.port === wanted.port && overlaps(listener.address, wanted.host)),
  }));
  const stranger = held.flatMap(({ by }) => by).find((listener) => listener.pid !== null && listener.pid !== pid);
  const open = held.flatMap(({ by }) => by);
  const taken = stranger ?? (pid === null ? open[0] : undefined);
  const list = [...new Set(ports.map(({ port }) => port))].join(', ');
  if (taken !== undefined) {
    const whose =
      taken.pid === null ? 'a process of another user' : `${taken.command ?? 'a process'} (pid ${taken.pid})`;
    const detail = `${taken.port} is taken by ${whose}`;
    return areAssumed
      ? warning(name, `${detail}, if the member has the usual ports`, 'Name its configuration with --from to be sure')
      : wrong(name, detail, 'Stop that process, or give the member another port');
  }
  if (pid === null) return good(name, `${list} free`);
  const silent = held.flatMap(({ wanted, by }) => (by.length === 0 && wanted.opensLater !== true ? wanted.port : []));
  const used = new Set(held.flatMap(({ wanted, by }) => (by.length > 0 ? wanted.port : [])));
  if (silent.length === 0) return good(name, `the server listens on ${[...used].join(', ')}`);
  return areAssumed
    ? notKnown(name, 'name its configuration with --from')
    : warning(name, `the server is running but does not listen on ${silent.join(', ')}`, 'See why in its log');
}

/** Whether two addresses conflict on the same port. A host name could resolve to any address. */
export function overlaps(address: string, host: string): boolean {
  return address === '*' || host === '*' || net.isIP(host) === 0 || address === host;
}

/** A listening TCP socket on this host. */
export interface Listener {
  /** `127.0.0.1`; `*` for every address. */
  readonly address: string;
  readonly port: number;
  /** Null if this user may not see which process owns the socket. */
  readonly pid: number | null;
  readonly command: string | null;
}

const LISTEN_STATE = '0A';

/**
 * Reads the listening TCP sockets from the kernel's list, without connecting to any. Returns null if the system has no
 * such list.
 * @param ports The ports to report, so that no more processes are searched than necessary.
 * @param of The process whose network namespace is meant, since a container has its own.
 * @see man 5 proc, /proc/net/tcp
 */
export function listenersOn(ports: ReadonlySet<number>, of: number | null = null, proc = '/proc'): Listener[] | null {
  const [four, six] = ['tcp', 'tcp6'].map((name) => readProcFile(proc, String(of ?? 'self'), 'net', name));
  if (four == null && six == null) return null;
  const sockets = parseListeners([four, six], ports);
  const holders = sockets.length === 0 ? new Map<string, number>() : findSocketOwners(sockets, proc);
  return sockets.map(({ address, port, inode }) => {
    const pid = holders.get(inode) ?? null;
    const command = pid === null ? null : (readProcFile(proc, String(pid), 'comm')?.trim() ?? null);
    return { address, port, pid, command };
  });
}

/** The sockets in /proc/net/tcp and tcp6 that listen on one of these ports. */
export function parseListeners(
  tables: readonly (string | null | undefined)[],
  ports: ReadonlySet<number>,
): { address: string; port: number; inode: string }[] {
  return tables.flatMap((text) =>
    (text ?? '').split('\n').flatMap((line) => {
      const [, local = '', , state, , , , , , inode = ''] = line.trim().split(/\s+/);
      const [address = '', port = ''] = local.split(':');
      const number = Number.parseInt(port, 16);
      return state === LISTEN_STATE && ports.has(number)
        ? [{ address: decodeAddress(address), port: number, inode }]
        : [];
    }),
  );
}

/** Maps the inode of each socket to the process that has it open, as far as this user may see. */
function findSocketOwners(sockets: readonly { inode: string }[], proc: string): Map<string, number> {
  const wanted = new Map(sockets.map(({ inode }) => [`socket:[${inode}]`, inode]));
  const found = new Map<string, number>();
  for (const pid of listProcesses(proc)) {
    const directory = path.join(proc, pid, 'fd');
    for (const name of tryListing(directory) ?? []) {
      const inode = wanted.get(tryReadLink(directory, name) ?? '');
      if (inode !== undefined) found.set(inode, Number(pid));
    }
    if (found.size === wanted.size) break;
  }
  return found;
}

/** Decodes groups of four bytes in the machine's byte order: `0100007F` is 127.0.0.1. */
function decodeAddress(hex: string): string {
  if (/^0+$/.test(hex)) return '*';
  const bytes = Buffer.from(hex, 'hex').swap32();
  const isMapped = bytes.length === 16 && bytes.subarray(0, 10).every((byte) => byte === 0) && bytes[10] === 0xff;
  if (bytes.length === 4 || isMapped) return bytes.subarray(-4).join('.');
  const words = Array.from({ length: 8 }, (_, at) => bytes.readUInt16BE(2 * at).toString(16));
  return new URL(`http://[${words.join(':')}]`).hostname.slice(1, -1);
}
