import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { openRunbook } from '../../src/cli/runbook/file.ts';
import { readPem } from '../../src/engine/system/pem-file.ts';
import { explainFailure, runOnce } from '../../src/engine/operations/steps/command-once.ts';
import { runCli } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('files as people write them', () => {
  let work = '';
  before(() => {
    work = temporaryDirectory('raft-inspector-typed-');
  });
  after(() => fs.rmSync(work, { recursive: true, force: true }));
  const wrote = (name: string, content: string | Buffer): string => {
    fs.writeFileSync(path.join(work, name), content);
    return path.join(work, name);
  };
  const runbook = (text: string) =>
    openRunbook(wrote('r.yaml', `format: raft-inspector/runbook/v1\ntitle: t\n${text}`));

  it('takes the numbers, booleans and anchors of a runbook as written', async () => {
    const opened = await runbook(
      'values: {PORT: 8080, V: 1.10}\nsteps:\n- &first {id: 1, run: true, resumable: true}\n- {<<: *first, id: 02}\n',
    );
    assert.deepEqual(opened.values, { PORT: '8080', V: '1.10' });
    assert.deepEqual(
      opened.runbook.steps.map(({ id, run, resumable }) => [id, run, resumable]),
      ['1', '02'].map((id) => [id, ['true'], true]),
    );
  });

  it('says to quote a command that YAML takes for a mapping', async () => {
    await assert.rejects(runbook('steps:\n- id: a\n  run:\n  - echo a: b\n'), /line 6: step a, run, 0: .*put quotes/);
  });

  it('reads an indented PEM file with carriage returns, and names DER', () => {
    assert.equal(readPem(wrote('a.pem', '  -----BEGIN X-----\r  AA\r')), '-----BEGIN X-----\nAA\n');
    assert.throws(() => readPem(wrote('a.der', Buffer.of(0x30, 0x82, 1, 0xa0, 0x30))), { hint: /binary \(DER/ });
  });

  it('gives a file that is not UTF-8 the same message and exit code in every command', () => {
    const file = wrote('wide.yaml', Buffer.from('\ufeffa: b\n', 'utf16le'));
    for (const words of ['drill run', 'runbook run', 'upgrade status', 'recover apply', 'node start --config']) {
      const { code, stderr } = runCli([...words.split(' '), file]);
      assert.deepEqual([words, code], [words, 2]);
      assert.match(stderr, /wide\.yaml: is not UTF-8 text$/m);
    }
  });

  it('passes on the output of a step once, in pieces, with its characters whole', async () => {
    const text = `${'€'.repeat(100_000)}\nend\n`;
    const pieces: string[] = [];
    const once = { env: { F: wrote('out', text) }, file: path.join(work, 'step'), timeoutMs: 60_000 };
    await runOnce({ ...once, command: 'cat "$F"', onOutput: (piece) => pieces.push(piece) });
    assert.ok(pieces.join('') === text && pieces.length > 1);
    assert.equal(explainFailure(once.file, null), 'end');
  });
});
