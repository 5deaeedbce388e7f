import assert from 'node:assert/strict';
import fs from 'node:fs';
import {
  etcdBinaries,
  etcdBinariesMissing,
  type EtcdMinor,
  isUnpackaged,
  unpackagedEtcd,
} from '../../../helpers/etcd-binaries.ts';
import type { Bed } from '../bed.ts';
import type { Disk } from '../disk.ts';
import type { Installer } from '../installer.ts';
import { CLIENT_TLS } from '../system.ts';

const DATA_DIR = '/var/lib/etcd';
const SETTINGS = '/etc/default/etcd';

/**
 * Debian's unit, with the restart policy of the Red Hat package, which also restarts an etcd that exits with an error.
 */
const UNIT = `[Unit]
Description=etcd - highly-available key value store
After=network.target
Wants=network-online.target

[Service]
Environment=DAEMON_ARGS=
Environment=ETCD_NAME=%H
Environment=ETCD_DATA_DIR=/var/lib/etcd/default
EnvironmentFile=-/etc/default/%p
Type=notify
User=etcd
ExecStart=/usr/bin/etcd $DAEMON_ARGS
Restart=on-failure
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
`;

function settingsOf(bed: Bed, n: number): string {
  const peer = (each: number): string => `https://${bed.address(each)}:2380`;
  const cluster = [...new Set([...bed.members, n])].map((each) => `${bed.name(each)}=${peer(each)}`);
  const tls = ['', 'PEER_'].flatMap((side) => [
    `${side}CERT_FILE=/etc/etcd/member.crt`,
    `${side}KEY_FILE=/etc/etcd/member.key`,
    `${side}TRUSTED_CA_FILE=/etc/etcd/ca.crt`,
    `${side}CLIENT_CERT_AUTH=true`,
  ]);
  return [
    `NAME=${bed.name(n)}`,
    `DATA_DIR=${DATA_DIR}`,
    `LISTEN_PEER_URLS=${peer(n)}`,
    `LISTEN_CLIENT_URLS=${bed.endpoint(n)},https://127.0.0.1:2379`,
    `INITIAL_ADVERTISE_PEER_URLS=${peer(n)}`,
    `ADVERTISE_CLIENT_URLS=${bed.endpoint(n)}`,
    `INITIAL_CLUSTER=${cluster.join(',')}`,
    'INITIAL_CLUSTER_STATE=new',
    'INITIAL_CLUSTER_TOKEN=staging',
    `HEARTBEAT_INTERVAL=${Math.floor(bed.electionMs / 10)}`,
    `ELECTION_TIMEOUT=${bed.electionMs}`,
    ...tls,
  ]
    .map((line) => `ETCD_${line}\n`)
    .join('');
}

function etcdctl(bed: Bed, hosts: readonly number[], words: readonly string[], input = ''): Promise<string> {
  const endpoints = hosts.map((n) => bed.endpoint(n)).join(',');
  return bed.client(['etcdctl', '--endpoints', endpoints, ...words], { input, env: { ETCDCTL_API: '3' } });
}

/** etcd with client and peer certificates, set up by an environment file. Its programs are links into `/opt/etcd`. */
export function etcdInstaller(minor: EtcdMinor): Installer {
  const binaries = etcdBinaries(minor);
  const installPrograms = (disk: Disk): void => disk.installPrograms(binaries, 'etcd', fs.readdirSync(binaries));
  return {
    name: 'etcd',
    service: 'etcd',
    dataDir: DATA_DIR,
    settings: SETTINGS,
    missing() {
      if (!isUnpackaged(minor)) return etcdBinariesMissing();
      const found = unpackagedEtcd(minor);
      return 'missing' in found ? found.missing : null;
    },

    async installHost(bed, disk, n, isEnabled) {
      installPrograms(disk);
      disk.addUser('etcd', 2379, DATA_DIR);
      disk.addVolume(DATA_DIR, 'etcd');
      await bed.installCertificate(disk, n, { directory: '/etc/etcd', file: 'member', owner: 'etcd' });
      disk.write(SETTINGS, settingsOf(bed, n));
      const command = '/usr/bin/etcd $DAEMON_ARGS';
      disk.addService({ name: 'etcd', unit: UNIT, user: 'etcd', environmentFile: SETTINGS, command, isEnabled });
    },
    installLaptop: (_bed, disk) => installPrograms(disk),

    endpoint: (bed, n) => `https://${bed.address(n)}:2379`,
    credentials: () => ({
      ETCDCTL_CACERT: CLIENT_TLS.ca,
      ETCDCTL_CERT: CLIENT_TLS.certificate,
      ETCDCTL_KEY: CLIENT_TLS.key,
    }),

    async put(bed, n, key, value) {
      await (value === '' ? etcdctl(bed, [n], ['put', '--', key, '']) : etcdctl(bed, [n], ['put', '--', key], value));
    },
    async readAll(bed, n) {
      // A linearizable read waits until this member has applied all that was acknowledged. It needs a leader.
      const read = (consistency: string): Promise<string> =>
        etcdctl(bed, [n], ['get', '', '--prefix', '-w', 'json', '--consistency', consistency]);
      const answer = await read('l').catch(() => read('s'));
      const { kvs = [] } = JSON.parse(answer) as { kvs?: { key: string; value?: string }[] };
      const decode = (text = ''): string => Buffer.from(text, 'base64').toString();
      return Object.fromEntries(kvs.map(({ key, value }) => [decode(key), decode(value)]));
    },
    async checkHealth(bed, hosts) {
      await etcdctl(bed, hosts, ['endpoint', 'health']);
      const list = await etcdctl(bed, hosts, ['member', 'list', '-w', 'json']);
      const { members } = JSON.parse(list) as { members: { clientURLs?: string[]; isLearner?: boolean }[] };
      const voters = members.map((member) =>
        member.isLearner ? 'a learner' : (member.clientURLs?.[0] ?? 'unstarted'),
      );
      assert.deepEqual(voters.toSorted(), hosts.map((n) => bed.endpoint(n)).toSorted());
    },
  };
}
