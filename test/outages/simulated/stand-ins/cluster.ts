// A stand-in for the clients of the products.
import { RefusedError, UnreachableError, UsageError } from '../../../../src/engine/errors.ts';
import type { ChangeOutcome, KvAccess, LiveCluster } from '../../../../src/engine/live/cluster.ts';
import { CLOSED, endpointState, SILENT } from '../../../../src/engine/live/endpoint-state.ts';
import { OutcomeUnknownError } from '../../../../src/engine/live/failures.ts';
import type { MembershipChange } from '../../../../src/engine/model/raft.ts';
import type { ClusterAccess } from '../../../../src/engine/sites/servers/access.ts';
import { ask, askVoters, connect, listMembers } from '../present.ts';
import { stage } from '../current.ts';
import { type Machine, membersOf, type World } from '../world.ts';
import { machineOf } from './hosts.ts';

export function accessThroughHosts(): ClusterAccess {
  const { world } = stage();
  const askOne = (machine: Machine) => {
    const isReached = world.reachable.includes(machine);
    return isReached && machine.isRunning
      ? ask(world, machine)
      : endpointState(machine.name, isReached ? CLOSED : SILENT);
  };
  return {
    endpoint: ({ host }) => host.name,
    ask: ({ host }) => stage().look(() => askOne(machineOf(host))),
    findBarrier: async () => null,
    connection: async (servers) => ({ endpoints: servers.map(({ host }) => host.name), tls: null, clusterId: null }),
    open: async (servers) =>
      openCluster(
        world,
        servers.map(({ host }) => machineOf(host)),
      ),
    askOthersFrom:
      async ({ host }) =>
      ({ voters }) =>
        stage().look(() => askVoters(world, machineOf(host), voters)),
  };
}

function openCluster(world: World, machines: readonly Machine[]): LiveCluster {
  const findAnswering = (): Machine => {
    const running = machines.filter((machine) => machine.isRunning && world.reachable.includes(machine));
    const found = running.find(({ leader }) => leader !== null) ?? running[0];
    if (found === undefined) throw new UnreachableError('no member answers', 'Start one');
    return found;
  };
  const findLeader = (): Machine => {
    const { leader } = findAnswering();
    if (leader === null) throw new UnreachableError('the cluster has no leader', 'Start a majority');
    return leader;
  };
  const askLeader = <T>(read: (leader: Machine) => T | Promise<T>) => stage().look(() => read(findLeader()));
  const call = { timeoutMs: 0 };
  const ofEtcd: Partial<LiveCluster> = {
    contents: () => askLeader((leader) => connect(world, leader).contents!(call)),
    stateHashes: () => askLeader((leader) => connect(world, leader).stateHashes!(null, call)),
  };
  const calls: Omit<LiveCluster, 'takeSnapshot'> = {
    kind: world.product,
    choosesLeader: world.product !== 'vault',
    memberList: () => stage().look(() => listMembers(world, findAnswering().leader ?? findAnswering())),
    leader: () => askLeader(({ disk }) => ({ leader: disk!.memberId, term: disk!.term, since: null })),
    probe: () => askLeader(() => {}),
    async changeMembership(change, { beforeSend }) {
      await askLeader((leader) => refuseChange(world, leader, change));
      beforeSend?.();
      const [outcome, isCommitted] = await stage().step(`${change.kind} ${change.id}`, () => {
        const leader = findLeader();
        const members = world.machines.filter((machine) => machine.leader === leader);
        return [changeMembers(world, leader, change), members.some((machine) => machine.leader !== null)] as const;
      });
      if (isCommitted) return outcome;
      throw new OutcomeUnknownError('the leader was lost during the change', 'List the members');
    },
    transferLeadership: (to) =>
      stage().step(`move the leader to ${to}`, () => {
        world.handOver(findLeader(), to);
        return { leader: findLeader().disk!.memberId, term: findLeader().disk!.term };
      }),
    kv() {
      if (world.product === 'vault' || world.product === 'nomad') throw new UsageError('it has no keys', '');
      return keysOf(findLeader, findAnswering);
    },
    lockStore: () => (world.product === 'nomad' ? keysOf(findLeader, findAnswering) : null),
    drillKeyStore: () => keysOf(findLeader, findAnswering),
    close: async () => {},
  };
  return { ...calls, ...(world.isEtcd && ofEtcd) } as LiveCluster;
}

function refuseChange(world: World, leader: Machine, change: MembershipChange): void {
  const { members } = listMembers(world, leader);
  const isNew = change.kind === 'add-learner' && !members.some(({ addresses }) => addresses.includes(change.address));
  if (change.kind === 'promote' && members.find(({ id }) => id === change.id)?.healthy !== true)
    throw new RefusedError('learner-lagging', `${change.id} has not caught up`, 'Wait');
  if (isNew && members.some(({ role, healthy }) => role === 'voter' && !healthy))
    throw new UnreachableError('the cluster takes no member while a voter is down', 'Start it');
}

function changeMembers(world: World, leader: Machine, change: MembershipChange): ChangeOutcome {
  const members = membersOf(leader.disk!);
  const outcome = { index: null, term: leader.disk!.term };
  if (change.kind === 'remove') world.remove(leader, change.id);
  else if (change.kind === 'promote') world.promote(leader, change.id);
  else if (!members.some(({ address }) => address === change.address)) {
    const id = world.newId(leader);
    world.changeMembers(leader, [...members, { id, address: change.address, isLearner: true }]);
    return { ...outcome, id };
  }
  return outcome;
}

/** The tool's own keys are copied to the followers, but are no entries of the log. */
function keysOf(findLeader: () => Machine, findAnswering: () => Machine): KvAccess {
  const read = ({ disk }: Machine, key: Uint8Array) => {
    const value = disk!.values[key.toString()];
    return value === undefined ? null : { value: Buffer.from(value) };
  };
  const write = (key: Uint8Array, value?: Uint8Array): void => {
    const leader = findLeader();
    const values = { ...leader.disk!.values, [key.toString()]: value?.toString() };
    for (const machine of stage().world.machines) if (machine.leader === leader) machine.disk!.values = values;
  };
  const swap = (...[key, expected, value]: Parameters<KvAccess['cas']>) => {
    const found = read(findLeader(), key);
    const swapped = expected.kind === 'value' ? found?.value.equals(expected.value) === true : found === null;
    if (swapped) write(key, value);
    return { swapped, found };
  };
  const get: (...call: Parameters<KvAccess['get']>) => unknown = (key, { level }) =>
    stage().look(() => ({ found: read(level.kind === 'stale' ? findAnswering() : findLeader(), key) }));
  return {
    get,
    cas: (...call: Parameters<KvAccess['cas']>) => stage().look(() => swap(...call)),
    put: (key: Uint8Array, value: Uint8Array) => stage().note(() => write(key, value)),
    delete: (key: Uint8Array) => stage().note(() => write(key)),
  } as unknown as KvAccess;
}
