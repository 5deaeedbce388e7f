import assert from 'node:assert/strict';
import { nameCluster } from '../../src/cli/cluster/name-cluster.ts';

describe('the commands in a hint', () => {
  const connection = { endpoint: ['a:1,b:1'], cacert: "my $& ca's.crt" };
  const flags = String.raw`--endpoint a:1,b:1 --cacert 'my $& ca'\''s.crt'`;

  it('get the flags that name the cluster', () => {
    const texts = {
      'See who is up: raft-inspector member list': `See who is up: raft-inspector member list ${flags}`,
      'Compare raft-inspector doctor with the plan': `Compare raft-inspector doctor ${flags} with the plan`,
      'Finish it with raft-inspector upgrade run --to 1.21.4': `Finish it with raft-inspector upgrade run --to 1.21.4 ${flags}`,
      'Wait: raft-inspector member wait n1.dc --timeout 5m. Then go on': `Wait: raft-inspector member wait n1.dc --timeout 5m ${flags}. Then go on`,
    };
    for (const [text, named] of Object.entries(texts)) assert.equal(nameCluster(text, connection), named);
  });

  it('name a StatefulSet in place of the hosts of a recovery', () => {
    assert.equal(
      nameCluster('If they are lost: raft-inspector recover run --host <hosts>', { statefulset: 'a/b' }),
      'If they are lost: raft-inspector recover run --statefulset a/b',
    );
  });

  it('stay as they are if they name a cluster, or need none', () => {
    const commands = ['doctor host', 'member add --help', 'member list --endpoint c:1', 'member wait n1 --lab lab'];
    for (const text of commands.map((words) => `Run this: raft-inspector ${words}`))
      assert.equal(nameCluster(text, connection), text);
    assert.equal(nameCluster('raft-inspector doctor', {}), 'raft-inspector doctor');
  });
});
