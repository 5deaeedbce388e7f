// What a restore drill refuses, and what it leaves behind when it fails or is ended.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { DrillRecord } from '../../../src/engine/model/drill-record.ts';
import type { Envelope } from '../../helpers/cli.ts';
import { type Bed, type Running, useBed, waitFor } from '../bed/bed.ts';
import { ATTESTED, writeKeys } from '../run-helpers.ts';

const SPARES = [4, 5];
const MARKER = 'only-production-has-this';

describe('the guards of drill run restore', function () {
  this.timeout(600_000);
  const theBed = useBed({ product: 'etcd', spares: 2, electionMs: 500 });
  let bed: Bed;
  let keys: Record<string, string>;
  let confirm = '';

  const drill = (more: readonly string[], hosts = SPARES): string[] => [
    ...'drill run restore --repo repo --skip-rehearsal'.split(' '),
    ...bed.hostFlags(hosts),
    ...more,
  ];
  const confirmed = (...more: string[]): string[] =>
    drill(['--identity', 'key.txt', '--execute', '--confirm', confirm, ...more]);

  async function type<T = DrillRecord>(args: readonly string[], code: number): Promise<Envelope<T> & { said: string }> {
    const { stdout, stderr, code: found } = await bed.cli([...args, '--json']);
    const said = `${args.join(' ')}\n${stderr}\n${stdout}`;
    assert.equal(found, code, said);
    return { ...(JSON.parse(stdout) as Envelope<T>), said };
  }

  async function drillOnOne(code: number, ...more: string[]): Promise<DrillRecord> {
    const onOne = drill(['--identity', 'key.txt'], [4]);
    const word = (await type<{ confirm: string }>(onOne, 0)).data.confirm;
    return (await type([...onOne, ...more, '--execute', '--confirm', word], code)).data;
  }

  const isCut = async (n: number): Promise<boolean> => (await bed.root(n, 'nft list ruleset')).includes('reject');
  const holdsCopy = async (n: number): Promise<boolean> =>
    (await bed.root(n, 'grep -rlsF -- "$1" /var/lib /tmp /etc || :', MARKER)) !== '';

  async function assertClean(): Promise<void> {
    for (const n of SPARES) {
      assert.deepEqual([await holdsCopy(n), await isCut(n)], [false, false], bed.name(n));
      assert.equal(await bed.root(n, 'ls -A -I lost+found "$1"', bed.installer.dataDir), '', bed.name(n));
    }
    assert.equal(await bed.client(['sh', '-c', 'ls -d /tmp/raft-inspector-restore-* 2>/dev/null || :']), '');
  }

  /** Starts a drill whose check waits, and returns once the copy serves. */
  async function startUntilChecking(wait = 'sleep 60'): Promise<Running> {
    fs.rmSync(bed.laptopPath('checking'), { force: true });
    const running = bed.spawnCli(confirmed('--check', `etcdctl put by-a-check 1 && touch checking && ${wait}`));
    await waitFor('the check', async () => fs.existsSync(bed.laptopPath('checking')), 180_000);
    return running;
  }

  async function killWhileChecking(): Promise<void> {
    const running = await startUntilChecking();
    await running.kill('SIGKILL');
    for (const n of SPARES) assert.ok((await holdsCopy(n)) && (await isCut(n)), bed.name(n));
  }

  before(async () => {
    bed = theBed();
    const { generateX25519Identity, identityToRecipient } = await import('age-encryption');
    const identity = await generateX25519Identity();
    await bed.client(['sh', '-c', 'echo "$1" >key.txt', 'sh', identity]);
    keys = { ...(await writeKeys(bed, 'kept', 1)), secret: MARKER };
    await bed.put('secret', MARKER);
    const recipient = await identityToRecipient(identity);
    await type(['snapshot', 'save', ...bed.hostFlags(), '--repo', 'repo', '--recipient', recipient], 0);
    ({ confirm } = (await type<{ confirm: string }>(drill(['--identity', 'key.txt']), 0)).data);
  });

  it('refuses the hosts of production, and any one of them', async () => {
    for (const hosts of [
      [1, 2, 3],
      [3, 4],
    ]) {
      const { error, data, said } = await type<{ confirm: string }>(drill(['--identity', 'key.txt'], hosts), 4);
      assert.equal(error?.rule, 'target-in-use', said);
      await type(drill(['--identity', 'key.txt', '--execute', '--confirm', data.confirm], hosts), 4);
    }
    await bed.stopService(3);
    assert.equal((await type(drill([], [3]), 4)).error?.rule, 'target-in-use');
    await bed.startService(3);
    await bed.waitHealthy();
    assert.deepEqual([await isCut(3), await isCut(4)], [false, false]);
  });

  it('changes nothing in a preview, or without its confirmation', async () => {
    const { data, next, said } = await type<{ confirm: string }>(drill(['--identity', 'key.txt', '--rto', '90m']), 0);
    assert.match(next[0] ?? '', new RegExp(`--rto 90m .*--execute --confirm ${confirm}$`), said);
    await type(drill(['--identity', 'key.txt', '--execute']), 2);
    await type(drill(['--identity', 'key.txt', '--execute', '--confirm', '00000000']), 4);
    await assertClean();
  });

  it('cleans up after Ctrl-C', async () => {
    const running = await startUntilChecking();
    const { code, stderr } = await running.killGroup('SIGINT');
    assert.equal(code, 5, stderr);
    await assertClean();
  });

  it('deletes nothing once its cut is gone, and goes on after the advice has been followed', async () => {
    await killWhileChecking();
    await bed.root(5, 'nft flush ruleset');
    const { error, said } = await type(confirmed(), 4);
    assert.equal(error?.rule, 'target-in-use', said);
    for (const n of SPARES) assert.ok(await holdsCopy(n));
    assert.match((await type(drill(['--identity', 'key.txt'], [4]), 0)).said, /also ran on etcd-5/);
    for (const n of SPARES) {
      await bed.stopService(n);
      await bed.root(n, 'find "$1" -mindepth 1 -delete', bed.installer.dataDir);
    }
    assert.equal((await type(confirmed('--rto', '1ms'), 10)).data.objectives[0]?.isDefault, undefined);
    await assertClean();
  });

  it('keeps data that was put in the place of the copy by hand, and cleans up the hosts that are named', async () => {
    await killWhileChecking();
    await bed.stopService(5);
    const replace = 'cd "$1" && mkdir new && cp -a member/snap member/wal new && rm -r member && mv new member';
    await bed.root(5, replace, bed.installer.dataDir);
    assert.match((await type(confirmed(), 4)).error?.message ?? '', /there is data on etcd-5 that/);
    await bed.powerOff(5);
    await drillOnOne(0);
    await bed.wipe(5);
    await assertClean();
  });

  it('does not call its copy deleted if somebody has removed its cut and its record', async () => {
    const remove =
      'rm -r /var/lib/raft-inspector/cut /run/raft-inspector-cut /etc/systemd/system/restore-drill-cut.service';
    const { restore } = await drillOnOne(8, '--check', `ssh etcd-4 'sudo ${remove}'`);
    assert.deepEqual([restore?.cleanUp.isDone, await holdsCopy(4)], [false, true]);
    assert.equal((await bed.tryRoot(4, 'systemctl is-active etcd')).stdout.trim(), 'inactive');
    await bed.wipe(4);
  });

  it('cleans up on a host that has no firewall, and says that the cut is not proven', async () => {
    await bed.root(4, 'cd /usr/sbin && rm -f nft iptables* ip6tables*');
    const { restore } = await drillOnOne(0);
    assert.deepEqual([restore?.cut?.isProven, restore?.cleanUp.isDone, await holdsCopy(4)], [false, true, false]);
    await bed.wipe(4);
  });

  it('gives way to a real recovery that names its hosts by their addresses, and does not touch that when it wakes', async () => {
    const running = await startUntilChecking('until [ -e woken ]; do sleep 0.1; done');
    void running.killGroup('SIGSTOP');
    const addresses = ['--host', SPARES.map((n) => bed.address(n)).join()];
    await waitFor('the end of its lock', async () => {
      const { stdout } = await bed.cli(['doctor', ...addresses, '--json']);
      return (
        JSON.parse(stdout).findings.some(({ rule }) => rule === 'drill-copy') && !stdout.includes('change-running')
      );
    });
    const recover = [
      ...'recover run --repo repo --identity key.txt --override original-serves'.split(' '),
      ...addresses,
      ...ATTESTED,
    ];
    const { data, said } = await type<{ confirm: string; situation: string; risks: string[] }>(recover, 0);
    assert.equal(data.situation, 'restore', said);
    assert.match(data.risks.join('\n'), /unfinished restore drill/);
    await type([...recover, '--execute', '--confirm', data.confirm], 0);
    fs.writeFileSync(bed.laptopPath('woken'), '');
    const { code, stderr } = await running.killGroup('SIGCONT');
    assert.equal(code, 6, stderr);
    assert.match(stderr, /was taken over by \S+, recover run since/);
    await bed.waitHealthy(SPARES);
    for (const n of SPARES) assert.equal(await isCut(n), false);
    assert.equal((await type(confirmed(), 4)).error?.rule, 'target-in-use');
    assert.deepEqual(await bed.readAll(5), keys);
  });

  it('refuses an empty cluster, and with the override puts it back', async () => {
    const peers = SPARES.map((n) => `${bed.name(n)}=https://${bed.address(n)}:2380`).join(',');
    for (const n of SPARES) await bed.wipe(n);
    for (const n of SPARES) {
      await bed.root(n, 'sed -i "s|^ETCD_INITIAL_CLUSTER=.*|ETCD_INITIAL_CLUSTER=$1|" /etc/default/etcd', peers);
      await bed.startService(n);
    }
    await bed.waitHealthy(SPARES);
    assert.equal((await type(confirmed(), 4)).error?.rule, 'empty-cluster');
    const { error } = await type(drill(['--override', 'empty-cluster'], [4]), 4);
    assert.match(error?.message ?? '', /is a member of a cluster with etcd-5/);
    await type(confirmed('--override', 'empty-cluster', '--check', `etcdctl get secret | grep -q ${MARKER}`), 0);
    await bed.waitHealthy(SPARES);
    assert.deepEqual(await bed.readAll(4), {});
    for (const n of SPARES) assert.equal(await holdsCopy(n), false);
  });

  /** Runs the command that the preview of `recover run` prints, and returns the situation. */
  async function recoverOverDrill(hosts: number[]): Promise<string> {
    for (const n of SPARES) await bed.wipe(n);
    await killWhileChecking();
    if (hosts.includes(3)) await Promise.all([bed.powerOff(1), bed.powerOff(2)]);
    const recover = ['recover', 'run', ...bed.hostFlags(hosts), ...ATTESTED];
    const { data } = await type<{ confirm: string; situation: string }>(recover, 0);
    await type([...recover, '--execute'], 2);
    await type([...recover, '--execute', '--confirm', data.confirm], 0);
    await bed.waitHealthy(hosts);
    return data.situation;
  }

  it('leaves its copy to a real recovery that has no other data', async () => {
    assert.equal(await recoverOverDrill(SPARES), 'start');
    assert.deepEqual(await bed.readAll(5), { ...keys, 'by-a-check': '1' });
  });

  it('counts as no data beside a survivor of production', async () => {
    await bed.put('after', 'the backup');
    assert.equal(await recoverOverDrill([3, 4, 5]), 'recover');
    assert.deepEqual(await bed.readAll(5), { ...keys, after: 'the backup' });
  });
});
