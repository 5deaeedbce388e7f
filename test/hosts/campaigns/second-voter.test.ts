// The only member of etcd loses its majority as soon as a second one is added.
import assert from 'node:assert/strict';
import { useBed, waitFor } from '../bed/bed.ts';
import { onHost } from '../troubles/breakages.ts';
import { doctor, type } from '../troubles/follow-doctor.ts';

describe('doctor after a second voter was added to etcd', function () {
  this.timeout(300_000);
  const theBed = useBed({ product: 'etcd', hosts: 2, electionMs: 2000 });

  it('corrects and starts the newcomer, and rebuilds nothing', async () => {
    const bed = theBed();
    await bed.put('kept', 'value', 1);
    const etcdctl = (...words: string[]) =>
      waitFor(words.join(' '), () => bed.client(['etcdctl', '--endpoints', bed.endpoint(1), ...words]), 60_000, 500);
    const setCluster = (value: string) =>
      onHost(bed, `sed -i '/^ETCD_INITIAL_CLUSTER=/s#=.*#=${value}#; /_CLUSTER_STATE=/s/=.*/=existing/' $settings`, 2);
    const peer = (n: number): string => `https://${bed.address(n)}:2380`;

    await etcdctl('member', 'remove', /^(\w+), .*etcd-2/m.exec(await etcdctl('member', 'list'))![1]!);
    await bed.stopService(2);
    await onHost(bed, 'find $data -mindepth 1 ! -name lost+found -delete', 2);
    await etcdctl('member', 'add', 'etcd-2', '--peer-urls', peer(2));
    await setCluster(`etcd-1=${peer(1)},etcd-2=${peer(2)},etcd-3=https://127.0.0.1:12380`);
    await onHost(bed, 'systemctl reset-failed; systemctl start --no-block $unit', 2);
    await waitFor('the refusal', async () => (await bed.log(2)).includes('member count is unequal'));
    await waitFor('the leader to step down', async () => (await bed.log(1)).includes('stepped down'));

    const { data, next, said } = await doctor(bed);
    assert.equal(data.diagnosis?.cause, 'wrong-join-settings', said);
    assert.match(next.join('\n'), /^ssh etcd-2 .*systemctl restart[^\n]*$/, said);
    const preview = await bed.cli(['recover', 'run', ...bed.hostFlags(), '--json']);
    assert.match(preview.stdout, /[Tt]wo voters commit nothing without etcd-1/, preview.stdout + preview.stderr);

    await setCluster(/^Set --initial-cluster=(\S+), and start it$/.exec(data.diagnosis.repair)![1]!);
    await onHost(bed, 'systemctl reset-failed', 2);
    await type(bed, next[0]!);
    await bed.waitHealthy();
    for (const n of bed.members) assert.deepEqual(await bed.readAll(n), { kept: 'value' });
  });
});
