import { z } from 'zod';
import type { Connection } from '../../../live/connection.ts';
import { type EndpointFacts, mismatchState, NO_LEADER } from '../../../live/endpoint-state.ts';
import { stoppableLookup } from '../../../live/lookup.ts';
import { type HttpAnswer, NoAnswerError } from '../../../system/http.ts';
import {
  APIS,
  CONFIGURATION,
  type HashicorpKind,
  HEALTH,
  openApi,
  parseAnswer,
  parseAs,
  raftAddressOf,
} from './api.ts';
import { isLeaderless } from './failures.ts';
import { hasLostMajority } from './lost-majority.ts';
import { isOpenBao } from './openbao.ts';

/** Returns null if no answer came. */
export type Get = (path: string) => Promise<HttpAnswer | null>;
type Learn = (facts: EndpointFacts) => void;

export async function askHashicorpEndpoint(
  kind: HashicorpKind,
  connection: Connection,
  timeoutMs: number,
  learn: Learn,
): Promise<void> {
  const signal = AbortSignal.timeout(Math.ceil(timeoutMs));
  const endsAt = performance.now() + timeoutMs;
  const { client, urls } = openApi(kind, connection, stoppableLookup(signal));
  const get = (path: string, headers = {}): ReturnType<Get> =>
    client
      .ask(`${urls[0] ?? ''}${path}`, { timeoutMs: endsAt - performance.now(), headers })
      .catch((error: unknown) => {
        if (!(error instanceof NoAnswerError)) throw error;
        if (error.isMismatch) learn(mismatchState(error.message, error.flaw));
        else if (!error.wasConnected && !error.isTimeout) learn({ problem: error.message });
        return null;
      });
  const getAnonymously: Get = (path) => get(path, { [APIS[kind].tokenHeader]: '' });
  await (kind === 'vault' ? askVault(get, learn, getAnonymously) : askAgent(kind, get, learn));
}

function unexpected(kind: HashicorpKind, { status, body }: HttpAnswer): EndpointFacts {
  if (status === 401 || status === 403) return { state: 'denied', problem: 'it does not accept the token' };
  if (status === 429) return { state: 'denied', problem: 'it is rejecting requests because of a rate limit' };
  if (/HTTP request to an HTTPS server/.test(body))
    return { state: 'denied', problem: 'it speaks TLS: write https://' };
  return { state: 'denied', problem: `it does not answer like ${APIS[kind].title} (HTTP ${status})` };
}

const text = z.string().optional();
const count = z.coerce.number().optional().catch(undefined);

/** What a Consul or Nomad agent says about itself. An agent that is not a server has no Raft statistics. */
const SELF = z.object({
  member: z.object({
    name: text,
    addr: text,
    tags: z.object({ id: text, dc: text, region: text, build: text, port: count, rpcaddr: text }),
  }),
  stats: z.object({
    raft: z.object({ state: text, term: count, appliedindex: count, latestconfiguration: text }).optional(),
  }),
});

type Self = z.output<typeof SELF>;

const PEERS = z
  .array(z.string())
  .nullable()
  .transform((list) => list ?? []);

/** With `stale`, a server answers from what it knows itself. The calls below `status` need no token. */
export async function askAgent(kind: HashicorpKind, get: Get, learn: Learn): Promise<void> {
  const [leader, peers, own] = await Promise.all(
    ['/v1/status/leader?stale', '/v1/status/peers?stale', '/v1/agent/self'].map(get),
  );
  const self = parseAs(SELF, own ?? null);
  if (self?.stats.raft !== undefined) learn(describeServer(self.member, self.stats.raft));
  if (leader == null) return;
  const address = parseAs(z.string(), leader);
  if (address === null && leader.status < 500 && !isLeaderless(leader)) return learn(unexpected(kind, leader));
  if (address !== null && address !== '') return learn({ state: 'serving', problem: null });
  learn(explainNoLeader(self, peers?.status === 200 ? parseAs(PEERS, peers) : null));
}

function describeServer(member: Self['member'], raft: NonNullable<Self['stats']['raft']>): EndpointFacts {
  const { name = null, tags } = member;
  const peerAddress = raftAddressOf(member);
  return {
    ...(peerAddress !== null && { peerAddress }),
    memberId: tags.id ?? null,
    name,
    clusterId: tags.region ?? tags.dc ?? null,
    version: tags.build?.split(':')[0] ?? null,
    isLeader: raft.state === 'Leader',
    term: raft.term ?? null,
    index: raft.appliedindex ?? null,
  };
}

/** Each argument is null if the agent did not give that answer. */
function explainNoLeader(self: Self | null, servers: readonly string[] | null): EndpointFacts {
  const raft = self?.stats.raft;
  const id = self?.member.tags.id;
  // An answer that is missing shows nothing, so at least one of the two has to say that there is no cluster.
  const isEmpty = servers === null ? raft?.term === 0 : servers.length === 0 && (raft?.term ?? 0) === 0;
  if (isEmpty) return { state: 'empty', problem: 'it has not joined a cluster' };
  if (id !== undefined && raft?.latestconfiguration?.includes(id) === false && servers?.length)
    return { state: 'removed', problem: 'it is not among the servers of its own configuration' };
  return NO_LEADER;
}

const VAULT_HEALTH = z.object({
  initialized: z.boolean(),
  sealed: z.boolean(),
  standby: z.boolean(),
  version: text,
  clusterid: text,
  removedfromcluster: z.boolean().nullish(),
});
const VAULT_LEADER = z.object({ raftappliedindex: count });
const VAULT_SEAL = z.object({
  initialized: z.boolean(),
  recoveryseal: z.boolean().optional(),
  migration: z.boolean().optional(),
});
const SEALED = { state: 'sealed', problem: 'it is sealed' } as const;

/** @param getAnonymously Without it, a standby of OpenBao counts as serving if it refuses the token. */
export async function askVault(get: Get, learn: Learn, getAnonymously?: Get): Promise<void> {
  const answer = await get('/v1/sys/health');
  if (answer === null) return;
  const health = parseAs(VAULT_HEALTH, answer);
  if (health === null) return learn(unexpected('vault', answer));
  learn({ version: health.version ?? null, clusterId: health.clusterid ?? null });
  if (health.removedfromcluster === true)
    return learn({ state: 'removed', problem: 'it was removed from its cluster' });
  if (health.sealed) return askSealedVault(get, learn, health.initialized);
  learn(health.standby ? NO_LEADER : { state: 'serving', isLeader: true });
  // A standby keeps naming the last active node for ever. Only a request that it passes on shows that there is one.
  const [leader, passedOn] = await Promise.all([get('/v1/sys/leader'), get(APIS.vault.configuration)]);
  learn({ index: parseAs(VAULT_LEADER, leader)?.raftappliedindex ?? null });
  if (health.standby && passedOn === null)
    learn({ isLate: true, problem: 'no active node answers through it in time' });
  const servers = parseAs(CONFIGURATION, passedOn)?.servers ?? [];
  const isOpenBaoStandby = health.standby && isOpenBao(parseAnswer(answer.body));
  if (await showsActiveNode(passedOn, servers, isOpenBaoStandby, getAnonymously))
    learn({ state: 'serving', problem: null });
  const active = health.standby ? undefined : servers.find((server) => server.leader);
  if (active !== undefined) learn({ memberId: active.id, name: active.name });
  if (await lacksMajority(get, servers)) learn({ ...NO_LEADER, isLeader: false });
}

async function askSealedVault(get: Get, learn: Learn, isInitialized: boolean): Promise<void> {
  if (isInitialized) learn(SEALED);
  const seal = parseAs(VAULT_SEAL, await get('/v1/sys/seal-status'));
  // A node that has asked to join has no data yet, but its seal status shows that it takes keys.
  if (!isInitialized && seal?.initialized !== true) return learn({ state: 'empty', problem: 'it is not initialised' });
  // A migration between seals takes keys, whichever seal is the new one.
  learn(seal?.recoveryseal === true && seal.migration !== true ? { ...SEALED, unsealsItself: true } : SEALED);
}

type Servers = NonNullable<z.output<typeof CONFIGURATION>['servers']>;

/** @param passedOn The answer to a request that a standby passes on to the active node. It lists `servers`. */
async function showsActiveNode(
  passedOn: HttpAnswer | null,
  servers: Servers,
  isOpenBaoStandby: boolean,
  getAnonymously: Get | undefined,
): Promise<boolean> {
  const status = passedOn?.status;
  if (status !== 200 && status !== 403) return false;
  if (!isOpenBaoStandby) return true;
  // A standby of OpenBao answers a known token itself, and names its Raft leader. It passes on a request without one.
  if (status === 200) return servers.some((server) => server.leader);
  return getAnonymously === undefined || (await getAnonymously(APIS.vault.configuration))?.status === 403;
}

async function lacksMajority(get: Get, servers: Servers): Promise<boolean> {
  return servers.length > 1 && hasLostMajority(servers, parseAs(HEALTH, await get(APIS.vault.health))?.servers ?? []);
}
