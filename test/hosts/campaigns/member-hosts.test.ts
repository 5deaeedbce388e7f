import assert from 'node:assert/strict';
import type { MembershipChangeReport } from '../../../src/cli/cluster/membership-command.ts';
import type { MemberList } from '../../../src/engine/live/member-list.ts';
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { useBed, waitFor } from '../bed/bed.ts';
import { failInSwap } from '../failing-swap.ts';
import { previewAndExecute, type, typedFlags } from '../releases.ts';

describe('member add and member replace on hosts', function () {
  this.timeout(240_000);
  const bed = useBed({ product: 'etcd', spares: 1, electionMs: 500 });
  const SETTINGS = '/etc/default/etcd';
  const hosts = (): string[] => bed().hostFlags([1, 2, 3, 4]);
  let confirmed: string[];

  async function member<T = MembershipChangeReport>(code: number, ...words: string[]) {
    const result = await bed().cli(['member', ...words, ...hosts(), '--json']);
    assert.equal(result.code, code, result.stdout + result.stderr);
    return JSON.parse(result.stdout) as { data: T; findings: { message: string }[]; error?: { message: string } };
  }

  before(async () => {
    await bed().put('key', 'value');
    const { stdout } = await bed().cli(['member', 'list', ...bed().hostFlags(), '--json']);
    confirmed = ['--execute', '--confirm', (JSON.parse(stdout) as { data: MemberList }).data.clusterId];
  });

  it('previews what happens on which host, and changes nothing', async () => {
    const before = await bed().root(4, `cat ${SETTINGS}`);
    const { code, stdout } = await bed().cli(['member', 'replace', 'etcd-3', 'etcd-4', ...hosts()]);
    assert.equal(code, 0);
    assert.match(
      stdout,
      /On etcd-4, this command will:\n.*Change the settings[^]*On etcd-3, this command will:\n.*Stop etcd/,
    );
    assert.equal(await bed().root(4, `cat ${SETTINGS}`), before);
    assert.match((await member(2, 'add', 'etcd-9')).error?.message ?? '', /^etcd-9 is not the name of a usable host/);
    const moved = await member(2, 'add', 'etcd-4', 'https://10.77.0.99:2380');
    assert.match(moved.error?.message ?? '', /on etcd-4 gives the server the address https:\/\/10\.77\.0\.14:2380$/);
  });

  it('says why a server does not start, and continues with the learner that it has added', async () => {
    await bed().root(
      4,
      'mv /etc/etcd/member.key /etc/etcd/away.key; echo ETCD_FORCE_NEW_CLUSTER=true >>"$1"',
      SETTINGS,
    );
    const failed = await member(8, 'replace', 'etcd-3', 'etcd-4', ...confirmed);
    assert.match(failed.findings.at(-1)?.message ?? '', /etcd-4.*member\.key/);
    const learner = (await member<MemberList>(3, 'list')).data.members.find(({ role }) => role === 'learner');

    await bed().root(4, 'mv /etc/etcd/away.key /etc/etcd/member.key');
    const { data } = await member(0, 'replace', 'etcd-3', 'etcd-4', ...confirmed);
    assert.equal(data.state, 'done');
    assert.notEqual((await bed().tryRoot(3, 'systemctl is-active etcd')).code, 0);
    await bed().restart(4);
    await bed().waitHealthy([1, 2, 4]);
    assert.deepEqual(await bed().readAll(4), { key: 'value' });
    assert.ok((await member<MemberList>(11, 'list')).data.members.some(({ id }) => id === learner?.id));
  });

  it('sets the data of a former member aside, after a confirmation, and continues after a kill', async () => {
    await bed().root(3, 'cp -a "$(find "$1" -mindepth 2 -type d -name member)" "$1"', bed().installer.dataDir);
    assert.match((await member(2, 'add', 'etcd-3', '--execute')).error?.message ?? '', /needs your confirmation/);
    const running = bed().spawnCli(['member', 'add', 'etcd-3', ...hosts(), ...confirmed]);
    await waitFor('the start of etcd-3', () => bed().root(3, 'grep -q STATE=existing "$1" && pidof etcd', SETTINGS));
    await running.killGroup();
    await member(0, 'add', 'etcd-3', ...confirmed);
    await bed().waitHealthy([1, 2, 3, 4]);
    assert.equal((await bed().root(3, 'find /var/lib/etcd -name db | wc -l')).trim(), '3');
    assert.equal((await member(0, 'add', 'etcd-3', ...confirmed)).data.state, 'already');
  });

  it('replaces a member in its place', async () => {
    await bed().wipe(2);
    assert.match((await member(4, 'add', 'etcd-2')).error?.message ?? '', /^ran-before/);
    await member(0, 'replace', 'etcd-2', 'etcd-2', ...confirmed);
    await bed().restart(2);
    await bed().waitHealthy([1, 2, 3, 4]);
    assert.deepEqual(await bed().readAll(2), { key: 'value' });
  });

  it('continues after the host has failed while its data was set aside', async () => {
    const words = ['replace', 'etcd-2', 'etcd-2', ...confirmed];
    await bed().stopService(2);
    await failInSwap(bed(), 2, ['member', ...words, ...hosts()]);
    await member(0, ...words);
    await bed().waitHealthy([1, 2, 3, 4]);
    assert.deepEqual(await bed().readAll(2), { key: 'value' });
  });

  it('continues after the host has failed while the data of a useless attempt was set aside', async () => {
    const words = ['replace', 'etcd-2', 'etcd-2', ...confirmed];
    const { dataDir } = bed().installer;
    await bed().stopService(2);
    await bed().root(2, 'cp -a "$1/member" /root/former; mv /etc/etcd/member.key /etc/etcd/away.key', dataDir);
    await member(8, ...words);
    await bed().stopService(2);
    await bed().root(2, 'cp -aT /root/former "$1/member"', dataDir);
    await failInSwap(bed(), 2, ['member', ...words, ...hosts()]);
    await bed().root(2, 'mv /etc/etcd/away.key /etc/etcd/member.key');
    await member(0, ...words);
    await bed().waitHealthy([1, 2, 3, 4]);
    assert.deepEqual(await bed().readAll(2), { key: 'value' });
  });

  it('without hosts, prints lines for the environment file, once, that start the member', async () => {
    await bed().wipe(2);
    await bed().laptop(`ssh etcd-2 cat ${SETTINGS} >etcd.env`);
    const words = ['member', 'replace', 'etcd-2', 'etcd-2', `https://${bed().address(2)}:2380`, '--from', 'etcd.env'];
    const running = bed().spawnCli([...words, '--endpoint', bed().endpoint(1), ...confirmed]);
    await running.waitForOutput(/Leave its other settings/);
    const lines = running.stderr.match(/ETCD_\w+=\S+/g) ?? [];
    assert.equal(lines.length, 2, running.stderr);
    await waitFor('the learner', async () =>
      assert.match((await bed().laptop(`etcdctl --endpoints ${bed().endpoint(1)} member list`)).stdout, /unstarted/),
    );
    await bed().root(2, 'printf "%s\\n" "$2" "$3" >>"$1"', SETTINGS, ...lines);
    await bed().startService(2);
    const { code, stdout, stderr } = await running.ended;
    assert.equal(code, 0, stdout + stderr);
    assert.doesNotMatch(stdout, /ETCD_/);
  });
});

describe('a restore and member add beside another Vault', function () {
  this.timeout(240_000);
  const bed = useBed({ product: 'vault', hosts: 1, spares: 2 });

  it('refuse a host whose retry_join names that one, unless it is overridden', async () => {
    const tool = (words: string, ...hosts: number[]) =>
      `raft-inspector ${words} ${typedFlags(bed()).replace(/--host \S+/g, '')} ${bed().hostFlags(hosts).join(' ')}`;
    assert.equal((await bed().cli(['snapshot', 'save', ...bed().hostFlags([1]), '-o', 'night.snap'])).code, 0);
    const restore = 'recover run --snapshot night.snap --skip-rehearsal';
    assert.match((await type(bed(), tool(restore, 2, 3))).problem, /^original-serves/);
    const copy = `${restore} --override original-serves`;
    const joins = await type(bed(), tool(copy, 2, 3));
    assert.equal(joins.code, 4, joins.said);
    assert.match(joins.said, /retry_join on vault-3 leads to \S+:8200, where another cluster answers/);
    const allowed = await type<RunReport>(bed(), tool(`${copy} --override joins-other-cluster`, 2, 3));
    assert.equal(allowed.code, 0, allowed.said);
    assert.match(allowed.data.risks.join(), /another cluster answers/);

    await bed().root(2, "sed -i '/retry_join {/,/^  }/d' /etc/vault.d/vault.hcl");
    await previewAndExecute(bed(), tool(copy, 2));

    const refused = await type(bed(), tool('member add vault-3', 2, 3));
    assert.match(refused.problem, /^joins-other-cluster: retry_join on vault-3/, refused.said);
    const warned = await type(bed(), tool('member add vault-3 --override joins-other-cluster', 2, 3));
    assert.match(warned.next.join(), /--override joins-other-cluster/, warned.said);
  });
});
