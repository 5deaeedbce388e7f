import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { carryOut, ENGINE, importWithBugs } from '../helpers/planted-bugs.ts';
import { PLANTED_BUGS } from './bugs/all.ts';
import { PAGE, readFindings, renderResult } from './bugs/findings.ts';
import { confirm } from './bugs/hunt.ts';

/** One of each kind of rule, and the invariant it breaks. long/planted-bugs.test.ts plants all. */
const SAMPLE = {
  'votes-for-any-log': 'I4',
  'commits-older-terms': 'I6',
  'acknowledges-before-storing': 'I11',
  'reads-without-a-round': 'I15',
  'loses-every-seventh-event': 'watch',
} as const;
/** Which seed runs into a bug moves with every change of engine and simulator. */
const MOST_SEEDS = 12;

describe('bugs planted in the engine', () => {
  for (const [bug, rule] of Object.entries(SAMPLE)) {
    it(`${bug}: caught as ${rule}`, async () => {
      const { runSeed } = await importWithBugs<typeof import('./simulation.ts')>('test/sim/simulation.ts', [bug]);
      const finding = readFindings()[bug];
      let seed = finding !== undefined && 'seed' in finding ? finding.seed : 1;
      let caught = (await runSeed({ seed: `${seed}` })).violations[0];
      for (seed = 1; caught === undefined && seed <= MOST_SEEDS; seed += 1)
        caught = (await runSeed({ seed: `${seed}` })).violations[0];
      assert.equal(caught?.rule, rule);
    });
  }

  it('follow the source: each text they replace is there exactly once', () => {
    for (const edit of Object.values(PLANTED_BUGS).flatMap((bug) => bug.edits))
      carryOut(fs.readFileSync(path.join(ENGINE, edit.file), 'utf8'), edit);
  });

  it('a text that is gone from the source is an error, not a bug that is never caught', () =>
    assert.throws(
      () => carryOut('one; two;', { file: 'core/commit.ts', text: 'three;', instead: '' }),
      /core\/commit\.ts holds this text 0 times/,
    ));

  it('each have a recorded seed or test, and the harmless ones a reason', () => {
    const findings = readFindings();
    assert.deepEqual(Object.keys(findings), Object.keys(PLANTED_BUGS));
    for (const [id, { isHarmless }] of Object.entries(findings))
      if (isHarmless) assert.ok(PLANTED_BUGS[id]?.harmless, id);
  });

  it('are not confirmed by a test that passes or is gone', async () => {
    for (const test of ['core: golden scripts are there', 'a test that was deleted'])
      assert.equal(await confirm('votes-twice', { directory: 'test/engine/raft/core', test }), null);
  });

  it('are counted in docs/engine/planted-bugs.md', () =>
    assert.ok(fs.readFileSync(PAGE, 'utf8').includes(renderResult(readFindings()))));
});
