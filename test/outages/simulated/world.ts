// A stand-in for servers and their disks. It follows the rules of Raft for votes and logs, one whole election or
// replication at a time, and like the real servers it compares entries only by index and term.
import { comparePositions, quorumOf } from '../../../src/engine/model/raft.ts';
import type { Prng } from '../../sim/prng.ts';

export type ProductName = 'etcd' | 'consul' | 'vault' | 'nomad';

export interface Member {
  readonly id: string;
  readonly address: string;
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
}

export class Machine {
  readonly name: string;
  readonly address: string;
  configuredName: string;
  disk: Disk | null = null;
  /** The copies that the tool has kept. */
  readonly kept: Disk[] = [];
  isOn = true;
  isRunning = false;
  isCut = false;
  /** Whether it follows its leader, which calls it unhealthy until it is started again. */
  isStalled = false;
  /** What Kubernetes knows of it. With `ran` and `did-not-run`, that is the last report of a lost node. */
  pod: 'reported' | 'ran' | 'did-not-run' | 'pending' | 'scaled-away' = 'reported';
  /** Whether it reaches only the other isolated machines. */
  isIsolated = false;
  /** Whether its pod has the stop mark. */
  isFenced = false;
  /** How many requests it is going to miss. */
  misses = 0;
  leader: Machine | null = null;
  /** While it leads: the last entry that each member has acknowledged. */
  readonly matched = new Map<string, number>();
  /** The message with which its server has ended. */
  lastWords = '';

  constructor(number: number) {
    this.name = `host-${number}`;
    this.address = `192.0.2.${number}:2380`;
    this.configuredName = this.name;
  }
}

export const lastOf = ({ log, snapshot }: Disk): { index: number; term: number } => log.at(-1) ?? snapshot;
export const membersOf = ({ log, snapshot }: Disk) =>
  log.findLast(({ members }) => members)?.members ?? snapshot.members;

function termAt({ log, snapshot }: Disk, index: number): number | undefined {
  return index === snapshot.index ? snapshot.term : log[index - snapshot.index - 1]?.term;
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
  readonly machines: Machine[];
  readonly founders: readonly Member[];
  /** The writes that were acknowledged. */
  readonly ledger: string[] = [];
  /** The name that each member has published. */
  readonly names = new Map<string, string>();
  readonly isEtcd: boolean;
  /** Whether the state is kept in a file, instead of being rebuilt at each start. */
  readonly hasDatabase: boolean;
  private serial = 0;

  constructor(
    readonly product: ProductName,
    size: number,
    readonly chance: Prng,
    readonly inPods = false,
  ) {
    this.isEtcd = product === 'etcd';
    this.hasDatabase = this.isEtcd || product === 'vault';
    this.machines = Array.from({ length: size }, (_, at) => new Machine(at + 1));
    this.founders = this.machines.map((machine) => ({ id: this.newId(machine), address: machine.address }));
    for (const machine of this.machines) machine.disk = this.foundingDisk(machine);
    this.start(...this.machines);
  }

  get reachable(): Machine[] {
    return this.machines.filter(({ isOn, pod }) => isOn && pod === 'reported');
  }

  get leaders(): Machine[] {
    return this.machines.filter((machine) => machine.leader === machine);
  }

  /** The id of a Vault node is in its settings. */
  newId({ name }: Machine): string {
    return this.product === 'vault' ? name : `id${++this.serial}`;
  }

  newKey(): string {
    return `key-${++this.serial}`;
  }

  emptyDisk(memberId: string, clusterId = 'c1'): Disk {
    const snapshot = { index: 0, term: 0, keys: [], members: [] };
    const marks = { damage: null, isRestored: false, wasCut: false };
    return { memberId, clusterId, term: 1, snapshot, log: [], commit: 0, applied: 0, keys: [], ...marks };
  }

  foundingDisk(machine: Machine): Disk {
    const disk = this.emptyDisk(this.founders[this.machines.indexOf(machine)]!.id);
    append(disk, { members: this.founders });
    return disk;
  }

  stop(machine: Machine, lastWords = ''): void {
    Object.assign(machine, { isRunning: false, isStalled: false, leader: null, lastWords });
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
      machine.disk ??= this.isEtcd ? this.foundingDisk(machine) : this.emptyDisk(this.newId(machine));
      machine.isRunning = true;
    }
    this.settle();
  }

  private whyNotStarting({ disk, isCut }: Machine): string | null {
    if (disk?.damage != null) return 'panic: invalid database';
    const isKnown = this.machines.some((other) => other.isRunning && !other.isCut && other.disk!.keys.length > 0);
    return this.isEtcd && disk === null && !isCut && isKnown ? 'member 1a has already been bootstrapped' : null;
  }

  /** The running servers that take messages from this one. */
  private peersOf(own: Machine): Machine[] {
    return membersOf(own.disk!).flatMap(({ id, address }) => {
      const peer = this.machines.find((machine) => machine.address === address)!;
      if (!peer.isRunning || peer.disk!.memberId !== id || peer.disk!.clusterId !== own.disk!.clusterId) return [];
      if (peer === own) return peer;
      const theirs = membersOf(peer.disk!);
      const isAlone = theirs.length === 1 && theirs[0]!.id === id;
      const isTaken = peer.leader !== null && peer.leader !== own;
      const isApart = own.isCut || peer.isCut || own.isIsolated !== peer.isIsolated;
      return isApart || isAlone || isTaken ? [] : peer;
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
  }

  private campaign(candidate: Machine): void {
    const disk = candidate.disk!;
    const peers = this.peersOf(candidate);
    const voters = peers.filter((peer) => comparePositions(lastOf(peer.disk!), lastOf(disk)) <= 0);
    if (!peers.includes(candidate) || voters.length < quorumOf(membersOf(disk).length)) return;
    disk.term = Math.max(...peers.map((peer) => peer.disk!.term)) + this.chance.pick([1, 1, 2]);
    candidate.leader = candidate;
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
    if (following.length < quorumOf(membersOf(disk).length)) return false;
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
      Object.assign(to, { log: [], isRestored: false });
    }
    to.log = [...to.log.filter(({ index }) => index <= shared), ...from.log.filter(({ index }) => index > shared)];
    to.term = from.term;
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

  /** The writes that can still be read from a disk. */
  keysOn(disk: Disk | null): string[] {
    if (disk === null || disk.damage === 'both') return [];
    const logged = disk.log.flatMap(({ key }) => key ?? []);
    const stored = this.hasDatabase ? disk.keys : disk.snapshot.keys;
    return [...new Set([...(disk.damage === 'database' ? [] : stored), ...logged])];
  }
}
