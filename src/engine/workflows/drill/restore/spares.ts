// Looks at the targets of a restore drill. It changes nothing.
import { observeCluster } from '../../../cluster/observe.ts';
import { judgeHolding, showsClientData, type SpareFacts } from '../../../cluster/spares.ts';
import { mayHaveFiles } from '../../../cluster/view.ts';
import { RefusedError } from '../../../errors.ts';
import type { RecordedSpare } from '../../../model/cut-record.ts';
import { answersWithoutCase } from '../../../operations/install/read-disk.ts';
import { hostProbes, type SeenHost } from '../../../operations/observe/probes.ts';
import { findInstalledVersion } from '../../../operations/rejoin/older-program.ts';
import { listData } from '../../../sites/data/listing.ts';
import { readMachineMark } from '../../../sites/machine-mark.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { settleAll } from '../../../system/parallel.ts';

export interface Spare extends SpareFacts {
  readonly host: SeenHost;
  /** The version of its server, if that can be found out. */
  readonly release: string | null;
}

/** @throws {InspectorError} If one of them cannot be used. */
export async function examineSpares(servers: readonly HostServer[], access: ClusterAccess): Promise<Spare[]> {
  if (servers[0] === undefined) return [];
  const { product } = servers[0];
  const [{ hosts, failures }, installed] = await Promise.all([
    observeCluster(servers, hostProbes(access), { depth: 'diagnosis' }),
    settleAll(servers.map(findInstalledVersion)),
  ]);
  if (failures[0] !== undefined) throw failures[0];
  const answers = answersWithoutCase(hosts, product, access);
  return settleAll(
    hosts.map(async (host): Promise<Spare> => {
      const release =
        installed[servers.findIndex((each) => each.host.name === host.name)] ?? host.state?.version ?? null;
      if (showsClientData(host) || !mayHaveFiles(host)) return { host, release, disk: null };
      const disk = await answers.disk({ host: host.name });
      const isUnwritten = product.recovery.foundsWithoutRevision && (await answers.unwritten({ host: host.name }));
      return { host, release, disk: { ...disk, isUnwritten } };
    }),
  );
}

export function describeSpare(spare: Spare): string {
  const holding = { nothing: 'no data', blank: 'no client data', 'client-data': 'client data', unknown: 'unreadable' };
  return `${spare.host.isRunning ? 'running' : 'stopped'}, ${holding[judgeHolding(spare)]}`;
}

/** @throws {RefusedError} `target-in-use`, if it has got files since it was examined, as during a long download. */
export async function recordSpare({ host: { name, isRunning, server }, disk }: Spare): Promise<RecordedSpare> {
  const [{ files, journals, keyFiles }, machine] = await Promise.all([
    listData(server.data),
    readMachineMark(server.host),
  ]);
  if (disk === null && files.length > 0)
    throw new RefusedError('target-in-use', `${name} has got data since it was examined`, 'Run the command again');
  return {
    host: name,
    machine,
    dataDir: server.data.dataDir,
    wasRunning: isRunning,
    hadFiles: files.length > 0,
    journals: journals.map((journal) => journal.name),
    keyFiles: keyFiles.map(({ path }) => path),
  };
}
