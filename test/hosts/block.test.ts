// The block of old voters with each program that a host may have. Hosts 1 and 2 stand for old voters, and keep running.
import assert from 'node:assert/strict';
import { useBed, waitFor } from './bed/bed.ts';
import { ATTESTED, recoverRun } from './run-helpers.ts';

describe('hosts: the block of old voters', function () {
  this.timeout(600_000);
  this.bail(true);
  const bed = useBed({ product: 'consul' });
  const RULES = 'nft list ruleset; iptables-nft -S; iptables-legacy -S; ip rule';
  const hide = (...programs: string[]) =>
    bed().root(3, 'for name; do mv /usr/sbin/$name /usr/sbin/$name.hidden; done', ...programs);
  const preview = (...flags: string[]) =>
    recoverRun(bed(), ['--skip-rehearsal', '--target-members', '1', ...flags], [3]);

  /** Whether a request gets any answer, which at a peer port is a refusal of HTTP. */
  async function isHeard(from: number, to: number, port: number): Promise<boolean> {
    const { code } = await bed().tryRoot(from, `curl -s --max-time 2 ${bed().address(to)}:${port}`);
    return code !== 7 && code !== 28;
  }

  async function recover(...flags: string[]): Promise<void> {
    const { data } = await preview(...ATTESTED, ...flags);
    const done = await preview(...ATTESTED, ...flags, '--execute', '--confirm', data.confirm);
    assert.equal(done.code, 0, done.said);
  }

  async function loseMajority(): Promise<void> {
    await bed().reset();
    await bed().put('key', 'value', 3);
    await Promise.all([bed().powerOff(1), bed().powerOff(2), bed().stopService(3)]);
  }

  for (const [program, hidden] of [
    ['nft', []],
    ['iptables', ['nft']],
    ['routing rules', ['nft', 'iptables-restore']],
  ] as const)
    it(`bars only the peer and gossip ports with ${program}, also after a reboot`, async () => {
      await loseMajority();
      await hide(...hidden);
      await recover();
      await bed().powerOff(3);
      await Promise.all([1, 2, 3].map((n) => bed().powerOn(n)));
      await bed().waitHealthy([3]);
      await waitFor('the old voters', () => isHeard(1, 2, 8300));
      const ways = [8300, 8301, 8302, 8501, 22].flatMap((port) => [isHeard(1, 3, port), isHeard(3, 1, port)]);
      assert.deepEqual(await Promise.all(ways), [...Array(6).fill(false), ...Array(4).fill(true)]);

      await Promise.all([1, 2].map((n) => bed().powerOff(n)));
      await bed().root(3, 'sh /var/lib/raft-inspector/block_*/lift.sh');
      await bed().root(3, 'for name; do mv /usr/sbin/$name.hidden /usr/sbin/$name; done', ...hidden);
      assert.doesNotMatch(await bed().root(3, `${RULES}; find /etc/systemd /var/lib /run`), /block_|unreachable/);
      await bed().restart(3);
    });

  it('asks for an attestation once, and refuses a read-only /etc before the first stop', async () => {
    await loseMajority();
    await bed().startService(3);
    const silent = await preview();
    assert.deepEqual([silent.code, silent.error?.rule, silent.data.situation], [4, 'nodes-unreachable', 'recover']);
    assert.match(silent.next[0]!, /--override nodes-unreachable.* --execute --confirm /);

    await bed().root(3, 'mount --bind /etc/systemd /etc/systemd && mount -o remount,bind,ro /etc/systemd');
    const pid = () => bed().root(3, 'systemctl show -p MainPID --value consul');
    const before = await pid();
    const refused = await bed().laptop(silent.next[0]!);
    assert.equal(refused.code, 4, refused.stderr);
    assert.match(refused.stderr.replaceAll(/\s+/g, ' '), /block-impossible.*read-only.*--override block-impossible/);
    assert.equal(await pid(), before);

    await recover('--override', 'block-impossible');
    assert.match(await bed().root(3, 'nft list ruleset'), /saddr 10\.77\.0\.11 tcp dport 8300 drop/);
  });
});
