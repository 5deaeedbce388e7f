// No simulated command may open a connection or start a program. One that tries ends the simulation.
import realNet from 'node:net';
import { stage } from '../current.ts';

function barred(name: string): () => never {
  return () => {
    const error = new Error(`the simulator has no stand-in for the caller of ${name}`);
    stage().abort(error);
    throw error;
  };
}

/** Returns a module that has only these members. */
export function only<T extends object>(name: string, members: T): T {
  return new Proxy(members, { get: (_, key) => members[key as keyof T] ?? barred(`${name}.${String(key)}`) });
}

const { isIP, isIPv4, isIPv6, SocketAddress, BlockList } = realNet;

export const net = only('net', { isIP, isIPv4, isIPv6, SocketAddress, BlockList });
export const nothing = only('tls, http or dns', {});
export const [spawn, spawnSync, execFile] = ['spawn', 'spawnSync', 'execFile'].map(barred);
