// The operator has named a point in time. No disk is then a source, and no disk's log is replayed.
import { RefusedError } from '../../errors.ts';
import { showList } from '../../model/measure-words.ts';
import { quorumOf } from '../../model/raft.ts';
import { type StatedLoss, worstLoss } from '../verdicts.ts';
import { mayHaveFiles } from '../view.ts';
import { type Draft, names } from './decision.ts';
import type { Deliberation } from './deliberation.ts';
import type { BackupFacts } from './facts.ts';
import { restoreBackup } from './from-disks.ts';
import { isBlank, isForeign, isUnused, serversOn } from './judge.ts';
import { type ServingCluster, votersOn } from './members.ts';
import { checkOtherVoters, listVoters } from './old-voters.ts';

/**
 * Restores the backup up to the point, whatever the hosts hold.
 * @param point Completes "its state ".
 */
export function rewind(
  notes: Deliberation,
  backup: BackupFacts,
  point: string,
  clusters: readonly ServingCluster[],
): Draft {
  const serving = clusters.filter((cluster) => !isUnused(cluster));
  const strangers = serving.filter(({ list }) =>
    isUnrelated(
      backup,
      list.members.map(({ id }) => id),
    ),
  );
  const doubts = strangers.map(
    ({ list }) =>
      `The backup shares no server with cluster ${list.clusterId}. Unless that was restored, or got all its members anew since, the repository is that of another cluster`,
  );
  const refusal =
    refuseOtherVoters(notes, serving) ?? refuseServing(notes, serving, doubts) ?? refuseStranger(notes, strangers);
  if (refusal !== null) return notes.conflict(refusal);
  notes.risks.push(...doubts.map((doubt) => `${doubt}.`));

  notes.discard(clusters.flatMap(({ hosts }) => hosts));
  const disks = notes.read(notes.hosts).filter((disk) => !isBlank(disk));
  const holders = disks.map(({ host }) => host);
  if (isUnrelated(backup, serversOn(disks))) return notes.foreignSnapshot(backup, holders);
  const witness = disks.find((disk) => votersOn(disk).length > 0);
  if (witness !== undefined) checkOtherVoters(notes, witness);

  const ranking = { disks, ...notes.inquiry.ask('ranking', { hosts: names(holders) }) };
  const draft = restoreBackup(notes, ranking, `The cluster goes back to its state ${point}`, null);
  if (draft.rebuildLoss === null) return draft;
  const [cluster] = serving;
  const oldVoters = cluster === undefined ? null : listVoters(notes, cluster);
  return {
    ...draft,
    ranked: names(holders),
    clusterId: cluster?.list.clusterId ?? draft.clusterId,
    voters: oldVoters?.formerCount ?? (witness === undefined ? 0 : votersOn(witness).length),
    oldVoters,
    rebuildLoss: worstLoss([draft.rebuildLoss, describeHeld(notes, serving)]),
  };
}

function refuseServing(
  notes: Deliberation,
  serving: readonly ServingCluster[],
  doubts: readonly string[],
): RefusedError | null {
  if (serving.length === 0 || notes.hosts.every((host) => notes.replaced.has(host))) return null;
  const where = showList(names(serving.flatMap(({ hosts }) => hosts)));
  const ways = [
    ...doubts,
    `To preview the rewind, add --replace ${names(notes.hosts).join(',')}`,
    ...(notes.facts.product.restoresKeys
      ? ['If only some keys are wrong, kv restore puts them back without an outage, and keeps all other writes']
      : []),
  ];
  return new RefusedError(
    'cluster-serves',
    `the cluster serves on ${where}, and a rewind would stop it and discard every later write`,
    ways.join('. '),
  );
}

/** A restore gives the members new ids, and the repository knows those. */
function isUnrelated({ snapshot, kin = [] }: BackupFacts, servers: readonly string[]): boolean {
  return isForeign(snapshot, servers) && !servers.some((id) => kin.includes(id));
}

function refuseStranger(notes: Deliberation, [stranger]: readonly ServingCluster[]): RefusedError | null {
  if (stranger === undefined || notes.isOverridden('other-cluster')) return null;
  return new RefusedError(
    'other-cluster',
    `the repository knows no server of the cluster on ${showList(names(stranger.hosts))}, and has no record that it was restored from there`,
    'Check --repo and the hosts. If the backup is to replace that cluster all the same, add --override other-cluster',
  );
}

/** Voters that the run does not stop would go on with the writes that it discards. */
function refuseOtherVoters(notes: Deliberation, serving: readonly ServingCluster[]): RefusedError | null {
  for (const cluster of serving) {
    const { voters, formerCount } = listVoters(notes, cluster);
    const running = voters.filter(({ id }) => cluster.list.members.some((each) => each.id === id && each.healthy));
    if (running.length <= notes.facts.missing.length && running.length < quorumOf(formerCount)) continue;
    return new RefusedError(
      'others-alive',
      `every voter has to be stopped for a rewind, and none of the hosts that answer runs ${showList(running.map(({ id, name }) => name ?? id))}`,
      'Name every host of the cluster, and make sure that it can be reached',
    );
  }
  return null;
}

/** The repository may lack the newest writes, and all those of a cluster that was restored since. */
function describeHeld({ hosts }: Deliberation, serving: readonly ServingCluster[]): StatedLoss {
  const live = serving.map(({ list, contents }) => {
    const revision = contents === null ? '' : ` and revision ${contents.revision}`;
    return `The cluster had reached entry ${list.commitIndex}${revision} when it was examined. What it accepts until its stop is discarded too.`;
  });
  const holders = names(hosts.filter(mayHaveFiles));
  const kept = `The data on ${showList(holders)} is not used. It is set aside there, and recover undo puts it back.`;
  return { verdict: 'possible', lines: [...live, ...(holders.length === 0 ? [] : [kept])] };
}
