import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { UpgradeReport } from '../../src/engine/workflows/upgrade/upgrade-report.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import {
  hashicorpBinary,
  type HashicorpProduct,
  HashicorpServers,
  newerVault,
  olderBinary,
} from '../helpers/hashicorp-servers.ts';
import { cli } from '../helpers/lab.ts';
import { RestartAgent } from '../helpers/restart-agent.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const PRODUCTS: readonly HashicorpProduct[] = ['consul', 'nomad', 'vault'];

/** `1.8.7` of `Consul v1.8.7`. */
function versionOf(binary: string): string {
  return /v(\d+\.\d+\.\d+)/.exec(execFileSync(binary, ['version'], { encoding: 'utf8' }))?.[1] ?? '';
}

describe('live: a rolling upgrade between versions', function () {
  this.timeout(300_000);
  const all = temporaryDirectory('raft-inspector-upgrades-');
  after(() => fs.rmSync(all, { recursive: true, force: true }));

  async function upgrade(product: HashicorpProduct, old: string, recent: string): Promise<void> {
    const root = fs.mkdtempSync(path.join(all, product));
    const servers = await HashicorpServers.start(product, old);
    const agent = await RestartAgent.start((name) => servers.restart(Number(/^s(\d)/.exec(name)?.[1]) - 1, recent));
    const run = async <T>(...words: string[]): Promise<T> => {
      const { envelope, code } = await cli<T>(...words, '--json');
      assert.equal(code, 0, JSON.stringify(envelope));
      return envelope.data;
    };
    try {
      const token = path.join(root, `${product}.token`);
      fs.writeFileSync(token, servers.token ?? '');
      const cluster = ['--endpoint', servers.endpoints.join(','), '--cluster-kind', product];
      const words = servers.token === null ? cluster : [...cluster, '--token-file', token];
      const [snapshot, file] = [`${product}.snap`, `${product}.json`].map((name) => path.join(root, name)) as [
        string,
        string,
      ];
      await run('snapshot', 'save', '-o', snapshot, ...words);
      const [from, to] = [versionOf(old), versionOf(recent)];
      const hook = ['--hook-restart', agent.hook(), '--snapshot', snapshot, '-o', file];
      const lock = product === 'vault' ? ['--override', 'no-lock'] : [];
      await run('upgrade', 'plan', '--to', to, '--soak', '0s', ...lock, ...words, ...hook);
      const { forecast } = await run<UpgradeReport>('upgrade', 'run', file);
      const sealed = forecast?.warnings.filter((warning) => warning.includes('is sealed after its start'));
      assert.deepEqual([forecast?.obstacles, sealed?.length], [[], product === 'vault' ? 1 : 0]);
      if (product === 'vault') {
        await cli('upgrade', 'run', file, '--execute', '--step', '--json');
        const back = await run('upgrade', 'plan', '--to', from, ...words, '-o', path.join(root, 'back.json'));
        assert.match(JSON.stringify(back), /may not work on the data of .* upgrade abort --roll-back/);
      }
      const { state, members, wayBack, longestGapMs } = await run<UpgradeReport>('upgrade', 'run', file, '--execute');
      assert.equal(state, 'done');
      console.log(`    ${product} ${from} to ${to}: longest gap ${longestGapMs} ms`);
      for (const member of members) {
        assert.deepEqual([member.from, member.version], [from, to]);
        assert.ok(member.gapMs !== null && member.gapMs < 60_000);
      }
      assert.match(wayBack, /snapshot from before/);
      assert.equal(agent.restarts.length, 3);
    } finally {
      agent.end();
      await servers.end();
    }
  }

  // Most of the time they wait for members to stay well: side by side it passes once.
  it('of Consul, Nomad and Vault, also to Vault 2', async function () {
    const pairs = PRODUCTS.map((product) => {
      const [old, recent] = [olderBinary(product), hashicorpBinary(product)];
      return { product, old, recent };
    });
    pairs.push({ product: 'vault', old: hashicorpBinary('vault'), recent: newerVault() });
    const work: Promise<void>[] = [];
    for (const { product, old, recent } of pairs) {
      if ('missing' in old) return skipWithout(this, old.missing);
      if ('missing' in recent) return skipWithout(this, recent.missing);
      work.push(upgrade(product, old.binary, recent.binary));
    }
    ensureBuilt();
    for (const end of await Promise.allSettled(work)) if (end.status === 'rejected') throw end.reason;
  });
});
