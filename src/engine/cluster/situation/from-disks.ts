import { NoSourceError, RefusedError, UsageError } from '../../errors.ts';
import { showList } from '../../model/measure-words.ts';
import { serversOf } from '../../model/snapshot-file.ts';
import { quorumOf } from '../../raft/core/types.ts';
import { noteMoves } from './addresses.ts';
import { type Decision, names, NO_CHANGE, withDoubts } from './decision.ts';
import type { Deliberation } from './deliberation.ts';
import type { BackupFacts, HostFacts, RankingFacts } from './facts.ts';
import { hasLog, hasSeveralClusters, isAhead, isBlank, isForeign, isOutvoted, serversOn } from './judge.ts';
import { type ReadDisk, recordedMember, votersOn } from './members.ts';
import { askOtherVoters, checkOtherVoters, findOriginals } from './old-voters.ts';

interface Ranking extends RankingFacts {
  readonly disks: readonly ReadDisk[];
}

/** No cluster serves. The disks show whether a majority can be started, and otherwise which one is the best source. */
export function fromDisks(notes: Deliberation): Decision {
  const ranking = rankUsableDisks(notes);
  const decision = findDisagreement(notes, ranking) ?? fromRanking(notes, ranking);
  return { ...decision, ranked: hostNames(ranking) };
}

function hostNames({ disks }: Pick<Ranking, 'disks'>): string[] {
  return disks.map(({ host }) => host.name);
}

function rank({ inquiry }: Deliberation, disks: readonly ReadDisk[]): Ranking {
  return { disks, ...inquiry.ask('ranking', { hosts: hostNames({ disks }) }) };
}

function rankUsableDisks(notes: Deliberation): Ranking {
  const all = notes.read(notes.hosts);
  const used = all.filter((disk) => !isBlank(disk));
  const ranking = rank(notes, used.length > 0 || notes.facts.backup !== null ? used : all.filter(hasLog));
  return notes.kept === null ? ranking : narrowTo(notes, notes.kept, ranking);
}

/** Leaves out the disks of other clusters and of other histories than that of the kept host. */
function narrowTo(notes: Deliberation, { name }: HostFacts, ranking: Ranking): Ranking {
  const { disks, outcome } = ranking;
  const isMixed = hasSeveralClusters(outcome);
  if (!isMixed && outcome.histories.length === 0) return ranking;
  const cluster = isMixed ? outcome.clusters.find(({ labels }) => labels.includes(name))?.labels : undefined;
  const history = outcome.histories.find(({ members }) => members.includes(name))?.members;
  const labels = history ?? cluster ?? [name];
  const kept = disks.filter(({ host }) => labels.includes(host.name));
  return rank(notes, kept);
}

function findDisagreement(notes: Deliberation, { outcome, disks }: Ranking): Decision | null {
  const { clusters, histories } = outcome;
  if (hasSeveralClusters(outcome))
    return notes.disagreement(
      `the hosts hold data of different clusters: ` +
        showList(clusters.map(({ clusterId, labels }) => `${clusterId ?? 'one'} on ${showList(labels)}`)),
    );
  if (histories.length > 0)
    return notes.disagreement(
      `different writes were committed on ${histories.map(({ members }) => showList(members)).join(' than on ')}`,
    );
  const { backup, run } = notes.facts;
  const isRestored = run.rebuild !== null && 'restored' in run.rebuild.from;
  if (backup === null || isRestored || !isForeign(backup.snapshot, serversOn(disks))) return null;
  return foreignSnapshot(notes, backup, disks);
}

function foreignSnapshot(notes: Deliberation, backup: BackupFacts, disks: readonly ReadDisk[]): Decision {
  const holders = disks.map(({ host }) => host);
  return notes.foreignSnapshot(backup, holders);
}

function fromRanking(notes: Deliberation, ranking: Ranking): Decision {
  const { backup } = notes.facts;
  const { report, clusterId } = ranking.outcome;
  const source = ranking.disks.find(({ host }) => host.name === report.source);
  if (source === undefined)
    return backup === null ? noSource(notes, ranking) : restore(notes, ranking, 'No host has usable data', null);

  const placements = ranking.disks.map((disk) => ({ host: disk.host, addresses: recordedAddresses(disk, source) }));
  noteMoves(notes, placements, report.nothingToRecover !== undefined && !notes.isOverridden('quorum-present'));
  const cluster = { clusterId, memberId: source.evidence.report.memberId, voters: report.quorum.voters };
  const startable = findStartable(notes, ranking, source);
  if (startable !== null && !notes.isOverridden('quorum-present'))
    return { ...startMajority(notes, startable), ...cluster };
  const restored = backup === null ? null : preferBackup(notes, backup, ranking, source);
  if (restored !== null) return restored.conflict === null ? { ...restored, voters: cluster.voters } : restored;
  return refuseRecovery(notes, ranking, source) ?? { ...recover(notes, ranking, source), ...cluster };
}

/** The source has the newest configuration. */
function recordedAddresses(disk: ReadDisk, source: ReadDisk): readonly string[] {
  const own = recordedMember(disk);
  const newest = source.evidence.report.confState?.members.find(({ id }) => id === own?.id);
  return (newest ?? own)?.addresses ?? [];
}

function noSource(notes: Deliberation, { disks, outcome }: Ranking): Decision {
  const faults = disks.map(
    ({ host, fault }) => `${host.name}: ${fault ?? outcome.refused ?? 'it cannot be the source'}`,
  );
  return notes.conflict(
    new NoSourceError(
      faults.length === 0
        ? `there is no data on ${showList(names(notes.hosts), 'or')}`
        : `no host has usable data (${faults.join('; ')})`,
      notes.facts.missing.length > 0
        ? 'Run this again when another host is back, or restore a backup: add --snapshot <file>'
        : 'Restore a backup: add --snapshot <file>',
    ),
  );
}

/** The hosts that can be started on their data, if they reach each other and complete a majority. */
function findStartable(notes: Deliberation, ranking: Ranking, source: ReadDisk): HostFacts[] | null {
  const voters = votersOn(source);
  const present = ranking.outcome.report.nothingToRecover?.start;
  const isVoter = (disk: ReadDisk): boolean => voters.some(({ id }) => id === recordedMember(disk)?.id);
  const intact = ranking.disks.filter(
    (disk) => present?.includes(disk.host.name) ?? (disk.fault === null && isVoter(disk)),
  );
  if (isOutvoted(intact, voters.length)) return null;
  const hosts = intact.map(({ host }) => host);
  const inPlace = intact.filter(({ host }) => !notes.moves.has(host));
  // A server that is alone needs no address.
  if (present !== undefined && (inPlace.length === intact.length || isAlone(notes, voters.length))) return hosts;

  // Voters may be running on hosts that were not named or cannot be reached. They count towards a majority.
  const alive = askOtherVoters(notes, source).filter(({ life }) => life === 'lives').length;
  const reachable = inPlace.filter(isVoter).length;
  if ((alive === 0 && present === undefined) || reachable === 0 || alive + reachable < quorumOf(voters.length))
    return null;
  // A member that has moved takes no part in the election, so the others must have all that it knows to be committed.
  const last = Math.max(...inPlace.map(({ evidence }) => evidence.report.lastEntry.index));
  if (intact.some(({ evidence }) => evidence.report.commitFloor > last)) return null;
  return notes.facts.product.learnsNewAddresses ? hosts : inPlace.map(({ host }) => host);
}

function isAlone({ facts }: Deliberation, voters: number): boolean {
  return voters === 1 && facts.hosts.length + facts.missing.length === 1;
}

function startMajority(notes: Deliberation, startable: readonly HostFacts[]): Decision {
  if (notes.facts.backup !== null) notes.noteUnusedSnapshot('a majority can be started');
  const hosts = notes.hosts.map((host) => (startable.includes(host) ? notes.act(host, 'start') : notes.join(host)));
  const isClaimed = notes.hosts.some(({ state, view }) => state?.state === 'serving' && view === null);
  const leader = isClaimed ? 'No leader could be confirmed' : 'No leader is elected';
  return {
    ...NO_CHANGE,
    situation: startable.length < hosts.length ? 'replace' : 'start',
    summary: `${leader}, but the data on ${showList(names(startable))} is intact and completes a majority.`,
    hosts,
    loss: notes.loss,
  };
}

/** Returns the restore if the backup holds more than the source, and otherwise notes that it is not used. */
function preferBackup(notes: Deliberation, backup: BackupFacts, ranking: Ranking, source: ReadDisk): Decision | null {
  const { name } = source.host;
  const { lastEntry, appliedIndex, state } = source.evidence.report;
  // The log holds writes that the database has not applied yet, so the snapshot must be ahead of both.
  const unapplied = lastEntry.index - (appliedIndex ?? lastEntry.index);
  const revision = state?.revision == null ? null : state.revision + unapplied;
  if (notes.kept === null && isAhead(backup.snapshot, lastEntry.index, revision))
    return serversOf(backup.snapshot).length === 0
      ? foreignSnapshot(notes, backup, ranking.disks)
      : restore(notes, ranking, `The snapshot is further on than ${name}`, null);
  if (notes.kept === null && notes.facts.run.rebuild === null) {
    const { isReplayed, refusal, doubt } = notes.inquiry.ask('restore', { hosts: hostNames(ranking), rival: name });
    if (isReplayed || refusal !== null)
      return restore(notes, ranking, `The snapshot and the log hold more than ${name}`, name);
    if (doubt !== null) notes.risks.push(doubt);
  }
  notes.noteUnusedSnapshot(`${name} holds at least as much`);
  return null;
}

function restore(notes: Deliberation, ranking: Ranking, why: string, rival: string | null): Decision {
  const { refusal, effect, loss, risks } = notes.inquiry.ask('restore', { hosts: hostNames(ranking), rival });
  if (refusal !== null) return notes.conflict(refusal);
  const [first] = notes.hosts as [HostFacts];
  notes.risks.push(...risks);
  return {
    ...NO_CHANGE,
    situation: 'restore',
    summary: `${why}, so ${effect}.`,
    hosts: notes.aroundSource(first.name, 'restore'),
    clusterId: ranking.outcome.clusterId,
    source: notes.facts.backup?.snapshot.path ?? null,
    rival,
    loss,
  };
}

function refuseRecovery(
  notes: Deliberation,
  { loss, outcome }: Ranking,
  { host: { name } }: ReadDisk,
): Decision | null {
  const givenUp = [...notes.replaced].filter(({ hasFiles }) => hasFiles);
  if (givenUp.length > 0 && notes.kept === null)
    return notes.disagreement(
      `without ${showList(names(givenUp))} there is no majority, and a recovery from ${name} may lose writes`,
      `Leave out --replace. To recover from ${name} anyway, add --keep ${name}`,
    );
  if (loss.verdict !== 'certain' || notes.isOverridden('certain-loss')) return null;
  return notes.conflict(
    new RefusedError(
      'certain-loss',
      `a recovery from ${name} would certainly lose committed writes. ${outcome.report.loss.statement}`,
      'First try to bring back another host. To accept the loss, add --override certain-loss',
    ),
  );
}

function recover(notes: Deliberation, ranking: Ranking, source: ReadDisk): Decision {
  const { name } = source.host;
  checkSourceIdentity(notes, source);
  checkOtherVoters(notes, source);
  const doubts = findDoubts(notes, ranking, source);
  return {
    ...NO_CHANGE,
    situation: 'recover',
    summary: `${whyRecover(notes, ranking)}, and ${name} holds the most data.`,
    hosts: notes.aroundSource(name, 'recover'),
    source: name,
    loss: withDroppedTail(notes, ranking, source, withDoubts(ranking.loss, doubts)),
    doubts,
  };
}

function whyRecover(notes: Deliberation, { disks, outcome }: Ranking): string {
  const { nothingToRecover, quorum } = outcome.report;
  if (isOutvoted(disks, quorum.voters)) return 'A majority of the disks lacks writes that were committed';
  if (nothingToRecover === undefined) return `The majority of the ${quorum.voters} voters is lost`;
  if (notes.isOverridden('quorum-present')) return 'A recovery is asked for although a majority is intact';
  notes.risks.push(
    'If the recorded addresses do lead to these hosts, for example through NAT, start the servers yourself.',
  );
  return quorum.voters === 1
    ? 'The only member is recorded at an address that has changed'
    : 'The members know each other by addresses that have changed';
}

/** The proof that nothing is lost assumes that each disk holds what its member last wrote. */
function findDoubts(notes: Deliberation, { disks, outcome }: Ranking, source: ReadDisk): Decision['doubts'] {
  const moved = disks.filter(({ host }) => notes.moves.has(host));
  const isCopy = findOriginals(notes, source).length > 0;
  const isStale = isOutvoted(disks, outcome.report.quorum.voters);
  const lines = [
    isStale && 'That is not proven, because other disks are older copies. What only their members had is lost.',
    moved.length > 0 &&
      (isCopy
        ? 'That is not proven, because a disk at a new address is a copy of a member that still runs.'
        : 'If a disk at a new address is a copy, later writes on the original are lost. Keep that machine switched off.'),
  ].filter((line) => line !== false);
  return { verdict: isStale || isCopy ? 'possible' : 'none', lines };
}

/** This tool keeps the whole log of the source. An installer forces a new cluster, which cuts it at the commit index. */
function withDroppedTail(
  notes: Deliberation,
  { outcome }: Ranking,
  { host, evidence }: ReadDisk,
  loss: Decision['loss'],
): Decision['loss'] {
  const { installer } = notes.facts;
  const { commitFloor, lastEntry } = evidence.report;
  if (installer === undefined || lastEntry.index <= commitFloor) return loss;
  const proven = outcome.ranking.floor.index;
  // A server that runs may know of a commit that it has not written down yet.
  const isCertain = proven > commitFloor && !host.isRunning;
  if (isCertain && !notes.isOverridden('certain-loss')) {
    const [better] = [...notes.disks.values()].filter((disk) => disk.evidence.report.commitFloor >= proven);
    const other =
      better && `To reset ${better.host.name} instead, add --keep ${better.host.name} --replace ${host.name}. `;
    notes.obstacles.push(
      new RefusedError(
        'certain-loss',
        `a reset of ${host.name} would drop the committed entries after ${commitFloor}`,
        `${other ?? ''}To accept the loss, add --override certain-loss`,
      ),
    );
  }
  const statement = [
    `Entries up to ${commitFloor} are safe. The log of ${host.name} goes on to ${lastEntry.index}, but the reset of ` +
      `${installer} drops the rest, unless ${host.name} knows by then that it is committed.`,
    proven > commitFloor
      ? `Another disk shows that entries up to ${proven} were committed.`
      : 'It may have been acknowledged.',
    ...(outcome.report.loss.verdict === 'unknown' ? ['Whether the lost members committed more is unknown.'] : []),
  ].join(' ');
  const verdict = isCertain || loss.verdict === 'certain' ? 'certain' : 'possible';
  // The first line is the statement for a recovery that keeps the rest.
  return { verdict, lines: [statement, ...loss.lines.slice(1)] };
}

/** The recovered cluster has one member, and the server on the source has to be that member. */
function checkSourceIdentity(notes: Deliberation, source: ReadDisk): void {
  const { host, evidence } = source;
  const members = evidence.report.confState?.members ?? [];
  const { selfAddress } = notes.facts.flags;
  if (selfAddress !== null)
    notes.moves.set(host, { from: recordedAddresses(source, source)[0] ?? '', to: selfAddress });
  if (notes.moves.get(host)?.to === null)
    notes.obstacles.push(
      new UsageError(
        `the settings on ${host.name} do not show at which of its addresses the other members will reach it`,
        `Add --self-address with the peer address of ${host.name}, in the form of ${notes.moves.get(host)?.from}`,
      ),
    );
  if (evidence.report.memberId === null && members.length > 1 && recordedMember(source) === undefined)
    notes.obstacles.push(
      new RefusedError(
        'unknown-server',
        `the settings on ${host.name} are not those of any member in its data, and the data does not say whose it is`,
        `Give the server the id of the machine that this disk comes from: ${showList(
          members.map(({ id }) => id),
          'or',
        )}`,
      ),
    );
}
