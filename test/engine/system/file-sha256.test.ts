import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { UnreadableError } from '../../../src/engine/errors.ts';
import { FileSha256 } from '../../../src/engine/system/file-sha256.ts';
import { FileSource } from '../../../src/engine/system/file-source.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

describe('the SHA-256 of the start of a file', () => {
  const content = crypto.randomBytes(1_000_032);
  const expected = (bytes: number) => crypto.createHash('sha256').update(content.subarray(0, bytes)).digest();
  let file: string;
  beforeEach(() => fs.writeFileSync((file = path.join(temporaryDirectory('raft-inspector-sha-'), 'file')), content));
  afterEach(() => fs.rmSync(path.dirname(file), { recursive: true }));

  it('is computed without a thread', () => {
    using source = FileSource.open(file);
    assert.deepEqual(new FileSha256(source, 1_000_000).digest(), expected(1_000_000));
  });

  it('comes from the thread, which reads the open file even if its name is gone', function () {
    this.retries(5); // On a very busy machine, the thread is given up before it has started.
    using source = FileSource.open(file);
    fs.rmSync(file);
    source.readInto = () => assert.fail('the caller has read the file');
    using hash = new FileSha256(source, 1_000_000);
    hash.startThread();
    assert.deepEqual(hash.digest(), expected(1_000_000));
  });

  it('covers what is left of a file that shrank', () => {
    using source = FileSource.open(file);
    fs.truncateSync(file, 300_000);
    using hash = new FileSha256(source, 1_000_000);
    hash.startThread();
    assert.deepEqual(hash.digest(), expected(300_000));
  });

  it('reports a read error in the same way with a thread', () => {
    using source = FileSource.open(file);
    using hash = new FileSha256(Object.create(source, { fd: { value: 2 ** 30 } }) as FileSource, 1_000_000);
    hash.startThread();
    assert.throws(() => hash.digest(), UnreadableError);
  });
});
