// The machines that replace the lost ones come from an image with the previous release of etcd.
import assert from 'node:assert/strict';
import { useBed } from '../bed/bed.ts';
import { bedWithReleases, previewAndExecute, type, typedFlags, versionIn } from '../releases.ts';

describe('a recovery onto hosts with an older etcd', function () {
  this.timeout(400_000);
  const theBed = useBed(bedWithReleases('etcd'));

  it('names the versions in its preview and at the failed start, and ends once they are the same', async () => {
    const bed = theBed();
    const [old, newer] = [await versionIn(bed, 'old'), await versionIn(bed, 'new')];
    await bed.put('kept', 'value', 3);
    for (const n of bed.members) await bed.stopService(n);
    await bed.root(3, 'install-release');
    for (const n of [1, 2]) {
      await bed.root(n, 'find /var/lib/etcd -mindepth 1 -delete; install -d -o etcd /var/lib/etcd/lost+found');
    }

    const line = `raft-inspector recover run ${typedFlags(bed)}`;
    const preview = await type(bed, line);
    for (const host of ['etcd-1', 'etcd-2'])
      assert.ok(
        preview.said.includes(`${host} has etcd ${old}, and may fail to join a cluster that runs ${newer}`),
        preview.said,
      );

    const failed = await type(
      bed,
      preview.next.find((each) => each.includes('--execute'))!,
    );
    assert.match(failed.problem, /incompatible with current running cluster/, failed.said);

    for (const n of [1, 2]) await bed.root(n, 'install-release');
    assert.doesNotMatch((await type(bed, line)).said, /may fail to join/);
    await previewAndExecute(bed, line);
    await bed.waitHealthy();
    for (const n of bed.members) assert.deepEqual(await bed.readAll(n), { kept: 'value' });
  });

  it('runs no wrapper that would start the server, for a preview or for doctor', async () => {
    const bed = theBed();
    const wrap = [
      'mkdir -p /opt/wrap /etc/systemd/system/etcd.service.d',
      `printf '#!/bin/sh\\necho run >>/tmp/calls\\nexec /usr/bin/etcd\\n' >/opt/wrap/etcd`,
      'chmod 755 /opt/wrap/etcd; install -m 666 /dev/null /tmp/calls',
      `printf '[Service]\\nExecStart=\\nExecStart=/opt/wrap/etcd\\n' >/etc/systemd/system/etcd.service.d/wrap.conf`,
      'systemctl daemon-reload',
    ];
    for (const n of bed.members) await bed.root(n, wrap.join('\n'));
    for (const n of bed.members) await bed.stopService(n);
    for (const n of [1, 2]) await bed.root(n, 'find /var/lib/etcd -mindepth 1 -delete');

    const preview = await type(bed, `raft-inspector recover run ${typedFlags(bed)}`);
    assert.equal(preview.code, 0, preview.said);
    await type(bed, `raft-inspector doctor ${typedFlags(bed)}`);
    for (const n of bed.members) assert.equal(await bed.root(n, 'cat /tmp/calls'), '');
  });
});
