import { InspectorError } from '../errors.ts';
import { compareStates } from '../live/cluster-checks.ts';
import type { CallOptions, LiveCluster } from '../live/cluster.ts';
import { resultOrError } from '../live/failures.ts';
import type { MemberList } from '../live/member-list.ts';
import { showList } from '../model/measure-words.ts';
import { observed, unknown } from './fact.ts';
import type { StateDifference } from './verdicts.ts';

/** Each member reads its whole database for a hash. */
const HASH_MS = 60_000;
const LISTING_MS = 10_000;
/** While clients write or the history is compacted, the members may hash different moments. */
const ATTEMPTS = 3;

/** Compares the data of the voters, as far as the product allows. */
export async function findStateDifference(cluster: LiveCluster, list: MemberList): Promise<StateDifference> {
  const voters = list.members.filter(({ role, healthy }) => role === 'voter' && healthy);
  if (list.members.length < 2) return observed(null);
  // These products give the vote by themselves, so a server that has none yet is compared too.
  if (cluster.stateHashes === undefined) return findOddReplicas(cluster, { timeoutMs: LISTING_MS });
  if (voters.length < 2) return observed(null);
  if (new Set(voters.flatMap(({ version }) => version ?? [])).size > 1) return unknown('they run different versions');
  for (let attempt = 1; ; attempt += 1) {
    const hashes = await resultOrError(cluster.stateHashes(null, { timeoutMs: HASH_MS }));
    if (hashes instanceof InspectorError) return unknown(hashes.message);
    const { verdict, detail } = compareStates(list, hashes);
    if (verdict === 'apart') return observed(`their hash ${detail}`);
    const moments = new Set(
      hashes.map(({ revision, compactRevision, index }) => [revision ?? index, compactRevision].join()),
    );
    if (verdict === 'equal' && moments.size === 1 && hashes.length >= voters.length) return observed(null);
    if (attempt === ATTEMPTS) return unknown('not all of them were at the same entry');
  }
}

/** The comparison for a product without hashes. */
export async function findOddReplicas(cluster: LiveCluster, options: CallOptions): Promise<StateDifference> {
  const { differing = [], doubt = null } = (await cluster.compareWithLeader?.(options)) ?? {};
  if (differing.length === 0) return doubt === null ? observed(null) : unknown(doubt);
  const oddEndpoints = [...new Set(differing.map(({ endpoint }) => endpoint))];
  const what = showList([...new Set(differing.map((each) => each.what))]);
  return { ...observed(`the ${what} at ${showList(oddEndpoints)} are not those of the leader`), oddEndpoints };
}
