// Stand-ins for the way to the hosts, for their locks, and for the places of the records.
import { OvertakenError } from '../../../../src/engine/errors.ts';
import { NO_BLOCK } from '../../../../src/engine/model/block.ts';
import type * as blocks from '../../../../src/engine/sites/block/host-block.ts';
import { MACHINE_ABILITIES } from '../../../../src/engine/sites/abilities.ts';
import type * as addresses from '../../../../src/engine/sites/addresses.ts';
import { type Host, HostError, type Orchestrator, type Reach } from '../../../../src/engine/sites/host.ts';
import { type Holder, isSuccessor, lockEach, lockLost, lockRefusal } from '../../../../src/engine/sites/lock-holder.ts';
import type * as asking from '../../../../src/engine/sites/examine/ask-program.ts';
import type * as named from '../../../../src/engine/sites/named-hosts.ts';
import type * as places from '../../../../src/engine/sites/record-places.ts';
import type { HostLock, RecordPlace } from '../../../../src/engine/sites/transport.ts';
import { hostOf } from '../../../../src/engine/system/route.ts';
import { reportWorkload } from '../pods.ts';
import { stage } from '../current.ts';
import { LEASE_MS, type Machine, type Site, withoutAlias } from '../world.ts';

const LOGIN_MS = 1000;

type Named = { readonly name: string };

export function machineOf({ name }: Named): Machine {
  return stage().world.machines.find((machine) => machine.name === withoutAlias(name))!;
}

/** @throws {HostError} If the host does not answer now. */
export function enter(host: Named): Machine {
  const machine = machineOf(host);
  if (machine.isOn && machine.pod === 'reported') return (checkGuard(host, machine), machine);
  throw new HostError(host.name, 'unreachable', `${host.name} does not answer`, 'Check it');
}

/** As `lock-enter.sh` does on a host. The Lease of a StatefulSet is lost only to another command. */
function checkGuard({ name }: Named, own: Site): void {
  const { world, scheduler } = stage();
  const site = world.inPods ? world.statefulSet : own;
  const { holder, lock } = site.guards.get(scheduler.running!) ?? {};
  if (holder === undefined || (lock !== null && site.lock === lock)) return;
  if (world.inPods) throw new OvertakenError(name, null);
  const { last } = site;
  const successor = last !== null && isSuccessor(last, holder) ? last : null;
  if (lock !== null || successor !== null) throw lockLost(name, successor);
}

export function lookAt<T>(host: Named, read: (machine: Machine) => T, tookMs?: number): Promise<T> {
  return stage().look(() => read(enter(host)), tookMs);
}

export function stepOn<T>(host: Named, what: string, change: (machine: Machine) => T): Promise<T> {
  return stage().step(`${what} ${host.name}`, () => change(enter(host)), true);
}

function reach(from: Machine, address: string): Reach {
  const { world, neighbour } = stage();
  const to = [...world.machines, ...neighbour.machines].find((each) => hostOf(each.address) === hostOf(address));
  if (to === undefined || !to.isOn || (to !== from && (from.isCut || to.isCut || from.isIsolated !== to.isIsolated)))
    return 'silent';
  return to.isRunning ? 'open' : 'closed';
}

function orchestratorOf(host: Named): Orchestrator {
  const { world } = stage();
  const mark = (isFenced: boolean) => stage().note(() => void (machineOf(host).isFenced = isFenced));
  return {
    readWorkload: () => stage().look(() => reportWorkload(world)),
    isOwnName: async () => false,
    needsHelper: async () => false,
    findHelperObstacle: async () => null,
    fence: () => mark(true).then(() => 'it has the stop mark'),
    unfence: () => mark(false),
  };
}

function openHost(name: string): Host {
  const host = { name, target: name };
  return {
    ...host,
    abilities: MACHINE_ABILITIES,
    ...(stage().world.inPods && { orchestrator: orchestratorOf(host) }),
    // The only script that gets here checks the login.
    run: () => lookAt(host, () => ({ code: 0, stdout: '', stderr: '' })),
    forward: async (address) => address,
    reach: (address) => lookAt(host, (machine) => reach(machine, address)),
    guard: () => void machineOf(host).guards.delete(stage().scheduler.running!),
    close: async () => {},
  };
}

export const askProgram: typeof asking.askProgram = (host) =>
  lookAt(host, ({ installed }) => ({ code: 0, stdout: installed, stderr: '' }));

export const openNamedHosts: typeof named.openNamedHosts = async (names) => {
  const pods = stage().world.machines.flatMap(({ name, pod }) => (pod === 'scaled-away' ? [] : name));
  return { hosts: (names.host ?? pods).map(openHost), names };
};

function holderOf({ lock }: Site): Holder | null {
  const hasExpired = stage().scheduler.nowMs - (lock?.process.sleep?.sinceMs ?? Infinity) > LEASE_MS;
  return lock?.process.isAlive === true && !hasExpired ? lock.holder : null;
}

/** A lock ends at once with its process, or with the power of its host. A StatefulSet has one for all pods. */
export function lockHosts(hosts: readonly Host[], me: Holder): Promise<HostLock> {
  const { world, scheduler } = stage();
  const lock = { holder: me, process: scheduler.running! };
  const acquire = (host: Named) => {
    const site = world.inPods ? world.statefulSet : enter(host);
    const other = holderOf(site);
    if (other !== null) throw lockRefusal(host.name, other, 15);
    site.lock = lock;
    site.guards.set(lock.process, { holder: me, lock });
    const release = (isFenced = false) => {
      if (isFenced) site.guards.set(lock.process, { holder: me, lock: null });
      else site.guards.delete(lock.process);
      return stage().look(() => void (site.lock === lock && (site.lock = null)));
    };
    const confirm = async (): Promise<void> => {
      if (site.lock !== lock) throw world.inPods ? new OvertakenError(host.name, null) : lockLost(host.name, null);
    };
    const stamp = () => stage().note(() => void (enter(host).last = { ...me }));
    return { confirm, release, ...(!world.inPods && { last: site.last === null ? [] : [site.last], stamp }) };
  };
  return lockEach(world.inPods ? hosts.slice(0, 1) : hosts, me, (host) => stage().note(() => acquire(host), LOGIN_MS));
}

function placeAt(name: string, find: () => Site): RecordPlace {
  return {
    name,
    read: () => stage().look(() => new Map(find().records)),
    write: (file, text) => stage().note(() => void find().records.set(file, text)),
    readHolder: () => stage().look(() => holderOf(find())),
  };
}

export const sharedPlaceOf: typeof places.sharedPlaceOf = async () => {
  const { inPods, statefulSet } = stage().world;
  return inPods
    ? {
        ...placeAt('the StatefulSet', () => (checkGuard({ name: 'the StatefulSet' }, statefulSet), statefulSet)),
        isShared: true,
      }
    : undefined;
};

export const placesBeside: typeof places.placesBeside = async (servers) => {
  const shared = await sharedPlaceOf([]);
  // All machines are clones of one image.
  const placeOn = (host: Named): RecordPlace => ({
    ...placeAt(host.name, () => enter(host)),
    knownAs: () => ({ name: host.name, machine: { system: 'image', links: [machineOf(host).address] } }),
  });
  return shared === undefined ? servers.map(({ host }) => placeOn(host)) : [shared];
};

export const readNetwork: typeof addresses.readNetwork = (host, names) =>
  lookAt(host as Host, ({ address }) => ({
    own: [hostOf(address)],
    resolved: Object.fromEntries(names.map((name) => [name, [name]])),
  }));

/** A pod has no machine of its own. */
export const readBlock: typeof blocks.readBlock = async ({ host }) =>
  stage().world.inPods ? NO_BLOCK : lookAt(host, ({ block }) => ({ voters: block, state: 'stands', directory: null }));

export const writeBlock: typeof blocks.writeBlock = async ({ host }, voters) => {
  if (!stage().world.inPods) await stage().note(() => void (enter(host).block = voters));
  return null;
};

export const findBlockGap: typeof blocks.findBlockGap = async () => null;
export const liftMachineRules: typeof blocks.liftMachineRules = async () => [];
