import fs from 'node:fs';
import path from 'node:path';
import { unlessFailed } from '../../live/failures.ts';
import type { DrillDriver, DrillMember, DrillStart } from '../../live/servers/driver.ts';
import { consulGet, findConsul, readRaftStatus, startConsul } from './consul-server.ts';
import { gossipFlags, hashPairs, type Pair, peerAddress, RAFT_MULTIPLIER, toKeyListing } from './drill-kit.ts';

const STATUS_MS = 1000;
const HASH_MS = 10_000;

export async function openDrill(): Promise<DrillDriver | null> {
  const found = await findConsul();
  if (found === null) return null;
  return {
    software: `Consul ${found.version}`,
    firstLeaderMs: 60_000,
    whyNoGrowth: null,
    token: () => null,
    commandLine: (member, how) => [
      ...['consul', 'agent', '-server', '-node', member.name, '-data-dir', member.name],
      ...startFlags(member, how),
    ],
    start: (member, how) =>
      startConsul({ ...member, ...found, extra: startFlags(member, how), awaitLeader: how.kind !== 'bootstrap' }),
    prepareKeys: () => Promise.resolve(),
    openKeys: null,
    clientKey: (key) => key,
    restoresBy: 'id',
    peerAddress,
    // Each server chooses its id when it first starts.
    readPlanName: ({ dataDir }) => fs.readFileSync(path.join(dataDir, 'node-id'), 'utf8').trim(),

    async status(endpoint, member) {
      const status = await unlessFailed(readRaftStatus(endpoint, STATUS_MS));
      return status && { self: peerAddress(member), ...status };
    },

    async listKeys([endpoint = ''], prefix, timeoutMs) {
      return toKeyListing(await readPairs(endpoint, prefix, 'consistent', timeoutMs));
    },

    hashKeys: async (endpoint, prefix) => hashPairs(await readPairs(endpoint, prefix, 'stale', HASH_MS)),
    close: () => undefined,
  };
}

function startFlags(member: DrillMember, how: DrillStart): string[] {
  return [...gossipFlags(member, how), '-hcl', `performance { raft_multiplier = ${RAFT_MULTIPLIER[how.timing]} }`];
}

async function readPairs(url: string, prefix: string, mode: 'consistent' | 'stale', timeoutMs: number) {
  return (await consulGet<Pair[]>(url, `/v1/kv/${prefix}?recurse&${mode}`, timeoutMs)) ?? [];
}
