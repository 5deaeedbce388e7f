// Notices a restore that is no disaster: the cluster of the backup still serves, on other hosts than the named ones.
import { unlessFailed } from '../../../live/failures.ts';
import { commandText } from '../../../model/command.ts';
import { showTime } from '../../../model/measure-words.ts';
import { openStatusReader } from '../../../sites/endpoints/ask-endpoint.ts';
import type { WatchedFeed } from '../../repository/feed.ts';
import type { Sources } from './gather.ts';

const ASK_MS = 3000;

/** The hosts are surveyed again after the confirmation, when the operator has already read the answer. */
const ANSWERS = new WeakMap<WatchedFeed, Promise<string[]>>();

/** Returns a warning if the repository is being fed by another cluster. It waits only if a shipper has a recent proof. */
export function describeOtherFeeder(sources: Sources): Promise<string[]> {
  const { feed, options } = sources;
  if (feed === undefined || options.drill !== undefined) return Promise.resolve([]);
  const answer = ANSWERS.get(feed) ?? findOtherFeeder(sources, feed);
  ANSWERS.set(feed, answer);
  return answer;
}

/**
 * A copy can have the ids and names of its original, so the position decides. The cluster that feeds the repository is
 * between what had been shipped before it was asked, and what a later proof covers.
 */
async function findOtherFeeder(sources: Sources, feed: WatchedFeed): Promise<string[]> {
  const own = await readOwnIndex(sources);
  if (own === 'unknown' || own === feed.shippedIndex) return [];
  const later = await feed.awaitNewProof();
  if (later === null || (own !== null && own >= feed.shippedIndex && (own <= later.index || !later.isNew))) return [];
  const product = sources.survey.hosts[0]?.server.product;
  const proof = `the shipper on ${later.host} has proven its log complete at ${showTime(later.provenAtMs)}`;
  return [
    [
      later.isNew
        ? `Another cluster still serves and feeds this repository: ${proof}.`
        : `Another cluster may still serve and feed this repository: ${proof}.`,
      'A restore onto these hosts makes a copy beside it, and nothing keeps the two apart.',
      ...(product?.recovery.copyEffects ?? []).map((effect) => `${effect}.`),
      `To test the backup, use ${commandText('drill run', ['restore'])}, which cuts the copy off first.`,
    ].join(' '),
  ];
}

/** How far the cluster on the named hosts has committed, or null if none serves there. */
async function readOwnIndex({ survey, options }: Sources): Promise<number | 'unknown' | null> {
  const serving = survey.hosts.filter(({ state }) => state?.state === 'serving');
  const [first] = serving;
  if (first === undefined) return survey.hosts.some(({ state }) => state?.state === 'denied') ? 'unknown' : null;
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
