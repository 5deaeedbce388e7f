import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { InspectorError } from '../../errors.ts';
import type { DrillDriver, DrillMember } from '../../live/servers/driver.ts';
import { consulGet, findConsul, readRaftStatus, startConsul } from './consul-server.ts';

const STATUS_MS = 1000;
const HASH_MS = 10_000;

interface Pair {
  readonly Key: string;
  readonly Value: string | null;
  readonly CreateIndex: number;
  readonly ModifyIndex: number;
}

export async function openDrill(): Promise<DrillDriver | null> {
  const found = await findConsul();
  if (found === null) return null;
  return {
    software: `Consul ${found.version}`,
    firstLeaderMs: 60_000,
    whyNoGrowth: null,
    // Consul recommends 1 for production. With its default of 5, it waits five times as long for a leader.
    timingFlags: {
      fast: ['-hcl', 'performance { raft_multiplier = 1 }'],
      calm: ['-hcl', 'performance { raft_multiplier = 5 }'],
    },
    bootstrapFlags: (member, all) => [
      '-bootstrap-expect',
      String(all.length),
      ...(member === all[0] ? [] : joinFlags(all.slice(0, 1))),
    ],
    // The plan's settings name hosts, but the servers of a drill differ only in their ports.
    joinFlags,
    commandLine: (name) => `consul agent -server -node ${name} -data-dir ${name}`,
    start: (member, extra, awaitLeader) => startConsul({ ...member, ...found, extra, awaitLeader }),
    peerAddress,
    // Each server chooses its id when it first starts.
    readPlanName: ({ dataDir }) => fs.readFileSync(path.join(dataDir, 'node-id'), 'utf8').trim(),

    async status(endpoint, member) {
      try {
        return { self: peerAddress(member), ...(await readRaftStatus(endpoint, STATUS_MS)) };
      } catch (error) {
        if (error instanceof InspectorError) return null;
        throw error;
      }
    },

    async listKeys(endpoint, prefix, timeoutMs) {
      const pairs = await readPairs(endpoint, prefix, 'consistent', timeoutMs);
      const keys = pairs
        .sort((a, b) => a.ModifyIndex - b.ModifyIndex)
        .map(({ Key, CreateIndex, ModifyIndex }) => ({ key: Key, writes: CreateIndex === ModifyIndex ? 1 : 2 }));
      return { keys, revision: pairs.at(-1)?.ModifyIndex ?? 0 };
    },

    async hashKeys(endpoint, prefix) {
      const pairs = await readPairs(endpoint, prefix, 'stale', HASH_MS);
      const all = pairs.map(({ Key, Value, ModifyIndex }) => [Key, Value, ModifyIndex]);
      const hash = createHash('sha256').update(JSON.stringify(all)).digest('hex').slice(0, 12);
      return { hash, at: `of ${pairs.length} keys` };
    },

    close: () => undefined,
  };
}

function peerAddress({ ports }: DrillMember): string {
  return `127.0.0.1:${ports.peer}`;
}

function joinFlags(others: readonly DrillMember[]): string[] {
  return others.flatMap(({ ports }) => ['-retry-join', `127.0.0.1:${ports.gossip}`, '-retry-interval', '1s']);
}

async function readPairs(url: string, prefix: string, mode: 'consistent' | 'stale', timeoutMs: number) {
  return (await consulGet<Pair[]>(url, `/v1/kv/${prefix}?recurse&${mode}`, timeoutMs)) ?? [];
}
