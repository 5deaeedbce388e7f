import assert from 'node:assert/strict';
import type { RunReport } from '../../src/engine/model/run-report.ts';
import { waitFor } from '../hosts/bed/processes.ts';
import type { Machine } from './bed/bed.ts';
import { EtcdContainers, onOneMachine } from './bed/clusters.ts';
import { answerOf, assertExit, useContainers } from './bed/use-bed.ts';

describe('recover run --until, with the etcd of a container that has no shell', function () {
  this.timeout(600_000);
  const bed = useContainers('podman');

  /** A write before the point makes a replay necessary. */
  async function rewind(etcd: EtcdContainers, flags: readonly string[], names: string, on?: Machine): Promise<void> {
    const { machine, port, container } = etcd.members[0]!;
    const call = (route: string, body: object) =>
      machine.run('curl', '-sSf', '--data', JSON.stringify(body), `http://${machine.address}:${port}/v3/${route}`);
    const repo = ['--repo', bed().file(`repo-${container}`)];
    const volume = (await machine.engine('volume', 'inspect', '--format={{.Mountpoint}}', container)).trim();
    const source = [volume, '--endpoint', `http://${machine.address}:${port}`];
    const shipper = bed().spawnCli(['snapshot', 'follow', ...source, ...repo, '--timeout', '5m'], machine);
    await shipper.waitForOutput(/"snapshot"/);
    await call('kv/put', { key: btoa('after the snapshot'), value: btoa('kept') });
    const until = (JSON.parse(await call('maintenance/status', {})) as { raftIndex: string }).raftIndex;
    await call('kv/deleterange', { key: btoa('a'), range_end: btoa('z') });
    await waitFor('the log', async () => {
      const { data } = await answerOf<{ ranges: { lastIndex: number }[] }>(bed(), ['snapshot', 'list', ...repo]);
      return data.ranges[0]!.lastIndex > Number(until);
    });
    await shipper.kill('SIGTERM');

    const run = async (...more: string[]): Promise<RunReport> => {
      const words = ['recover', 'run', ...flags, ...repo, '--until', until, '--replace', names, ...more, '--json'];
      const result = await bed().spawnCli(words, on, { ETCD_BINARY: '/missing' }).ended;
      assertExit(result, 0);
      return (JSON.parse(result.stdout) as { data: RunReport }).data;
    };
    const preview = await run();
    assert.match(preview.risks.join(), /in the container of its server/);
    await run('--execute', '--confirm', preview.confirm);
    await etcd.assertWhole();
    assert.match(await call('kv/range', { key: btoa('after the snapshot') }), /"count":"1"/);
    await etcd.remove();
  }

  it('rewinds containers on this machine', async () => {
    const machine = bed().machines[0]!;
    const etcd = await new EtcdContainers(bed(), await onOneMachine(machine, 'etcd', 2379)).start();
    await rewind(etcd, ['--container', etcd.names], etcd.names, machine);
  });

  it('rewinds a container on a host, where the volume has another path', async () => {
    const machine = bed().machines[0]!;
    const member = { machine, container: 'store', peerHost: machine.address, port: 2379, network: ['--network=host'] };
    await rewind(await new EtcdContainers(bed(), [member]).start(), ['--host', 'm1'], 'm1');
  });
});
