import { spawn } from 'node:child_process';
import net from 'node:net';
import os from 'node:os';
import { stoppableLookup } from '../../live/lookup.ts';
import { MACHINE_ABILITIES } from '../abilities.ts';
import { probePort } from '../../live/probes.ts';
import { splitAddress } from '../../system/route.ts';
import { type Host, HostError, type Reach } from '../host.ts';
import { LINE_RUNNER, runScript } from '../script.ts';
import { tether } from '../tether.ts';

const NAME = 'this machine';
const START_MS = 60_000;
const LOOKUP_MS = 30_000;
/** The time in which the proxy of a published port closes a connection that the container has refused. */
const PROXY_MS = 100;

/** The machine of the operator, whose scripts run as the operator and never as root. */
export const THIS_MACHINE: Host = {
  abilities: MACHINE_ABILITIES,
  name: NAME,
  target: '',
  async run(script, args = [], options = {}) {
    const start = () => tether(spawn('/bin/sh', ['-c', `exec ${LINE_RUNNER}`], { detached: true }));
    const end = await runScript(NAME, start, { ...options, script, args, startMs: START_MS });
    if ('code' in end) return end;
    throw new HostError(NAME, 'dropped', `a shell on ${NAME} ended early`, 'Run the same command again');
  },
  forward: (address) => Promise.resolve(address),
  reach: (address, timeoutMs) => probePort(address, AbortSignal.timeout(Math.ceil(timeoutMs))),
  close: () => Promise.resolve(),
};

export function localAddresses(): string[] {
  return Object.values(os.networkInterfaces()).flatMap((list = []) => list.map(({ address }) => address));
}

/** Resolves names as this machine does, which may have no getent. */
export async function resolveHere(names: readonly string[]): Promise<Record<string, string[]>> {
  const lookup = stoppableLookup(AbortSignal.timeout(LOOKUP_MS));
  const resolve = (name: string): Promise<string[]> =>
    net.isIP(name) === 0
      ? new Promise((done) =>
          lookup(name, { all: true }, (_error, found) =>
            done(Array.isArray(found) ? [...new Set(found.map(({ address }) => address))] : []),
          ),
        )
      : Promise.resolve([name]);
  return Object.fromEntries(await Promise.all(names.map(async (name) => [name, await resolve(name)] as const)));
}

/** A published port accepts every connection, and closes it at once if nothing listens in the container. */
export function reachPublished(address: string, timeoutMs: number): Promise<Reach> {
  return new Promise((resolve) => {
    const socket = net.connect(splitAddress(address));
    const end = (reach: Reach): void => {
      socket.destroy();
      resolve(reach);
    };
    socket.setTimeout(timeoutMs, () => end(socket.connecting ? 'silent' : 'open'));
    socket.once('connect', () => socket.setTimeout(PROXY_MS).resume());
    socket.on('error', () => end('closed')).once('end', () => end('closed'));
  });
}
