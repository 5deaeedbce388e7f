// A story is a compound outage. The simulator and the bed of hosts play the same stories.
import { Prng } from '../sim/prng.ts';

/**
 * Before the first event, clients write, each host keeps a copy of its data, a snapshot is saved, and clients write again.
 * An event that changes files kills the server first, and leaves it stopped.
 */
export const EVENTS = {
  lag: 'the server is killed, and clients write on',
  crash: 'the server is killed while a write is under way',
  cut: 'the host loses its peers until a person repairs the network, and clients write on',
  off: 'the host is switched off, and does not come back',
  wipe: 'the data directory is emptied',
  baddb: 'the start of the database is overwritten; with Consul and Nomad, that file is the log',
  rollback: 'the data is put back from the old copy',
  slow: 'the server misses the first request of the next command',
  rename: 'the server is restarted with the name of the other host; only etcd accepts that',
  remove: 'the member is removed, and its server is left as it is',
  halfadd: 'the member is stopped, removed and, with etcd, added again, but keeps its old data',
  start: 'the operator starts the server',
  force: 'the operator starts the server with force-new-cluster or peers.json',
  nolog: 'the operator deletes the log',
  clone: 'the operator copies the data directory of the other host',
  restore: 'the operator starts this member alone on the old snapshot (etcd), or forces it on the old copy',
  write: 'clients write a few keys through every server that takes them',
  busy: 'clients write many keys',
} as const;

export type EventKind = keyof typeof EVENTS;

/** Only the simulator plays these. `test/kubernetes/campaigns` has them on real nodes. */
export const POD_EVENTS = {
  kubelet: 'the kubelet is stopped, and its pod goes on',
  power: 'the node loses its power, and Kubernetes keeps its last report',
  isolate: 'the node is cut off from the control plane and from all nodes that are not cut off too',
  zone: 'the node is deleted, and no other reaches the volume',
  scale: 'the StatefulSet is scaled to this many pods',
} as const;

export type PodEventKind = keyof typeof POD_EVENTS;

export interface StoryEvent<More = never> {
  readonly kind: EventKind | More;
  /** Hosts are counted from 1. It is 0 for the events of clients. */
  readonly host: number;
  /** The other host of `clone` and `rename`, or 0. */
  readonly other: number;
}

export interface Story<More = never> {
  readonly size: number;
  readonly events: readonly StoryEvent<More>[];
  /** Set if the members are the pods of a StatefulSet. */
  readonly inPods?: boolean;
}

const ACCIDENTS: readonly EventKind[] = [
  'lag',
  'lag',
  'lag',
  'crash',
  'crash',
  'cut',
  'off',
  'wipe',
  'baddb',
  'rollback',
  'slow',
];
/** These need a cluster that works, so they come first. */
const MISTAKES: readonly EventKind[] = ['rename', 'remove', 'halfadd'];
const ATTEMPTS: readonly EventKind[] = ['force', 'force', 'nolog', 'clone', 'restore', 'start'];
const CHANGES_FILES: readonly EventKind[] = ['wipe', 'baddb', 'rollback', 'nolog', 'clone'];
const NEEDS_OTHERS: readonly EventKind[] = ['cut', 'off', 'clone', ...MISTAKES];

/** Whether the operator has changed data before calling the tool. A plain start does not count. */
export function hasAttempt({ events }: Story): boolean {
  return events.some(({ kind }) => kind !== 'start' && ATTEMPTS.includes(kind));
}

/** Draws up to five faults, with the starts and writes that follow them. */
export function drawStory(seed: number): Story {
  const chance = Prng.fromSeed(String(seed)).split('story');
  const size = chance.pick([1, 3, 3, 3, 3, 3, 3, 3, 3, 5]);
  const count = chance.between(1, size === 1 ? 3 : 6);
  const events: StoryEvent[] = [];
  let hosts = Array.from({ length: size }, (_, at) => at + 1);
  for (let at = 0; at < count; at++) {
    const isAttempt = at > 0 && chance.chance(at === count - 1 ? 0.7 : 0.15);
    const accidents = at === 0 ? [...ACCIDENTS, ...MISTAKES] : ACCIDENTS;
    const kinds = isAttempt ? ATTEMPTS : accidents;
    const kind = chance.pick(kinds.filter((each) => hosts.length > 1 || !NEEDS_OTHERS.includes(each)));
    // Accidents mostly strike a new host, and the operator mostly works on one that has failed.
    const likely = hosts.filter((each) => events.some((event) => event.host === each) === isAttempt);
    const host = chance.pick(likely.length > 0 && chance.chance(0.75) ? likely : hosts);
    const others = hosts.filter((each) => each !== host);
    events.push({ kind, host, other: kind === 'clone' || kind === 'rename' ? chance.pick(others) : 0 });
    if (kind === 'off') hosts = others;
    if (CHANGES_FILES.includes(kind) && chance.chance(0.5)) events.push({ kind: 'start', host, other: 0 });
    if (kind !== 'lag' && kind !== 'cut' && chance.chance(0.4))
      events.push({ kind: isAttempt ? 'busy' : 'write', host: 0, other: 0 });
  }
  return { size, events };
}

/** For example `3/lag:3,crash:1,clone:2:3,busy`. */
export function formatStory({ size, events }: Story<PodEventKind>): string {
  return `${size}/${events.map(({ kind, host, other }) => [kind, host, other].filter(Boolean).join(':')).join(',')}`;
}

export function parseStory(text: string, inPods = false): Story {
  const [size = '', events = ''] = text.split('/');
  const known = Object.keys({ ...EVENTS, ...(inPods && POD_EVENTS) });
  return {
    size: Number(size),
    inPods,
    events: events.split(',').map((event) => {
      const [kind = '', host = '0', other = '0'] = event.split(':');
      if (!known.includes(kind)) throw new Error(`${kind} is not one of the events ${known.join(', ')}`);
      return { kind: kind as EventKind, host: Number(host), other: Number(other) };
    }),
  };
}
