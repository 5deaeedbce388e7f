import assert from 'node:assert/strict';
import fs from 'node:fs';
import { CLUSTER_KINDS } from '../../src/engine/products/index.ts';
import { PRODUCTS, withAbilityTable } from '../scenarios/matrix.ts';

describe('the table of abilities', () => {
  it('is the matrix of the scenarios (npm run docs)', () => {
    const page = fs.readFileSync(new URL('../../docs/stores.md', import.meta.url), 'utf8');
    assert.equal(page, withAbilityTable(page));
  });

  it('has a column and a test file for every product', () => {
    assert.deepEqual(Object.keys(PRODUCTS).toSorted(), [...CLUSTER_KINDS].toSorted());
    for (const product of CLUSTER_KINDS)
      assert.ok(fs.existsSync(new URL(`../scenarios/${product}.test.ts`, import.meta.url)), product);
  });
});
