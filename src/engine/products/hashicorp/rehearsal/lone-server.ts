import { UnreachableError } from '../../../errors.ts';
import type { CallOptions } from '../../../live/cluster.ts';
import type { MemberList } from '../../../live/member-list.ts';
import { type HttpRequest, HttpClient } from '../../../system/http.ts';
import { CONFIGURATION, APIS, type HashicorpKind, parseAnswer } from '../live/api.ts';
import { HashicorpCluster } from '../live/hashicorp-cluster.ts';

/** What a single server knows about its own Raft. */
export interface LoneStatus {
  readonly isLeader: boolean;
  readonly term: number;
  readonly commitIndex: number;
  readonly servers: readonly { readonly id: string; readonly address: string; readonly voter: boolean }[];
}

/**
 * A single server that runs on a copy. Its configuration still has the address of the real host, and the servers find
 * the leader and the health of a member by comparing addresses. So the member list is made from the server's own status.
 */
export class LoneCluster extends HashicorpCluster {
  constructor(
    kind: HashicorpKind,
    url: string,
    private readonly readStatus: (timeoutMs: number) => Promise<LoneStatus>,
  ) {
    super(kind, new HttpClient(), [url]);
  }

  override async memberList({ timeoutMs }: CallOptions): Promise<MemberList> {
    const { isLeader, term, commitIndex, servers } = await this.readStatus(timeoutMs);
    const leader = isLeader ? (servers.find(({ voter }) => voter)?.id ?? null) : null;
    const members = servers.map(({ id, address, voter }) => ({
      id,
      name: id,
      addresses: [address],
      role: voter ? ('voter' as const) : ('learner' as const),
      isLeader: id === leader,
      healthy: id === leader,
      matchIndex: null,
      lag: null,
      version: null,
      lastContactMs: null,
      problem: null,
    }));
    const fixed = { pendingChange: null, configurationIndex: 0, removedIds: [], quorum: 1, failuresTolerated: 0 };
    return { clusterId: this.kind, leader, term, commitIndex, members, ...fixed };
  }
}

/** Consul and Nomad, which run without access control in a rehearsal. */
export function agentCluster(kind: 'consul' | 'nomad', url: string): LoneCluster {
  return new LoneCluster(kind, url, async (timeoutMs) => {
    const self = parseAnswer(await call(url, '/v1/agent/self', { timeoutMs }));
    const { raft } = (self as { stats?: { raft?: Partial<Record<string, string>> } } | null)?.stats ?? {};
    const answer = await call(url, `${APIS[kind].configuration}?stale`, { timeoutMs });
    return {
      isLeader: raft?.['state'] === 'Leader',
      term: Number(raft?.['term'] ?? 0),
      commitIndex: Number(raft?.['commitindex'] ?? 0),
      servers: CONFIGURATION.safeParse(parseAnswer(answer)).data?.servers ?? [],
    };
  });
}

/** The server answered a call with an error. */
export class CallFailedError extends UnreachableError {
  constructor(
    route: string,
    readonly status: number,
    body: string,
  ) {
    super(`${route}: HTTP ${status} ${body.replaceAll(/\s+/g, ' ').trim().slice(0, 300)}`, "Check the server's log");
  }
}

/** Returns the body of a successful answer. @throws {UnreachableError} */
export async function call(url: string, route: string, request: HttpRequest, client = new HttpClient()) {
  const { status, body } = await client.ask(`${url}${route}`, request).catch((cause: Error) => {
    throw new UnreachableError(`${route}: ${cause.message}`, "Check the server's log", { cause });
  });
  if (status >= 200 && status < 300) return body;
  throw new CallFailedError(route, status, body);
}
