import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, ROOT } from '../helpers/cli.ts';
import { CASES_ELSEWHERE, HOST_CASES } from '../hosts/command-cases.ts';
import { findRow, readTable } from '../runner/table.ts';

const read = (file: string): string => fs.readFileSync(path.join(ROOT, file), 'utf8');

describe('the commands that take --host', () => {
  before(ensureBuilt);

  it('each have a case on the bed of hosts (test/hosts/command-cases.ts)', () => {
    const manifest = JSON.parse(read('oclif.manifest.json')) as { commands: Record<string, { flags: object }> };
    const withHost = Object.entries(manifest.commands)
      .filter(([, { flags }]) => 'host' in flags)
      .map(([id]) => id.replaceAll(':', ' '));
    assert.ok(withHost.includes('recover run'));
    const covered = new Set([...HOST_CASES.flatMap(({ commands }) => commands), ...Object.keys(CASES_ELSEWHERE)]);
    assert.deepEqual(
      withHost.filter((command) => !covered.has(command)),
      [],
    );
  });

  it('have these cases run by CI', () => {
    const rows = readTable();
    assert.equal(findRow(rows, 'test/hosts/commands.test.ts', '')?.tier, 'ci');
    for (const [command, [name, title]] of Object.entries(CASES_ELSEWHERE)) {
      const file = `test/hosts/${name}.test.ts`;
      assert.equal(findRow(rows, file, title)?.tier, 'ci', `CI does not run the case of ${command} in ${file}`);
      assert.ok(read(file).includes(` it('${title}'`), `${file} has no test "${title}"`);
    }
  });
});
