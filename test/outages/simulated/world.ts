// A stand-in for servers and their disks. It follows the rules of Raft for votes and logs, one whole election or
// replication at a time, and like the real servers it compares entries only by index and term.
import type { BlockedVoter } from '../../../src/engine/model/block.ts';
import { comparePositions, quorumOf } from '../../../src/engine/model/raft.ts';
import type { HostJournal } from '../../../src/engine/sites/data/listing.ts';
import type { Holder } from '../../../src/engine/sites/transport.ts';
import type { Prng } from '../../sim/prng.ts';
import type { Process } from './scheduler.ts';

export type ProductName = 'etcd' | 'consul' | 'vault' | 'nomad';

export interface Member {
  readonly id: string;
  readonly address: string;
  readonly isLearner?: boolean;
}

export interface Entry {
  readonly index: number;
  readonly term: number;
  /** Set for the write of a client. */
  readonly key?: string;
  /** Set for a change of the voters. */
  readonly members?: readonly Member[];
}

export interface Disk {
  memberId: string;
  clusterId: string;
  term: number;
  /** Its index is 0 if there is none. */
  snapshot: { index: number; term: number; keys: string[]; members: readonly Member[] };
  log: Entry[];
  /** The commit index that etcd has written down. It may be behind `applied`. */
  commit: number;
  applied: number;
  keys: string[];
  damage: 'database' | 'log' | 'both' | null;
  isRestored: boolean;
  /** Whether a forced start has cut its log. */
  wasCut: boolean;
  /** By how much recoveries have raised its revision. */
  raisedBy?: number | undefined;
  /** Tells the data of each rebuild apart. The servers know nothing of it. */
  lineage?: string | undefined;
  /** The keys of the tool itself. */
  values: Readonly<Record<string, string | undefined>>;
}

export function copyDisk(disk: Disk): Disk {
  return { ...disk, log: [...disk.log], keys: [...disk.keys] };
}

/** A change of the data on a host, as its journal there records it. */
export interface Swap extends Pick<HostJournal, 'name' | 'at' | 'kept' | 'plan' | 'leavesNoFiles'> {
  state: HostJournal['state'];
  readonly before: Disk | null;
  readonly after: Disk | null;
}

/** With this setting, an empty etcd joins a cluster that has added it, and founds none. */
export const JOINS_EXISTING = 'joins-existing';
/** The address at which an empty server of the other products looks for a cluster. */
export const JOINS_THROUGH = 'retry_join';

/** The old and the new version of an upgrade. */
export const VERSIONS = {
  etcd: ['3.5.16', '3.5.17'],
  consul: ['1.20.1', '1.20.2'],
  vault: ['1.19.0', '1.19.1'],
  nomad: ['1.9.3', '1.9.4'],
} as const;

export const FLAWS = [
  'does not start',
  'crashes later',
  'listens in the wrong place',
  'fails the check',
  'hangs',
] as const;
export type Flaw = (typeof FLAWS)[number];

export const LEASE_MS = 15_000;

/** Each host has a second name, which ends like this. */
export const ALIAS = '-vpn';
export const withoutAlias = (name: string): string => name.replace(ALIAS, '');

/** A host or a StatefulSet, as the place of a lock and of records. */
export class Site {
  lock: { readonly holder: Holder; readonly process: Process } | null = null;
  /** The holder of the last generation. */
  last: Holder | null = null;
  /** The commands that have locked it, each with its lock, or with null once only its generation is checked. */
  readonly guards = new Map<Process, { readonly holder: Holder; readonly lock: Site['lock'] }>();
  readonly records = new Map<string, string>();
}

export class Machine extends Site {
  readonly name: string;
  readonly address: string;
  configuredName: string;
  disk: Disk | null = null;
  /** The copies that the tool has kept. */
  readonly kept: Disk[] = [];
  readonly swaps: Swap[] = [];
  /** Whether a server has run since the last swap. */
  isWritten = true;
  readonly settings = new Map<string, string>();
  /** The names of the settings that each change has added. */
  readonly formerSettings = new Map<string, string[]>();
  /** The version of its program, and that of its last process. */
  installed = '';
  version = '';
  starts = 0;
  /** The snapshots that upgrades have kept on it. */
  snapshots = 0;
  /** Whether its supervisor is about to start it again. */
  isSupervised = false;
  isOn = true;
  isRunning = false;
  isCut = false;
  /** Whether it follows its leader, which calls it unhealthy until it is started again. */
  isStalled = false;
  /** What Kubernetes knows of it. With `ran` and `did-not-run`, that is the last report of a lost node. */
  pod: 'reported' | 'ran' | 'did-not-run' | 'pending' | 'scaled-away' = 'reported';
  /** Whether it reaches only the other isolated machines. */
  isIsolated = false;
  /** The old voters that it keeps away, also after a reboot. */
  block: readonly BlockedVoter[] = [];
  /** Whether its pod has the stop mark. */
  isFenced = false;
  /** Whether its unit is kept from starting, because its member was taken out. */
  isRetired = false;
  /** How many requests it is going to miss. */
  misses = 0;
  leader: Machine | null = null;
  /** While it leads: the last entry that each member has acknowledged. */
  readonly matched = new Map<string, number>();
  /** The message with which its server has ended. */
  lastWords = '';

  constructor(number: number, network: string) {
    super();
    this.name = `host-${number}`;
    this.address = `${network}.${number}:2380`;
    this.configuredName = this.name;
  }
}

export const lastOf = ({ log, snapshot }: Disk): { index: number; term: number } => log.at(-1) ?? snapshot;
export const membersOf = ({ log, snapshot }: Disk) =>
  log.findLast(({ members }) => members)?.members ?? snapshot.members;

export const votersOf = (disk: Disk) => membersOf(disk).filter(({ isLearner }) => isLearner !== true);

function termAt({ log, snapshot }: Disk, index: number): number | undefined {
  return index === snapshot.index ? snapshot.term : log[index - snapshot.index - 1]?.term;
}

function hasVote(machine: Machine, disk: Disk): boolean {
  return votersOf(disk).some(({ id }) => id === machine.disk!.memberId);
}

export const revisionOf = ({ raisedBy = 0, keys }: Disk): number => raisedBy + keys.length + 1;

export function raiseRevision(disk: Disk, revision: number): void {
  disk.raisedBy = revision - disk.keys.length - 1;
}

export function areApart(a: Machine, b: Machine): boolean {
  return a.isCut || b.isCut || a.isIsolated !== b.isIsolated || areBlocked(a, b);
}

function areBlocked(a: Machine, b: Machine): boolean {
  const blocks = (from: Machine, to: Machine): boolean =>
    from.block.some(({ ip, isBlocked }) => isBlocked && to.address.startsWith(`${ip}:`));
  return blocks(a, b) || blocks(b, a);
}

export function append(disk: Disk, content: Omit<Entry, 'index' | 'term'> = {}): void {
  disk.log.push({ index: lastOf(disk).index + 1, term: disk.term, ...content });
}

export function applyAll(disk: Disk): void {
  for (const { index, key } of disk.log) if (index > disk.applied && key !== undefined) disk.keys.push(key);
  disk.applied = Math.max(disk.applied, lastOf(disk).index);
}

/** Replaces the whole log by a snapshot. */
export function compact(disk: Disk, members = membersOf(disk)): void {
  applyAll(disk);
  disk.snapshot = { index: lastOf(disk).index, term: lastOf(disk).term, keys: [...disk.keys], members };
  disk.commit = disk.snapshot.index;
  disk.log = [];
}

export class World {
  readonly machines: Machine[] = [];
  readonly founders: readonly Member[];
  /** The writes that were acknowledged. */
  readonly ledger: string[] = [];
  /** The name that each member has published. */
  readonly names = new Map<string, string>();
  readonly statefulSet = new Site();
  readonly isEtcd: boolean;
  /** Whether the state is kept in a file, instead of being rebuilt at each start. */
  readonly hasDatabase: boolean;
  /** What is wrong with the new version. */
  flaw: Flaw | null = null;
  onFlawedStart: (machine: Machine) => void = () => {};
  hasFlawedLed = false;
  onSettled: () => void = () => {};
  /** What a snapshot holds. */
  backup: Disk | null = null;
  private serial = 0;

  constructor(
    readonly product: ProductName,
    size: number,
    readonly chance: Prng,
    readonly inPods = false,
    private readonly network = '192.0.2',
  ) {
    this.isEtcd = product === 'etcd';
    this.hasDatabase = this.isEtcd || product === 'vault';
    for (let at = 0; at < size; at++) this.addMachine();
    this.founders = this.machines.map((machine) => ({ id: this.newId(machine), address: machine.address }));
    for (const machine of this.machines) machine.disk = this.foundingDisk(machine);
    this.start(...this.machines);
  }

  addMachine(): Machine {
    const machine = new Machine(this.machines.length + 1, this.network);
    [machine.installed] = VERSIONS[this.product];
    this.machines.push(machine);
    return machine;
  }

  get reachable(): Machine[] {
    return this.machines.filter(({ isOn, pod }) => isOn && pod === 'reported');
  }

  get leaders(): Machine[] {
    return this.machines.filter((machine) => machine.leader === machine);
  }

  shows({ version }: Machine, flaw: Flaw | null = this.flaw): boolean {
    return flaw !== null && flaw === this.flaw && version === VERSIONS[this.product][1];
  }

  /** The id of a Vault node is in its settings. */
  newId({ name }: Machine): string {
    return this.product === 'vault' ? name : `id${++this.serial}`;
  }

  newKey(): string {
    return `key-${++this.serial}`;
  }

  emptyDisk(memberId: string, clusterId = 'cluster1'): Disk {
    const snapshot = { index: 0, term: 0, keys: [], members: [] };
    const marks = { damage: null, isRestored: false, wasCut: false, values: {} };
    return { memberId, clusterId, term: 1, snapshot, log: [], commit: 0, applied: 0, keys: [], ...marks };
  }

  foundingDisk(machine: Machine): Disk {
    const disk = this.emptyDisk(this.founders[this.machines.indexOf(machine)]!.id);
    append(disk, { members: this.founders });
    return disk;
  }

  stop(machine: Machine, lastWords = ''): void {
    Object.assign(machine, { isRunning: false, isStalled: false, isSupervised: false, leader: null, lastWords });
    const { disk } = machine;
    if (disk === null || this.hasDatabase) return;
    disk.keys = [...disk.snapshot.keys];
    disk.applied = disk.snapshot.index;
  }

  start(...machines: readonly Machine[]): void {
    for (const machine of machines.filter(({ isRunning }) => !isRunning)) {
      // Vault goes on from its database if it has no log.
      if (this.product === 'vault' && machine.disk?.damage === 'log') machine.disk.damage = null;
      machine.lastWords = this.whyNotStarting(machine) ?? '';
      if (machine.lastWords !== '') continue;
      machine.disk ??= this.firstDisk(machine);
      Object.assign(machine, { isRunning: true, isWritten: true, version: machine.installed });
      machine.starts += 1;
      if (this.shows(machine)) this.onFlawedStart(machine);
    }
    this.settle();
  }

  private firstDisk(machine: Machine): Disk {
    if (!this.isEtcd) return this.emptyDisk(this.newId(machine));
    return machine.settings.has(JOINS_EXISTING) ? this.addedDisk(machine)! : this.foundingDisk(machine);
  }

  /** The data of an etcd that a cluster has added, and that has never run. */
  private addedDisk({ address, isCut }: Machine): Disk | undefined {
    return this.leaders.flatMap((leader) => {
      const added = membersOf(leader.disk!).find((each) => each.address === address && !this.names.has(each.id));
      return added === undefined || isCut || leader.isCut ? [] : this.emptyDisk(added.id, leader.disk!.clusterId);
    })[0];
  }

  private whyNotStarting(machine: Machine): string | null {
    const { disk, isCut, settings } = machine;
    if (machine.isRetired) return 'Assertion failed';
    if (disk?.damage != null) return 'panic: invalid database';
    if (this.flaw === 'does not start' && machine.installed === VERSIONS[this.product][1]) return 'panic: bad release';
    if (disk === null && settings.has(JOINS_EXISTING))
      return this.addedDisk(machine) === undefined ? 'error validating peerURLs: member count is unequal' : null;
    if (this.isEtcd && disk === null && this.machines.indexOf(machine) >= this.founders.length)
      return "couldn't find local name in the initial cluster configuration";
    const isKnown = this.machines.some((other) => other.isRunning && !other.isCut && other.disk!.keys.length > 0);
    return this.isEtcd && disk === null && !isCut && isKnown ? 'member 1a has already been bootstrapped' : null;
  }

  /** The running servers that take messages from this one. */
  private peersOf(own: Machine): Machine[] {
    return membersOf(own.disk!).flatMap(({ id, address }) => {
      const peer = this.machines.find((machine) => machine.address === address)!;
      if (!peer.isRunning || peer.disk!.memberId !== id || peer.disk!.clusterId !== own.disk!.clusterId) return [];
      if (this.shows(own, 'hangs') || this.shows(peer, 'hangs')) return [];
      if (peer === own) return peer;
      const theirs = membersOf(peer.disk!);
      const isAlone = theirs.length === 1 && theirs[0]!.id === id;
      const isTaken = peer.leader !== null && peer.leader !== own;
      return areApart(own, peer) || isAlone || isTaken ? [] : peer;
    });
  }

  /** Runs elections and replication until nothing changes. */
  settle(): void {
    for (let round = 0; round < 3; round++) {
      for (const leader of this.leaders) this.replicate(leader);
      for (const machine of this.machines) if (machine.leader?.leader !== machine.leader) machine.leader = null;
      for (const machine of this.chance.shuffled(this.machines))
        if (machine.isRunning && machine.leader === null) this.campaign(machine);
    }
    this.onSettled();
  }

  private campaign(candidate: Machine): void {
    const disk = candidate.disk!;
    const peers = this.peersOf(candidate).filter((peer) => hasVote(peer, disk));
    const voters = peers.filter((peer) => comparePositions(lastOf(peer.disk!), lastOf(disk)) <= 0);
    if (!peers.includes(candidate) || voters.length < quorumOf(votersOf(disk).length)) return;
    disk.term = Math.max(...peers.map((peer) => peer.disk!.term)) + this.chance.pick([1, 1, 2]);
    candidate.leader = candidate;
    this.hasFlawedLed ||= this.shows(candidate);
    candidate.matched.clear();
    append(disk);
    this.replicate(candidate);
  }

  /** Returns whether the leader has committed its whole log. If not, it has stepped down. */
  replicate(leader: Machine): boolean {
    const disk = leader.disk!;
    const peers = this.peersOf(leader);
    const isDeposed = !peers.includes(leader) || peers.some((peer) => peer.disk!.term > disk.term);
    const following = isDeposed ? [] : peers.filter((peer) => peer === leader || this.send(leader, peer));
    for (const machine of this.machines) if (machine.leader === leader) machine.leader = null;
    if (following.filter((peer) => hasVote(peer, disk)).length < quorumOf(votersOf(disk).length)) return false;
    for (const peer of following) {
      const own = peer.disk!;
      peer.leader = leader;
      // etcd writes a new commit index down with its next entry.
      own.commit = Math.max(own.commit, lastOf(own).index - 1);
      applyAll(own);
      this.names.set(own.memberId, peer.configuredName);
    }
    return true;
  }

  /** Makes the log of a follower like that of its leader. Returns false if that ends its server. */
  private send(leader: Machine, follower: Machine): boolean {
    const from = leader.disk!;
    const to = follower.disk!;
    let shared = Math.min(lastOf(from).index, lastOf(to).index);
    while (shared >= from.snapshot.index && termAt(from, shared) !== termAt(to, shared)) shared--;
    const needsSnapshot = shared < from.snapshot.index;
    const hasForgotten = (leader.matched.get(to.memberId) ?? 0) > lastOf(to).index;
    const keptTo = Math.max(shared, from.snapshot.index);
    if (this.isEtcd && (hasForgotten || keptTo < to.commit)) {
      this.stop(
        follower,
        'panic: tocommit(9) is out of range [lastIndex(5)]. Was the raft log corrupted, truncated, or lost?',
      );
      return false;
    }
    if (keptTo < to.snapshot.index) return false;
    if (needsSnapshot) {
      Object.assign(to, { snapshot: from.snapshot, keys: [...from.snapshot.keys], applied: from.snapshot.index });
      Object.assign(to, { log: [], isRestored: false, raisedBy: from.raisedBy });
    }
    to.log = [...to.log.filter(({ index }) => index <= shared), ...from.log.filter(({ index }) => index > shared)];
    to.term = from.term;
    to.values = from.values;
    to.lineage = from.lineage;
    leader.matched.set(to.memberId, lastOf(from).index);
    return true;
  }

  write(count: number): void {
    this.settle();
    for (let done = 0; done < count; done++)
      for (const leader of this.leaders) {
        const key = this.newKey();
        append(leader.disk!, { key });
        if (this.replicate(leader)) this.ledger.push(key);
      }
  }

  changeMembers(leader: Machine, members: readonly Member[]): void {
    append(leader.disk!, { members });
    this.settle();
  }

  /** Lets an empty server join by itself, as those of HashiCorp do. Autopilot gives it its vote later. */
  admit(leader: Machine, joiner: Machine): boolean {
    const { disk, address, isRunning, isCut } = joiner;
    if (!isRunning || isCut || leader.isCut || areBlocked(leader, joiner) || leader.leader !== leader) return false;
    const { memberId: id } = disk!;
    const members = membersOf(leader.disk!);
    if (members.some((member) => member.id === id)) return true;
    const others = members.filter((member) => member.address !== address);
    this.changeMembers(leader, [...others, { id, address, isLearner: true }]);
    return true;
  }

  /** Promotes the learners that follow, unless the product leaves that to the operator. */
  runAutopilot(): void {
    for (const { leader, disk } of this.isEtcd ? [] : this.machines)
      if (leader !== null && !votersOf(leader.disk!).some(({ id }) => id === disk!.memberId))
        this.promote(leader, disk!.memberId);
  }

  promote(leader: Machine, id: string): void {
    const members = membersOf(leader.disk!).map((each) => (each.id === id ? { id, address: each.address } : each));
    this.changeMembers(leader, members);
  }

  remove(leader: Machine, id: string): void {
    const removed = this.machines.find((machine) => machine.leader === leader && machine.disk!.memberId === id);
    const remover = removed === leader ? this.handOver(leader, null) : leader;
    this.changeMembers(
      remover,
      membersOf(remover.disk!).filter((member) => member.id !== id),
    );
    if (removed !== undefined && this.isEtcd) this.stop(removed, 'the member has been permanently removed');
  }

  /** Returns the new leader, which is the old one if there is no successor. */
  handOver(leader: Machine, to: string | null): Machine {
    const followers = this.machines.filter((machine) => machine.leader === leader);
    const successor = followers.find((each) =>
      to === null ? each !== leader && hasVote(each, leader.disk!) : each.disk!.memberId === to,
    );
    if (successor === undefined) return leader;
    for (const machine of followers) machine.leader = null;
    this.campaign(successor);
    return successor;
  }

  /** By machine: `L` leads, `f` follows, `?` has no leader, `-` is stopped, `.` has no data, `x` is out of reach. */
  describe(): string {
    const describe = (machine: Machine): string => {
      if (!this.reachable.includes(machine)) return 'x';
      if (!machine.isRunning) return machine.disk === null ? '.' : '-';
      return machine.leader === null ? '?' : machine.leader === machine ? 'L' : 'f';
    };
    return this.machines.map(describe).join('');
  }

  /** The writes that can still be read from a disk. */
  keysOn(disk: Disk | null): string[] {
    if (disk === null || disk.damage === 'both') return [];
    const logged = disk.log.flatMap(({ key }) => key ?? []);
    const stored = this.hasDatabase ? disk.keys : disk.snapshot.keys;
    return [...new Set([...(disk.damage === 'database' ? [] : stored), ...logged])];
  }
}
