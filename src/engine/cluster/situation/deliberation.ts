import { type InspectorError, RefusedError, UsageError } from '../../errors.ts';
import { asSentence, showList } from '../../model/measure-words.ts';
import type { RunReport } from '../../model/run-report.ts';
import { type Fact, observed } from '../fact.ts';
import { type HistoryComparison, notCompared, type UnsharedWrites } from '../history.ts';
import { type HostFacts, mayHaveFiles, provenCluster } from '../view.ts';
import {
  type DiskRelation,
  type Dispute,
  type Draft,
  type HostDecision,
  type Move,
  names,
  NO_CHANGE,
} from './decision.ts';
import type { BackupFacts, CourseFacts, HostHistory, Inquiry } from './facts.ts';
import { hasLog, isBlank, isCommittedOn } from './judge.ts';
import type { ReadDisk } from './members.ts';

const NO_HISTORY: HostHistory = {
  rejoin: null,
  mayHoldOldData: false,
  isRenewed: false,
  isGivenUp: false,
  failedStart: null,
};

/** The working notes of one decision. It begins empty in every call of `decideCourse`, and does no input or output. */
export class Deliberation {
  readonly hosts: readonly HostFacts[];
  /** The host that `--keep` names. */
  readonly kept: HostFacts | null;
  /** The hosts that `--replace` names. */
  readonly replaced = new Set<HostFacts>();
  /** The hosts that join as new members whatever their data holds. */
  readonly discarded: Set<HostFacts>;
  readonly disks = new Map<HostFacts, ReadDisk>();
  readonly moves = new Map<HostFacts, Move>();
  readonly risks: string[] = [];
  readonly obstacles: InspectorError[] = [];
  readonly relations = new Map<HostFacts, DiskRelation>();
  /** The hosts that follow the leader of the cluster that is kept, and hold the same data. */
  readonly followers = new Set<HostFacts>();
  /** The hosts of a cluster to which no client has written. */
  readonly unused = new Set<HostFacts>();
  /** The hosts for which a comparison of logs would prove nothing, with what they hold. */
  readonly strangers = new Map<HostFacts, Fact<UnsharedWrites>>();
  /** The hosts of the old cluster that have returned after a rebuild, with the writes that it did not keep. */
  readonly leftBehind = new Map<HostFacts, HistoryComparison['unshared']>();
  /** What a forced start has lost before this run. */
  readonly earlierLosses: RunReport['loss'][] = [];
  /** Whether a start counts on voters that run on other machines. */
  hasUnreadVoters = false;
  /** The old voters for which something answers, on machines that are not among the hosts. */
  heardVoters: readonly string[] = [];

  /** @throws {UsageError} If `--keep` or `--replace` names no host that can be reached, or both name the same. */
  constructor(
    readonly facts: CourseFacts,
    readonly inquiry: Inquiry,
  ) {
    const { flags, run } = facts;
    this.hosts = facts.hosts;
    this.kept = flags.keep === null ? null : this.named(flags.keep, '--keep');
    for (const word of flags.replace) {
      // The command of a rewind names every host, and must stay the same when a missing one is back.
      if (facts.backup?.point !== undefined && facts.missing.some(({ host }) => host === word.replace(/^.*@/, '')))
        continue;
      const host = this.named(word, '--replace');
      if (host === this.kept) throw new UsageError(`--keep and --replace both name ${word}`, 'Choose one of them');
      // When a command is repeated, a host that it has already replaced stays as it is.
      if (!run.repeated.includes(word) || !this.historyOf(host).isRenewed) this.replaced.add(host);
    }
    this.discarded = new Set(this.replaced);
  }

  private named(word: string, flag: string): HostFacts {
    const host = this.hosts.find(({ name, target }) => name === word || target === word);
    if (host !== undefined) return host;
    throw new UsageError(
      `${flag} ${word} is not one of the hosts that can be reached`,
      `Those are ${showList(names(this.hosts))}`,
    );
  }

  historyOf({ name }: HostFacts): HostHistory {
    return this.facts.run.hosts.get(name) ?? NO_HISTORY;
  }

  isOverridden(rule: string): boolean {
    return this.facts.flags.overrides.includes(rule);
  }

  discard(hosts: readonly HostFacts[]): void {
    for (const host of hosts) this.discarded.add(host);
  }

  /** Reads the disks of those of the hosts whose data may be kept. */
  read(hosts: readonly HostFacts[]): ReadDisk[] {
    return this.readAll(hosts.filter((host) => !this.discarded.has(host)));
  }

  readAll(hosts: readonly HostFacts[]): ReadDisk[] {
    const wanted = hosts.filter(mayHaveFiles);
    const subjects = wanted.map(({ name }) => ({ host: name }));
    return this.inquiry.askAll('disk', subjects).map((facts, at) => {
      const disk = { ...facts, host: wanted[at] as HostFacts };
      this.disks.set(disk.host, disk);
      return disk;
    });
  }

  /** Compares a disk with the history of another host. The other disks may prove its writes committed. */
  compare(disk: ReadDisk, survivor: HostFacts): HistoryComparison {
    // The logs of servers that follow a leader grow while they are read.
    if ([disk.host, survivor].every(({ state, cluster }) => state?.state === 'serving' && !cluster.isKnown))
      return notCompared('its log may still be growing');
    const found = this.inquiry.ask('history', { host: disk.host.name, survivor: survivor.name });
    const writes = found.unshared.isKnown ? found.unshared.value : null;
    const others = [...this.disks.values()].filter(({ host }) => host !== survivor && !this.followers.has(host));
    if (writes === null || !isCommittedOn(others, disk, writes.from)) return found;
    return { unshared: observed({ ...writes, isCommitted: true }), isForked: true };
  }

  act(host: HostFacts, action: HostDecision['action']): HostDecision {
    const move = this.moves.get(host);
    const relation = this.relations.get(host);
    const { rebuild } = this.facts.run;
    // Until the server has started on it, the new data of some products looks like an unfinished recovery.
    const isRebuilt = rebuild?.host === host.name && rebuild.stage === 'rebuilt' && !host.isRunning;
    const found = isRebuilt ? 'stopped, rebuilt' : describeHost(host, this.disks.get(host), relation);
    return { host: host.name, action, found, ...(move && { move }), ...(relation && { relation }) };
  }

  /** The host enters the cluster as a new member, after its files have been set aside. */
  join(host: HostFacts): HostDecision {
    return this.act(host, mayHaveFiles(host) ? 'rejoin' : 'join');
  }

  /** The source becomes a cluster of one, and the other hosts join it. */
  aroundSource(source: string, action: 'recover' | 'restore'): HostDecision[] {
    return this.hosts.map((host) => (host.name === source ? this.act(host, action) : this.join(host)));
  }

  noteUnusedSnapshot(why: string): void {
    const all = names(this.hosts).join(',');
    this.risks.push(`The snapshot is not used, because ${why}. To go back to it anyway, add --replace ${all}.`);
  }

  foreignSnapshot({ snapshot, flag }: BackupFacts, holders: readonly HostFacts[]): Draft {
    return this.disagreement(
      `the snapshot ${snapshot.path} shares no server with the data on ${showList(names(holders))}, ` +
        'so it seems to be of another cluster',
      `Check the file and the host names, or ${flag === 'profile' ? 'add --no-repo' : `leave out ${flag}`}. Only if the file is right and every member has ` +
        'been replaced since it was taken, give up the data of the hosts with --replace',
    );
  }

  /** A disagreement between the hosts themselves. */
  dispute(about: Dispute['about'], hosts: readonly HostFacts[], reason: string, hint?: string): Draft {
    return { ...this.disagreement(reason, hint), dispute: { about, hosts: names(hosts) } };
  }

  disagreement(
    reason: string,
    hint = 'Check the host names. To keep the cluster of one host and set all other data aside, add --keep <host>',
  ): Draft {
    return this.conflict(new RefusedError('hosts-disagree', reason, hint));
  }

  conflict(conflict: InspectorError): Draft {
    const reason = conflict instanceof RefusedError ? conflict.reason : conflict.message;
    return {
      ...NO_CHANGE,
      situation: 'conflict',
      summary: asSentence(reason, names(this.hosts)),
      hosts: this.hosts.map((host) => this.act(host, 'keep')),
      conflict,
    };
  }
}

/** Describes a host by the state of its server and, if it was read, by its disk. */
function describeHost(host: HostFacts, disk: ReadDisk | undefined, relation: DiskRelation | undefined): string {
  const state = describeServer(host);
  if (!mayHaveFiles(host)) return `${state}, no data`;
  if (disk === undefined) return state;
  if (isBlank(disk) && !hasLog(disk)) return `${state}, empty data`;
  if (disk.fault === null) return `${state}, log to ${disk.evidence.report.lastEntry.index}`;
  // A server also refuses to start on sound data that records its removal.
  return `${state}, ${relation === 'removed' ? 'not a member' : 'data damaged'}`;
}

function describeServer(host: HostFacts): string {
  const { state } = host;
  if (state === null) return 'stopped';
  if (provenCluster(host) !== null) return state.isLeader ? 'leader' : 'serving';
  switch (state.state) {
    case 'sealed':
    case 'removed':
    case 'denied':
      return state.state;
    case 'empty':
      return 'not a member';
    case 'closed':
    case 'silent':
      return 'not answering';
    case 'serving':
      // The server names a leader, and a read through it failed. That does not prove that there is no leader.
      return 'leader not confirmed';
    case 'no-leader':
      return state.isMute === true ? 'not answering' : 'no leader';
  }
}
