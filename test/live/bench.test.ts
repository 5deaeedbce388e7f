import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { BenchRecord } from '../../src/engine/model/bench-record.ts';
import { findEtcd } from '../../src/engine/products/etcd/server.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { cli } from '../helpers/lab.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

// No time is judged here: limits are set where every machine meets them, or none does.
describe('live: bench', function () {
  this.timeout(300_000);
  let root: string;
  before(ensureBuilt);
  beforeEach(() => (root = temporaryDirectory('raft-inspector-bench-test-')));
  afterEach(() => fs.rmSync(root, { recursive: true }));

  const bench = async (command: string, ...words: string[]) =>
    (await cli<BenchRecord>(...command.split(' '), ...words, '--runs', '1', '--scratch', root, '--json')).envelope;
  const SHORT = ['--nodes', '1', '--duration', '300ms', '--clients', '4'];

  it('bench write exits 10 on a missed limit, keeps its record, and leaves nothing else', async () => {
    const kept = path.join(root, 'kept.json');
    const { exit, data } = await bench('bench write', ...SHORT, '--min-rate', '99999999', '-o', kept);
    assert.deepEqual(
      [exit.code, data.limits.map(({ figure, met }) => [figure, met])],
      [
        10,
        [
          ['perSecond', false],
          ['failed', true],
        ],
      ],
    );
    assert.deepEqual([fs.readdirSync(root), JSON.parse(fs.readFileSync(kept, 'utf8'))], [['kept.json'], data]);
    assert.equal((await bench('bench write', ...SHORT, '-o', kept)).exit.code, 2);
    assert.equal((await bench('bench read', ...SHORT, '--baseline', kept)).exit.code, 2);
  });

  it('bench read gets every value back, from etcd too', async function () {
    if ((await findEtcd()) === null) return skipWithout(this, 'etcd is not on PATH');
    const { exit, data } = await bench('bench read', ...SHORT, '--against', 'etcd');
    const results = data.results.map(({ engine, figures }) => [engine, figures.failed, figures.perSecond! > 0]);
    assert.deepEqual(
      [exit.code, results],
      [
        0,
        [
          ['native', 0, true],
          ['etcd', 0, true],
        ],
      ],
    );
  });

  it('bench write measures etcd without TLS, and then with it', async function () {
    if ((await findEtcd()) === null) return skipWithout(this, 'etcd is not on PATH');
    const { data } = await bench('bench write', '--duration', '300ms', '--clients', '4', '--against', 'etcd');
    assert.deepEqual(
      data.results.map(({ engine, figures }) => [engine, figures.perSecond! > 0]),
      ['native', 'etcd', 'etcd-tls'].map((engine) => [engine, true]),
    );
  });

  it('bench election kills a leader, and bench snapshot trims a log', async () => {
    const election = await bench('bench election', '--max-gap', '1ms');
    assert.deepEqual([election.exit.code, election.data.results[0]!.figures.maxMs! > 1], [10, true]);
    assert.equal(
      (await bench('bench snapshot', '--size', '2MB', '--max-time', '1h', '--max-stall', '1h')).exit.code,
      0,
    );
  });
});
