import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { UnreadableError } from '../../../src/engine/errors.ts';
import { listDirectory } from '../../../src/engine/system/file-source.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

describe('names in a directory', () => {
  it('come sorted, and only up to a limit', () => {
    const work = temporaryDirectory('raft-inspector-names-');
    for (const name of ['b', 'a', 'c']) fs.writeFileSync(path.join(work, name), '');
    assert.deepEqual(listDirectory(work, 3), ['a', 'b', 'c']);
    assert.throws(() => listDirectory(work, 2), UnreadableError);
    assert.deepEqual(listDirectory(path.join(work, 'none')), []);
    fs.rmSync(work, { recursive: true });
  });
});
