import assert from 'node:assert/strict';
import fs from 'node:fs';
import { useBed, waitFor } from '../bed/bed.ts';
import { readOrEmpty } from '../bed/processes.ts';
import {
  assertAtFullStrength,
  assertNoDrillKeys,
  assertPassed,
  envelopeOf,
  etcdMemberIds,
  previewDrill,
} from '../drill-on-bed.ts';

describe('hosts: a drill on etcd that does not go as planned', function () {
  this.timeout(900_000);
  const bed = useBed({ product: 'etcd' });
  let isUsed = false;
  beforeEach(async () => {
    if (isUsed) await bed().reset();
    isUsed = true;
    await bed().put('own', 'kept');
  });

  it('puts the original members back if the recovery fails', async () => {
    // A server that refuses to start without data cannot join the rebuilt cluster.
    const dropIn = '[Service]\nExecStartPre=/bin/sh -c "test -d /var/lib/etcd/member"\n';
    const install =
      'd=/etc/systemd/system/etcd.service.d; mkdir -p $d; printf %s "$1" > $d/test.conf; systemctl daemon-reload';
    for (const n of bed().members) await bed().root(n, install, dropIn);
    const settings = () => Promise.all(bed().members.map((n) => bed().root(n, 'cat /etc/default/etcd')));
    const before = [await etcdMemberIds(bed()), await settings()];
    const { execute } = await previewDrill(bed(), 'quorum-loss-3');

    const { data, exit } = envelopeOf(await bed().cli([...execute, '--output', 'results']));
    assert.deepEqual([exit.code, data.verdict], [3, 'fail'], data.problem ?? '');
    assert.match(data.problem ?? '', /^the recovery failed: .*did not start/);
    assert.match(data.statement[1] ?? '', /The original members were put back/);
    assert.equal(data.checks.find(({ name }) => name.startsWith('the original members have every write'))?.ok, true);
    await assertAtFullStrength(bed(), 'own');
    await assertNoDrillKeys(bed());
    assert.deepEqual([await etcdMemberIds(bed()), await settings()], before);
  });

  for (const phase of ['set data aside', 'plan', 'start etcd-', 'verify etcd-', 'join etcd-'])
    it(`is put right by the same command after kill -9 at "${phase}"`, async () => {
      const { preview, execute } = await previewDrill(bed(), 'quorum-loss-3');
      const running = bed().spawnCli(execute);
      await running.waitForOutput(new RegExp(`s {2}${phase}`));
      await running.kill('SIGKILL');

      const unfinished = envelopeOf<{ state: string }>(await bed().cli(preview));
      assert.deepEqual([unfinished.exit.code, unfinished.data.state], [8, 'interrupted']);
      // Without the confirmation, it does not go on to a new drill.
      const again = await bed().cli([...preview, '--execute']);
      assert.match(again.stderr, /The cluster is at full strength/, again.stdout);
      assert.match(envelopeOf(again).error?.message ?? '', /^this needs your confirmation/);
      await assertAtFullStrength(bed(), 'own');
      await assertNoDrillKeys(bed());
    });

  it('is put right from another directory, by the addresses of its hosts, after kill -9 before its recovery', async () => {
    const before = await etcdMemberIds(bed());
    const { preview, execute } = await previewDrill(bed(), 'quorum-loss-3');
    const running = bed().spawnCli(execute);
    const isEmptied = () =>
      readOrEmpty(bed().laptopPath('drills/history/hosts.run/journal.ndjson')).includes('"aside"');
    await waitFor('the drill sets data aside', isEmptied, 120_000, 5);
    await running.kill('SIGKILL');

    const addresses = bed().members.map((n) => bed().address(n));
    const other = ['drill', 'run', 'drill.yaml', '--host', addresses.join(), '--history', 'other', '--json'];
    assert.equal(envelopeOf<{ state: string }>(await bed().cli(other)).data.state, 'interrupted');
    assert.match((await bed().cli([...other, '--execute'])).stderr, /was interrupted[^]*at full strength/);
    await assertNoDrillKeys(bed());
    assert.deepEqual(await etcdMemberIds(bed()), before);
    // The first directory learns from the hosts that nothing is left to do.
    assert.equal(envelopeOf<{ state: string }>(await bed().cli(preview)).data.state, 'preview');
    await bed().cli([...preview, '--execute']);
    await assertAtFullStrength(bed(), 'own');
  });

  it('leaves a cluster alone that was recovered by hand after the kill', async () => {
    const { plan, preview, execute } = await previewDrill(bed(), 'quorum-loss-3');
    const running = bed().spawnCli(execute);
    await running.waitForOutput(/s {2}plan/);
    await running.kill('SIGKILL');
    const recovered = await bed().cli([
      'recover',
      'run',
      ...bed().hostFlags(),
      '--execute',
      '--confirm',
      plan.clusterId,
    ]);
    assert.equal(recovered.code, 0, recovered.stderr);
    await bed().put('later', 'kept');
    assert.match((await bed().cli([...preview, '--execute'])).stderr, /The cluster is at full strength/);
    await assertAtFullStrength(bed(), 'later');
  });

  for (const phase of ['set data aside', 'plan'])
    it(`ends at full strength after Ctrl-C at "${phase}"`, async () => {
      const { execute } = await previewDrill(bed(), 'quorum-loss-3');
      const running = bed().spawnCli(execute);
      await running.waitForOutput(new RegExp(`s {2}${phase}`));
      const { exit, error } = envelopeOf(await running.killGroup('SIGINT'));
      assert.equal(exit.code, 5, error?.message);
      await assertAtFullStrength(bed(), 'own');
      await assertNoDrillKeys(bed());
      assert.deepEqual(fs.readdirSync(bed().laptopPath('drills/history')), []);
    });

  it('calls the change of leader after a graceful stop a handover', async () => {
    const answer = envelopeOf(await bed().cli((await previewDrill(bed(), 'failover')).execute));
    assertPassed(answer);
    assert.equal(answer.data.leaderLoss, 'graceful');
    assert.match(answer.data.statement[3] ?? '', /^No member crashed/);
    await assertAtFullStrength(bed(), 'own');
    await assertNoDrillKeys(bed());
  });
});

describe('hosts: the quarterly drill on etcd without systemd', function () {
  this.timeout(900_000);
  const bed = useBed({ product: 'etcd', supervisor: 'scripts' });

  it('kills the majority at once, and recovers every write that the survivor held', async () => {
    await bed().put('own', 'kept');
    const { execute } = await previewDrill(bed(), 'quorum-loss-3', [], 'kill: at-once\n');
    const answer = envelopeOf(await bed().cli(execute));
    // A kill at once may take the last acknowledged writes with it, which misses the objective and fails no check.
    if (answer.data.rpo.lost === 0) assertPassed(answer);
    else assert.equal(answer.exit.code, 10, answer.data.problem ?? '');
    assert.ok(answer.data.rpo.acknowledged > 0);
    await assertAtFullStrength(bed(), 'own');
  });
});
