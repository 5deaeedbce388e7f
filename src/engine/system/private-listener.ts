// The one kind of port that this tool opens towards a server. Every user of a machine can connect to its loopback, so each
// connection has to be traced to this user before a byte of it is read.
import diagnostics from 'node:diagnostics_channel';
import { once } from 'node:events';
import fs from 'node:fs/promises';
import net from 'node:net';
import os from 'node:os';
import { run } from './process.ts';

const LOOPBACK = '127.0.0.1';
const CONNECT_MS = 1000;
const LSOF_MS = 20_000;
/** A row can be skipped when the table changes while it is read. */
const TABLES = ['/proc/net/tcp', '/proc/net/tcp6', '/proc/net/tcp', '/proc/net/tcp6'];

/** The two ports of a connection from 127.0.0.1 to 127.0.0.1. */
export interface Ends {
  readonly client: number;
  readonly listener: number;
}

export interface PrivateListener {
  /** `127.0.0.1:port`. */
  readonly address: string;
  close(): void;
}

export interface ListenOptions {
  /** By default the system chooses one. */
  readonly port?: number;
  readonly allowHalfOpen?: boolean;
  /** Set if `accept` demands a key of every client, so that the owner need not be known. */
  readonly demandsKey?: boolean;
  readonly onRefused?: () => void;
}

/** The open client sockets of this process, which are recognised on any system and without a search. */
const ownSockets = new Set<net.Socket>();

/** Node announces the sockets of `net.connect`. Those that `tls.connect` opens have to be passed to this function. */
export function noteOwnSocket(socket: net.Socket): void {
  if (ownSockets.has(socket) || socket.destroyed) return;
  ownSockets.add(socket.once('close', () => ownSockets.delete(socket)));
}

diagnostics.subscribe('net.client.socket', (message) => noteOwnSocket((message as { socket: net.Socket }).socket));

/**
 * Listens on the loopback, and closes every connection that is not proven to come from this user or from root. Neither
 * the port nor its connections keep the process alive.
 * @param accept Gets a paused socket.
 */
export async function listenPrivately(
  accept: (socket: net.Socket) => void,
  { port = 0, allowHalfOpen = false, demandsKey = false, onRefused }: ListenOptions = {},
): Promise<PrivateListener> {
  const server = net.createServer({ pauseOnConnect: true, noDelay: true, allowHalfOpen }, (socket) => {
    socket.on('error', () => undefined).unref();
    void (demandsKey ? Promise.resolve(true) : isOwnConnection(socket)).then((isOwn) => {
      if (isOwn && server.listening) return accept(socket);
      socket.destroy();
      if (!isOwn) onRefused?.();
    });
  });
  await once(server.listen(port, LOOPBACK), 'listening');
  const address = `${LOOPBACK}:${(server.unref().address() as net.AddressInfo).port}`;
  return { address, close: () => void server.close() };
}

/** Whether other programs of this user can be admitted. If not, a private listener serves only this process. */
export async function canTellOwners(): Promise<boolean> {
  const server = net.createServer((socket) => socket.on('error', () => undefined).resume());
  await once(server.listen(0, LOOPBACK), 'listening');
  const listener = (server.address() as net.AddressInfo).port;
  const socket = net.connect(listener, LOOPBACK);
  try {
    await once(socket, 'connect');
    return await belongsToUser({ client: socket.localPort ?? 0, listener });
  } finally {
    socket.destroy();
    server.close();
  }
}

async function isOwnConnection({ remoteAddress, remotePort = 0, localPort = 0 }: net.Socket): Promise<boolean> {
  // At another address of the loopback, a stranger could use the same port as a client of ours.
  if (remoteAddress !== LOOPBACK) return false;
  for (const own of ownSockets) if (own.localPort === remotePort && (await leadsTo(own, localPort))) return true;
  return belongsToUser({ client: remotePort, listener: localPort });
}

/** Node shows the other end only once it has seen the connection succeed, which can be after the listener has. */
async function leadsTo(own: net.Socket, listener: number): Promise<boolean> {
  if (own.connecting) await once(own, 'connect', { signal: AbortSignal.timeout(CONNECT_MS) }).catch(() => undefined);
  return own.localAddress === LOOPBACK && own.remotePort === listener && own.remoteAddress === LOOPBACK;
}

async function belongsToUser(ends: Ends): Promise<boolean> {
  const users = [0, process.geteuid?.() ?? 0];
  let hasTables = false;
  for (const table of TABLES) {
    const text = await fs.readFile(table, 'latin1').catch(() => null);
    hasTables ||= text !== null;
    const owner = findOwnerInTable(text ?? '', ends);
    if (owner !== null) return users.includes(owner);
  }
  return !hasTables && isHeldByUsers(users, ends);
}

/** Reads a table of Linux. A socket that its program has closed has no inode, and is listed as root's. */
export function findOwnerInTable(table: string, { client, listener }: Ends): number | null {
  const [address, mapped] = os.endianness() === 'LE' ? ['0100007F', 'FFFF0000'] : ['7F000001', '0000FFFF'];
  const hex = (port: number): string => `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const isAt = (end: string | undefined, port: number): boolean =>
    end === `${address}${hex(port)}` || end === `${'0'.repeat(16)}${mapped}${address}${hex(port)}`;
  const row = table
    .split('\n')
    .filter((line) => line.includes(hex(client)))
    .map((line) => line.trim().split(/\s+/))
    .find((fields) => isAt(fields[1], client) && isAt(fields[2], listener) && Number(fields[9]) > 0);
  return row === undefined ? null : Number(row[7]);
}

/** Asks lsof, which is part of macOS, whether a process of these users holds the client's end. */
export async function isHeldByUsers(users: readonly number[], { client, listener }: Ends): Promise<boolean> {
  const program = process.platform === 'darwin' ? '/usr/sbin/lsof' : 'lsof';
  const words = ['-nPw', '-a', '-u', [...new Set(users)].join(','), `-iTCP:${client}`, '-Fn'];
  const { stdout } = await run(program, words, { timeoutMs: LSOF_MS });
  const names = stdout.replaceAll(/\[::(?:ffff:)?([\d.]+)\]/g, '$1').split('\n');
  return names.includes(`n${LOOPBACK}:${client}->${LOOPBACK}:${listener}`);
}
