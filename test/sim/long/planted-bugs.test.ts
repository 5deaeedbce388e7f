import assert from 'node:assert/strict';
import { readFindings, renderFinding } from '../bugs/findings.ts';
import { confirm } from '../bugs/hunt.ts';

describe('every planted bug is caught as recorded', () => {
  for (const [id, finding] of Object.entries(readFindings()))
    it(`${id}: ${renderFinding(finding)}`, async () =>
      assert.ok(await confirm(id, finding), `it is no longer caught. Run: npm run sim:bugs -- --find --only ${id}`));
});
