import { UnreachableError } from '../../errors.ts';
import type { EndpointState } from '../../live/endpoint-state.ts';
import type { BackedUpCluster } from './save.ts';

const ASK_MS = 1500;

export type CommitState = EndpointState & { readonly index: number };

/** Finds out how far the cluster has committed. It prefers the leader, because a member that is cut off looks idle. */
export class CommitWatch {
  private last: CommitState | null = null;

  constructor(private readonly source: Pick<BackedUpCluster, 'ask' | 'endpoints'>) {}

  /** @throws {UnreachableError} If no endpoint serves and shows its index. */
  async read(): Promise<CommitState> {
    const { last, source } = this;
    this.last = null;
    const again = last && (await source.ask(last.endpoint, ASK_MS));
    if (again && isUsable(again) && again.term === last.term && again.isLeader === last.isLeader)
      return (this.last = again);
    const states = await Promise.all(source.endpoints.map((endpoint) => source.ask(endpoint, ASK_MS)));
    const [best] = states
      .filter(isUsable)
      .sort((a, b) => (b.term ?? 0) - (a.term ?? 0) || Number(b.isLeader) - Number(a.isLeader) || b.index - a.index);
    if (best !== undefined) return (this.last = best);
    throw new UnreachableError(
      states
        .map(({ endpoint, problem }) => `${endpoint}: ${problem ?? 'it does not show its applied index'}`)
        .join('; '),
      'Name the endpoints of all servers, with credentials that may read their status',
    );
  }
}

function isUsable(state: EndpointState): state is CommitState {
  return state.state === 'serving' && state.index !== null;
}
