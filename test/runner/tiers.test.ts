import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { findTouched, isBelow } from './changed.ts';
import { estimateSeconds } from './schedule.ts';
import { listSearches } from './searches.ts';
import { listQuickFiles, listTestFiles, needsBed, readTable, ROOT } from './table.ts';

/** A slow machine takes twice as long. The rest of CI's 35 minutes belongs to the static checks, `npm test` and the demo. */
const CI_MINUTES = 15;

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
    const slow = /^test\/(hosts|kubernetes|live|lab|scenarios)\//;
    assert.deepEqual(
      listQuickFiles(rows, files).filter((file) => slow.test(file)),
      [],
    );
  });

  it('gives a bed to every file that starts one', () => {
    const startsBed = /\b(useBed|startBed|useKubernetes|startKubernetes|itAfter|playOnHosts)\(/;
    const starting = files.filter((file) => startsBed.test(fs.readFileSync(path.join(ROOT, file), 'utf8')));
    assert.ok(starting.length > 50);
    assert.deepEqual(
      starting.filter((file) => !rows.some((row) => row.file === file && needsBed(row))),
      [],
    );
  });

  it('leaves to the soak only files that it runs', () => {
    assert.deepEqual(
      rows.filter(({ tier, file }) => tier === 'soak' && !searched.includes(file)),
      [],
    );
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

  it('keeps CI within its time', () => {
    const minutes = estimateSeconds(rows.filter(({ tier }) => tier === 'ci')) / 60;
    assert.ok(minutes <= CI_MINUTES, `the rows of CI take ${minutes} minutes`);
  });
});
