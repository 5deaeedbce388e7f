import { type InspectorError, RefusedError, UsageError } from '../../errors.ts';
import { asSentence, showList } from '../../model/measure-words.ts';
import { type Decision, type HostDecision, type Move, names, NO_CHANGE, NO_LOSS } from './decision.ts';
import type { BackupFacts, CourseFacts, HostFacts, HostHistory, Inquiry } from './facts.ts';
import { hasLog, isBlank } from './judge.ts';
import type { ReadDisk } from './members.ts';

const NO_HISTORY: HostHistory = { rejoin: null, mayHoldOldData: false, isRenewed: false };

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
  /** The writes that are given up although a cluster serves or can be started. */
  loss = NO_LOSS;

  /** @throws {UsageError} If `--keep` or `--replace` names no host that can be reached, or both name the same. */
  constructor(
    readonly facts: CourseFacts,
    readonly inquiry: Inquiry,
  ) {
    const { flags, run } = facts;
    this.hosts = facts.hosts;
    this.kept = flags.keep === null ? null : this.named(flags.keep, '--keep');
    for (const word of flags.replace) {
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
    const wanted = hosts.filter((host) => host.hasFiles && !this.discarded.has(host));
    const subjects = wanted.map(({ name }) => ({ host: name }));
    return this.inquiry.askAll('disk', subjects).map((facts, at) => {
      const disk = { ...facts, host: wanted[at] as HostFacts };
      this.disks.set(disk.host, disk);
      return disk;
    });
  }

  act(host: HostFacts, action: HostDecision['action']): HostDecision {
    const move = this.moves.get(host);
    return { host: host.name, action, found: describeHost(host, this.disks.get(host)), ...(move && { move }) };
  }

  /** The host enters the cluster as a new member, after its files have been set aside. */
  join(host: HostFacts): HostDecision {
    return this.act(host, host.hasFiles ? 'rejoin' : 'join');
  }

  /** The source becomes a cluster of one, and the other hosts join it. */
  aroundSource(source: string, action: 'recover' | 'restore'): HostDecision[] {
    return this.hosts.map((host) => (host.name === source ? this.act(host, action) : this.join(host)));
  }

  noteUnusedSnapshot(why: string): void {
    const all = names(this.hosts).join(',');
    this.risks.push(`The snapshot is not used, because ${why}. To go back to it anyway, add --replace ${all}.`);
  }

  foreignSnapshot({ snapshot, flag }: BackupFacts, holders: readonly HostFacts[]): Decision {
    return this.disagreement(
      `the snapshot ${snapshot.path} shares no server with the data on ${showList(names(holders))}, ` +
        'so it seems to be of another cluster',
      `Check the file and the host names, or leave out ${flag}. Only if the file is right and every member has ` +
        'been replaced since it was taken, give up the data of the hosts with --replace',
    );
  }

  disagreement(
    reason: string,
    hint = 'Check the host names. To keep the cluster of one host and set all other data aside, add --keep <host>',
  ): Decision {
    return this.conflict(new RefusedError('hosts-disagree', reason, hint));
  }

  conflict(conflict: InspectorError): Decision {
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
function describeHost(host: HostFacts, disk: ReadDisk | undefined): string {
  const state = describeServer(host);
  if (!host.hasFiles) return `${state}, no data`;
  if (disk === undefined) return state;
  if (isBlank(disk) && !hasLog(disk)) return `${state}, empty data`;
  return `${state}, ${disk.fault === null ? `log to ${disk.evidence.report.lastEntry.index}` : 'data damaged'}`;
}

function describeServer({ state, view }: HostFacts): string {
  if (state === null) return 'stopped';
  if (view !== null) return state.isLeader ? 'leader' : 'serving';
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
