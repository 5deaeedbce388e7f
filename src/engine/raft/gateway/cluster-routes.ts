import { z } from 'zod';
import { memberFieldsProblem } from '../core/member-fields.ts';
import { CallError, type NodeStatus } from '../ports/node-api.ts';
import { type Backend, TIMEOUT_MS } from './backend.ts';
import { HttpError } from './http-server.ts';
import { route, type Route } from './route.ts';

const PROMOTE_MS = 30_000;
const PAUSE_MS = 500;
const MAX_CHANGE_ID = 255;
const nothing = z.object({});
const joining = z.object({ ID: z.string().min(1), Addr: z.string().min(1) });

/** Who leads, how far this member is, and joining. */
export function clusterRoutes(backend: Backend): Route[] {
  const status = (): NodeStatus => backend.node.status();
  const addressOf = (id: string | null): string => status().members.find((member) => member.id === id)?.address ?? '';
  return [
    route('GET', '/v1/status/leader', 'Address of the leader', { query: nothing, body: null }, () =>
      Promise.resolve({ body: addressOf(status().leader) }),
    ),
    route('GET', '/v1/status/peers', 'Addresses of the voters', { query: nothing, body: null }, () =>
      Promise.resolve({ body: status().members.flatMap(({ role, address }) => (role === 'voter' ? [address] : [])) }),
    ),
    route('GET', '/v1/raft/stats', 'How far this member is', { query: nothing, body: null }, () =>
      Promise.resolve({ body: statsOf(status()) }),
    ),
    route(
      'POST',
      '/v1/raft/join',
      'Add a member; it is to be started with `join: true`',
      { query: nothing, body: joining },
      async ({ body, judge }) => {
        judge('changeMembership', new Uint8Array(0));
        const { ID: id, Addr: address } = body;
        // The leader checks this too, unless it still runs an older version.
        const problem = memberFieldsProblem({ id, address });
        if (problem !== null) throw new HttpError(400, `body: ${problem}`);
        const known = status().members.find((member) => member.id === id);
        if (known !== undefined && known.address !== address)
          throw new HttpError(
            409,
            `${id} is a member already, at ${known.address}: raft-inspector member update changes that`,
          );
        if (known === undefined)
          await change(
            backend,
            { kind: 'add-learner', id, name: id, address },
            `join ${id} ${address}`.slice(0, MAX_CHANGE_ID),
          );
        const isVoter = known?.role === 'voter' || (await promoted(backend, id));
        return { status: isVoter ? 200 : 202, body: { id, address, role: isVoter ? 'voter' : 'learner' } };
      },
    ),
  ];
}

/** A learner votes once it has caught up; one that takes longer stays a learner, which the answer says. */
async function promoted(backend: Backend, id: string): Promise<boolean> {
  const endsAtMs = performance.now() + PROMOTE_MS;
  while (performance.now() < endsAtMs) {
    try {
      await change(backend, { kind: 'promote', id }, `promote ${id}`);
      return true;
    } catch (error) {
      if (!(error instanceof CallError) || error.outcome === 'unknown') throw error;
      if (error.rule === 'already-voter') return true;
      if (!['learner-lagging', 'change-pending', 'no-commit-in-term', 'margin-lost'].includes(error.rule)) throw error;
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }
  return false;
}

function change(
  backend: Backend,
  what: Parameters<Backend['cluster']['changeMembership']>[0],
  changeId: string,
): Promise<unknown> {
  return backend.cluster.changeMembership(what, { changeId, expectedIndex: null, timeoutMs: TIMEOUT_MS });
}

/** By the names that servers on hashicorp/raft use, so that what watches them can watch this. */
function statsOf(status: NodeStatus): Record<string, string> {
  const { role, term, lastEntry, commitIndex, appliedIndex, snapshotIndex, members, memberId, leader } = status;
  const state = role === 'leader' ? 'Leader' : role === 'follower' ? 'Follower' : 'Candidate';
  return Object.fromEntries(
    Object.entries({
      ...{ state, term, last_log_index: lastEntry.index, last_log_term: lastEntry.term, commit_index: commitIndex },
      ...{ applied_index: appliedIndex, last_snapshot_index: snapshotIndex, num_peers: members.length - 1 },
      ...{ server_id: memberId, leader_id: leader ?? '' },
    }).map(([name, value]) => [name, String(value)]),
  );
}
