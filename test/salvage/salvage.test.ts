import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { ensureBuilt, ROOT } from '../helpers/cli.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { isolationMissing } from '../helpers/without-network.ts';
import { baseOf, SUBJECTS } from './bases.ts';
import { runCampaign } from './campaign.ts';
import type { Judged } from './judge.ts';
import { describeJudged } from './summary.ts';

/** Seeds of the bases in fixtures/salvage, with their results. A tool that always gave up would pass the judge. */
const SAMPLE: Readonly<Record<number, Judged['result']>> = {
  3: 'partial',
  5: 'partial',
  13: 'partial',
  15: 'partial',
  23: 'exact',
  25: 'exact',
  33: 'partial',
  35: 'exact',
  43: 'partial',
  45: 'exact',
};

const FAILED_SEEDS = [166];

describe('salvage, judged by the real servers', function () {
  this.timeout(600_000);
  let cache = '';

  async function judge(seeds: readonly number[]): Promise<Judged[]> {
    const results: Judged[] = [];
    await runCampaign(seeds, { jobs: 3, cache, bbolt: null, keep: null }, (judged) => results.push(judged));
    const failed = results.filter(({ faults }) => faults.length > 0);
    assert.equal(failed.map(describeJudged).join('\n'), '');
    return results;
  }

  before(function () {
    skipWithout(this, isolationMissing() ?? SUBJECTS.etcd.missing() ?? SUBJECTS.vault.missing());
    ensureBuilt();
  });
  beforeEach(() => (cache = temporaryDirectory('raft-inspector-bases-')));
  afterEach(() => fs.rmSync(cache, { recursive: true, force: true }));

  it('saves what it says that it saves, in a sample', async () => {
    const seeds = Object.keys(SAMPLE).map(Number);
    for (const name of new Set(seeds.map(baseOf))) {
      const input = zlib.brotliDecompressSync(fs.readFileSync(path.join(ROOT, `fixtures/salvage/${name}.tar.br`)));
      execFileSync('tar', ['-xf', '-', '-C', cache], { input });
    }
    const results = await judge(seeds);
    assert.deepEqual(Object.fromEntries(results.map(({ seed, result }) => [seed, result])), SAMPLE);
  });

  it('saves what it says that it saves, in the seeds that have failed, on new members', async () => {
    assert.equal((await judge(FAILED_SEEDS)).length, FAILED_SEEDS.length);
  });
});
