import { z } from 'zod';
import type { OthersQuestion, OtherVoter, VoterAnswer } from '../../../model/other-voters.ts';
import { APIS, type HashicorpKind, openApi, parseAs } from './api.ts';
import type { OthersAccess } from '../../../live/client-conventions.ts';
import { probeRaftPort } from '../../../live/probes.ts';
import { stoppableLookup } from '../../../live/lookup.ts';

/** A server in the leader's health report. Consul and Nomad send `voter` and `serfstatus`, Vault sends `status`. */
const SERVER = z
  .object({
    id: z.string(),
    name: z.string().optional(),
    address: z.string().optional(),
    healthy: z.boolean().optional(),
    serfstatus: z.string().optional(),
    voter: z.boolean().optional(),
    status: z.string().optional(),
  })
  .transform(({ id, name = null, address = null, healthy, serfstatus, voter, status }) => ({
    id,
    name,
    address,
    isAlive: healthy === true || serfstatus === 'alive',
    isVoter: voter ?? (status === 'leader' || status === 'voter'),
  }));
const SERVERS = z.object({
  servers: z.union([z.array(SERVER), z.record(z.string(), SERVER).transform((byId) => Object.values(byId))]),
});
const HEALTH = z.union([SERVERS, z.object({ data: SERVERS }).transform(({ data }) => data)]);

/** What a Consul server says about itself. It needs no leader for that. */
const SELF = z.object({ config: z.object({ server: z.literal(true), nodeid: z.string() }) });

/** The servers that one endpoint knows. */
interface View {
  readonly url: string;
  readonly servers: readonly z.output<typeof SERVER>[];
}

/**
 * The Raft port of these servers only shows that a process listens. Which server it is can be learned from the HTTP
 * API, at the endpoints that the operator named.
 */
export async function askHashicorpVoters(
  kind: HashicorpKind,
  { voters, timeoutMs }: OthersQuestion,
  access: OthersAccess,
  signal: AbortSignal,
): Promise<VoterAnswer[]> {
  const [views, ports] = await Promise.all([
    readViews(kind, access, timeoutMs, signal),
    Promise.all(voters.map((voter) => probeRaftPort(voter, signal, access.route))),
  ]);
  return ports.map((port, at): VoterAnswer => {
    const { id } = port;
    const addresses = voters[at]?.addresses ?? [];
    // Two Vault clusters may use the same node ids, so an id alone proves nothing.
    const view = views.find(({ servers }) =>
      servers.some(
        (server) =>
          server.id === id &&
          server.isAlive &&
          (server.address === null ? port.life !== 'silent' : addresses.includes(server.address) || UUID.test(id)),
      ),
    );
    return view === undefined ? port : { id, life: 'lives', address: view.url, detail: '', voters: votersIn(view) };
  });
}

const UUID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

async function readViews(
  kind: HashicorpKind,
  access: OthersAccess,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<View[]> {
  const { client, urls } = openApi(kind, access, stoppableLookup(signal));
  // Without a valid answer, the voters stay unidentified.
  const read = async <T>(url: string, schema: z.ZodType<T>): Promise<T | null> =>
    parseAs(schema, await client.ask(url, { timeoutMs }).catch(() => null));
  const views = urls.map(async (url): Promise<View> => {
    const [health, self] = await Promise.all([
      read(`${url}${APIS[kind].health}`, HEALTH),
      kind === 'consul' ? read(`${url}/v1/agent/self`, SELF) : null,
    ]);
    const own = self === null ? [] : [SERVER.parse({ id: self.config.nodeid, address: '', healthy: true })];
    return { url, servers: [...(health?.servers ?? []), ...own] };
  });
  return Promise.all(views);
}

function votersIn({ servers }: View): OtherVoter[] {
  return servers
    .filter((server) => server.isVoter)
    .map(({ id, name, address }) => ({ id, name, addresses: address === null ? [] : [address], clientAddresses: [] }));
}
