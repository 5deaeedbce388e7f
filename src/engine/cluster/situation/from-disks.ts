import { NoSourceError, RefusedError, UsageError } from '../../errors.ts';
import { showList } from '../../model/measure-words.ts';
import type { RunReport } from '../../model/run-report.ts';
import type { Salvage } from '../../model/salvage.ts';
import { serversOf } from '../../model/snapshot-file.ts';
import { describeCutFiles } from '../disks/verdict.ts';
import { describeCut, worstLoss } from '../verdicts.ts';
import { type HostFacts, mayHaveFiles, provenCluster } from '../view.ts';
import { noteMoves, noteUnlistedAddress } from './addresses.ts';
import { type Draft, names, NO_CHANGE } from './decision.ts';
import type { Deliberation } from './deliberation.ts';
import type { BackupFacts } from './facts.ts';
import { chooseSalvage } from './from-salvage.ts';
import {
  hasLog,
  hasRivalEntries,
  hasSeveralClusters,
  isAhead,
  isBlank,
  isForeign,
  isOutvoted,
  serversOn,
} from './judge.ts';
import { leadsAlone, type Ranking, type ReadDisk, recordedMember, votersOn } from './members.ts';
import { checkOtherVoters, findOriginals } from './old-voters.ts';
import { findStartable, hasCommittedMore, startMajority } from './start.ts';

/** No cluster serves. The disks show whether a majority can be started, and otherwise which one is the best source. */
export function fromDisks(notes: Deliberation): Draft {
  const ranking = rankUsableDisks(notes);
  const decision = findDisagreement(notes, ranking) ?? fromRankingOrSalvage(notes, ranking);
  return { ...decision, ranked: decision.ranked ?? hostNames(ranking) };
}

/** Whether members that join the only voter could end up with less than it has. */
export function needsNewLog(notes: Deliberation, { name }: HostFacts): boolean {
  const { product, run, installer } = notes.facts;
  if (!product.forcingCutsLog || run.rebuild !== null || installer !== undefined) return false;
  const isAhead = notes.inquiry.ask('aheadOfLog', { host: name });
  if (isAhead.isKnown) return isAhead.value;
  notes.risks.push(
    `It is not known whether new members get all data of ${name}, because ${isAhead.reason}. Each is compared with it before it gets a vote.`,
  );
  return false;
}

/** A forced start loses writes silently, and the other disks that would show them may be gone. */
export function noteCutCommands(notes: Deliberation, { name }: HostFacts): void {
  const { product, run, installer } = notes.facts;
  if (!product.forcingCutsLog || run.rebuild !== null || installer !== undefined) return;
  const cut = notes.inquiry.ask('cutCommands', { host: name });
  if (cut !== null) notes.earlierLosses.push(describeCut(name, cut));
}

/** No other member gives the only voter back what it has cut from its own log. */
function noteCutFiles(notes: Deliberation, source: ReadDisk): void {
  const lines = votersOn(source).length === 1 ? describeCutFiles(source.evidence) : [];
  if (lines.length > 0) notes.earlierLosses.push({ verdict: 'possible', lines });
}

/** Recovers the only voter from its own data, so that new members get its database instead of its log. */
export function renewLog(notes: Deliberation, host: HostFacts): Draft {
  const ranking = rank(notes, notes.read([host]));
  const source = findSource(ranking);
  if (source === undefined && provenCluster(host) !== null)
    return notes.conflict(
      new NoSourceError(
        `${host.name} needs a new log before others can join, and its files could not be read while it serves`,
        'Clients may be writing to them. Save a snapshot, ' +
          `pause the clients or stop the server on ${host.name}, and run this again`,
      ),
    );
  if (source === undefined) return noSource(notes, ranking);
  if (host.isRunning) notes.risks.push(`The cluster does not serve while ${host.name} is stopped for this.`);
  const why = `The database of ${host.name} may hold writes that a forced start has cut from its log`;
  return {
    ...recover(notes, ranking, source, `${why}, so it needs a new log before others can join.`),
    clusterId: ranking.outcome.clusterId,
    voters: 1,
    ranked: [host.name],
    renewsLog: true,
  };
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
  return notes.kept === null ? ranking : withoutRivals(notes, narrowTo(notes, notes.kept, ranking));
}

/** Leaves out a source that lacks committed writes of the kept host, where the ranking alone does not see two histories. */
function withoutRivals(notes: Deliberation, ranking: Ranking): Ranking {
  const kept = ranking.disks.find(({ host }) => host === notes.kept);
  const source = findSource(ranking);
  if (kept === undefined || source === undefined || source === kept || !hasCommittedMore(notes, kept, source))
    return ranking;
  const rest = rank(
    notes,
    ranking.disks.filter((disk) => disk !== source),
  );
  return findSource(rest) === undefined ? ranking : withoutRivals(notes, rest);
}

function findSource({ disks, outcome }: Ranking): ReadDisk | undefined {
  return disks.find(({ host }) => host.name === outcome.report.source);
}

/** Leaves out the disks of other clusters and of other histories than that of the kept host. */
function narrowTo(notes: Deliberation, chosen: HostFacts, ranking: Ranking): Ranking {
  const { name } = chosen;
  const { disks, outcome } = ranking;
  const isMixed = hasSeveralClusters(outcome);
  if (!isMixed && outcome.histories.length === 0 && !hasRivalEntries(outcome)) return ranking;
  const cluster = isMixed ? outcome.clusters.find(({ labels }) => labels.includes(name))?.labels : undefined;
  const history = outcome.histories.find(({ members }) => members.includes(name))?.members;
  const labels = history ?? cluster ?? [name];
  const kept = disks.filter(({ host }) => labels.includes(host.name));
  // The disks that remain may have parted too.
  return kept.length < disks.length ? narrowTo(notes, chosen, rank(notes, kept)) : rank(notes, kept);
}

function findDisagreement(notes: Deliberation, { outcome, disks }: Ranking): Draft | null {
  const { clusters, histories } = outcome;
  const hosts = disks.map(({ host }) => host);
  if (hasSeveralClusters(outcome))
    return notes.dispute(
      'clusters',
      hosts,
      `the hosts hold data of different clusters: ` +
        showList(clusters.map(({ clusterId, labels }) => `${clusterId ?? 'one'} on ${showList(labels)}`)),
    );
  if (histories.length > 0)
    return notes.dispute(
      'histories',
      hosts,
      `different writes were committed on ${histories.map(({ members }) => showList(members)).join(' than on ')}`,
    );
  if (outcome.refused !== null && hasRivalEntries(outcome)) return notes.dispute('histories', hosts, outcome.refused);
  const { backup, run } = notes.facts;
  const isRestored = run.rebuild !== null && 'restored' in run.rebuild.from;
  if (backup === null || isRestored || !isForeign(backup.snapshot, serversOn(disks))) return null;
  return foreignSnapshot(notes, backup, disks);
}

function foreignSnapshot(notes: Deliberation, backup: BackupFacts, disks: readonly ReadDisk[]): Draft {
  const holders = disks.map(({ host }) => host);
  return notes.foreignSnapshot(backup, holders);
}

function fromRankingOrSalvage(notes: Deliberation, ranking: Ranking): Draft {
  const { used, offer, hopeless } = chooseSalvage(notes, ranking);
  const source = used === null ? undefined : findSource(used);
  if (used !== null && source !== undefined) return fromSalvage(notes, used, source);
  const draft = fromRanking(notes, ranking);
  const isRebuild = draft.situation === 'recover' || draft.situation === 'restore';
  if (isRebuild) notes.risks.push(...(offer === null ? hopeless : [`${offer}.`]));
  if (draft.conflict !== null && (offer !== null || hopeless.length > 0))
    Object.assign(draft.conflict, {
      hint: `${offer === null ? hopeless.join(' ') : `${offer}.`} ${draft.conflict.hint}`,
    });
  return offer === null || (!isRebuild && draft.conflict === null) ? draft : { ...draft, offersSalvage: true };
}

function fromSalvage(notes: Deliberation, ranking: Ranking & { readonly salvage: Salvage }, source: ReadDisk): Draft {
  const { outcome, salvage } = ranking;
  const placements = ranking.disks.map((disk) => ({ host: disk.host, addresses: recordedAddresses(disk, source) }));
  noteMoves(notes, placements, false);
  const { name } = source.host;
  const extent = salvage.result === 'exact' ? 'can be repaired' : 'can be salvaged in part';
  const summary = `The data on ${name} is damaged, and ${extent}. No other host holds as much.`;
  const alone = `The data on ${name} is damaged, and ${extent}.`;
  if (notes.facts.backup !== null)
    notes.risks.push('The snapshot is not restored, because the salvage keeps later writes.');
  return (
    refuseRecovery(notes, ranking, source) ?? {
      ...recover(notes, ranking, source, ranking.disks.length > 1 ? summary : alone),
      clusterId: outcome.clusterId,
      memberId: source.evidence.report.memberId,
      voters: countVoters(ranking, source),
      salvage,
    }
  );
}

function fromRanking(notes: Deliberation, ranking: Ranking): Draft {
  const { backup } = notes.facts;
  const { report, clusterId } = ranking.outcome;
  const source = findSource(ranking);
  if (source === undefined && backup !== null) return restoreBackup(notes, ranking, 'No host has usable data', null);
  if (source === undefined) return fromNonVoter(notes, ranking) ?? noSource(notes, ranking);

  const placements = ranking.disks.map((disk) => ({ host: disk.host, addresses: recordedAddresses(disk, source) }));
  noteMoves(notes, placements, report.nothingToRecover !== undefined && !notes.isOverridden('quorum-present'));
  const cluster = { clusterId, memberId: source.evidence.report.memberId, voters: countVoters(ranking, source) };
  const startable = findStartable(notes, ranking, source);
  const isOnlyVoter = leadsAlone(source) && notes.hosts.length > 1;
  if (isOnlyVoter) noteCutCommands(notes, source.host);
  if (startable !== null && !notes.isOverridden('quorum-present')) {
    if (isOnlyVoter && needsNewLog(notes, source.host)) return renewLog(notes, source.host);
    noteCutFiles(notes, source);
    return { ...startMajority(notes, startable, source), ...cluster };
  }
  const restored = backup === null ? null : preferBackup(notes, backup, ranking, source);
  if (restored !== null) return restored.conflict === null ? { ...restored, voters: cluster.voters } : restored;
  const summary = `${whyRecover(notes, ranking, source)}, and ${source.host.name} holds the most data.`;
  return refuseRecovery(notes, ranking, source) ?? { ...recover(notes, ranking, source, summary), ...cluster };
}

/** The last copy may be on a learner or on a removed member. No write has waited for it, so a person has to choose it. */
function fromNonVoter(notes: Deliberation, { disks, outcome }: Ranking): Draft | null {
  if (!outcome.ranking.order.some(({ member }) => member.role === 'learner' || member.role === 'none')) return null;
  const ranking = { disks, ...notes.inquiry.ask('ranking', { hosts: hostNames({ disks }), admitsNonVoters: true }) };
  const source = findSource(ranking);
  if (source === undefined) return null;
  const { name } = source.host;
  const doubt = `${name} is not a voter, so it may lack any number of the last writes`;
  if (notes.kept !== source.host) {
    const hint = `Bring back the host of a voter, or restore a backup with --snapshot <file>. To recover from ${name}, add --keep ${name}`;
    const conflict = notes.conflict(new NoSourceError(`no voter has usable data, and ${doubt}`, hint));
    return { ...conflict, dispute: { about: 'loss', hosts: [name] } };
  }
  const draft = recover(notes, ranking, source, `No voter has usable data, and ${name} holds the last copy.`);
  const risk: RunReport['loss'] = { verdict: 'possible', lines: [`${doubt}.`] };
  return {
    ...draft,
    rebuildLoss: worstLoss([draft.rebuildLoss ?? ranking.loss, risk]),
    doubts: [...(draft.doubts ?? []), risk],
    clusterId: ranking.outcome.clusterId,
    memberId: source.evidence.report.memberId,
    voters: countVoters(ranking, source),
    admitsNonVoters: true,
  };
}

/** The source has the newest configuration. */
function recordedAddresses(disk: ReadDisk, source: ReadDisk): readonly string[] {
  const own = recordedMember(disk);
  const newest = source.evidence.report.confState?.members.find(({ id }) => id === own?.id);
  return (newest ?? own)?.addresses ?? [];
}

function noSource(notes: Deliberation, { disks, outcome }: Ranking): Draft {
  const behind = outcome.ranking.order.find(({ lacks }) => lacks !== null);
  if (behind !== undefined) {
    const { label } = behind.member;
    const unusable = outcome.ranking.order
      .filter(({ member }) => member.barred !== null)
      .map(({ member }) => member.label);
    const reason = `${label} ${behind.disqualified}, and the data on ${showList(unusable)} cannot be the source`;
    const hint = `Restore a backup: add --snapshot <file>. To recover from ${label} without those entries, add --keep ${label} --replace ${unusable.join(',')}`;
    return { ...notes.conflict(new NoSourceError(reason, hint)), dispute: { about: 'loss', hosts: [label] } };
  }
  const faults = disks.map(({ host, fault }) => {
    const barred = outcome.ranking.order.find(({ member }) => member.label === host.name)?.member.barred ?? null;
    const reason = barred === null ? (outcome.refused ?? 'it cannot be the source') : `it ${barred}`;
    return `${host.name}: ${fault ?? reason}`;
  });
  const isBlankEverywhere = faults.length === 0;
  const reason = isBlankEverywhere
    ? `there is no data on ${showList(names(notes.hosts), 'or')}`
    : `no host has usable data (${faults.join('; ')})`;
  const restore = 'restore a backup: add --snapshot <file>';
  if (notes.facts.missing.length > 0)
    return notes.conflict(new NoSourceError(reason, `Run this again when another host is back, or ${restore}`));
  const hint = isBlankEverywhere
    ? `If the cluster has never served, only start its servers: doctor says why one fails. If it has lost its data, ${restore}`
    : 'Restore a backup: add --snapshot <file>';
  return notes.conflict(new NoSourceError(reason, hint));
}

/** Returns the restore if the backup holds more than the source, and otherwise notes that it is not used. */
function preferBackup(notes: Deliberation, backup: BackupFacts, ranking: Ranking, source: ReadDisk): Draft | null {
  const { name } = source.host;
  const { lastEntry, appliedIndex, state } = source.evidence.report;
  // The log holds writes that the database has not applied yet, so the snapshot must be ahead of both.
  const unapplied = lastEntry.index - (appliedIndex ?? lastEntry.index);
  const revision = state?.revision == null ? null : state.revision + unapplied;
  if (notes.kept === null && isAhead(backup.snapshot, lastEntry.index, revision))
    return serversOf(backup.snapshot).length === 0
      ? foreignSnapshot(notes, backup, ranking.disks)
      : restoreBackup(notes, ranking, `The snapshot is further on than ${name}`, null);
  if (notes.kept === null && notes.facts.run.rebuild === null) {
    const { isReplayed, refusal, doubt } = notes.inquiry.ask('restore', { hosts: hostNames(ranking), rival: name });
    if (isReplayed || refusal !== null)
      return restoreBackup(notes, ranking, `The snapshot and the log hold more than ${name}`, name);
    if (doubt !== null) notes.risks.push(doubt);
  }
  notes.noteUnusedSnapshot(`${name} holds at least as much`);
  return null;
}

export function restoreBackup(notes: Deliberation, ranking: Ranking, why: string, rival: string | null): Draft {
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
    rebuildLoss: loss,
  };
}

function refuseRecovery(notes: Deliberation, ranking: Ranking, { host: { name } }: ReadDisk): Draft | null {
  const { loss, outcome } = ranking;
  const isSalvaged = 'salvage' in ranking;
  const givenUp = [...notes.replaced].filter(mayHaveFiles);
  if (givenUp.length > 0 && notes.kept === null)
    return notes.disagreement(
      `without ${showList(names(givenUp))} there is no majority, and a recovery from ${name} may lose writes`,
      `Leave out --replace. To recover from ${name} anyway, add --keep ${name}`,
    );
  const isAccepted = notes.isOverridden('certain-loss') || (isSalvaged && notes.facts.flags.salvage === 'partial');
  if (loss.verdict !== 'certain' || isAccepted) return null;
  const conflict = notes.conflict(
    new RefusedError(
      'certain-loss',
      `a recovery from ${name} would certainly lose committed writes. ${outcome.report.loss.statement}`,
      'First try to bring back another host. To accept the loss, add --override certain-loss',
    ),
  );
  return { ...conflict, dispute: { about: 'loss', hosts: [name] } };
}

function recover(notes: Deliberation, ranking: Ranking, source: ReadDisk, summary: string): Draft {
  const { name } = source.host;
  checkSourceIdentity(notes, source);
  checkOtherVoters(notes, source);
  const doubts = findDoubts(notes, ranking, source);
  return {
    ...NO_CHANGE,
    situation: 'recover',
    summary,
    hosts: notes.aroundSource(name, 'recover'),
    source: name,
    survivors: [name],
    rebuildLoss: withDroppedTail(notes, ranking, source, worstLoss([ranking.loss, doubts])),
    doubts: [doubts],
  };
}

/** The quorum of a ranking is that of its proof, which may rest on any earlier configuration in the log. */
function countVoters({ outcome }: Pick<Ranking, 'outcome'>, source: ReadDisk): number {
  return votersOn(source).length || outcome.report.quorum.voters;
}

function whyRecover(notes: Deliberation, { disks, outcome }: Ranking, source: ReadDisk): string {
  const { nothingToRecover } = outcome.report;
  const voters = countVoters({ outcome }, source);
  if (isOutvoted(disks, votersOn(source))) return 'A majority of the disks lacks writes that were committed';
  if (nothingToRecover === undefined && voters === 1) return 'The only voter cannot be started as it is';
  if (nothingToRecover === undefined) return `The majority of the ${voters} voters is lost`;
  if (notes.isOverridden('quorum-present')) return 'A recovery is asked for although a majority is intact';
  if (notes.moves.size === 0) return 'No majority of the disks shares one history';
  notes.risks.push(
    'If the recorded addresses do lead to these hosts, for example through NAT, start the servers yourself.',
  );
  return voters === 1
    ? 'The only member is recorded at an address that has changed'
    : 'The members know each other by addresses that have changed';
}

/** The proof that nothing is lost assumes that each disk holds what its member last wrote. */
function findDoubts(notes: Deliberation, { disks }: Ranking, source: ReadDisk): RunReport['loss'] {
  const moved = disks.filter(({ host }) => notes.moves.get(host)?.from !== notes.moves.get(host)?.to);
  const isCopy = findOriginals(notes, source).length > 0;
  const isStale = isOutvoted(disks, votersOn(source));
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
  loss: RunReport['loss'],
): RunReport['loss'] {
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
  if (evidence.report.memberId !== null && recordedAddresses(source, source).length === 0)
    noteUnlistedAddress(notes, host);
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
