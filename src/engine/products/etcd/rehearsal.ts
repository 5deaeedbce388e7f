import fs from 'node:fs';
import path from 'node:path';
import { programMissing, startTimeoutMs } from '../../live/servers/child-server.ts';
import { isolate } from '../../live/servers/isolation.ts';
import type { NotRehearsable, Rehearsable, ServerCopy } from '../../live/servers/rehearsal.ts';
import { majorMinor, parseVersion } from '../../model/version.ts';
import { etcdReader } from './disk/reader.ts';
import { openEtcdCluster } from './live/etcd-cluster.ts';
import { findEtcd, startEtcd } from './server.ts';

const GIB = 1024 ** 3;
/** etcd's own default. */
export const DEFAULT_QUOTA_BYTES = 2 * GIB;
/** A cluster of one has nobody to wait for. */
const QUICK_ELECTION = ['--heartbeat-interval', '10', '--election-timeout', '100'];

/**
 * An etcd of another minor version is not started: it would change the format of the data, and prove nothing about the
 * right version. The next minor version is allowed, because a member runs it during an unfinished upgrade, while the
 * data still records the version of the cluster's oldest member.
 */
export async function prepareRehearsal(copy: ServerCopy): Promise<Rehearsable | NotRehearsable> {
  const { member, directory, user = null } = copy;
  const found = await findEtcd(copy.elsewhere?.program ?? copy.binary, copy.env);
  if (found === null) return { why: programMissing('etcd', copy.binary) };
  const dataVersion = etcdReader.read(directory, { depth: 'log' }).report.software?.version ?? null;
  if (dataVersion === null)
    return { why: `the etcd version that wrote the data is unknown, so etcd ${found.version} was not started on it` };
  const [dataMinor, programMinor] = [majorMinor(dataVersion), majorMinor(found.version)];
  const [major, minor] = parseVersion(dataVersion) ?? [0, 0];
  if (programMinor !== dataMinor && programMinor !== `${major}.${minor + 1}`)
    return {
      why:
        `the data is from etcd ${dataMinor}, but ${found.binary} is ${found.version} and would change its format. ` +
        `Name an etcd ${dataMinor} with --binary`,
    };
  const walDir = path.join(directory, 'wal');
  const hasSeparateWal = !fs.existsSync(path.join(directory, 'member')) && fs.existsSync(walDir);
  const dataDir = hasSeparateWal ? path.join(directory, 'data') : directory;
  return {
    software: `etcd ${found.version}${programMinor === dataMinor ? '' : ` (the cluster was at ${dataMinor})`}`,
    start: async () => {
      const { isolation, guard, launch } = copy.elsewhere?.isolator ?? (await isolate(copy.scratch));
      const server = await startEtcd({
        binary: found.binary,
        dataDir,
        name: member.name ?? 'default',
        extra: [
          ...QUICK_ELECTION,
          ...(hasSeparateWal ? ['--wal-dir', walDir] : []),
          ...quotaFlags(dataDir, copy.quotaBytes),
        ],
        readyMs: copy.startMs ?? startTimeoutMs(directory),
        user,
        guard,
        launch,
      });
      const { endpoints, peerUrl } = server;
      // The addresses in the data belong to the real hosts, so only this endpoint is used.
      const connection = { endpoints, clusterId: null, tls: null, onlyEndpoints: true, peerUrl, user };
      const cluster = await openEtcdCluster(connection);
      return { server, cluster, isolation, guard, credentials: { user }, seal: null, checkWrite: null };
    },
  };
}

/** Uses the quota of the operator's server if the plan records it, and otherwise one that the database fits in. */
export function quotaFlags(dataDir: string, known: number | undefined): string[] {
  if (known !== undefined) return ['--quota-backend-bytes', String(known)];
  const { size = 0 } = fs.statSync(path.join(dataDir, 'member/snap/db'), { throwIfNoEntry: false }) ?? {};
  return size + GIB < DEFAULT_QUOTA_BYTES ? [] : ['--quota-backend-bytes', String(2 * size + GIB)];
}
