import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../helpers/cli.ts';

interface Package {
  version: string;
  dev?: boolean;
  dependencies?: Record<string, string>;
  optionalDependencies?: Record<string, string>;
}

const read = (file: string): unknown => JSON.parse(fs.readFileSync(path.join(ROOT, file), 'utf8'));
const wantedBy = (each: Package): Record<string, string> => ({ ...each.dependencies, ...each.optionalDependencies });

// The lock file and `overrides` do not reach users, and npm 12 ignores a shrinkwrap file. So package.json also names
// the packages that lmdb asks for by a range, and npm gives lmdb those.
describe('the packages that are installed with the tool', () => {
  it('each have one possible version, which is the tested one', () => {
    const own = wantedBy(read('package.json') as Package);
    const { packages } = read('package-lock.json') as { packages: Record<string, Package> };
    const installed = Object.entries(packages).filter(([directory, { dev }]) => directory !== '' && dev !== true);
    const wishes = [own, ...installed.map(([, each]) => wantedBy(each))].flatMap((wanted) => Object.entries(wanted));
    assert.ok(wishes.some(([name]) => name === 'msgpackr-extract'));
    const open = wishes.filter(([name, range]) => (own[name] ?? range) !== packages[`node_modules/${name}`]?.version);
    assert.deepEqual(open, []);
  });
});
