import assert from 'node:assert/strict';
import type { Context } from 'mocha';
import { readPage } from '../helpers/manual.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { type Bed, LAPTOP, useBed, waitFor } from './bed/bed.ts';
import { callCut, connects, countPackets, firewallMissing, RECORD, runAsRoot } from './cut-helpers.ts';
import { KUBEADM_BED } from './kubeadm-helpers.ts';

/** Hosts 1 and 2 are cut off. Host 3 stands for production. */
const COPY = [1, 2];
const six = (n: number): string => `fd77::${n}`;
const SEND_UDP = 'bash -c \'echo x >"/dev/udp/$0/$1"\' "$1" "$2"';

async function readStands(bed: Bed): Promise<boolean[]> {
  return (await callCut(bed, COPY, ['read'])).read.map(({ stands }) => stands);
}

async function assertLifted(bed: Bed): Promise<void> {
  const { read, error } = await callCut(bed, COPY, ['lift', 'lift', 'read']);
  assert.equal(error, undefined);
  assert.deepEqual(
    read,
    COPY.map((n) => ({ host: bed.name(n), record: null, stands: false, hasRemains: false })),
  );
  for (const n of COPY) assert.ok(await connects(bed, n, bed.address(3), 22));
  assert.equal(await bed.root(1, 'find /etc /run /var -name "*-cut*" -o -name "*.requires" -o -name cut'), '');
}

for (const program of ['nft', 'iptables-nft', 'iptables-legacy']) {
  describe(`the cut on hosts, with ${program}`, () => {
    before(function (this: Context) {
      skipWithout(this, firewallMissing());
    });
    const bed = useBed({
      product: 'etcd',
      hosts: 2,
      spares: 1,
      customize(disk, n) {
        if (program === 'nft' || !COPY.includes(n)) return;
        disk.write('/usr/sbin/nft', '');
        for (const name of ['iptables', 'ip6tables'])
          for (const end of ['', '-restore'])
            disk.link(`/usr/local/sbin/${name}${end}`, `/usr/sbin/xtables-${program.slice(9)}-multi`);
      },
    });
    const flush = program === 'nft' ? 'nft flush ruleset' : 'iptables -F';

    it("holds only the server's user to the members' ports, and keeps other users from the copy", async () => {
      for (const n of [1, 2, 3]) await bed().root(n, `ip address add ${six(n)}/64 dev eth0 nodad`);
      const [own, member, outside] = [bed().address(1), bed().address(2), bed().address(3)];
      const { probe, error } = await callCut(bed(), COPY, ['impose', 'probe'], [{ host: outside, port: 22 }]);
      assert.deepEqual([error, probe.isProven], [undefined, true], probe.detail);
      const counted = await countPackets(bed(), 3, [own, six(1)]);
      for (const address of [outside, six(3)])
        await bed().tryRoot(1, `setpriv --reuid etcd ${SEND_UDP}`, address, '2380');
      const reach = (user: string, ...places: [string, number][]) =>
        Promise.all(places.map(([address, port]) => connects(bed(), 1, address, port, user)));
      const ofHosts: [string, number][] = [
        [outside, 22],
        [member, 22],
        ['127.0.0.1', 22],
      ];
      assert.deepEqual(await reach('etcd', ...ofHosts, [member, 2380]), [false, false, false, true]);
      assert.ok(!(await connects(bed(), 3, own, 2379)));
      assert.equal(await counted(), 0);
      assert.deepEqual(await reach('nobody', ...ofHosts, [own, 2379], [member, 2379]), [
        true,
        true,
        true,
        false,
        false,
      ]);
      await bed().put('beside', 'the cut', 1);
      await callCut(bed(), COPY, ['impose'], [{ host: outside, port: 22, isForServer: true }]);
      assert.deepEqual(await reach('etcd', [outside, 22]), [true]);
      await runAsRoot(bed(), 2);
      assert.match((await callCut(bed(), COPY, ['probe'])).probe.detail, /on etcd-2 does not run as etcd/);
      await assertLifted(bed());
    });

    it('bars all but the members, the operator and what is allowed, in both directions and both families', async () => {
      // From here on, the cut applies to the whole host.
      for (const n of COPY) await runAsRoot(bed(), n);
      const sendAll = async (): Promise<void> => {
        for (const address of [bed().address(3), six(3)]) {
          await connects(bed(), 1, address, 2380);
          await bed().tryRoot(1, SEND_UDP, address, '8301');
        }
      };
      const early = bed().spawn(
        1,
        'root',
        ['bash', '-c', `exec 3<>/dev/tcp/${bed().address(3)}/22; read -r _ <&3; echo open; read -r _; echo x >&3`],
        { input: null },
      );
      await early.waitForOutput(/open/);
      const { forecast, probe, read, ms, error } = await callCut(bed(), COPY, ['forecast', 'impose', 'probe', 'read']);
      assert.equal(error, undefined);
      assert.deepEqual([forecast.gap, forecast.warnings, probe.isProven], [null, [], true], probe.detail);
      assert.match(forecast.means, program === 'nft' ? /^nftables/ : /^iptables/);
      assert.ok(read.every(({ record, stands }) => record === RECORD && stands));
      console.log(`      impose took ${ms['impose']} ms, and probe ${ms['probe']} ms`);

      const counted = await countPackets(bed(), 3, [bed().address(1), six(1)]);
      early.child.stdin.end('\n');
      await early.ended;
      await sendAll();
      for (const address of [bed().address(1), six(1)]) assert.ok(!(await connects(bed(), 3, address, 2379)));
      assert.equal(await counted(), 0);
      await bed().put('through', 'the cut', 1);
      await bed().waitHealthy();
      assert.ok(await connects(bed(), 3, bed().address(1), 22), 'another operator can log in');
      assert.ok(!(await connects(bed(), LAPTOP, bed().address(1), 2380)));

      const allowed = [
        { host: bed().name(3), port: 22 },
        { host: 'fd77::3/127', port: null },
      ];
      const again = await callCut(bed(), COPY, ['impose', 'probe'], allowed);
      assert.deepEqual([again.probe.isProven, again.drift], [true, []]);
      const [overFour, overSix] = [bed().address(1), six(1)];
      const countedFour = await countPackets(bed(), 3, [overFour]);
      await sendAll();
      assert.equal(await countedFour(), 0);
      const countedSix = await countPackets(bed(), 3, [overSix]);
      await sendAll();
      assert.ok((await countedSix()) > 0);
      // This comes last, because the end of its connection would be counted.
      assert.ok(await connects(bed(), 1, bed().address(3), 22));
      await assertLifted(bed());
    });

    it('bars what the host forwards for a container', async () => {
      const container = `ip netns add box; ip link add veth0 type veth peer name eth0 netns box
        ip address add 10.78.0.1/24 dev veth0; ip link set veth0 up
        ip -n box address add 10.78.0.2/24 dev eth0; ip -n box link set eth0 up; ip -n box route add default via 10.78.0.1
        unshare -m sh -c 'mount -o remount,rw /proc/sys; echo 1 >/proc/sys/net/ipv4/ip_forward'`;
      await bed().root(1, container);
      const send = () => bed().root(1, `ip netns exec box ${SEND_UDP}`, bed().address(3), '8301');
      const counted = await countPackets(bed(), 3, ['10.78.0.2']);
      await send();
      assert.equal(await counted(), 1);
      await callCut(bed(), COPY, ['impose']);
      await send();
      assert.equal(await counted(), 1);
      await assertLifted(bed());
    });

    it('is back before the server after a reboot, and bars its start if it cannot be loaded', async () => {
      await callCut(bed(), COPY, ['impose']);
      for (const n of COPY) await bed().powerOff(n);
      await bed().powerOn(1);
      await bed().powerOn(2, { services: false });
      assert.deepEqual(await readStands(bed()), [true, true]);
      await bed().root(2, 'cd /var/lib/raft-inspector/cut; mv rules aside');
      assert.notEqual((await bed().tryRoot(2, 'systemctl start etcd')).code, 0);
      assert.equal(await bed().root(2, 'systemctl show -p MainPID etcd'), 'MainPID=0\n');
      await bed().root(2, 'cd /var/lib/raft-inspector/cut; mv aside rules');
      await bed().startService(2);
      await bed().waitHealthy();
      for (const n of COPY) assert.ok(!(await connects(bed(), n, bed().address(3), 22)));
    });

    it('no longer stands after a flush, also once a start of the server has put the rules back', async () => {
      await bed().root(1, flush);
      const { read, probe } = await callCut(bed(), COPY, ['read', 'probe']);
      assert.deepEqual([read.map(({ stands }) => stands), probe.isProven], [[false, true], false]);
      await bed().restart(1);
      await bed().waitHealthy();
      assert.ok(!(await connects(bed(), 1, bed().address(3), 22)));
      assert.deepEqual(await readStands(bed()), [false, true]);
      const pid = await bed().root(1, 'systemctl show -p MainPID etcd');
      await assertLifted(bed());
      assert.equal(await bed().root(1, 'systemctl show -p MainPID etcd'), pid);
    });

    it('can be removed by hand, as the manual says', async () => {
      await callCut(bed(), COPY, ['impose']);
      const section = readPage('docs/reference/hosts.md').split('### Removing the cut by hand')[1]!;
      const [common, ofNft, ofIptables] = Array.from(section.matchAll(/```sh\n([^]*?)```/g), ([, block]) => block!);
      for (const n of COPY) await bed().root(n, `${common}${program === 'nft' ? ofNft : ofIptables}`);
      assert.ok((await callCut(bed(), COPY, ['read'])).read.every(({ hasRemains }) => !hasRemains));
      for (const n of COPY) assert.ok(await connects(bed(), n, bed().address(3), 22));
      await bed().restart(1);
      await bed().waitHealthy();
    });
  });
}

describe('the cut on hosts that are set up in other ways', () => {
  before(function (this: Context) {
    skipWithout(this, firewallMissing());
  });
  const bed = useBed({ product: 'etcd', hosts: 2, spares: 1 });
  const configureSsh = (text: string) => bed().laptop(`printf '${text}Host *\\n User ops\\n' >.ssh/config`);
  const hasRules = async (n: number): Promise<boolean> => (await bed().root(n, 'nft list ruleset')).includes('_cut');
  before(() => Promise.all(COPY.map((n) => runAsRoot(bed(), n))));
  afterEach(() => configureSsh(''));

  it('opens no way to an address that the members share, or to a virtual one that moves to production', async () => {
    const add = (n: number, address: string) => bed().root(n, `ip address add ${address}/24 dev eth0`);
    const remove = (n: number, address: string) => bed().root(n, `ip address delete ${address}/24 dev eth0`);
    const [shared, virtual] = ['10.77.0.60', '10.77.0.61'];
    await Promise.all([add(1, shared), add(2, shared), add(2, virtual)]);
    await callCut(bed(), COPY, ['impose']);
    await Promise.all([remove(1, shared), remove(2, shared), remove(2, virtual), add(3, shared), add(3, virtual)]);
    for (const address of [shared, virtual]) assert.ok(!(await connects(bed(), 1, address, 22)), address);
    await assertLifted(bed());
    for (const address of [shared, virtual]) assert.ok(await connects(bed(), 1, address, 22), address);
  });

  it('works through a jump host and on another port, and names the DNS servers', async () => {
    await bed().root(1, 'printf "Port 22\\nPort 2222\\n" >>/etc/ssh/sshd_config; systemctl reload ssh');
    await bed().root(1, `echo nameserver ${bed().address(3)} >/etc/resolv.conf`);
    await waitFor('the port', () => connects(bed(), 3, bed().address(1), 2222));
    await configureSsh('Host etcd-1\\n Port 2222\\n HostKeyAlias etcd-1\\n ProxyJump etcd-3\\n');
    const { probe, error } = await callCut(bed(), COPY, ['impose', 'probe']);
    assert.deepEqual([error, probe.isProven], [undefined, true]);
    assert.ok(probe.exceptions.includes(`the DNS servers of the hosts (${bed().address(3)})`));
    assert.ok(await connects(bed(), LAPTOP, bed().address(1), 2379), 'the tool can connect directly');
    assert.ok(!(await connects(bed(), 1, bed().address(3), 22)));
    const counted = await countPackets(bed(), 3, [bed().address(1)]);
    await bed().root(1, SEND_UDP, bed().address(3), '53');
    assert.equal(await counted(), 1);
    await assertLifted(bed());
  });

  it('takes itself back if sudo needs another machine, unless that is allowed', async () => {
    // A stand-in for a sudo that asks a directory service.
    const sudo = `#!/bin/bash\n(exec 3<>/dev/tcp/${bed().address(3)}/22) || exit\nexec /usr/bin/sudo "$@"`;
    await bed().root(1, 'printf "%s\\n" "$1" >/usr/local/bin/sudo; chmod 755 /usr/local/bin/sudo', sudo);
    const { error } = await callCut(bed(), COPY, ['impose']);
    assert.match(error ?? '', /a new login to etcd-1 failed under the cut.*--allow-address/s);
    await waitFor('the rules to go', async () => !(await hasRules(1)), 45_000);
    assert.deepEqual(await readStands(bed()), [false, true]);
    const { probe } = await callCut(bed(), COPY, ['impose', 'probe'], [{ host: bed().address(3), port: 22 }]);
    assert.ok(probe.isProven);
    await assertLifted(bed());
    await bed().root(1, 'rm /usr/local/bin/sudo');
  });

  describe('with a connection that the operator has opened', () => {
    const SHARE = 'Host *\\n ControlMaster auto\\n ControlPath ~/.ssh/shared-%%h\\n ControlPersist 5m\\n';
    const askFirst = (command: string) =>
      bed().root(
        1,
        'printf "#!/bin/bash\\n%s && cat /home/ops/.ssh/authorized_keys\\n" "$1" >/usr/local/bin/keys',
        command,
      );

    beforeEach(async () => {
      await askFirst(':');
      const settings =
        'AuthorizedKeysFile none\nAuthorizedKeysCommand /usr/local/bin/keys\nAuthorizedKeysCommandUser root';
      await bed().root(
        1,
        'chmod 755 /usr/local/bin/keys; cd /etc/ssh; cp sshd_config before; echo "$1" >>sshd_config; systemctl reload ssh',
        settings,
      );
      await configureSsh(SHARE);
      await waitFor(
        'a login',
        async () => (await bed().laptop('ssh etcd-1 true </dev/null >/dev/null 2>&1')).code === 0,
      );
    });
    afterEach(async () => {
      await bed().laptop('ssh -O exit etcd-1');
      await bed().root(1, 'cd /etc/ssh; mv before sshd_config; systemctl reload ssh');
      await waitFor('sshd', () => connects(bed(), 3, bed().address(1), 22));
      await assertLifted(bed());
    });

    it('does not take that for a new login', async () => {
      // A stand-in for an sshd that asks a directory service.
      await askFirst(`(exec 3<>/dev/tcp/${bed().address(3)}/22)`);
      assert.match((await callCut(bed(), [1], ['impose'])).error ?? '', /new login to etcd-1 failed.*was taken back/);
      assert.equal(await hasRules(1), false);
    });

    it('asks for a new login if only the operator can make one', async () => {
      // A stand-in for a second factor.
      await askFirst('[ -e /run/second-factor ]');
      const running = bed().spawnScript('test/hosts/cut-script.ts', [bed().name(1), '[]', 'impose', 'read']);
      await waitFor('the question', () => running.stderr.includes('minutes: '));
      await bed().root(1, 'touch /run/second-factor');
      assert.equal((await bed().laptop(/minutes: (.*)/.exec(running.stderr)![1]!)).code, 0);
      assert.equal(JSON.parse((await running.ended).stdout).read[0].stands, true);
    });
  });

  it('takes itself back if the tool is killed before its new login', async () => {
    const stall = '#!/bin/sh\n[ ! -e /run/raft-inspector-cut ] || sleep 60\nexec /usr/bin/sudo "$@"';
    await bed().root(1, 'printf "%s\\n" "$1" >/usr/local/bin/sudo; chmod 755 /usr/local/bin/sudo', stall);
    const running = bed().spawnScript('test/hosts/cut-script.ts', [bed().name(1), '[]', 'impose']);
    await waitFor('the rules', () => hasRules(1));
    await running.killGroup();
    await bed().dropSsh(1);
    await waitFor('the rules to go', async () => !(await hasRules(1)), 45_000);
    await bed().root(1, 'rm /usr/local/bin/sudo');
    await assertLifted(bed());
  });

  it('refuses a name without an address, and proves nothing if everything is allowed', async () => {
    const { error, forecast } = await callCut(bed(), COPY, ['forecast', 'impose'], [{ host: 'nobody', port: null }]);
    assert.equal(forecast.obstacles.length, 2);
    assert.match(error ?? '', /finds no address for --allow-address nobody/);
    const everything = ['0.0.0.0/0', '::/0'].map((host) => ({ host, port: null }));
    assert.equal((await callCut(bed(), COPY, ['impose', 'probe'], everything)).probe.isProven, false);
    await assertLifted(bed());
  });

  // This comes last, because it removes programs.
  describe('without nft and iptables', () => {
    it('stores the record, and says that there is no cut', async () => {
      await bed().root(1, 'rm /usr/sbin/nft /usr/sbin/iptables /usr/sbin/ip6tables');
      const { forecast, probe, read } = await callCut(bed(), COPY, ['forecast', 'impose', 'probe', 'read']);
      assert.equal(forecast.gap, 'etcd-1 has neither a working nft nor iptables');
      assert.deepEqual([probe.isProven, probe.detail, read[0]!.record === RECORD], [false, forecast.gap, true]);
      await assertLifted(bed());
    });
  });
});

describe('the cut on hosts without systemd', () => {
  before(function (this: Context) {
    skipWithout(this, firewallMissing());
  });
  const bed = useBed({ product: 'etcd', hosts: 2, spares: 1, supervisor: 'scripts' });

  it('holds until a reboot, and says so', async () => {
    const { forecast, probe, read } = await callCut(bed(), COPY, ['forecast', 'impose', 'probe', 'read']);
    assert.match(forecast.gap ?? '', /after a reboot it could start without the cut/);
    assert.deepEqual([probe.isProven, probe.detail, read[0]!.stands], [false, forecast.gap, true]);
    assert.ok(!(await connects(bed(), 1, bed().address(3), 22)));
    await bed().powerOff(1);
    await bed().powerOn(1);
    assert.deepEqual(await readStands(bed()), [false, true]);
    await assertLifted(bed());
  });
});

describe('the cut on a host with a static pod', () => {
  before(function (this: Context) {
    skipWithout(this, firewallMissing());
  });
  const bed = useBed({ ...KUBEADM_BED, hosts: 1 });

  it('is loaded before the kubelet after a reboot', async () => {
    assert.ok((await callCut(bed(), [1], ['impose', 'probe'])).probe.isProven);
    await bed().powerOff(1);
    await bed().powerOn(1, { services: false });
    await bed().root(1, 'systemctl start kubelet; nft list table inet raft_inspector_cut');
    await bed().waitHealthy();
    assert.ok((await callCut(bed(), [1], ['probe'])).probe.isProven);
  });
});
