import { UnreachableError } from '../../../errors.ts';
import type { CommitAnswer } from '../../../live/status-reader.ts';
import type { WatchedCluster } from './cluster-link.ts';
import type { CommitState } from './continuity.ts';

/** A server gets the first time to answer. Each round without a proof doubles it, up to the second. */
const ASK_MS = 1500;
const PATIENT_MS = 24_000;
const FOLLOWER_READS = 5;

export type UsableAnswer = CommitAnswer & { readonly state: CommitState };

/** Finds the endpoint that can prove how far the cluster has committed, and stays with it. */
export class CommitWatch {
  private last: UsableAnswer | null = null;
  private reads = 0;
  private askMs = ASK_MS;

  /**
   * @param clusterId That of the backup. An emptied host may have founded a cluster of its own.
   * @throws {UnreachableError} If no endpoint serves and shows its index. @throws {RefusedError} `not-authorized`.
   */
  async read(source: WatchedCluster, clusterId: string | null): Promise<UsableAnswer> {
    const { last } = this;
    this.last = null;
    const again = last === null ? null : await this.askAgain(source, last);
    if (again !== null) return (this.last = again);

    const answers = await Promise.all(source.endpoints.map((endpoint) => source.askCommit(endpoint, this.askMs)));
    const best = chooseAnswer(answers, clusterId, last?.state.endpoint);
    if (best?.proof == null) this.askMs = Math.min(best === undefined ? PATIENT_MS : 2 * ASK_MS, 2 * this.askMs);
    if (best !== undefined) return (this.last = best);
    throw (
      answers.find(({ denial }) => denial !== undefined)?.denial ??
      new UnreachableError(
        answers
          .map(({ state }) => `${state.endpoint}: ${state.problem ?? 'it does not show its applied index in time'}`)
          .join('; '),
        'If the servers are running, check their endpoints, and that the credentials may read their status',
      )
    );
  }

  /** Returns null if all endpoints have to be asked. */
  private async askAgain(source: WatchedCluster, last: UsableAnswer): Promise<UsableAnswer | null> {
    const { endpoint, term, isLeader } = last.state;
    if (last.proof === null || !source.endpoints.includes(endpoint)) return null;
    // A follower was only the best that answered then, so the leader is looked for again now and then.
    if (!isCurrent(last) && ++this.reads % FOLLOWER_READS === 0) return null;
    const askedAt = performance.now();
    const again = await source.askCommit(endpoint, this.askMs);
    if (!isUsable(again) || again.proof === null || again.state.term !== term || again.state.isLeader !== isLeader)
      return null;
    this.askMs = Math.max(ASK_MS, Math.min(this.askMs, Math.ceil(4 * (performance.now() - askedAt))));
    return again;
  }
}

/** If two servers each prove that they lead the cluster, one was forced, and neither proof covers all writes. */
export function chooseAnswer(
  answers: readonly CommitAnswer[],
  clusterId: string | null,
  previous: string | undefined,
): UsableAnswer | undefined {
  const usable = answers.filter(isUsable);
  const countLikeMinded = ({ term, clusterId: own }: CommitState): number =>
    usable.filter(({ state }) => state.term === term && state.clusterId === own).length;
  const merits: ((answer: UsableAnswer) => number | boolean)[] = [
    ({ proof }) => proof !== null,
    ({ state }) => state.clusterId === clusterId,
    ({ proof }) => proof?.doubt === undefined,
    ({ state }) => countLikeMinded(state),
    ({ state }) => state.term ?? 0,
    // A change of the member may mean reading a whole segment of its log.
    (answer) => isCurrent(answer) && answer.state.endpoint === previous,
    ({ state }) => state.isLeader,
    ({ state }) => state.index,
  ];
  const [best] = usable.toSorted(
    (a, b) => merits.map((merit) => Number(merit(b)) - Number(merit(a))).find((lead) => lead !== 0) ?? 0,
  );
  const leaders = usable.filter(
    ({ state, proof }) => proof !== null && state.isLeader && state.clusterId === best?.state.clusterId,
  );
  const isForked = new Set(leaders.map(({ state }) => state.memberId)).size > 1;
  return best && isForked ? { ...best, proof: null } : best;
}

function isUsable(answer: CommitAnswer): answer is UsableAnswer {
  return answer.state.state === 'serving' && answer.state.index !== null;
}

/** Whether the server itself is proven to have every write. */
function isCurrent({ state, proof }: UsableAnswer): boolean {
  return (
    proof !== null && proof.ageMs === 0 && proof.doubt === undefined && (state.isLeader || state.index >= proof.index)
  );
}
