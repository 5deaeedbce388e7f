import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import { bundleWithEdits } from '../helpers/planted-bugs.ts';

describe('growth', () => {
  it('takes at most 13 times the steps for ten times the snapshots, keys or deletes', async () => {
    using bundle = await bundleWithEdits(['test/growth/count-steps.ts'], []);
    const script = `const { countSteps } = await import(${JSON.stringify(pathToFileURL(bundle.file).href)});
      console.log(JSON.stringify(await countSteps([40, 400])));`;
    const flags = ['--jitless', '--input-type=module'];
    const printed = execFileSync(process.execPath, [...flags, '-e', script], { encoding: 'utf8' });
    const counts = Object.entries<[number, number]>(JSON.parse(printed));
    assert.equal(counts.length, 9);
    // A sort or a binary search adds a little. Below 5, the count would not be that of the work.
    assert.deepEqual(
      counts.filter(([, [small, large]]) => large > 13 * small || large < 5 * small),
      [],
    );
  });
});
