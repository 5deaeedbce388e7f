// Notices a restore that is no disaster: the cluster of the backup still serves, on other hosts than the named ones.
import { unlessFailed } from '../../../live/failures.ts';
import { showTime } from '../../../model/measure-words.ts';
import { openStatusReader } from '../../../sites/endpoints/ask-endpoint.ts';
import type { WatchedFeed } from '../../repository/feed.ts';
import type { Sources } from './gather.ts';
import { isRefused } from '../../../live/endpoint-state.ts';

const ASK_MS = 3000;

/** The hosts are surveyed again after the confirmation, when the operator has already read the answer. */
const ANSWERS = new WeakMap<WatchedFeed, Promise<{ clause: string; isCertain: boolean } | null>>();

/** Returns a clause that says so if the repository is being fed by another cluster. It waits only if a shipper has a recent proof. */
export function describeOtherFeeder(sources: Sources): Promise<string | null> {
  const { feed, options } = sources;
  if (feed === undefined || options.drill !== undefined) return Promise.resolve(null);
  const answer = ANSWERS.get(feed) ?? findOtherFeeder(sources, feed);
  ANSWERS.set(feed, answer);
  return answer.then((found) => found?.clause ?? null);
}

/** Whether the survey has proven that another cluster feeds the repository. */
export async function isFedByOther(feed: WatchedFeed | undefined): Promise<boolean> {
  return feed !== undefined && (await ANSWERS.get(feed))?.isCertain === true;
}

/**
 * A copy can have the ids and names of its original, so the position decides. The cluster that feeds the repository is
 * between what had been shipped before it was asked, and what a later proof covers.
 */
async function findOtherFeeder(sources: Sources, feed: WatchedFeed) {
  const own = await readOwnIndex(sources);
  if (own === 'unknown' || own === feed.shippedIndex) return null;
  const later = await feed.awaitNewProof();
  if (later === null || (own !== null && own >= feed.shippedIndex && (own <= later.index || !later.isNew))) return null;
  const proof = `the shipper on ${later.host} has proven its log complete at ${showTime(later.provenAtMs)}`;
  const clause = `another cluster ${later.isNew ? 'still serves and feeds' : 'may still serve and feed'} this repository: ${proof}`;
  return { clause, isCertain: later.isNew };
}

/** How far the cluster on the named hosts has committed, or null if none serves there. */
async function readOwnIndex({ survey, options }: Sources): Promise<number | 'unknown' | null> {
  const serving = survey.hosts.filter(({ state }) => state?.state === 'serving');
  const [first] = serving;
  if (first === undefined) return survey.hosts.some(({ state }) => isRefused(state?.state)) ? 'unknown' : null;
  const ask = async (): Promise<number[]> => {
    const connection = await options.access.connection(serving.map(({ server }) => server));
    const reader = await openStatusReader(first.server.product, connection);
    try {
      const answers = await Promise.all(connection.endpoints.map((endpoint) => reader.askCommit(endpoint, ASK_MS)));
      return answers.flatMap(({ state, proof }) => [state.index ?? [], proof?.index ?? []].flat());
    } finally {
      await reader.close();
    }
  };
  const indexes = (await unlessFailed(ask())) ?? [];
  return indexes.length === 0 ? 'unknown' : Math.max(...indexes);
}
