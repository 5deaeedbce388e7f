// Shows the simulated world to the shipped code, as etcd or hashicorp/raft and the readers of their files would.
import type { CostlyProbes } from '../../../src/engine/cluster/answers.ts';
import { DiskReader, examineDisk } from '../../../src/engine/cluster/disks/reader.ts';
import { observeCluster, type ObserveOptions } from '../../../src/engine/cluster/observe.ts';
import type { ClusterView } from '../../../src/engine/cluster/view.ts';
import { InspectorError, UnreadableError } from '../../../src/engine/errors.ts';
import { HostError } from '../../../src/engine/sites/host.ts';
import type { LiveCluster } from '../../../src/engine/live/cluster.ts';
import { type EndpointState, endpointState } from '../../../src/engine/live/endpoint-state.ts';
import { type LiveMember, type MemberList, toleranceOf } from '../../../src/engine/live/member-list.ts';
import type { ConfiguredIdentity } from '../../../src/engine/live/join-rules.ts';
import type { OtherVoter, VoterAnswer } from '../../../src/engine/model/other-voters.ts';
import { finding } from '../../../src/engine/model/finding.ts';
import type { MemberReport } from '../../../src/engine/model/member-report.ts';
import type { LogEntry, MemberReading } from '../../../src/engine/model/reading.ts';
import { productNamed } from '../../../src/engine/products/index.ts';
import { hostOf } from '../../../src/engine/system/route.ts';
import { disk as describeDisk } from '../../engine/workflows/recover/build.ts';
import { reportWorkload } from './pods.ts';
import {
  copyDisk,
  type Disk,
  type Entry,
  lastOf,
  type Machine,
  type Member,
  membersOf,
  revisionOf,
  type World,
} from './world.ts';

export function observeWorld(world: World, depth: ObserveOptions<Machine>['depth']): Promise<ClusterView<Machine>> {
  const find = (machine: Machine): Machine | InspectorError =>
    world.reachable.includes(machine)
      ? machine
      : new HostError(machine.name, 'unreachable', `${machine.name} does not answer`, 'Check it');
  const named = world.machines.filter(({ pod }) => pod !== 'scaled-away');
  return observeCluster<Machine>(named.map(find), probesOf(world), { depth });
}

export function probesOf(world: World): CostlyProbes<Machine> {
  let nowMs = 0;
  return {
    // Nothing changes while the tool waits, so a pause may skip ahead.
    clock: { nowMs: () => nowMs, pause: async (ms) => void (nowMs += 8 * ms) },
    describe: ({ name }) => ({ name, target: name, dataDir: '/data' }),
    readIdentity: async (machine) => identityOf(world, machine),
    isRunning: async ({ isRunning }) => isRunning,
    hasFiles: async ({ disk }) => disk !== null,
    readWorkload: () => (world.inPods ? Promise.resolve(reportWorkload(world)) : undefined),
    ask: async (machine) => ask(world, machine),
    open: async ([machine]) => connect(world, machine!),
    disks: new DiskReader(async (host) => ({ ...(await readDisk(world, host.name, host.server.disk)), host })),
    readNetwork: async ({ address }, names) => ({
      own: [hostOf(address)],
      resolved: Object.fromEntries(names.map((name) => [name, [name]])),
    }),
    askOthersFrom:
      async (machine) =>
      async ({ voters }) =>
        askVoters(world, machine, voters),
  };
}

export function identityOf({ product }: World, { name, configuredName, address, disk }: Machine): ConfiguredIdentity {
  const ids = { etcd: null, vault: name, consul: disk?.memberId, nomad: disk?.memberId };
  return { name: configuredName, id: ids[product] || null, address };
}

/** A pod on a lost node can be asked only at its Raft port, where it does not say who it is. */
export function askVoters(world: World, from: Machine, voters: readonly OtherVoter[]): VoterAnswer[] {
  return voters.map(({ id, addresses }) => {
    const peer = world.machines.find(({ address }) => addresses.includes(address));
    const isSilent = peer?.isRunning !== true || peer.isIsolated || peer.isCut || from.isCut;
    if (isSilent) return { id, life: 'silent', address: null, detail: '' };
    const life = peer.pod === 'reported' && peer.disk!.memberId === id ? 'lives' : 'unidentified';
    return { id, life, address: peer.address, detail: '' };
  });
}

export function ask({ product }: World, machine: Machine): EndpointState {
  const { name, leader, disk } = machine;
  if (machine.misses-- > 0) return endpointState(name, { state: 'no-leader', isMute: true });
  const isLeader = leader === machine;
  // Only the active node of Vault says who it is.
  const memberId = product === 'vault' && !isLeader ? null : disk!.memberId;
  if (leader !== null) return endpointState(name, { state: 'serving', memberId, isLeader });
  return endpointState(name, { state: lastOf(disk!).index === 0 ? 'empty' : 'no-leader', memberId });
}

/** @param leader If it does not lead, the list is that of a server without a leader. */
export function listMembers(world: World, leader: Machine): MemberList {
  const disk = leader.disk!;
  const following = world.machines.filter((machine) => machine.leader === leader);
  const members = membersOf(disk).map(({ id, address, isLearner }): LiveMember => {
    const machine = following.find((each) => each.address === address);
    const healthy = machine !== undefined && (!machine.isStalled || machine === leader);
    return {
      id,
      // A copy of this member may have published another name in another cluster.
      name: machine?.configuredName ?? world.names.get(id) ?? '',
      addresses: [address],
      role: isLearner === true ? 'learner' : 'voter',
      isLeader: machine === leader,
      healthy,
      ...(world.isEtcd && { hasStarted: world.names.has(id) }),
      ...NO_PROGRESS,
      ...(healthy && { matchIndex: lastOf(disk).index, lag: 0, version: machine.version }),
    };
  });
  const revisions = new Set(following.map((machine) => machine.disk!.keys.length));
  return {
    clusterId: disk.clusterId,
    leader: leader.leader === leader ? disk.memberId : null,
    term: disk.term,
    commitIndex: lastOf(disk).index,
    members,
    pendingChange: null,
    configurationIndex: 0,
    removedIds: [],
    ...toleranceOf(members),
    ...(world.isEtcd && revisions.size > 1 && { unequalStates: 'their revisions differ' }),
  };
}

const NO_PROGRESS = { matchIndex: null, lag: null, version: null, lastContactMs: null, problem: null };

export function connect(world: World, { leader, disk }: Machine): LiveCluster {
  const following = world.machines.filter((machine) => machine.leader === leader).map((machine) => machine.disk!);
  const revision = Math.min(...following.map(({ keys }) => keys.length));
  const ofEtcd = {
    contents: async () => ({ revision: revisionOf(disk!), keys: disk!.keys.length, usedBytes: 4096 }),
    stateHashes: async () =>
      following.map(({ memberId, keys }) => ({
        member: memberId,
        hash: keys.slice(0, revision).join(),
        revision,
        index: null,
      })),
  };
  const calls = { memberList: async () => listMembers(world, leader!), probe: async () => {}, close: async () => {} };
  return { kind: world.product, ...calls, ...(world.isEtcd && ofEtcd) } as unknown as LiveCluster;
}

export async function readDisk(world: World, label: string, disk: Disk | null) {
  const place = { label, path: `${label}:/data` };
  const opened =
    disk === null || disk.damage === 'both'
      ? { ...place, kind: 'unreadable', error: new UnreadableError(place.path, 'nothing in it can be read') }
      : { ...place, kind: 'reading', reading: toReading(world, label, copyDisk(disk)) };
  // There are no files in which to look for the defaults of Kubernetes.
  const product = productNamed(world.product);
  return examineDisk(
    opened as never,
    { ...product, recovery: { ...product.recovery, holdsOnlyDefaults: null } },
    'simulator',
  );
}

function toRecord({ index, term, key, members }: Entry): LogEntry {
  const content = key ?? JSON.stringify(members) ?? '';
  const kind = key === undefined ? 'noop' : 'command';
  const data = Buffer.from(content);
  return {
    type: 'entry',
    index,
    term,
    kind: members ? 'confChange' : kind,
    data,
    bytes: data.length,
    file: 'log',
    byteOffset: 0,
  };
}

function toReading(world: World, label: string, disk: Disk): MemberReading {
  const { log, snapshot, damage } = disk;
  const changes = [snapshot, ...log].filter(({ members }) => (members?.length ?? 0) > 0);
  const { report, configurations } = describeDisk({
    label,
    runs: [...new Set(log.map(({ term }) => term))].map((term) => {
      const run = log.filter((entry) => entry.term === term);
      return [term, run[0]!.index, run.at(-1)!.index];
    }),
    floor: findFloor(world, disk),
    configurations: changes.map(({ index, members }) => [
      index,
      ...members!.flatMap(({ id, isLearner }) => (isLearner ? [] : id)),
    ]),
    report: {
      ...describeFiles(world, disk),
      confState: describeMembers(world, membersOf(disk), changes.at(-1)?.index ?? 0),
    },
  });
  const rule = world.isEtcd ? 'db-unreadable' : 'vault-state-unreadable';
  return {
    report,
    configurations,
    findings:
      damage === null ? [] : [finding(damage === 'log' ? 'log-missing' : rule, 'error', `its ${damage} is damaged`)],
    records: ({ from = 0, to = Infinity } = {}) =>
      log
        .filter(({ index }) => index >= from && index <= to)
        .map(toRecord)
        .values(),
    ...(disk.wasCut && snapshot.index === 0 && { mayBeAheadOfLog: true }),
  };
}

/** Only etcd records a commit index. A snapshot that a recovery has made proves nothing. */
function findFloor({ isEtcd, hasDatabase }: World, { commit, applied, snapshot, damage, isRestored }: Disk): number {
  return Math.max(
    isEtcd && damage !== 'log' ? commit : 0,
    hasDatabase && damage !== 'database' ? applied : 0,
    isRestored ? 0 : snapshot.index,
  );
}

function describeMembers(
  { isEtcd, names }: World,
  members: readonly Member[],
  index: number,
): MemberReport['confState'] {
  if (members.length === 0) return null;
  const listed = members.map(({ id, address, isLearner }) => ({
    id,
    name: isEtcd ? (names.get(id) ?? null) : null,
    addresses: [address],
    role: isLearner === true ? ('learner' as const) : ('voter' as const),
  }));
  const having = (role: string): string[] => listed.flatMap((member) => (member.role === role ? member.id : []));
  return { voters: having('voter'), learners: having('learner'), index, pending: false, members: listed };
}

function describeFiles(world: World, disk: Disk): Partial<MemberReport> {
  const { isEtcd, hasDatabase, product } = world;
  const { snapshot, damage } = disk;
  const { index, term } = lastOf(disk);
  const hasState = hasDatabase && damage !== 'database';
  const isRebuildable = damage === null || (damage === 'database' && snapshot.index === 0);
  const confState = describeMembers(world, snapshot.members, snapshot.index);
  return {
    store: isEtcd ? 'etcd' : 'raft-boltdb',
    software: { name: product, version: null },
    memberId: product === 'vault' ? null : disk.memberId,
    clusterId: isEtcd ? disk.clusterId : null,
    hardState: { currentTerm: disk.term, votedFor: null, commitIndex: isEtcd ? disk.commit : null },
    lastEntry: { index, term },
    snapshots:
      snapshot.index === 0
        ? []
        : [{ file: 'snapshot', index: snapshot.index, term: snapshot.term, bytes: 1, status: 'verified', confState }],
    appliedIndex: hasState ? disk.applied : null,
    state: hasState
      ? ({
          revision: isEtcd ? revisionOf(disk) : null,
          keys: disk.keys.length,
          hash: disk.keys.join(),
          bytes: 1,
        } as never)
      : null,
    revisionAtEnd: isEtcd && hasState ? (disk.raisedBy ?? 0) + world.keysOn(disk).length + 1 : null,
    health: damage === null ? 'ok' : 'damaged',
    serverStarts: damage === null,
    startable: isRebuildable ? { ok: true } : { ok: false, reason: `its ${damage} is damaged` },
    restored: disk.isRestored,
  };
}
