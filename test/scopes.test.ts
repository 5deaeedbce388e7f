import assert from 'node:assert/strict';
import { longRuns } from '../scripts/long-runs.mjs';
import { allTestFiles, filesOf, hasLongCases, LONG, LONGEST, SLOW } from '../scripts/test-scopes.mjs';

describe('the scripts that run the tests', () => {
  const all = allTestFiles();
  const inLongRun = longRuns('1').flatMap(({ files }) => files);

  it('run every test file between them', () => {
    const run = new Set([...filesOf('quick'), ...filesOf('slow'), ...filesOf('hosts'), ...inLongRun]);
    assert.deepEqual(
      all.filter((file) => !run.has(file)),
      [],
    );
  });

  it('run in test:long every file of which CI takes only a part', () => {
    assert.ok(hasLongCases('test/fuzz/campaign.test.ts') && hasLongCases('test/live/rolling-restart.test.ts'));
    assert.deepEqual(
      all.filter((file) => hasLongCases(file) && !inLongRun.includes(file)),
      [],
    );
  });

  it('name no file that is gone', () => {
    assert.deepEqual(
      inLongRun.filter((file) => !all.includes(file)),
      [],
    );
    assert.deepEqual(
      [...LONG, ...SLOW, ...LONGEST].filter((pattern) => !all.some((file) => pattern.test(file))),
      [],
    );
  });
});
