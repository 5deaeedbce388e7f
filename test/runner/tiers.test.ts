import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { findTouched, isBelow, takeNearest } from './changed.ts';
import { estimateSeconds, limitSeconds } from './schedule.ts';
import { COMBINATION_SHARDS, listSearches } from './searches.ts';
import { listQuickFiles, listTestFiles, needsBed, readTable, ROOT } from './table.ts';

describe('test/tiers.txt', () => {
  const rows = readTable();
  const files = listTestFiles();
  const exists = (file: string): boolean => fs.existsSync(path.join(ROOT, file));
  const searched = [0, 1, 2, 3, 4, 5].flatMap(listSearches).flatMap(({ words }) => words);

  it('names each row once, and no path that is gone', () => {
    assert.equal(new Set(rows.map(({ id }) => id)).size, rows.length);
    const named = [
      ...rows.flatMap(({ file, covers }) => [file, ...covers]),
      ...searched.filter((word) => word.endsWith('.ts')),
    ];
    assert.deepEqual(
      named.filter((file) => !exists(file)),
      [],
    );
  });

  it('keeps real servers and beds out of npm test', () => {
    const slow = /^test\/(hosts|kubernetes|platforms|live|lab|scenarios)\//;
    assert.deepEqual(
      listQuickFiles(rows, files).filter((file) => slow.test(file)),
      [],
    );
  });

  it('gives a bed to every file that starts one', () => {
    const startsBed = /\b(useBed|startBed|useContainers|useKubernetes|startKubernetes|itAfter|playOnHosts)\(/;
    const starting = files.filter((file) => startsBed.test(fs.readFileSync(path.join(ROOT, file), 'utf8')));
    assert.ok(starting.length > 20);
    assert.deepEqual(
      starting.filter((file) => !rows.some((row) => row.file === file && needsBed(row))),
      [],
    );
  });

  it('leaves to the soak only files that it runs', () => {
    assert.deepEqual(
      rows.filter(({ tier, file, seconds }) => tier === 'soak' && seconds === 0 && !searched.includes(file)),
      [],
    );
    const turns = Array.from({ length: COMBINATION_SHARDS }, (_, at) => listSearches(77 + at)).flat();
    const shards = turns.filter(({ name }) => name === 'combinations').map(({ words }) => words.at(-1));
    assert.equal(new Set(shards).size, COMBINATION_SHARDS);
    const { scripts } = JSON.parse(fs.readFileSync(path.join(ROOT, 'package.json'), 'utf8'));
    assert.deepEqual(
      listSearches(0).filter(({ words }) => !(words[0]! in scripts)),
      [],
    );
  });

  it('has slow tests for every source file', () => {
    const covered = rows.flatMap(({ covers }) => covers);
    const sources = fs.readdirSync(path.join(ROOT, 'src'), { recursive: true, encoding: 'utf8' });
    const uncovered = sources
      .filter((name) => /\.(ts|sh)$/.test(name))
      .filter((name) => !covered.some((place) => isBelow(`src/${name}`, place)));
    assert.deepEqual(uncovered, []);
  });

  it('runs the tests of the embedded engine for a change to it, and not those of pods', () => {
    const touched = findTouched(rows, ['src/engine/raft/core/membership.ts']);
    assert.ok(touched.some(({ file }) => file === 'test/sim/campaign.test.ts'));
    assert.ok(touched.every(({ needs }) => needs !== 'pods'));
  });

  it('runs the tests of a bed for a change to its scripts, and all tests for a change to a hook of mocha', () => {
    const needsOf = (file: string): string[] => findTouched(rows, [file]).map(({ needs }) => needs);
    assert.ok(needsOf('test/hosts/bed/boot.sh').includes('hosts'));
    assert.ok(needsOf('test/kubernetes/bed/image-files/bitnami-run.sh').includes('pods'));
    assert.ok(!needsOf('test/kubernetes/bed/node.sh').includes('cpu'));
    assert.equal(needsOf('test/helpers/patience.ts').length, rows.length);
  });

  for (const command of ['ci', 'release'] as const)
    it(`keeps test:${command} within its time`, () => {
      const own = rows.filter(({ tier }) => tier === command);
      const unmeasured = own.filter(({ seconds, cpuSeconds }) => seconds === 0 || cpuSeconds === 0);
      assert.deepEqual(
        unmeasured.map(({ id }) => id),
        [],
        'Measure these rows with --record.',
      );
      const [seconds, limit] = [estimateSeconds(own), limitSeconds(command)];
      assert.ok(seconds <= limit, `The rows take ${seconds} s of ${limit} s. Make room, as CONTRIBUTING.md describes.`);
    });

  it('keeps test:changed within its time, and gives it the rows that are nearest to the change', () => {
    const fixed = rows.filter(({ tier }) => tier === 'ci' || tier === 'release');
    for (const [changed, expected] of [
      ['src/engine/sites/block/rules.ts', 'hosts/block'],
      ['src/engine/sites/cut/host-cut.ts', 'hosts/cut'],
      ['src/engine/sites/record-places.ts', 'platforms/contract'],
      ['src/engine/products/etcd/salvage/replay-window.ts', 'live/etcd-salvage'],
      ['src/engine/workflows/recover/run/grow.ts', 'hosts/recover-run'],
      ['src/engine/workflows/upgrade/run-upgrade.ts', 'live/etcd-upgrade'],
    ]) {
      const taken = takeNearest(findTouched(fixed, [changed]), [changed]);
      assert.ok(estimateSeconds(taken) <= limitSeconds('changed'), changed);
      assert.ok(
        taken.some(({ file }) => file === `test/${expected}.test.ts`),
        changed,
      );
    }
    const edited = fixed.filter(needsBed);
    assert.deepEqual(
      takeNearest(
        edited,
        edited.map(({ file }) => file),
      ),
      edited,
    );
  });
});
