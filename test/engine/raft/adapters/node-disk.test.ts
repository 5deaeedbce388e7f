import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs/promises';
import path from 'node:path';
import { NodeDisk } from '../../../../src/engine/raft/adapters/node-disk.ts';
import { scratch } from '../storage/beds.ts';

describe('node disk', () => {
  let outside: string;
  let root: string;
  beforeEach(async () => {
    outside = await scratch('disk');
    root = path.join(outside, 'root');
    await fs.mkdir(path.join(root, 'd'), { recursive: true });
    await fs.writeFile(path.join(outside, 'secret'), 'secret');
  });
  afterEach(async () => await fs.rm(outside, { recursive: true }));

  it('refuses paths that leave the root', async () => {
    const disk = new NodeDisk(root);
    for (const text of ['../secret', '/etc/passwd', 'd/../../secret', 'd//x', './x', 'x\0y']) {
      await assert.rejects(disk.open(text, 'read'), { rule: 'path-outside' }, text);
      await assert.rejects(disk.remove(text), { rule: 'path-outside' }, text);
    }
    assert.equal(await fs.readFile(path.join(outside, 'secret'), 'utf8'), 'secret');
  });

  it('refuses symbolic links, as a file and on the way to one', async () => {
    await fs.symlink(path.join(outside, 'secret'), path.join(root, 'd/link'));
    await fs.symlink(outside, path.join(root, 'up'));
    const disk = new NodeDisk(root);
    for (const mode of ['read', 'create', 'update'] as const) {
      await assert.rejects(disk.open('d/link', mode), { rule: 'symlink' });
      await assert.rejects(disk.open('up/secret', mode), { rule: 'symlink' });
    }
    await assert.rejects(disk.list('up'), { rule: 'symlink' });
    await assert.rejects(disk.rename('up/secret', 'd/x'), { rule: 'symlink' });
    assert.equal(await fs.readFile(path.join(outside, 'secret'), 'utf8'), 'secret');
  });

  it('takes a root that is reached through a link', async () => {
    await fs.symlink(root, path.join(outside, 'alias'));
    const file = await new NodeDisk(path.join(outside, 'alias')).open('d/f', 'create');
    await file.write(0, Buffer.from('x'));
    await file.close();
    assert.equal(await fs.readFile(path.join(root, 'd/f'), 'utf8'), 'x');
  });

  it('closes a file only after its writes, and refuses later ones', async () => {
    const file = await new NodeDisk(root).open('d/f', 'create');
    const places = Array.from({ length: 64 }, (_, at) => at);
    let done = 0;
    const writes = places.map((at) => file.write(at, Uint8Array.of(at)).then(() => (done += 1)));
    await file.close();
    assert.equal(done, writes.length);
    assert.deepEqual([...(await fs.readFile(path.join(root, 'd/f')))], places);
    await assert.rejects(file.write(0, Uint8Array.of(1)), { code: 'EBADF' });
  });

  it('reports a write that the system refuses', async () => {
    await fs.writeFile(path.join(root, 'd/f'), 'x');
    const file = await new NodeDisk(root).open('d/f', 'read');
    await assert.rejects(file.write(0, Uint8Array.of(1)), { code: 'EBADF', syscall: 'write' });
    await file.close();
  });

  it('refuses what is no regular file, without waiting for it', async () => {
    assert.equal(spawnSync('mkfifo', [path.join(root, 'd/pipe')]).status, 0);
    await assert.rejects(new NodeDisk(root).open('d/pipe', 'read'), { rule: 'not-a-file' });
    await assert.rejects(new NodeDisk(root).open('d', 'read'), { rule: 'not-a-file' });
  });
});
