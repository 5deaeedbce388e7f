import assert from 'node:assert/strict';
import { useBed, waitFor } from '../bed/bed.ts';
import { readOrEmpty } from '../bed/processes.ts';
import { type } from '../releases.ts';

describe('hosts: a rolling restart after the settings of one later member were edited', function () {
  this.timeout(400_000);
  const bed = useBed({ product: 'etcd' });

  it('watches that member and no other, again after a kill', async () => {
    const to = /\d+\.\d+\.\d+/.exec(await bed().root(1, 'etcd --version'))![0];
    const planned = await type(
      bed(),
      `raft-inspector upgrade plan --to ${to} ${bed().hostFlags().join(' ')} -o up.yaml`,
    );
    assert.equal(planned.code, 0, planned.said);
    const edited = planned.data.members[1]!;
    await bed().root(Number(edited.name.at(-1)), 'echo ETCD_SNAPSHOT_COUNT=5000 >>/etc/default/etcd');
    const list = (kind: string) =>
      readOrEmpty(bed().laptopPath('up.yaml.run/journal.ndjson'))
        .split('\n')
        .slice(0, -1)
        .map((line) => JSON.parse(line))
        .filter(({ event }) => event === kind);

    const running = bed().spawnCli(['upgrade', 'run', 'up.yaml', '--execute']);
    await waitFor('the second stop', () => list('stopped').length === 2);
    await bed().waitHealthy();
    await running.kill();
    assert.equal(list('upgraded').length, 1);

    const done = await type(bed(), 'raft-inspector upgrade run up.yaml --execute');
    assert.deepEqual([done.code, done.data?.state], [0, 'done'], done.said);
    assert.deepEqual(
      list('restart').map(({ probationMs }) => probationMs),
      [undefined, 15_000, undefined],
    );
    assert.ok(Date.parse(list('upgraded')[1].at) - Date.parse(list('run')[1].at) >= 15_000);
  });
});
