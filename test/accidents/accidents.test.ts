import assert from 'node:assert/strict';
import fs from 'node:fs';
import { ensureBuilt } from '../helpers/cli.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { isolationMissing } from '../helpers/without-network.ts';
import { describeJudged, runCampaign } from './campaign.ts';
import { layoutOf } from './damage.ts';
import type { Judged } from './judge.ts';
import { PRODUCTS, type ProductName } from './subject.ts';
import { SUBJECTS } from './subjects.ts';

/** Seed -2 damages nothing. Multiples of 5 have three members. */
const SAMPLE: Readonly<Record<ProductName, readonly number[]>> = {
  etcd: [-2, 2, 18, 25, 141],
  consul: [-2, 2, 4, 14, 17],
  nomad: [-2, 13, 18],
  vault: [-2, 1, 11, 4],
  native: [-2, 2, 9, 10],
};

describe('accidents, judged by the real servers', function () {
  this.timeout(900_000);
  const results: Judged[] = [];
  const missing = new Map<ProductName, string>();

  before(async function () {
    skipWithout(this, isolationMissing());
    ensureBuilt();
    for (const product of PRODUCTS) {
      const found = SUBJECTS[product].program(layoutOf(2));
      if ('missing' in found) missing.set(product, found.missing);
    }
    const accidents = PRODUCTS.filter((product) => !missing.has(product)).flatMap((product) =>
      SAMPLE[product].map((seed) => ({ product, seed })),
    );
    const cache = temporaryDirectory('raft-inspector-accidents-');
    try {
      await runCampaign(accidents, { jobs: 4, cache }, (judged) => results.push(judged));
    } finally {
      fs.rmSync(cache, { recursive: true, force: true });
    }
  });

  for (const product of PRODUCTS) {
    it(`${product}: no false comfort, false alarm, bad rescue or dead end`, function () {
      skipWithout(this, missing.get(product) ?? null);
      const own = results.filter((judged) => judged.product === product);
      assert.equal(own.length, SAMPLE[product].length);
      assert.equal(
        own
          .filter(({ faults }) => faults.length > 0)
          .map(describeJudged)
          .join('\n'),
        '',
      );
    });
  }
});
