import fs from 'node:fs';
import path from 'node:path';
import { programMissing } from '../../live/servers/child-server.ts';
import type { NotRehearsable, RecoveredCopy, Rehearsable } from '../../live/servers/driver.ts';
import { listFiles } from '../../system/tree.ts';
import { majorMinor, parseVersion } from '../../model/version.ts';
import { etcdReader } from './disk/reader.ts';
import { openEtcdCluster } from './live/etcd-cluster.ts';
import { findEtcd, startEtcd } from './server.ts';

const GIB = 1024 ** 3;
/** etcd's own default. */
const DEFAULT_QUOTA_BYTES = 2 * GIB;
/** A cluster of one has nobody to wait for. */
const QUICK_ELECTION = ['--heartbeat-interval', '10', '--election-timeout', '100'];
const START_MS = 60_000;
/** Allows a slow disk to read all the data several times. */
const BYTES_PER_MS = 5000;

/**
 * An etcd of another minor version is not started: it would change the format of the data, and prove nothing about the
 * right version. The next minor version is allowed, because a member runs it during an unfinished upgrade, while the
 * data still records the version of the cluster's oldest member.
 */
export async function prepareRehearsal(copy: RecoveredCopy): Promise<Rehearsable | NotRehearsable> {
  const { plan, directory, user = null } = copy;
  const found = await findEtcd(copy.binary, copy.env);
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
      const server = await startEtcd({
        binary: found.binary,
        dataDir,
        name: plan.cluster.members.find((member) => member.id === plan.outcome.memberId)?.name ?? 'default',
        extra: [
          ...QUICK_ELECTION,
          ...(hasSeparateWal ? ['--wal-dir', walDir] : []),
          ...quotaFlags(dataDir, plan.quotaBytes),
        ],
        readyMs: copy.startMs ?? startTimeoutMs(directory),
        user,
      });
      const { endpoints, peerUrl } = server;
      // The addresses in the data belong to the real hosts, so only this endpoint is used.
      const connection = { endpoints, clusterId: null, tls: null, onlyEndpoints: true, peerUrl, user };
      return { server, cluster: await openEtcdCluster(connection) };
    },
  };
}

/** Uses the quota of the operator's server if the plan records it, and otherwise one that the database fits in. */
export function quotaFlags(dataDir: string, known: number | undefined): string[] {
  if (known !== undefined) return ['--quota-backend-bytes', String(known)];
  const { size = 0 } = fs.statSync(path.join(dataDir, 'member/snap/db'), { throwIfNoEntry: false }) ?? {};
  return size + GIB < DEFAULT_QUOTA_BYTES ? [] : ['--quota-backend-bytes', String(2 * size + GIB)];
}

function startTimeoutMs(directory: string): number {
  const bytes = listFiles(directory).reduce((sum, file) => sum + file.facts.allocatedBytes, 0);
  return START_MS + Math.round(bytes / BYTES_PER_MS);
}
