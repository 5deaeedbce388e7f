// Keeps the old voters away from a rebuilt cluster, for the products that would obey them.
import { unlessFailed } from '../../../live/failures.ts';
import { showList } from '../../../model/measure-words.ts';
import { setBlocksOn } from '../../../operations/rejoin/lift-blocks.ts';
import { readNetwork } from '../../../sites/addresses.ts';
import { machineOf } from '../../../sites/containers/container-host.ts';
import { settleAll } from '../../../system/parallel.ts';
import { addressOf } from '../../../system/route.ts';
import type { Course } from './course.ts';
import { listMachinesToBlock } from './returning-voters.ts';
import type { Steps } from './steps.ts';

const REACH_MS = 2000;

/** The old voters that could disturb the new cluster, unless its members are on no machines of their own. */
function listThreats({ oldVoters, hosts }: Course) {
  const product = hosts[0]?.host.server.product;
  if (oldVoters === null || product?.recovery.returningVoters[oldVoters.rebuild].areIgnored !== false) return [];
  return hosts.every(({ host }) => machineOf(host.server.host) !== null) ? oldVoters.voters : [];
}

/** This comes after the last look for old voters that still run, because a block would hide them. */
export async function blockOldVoters(steps: Steps, course: Course): Promise<void> {
  const hosts = course.hosts.map(({ host }) => host);
  const members = hosts.map(({ name, move, identity }) => ({ host: name, address: move?.to ?? identity.address }));
  const machines = listMachinesToBlock({ voters: listThreats(course), members });
  if (steps.options.blocksOldVoters !== true || machines.length === 0) return;
  const networks = await settleAll(
    hosts.map(({ server }) => readNetwork(machineOf(server.host) ?? server.host, machines)),
  );
  // The name of an old voter may lead to one of the new hosts by now.
  const own = networks.flatMap((network) => network.own);
  await settleAll(
    hosts.map((host, at) =>
      steps.take('block', host, async () => {
        const addresses = Object.values(networks[at]?.resolved ?? {})
          .flat()
          .filter((address) => !own.includes(address));
        if (addresses.length === 0) return { skipped: 'no name of an old voter leads to another machine' };
        await setBlocksOn(host.server.host, addresses);
        return `${showList(addresses)}, until this host reboots`;
      }),
    ),
  );
}

/** Asks the old voters again at the end of a run. Returns a warning if one of them has come back in the meantime. */
export async function describeReturnedVoters(course: Course): Promise<string[]> {
  const from = course.hosts.find(({ action }) => action === 'recover' || action === 'restore')?.host.server.host;
  if (from === undefined) return [];
  const members = course.hosts.flatMap(({ host }) => host.move?.to ?? host.identity.address ?? []).map(addressOf);
  const asked = listThreats(course).flatMap(({ id, name, addresses }) =>
    addresses.map(addressOf).flatMap((address) => (members.includes(address) ? [] : { label: name ?? id, address })),
  );
  const answers = await Promise.all(asked.map(({ address }) => unlessFailed(from.reach(address, REACH_MS))));
  const back = asked.filter((_, at) => answers[at] === 'open').map(({ label, address }) => `${label} at ${address}`);
  if (back.length === 0) return [];
  return [
    `Old voters have come back during this run, and can take the new cluster over: ${showList(back)}. ` +
      'Stop their servers or block them at once, then run this command again with their hosts.',
  ];
}
