import fs from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { InspectorError } from '../../errors.ts';
import type { DrillDriver, DrillStart } from '../../live/servers/driver.ts';
import { tryParseJson } from '../../model/is-record.ts';
import { HttpClient } from '../../system/http.ts';
import { waitUntil } from '../../system/wait.ts';
import { gossipFlags, hashPairs, type Pair, peerAddress, RAFT_MULTIPLIER, toKeyListing } from './drill-kit.ts';
import { NomadVariables } from './live/drill-keys.ts';
import { findNomad, startNomad } from './nomad-server.ts';

const STATUS_MS = 1000;
const CALL_MS = 10_000;
const READY_MS = 60_000;
const TRIAL_KEY = Buffer.from('ready');

const count = z.string().transform(Number);
const AGENT = z.object({
  stats: z.object({
    nomad: z.object({ leader_addr: z.string() }),
    raft: z.object({
      state: z
        .string()
        .toLowerCase()
        .pipe(z.enum(['leader', 'candidate', 'follower'])),
      term: count,
      commit_index: count,
      applied_index: count,
    }),
  }),
});

export async function openDrill(): Promise<DrillDriver | null> {
  const found = await findNomad();
  if (found === null) return null;
  const { binary, version } = found;
  const client = new HttpClient();
  const readPairs = async (
    endpoints: readonly string[],
    ...list: Parameters<NomadVariables['list']>
  ): Promise<Pair[]> =>
    (await new NomadVariables(client, endpoints).list(...list)).map(({ Path, ...indexes }) => ({
      Key: Path,
      ...indexes,
    }));
  return {
    software: `Nomad ${version}`,
    firstLeaderMs: READY_MS,
    whyNoGrowth: null,
    token: () => null,
    commandLine: (member, how) => ['nomad', 'agent', '-config', `${member.name}.hcl`, ...gossipFlags(member, how)],
    start: (member, how) =>
      startNomad({
        ...member,
        binary,
        extra: gossipFlags(member, how),
        serverSettings: serverSettings(how),
        awaitLeader: how.kind !== 'bootstrap',
      }),

    // Variables are encrypted with a key that the first leader makes some time after its election.
    async prepareKeys(endpoints) {
      const variables = new NomadVariables(client, endpoints);
      const write = (): Promise<unknown> => variables.put(TRIAL_KEY, TRIAL_KEY, { timeoutMs: CALL_MS });
      const retryOn = (error: unknown): boolean => error instanceof InspectorError;
      await waitUntil(write, { timeoutMs: READY_MS, intervalMs: 250, retryOn });
    },

    openKeys: null,
    clientKey: (key) => key,
    restoresBy: 'id',
    peerAddress,
    // Each server chooses its id when it first starts.
    readPlanName: ({ dataDir }) => fs.readFileSync(path.join(dataDir, 'server', 'node-id'), 'utf8').trim(),

    async status(endpoint, member) {
      const answer = await client.ask(`${endpoint}/v1/agent/self`, { timeoutMs: STATUS_MS }).catch(() => null);
      const stats = AGENT.safeParse(tryParseJson(answer?.body ?? '')).data?.stats;
      if (stats === undefined) return null;
      const { state: role, term, commit_index: commitIndex, applied_index: appliedIndex } = stats.raft;
      return { self: peerAddress(member), leader: stats.nomad.leader_addr, role, term, commitIndex, appliedIndex };
    },

    listKeys: async (endpoints, prefix, timeoutMs) =>
      toKeyListing(await readPairs(endpoints, prefix, 'consistent', timeoutMs)),
    hashKeys: async (endpoint, prefix) => hashPairs(await readPairs([endpoint], prefix, 'stale', CALL_MS)),
    close: () => undefined,
  };
}

function serverSettings({ timing }: DrillStart): string[] {
  // The drill has no jobs to schedule.
  return [`raft_multiplier = ${RAFT_MULTIPLIER[timing]}`, 'num_schedulers = 1'];
}
