// A machine that replaces a lost one often comes from an old image. etcd refuses to join a cluster of a later minor
// version, and the other products may crash on entries that they do not know.
import { unlessFailed } from '../../live/failures.ts';
import type { Forecast } from '../../model/forecast.ts';
import { compareVersions, majorMinor } from '../../model/version.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { readProgramVersion } from '../../sites/servers/program-version.ts';

/** Null if it cannot be found out. The data may be the last copy, so nothing is run that could start a server on it. */
export async function findInstalledVersion(server: HostServer): Promise<string | null> {
  const { program, launch, data } = server;
  // Without a command line that names it, the program is only the one on the PATH.
  if (program?.length !== 1 || launch === undefined || launch.start.length === 0) return null;
  const asking = { user: data.owner, seconds: 10, runsScripts: false };
  return (await unlessFailed(readProgramVersion(server, asking)))?.version ?? null;
}

/** @param versions Those of the members that the server is going to join. The oldest sets the cluster's version. */
export async function forecastOlderProgram(
  server: HostServer,
  versions: Promise<readonly (string | null)[]> | readonly (string | null)[],
): Promise<Partial<Forecast>> {
  const [own, ofMembers] = await Promise.all([findInstalledVersion(server), versions]);
  const [oldest] = ofMembers.filter((version) => version !== null).sort(compareVersions);
  if (own === null || oldest === undefined || compareVersions(majorMinor(own), majorMinor(oldest)) >= 0) return {};
  const { host, product } = server;
  return {
    warnings: [
      `${host.name} has ${product.title} ${own}, and may fail to join a cluster that runs ${oldest}. Install ${oldest} there first.`,
    ],
  };
}
