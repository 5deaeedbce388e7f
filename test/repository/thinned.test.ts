import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { UnreachableError } from '../../src/engine/errors.ts';
import { readCatalog } from '../../src/engine/workflows/repository/catalog.ts';
import type { ObjectStore } from '../../src/engine/workflows/repository/object-store.ts';
import { openRepository } from '../../src/engine/workflows/repository/open.ts';
import { runPrune } from '../../src/engine/workflows/repository/protection/pruning.ts';
import { prune } from '../../src/engine/workflows/repository/prune.ts';
import { CORPUS } from '../helpers/corpus.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const NONE = { keep: undefined, keepWithinMs: undefined };

async function openFixture(): Promise<ObjectStore> {
  const directory = temporaryDirectory('raft-inspector-thinned-');
  execFileSync('tar', ['-xzf', path.join(CORPUS, '../repository/thinned.tar.gz'), '-C', directory]);
  return openRepository(path.join(directory, 'repo'));
}

const listRanges = async (store: ObjectStore) =>
  (await readCatalog(store)).timelines[0]!.ranges.map(({ from, to }) => `${from.index}-${to.index}`);

describe('a stored repository that a prune has thinned', () => {
  it('has no damage, and loses its marks with their snapshots', async () => {
    const store = await openFixture();
    assert.deepEqual((await readCatalog(store)).findings, []);
    assert.deepEqual(await listRanges(store), ['14-15', '12-12', '10-10', '5-5']);
    const { result } = await runPrune(store, { ...NONE, keepMonthly: 2 });
    assert.match(
      result.detail,
      /keeps the last snapshot of 2 months \(UTC\); the oldest time that stays is 2026-11-20/,
    );
    assert.deepEqual(await listRanges(store), ['14-15', '12-12']);
    const marks = fs.readdirSync(path.join(store.location, 'snapshots')).filter((name) => name.endsWith('.thinned'));
    assert.deepEqual(marks, ['20261120T062133884Z-41d3364d.thinned']);
  });

  it('removes no log whose gap it cannot mark', async () => {
    const directory = temporaryDirectory('raft-inspector-thinned-');
    execFileSync('tar', ['-xzf', path.join(CORPUS, '../repository/format-2.tar.gz'), '-C', directory]);
    const [name] = fs.readdirSync(directory);
    const store = await openRepository(name === 'log' ? directory : path.join(directory, name!));
    const [before, put] = [(await readCatalog(store)).timelines.map(({ ranges }) => ranges), store.put.bind(store)];
    store.put = (object, content) =>
      object.endsWith('.thinned') ? Promise.reject(new UnreachableError('it is full', '')) : put(object, content);
    const { findings } = await prune(store, { ...NONE, keepDaily: 9, act: true });
    assert.deepEqual([...new Set(findings.map(({ rule }) => rule))], ['not-thinned']);
    const after = await readCatalog(store);
    assert.deepEqual([after.findings, after.timelines.map(({ ranges }) => ranges)], [[], before]);
    store.put = put;
    assert.deepEqual((await prune(store, { ...NONE, keepDaily: 9, act: true })).findings, []);
    const thinned = await readCatalog(store);
    assert.deepEqual([thinned.findings, thinned.timelines.at(-1)!.histories], [[], []]);
  });
});
