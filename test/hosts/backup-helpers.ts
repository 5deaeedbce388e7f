import fs from 'node:fs';
import path from 'node:path';
import { type Bed, LAPTOP, type Running } from './bed/bed.ts';
import { CLIENT_TLS } from './bed/system.ts';

export const METRICS = '127.0.0.1:9479';

export interface Writing {
  readonly prefix?: string;
  readonly clients?: number;
  readonly perSecond?: number;
  readonly valueBytes?: number;
  readonly count?: number;
  /** After this many keys, it writes the same ones again. */
  readonly keys?: number;
  readonly seconds?: number;
  readonly timeoutMs?: number;
  readonly endpoints?: readonly string[];
}

export function startClient(bed: Bed, action: 'write' | 'list', writing: Writing = {}, machine = LAPTOP): Running {
  const [ca, cert, key] = Object.values(CLIENT_TLS).map((file) => fs.readFileSync(bed.laptopPath(file), 'utf8'));
  const endpoints = bed.members.map((n) => bed.endpoint(n));
  const settings = {
    product: bed.installer.name,
    endpoints,
    tls: { ca, cert, key },
    token: bed.secret('token'),
    ...writing,
  };
  const input = fs.readFileSync(path.join(import.meta.dirname, 'writer.mjs'), 'utf8');
  return bed.spawn(machine, 'root', ['node', '--input-type=module', '-', action, JSON.stringify(settings)], { input });
}

/** The keys that a writing client has had acknowledged so far. */
export function readLedger({ stdout }: Pick<Running, 'stdout'>): { key: string; atMs: number }[] {
  return Array.from(stdout.matchAll(/^(\S+) (\d+)\n/gm), ([, key, atMs]) => ({ key: key!, atMs: Number(atMs) }));
}

export function readEvents({ stdout }: Running): any[] {
  return stdout
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as unknown);
}

export async function readCompleteMs(bed: Bed, machine = LAPTOP): Promise<number> {
  const text = await bed.root(machine, 'curl -sf -m 20 "$1"', `http://${METRICS}/metrics`);
  return Number(/^raft_backup_complete_timestamp_seconds\S* (\S+)$/m.exec(text)![1]) * 1000;
}
