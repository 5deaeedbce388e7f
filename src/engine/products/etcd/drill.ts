import { unlessRejected } from '../../live/failures.ts';
import type { DrillDriver, DrillMember, DrillStart } from '../../live/servers/driver.ts';
import { EtcdCallError, EtcdClient } from './live/etcd-client.ts';
import { toEtcdFailure } from './live/etcd-failures.ts';
import { toEtcdStatus } from './live/merge-members.ts';
import { METHODS } from './live/methods.ts';
import { findEtcd, startEtcd } from './server.ts';

const STATUS_MS = 500;
/** `fast` resembles the practice cluster, and `calm` is etcd's default. */
const TIMING_FLAGS = { fast: ['--heartbeat-interval', '30', '--election-timeout', '300'], calm: [] };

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
    token: () => null,
    commandLine: (member, how) => [
      'etcd',
      '--name',
      member.name,
      '--data-dir',
      member.name,
      ...startFlags(member, how),
    ],
    start: (member, how) =>
      startEtcd({ ...member, binary, extra: startFlags(member, how), awaitLeader: how.kind !== 'bootstrap' }),
    prepareKeys: () => Promise.resolve(),
    openKeys: null,
    clientKey: (key) => key,
    restoresBy: 'name',
    peerAddress: peerUrl,
    readPlanName: ({ name }) => name,

    async status(endpoint) {
      const response = await unlessRejected(EtcdCallError, client.call(endpoint, METHODS.status, {}, STATUS_MS));
      if (response === null) return null;
      const { memberId: self, leader, term, commitIndex, appliedIndex } = toEtcdStatus(response, endpoint);
      const role = leader === self ? 'leader' : 'follower';
      // Older versions do not report the applied index.
      return { self, leader, role, term, commitIndex, appliedIndex: appliedIndex ?? commitIndex };
    },

    // Without their values, all keys of a drill fit into one response.
    async listKeys([endpoint = ''], prefix, timeoutMs) {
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

function startFlags(member: DrillMember, how: DrillStart): string[] {
  return [...clusterFlags(member, how), ...TIMING_FLAGS[how.timing]];
}

function clusterFlags(member: DrillMember, how: DrillStart): string[] {
  if (how.kind === 'restart') return [];
  if (how.kind === 'bootstrap') return initialCluster(how.all);
  const planned = how.settings.filter((line) => line.startsWith('--initial-cluster'));
  if (planned.length > 0) return planned.flatMap((line) => line.split(' '));
  return [...initialCluster([...how.running, member]), '--initial-cluster-state', 'existing'];
}

function initialCluster(members: readonly DrillMember[]): string[] {
  return ['--initial-cluster', members.map((member) => `${member.name}=${peerUrl(member)}`).join(',')];
}

function peerUrl({ ports }: DrillMember): string {
  return `http://127.0.0.1:${ports.peer}`;
}
