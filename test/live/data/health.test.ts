import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { freePorts } from '../../../src/engine/system/free-ports.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { ensureBuilt } from '../../helpers/cli.ts';
import { hashicorpBinary, HashicorpServers } from '../../helpers/hashicorp-servers.ts';
import { until } from '../../helpers/lab.ts';
import { skipWithout } from '../../helpers/skip-without.ts';

describe('live: the health that a shipper exports', function () {
  this.timeout(300_000);
  const cleanups: (() => unknown)[] = [];
  before(ensureBuilt);
  afterEach(async () => {
    for (const cleanUp of cleanups.splice(0).toReversed()) await cleanUp();
  });

  for (const product of ['consul', 'nomad', 'vault'] as const)
    it(`shows a follower of ${product} that hangs, and goes on shipping`, async function () {
      const found = hashicorpBinary(product);
      if ('missing' in found) return skipWithout(this, found.missing);
      const servers = await HashicorpServers.start(product, found.binary, null, 0, 'plain', { size: 3 });
      cleanups.push(() => servers.end());
      const [token, address] = [path.join(servers.root, 'token'), `127.0.0.1:${(await freePorts(1))[0]}`];
      fs.writeFileSync(token, servers.token ?? '');
      const cluster = ['--endpoint', servers.endpoints.join(','), ...(servers.token ? ['--token-file', token] : [])];
      const listed = new RunningCli(['member', 'list', ...cluster, '--json']);
      await listed.ended;
      const { name } = JSON.parse(listed.stdout).data.members.find(({ isLeader }: any) => isLeader);
      const leader = Number(/\d+/.exec(name)![0]) - 1;
      const own = ['--repo', path.join(servers.root, 'repo'), '--metrics', address, '--timeout', '5m'];
      const shipper = new RunningCli(['snapshot', 'follow', servers.directory(leader), ...cluster, ...own]);
      cleanups.push(() => (shipper.kill(), shipper.ended));

      let [worstLag, slowestMs] = [0, 0];
      const shows = (healthy: number, margin: number) =>
        until(
          `${healthy} healthy voters`,
          async () => {
            const askedAt = performance.now();
            const text = await fetch(`http://${address}/metrics`).then((reply) => reply.text(), String);
            const read = (metric: string) => Number(new RegExp(`^raft_${metric}\\{.* (\\S+)$`, 'm').exec(text)?.[1]);
            worstLag = Math.max(worstLag, read('backup_lag_seconds'));
            slowestMs = Math.max(slowestMs, performance.now() - askedAt);
            const isShown =
              read('inspector_healthy_voters') === healthy && read('inspector_failures_tolerated') === margin;
            return isShown && read('backup_lag_seconds') < 10;
          },
          90_000,
        );
      await shows(3, 1);
      [worstLag, slowestMs] = [0, 0];
      const pid = servers.server((leader + 1) % 3)!.pid!;
      process.kill(pid, 'SIGSTOP');
      cleanups.push(() => process.kill(pid, 'SIGCONT'));
      const stoppedAt = performance.now();
      await shows(2, 0);
      const seconds = Math.round((performance.now() - stoppedAt) / 1000);
      console.log(
        `      shown after ${seconds} s; worst lag ${worstLag} s; slowest scrape ${Math.round(slowestMs)} ms`,
      );
      assert.ok(worstLag < 10 && slowestMs < 2000);
      assert.equal(await shipper.interrupt(), 0, shipper.stderr);
    });
});
