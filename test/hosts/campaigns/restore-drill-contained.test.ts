// A restore drill on spares that also do other work, and with copies that would act on production.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { Context } from 'mocha';
import type { DrillRecord } from '../../../src/engine/model/drill-record.ts';
import type { RestorePlan } from '../../../src/engine/model/restore-plan.ts';
import type { Envelope } from '../../helpers/cli.ts';
import { etcdBinaries } from '../../helpers/etcd-binaries.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { type Bed, bedMissing, LAPTOP, useBed, waitFor } from '../bed/bed.ts';
import { callApi } from '../bed/products/hashicorp.ts';
import { connects, countPackets, firewallMissing, runAsRoot } from '../cut-helpers.ts';
import { ownFlags } from '../recover-product.ts';

const VIRTUAL = '10.77.0.60';
/** A second address of the laptop, which stands for another system of production. */
const OTHER = '10.77.0.50';

async function type<T>(bed: Bed, args: readonly string[], code: number): Promise<Envelope<T> & { said: string }> {
  const { stdout, stderr, code: found } = await bed.cli([...args, '--cluster-kind', bed.installer.name, '--json']);
  const said = `${args.join(' ')}\n${stderr}\n${stdout}`;
  assert.equal(found, code, said);
  return { ...(JSON.parse(stdout) as Envelope<T>), said };
}

function drillOn(bed: Bed, hosts: readonly number[], own = ownFlags(bed)) {
  const words = [...'drill run restore --repo repo --skip-rehearsal'.split(' '), ...bed.hostFlags(hosts), ...own];
  let confirm = '';
  return {
    async preview(code: number, ...more: string[]) {
      const answer = await type<RestorePlan>(bed, [...words, ...more], code);
      confirm = answer.data.confirm;
      return answer;
    },
    execute: (code: number, ...more: string[]) =>
      type<DrillRecord>(bed, [...words, ...more, '--execute', '--confirm', confirm], code),
  };
}

const save = (bed: Bed, ...more: string[]) =>
  type(bed, ['snapshot', 'save', ...bed.hostFlags(), '--repo', 'repo', ...more], 0);

async function assertUntouched(bed: Bed, n: number): Promise<void> {
  const left = await bed.root(n, 'nft list ruleset; ls -A -I lost+found "$1"', bed.installer.dataDir);
  assert.equal(left, '');
}

describe('a restore drill on spares that also run etcd and keepalived', function () {
  this.timeout(400_000);
  before(function (this: Context) {
    const lack = fs.existsSync('/usr/sbin/keepalived') ? null : 'keepalived is not installed';
    skipWithout(this, firewallMissing() ?? lack ?? bedMissing({ product: 'etcd' }));
  });
  const theBed = useBed({
    product: 'vault',
    hosts: 2,
    spares: 2,
    customize: (disk) => disk.share(etcdBinaries('3.5'), '/opt/other'),
  });
  const SPARES = [3, 4];
  let bed: Bed;
  /** It fails unless the other cluster, whose majority is on the spares, takes a write. */
  let write: string;

  const hasClaimed = async (): Promise<boolean> =>
    (await bed.root(3, 'journalctl -q -o cat -u keepalived-test')).includes('MASTER STATE');

  before(async () => {
    bed = theBed();
    const url = (n: number, port: number): string => `http://${bed.address(n)}:${port}`;
    const cluster = [1, ...SPARES].map((n) => `m${n}=${url(n, 2380)}`).join();
    for (const n of [1, ...SPARES])
      await bed.root(
        n,
        `systemd-run -q --unit=other /opt/other/etcd --name m${n} --data-dir /var/lib/other --initial-cluster ${cluster} \
          --listen-peer-urls ${url(n, 2380)} --initial-advertise-peer-urls ${url(n, 2380)} \
          --listen-client-urls ${url(n, 2379)} --advertise-client-urls ${url(n, 2379)}`,
      );
    write = `curl -sf -m 4 ${url(3, 2379)}/v3/kv/put -d '{"key":"YQ==","value":"YQ=="}'`;
    for (const n of [1, 3]) {
      const settings = `vrrp_instance one {\n state BACKUP\n interface eth0\n virtual_router_id 7\n priority ${200 - n * 30}
        advert_int 1\n authentication {\n auth_type AH\n auth_pass stand-in\n }\n virtual_ipaddress {\n ${VIRTUAL}/24\n }\n}`;
      await bed.root(n, 'mkdir -p /etc/keepalived; echo "$1" >/etc/keepalived/keepalived.conf', settings);
      await bed.root(n, 'systemd-run -q --unit=keepalived-test /usr/sbin/keepalived --dont-fork --log-console --vrrp');
      if (n === 1) await waitFor('the address', async () => (await bed.root(1, 'ip -o address')).includes(VIRTUAL));
    }
    await waitFor('the other cluster', () => bed.root(1, write));
    await save(bed);
  });

  it('is not noticed by them, and ends what its copy has started', async () => {
    const drill = drillOn(bed, SPARES);
    assert.match((await drill.preview(0)).data.cut.means, /for the server's user on each host$/);
    const term = async () => JSON.parse(await bed.root(1, write)).header.raft_term;
    const before = await term();
    const counted = await countPackets(
      bed,
      2,
      SPARES.map((n) => bed.address(n)),
    );
    // A stand-in for a plugin that outlives the server, as the unit's KillMode=process allows.
    const leave = `setsid sleep 777 </dev/null >/dev/null 2>&1 & echo $! >/sys/fs/cgroup$(systemctl show --value -p ControlGroup vault)/cgroup.procs`;
    fs.writeFileSync(bed.laptopPath('leave.sh'), leave);
    const proxy = '--socket-property=ListenStream=8443 /usr/lib/systemd/systemd-socket-proxyd 127.0.0.1:8200';
    await bed.root(3, `systemd-run -q --unit=front ${proxy}`);
    const barred = `curl -sk -m 4 https://${bed.address(3)}:8443/v1/sys/health; [ $? = 35 ]`;
    const { data } = await drill.execute(
      0,
      '--check',
      write,
      '--check',
      barred,
      '--check',
      `ssh ${bed.name(3)} sudo sh <leave.sh`,
    );
    assert.deepEqual([data.restore?.cut?.isProven, await term(), await hasClaimed()], [true, before, false]);
    assert.equal(await counted(), 0);
    assert.equal((await bed.tryRoot(3, 'pgrep -x -f "sleep 777"')).stdout, '');
    await bed.root(3, 'systemctl stop front.socket front.service');
  });

  it('refuses a member of production that has lost its disk', async () => {
    await bed.wipe(2);
    const drill = drillOn(bed, [2, 4]);
    for (const { error } of [await drill.preview(4), await drill.execute(4)])
      assert.match(error?.message ?? '', /^target-in-use: the backup lists vault-2 as a member/);
    await assertUntouched(bed, 4);
  });

  it('is refused if keepalived follows a script', async () => {
    await bed.root(3, 'echo "vrrp_script healthy {" >/etc/keepalived/track.conf');
    assert.equal((await drillOn(bed, SPARES).preview(4)).error?.rule, 'host-shared');
    await bed.root(3, 'rm /etc/keepalived/track.conf');
  });

  it('is refused if the server runs as root, and with the override lets VRRP pass inside AH', async () => {
    await runAsRoot(bed, 3);
    const drill = drillOn(bed, SPARES);
    for (const { error } of [await drill.preview(4), await drill.execute(4)])
      assert.match(
        error?.message ?? '',
        /^host-shared: .*vault-3.*runs as root.*(etcd and keepalived|keepalived and etcd)/,
      );
    await assertUntouched(bed, 3);
    const anyway = ['--override', 'host-shared'];
    const { error } = await drill.preview(4, ...anyway, '--allow-address', `${OTHER}:389`);
    assert.equal(error?.rule, 'cut-unproven');
    await drill.execute(0, ...anyway, '--check', 'sleep 4');
    assert.equal(await hasClaimed(), false);
  });
});

describe('a restore drill of a Vault that needs other machines', function () {
  this.timeout(400_000);
  before(function (this: Context) {
    skipWithout(this, firewallMissing());
  });
  const theBed = useBed({ product: 'vault', hosts: 1, spares: 1 });
  before(() => theBed().root(LAPTOP, `ip address add ${OTHER}/24 dev eth0`));
  const advised = (hint = ''): string[] => /--allow-server-address \S+/.exec(hint)![0].split(' ');

  it('names its audit device, which an address for the host does not open, and passes with the advice', async () => {
    const bed = theBed();
    const listen = `require('net').createServer((from) => from.on('error', () => {}).resume()).listen(9090, '${OTHER}', () => console.log('listening'))`;
    await bed.spawnOnLaptop(['node', '-e', listen]).waitForOutput(/listening/);
    await callApi(bed, 1, 'sys/audit/socket', { type: 'socket', options: { address: `${OTHER}:9090` } });
    await save(bed);
    const drill = drillOn(bed, [2]);
    const counted = await countPackets(bed, LAPTOP, [bed.address(2)], OTHER);
    assert.match((await drill.preview(0, '--allow-address', OTHER)).data.risks.join(), /opens only for the hosts/);
    const { error, data, said } = await drill.execute(4, '--allow-address', OTHER);
    assert.deepEqual([error?.rule, data.verdict, await counted()], ['copy-needs-address', 'could-not-run', 0], said);
    await assertUntouched(bed, 2);
    assert.match((await drill.preview(0, ...advised(error?.hint))).data.risks.join(), /The copy can use .*revokes/);
    await drill.execute(0, ...advised(error?.hint));
  });

  it('is refused without its key service, which both flags open', async () => {
    const bed = theBed();
    const address = `${OTHER}:8100`;
    bed.spawnOnLaptop(
      `vault server -dev -dev-no-store-token -dev-root-token-id=keys -dev-listen-address=${address}`.split(' '),
    );
    const vault = ['env', `VAULT_ADDR=http://${address}`, 'VAULT_TOKEN=keys', 'vault'];
    await waitFor('the key service', () => bed.client([...vault, 'secrets', 'enable', 'transit']));
    await bed.client([...vault, 'write', '-f', 'transit/keys/seal']);
    const seal = `seal "transit" {\n address = "http://${address}"\n token = "keys"\n key_name = "seal"\n mount_path = "transit"\n disable_renewal = "true"\n}`;
    await bed.stopService(1);
    for (const n of [1, 2])
      await bed.root(
        n,
        'find "$1" -mindepth 1 -delete; echo "$2" >>/etc/vault.d/vault.hcl',
        bed.installer.dataDir,
        seal,
      );
    await bed.root(1, 'systemctl start vault');
    const shares = { recovery_shares: 1, recovery_threshold: 1 };
    bed.keepSecret('token', (await callApi<{ root_token: string }>(bed, 1, 'sys/init', shares)).root_token);
    fs.rmSync(bed.laptopPath('repo'), { recursive: true, force: true });
    await waitFor('a backup', () => save(bed, '--override', 'repository-missing'));
    const drill = drillOn(bed, [2], []);
    const { error } = await drill.preview(4);
    assert.deepEqual((await drill.preview(0, ...advised(error?.hint))).data.cut.allowed, [address]);
    assert.deepEqual((await drill.execute(0, '--allow-address', OTHER)).data.restore?.cut?.allowed[0], address);
  });
});

describe('a restore drill of Nomad', function () {
  this.timeout(400_000);
  before(function (this: Context) {
    skipWithout(this, firewallMissing());
  });
  const theBed = useBed({ product: 'nomad', hosts: 1, spares: 1 });

  it('is refused while the spare is a client or has another agent, and passes with the advice', async () => {
    const bed = theBed();
    await save(bed);
    const drill = drillOn(bed, [2]);
    await bed.root(2, 'echo "client { enabled = true }" >/etc/nomad.d/client.hcl');
    for (const { error } of [await drill.preview(4), await drill.execute(4)])
      assert.equal(error?.rule, 'copy-runs-work');
    await assertUntouched(bed, 2);
    await bed.root(2, 'sed -i s/true/false/ /etc/nomad.d/client.hcl');
    const client = `ports { http = 5646 }\nconsul { client_auto_join = false }
      client { network_interface = "eth0"\n cpu_total_compute = 2000\n options = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" } }`;
    await bed.root(
      2,
      'echo "$1" >/tmp/client.hcl; systemd-run -q --unit=client /usr/bin/nomad agent -client -data-dir /tmp/client -config /tmp/client.hcl',
      client,
    );
    await waitFor('the agent', () => connects(bed, 2, '127.0.0.1', 5646));
    assert.match((await drill.preview(4)).error?.message ?? '', /also has another Nomad agent/);
    await bed.root(2, 'systemctl stop client');
    await drill.execute(0);
  });
});
