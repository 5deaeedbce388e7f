import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../helpers/cli.ts';
import { replaySeed, runPart } from './campaign-part.ts';
import { renderReport } from './campaign.ts';

interface CorpusEntry {
  readonly seed: string;
  /** What it once broke, or the rare path it walks. */
  readonly why: string;
}

describe('simulator', () => {
  const corpus = JSON.parse(fs.readFileSync(path.join(ROOT, 'test/testdata/sim/seeds.json'), 'utf8')) as CorpusEntry[];

  for (const { seed, why } of corpus) {
    it(`seed ${seed} of the corpus: ${why}`, async () => assert.deepEqual((await replaySeed(seed, 0)).violations, []));
  }

  it('drawn seeds keep every invariant, and recovery tells the truth', async function () {
    this.timeout(180_000);
    const report = await runPart({ from: 1, seeds: 12, bugs: [] });
    assert.deepEqual(report.failures, [], renderReport(report));
  });
});
