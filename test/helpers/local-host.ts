import { spawn } from 'node:child_process';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { type Host, HostError, type Reach } from '../../src/engine/sites/host.ts';
import { MACHINE_ABILITIES } from '../../src/engine/sites/abilities.ts';
import { LINE_RUNNER, runScript } from '../../src/engine/sites/script.ts';

let scratch: string | undefined;

function scratchPath(name: string, purpose: string): string {
  if (scratch === undefined) {
    const made = (scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'local-host-')));
    process.once('exit', () => fs.rmSync(made, { recursive: true, force: true }));
  }
  return path.join(scratch, name, purpose);
}

/**
 * A stand-in for a host: its scripts run in the `sh` of this machine, as this user, without ssh or sudo. Stand-ins of
 * one name share their lock and state. `close` kills the scripts that still run, as if their connection had been cut.
 * @param env Added to the environment of the scripts, such as a `PATH` with stand-ins for programs.
 */
export function localHost(name = 'local', env: Readonly<Record<string, string>> = {}): Host {
  const running = new Set<number>();
  let guard: string | null = null;
  const start = () => {
    const child = spawn('/bin/sh', ['-c', `exec ${LINE_RUNNER}`], {
      env: {
        ...process.env,
        RAFT_INSPECTOR_LOCK_DIR: scratchPath(name, 'lock'),
        RAFT_INSPECTOR_STATE: scratchPath(name, 'state'),
        ...env,
      },
      detached: true,
    });
    const { pid } = child;
    if (pid !== undefined) running.add(pid);
    return child.once('exit', () => running.delete(pid ?? 0));
  };
  return {
    name,
    target: name,
    abilities: MACHINE_ABILITIES,
    async run(script, args = [], options = {}) {
      const end = await runScript(name, start, { ...options, script, args, usesSudo: false, guard, startMs: 60_000 });
      if ('code' in end) return end;
      throw new HostError(name, 'dropped', `the connection to ${name} was lost`, 'Run the same command again');
    },
    forward: (address) => Promise.resolve(address),
    reach: (address, timeoutMs) =>
      new Promise((resolve) => {
        const at = address.lastIndexOf(':');
        const socket = net.connect(Number(address.slice(at + 1)), address.slice(0, at).replace(/[[\]]/g, ''));
        const end = (reach: Reach): void => {
          socket.destroy();
          resolve(reach);
        };
        socket.setTimeout(timeoutMs, () => end('silent')).once('connect', () => end('open'));
        socket.once('error', (error: NodeJS.ErrnoException) =>
          end(error.code === 'ECONNREFUSED' ? 'closed' : 'silent'),
        );
      }),
    guard: (script) => void (guard = script),
    close() {
      for (const pid of running) process.kill(-pid, 'SIGKILL');
      running.clear();
      return Promise.resolve();
    },
  };
}
