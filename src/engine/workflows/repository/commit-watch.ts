import { UnreachableError } from '../../errors.ts';
import type { EndpointState } from '../../live/endpoint-state.ts';
import type { BackedUpCluster } from './source.ts';

/** A server gets the first time to answer. Each round without any answer doubles it, up to the second. */
const ASK_MS = 1500;
const PATIENT_MS = 24_000;
const FOLLOWER_READS = 5;

export type CommitState = EndpointState & { readonly index: number };

/** Finds out how far the cluster has committed. It prefers the leader, because a member that is cut off looks idle. */
export class CommitWatch {
  private last: CommitState | null = null;
  private reads = 0;
  private askMs = ASK_MS;

  constructor(private readonly source: Pick<BackedUpCluster, 'ask' | 'endpoints'>) {}

  /** @throws {UnreachableError} If no endpoint serves and shows its index. */
  async read(): Promise<CommitState> {
    const { last, source, askMs } = this;
    this.last = null;
    const askedAt = performance.now();
    // A follower was only the best that answered then, so the leader is looked for again now and then.
    const isKept = last !== null && (last.isLeader || ++this.reads % FOLLOWER_READS !== 0);
    const again = isKept && (await source.ask(last.endpoint, askMs));
    if (again && isUsable(again) && again.term === last.term && again.isLeader === last.isLeader) {
      this.askMs = Math.max(ASK_MS, Math.min(askMs, Math.ceil(4 * (performance.now() - askedAt))));
      return (this.last = again);
    }
    const states = await Promise.all(source.endpoints.map((endpoint) => source.ask(endpoint, askMs)));
    const [best] = states
      .filter(isUsable)
      .sort((a, b) => (b.term ?? 0) - (a.term ?? 0) || Number(b.isLeader) - Number(a.isLeader) || b.index - a.index);
    if (best !== undefined) return (this.last = best);
    this.askMs = Math.min(PATIENT_MS, 2 * askMs);
    throw new UnreachableError(
      states
        .map(({ endpoint, problem }) => `${endpoint}: ${problem ?? 'it does not show its applied index in time'}`)
        .join('; '),
      'If the servers are running, check their endpoints, and that the credentials may read their status',
    );
  }
}

function isUsable(state: EndpointState): state is CommitState {
  return state.state === 'serving' && state.index !== null;
}
