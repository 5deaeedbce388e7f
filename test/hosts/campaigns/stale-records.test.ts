import assert from 'node:assert/strict';
import fs from 'node:fs';
import { useBed, waitFor } from '../bed/bed.ts';
import { UNSEAL } from '../releases.ts';
import { operatorsOn } from '../operators.ts';

const RECORDS = '/var/lib/raft-inspector/changes';

describe('hosts: a record that has stopped before the data of Vault was rebuilt', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'vault' });
  const { begin, type, onHosts } = operatorsOn(bed);

  it('does not make the healthy cluster an old one, although its nodes have their old ids', async () => {
    await Promise.all([bed().wipe(1), bed().wipe(2)]);
    const recover = `${onHosts('recover run --skip-rehearsal')} --unseal-command ${UNSEAL}`;
    const { confirm } = (await type('a', recover)).data;
    const running = begin('a', `${recover} --execute --confirm ${confirm}`);
    const findRecord = (): string => `${RECORDS}/${fs.readdirSync(bed().path(3, RECORDS))[0]}/recovery.json`;
    const readDecided = (): string | false => {
      const text = fs.readFileSync(bed().path(3, findRecord()), 'utf8');
      return text.includes('"event":"rebuild"') && text;
    };
    const stale = (await waitFor('the decision', readDecided, 120_000, 5)) as string;
    assert.ok(!stale.includes('"event":"rebuilt"'));
    assert.equal((await running.ended).code, 0);
    for (const n of [1, 2]) await bed().root(n, `rm -r ${RECORDS}`);
    fs.writeFileSync(bed().path(3, findRecord()), stale);

    const later = await type('b', recover);
    assert.deepEqual([later.code, later.data.situation], [0, 'healthy'], later.said);
  });
});

describe('hosts: two recoveries that know nothing of each other', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'etcd', hosts: 5, electionMs: 500 });
  const { type } = operatorsOn(bed);

  it('lets a third operator keep either cluster', async () => {
    await bed().put('kept', 'yes');
    await Promise.all([1, 2, 3].map((n) => bed().powerOff(n)));
    const all = bed().hostFlags().join(' ');
    for (const [own, other] of [
      [4, 5],
      [5, 4],
    ] as const) {
      await bed().powerOff(other);
      if (!bed().isOn(own)) await bed().powerOn(own);
      const preview = await type(`on-${own}`, `raft-inspector recover run --skip-rehearsal --data-on-hosts ${all}`);
      const ended = await type(`on-${own}`, preview.next[0]!);
      assert.equal(ended.code, 8, ended.said);
    }
    await bed().powerOn(4);
    await bed().put('later', 'yes', 4);
    for (const keep of ['etcd-4', 'etcd-5']) {
      const preview = await type(`for-${keep}`, `raft-inspector recover run ${all} --keep ${keep}`);
      assert.equal(preview.code, 0, preview.said);
      assert.match(preview.data.loss.lines.join(), /not known what an earlier recovery has lost/);
    }
  });
});
