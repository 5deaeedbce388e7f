import { UnreachableError, UsageError } from '../../src/engine/errors.ts';
import type { CallOptions, LiveCluster } from '../../src/engine/live/cluster.ts';
import type { Connection } from '../../src/engine/live/connection.ts';
import { type LiveMember, type MemberList, toleranceOf } from '../../src/engine/live/member-list.ts';
import { HttpClient } from '../../src/engine/system/http.ts';

/** The answer of a toy server to `GET /status`. */
export interface ToyStatus {
  cluster: string;
  leader: string;
  term: number;
  commit: number;
  voters: Record<string, string>;
}

export function openToyCluster({ endpoints: [endpoint] }: Connection): LiveCluster {
  async function memberList({ timeoutMs }: CallOptions): Promise<MemberList> {
    const { body } = await new HttpClient().ask(`${endpoint}/status`, { timeoutMs }).catch(() => {
      throw new UnreachableError(`${endpoint} does not answer`, 'Check that the toy server is running');
    });
    const { cluster, leader, term, commit, voters } = JSON.parse(body) as ToyStatus;
    const members = Object.entries(voters).map(([id, address]): LiveMember => ({
      id,
      name: id,
      addresses: [address],
      role: 'voter',
      isLeader: id === leader,
      matchIndex: null,
      lag: null,
      version: null,
      healthy: true,
      lastContactMs: null,
      problem: null,
    }));
    const { quorum, failuresTolerated } = toleranceOf(members);
    const configuration = { members, pendingChange: null, configurationIndex: 1, removedIds: [] };
    return { clusterId: cluster, leader, term, commitIndex: commit, ...configuration, quorum, failuresTolerated };
  }
  return {
    kind: 'toy',
    memberList,
    async leader(options) {
      const { leader, term } = await memberList(options);
      return { leader, term, since: null };
    },
    probe: async (options) => void (await memberList(options)),
    changeMembership: unsupported,
    transferLeadership: unsupported,
    takeSnapshot: unsupported,
    kv: unsupported,
    close: () => Promise.resolve(),
  };
}

function unsupported(): never {
  throw new UsageError('a toy server only reports its status', 'Use member list or leader show');
}
