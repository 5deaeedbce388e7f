import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { SECTIONS } from '../../src/engine/rules/catalogue.ts';
import { ROOT, runNode } from '../helpers/cli.ts';

const SRC = path.join(ROOT, 'src');

// The compiler checks that every refusal has a rule in the catalogue.
describe('the catalogue of refusal rules', () => {
  it('matches docs/refusals.md', () => {
    const ran = runNode(['--import', 'tsx', path.join(ROOT, 'scripts/refusals.mjs'), '--check']);
    assert.equal(ran.code, 0, ran.stderr);
  });

  it('has no rule that the source no longer names', () => {
    const source = fs
      .readdirSync(SRC, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts') && !file.startsWith('engine/rules/'))
      .map((file) => fs.readFileSync(path.join(SRC, file), 'utf8'))
      .join('\n');
    const unused = SECTIONS.flatMap(({ rules }) => Object.keys(rules)).filter((id) => !source.includes(`'${id}'`));
    assert.deepEqual(unused, []);
  });
});
