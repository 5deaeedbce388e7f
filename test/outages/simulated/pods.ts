// The simulated cluster as a StatefulSet with one pod on each node: the events that only Kubernetes has, what it reports
// about them, and what an operator does with the tool's advice.
import type { PodState, WorkloadState } from '../../../src/engine/model/workload.ts';
import { Prng } from '../../sim/prng.ts';
import type { PodEventKind, Story, StoryEvent } from '../story.ts';
import type { Machine, World } from './world.ts';

const ON_NODES: readonly PodEventKind[] = ['kubelet', 'power', 'isolate', 'zone'];

/** Draws an ordinary fault or none, and then a smaller scale, or faults of one to all but one of the nodes. */
export function drawPodStory(seed: number): Story<PodEventKind> {
  const chance = Prng.fromSeed(String(seed)).split('pods');
  const size = chance.pick([3, 3, 3, 5]);
  const hosts = chance.shuffled(Array.from({ length: size }, (_, at) => at + 1));
  const events: StoryEvent<PodEventKind>[] = [];
  const add = (kind: StoryEvent<PodEventKind>['kind'], host = 0): number => events.push({ kind, host, other: 0 });
  if (chance.chance(0.6)) add(chance.pick(['lag', 'lag', 'crash', 'wipe', 'baddb'] as const), chance.pick(hosts));
  if (chance.chance(0.2)) add('scale', chance.between(1, size - 1));
  else {
    const usual = chance.pick(ON_NODES);
    for (const host of hosts.slice(0, chance.between(1, size - 1)))
      add(chance.chance(0.8) ? usual : chance.pick(ON_NODES), host);
  }
  add('write');
  return { size, events, inPods: true };
}

export function listPodActions(world: World): Record<PodEventKind, (machine: Machine) => void> {
  const loseNode = (machine: Machine): void => void (machine.pod = machine.isRunning ? 'ran' : 'did-not-run');
  return {
    kubelet: loseNode,
    power(machine) {
      loseNode(machine);
      world.stop(machine);
    },
    isolate(machine) {
      loseNode(machine);
      machine.isIsolated = true;
    },
    zone(machine) {
      machine.pod = 'pending';
      world.stop(machine);
    },
    scale(last) {
      for (const machine of world.machines.slice(world.machines.indexOf(last) + 1)) {
        machine.pod = 'scaled-away';
        world.stop(machine);
      }
    },
  };
}

export function reportWorkload({ machines }: World): WorkloadState {
  const describe = ({ name, pod, isRunning, leader }: Machine): PodState => {
    const reported = !isRunning ? 'stopped' : leader === null ? 'unready' : 'ready';
    const standing = pod === 'reported' ? reported : pod === 'pending' ? 'unschedulable' : 'node-lost';
    const wasRunning = pod === 'reported' ? isRunning : pod === 'ran';
    const commands = { repair: null, enlarge: null, replaceVolume: [] };
    return { name, standing, reason: standing, node: `node-of-${name}`, wasRunning, probeMs: 0, ...commands };
  };
  return {
    title: 'the StatefulSet host',
    pods: machines.filter(({ pod }) => pod !== 'scaled-away').map(describe),
    leftClaims: machines.flatMap(({ name, pod }, at) =>
      pod === 'scaled-away' ? [{ pod: name, claim: `data-${name}`, replicas: at + 1 }] : [],
    ),
    services: null,
    scaleTo: (replicas) => ({ line: `kubectl scale --replicas=${replicas}` }),
  };
}

/** The nodes and the scale come back, and the kubelets start every pod without a stop mark. Returns false if all are there. */
export function bringBack(world: World): boolean {
  const away = world.machines.filter(({ pod }) => pod !== 'reported');
  for (const machine of away) {
    Object.assign(machine, { pod: 'reported', isIsolated: false });
    if (machine.isFenced) world.stop(machine);
  }
  world.start(...away.filter(({ isFenced }) => !isFenced));
  return away.length > 0;
}

export function switchOffLostNodes(world: World): void {
  for (const machine of world.machines) if (machine.pod === 'ran' || machine.pod === 'did-not-run') world.stop(machine);
  world.settle();
}
