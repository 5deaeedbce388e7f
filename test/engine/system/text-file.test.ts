import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { UnreadableError } from '../../../src/engine/errors.ts';
import { readTextFile } from '../../../src/engine/system/text-file.ts';
import { ROOT } from '../../helpers/cli.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

describe('files that people wrote', () => {
  let work = '';
  before(() => {
    work = temporaryDirectory('raft-inspector-text-');
  });
  after(() => fs.rmSync(work, { recursive: true, force: true }));

  const wrote = (bytes: Buffer | string): string => {
    const file = path.join(work, 'file');
    fs.writeFileSync(file, bytes);
    return file;
  };
  const refused = (file: string, reason: RegExp, maxBytes = 1000): void =>
    assert.throws(
      () => readTextFile(file, maxBytes),
      (error) => error instanceof UnreadableError && reason.test(error.message) && error.hint !== '',
    );

  it('come with a byte-order mark or without', () => {
    assert.equal(readTextFile(wrote('\ufeff{"a": "ü"}\r\n'), 100), '{"a": "ü"}\r\n');
    assert.equal(readTextFile(wrote(''), 100), '');
  });

  it('get one message if they are not UTF-8', () => {
    const wide = Buffer.from('\ufefftitle: x\n', 'utf16le');
    for (const bytes of [wide, Buffer.from(wide).swap16(), wide.subarray(2), Buffer.from('a: Zürich\n', 'latin1')])
      refused(wrote(bytes), /\/file: is not UTF-8 text$/);
  });

  it('are read up to a limit, whatever their size is said to be', () => {
    refused(wrote('x'.repeat(1001)), /1001 bytes, limit 1000/);
    refused('/dev/zero', /a device/);
    refused(work, /a directory/);
    refused(path.join(work, 'none'), /no such file/);
  });

  it('may be a pipe; one that nobody writes to is empty, not waited for', () => {
    const fifo = path.join(work, 'fifo');
    execFileSync('mkfifo', [fifo]);
    assert.equal(readTextFile(fifo, 10), '');
    const module = JSON.stringify(path.join(import.meta.dirname, '../../../src/engine/system/text-file.ts'));
    const script = path.join(work, 'read.mjs');
    fs.writeFileSync(
      script,
      `import { readTextFile } from ${module};
      try { console.log(readTextFile(process.argv[2], 1000)); } catch (error) { console.log(error.message); }`,
    );
    const piped = (command: string): string =>
      execFileSync('bash', ['-c', `"$1" --import tsx "$2" <(${command})`, 'bash', process.execPath, script], {
        encoding: 'utf8',
        cwd: ROOT,
      });
    assert.match(piped('sleep 0.1; echo late'), /late/);
    assert.match(piped('yes'), /limit 1000/);
  });
});
