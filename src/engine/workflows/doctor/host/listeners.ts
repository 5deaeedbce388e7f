import fs from 'node:fs';
import path from 'node:path';
import { textIn } from './proc.ts';

/** A socket of this host that takes connections. */
export interface Listener {
  /** `127.0.0.1`; `*` for every address. */
  readonly address: string;
  readonly port: number;
  /** Null where this user may not see whose it is. */
  readonly pid: number | null;
  readonly command: string | null;
}

const LISTENS = '0A';

/**
 * The TCP sockets that listen, from the kernel's list: nothing is connected to, and none is opened. Null where there is
 * no such list.
 * @param ports Only these, so that no more processes are looked through than needed.
 * @param of A process whose network is meant: that of a container is its own.
 * @see man 5 proc, /proc/net/tcp
 */
export function listenersOn(ports: ReadonlySet<number>, of: number | null = null, proc = '/proc'): Listener[] | null {
  const [four, six] = ['tcp', 'tcp6'].map((name) => textIn(proc, String(of ?? 'self'), 'net', name));
  if (four == null && six == null) return null;
  const sockets = [four, six].flatMap((text) =>
    (text ?? '').split('\n').flatMap((line) => {
      const [, local = '', , state, , , , , , inode = ''] = line.trim().split(/\s+/);
      const [address = '', port = ''] = local.split(':');
      const number = Number.parseInt(port, 16);
      return state === LISTENS && ports.has(number) ? [{ address: addressOf(address), port: number, inode }] : [];
    }),
  );
  const holders = sockets.length === 0 ? new Map<string, number>() : holdersOf(sockets, proc);
  return sockets.map(({ address, port, inode }) => {
    const pid = holders.get(inode) ?? null;
    const command = pid === null ? null : (textIn(proc, String(pid), 'comm')?.trim() ?? null);
    return { address, port, pid, command };
  });
}

/** The process that has each socket open, as far as this user may see. */
function holdersOf(sockets: readonly { inode: string }[], proc: string): Map<string, number> {
  const wanted = new Map(sockets.map(({ inode }) => [`socket:[${inode}]`, inode]));
  const found = new Map<string, number>();
  for (const pid of namesIn(proc).filter((name) => /^\d+$/.test(name))) {
    const directory = path.join(proc, pid, 'fd');
    for (const name of namesIn(directory)) {
      const inode = wanted.get(linkIn(path.join(directory, name)));
      if (inode !== undefined) found.set(inode, Number(pid));
    }
    if (found.size === wanted.size) break;
  }
  return found;
}

/** Groups of four bytes, each in the order of this machine: `0100007F` is 127.0.0.1. */
function addressOf(hex: string): string {
  if (/^0+$/.test(hex)) return '*';
  const bytes = (hex.match(/.{8}/g) ?? []).flatMap((group) =>
    (group.match(/../g) ?? []).map((byte) => Number.parseInt(byte, 16)).toReversed(),
  );
  const isMapped = bytes.length === 16 && bytes.slice(0, 10).every((byte) => byte === 0) && bytes[10] === 0xff;
  if (bytes.length === 4 || isMapped) return bytes.slice(-4).join('.');
  const words = Array.from({ length: 8 }, (_, at) =>
    ((bytes[2 * at] ?? 0) * 256 + (bytes[2 * at + 1] ?? 0)).toString(16),
  );
  return new URL(`http://[${words.join(':')}]`).hostname.slice(1, -1);
}

function namesIn(directory: string): string[] {
  try {
    return fs.readdirSync(directory);
  } catch {
    return [];
  }
}

function linkIn(file: string): string {
  try {
    return fs.readlinkSync(file);
  } catch {
    return '';
  }
}
