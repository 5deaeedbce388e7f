import type { DrillDriver, DrillMember } from '../../live/servers/driver.ts';
import { EtcdCallError, EtcdClient } from './live/etcd-client.ts';
import { toEtcdFailure } from './live/etcd-failures.ts';
import { toEtcdStatus } from './live/merge-members.ts';
import { METHODS } from './live/methods.ts';
import { findEtcd, startEtcd } from './server.ts';

const STATUS_MS = 500;

export async function openDrill(): Promise<DrillDriver | null> {
  const found = await findEtcd();
  if (found === null) return null;
  const { binary, version } = found;
  const [major = 0, minor = 0] = version.split('.').map(Number);
  const client = new EtcdClient({ tls: null, user: null });
  return {
    software: `etcd ${version}`,
    firstLeaderMs: 30_000,
    whyNoGrowth:
      major > 3 || minor >= 4
        ? null
        : `etcd ${version} has no learners, so lost members cannot join again: use etcd 3.4 or newer`,
    // `fast` resembles the practice cluster, and `calm` is etcd's default.
    timingFlags: { fast: ['--heartbeat-interval', '30', '--election-timeout', '300'], calm: [] },
    bootstrapFlags: (_member, all) => ['--initial-cluster', all.map((one) => `${one.name}=${peerUrl(one)}`).join(',')],
    joinFlags: (_running, settings) =>
      settings.filter((line) => line.startsWith('--initial-cluster')).flatMap((line) => line.split(' ')),
    commandLine: (name) => `etcd --name ${name} --data-dir ${name}`,
    start: (member, extra, awaitLeader) => startEtcd({ ...member, binary, extra, awaitLeader }),
    peerAddress: peerUrl,
    readPlanName: ({ name }) => name,

    async status(endpoint) {
      const response = await client.call(endpoint, METHODS.status, {}, STATUS_MS).catch((error: unknown) => {
        if (error instanceof EtcdCallError) return null;
        throw error;
      });
      if (response === null) return null;
      const { memberId: self, leader, term, commitIndex, appliedIndex } = toEtcdStatus(response, endpoint);
      const role = leader === self ? 'leader' : 'follower';
      // Older versions do not report the applied index.
      return { self, leader, role, term, commitIndex, appliedIndex: appliedIndex ?? commitIndex };
    },

    // Without their values, all keys of a drill fit into one response.
    async listKeys(endpoint, prefix, timeoutMs) {
      const rangeEnd = Buffer.from(prefix.replace(/\/$/, '0')); // the character after the slash
      const options = { limit: 0, revision: 0, serializable: false, keysOnly: true, countOnly: false };
      const request = { ...options, key: Buffer.from(prefix), rangeEnd };
      const { header, kvs } = await client.call(endpoint, METHODS.range, request, timeoutMs).catch((error: unknown) => {
        throw toEtcdFailure(error, 'read', 'none', '');
      });
      const keys = kvs
        .sort((a, b) => a.modRevision - b.modRevision)
        .map(({ key, version: writes }) => ({ key: Buffer.from(key).toString('utf8'), writes }));
      return { keys, revision: header?.revision ?? 0 };
    },

    hashKeys: null,
    close: () => client.close(),
  };
}

function peerUrl({ ports }: DrillMember): string {
  return `http://127.0.0.1:${ports.peer}`;
}
