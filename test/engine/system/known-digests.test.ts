import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type FileOps, REAL_FILES } from '../../../src/engine/system/file-ops.ts';
import { hashFile } from '../../../src/engine/system/tree.ts';
import { pause } from '../../helpers/pause.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

describe('digests of files that were read before', () => {
  let root: string;
  let file: string;
  let reads = 0;
  const ops: FileOps = {
    ...REAL_FILES,
    read: (...words) => {
      reads += 1;
      return REAL_FILES.read(...words);
    },
  };
  /** The digest, and whether the file was read for it. */
  async function look(name = file): Promise<[string, boolean]> {
    const before = reads;
    return [(await hashFile(name, ops)).sha256.slice(0, 6), reads > before];
  }
  beforeEach(async () => {
    root = temporaryDirectory('raft-inspector-digests-');
    file = path.join(root, 'db');
    fs.writeFileSync(file, 'abc');
    await pause(60);
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  it('are good for every name of the file, whatever it is called and whoever owns it', async () => {
    assert.deepEqual(await look(), ['ba7816', true]);
    assert.deepEqual(await look(), ['ba7816', false]);
    ops.link(file, path.join(root, 'second'));
    ops.rename(file, path.join(root, 'first'));
    ops.setMode(path.join(root, 'first'), 0o640);
    ops.setModified(path.join(root, 'first'), 1_700_000_000_000_000_001n);
    assert.deepEqual(await look(path.join(root, 'second')), ['ba7816', false]);
  });

  it('end with any write, one that leaves length and time of change as they were too', async () => {
    await look();
    const { atime, mtime } = fs.statSync(file);
    fs.writeFileSync(file, 'abd');
    fs.utimesSync(file, atime, mtime);
    assert.deepEqual(await look(), ['a52d15', true]);
    // A write in the very tick of the last one could not be told from it: the file is read again until that is past.
    fs.writeFileSync(file, 'abc');
    assert.deepEqual(await look(), ['ba7816', true]);
    fs.writeFileSync(file, 'abd');
    assert.deepEqual(await look(), ['a52d15', true]);
  });
});
