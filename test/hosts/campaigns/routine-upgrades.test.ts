import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../../helpers/cli.ts';
import { etcdBinaries } from '../../helpers/etcd-binaries.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { useBed, waitFor } from '../bed/bed.ts';
import { bedWithReleases, listPids, planFlaw, previewAndExecute, type, typedFlags, versionIn } from '../releases.ts';

describe('hosts: routine work around upgrades of etcd', function () {
  this.timeout(600_000);
  const bed = useBed({ ...bedWithReleases('etcd'), electionMs: 500 });
  const tool = <Data = any>(words: string) => type<Data>(bed(), `raft-inspector ${words} ${typedFlags(bed())}`);
  const findLeader = async (): Promise<number> =>
    Number((await tool('member list')).data.members.find(({ isLeader }: never) => isLeader).name.at(-1));

  it('restores the snapshot of a cluster that was never written to', async () => {
    assert.equal((await tool('snapshot save -o empty.snap')).code, 0);
    await previewAndExecute(
      bed(),
      `raft-inspector recover run --snapshot empty.snap --replace etcd-1,etcd-2,etcd-3 ${typedFlags(bed())}`,
    );
    await bed().waitHealthy();
  });

  it('ends with the output of a hook that fails or hangs, and leaves the cluster serving', async () => {
    const before = await listPids(bed());
    const run = `upgrade run --soak 0s --to ${await versionIn(bed(), 'new')} --execute --restart-timeout 3s --hook-prepare`;
    const failed = await tool(`${run} 'echo no such package; exit 100'`);
    assert.match(failed.problem, /ended with 100: no such package/, failed.said);
    const hung = await tool(`${run} 'echo waiting for the lock; sleep 8'`);
    assert.match(hung.problem, /still running after 3 s: waiting for the lock/, hung.said);
    await waitFor('the hook to end', async () => (await tool('upgrade abort --execute')).code === 0);
    assert.deepEqual(await listPids(bed()), before);
  });

  it('counts a hook that reboots its host', async () => {
    // A host that rebooted before the login would not cut the command off.
    const askWhenConnected = '-o PermitLocalCommand=yes -o "LocalCommand=touch reboot-%n"';
    const hook = `'ssh ${askWhenConnected} -o ServerAliveInterval=1 $RAFT_INSPECTOR_HOST sleep 600'`;
    const planned = await tool(
      `upgrade plan --soak 0s --to ${await versionIn(bed(), 'old')} -o reboot.yaml --hook-restart ${hook}`,
    );
    assert.equal(planned.code, 0, planned.said);
    const running = type(bed(), 'raft-inspector upgrade run reboot.yaml --execute --step');
    const isAsked = (n: number) => fs.existsSync(bed().laptopPath(`reboot-etcd-${n}`));
    const n = await waitFor('a reboot', () => bed().members.find(isAsked) ?? false, 120_000);
    fs.rmSync(bed().laptopPath(`reboot-etcd-${n}`));
    await bed().powerOff(n);
    await bed().powerOn(n);
    const { code, data, said } = await running;
    const done = data.members.filter(({ isDone }) => isDone).map(({ name }) => name);
    assert.deepEqual([code, done, bed().members.filter(isAsked)], [0, [`etcd-${n}`], []], said);
    assert.equal((await type(bed(), 'raft-inspector upgrade abort reboot.yaml --execute')).code, 0);
  });

  it('says that a member may stop only while the others are a majority', async () => {
    const leader = await findLeader();
    const [down, other] = bed().members.filter((n) => n !== leader) as [number, number];
    assert.equal((await tool(`member wait etcd-${other} --safe-to-stop`)).code, 0);
    await bed().stopService(down);
    const refused = await tool(`member wait etcd-${other} --safe-to-stop --timeout 8s`);
    assert.deepEqual([refused.code, refused.problem.includes(`etcd-${down} is down`)], [6, true], refused.said);
    assert.equal((await tool(`member wait etcd-${down} --safe-to-stop`)).code, 0);
    await bed().startService(down);
    assert.equal((await tool(`member wait etcd-${other} --safe-to-stop`)).code, 0);
  });

  it('lets doctor find a member that no client can reach', async () => {
    await bed().root(
      1,
      'cp /etc/default/etcd /root/etcd; echo ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:2379 >>/etc/default/etcd',
    );
    await bed().restart(1);
    await waitFor('the finding', async () => assert.match((await tool('doctor')).said, /clients-shut-out/), 30_000);
    await bed().root(1, 'cat /root/etcd >/etc/default/etcd');
    await bed().restart(1);
    await bed().waitHealthy();
  });

  it('rebuilds a running member whose state differs, and says how to rebuild a sound one', async () => {
    await bed().put('colour', 'crimson-red');
    const odd = ((await findLeader()) % 3) + 1;
    await bed().readAll(odd);
    await bed().stopService(odd);
    await bed().root(odd, 'cd /var/lib/etcd/member/snap; sed s/crimson-red/emerald-red/g db >/tmp/db; cat /tmp/db >db');
    await bed().startService(odd);
    await bed().waitHealthy();
    assert.equal((await bed().readAll(odd))['colour'], 'emerald-red');
    const replace = `raft-inspector member replace etcd-${odd} etcd-${odd} ${typedFlags(bed())}`;
    await previewAndExecute(bed(), replace);
    assert.equal((await bed().readAll(odd))['colour'], 'crimson-red');

    const { stdout } = await bed().laptop(replace, { env: { COLUMNS: '400' } });
    const [, advice] = /rebuild it anyway: (.*)/s.exec(stdout.split('Next:')[0]!) ?? [];
    await previewAndExecute(bed(), advice?.replaceAll(/\s+/g, ' '));
    await bed().waitHealthy();
  });

  it('is upgraded once by the Ansible example, and restarted by the one with its own loop', async function () {
    skipWithout(this, fs.existsSync('/usr/bin/ansible-playbook') ? null : 'Ansible is not installed');
    await planFlaw(bed(), null);
    fs.writeFileSync(bed().laptopPath('inventory'), '[etcd]\netcd-[1:3]\n');
    const play = async (name: string, more = ''): Promise<string> => {
      fs.copyFileSync(path.join(ROOT, 'examples', name), bed().laptopPath(name));
      const line = `LC_ALL=C.UTF-8 ansible-playbook -i inventory ${name} ${more} </dev/null 2>&1 | cat`;
      const { stdout } = await bed().laptop(line);
      return stdout;
    };
    const variables = `-e version=${await versionIn(bed(), 'new')} -e soak=1s`;
    assert.match(await play('ansible-upgrade.yml', variables), /ok=1 +changed=1 +unreachable=0 +failed=0/);
    const pids = await listPids(bed());
    assert.match(await play('ansible-upgrade.yml', variables), /ok=1 +changed=0 +unreachable=0 +failed=0/);
    assert.deepEqual(await listPids(bed()), pids);
    assert.match(await play('ansible-serial.yml'), /(?:ok=2 +changed=1 +unreachable=0 +failed=0.*){3}/s);
    await bed().waitHealthy();
  });
});

describe('hosts: a patch of etcd whose check fails on the last member', function () {
  this.timeout(600_000);
  const bed = useBed({
    product: 'etcd',
    electionMs: 500,
    customize: (disk) => disk.share(etcdBinaries('sid'), '/opt/new'),
  });

  it('is not called done after an abort, and can still be rolled back', async () => {
    const [from, to] = [/\d+\.\d+\.\d+/.exec(await bed().root(1, 'etcd --version'))![0], await versionIn(bed(), 'new')];
    const old = (await bed().root(1, 'readlink /usr/bin/etcd')).trim();
    const hook = `--hook-prepare 'ssh $RAFT_INSPECTOR_HOST sudo ln -sfn $([ $RAFT_INSPECTOR_ROLL_BACK ] && echo ${old} || echo /opt/new/etcd) /usr/bin/etcd'`;
    const run = `raft-inspector upgrade run --soak 0s --to ${to} ${typedFlags(bed())} ${hook} --check 'echo >>calls; [ $(wc -l <calls) -lt 3 ]' --execute`;
    const first = await type(bed(), run);
    assert.deepEqual([first.code, first.data.members.map(({ version }) => version)], [8, [to, to, to]], first.said);
    const unchecked = await type(bed(), run.replace(/--check '.*'/, ''));
    assert.match(unchecked.problem, /was begun with --check/, unchecked.said);
    assert.equal((await type(bed(), `raft-inspector upgrade abort ${typedFlags(bed())} --execute`)).code, 0);
    const again = await type(bed(), run);
    assert.deepEqual([again.code, again.data.snapshot], [8, first.data.snapshot], again.said);
    const back = await previewAndExecute(
      bed(),
      again.next.find((each) => each.includes('--roll-back')),
    );
    assert.deepEqual(
      back.data.members.map(({ version }) => version),
      [from, from, from],
    );
  });
});

describe('hosts: routine work around upgrades of Vault', function () {
  this.timeout(600_000);
  const bed = useBed(bedWithReleases('vault'));

  it('refuses settings with which the new version does not start, before the first stop', async () => {
    await Promise.all(bed().members.map((n) => bed().root(n, 'sed -i /disable_mlock/d /etc/vault.d/vault.hcl')));
    const before = await listPids(bed());
    const run = `raft-inspector upgrade run --soak 0s --to ${await versionIn(bed(), 'new')} ${typedFlags(bed())} --execute`;
    const listed = await type(bed(), run);
    assert.match(listed.problem, /^precondition-unmet.*disable_mlock/, listed.said);
    const tried = await type(bed(), `${run} --hook-prepare ./install.sh --override precondition-unmet`);
    assert.match(tried.problem, /^trial-failed: .* rejects the settings .*disable_mlock/, tried.said);
    await previewAndExecute(
      bed(),
      tried.next.find((each) => each.includes('--roll-back')),
    );
    assert.deepEqual(await listPids(bed()), before);
    await Promise.all(bed().members.map((n) => bed().root(n, 'echo "disable_mlock = true" >>/etc/vault.d/vault.hcl')));
  });

  it('rebuilds no member whose restart command has failed before it did anything', async () => {
    const before = await listPids(bed());
    const flags = `${bed().hostFlags().join(' ')} --hook-restart false`;
    const failed = await type(
      bed(),
      `raft-inspector upgrade run --soak 0s --to ${await versionIn(bed(), 'new')} ${flags} --execute`,
    );
    assert.equal(failed.code, 8, failed.said);
    await previewAndExecute(
      bed(),
      failed.next.find((each) => each.includes('--roll-back')),
    );
    assert.deepEqual(await listPids(bed()), before);
  });

  it('renders a runbook that unseals each server', async () => {
    const { stdout, stderr } = await bed().laptop(
      `set -e; raft-inspector upgrade plan --soak 0s --to ${await versionIn(bed(), 'old')} ${bed().hostFlags().join(' ')} -o plan.yaml
      raft-inspector runbook render plan.yaml
      raft-inspector runbook render plan.yaml -o steps.yaml --unseal-command 'vault operator unseal $(cat ~/unseal.key)'`,
    );
    assert.match(stdout, /key holders run `vault operator unseal`/, stderr);
    const before = await listPids(bed());
    const done = await type(bed(), 'raft-inspector runbook run steps.yaml --execute');
    assert.equal(done.code, 0, done.said);
    assert.ok((await listPids(bed())).every((pid, at) => pid !== before[at]));
    await bed().waitHealthy();
  });
});
