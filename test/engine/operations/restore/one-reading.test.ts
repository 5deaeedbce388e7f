import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { mock } from 'node:test';
import { restoreSnapshot } from '../../../../src/engine/operations/restore/restore.ts';
import { FileSha256 } from '../../../../src/engine/system/file-sha256.ts';
import { FileSource } from '../../../../src/engine/system/file-source.ts';
import { StateCopy } from '../../../../src/engine/system/state-copy.ts';
import { writeEtcdSnapshot } from '../../../bench/inputs.ts';
import { writeConsulSnapshot, writeNomadSnapshot } from '../../../bench/restore-inputs.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { REAL_FILES } from '../../../../src/engine/system/file-ops.ts';

describe('a restore that copies the state while it verifies it', () => {
  let [root, file] = ['', ''];
  beforeEach(() => {
    root = temporaryDirectory('raft-inspector-one-reading-');
    file = path.join(root, 'snapshot');
  });
  afterEach(() => {
    mock.restoreAll();
    fs.rmSync(root, { recursive: true });
  });

  const WRITERS = {
    etcd: async (to: string, bytes: number) => writeEtcdSnapshot(to, Math.ceil(bytes / 1700), 1000),
    consul: writeConsulSnapshot,
    nomad: writeNomadSnapshot,
  };
  function restore(kind: string, act = true) {
    const identity =
      kind === 'etcd' ? { id: undefined, addresses: [] } : { id: crypto.randomUUID(), addresses: ['127.0.0.1:8300'] };
    const order = { name: undefined, bumpRevision: null, overrides: [], now: new Date(), act };
    return restoreSnapshot({ ...order, ...identity, file, into: path.join(root, 'new') });
  }

  async function countReadBytes(work: () => Promise<unknown>): Promise<number> {
    const [{ readSync }, { ino }] = [fs, fs.statSync(file)];
    let bytes = 0;
    const counted = mock.method(fs, 'readSync', (...words: Parameters<typeof readSync>) => {
      const read = readSync(...words);
      if (fs.fstatSync(words[0]).ino === ino) bytes += read;
      return read;
    });
    await work().finally(() => counted.mock.restore());
    return bytes;
  }

  for (const [kind, write] of Object.entries(WRITERS)) {
    for (const size of kind === 'nomad' ? [2e6] : [2e6, 5e6])
      it(`reads ${size / 1e6} MB of ${kind} no more often than its preview, except to compare the result`, async () => {
        await write(file, size);
        const preview = await countReadBytes(() => restore(kind, false));
        // The pages of etcd are checked in the order of their tree, and hashed in that of the file. Opening it reads ahead.
        assert.ok(preview < (kind === 'etcd' ? 2 : 1) * fs.statSync(file).size + 4.6e6, `${preview} bytes`);
        const more = (await countReadBytes(() => restore(kind))) - preview;
        const times = more / fs.statSync(file).size;
        // A file system that shares blocks has read nothing for the copy either.
        assert.ok(preview > 0 && times < (kind === 'etcd' ? 1.3 : 0.3), `${times} times more`);
        assert.deepEqual(fs.readdirSync(root), ['new', 'snapshot']);
      });

    it(`leaves nothing of a damaged snapshot of ${kind}`, async () => {
      await write(file, 1e5);
      const bytes = fs.readFileSync(file);
      bytes[bytes.length - 5]! ^= 1;
      fs.writeFileSync(file, bytes);
      await assert.rejects(restore(kind), { rule: 'bad-snapshot' });
      assert.deepEqual(fs.readdirSync(root), ['snapshot']);
    });
  }

  it('builds without the copy if that could not be written', async () => {
    await WRITERS.etcd(file, 1e5);
    const writes = mock.method(REAL_FILES, 'write');
    writes.mock.mockImplementationOnce(() => assert.fail('an I/O error'));
    assert.equal((await restore('etcd')).state, 'restored');
    assert.ok(writes.mock.callCount() > 1);
  });

  it('gets the same bytes from the thread that hashes them, also where they are zeros', () => {
    const content = Buffer.concat([
      crypto.randomBytes(300_000),
      Buffer.alloc(600_000),
      crypto.randomBytes(9),
      Buffer.alloc(600_000),
    ]);
    fs.writeFileSync(file, Buffer.concat([content, Buffer.from('end')]));
    using source = FileSource.open(file);
    using copy = new StateCopy(path.join(root, 'copy'));
    assert.ok(copy.begin(content.length));
    using sha256 = new FileSha256(source, content.length, copy);
    sha256.startThread();
    assert.equal(sha256.digest().toString('hex'), crypto.hash('sha256', content));
    // On a busy machine the thread may be given up, and the copy with it.
    if (copy.moveTo(path.join(root, 'kept'))) assert.ok(fs.readFileSync(path.join(root, 'kept')).equals(content));
    assert.equal(fs.existsSync(copy.file), false);
  });
});
