import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { hashicorpBinary, type HashicorpProduct, HashicorpServers } from '../helpers/hashicorp-servers.ts';
import { cli } from '../helpers/lab.ts';
import { RestartAgent } from '../helpers/restart-agent.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe("live: a drill on the operator's own Nomad and Vault", function () {
  this.timeout(300_000);
  const root = temporaryDirectory('raft-inspector-staging-');
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  async function drill(product: HashicorpProduct, binary: string): Promise<void> {
    const servers = await HashicorpServers.start(product, binary);
    const agent = await RestartAgent.start((name, what) => {
      const at = Number(/^s(\d)/.exec(name)?.[1]) - 1;
      return what === 'stop' ? servers.stop(at) : servers.restart(at);
    });
    try {
      const token = path.join(root, `${product}.token`);
      fs.writeFileSync(token, servers.token ?? '');
      const cluster = ['--endpoint', servers.endpoints.join(','), '--cluster-kind', product];
      const words = servers.token === null ? cluster : [...cluster, '--token-file', token];
      const { envelope: list } = await cli<{ clusterId: string }>('member', 'list', ...words, '--json');
      const { envelope, code } = await cli<DrillRecord>(
        ...['drill', 'run', 'leader-stop', ...words, '--hook-stop', agent.hook('stop')],
        ...['--hook-start', agent.hook('start'), '--confirm', list.data.clusterId],
        ...(product === 'vault' ? ['--override', 'no-lock'] : []),
        ...['--history', path.join(root, product), '--out', path.join(root, `${product}-out`), '--json'],
      );
      const { data } = envelope;
      assert.deepEqual([code, data?.verdict, data?.problem], [0, 'pass', null], JSON.stringify(envelope.error));
      assert.deepEqual([data.engine, data.rpo], [product, { acknowledged: 0, lost: null, duplicated: null }]);
      assert.ok(data.electionMs !== null && data.rtoMs !== null);
      assert.ok(!data.objectives.some(({ name }) => name.startsWith('rpo')), 'nothing was written');
      const [stopped] = agent.restarts;
      assert.deepEqual(agent.restarts, [stopped, stopped]);
      const page = fs.readFileSync(path.join(root, `${product}-out/report.md`), 'utf8');
      assert.match(page, /requests answered/);
      assert.doesNotMatch(page, /writes acknowledged|acknowledged write before/);
    } finally {
      agent.end();
      await servers.end();
    }
  }

  // Most of the time they wait for a server to be well again: side by side it passes once.
  it('stops the leader and starts it again; clients ask, and nothing is written', async function () {
    const work: Promise<void>[] = [];
    for (const product of ['nomad', 'vault'] as const) {
      const found = hashicorpBinary(product);
      if ('missing' in found) return skipWithout(this, found.missing);
      ensureBuilt();
      work.push(drill(product, found.binary));
    }
    for (const end of await Promise.allSettled(work)) if (end.status === 'rejected') throw end.reason;
  });
});
