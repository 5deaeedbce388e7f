// Stand-ins for what an upgrade learns about a new release, and for the snapshot that it keeps.
import type * as addresses from '../../../../src/engine/operations/observe/client-addresses.ts';
import type * as program from '../../../../src/engine/operations/rehearse/new-program.ts';
import { failed, passed, unproven } from '../../../../src/engine/operations/rehearse/verdict.ts';
import type * as verify from '../../../../src/engine/operations/rehearse/verify.ts';
import type { DownloadedSnapshot } from '../../../../src/engine/operations/snapshot/save.ts';
import { hostOf } from '../../../../src/engine/system/route.ts';
import type * as snapshots from '../../../../src/engine/workflows/upgrade/keep-snapshot.ts';
import { stage } from '../current.ts';
import { VERSIONS } from '../world.ts';
import { enter, lookAt, machineOf } from './hosts.ts';

const TRIAL_MS = 2000;

export const trySettings: typeof program.trySettings = ({ host }) => lookAt(host, () => passed(''), TRIAL_MS);

/** It finds a release that does not start in some of the stories. */
export const tryData: typeof program.tryData = ({ host }) => {
  const { world, chance } = stage();
  const judge = () =>
    chance.chance(0.7)
      ? unproven('it has no room')
      : world.flaw === 'does not start'
        ? failed('it panics')
        : passed('');
  return lookAt(host, judge, TRIAL_MS);
};

export const fetchSnapshot: typeof snapshots.fetchSnapshot = async (cluster) => {
  await cluster.probe({ timeoutMs: TRIAL_MS });
  return {} as DownloadedSnapshot;
};

export const keepSnapshot: typeof snapshots.keepSnapshot = (_taken, [server]) =>
  stage().note(() => {
    enter(server!.host).snapshots += 1;
    return { file: `${server!.host.name}:/snapshot`, bytes: 1, sha256: '0'.repeat(64), takenAt: null };
  }, TRIAL_MS);

export const listClientAddresses: typeof addresses.listClientAddresses = (_member, { host }) => [
  `${hostOf(machineOf(host).address)}:2379`,
];

export const reachAsClient: typeof addresses.reachAsClient = ({ host }) =>
  stage().look(() => {
    const machine = machineOf(host);
    if (!machine.isOn) return null;
    return machine.isRunning && !stage().world.shows(machine, 'listens in the wrong place') ? 'open' : 'closed';
  });

/** An upgrade with a restart command looks from the laptop if it could not tell which member is on which host. */
export async function probePort(address: string) {
  const host = stage().world.machines.find((machine) => hostOf(machine.address) === hostOf(address));
  return (await reachAsClient({ host } as never, address)) ?? 'silent';
}

export const operatorCheck: typeof verify.operatorCheck = (name) =>
  stage().look(() => {
    const { machines, flaw, product } = stage().world;
    const ok =
      flaw !== 'fails the check' ||
      machines.every(({ version, isRunning }) => !isRunning || version === VERSIONS[product][0]);
    return { name, ok, detail: ok ? 'it has passed' : 'the check has failed' };
  }, TRIAL_MS);
