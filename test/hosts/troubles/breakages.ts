// Ways to break a real server. Each is done to host 3 of a healthy cluster, unless it says otherwise.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { etcdBinaries } from '../../helpers/etcd-binaries.ts';
import { type Bed, waitFor } from '../bed/bed.ts';
import { callApi } from '../bed/products/hashicorp.ts';

export type Troubled = 'etcd' | 'vault' | 'consul' | 'nomad' | 'kubeadm';

export interface Breakage {
  /** The id that `doctor` has to give. */
  readonly cause: string;
  readonly title: string;
  /** The first one runs before each release, and the others in the soak. Empty if doctor.test.ts has it. */
  readonly products: readonly Troubled[];
  readonly make: (bed: Bed) => Promise<unknown>;
  /** Set if `doctor` is given the addresses of the servers, and no hosts. */
  readonly asksEndpoints?: true;
  /** The part of the repair that is a decision of the operator, and so is printed as a sentence. */
  readonly byHand?: (bed: Bed) => Promise<unknown>;
  /** Set if only a start follows the remedy. The test then starts the server, in place of `recover run`. */
  readonly endsAtRemedy?: true;
  /** A check of the cluster that has to fail, although the member list alone looks healthy. */
  readonly fails?: string;
  /** Set if the usual remedy is in place already, so that it must not be printed. */
  readonly hasRemedy?: true;
  /** Set if the cluster takes no write until it is repaired. */
  readonly refusesWrites?: true;
  /** Set if nothing is written after the fault, so that no lag gives it away. */
  readonly staysIdle?: true;
  /** What the diagnosis has to contain. */
  readonly says?: RegExp;
  /** Takes back what `make` has set up and the repair has left. */
  readonly cleanUp?: (bed: Bed) => Promise<unknown>;
}

const ALL = ['etcd', 'vault', 'consul', 'nomad'] as const;
const HASHICORP = ['consul', 'vault', 'nomad'] as const;

const PLACES: Record<string, { log: string; pair: string; port: number }> = {
  etcd: { log: 'member/snap/db', pair: '/etc/etcd/member', port: 2380 },
  vault: { log: 'raft/raft.db', pair: '/opt/vault/tls/server', port: 8201 },
  consul: { log: 'raft/raft.db', pair: '/etc/consul.d/certs/server', port: 8300 },
  nomad: { log: 'server/raft/raft.db', pair: '/etc/nomad.d/certs/server', port: 4647 },
};

/** Runs a script that knows `$unit`, `$data`, `$db`, `$pair`, `$settings` and `$pid`. */
export function onHost(bed: Bed, script: string, n = 3): Promise<string> {
  const { name, service, dataDir, settings } = bed.installer;
  const { log, pair } = PLACES[name] ?? {};
  const known = `unit=${service} data=${dataDir} db=${dataDir}/${log} pair=${pair} settings=${settings}`;
  return bed.root(n, `${known}; pid=$(systemctl show --value -p MainPID $unit); ${script}`);
}

const START = 'systemctl reset-failed; systemctl start --no-block $unit';
const EMPTY = 'find $data -mindepth 1 ! -name lost+found -delete';

/** Stops the server and runs the script. With a pattern, it starts the server and waits for that line. */
function whileStopped(script: string, logged?: RegExp) {
  return async (bed: Bed): Promise<void> => {
    await bed.stopService(3);
    await onHost(bed, script);
    if (logged !== undefined) await untilLogged(bed, logged, () => onHost(bed, START));
  };
}

async function untilLogged(bed: Bed, pattern: RegExp, action: () => Promise<unknown>): Promise<void> {
  const since = (Date.now() / 1000).toFixed(3);
  await action();
  const read = () => onHost(bed, `journalctl -o cat -u $unit --since @${since}`);
  await waitFor(`${pattern} in the log`, async () => pattern.test(await read()), 60_000, 300);
}

const FAILED = /Failed with result/;

function etcdctl(bed: Bed, ...words: string[]): Promise<string> {
  return waitFor(words.join(' '), () => bed.client(['etcdctl', '--endpoints', bed.endpoint(1), ...words]), 60_000, 500);
}

async function removeThird(bed: Bed): Promise<unknown> {
  if (bed.installer.name === 'vault') return callApi(bed, 1, 'sys/storage/raft/remove-peer', { server_id: 'vault-3' });
  return etcdctl(bed, 'member', 'remove', /^(\w+), .*etcd-3/m.exec(await etcdctl(bed, 'member', 'list'))![1]!);
}

async function readdThird(bed: Bed): Promise<void> {
  await bed.stopService(3);
  await removeThird(bed);
  await etcdctl(bed, 'member', 'add', 'etcd-3', '--peer-urls', `https://${bed.address(3)}:2380`);
}

/** A restart takes the leadership away, so that the fault does not begin with an election. */
export async function makeFollower(bed: Bed): Promise<void> {
  await waitFor(
    'host 3 to follow',
    async () => {
      const { stdout } = await bed.cli(['leader', 'show', '--endpoint', bed.endpoint(1), '--json']);
      const { data } = JSON.parse(stdout) as { data: { name?: string; leader: string } };
      if (!(data.name ?? data.leader).startsWith(bed.name(3))) return true;
      await bed.stopService(3);
      await bed.put('kept-1', 'value 1', 1);
      await bed.startService(3);
      await bed.waitHealthy();
      return false;
    },
    180_000,
  );
}

/** Drops what the others send to the peer port of host 3. etcd also gets entries over the connections that it opens. */
export async function cutPeerPort(bed: Bed, verb: 'add' | 'del'): Promise<void> {
  const port = PLACES[bed.installer.name]?.port ?? new URL(`tcp://${bed.endpoint(3)}`).port;
  const rule = (to: number): string => `ip rule ${verb} to ${bed.address(to)} ipproto tcp dport ${port} blackhole`;
  for (const n of [1, 2]) {
    await bed.root(n, rule(3));
    if (bed.installer.name === 'etcd') await bed.root(3, rule(n));
  }
}

export const MOVE_VAULT = `sed -i 's/:8201"/:8211"/; s/^  address = .*/&\\n  cluster_address = "0.0.0.0:8211"/' $settings/vault.hcl`;
const setState = (state: string): string => `sed -i '/^ETCD_INITIAL_CLUSTER_STATE=/s/=.*/=${state}/' $settings`;

const addToUnit = (line: string, name = 'override'): string =>
  `mkdir -p /etc/systemd/system/$unit.service.d; printf '[Service]\\n${line}\\n' >/etc/systemd/system/$unit.service.d/${name}.conf; systemctl daemon-reload`;

/** Runs a script among etcd's certificates, and lets the kubelet start etcd with them. */
function withKubeadmFiles(script: string, logged: string) {
  return async (bed: Bed): Promise<void> => {
    await bed.root(3, `cd /etc/kubernetes/pki/etcd; ${script}`);
    await bed.root(3, `kill $(ss -Hltnp 'sport = 2380' | sed 's/.*pid=//; s/,.*//')`);
    await waitFor(logged, () => bed.root(3, 'grep -l "$1" /var/log/pods/*etcd*/etcd/*.log', logged), 120_000, 500);
  };
}

async function changeKeyring(bed: Bed): Promise<void> {
  const keyring = `printf '["%s"]' $(head -c 32 /dev/urandom | base64) | tee $(find $data -name '*.keyring')`;
  await whileStopped(keyring, /No installed keys could decrypt/i)(bed);
  await waitFor('the others to miss it', () =>
    bed.installer.checkHealth(bed, bed.members).then(
      () => false,
      () => true,
    ),
  );
}

async function dropFromConsul(bed: Bed): Promise<void> {
  await waitFor('its removal', async () => {
    await callApi(bed, 1, `agent/force-leave/${bed.name(3)}`, {});
    await bed.installer.checkHealth(bed, [1, 2]);
  });
}

/** Makes host 3 a new machine that the cluster does not know, runs the script, and starts its server. */
function asNewServer(script: string, logged: RegExp) {
  return async (bed: Bed): Promise<void> => {
    await makeFollower(bed);
    await bed.stopService(3);
    await (bed.installer.name === 'consul' ? dropFromConsul(bed) : removeThird(bed));
    await whileStopped(`${EMPTY}; ${script}`, logged)(bed);
  };
}

const restartAfter = (script: string) => (bed: Bed) => onHost(bed, `${script}; systemctl restart --no-block $unit`);

export const BREAKAGES: readonly Breakage[] = [
  { cause: 'stopped', title: 'it was stopped', products: ALL, make: whileStopped(':') },
  {
    cause: 'wrong-owner',
    title: 'root has copied its data',
    products: ALL,
    make: whileStopped('chown -R root: $data', FAILED),
  },
  {
    cause: 'wrong-mode',
    title: 'its database is read-only',
    products: ['etcd', 'nomad'],
    endsAtRemedy: true,
    make: whileStopped('chmod 400 $db', FAILED),
  },
  {
    cause: 'key-unreadable',
    title: 'its key belongs to root',
    products: ['etcd', 'vault', 'consul'],
    endsAtRemedy: true,
    make: whileStopped('chown root $pair.key', FAILED),
  },
  {
    cause: 'unit-blocked',
    title: 'its unit is masked',
    products: ['etcd', 'nomad'],
    endsAtRemedy: true,
    make: whileStopped('systemctl mask $unit'),
  },
  { cause: 'suspended', title: 'it got SIGSTOP', products: ALL, make: (bed) => onHost(bed, 'kill -STOP $pid') },
  {
    cause: 'not-mounted',
    title: 'its disk was not mounted',
    products: ['etcd', 'consul'],
    make: whileStopped(
      'mkdir -p /disk; mount --bind $data /disk; umount $data; echo "/disk $data none bind" >>/etc/fstab',
    ),
  },
  { cause: 'sealed', title: 'it was restarted', products: [], make: whileStopped(':', /Started vault/) },
  {
    cause: 'recovery-leftover',
    title: 'a peers.json is malformed',
    products: HASHICORP,
    make: (bed) =>
      whileStopped(
        'echo "[{" >$(dirname $db)/peers.json; chown $unit $(dirname $db)/peers.json',
        bed.installer.name === 'vault' ? /Started vault/ : FAILED,
      )(bed),
  },
  {
    cause: 'data-lost',
    title: 'it was emptied and started',
    products: [],
    make: whileStopped(`${EMPTY}; ${setState('new')}`, /already been bootstrapped/),
  },
  { cause: 'data-lost', title: 'it was emptied', products: HASHICORP, make: whileStopped(EMPTY) },
  {
    cause: 'data-damaged',
    title: 'the start of its database was overwritten',
    products: ALL,
    make: whileStopped('dd if=/dev/zero of=$db bs=8k count=1 conv=notrunc', FAILED),
  },
  {
    cause: 'member-removed',
    title: 'it was removed',
    products: ['etcd', 'vault'],
    make: (bed) =>
      makeFollower(bed).then(() => untilLogged(bed, /permanently removed|has been removed/, () => removeThird(bed))),
  },
  {
    cause: 'other-cluster',
    title: 'it was added, and started as a new cluster',
    products: ['etcd'],
    async make(bed) {
      await readdThird(bed);
      await whileStopped(
        `${EMPTY}; ${setState('new')}; sed -i 's/TOKEN=.*/TOKEN=other/' $settings`,
        /cluster ID mismatch/,
      )(bed);
    },
  },
  {
    cause: 'cut-off',
    title: 'a firewall drops what is sent to its peer port',
    products: ['etcd', 'vault', 'nomad'],
    make: (bed) => makeFollower(bed).then(() => cutPeerPort(bed, 'add')),
    byHand: (bed) => cutPeerPort(bed, 'del'),
  },
  {
    cause: 'address-changed',
    title: 'it has a new cluster address',
    products: ['vault'],
    make: (bed) => whileStopped(MOVE_VAULT)(bed).then(() => bed.startService(3)),
  },
  {
    cause: 'member-down',
    title: 'it was stopped, and no host is named',
    products: ['etcd'],
    asksEndpoints: true,
    make: whileStopped(':'),
  },
  {
    cause: 'never-joined',
    title: 'it was added, and never started',
    products: ['etcd'],
    make: (bed) =>
      readdThird(bed).then(() => {
        const cluster = bed.members.map((n) => `${bed.name(n)}=https://${bed.address(n)}:2380`).join(',');
        return onHost(
          bed,
          `${EMPTY}; ${setState('existing')}; sed -i '/^ETCD_INITIAL_CLUSTER=/s#=.*#=${cluster}#' $settings`,
        );
      }),
  },
  {
    cause: 'diverged',
    title: 'a value in its database has changed',
    products: ['etcd'],
    async make(bed) {
      await bed.readAll(3);
      await whileStopped(`sed -i 's/value 2/value X/g' $db`, /ready to serve client requests/)(bed);
    },
  },
  {
    cause: 'out-of-files',
    title: 'its unit allows too few files',
    products: ['etcd'],
    endsAtRemedy: true,
    make: whileStopped(addToUnit('LimitNOFILE=100'), FAILED),
  },
  {
    cause: 'out-of-files',
    title: 'a later drop-in lowers the limit again',
    products: ['etcd'],
    endsAtRemedy: true,
    make: whileStopped(
      `${addToUnit('LimitNOFILE=1048576', 'zz-out-of-files')}; ${addToUnit('LimitNOFILE=100', 'zzz')}`,
      FAILED,
    ),
    hasRemedy: true,
    byHand: (bed) => onHost(bed, 'rm /etc/systemd/system/$unit.service.d/zzz.conf; systemctl daemon-reload'),
  },
  {
    cause: 'no-mlock',
    title: 'it is set to lock its memory',
    products: ['vault'],
    endsAtRemedy: true,
    make: whileStopped(
      `sed -i '/disable_mlock/s/true/false/' $settings/vault.hcl; ${addToUnit('LimitMEMLOCK=64K')}`,
      FAILED,
    ),
  },
  {
    cause: 'privileged-port',
    title: 'it is set to serve DNS on port 53',
    products: ['consul'],
    endsAtRemedy: true,
    make: whileStopped(`echo 'ports { dns = 53 }' >$settings/dns.hcl`, FAILED),
  },
  {
    cause: 'not-executable',
    title: 'its program was replaced by a download',
    products: ['etcd', 'nomad'],
    endsAtRemedy: true,
    make: whileStopped('install -m 644 /usr/bin/$unit /usr/bin/new; mv /usr/bin/new /usr/bin/$unit', FAILED),
  },
  {
    cause: 'not-executable',
    title: 'its program is on a mount with noexec',
    products: ['etcd'],
    endsAtRemedy: true,
    make: whileStopped('mount --bind -o noexec /usr/bin/$unit /usr/bin/$unit', FAILED),
    hasRemedy: true,
    byHand: (bed) => onHost(bed, 'umount /usr/bin/$unit'),
  },
  {
    cause: 'settings-unreadable',
    title: 'root has replaced its settings',
    products: HASHICORP,
    endsAtRemedy: true,
    make: whileStopped('chown root: $settings/$unit.hcl', FAILED),
  },
  {
    cause: 'gossip-key',
    title: 'its keyring has another key',
    products: ['nomad', 'consul'],
    make: changeKeyring,
  },
  {
    cause: 'gossip-key',
    title: 'its keyring has another key, and the cluster has dropped it',
    products: ['consul'],
    make: (bed) => changeKeyring(bed).then(() => dropFromConsul(bed)),
    fails: 'members',
  },
  {
    cause: 'keyring-damaged',
    title: 'its keyring is empty, and the cluster has dropped it',
    products: ['consul'],
    make: (bed) => whileStopped('truncate -s 0 $data/serf/local.keyring', FAILED)(bed).then(() => dropFromConsul(bed)),
    fails: 'members',
  },
  {
    cause: 'keyring-damaged',
    title: 'its keyring is empty',
    products: ['consul', 'nomad'],
    make: whileStopped(`truncate -s 0 $(find $data -name '*.keyring')`, FAILED),
  },
  {
    cause: 'id-file-damaged',
    title: 'its node-id is cut off',
    products: ['consul', 'nomad'],
    endsAtRemedy: true,
    make: whileStopped('truncate -s 9 $(find $data -name node-id)', FAILED),
  },
  {
    cause: 'wrong-identity',
    title: 'it has a copy of the data of another member',
    products: ['etcd'],
    async make(bed) {
      await whileStopped(EMPTY)(bed);
      const tar = `sudo tar -C ${bed.installer.dataDir}`;
      await bed.laptop(`ssh ${bed.name(2)} ${tar} -cS member | ssh ${bed.name(3)} ${tar} -x`);
    },
  },
  {
    cause: 'wrong-identity',
    title: 'it is new, and has the node-id of another server',
    products: ['consul'],
    async make(bed) {
      const id = await onHost(bed, 'cat $data/node-id', 1);
      await asNewServer(`printf %s ${id} >$data/node-id; chown $unit $data/node-id`, /Consul agent running/)(bed);
    },
    fails: 'members',
  },
  {
    cause: 'wrong-identity',
    title: 'it is new, and has the node_id of another server',
    products: ['vault'],
    make: asNewServer(`sed -i '/node_id/s/vault-3/vault-1/' $settings/vault.hcl`, /Started vault/),
    async byHand(bed) {
      const preview = await bed.cli(['recover', 'run', ...bed.hostFlags()]);
      assert.deepEqual([preview.code, preview.stderr.includes('name-in-use')], [4, true], preview.stderr);
      await restartAfter(`sed -i '/node_id/s/vault-1/vault-3/' $settings/vault.hcl`)(bed);
    },
    fails: 'members',
  },
  {
    cause: 'settings-differ',
    title: 'it is new, and has another datacenter',
    products: ['consul'],
    make: asNewServer(`sed -i '/^datacenter/s/dc1/dc2/' $settings/consul.hcl`, /Consul agent running/),
    byHand: restartAfter(`sed -i '/^datacenter/s/dc2/dc1/' $settings/consul.hcl`),
    fails: 'members',
  },
  {
    cause: 'key-wrong',
    title: 'its key was overwritten',
    products: ['kubeadm'],
    make: withKubeadmFiles('cp server.key peer.key', 'private key does not match'),
  },
  {
    cause: 'certificate-expired',
    title: 'its certificates are more than a year old',
    products: ['kubeadm'],
    make: withKubeadmFiles(
      'for name in peer server; do openssl x509 -x509toreq -copy_extensions copy -in $name.crt -key $name.key | openssl x509 -req -copy_extensions copy -CA ca.crt -CAkey ca.key -days -1 -out old; mv old $name.crt; done',
      'tls: .* certificate',
    ),
  },
  {
    cause: 'majority-lost',
    title: 'two servers were emptied',
    products: ALL,
    async make(bed) {
      await Promise.all([1, 2].map((n) => bed.wipe(n)));
      await untilLogged(bed, /starting a new election|requestVote|restarting election/, async () => {});
    },
  },
  {
    cause: 'quota-full',
    title: 'the history has filled the quota',
    products: ['etcd'],
    async make(bed) {
      for (const n of bed.members)
        await onHost(bed, 'echo ETCD_QUOTA_BACKEND_BYTES=4000000 >>$settings; systemctl restart $unit', n);
      const put = `head -c 900000 /dev/zero | tr '\\0' x | etcdctl --endpoints ${bed.endpoint(3)} put large`;
      await waitFor('the alarm', async () => (await bed.laptop(put)).stderr.includes('database space exceeded'));
      await etcdctl(bed, 'del', 'large');
    },
  },
  {
    cause: 'mixed-versions',
    title: 'a new version was installed on all hosts, and one was restarted',
    products: ['etcd'],
    async make(bed) {
      for (const n of bed.members) {
        fs.copyFileSync(`${etcdBinaries('sid')}/etcd`, bed.path(n, '/opt/etcd-new'));
        await bed.root(n, 'mv /opt/etcd-new /usr/bin/etcd');
      }
      await whileStopped(':', /ready to serve client requests/)(bed);
    },
  },
];
