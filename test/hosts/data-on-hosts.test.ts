import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { Envelope } from '../helpers/cli.ts';
import { useBed } from './bed/bed.ts';
import { assertNotOnLaptop, digestOfKeys, digestsOfFiles, fillEtcd, SECRET } from './data-on-hosts-helpers.ts';
import { recoverRun } from './run-helpers.ts';

describe('recover run with the data on the hosts', function () {
  this.timeout(300_000);
  const theBed = useBed({ product: 'etcd' });

  it('recovers from parts of the data, leaves no value here, and is undone', async () => {
    const bed = theBed();
    await bed.put('secret', SECRET, 3);
    await fillEtcd(bed, 3, 20);
    const keys = await digestOfKeys(bed, 3);
    await Promise.all([bed.wipe(1), bed.wipe(2), bed.stopService(3)]);
    const before = await digestsOfFiles(bed, 3);

    const preview = await recoverRun(bed);
    assert.equal(preview.data.situation, 'recover', preview.said);
    assert.match(preview.data.risks.join('\n'), /On etcd-3, .* of member\/snap\/db and member\/wal were not read/);
    assert.doesNotMatch(preview.data.risks.join('\n'), /rehearsal will be skipped/);
    await assertNotOnLaptop(bed, SECRET);

    const result = await recoverRun(bed, ['--execute', '--confirm', preview.data.confirm]);
    assert.deepEqual([result.code, result.data.voters.healthy], [0, 3], result.said);
    assert.deepEqual([result.data.source, result.data.loss.verdict], ['etcd-3', 'possible']);
    assert.match(fs.readFileSync(bed.laptopPath(`${result.data.caseDir}/report.html`), 'utf8'), /etcd-3/);
    assert.match(result.data.events.at(-1)?.detail ?? '', /^the stored values agree with entries 1 to \d+ of the log$/);
    const rehearsal = result.data.events.find(({ step }) => step === 'rehearse');
    assert.deepEqual([rehearsal?.status, rehearsal?.host], ['skipped', null], result.said);
    await bed.waitHealthy();
    for (const n of bed.members) assert.equal(await digestOfKeys(bed, n), keys);
    await assertNotOnLaptop(bed, SECRET);
    assert.doesNotMatch(await bed.root(3, 'ls -A /var/lib/etcd'), /rehearsal/);

    const ask = async (verb: string) => {
      const { code, stdout } = await bed.cli(['recover', verb, '--json']);
      assert.equal(code, 0, stdout);
      return JSON.parse(stdout) as Envelope<{ state?: string }>;
    };
    assert.deepEqual((await ask('show')).next, ['raft-inspector recover status', 'raft-inspector recover report']);
    await bed.powerOff(3);
    const { data, findings, next } = await ask('status');
    assert.deepEqual(
      [data.state, findings.map(({ rule }) => rule), next],
      ['applied', ['host-not-asked'], ['raft-inspector recover report']],
    );
    await bed.powerOn(3);
    await bed.waitHealthy();

    const refused = await bed.cli(['recover', 'undo', '--execute', '--json']);
    assert.equal(refused.code, 7, refused.stdout);
    const undone = await bed.laptop((JSON.parse(refused.stdout) as { next: string[] }).next[0]!);
    assert.equal(undone.code, 0, undone.stdout + undone.stderr);
    assert.equal(await digestsOfFiles(bed, 3), before);
    const again = await recoverRun(bed);
    assert.deepEqual([again.data.situation, again.data.loss.lines[0]], ['recover', preview.data.loss.lines[0]]);
  });
});
