// Whether the targets of a restore drill may take this backup. It changes nothing, and runs before the cut.
import net from 'node:net';
import { RefusedError } from '../../../errors.ts';
import { printable } from '../../../model/control-characters.ts';
import { showList } from '../../../model/measure-words.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { compareVersions, majorMinor } from '../../../model/version.ts';
import { readNetwork } from '../../../sites/addresses.ts';
import { settleAll } from '../../../system/parallel.ts';
import { addressOf, hostOf } from '../../../system/route.ts';
import type { Spare } from './spares.ts';

const ASK_MS = 3000;

export async function refuseBackup(spares: readonly Spare[], snapshot: SnapshotFileReport): Promise<RefusedError[]> {
  return [await refuseMembers(spares, snapshot), refuseOldRelease(spares, snapshot)].filter((each) => each !== null);
}

/** A member that has lost its disk looks like a spare, but its cluster still sends to it and counts on it. */
async function refuseMembers(spares: readonly Spare[], { peerAddresses = {} }: SnapshotFileReport) {
  const members = Object.values(peerAddresses).map((urls) =>
    urls.map(addressOf).filter((address) => /^[\w[][\w.:[\]-]*:\d+$/.test(address)),
  );
  const names = [...new Set(members.flat().map(hostOf))];
  const places = await settleAll(
    spares.map(async ({ host: { server, identity } }) => {
      const { host } = server;
      // A container has only the names that its engine gives it. Asking DNS for those of others may take a time-out.
      const advertised = (identity?.address ?? '').split(',').map(hostOf);
      const mayBeOwn = (name: string): boolean => net.isIP(name) !== 0 || [host.name, ...advertised].includes(name);
      const { own, resolved } = await readNetwork(host, host.abilities.showsMachine ? names : names.filter(mayBeOwn));
      const isHere = (address: string): boolean => resolved[hostOf(address)]?.some((ip) => own.includes(ip)) === true;
      return { host, listed: members.filter((addresses) => addresses.some(isHere)) };
    }),
  );
  const listed = places.filter((place) => place.listed.length > 0).map(({ host }) => host);
  const others = members.filter((member) => !places.some((place) => place.listed.includes(member))).flat();
  const answers = await settleAll(
    listed.flatMap((host) =>
      others.map(async (address) => ((await host.reach(address, ASK_MS)) === 'open' ? address : [])),
    ),
  );
  const answering = [...new Set(answers.flat())];
  if (answering.length === 0) return null;
  return new RefusedError(
    'target-in-use',
    `the backup lists ${showList(listed.map(({ name }) => name))} as a member of its cluster, and a server still answers at ${printable(showList(answering))}`,
    'Nothing was changed. Name spare servers that are no members of that cluster. A member that has lost its data needs member replace',
  );
}

function refuseOldRelease(spares: readonly Spare[], snapshot: SnapshotFileReport): RefusedError | null {
  const product = spares[0]?.host.server.product;
  const oldest = product?.recovery.copy.findOldestRelease(snapshot) ?? null;
  if (product === undefined || oldest === null) return null;
  const old = spares.filter(({ release }) => release !== null && compareVersions(majorMinor(release), oldest) < 0);
  if (old.length === 0) return null;
  const releases = showList([...new Set(old.map(({ release }) => release ?? ''))]);
  return new RefusedError(
    'release-too-old',
    `${product.title} ${releases} on ${showList(old.map(({ host }) => host.name))} cannot start on the backup, which is of ${product.title} ${oldest}`,
    'Nothing was changed. Install the release that the cluster runs on these spares',
  );
}
