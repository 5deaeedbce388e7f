// Stand-ins for finding a server, for its service and its settings, and for the way in which each product joins.
import { observed } from '../../../../src/engine/cluster/fact.ts';
import { differingSettings, type JoinRules } from '../../../../src/engine/live/join-rules.ts';
import type { JoinWays } from '../../../../src/engine/live/join-ways.ts';
import { CLEAR_FORECAST } from '../../../../src/engine/model/forecast.ts';
import type * as lostFiles from '../../../../src/engine/operations/observe/lost-files.ts';
import type * as forecast from '../../../../src/engine/operations/rejoin/forecast.ts';
import { runsElsewhereError } from '../../../../src/engine/operations/rejoin/join.ts';
import { productNamed } from '../../../../src/engine/products/index.ts';
import type { Host } from '../../../../src/engine/sites/host.ts';
import type * as platforms from '../../../../src/engine/sites/platforms.ts';
import type { HostServer } from '../../../../src/engine/sites/servers/find-server.ts';
import type { Service } from '../../../../src/engine/sites/services/service.ts';
import { hostOf } from '../../../../src/engine/system/route.ts';
import { identityOf } from '../present.ts';
import { stage } from '../current.ts';
import { JOINS_EXISTING, JOINS_THROUGH, membersOf, type World } from '../world.ts';
import { DATA_DIRECTORY } from './disks.ts';
import { lookAt, machineOf, stepOn } from './hosts.ts';

const FIND_MS = 1000;

export const findServer: typeof platforms.findServer = (host) => {
  const { world } = stage();
  const product = productNamed(world.product);
  const describe = (): HostServer => ({
    host,
    product: {
      ...product,
      client: { ...product.client, loadCredentialCheck: async () => async () => null },
      loadJoinRules: async () => joinRules(world, host),
    },
    foundIn: '/etc/server.conf',
    settings: new Map([...machineOf(host).settings, ['address', machineOf(host).address]]),
    locate: (path) => path,
    facts: {} as HostServer['facts'],
    program: [world.product],
    data: { host, dataDir: DATA_DIRECTORY, walDir: null, only: null, owner: null },
    service: serviceOn(world, host),
  });
  return lookAt(host, describe, FIND_MS);
};

function serviceOn(world: World, host: Host): Service {
  const stop = async (verb: string): Promise<void> => {
    if (await lookAt(host, ({ isRunning, isSupervised }) => isRunning || isSupervised))
      await stepOn(host, verb, (machine) => world.stop(machine));
  };
  return {
    kind: world.inPods ? 'pod' : 'systemd',
    title: `${world.product}.service`,
    isRunning: () => lookAt(host, ({ isRunning }) => isRunning),
    identify: () => lookAt(host, ({ isRunning, starts }) => (isRunning ? String(starts) : null)),
    stop: () => stop('stop'),
    kill: () => stop('kill'),
    async start() {
      if (await lookAt(host, ({ isRunning }) => isRunning)) return;
      await stepOn(host, 'start', (machine) => {
        machine.isFenced = false;
        machine.isRetired = false;
        world.start(machine);
        stage().referee.judgeStart(machine);
      });
    },
    retirement: {
      isPossible: () => lookAt(host, () => !world.inPods),
      apply: () => stepOn(host, 'retire', (machine) => void (machine.isRetired = true)).then(() => null),
    },
    readLog: () => lookAt(host, ({ lastWords }) => lastWords),
  };
}

/** No server starts sealed. */
function joinRules(world: World, host: Host): JoinRules {
  const identity = identityOf(world, machineOf(host));
  const name = identity.name!;
  const introduce = async (
    members: readonly { readonly isLeader: boolean; readonly addresses: readonly string[] }[],
  ) => {
    const [address] = members.find(({ isLeader }) => isLeader)?.addresses ?? [];
    const leader = world.leaders.find((machine) => machine.address === address);
    if (leader === undefined) return 'the cluster has no leader';
    return stepOn(host, 'introduce', (machine) => (world.admit(leader, machine) ? null : 'it cannot join'));
  };
  return {
    identity: async () => identityOf(world, machineOf(host)),
    mayFoundCluster: async ({ settings }) => world.isEtcd && !settings.has(JOINS_EXISTING),
    newIdentityRisk: async () => null,
    firstSettings: async () => new Map(),
    joinSettings: async ({ settings }) => ({
      member: { id: name, name, address: identity.address! },
      changes: differingSettings(settings, world.isEtcd ? { [JOINS_EXISTING]: 'yes' } : {}),
    }),
    draftSettings: async () => ({ changes: new Map(), standIns: [] }),
    initialise: null,
    introduce: world.isEtcd ? null : (_server, _own, { list }) => introduce(list.members),
    ways: world.isEtcd ? null : joinWays(world),
    seal: null,
  };
}

function joinWays({ product }: World): JoinWays {
  return {
    isGossip: product !== 'vault',
    listTargets(settings) {
      const address = settings.get(JOINS_THROUGH);
      return address === undefined ? [] : [{ setting: JOINS_THROUGH, address, isSecure: false }];
    },
    describeSelf: (settings) => ({ host: hostOf(settings.get('address')!), ports: [2380] }),
    listPeerPorts: () => [2380],
    identify: () =>
      stage().look(() => {
        const [leader] = stage().neighbour.leaders;
        if (leader === undefined) return { kind: 'unidentified' };
        return {
          kind: 'cluster',
          leader: leader.address,
          peers: membersOf(leader.disk!).map(({ address }) => address),
        };
      }),
  };
}

export const changeSettings: typeof platforms.changeSettings = ({ host, foundIn }, changeId, changes) =>
  stepOn(host, 'change the settings of', ({ settings, formerSettings }) => {
    if (!formerSettings.has(changeId)) formerSettings.set(changeId, [...changes.keys()]);
    for (const [name, value] of changes) settings.set(name, value!);
    return [foundIn];
  });

export const undoSettingsChange: typeof platforms.undoSettingsChange = async ({ host, foundIn }, changeId) => {
  if (!(await lookAt(host, ({ formerSettings }) => formerSettings.has(changeId)))) return [];
  return stepOn(host, 'put back the settings of', ({ settings, formerSettings }) => {
    for (const name of formerSettings.get(changeId) ?? []) settings.delete(name);
    formerSettings.delete(changeId);
    return [foundIn];
  });
};

/** Of all that the shipped one foresees, only a name that is in use can happen here. */
export const forecastServer: typeof forecast.forecastServer = async (server, change, _options, cluster) => {
  const { configuredName } = machineOf(server.host);
  const twin = cluster?.list.members.find(({ name, healthy }) => healthy && name === configuredName);
  if (change !== 'join' || twin === undefined || cluster?.wanted !== undefined) return CLEAR_FORECAST;
  return { ...CLEAR_FORECAST, obstacles: [runsElsewhereError(server, twin, 'name-in-use')] };
};

// Disks have room, and no server runs on deleted files.
export const forecastRecovery = async () => CLEAR_FORECAST;
export const readLostFiles: typeof lostFiles.readLostFiles = async () => observed([]);
export const refuseStops: typeof lostFiles.refuseStops = async () => {};

/** No restore drill has run on the simulated hosts. */
export const loadCut = async () => ({ read: async () => [] });
