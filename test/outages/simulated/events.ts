// Plays the events of a story in the simulated world.
import type { EventKind, PodEventKind, Story } from '../story.ts';
import { listPodActions } from './pods.ts';
import { append, compact, type Disk, lastOf, type Machine, membersOf, type World } from './world.ts';

/** Returns whether a log was compacted, after which two logs need not overlap. */
export function playStory(world: World, { events }: Story<PodEventKind>): { isCompacted: boolean } {
  const { machines, chance } = world;
  const isCompacted = chance.chance(0.2);
  world.write(2);
  const actions = listActions(world, new Map(machines.map((machine) => [machine, structuredClone(machine.disk!)])));
  world.write(2);
  for (const { kind, host, other } of events) {
    actions[kind](machines[host - 1]!, machines[other - 1]!);
    world.settle();
    for (const { leader, disk } of machines) if (isCompacted && leader !== null && chance.chance(0.3)) compact(disk!);
  }
  return { isCompacted };
}

function listActions(world: World, old: ReadonlyMap<Machine, Disk>) {
  const putDisk = (machine: Machine, disk: Disk | null): void => {
    machine.disk = structuredClone(disk);
    if (machine.disk !== null && world.product === 'vault') machine.disk.memberId = machine.name;
    world.stop(machine);
  };
  const actions: Record<EventKind, (machine: Machine, other: Machine) => void> = {
    write: () => world.write(2),
    busy: () => world.write(15),
    start(machine) {
      const hadNoLeader = !machine.isRunning && world.leaders.length === 0;
      world.start(machine);
      // Vault may never call a node healthy that has completed the majority during a partition.
      const isParted = world.machines.some(({ isCut }) => isCut);
      if (world.product === 'vault' && hadNoLeader && isParted && ![null, machine].includes(machine.leader))
        machine.isStalled = true;
    },
    slow: (machine) => (machine.misses = 1),
    wipe: (machine) => putDisk(machine, null),
    rollback: (machine) => putDisk(machine, old.get(machine)!),
    clone: (machine, other) => putDisk(machine, other.disk),
    force: (machine) => force(world, machine),
    lag(machine) {
      world.stop(machine);
      world.write(4);
    },
    crash(machine) {
      if (machine.leader === machine) append(machine.disk!, { key: world.newKey() });
      world.stop(machine);
    },
    cut(machine) {
      machine.isCut = true;
      world.write(4);
    },
    off(machine) {
      world.stop(machine);
      machine.isOn = false;
    },
    baddb(machine) {
      world.stop(machine);
      const { disk } = machine;
      if (disk !== null)
        disk.damage = world.hasDatabase && disk.damage !== 'log' && disk.damage !== 'both' ? 'database' : 'both';
    },
    nolog(machine) {
      world.stop(machine);
      const { disk } = machine;
      if (disk === null) return;
      disk.log = disk.log.filter(({ index }) => index <= disk.applied);
      if (world.product === 'vault') compact(disk);
      disk.log = [];
      if (!world.hasDatabase) Object.assign(disk, { damage: null, term: disk.snapshot.term });
      else disk.damage = disk.damage === null || disk.damage === 'log' ? 'log' : 'both';
    },
    rename(machine, other) {
      if (world.isEtcd) machine.configuredName = other.configuredName;
    },
    remove(machine) {
      world.stop(machine);
      world.settle();
      const leader = world.leaders[0]!;
      world.changeMembers(
        leader,
        membersOf(leader.disk!).filter(({ address }) => address !== machine.address),
      );
      if (!world.isEtcd) world.start(machine);
    },
    halfadd(machine, other) {
      actions.remove(machine, other);
      world.stop(machine);
      const leader = world.leaders[0]!;
      if (world.isEtcd)
        world.changeMembers(leader, [
          ...membersOf(leader.disk!),
          { id: world.newId(machine), address: machine.address },
        ]);
    },
    restore(machine) {
      putDisk(machine, old.get(machine)!);
      if (!world.isEtcd) return force(world, machine);
      machine.disk = { ...world.foundingDisk(machine), keys: machine.disk!.keys, isRestored: true };
      // The operator names either the old members or only this one, which gives the cluster another id.
      const isAlone = world.chance.chance(0.5);
      if (isAlone) machine.disk.clusterId = `${machine.name}-cluster`;
      compact(
        machine.disk,
        world.founders.filter(({ address }) => !isAlone || address === machine.address),
      );
      world.start(machine);
    },
  };
  return { ...actions, ...listPodActions(world) };
}

function force(world: World, machine: Machine): void {
  world.stop(machine);
  const { disk, address } = machine;
  if (disk !== null && disk.damage === null && lastOf(disk).index > 0) {
    const members = [{ id: disk.memberId, address }];
    if (world.isEtcd) {
      disk.wasCut ||= lastOf(disk).index > disk.commit;
      disk.log = disk.log.filter(({ index }) => index <= disk.commit);
      append(disk, { members });
      // The others end when it tells them that they were removed, unless a firewall is in between.
      const told = world.machines.filter(({ isCut }) => !isCut && !machine.isCut);
      if (world.chance.chance(0.7)) for (const other of told) world.stop(other);
      // A member that joins after a snapshot gets the database as it is now.
      if (disk.snapshot.index > 0) compact(disk);
    } else {
      compact(disk, members);
      disk.isRestored = true;
    }
  }
  world.start(machine);
}
