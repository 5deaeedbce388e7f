import { InspectorError, RefusedError, type RuleId } from '../../../errors.ts';
import { nameOf } from '../../../live/member-list.ts';
import { type EndpointGroup, groupByCluster, MIXED_CLUSTERS, showGroup } from '../../../live/mixed-clusters.ts';
import { CLUSTER_KINDS } from '../../connect/registry.ts';
import { showSize } from '../../../model/measure-words.ts';
import type { Only, Voice } from './voices.ts';

/** The clusters that the endpoints belong to, by what each says when it is asked alone. */
export function clustersIn(voices: readonly Voice[]): EndpointGroup[] {
  return groupByCluster(
    voices.flatMap(({ endpoint, list }) => {
      if (list === null) return [];
      const { members, leader, generation = 0 } = list;
      const named = generation > 1 ? `${list.clusterId} (generation ${generation})` : list.clusterId;
      // Where its name could not be read, a cluster is called after its product.
      const clusterId = CLUSTER_KINDS.some((kind) => kind === named) ? null : named;
      const [memberIds, addresses] = [members.map(({ id }) => id), members.flatMap((member) => member.addresses)];
      return [{ endpoint, clusterId, memberIds, addresses, leader }];
    }),
  );
}

/**
 * The refusal that shows what each cluster holds. It does not say which one to keep: the larger one may be empty, and the
 * one with more data may be the one that a restore has replaced.
 */
export async function describeClusters(
  groups: readonly EndpointGroup[],
  only: Only,
  timeoutMs: number,
  rule: RuleId = 'mixed-clusters',
): Promise<RefusedError> {
  const shown = await Promise.all(
    groups.map(async (group) => ({ name: showGroup(group), facts: await readFacts(group, only, timeoutMs) })),
  );
  return new RefusedError(
    rule,
    `${MIXED_CLUSTERS}: ${shown.map(({ name, facts }) => `${name} (${facts})`).join('; ')}`,
    'Decide by what each cluster holds, not by its number of members: members that start without data can form a new, ' +
      'empty cluster.\nSave a snapshot of each cluster before you stop anything. Then name the endpoints of one cluster',
    { lines: [`${rule}: ${MIXED_CLUSTERS}`, ...shown.flatMap(({ name, facts }) => [name, `  ${facts}`])] },
  );
}

async function readFacts({ endpoints }: EndpointGroup, only: Only, timeoutMs: number): Promise<string> {
  const cluster = await only(endpoints);
  try {
    const list = await cluster.memberList({ timeoutMs });
    const contents = await cluster.contents?.({ timeoutMs });
    const names = list.members.map(({ id }) => nameOf(list, id)).toSorted();
    return [
      `${names.length === 1 ? 'member' : 'members'} ${names.join(' ')}`,
      list.leader === null ? 'no leader' : `leader ${nameOf(list, list.leader)}`,
      ...(list.commitIndex === 0 ? [] : [`index ${list.commitIndex}`]),
      ...(contents === undefined ? [] : [`revision ${contents.revision}`]),
      ...(contents?.keys == null ? [] : [`${contents.keys} ${contents.keys === 1 ? 'key' : 'keys'}`]),
      ...(contents === undefined ? [] : [showSize(contents.usedBytes)]),
    ].join(', ');
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    const isDenied = error instanceof RefusedError && error.rule === 'not-authorized';
    return isDenied
      ? 'its contents cannot be read with these credentials'
      : `its contents cannot be read: ${error.message}`;
  } finally {
    await cluster.close();
  }
}
