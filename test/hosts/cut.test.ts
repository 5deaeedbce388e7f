import assert from 'node:assert/strict';
import type { Context } from 'mocha';
import { skipWithout } from '../helpers/skip-without.ts';
import { type Bed, LAPTOP, useBed } from './bed/bed.ts';
import { callCut, connects, countPackets, firewallMissing, RECORD } from './cut-helpers.ts';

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

    it('bars all but the members, the operator and what is allowed, in both directions and both families', async () => {
      for (const n of [1, 2, 3]) await bed().root(n, `ip address add ${six(n)}/64 dev eth0 nodad`);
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
      console.log(`      ${JSON.stringify(ms)}`);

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
      assert.ok(await connects(bed(), 1, bed().address(3), 22));
      const [overFour, overSix] = [bed().address(1), six(1)];
      const countedFour = await countPackets(bed(), 3, [overFour]);
      await sendAll();
      assert.equal(await countedFour(), 0);
      const countedSix = await countPackets(bed(), 3, [overSix]);
      await sendAll();
      assert.ok((await countedSix()) > 0);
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
  });
}
