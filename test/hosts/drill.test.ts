import assert from 'node:assert/strict';
import fs from 'node:fs';
import { useBed } from './bed/bed.ts';
import {
  assertAtFullStrength,
  assertNoDrillKeys,
  assertPassed,
  envelopeOf,
  etcdMemberIds,
  previewDrill,
} from './drill-on-bed.ts';

describe('hosts: the quarterly drill on a staging cluster', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'etcd' });

  it('refuses hosts that are not the whole cluster, and a run without confirmation', async () => {
    const some = await bed().cli(['drill', 'run', 'quorum-loss-3', ...bed().hostFlags([1, 2]), '--execute']);
    assert.equal(some.code, 2);
    assert.match(some.stderr, /no host is named for etcd-3/);
    const unconfirmed = await bed().cli(['drill', 'run', 'quorum-loss-3', ...bed().hostFlags(), '--execute']);
    assert.equal(unconfirmed.code, 2);
    assert.match(unconfirmed.stderr, /this needs your confirmation/);
    await assertNoDrillKeys(bed());
  });

  it('kills the majority, recovers, and leaves the cluster at full strength', async () => {
    await bed().put('own', 'kept');
    const before = await etcdMemberIds(bed());
    const { plan, execute } = await previewDrill(bed(), 'quorum-loss-3');
    assert.deepEqual([plan.state, plan.steps[0]?.members.length], ['preview', 2]);

    const answer = envelopeOf(await bed().cli([...execute, '--output', 'results']));
    assertPassed(answer);
    const { rpo, rtoMs, hosts = [], events = [], drillId } = answer.data;
    assert.ok(rpo.acknowledged > 0 && rtoMs !== null);
    assert.deepEqual([rpo.lost, rpo.duplicated], [0, 0]);
    await assertAtFullStrength(bed(), 'own');
    await assertNoDrillKeys(bed());
    const kept = (await etcdMemberIds(bed())).filter((id) => before.includes(id));
    assert.ok(kept.length <= 1, 'the killed members are new ones');

    const setAside = events.filter(({ what }) => what === 'set the data aside');
    assert.deepEqual(new Set(setAside.map(({ host }) => host)), new Set(plan.steps[0]?.members));
    for (const { host, detail } of setAside) {
      const n = hosts.findIndex((row) => row.host === host) + 1;
      assert.match(await bed().root(n, 'find "$1" -name "*.wal"', detail.replace('kept in ', '')), /\.wal/);
      assert.match(await bed().log(n, 2000), /status=9\/KILL/);
    }
    const history = fs.readdirSync(bed().laptopPath('drills/history'));
    assert.ok(history.length === 1 && history[0]?.includes(drillId), `only the record is kept: ${history.join()}`);
    const report = fs.readFileSync(bed().laptopPath('results/report.html'), 'utf8');
    for (const text of [bed().endpoint(3), 'sre@', 'killed with SIGKILL', 'No backup of yours was restored'])
      assert.ok(report.includes(text), text);
  });
});
