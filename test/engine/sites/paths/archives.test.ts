import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { UnreadableError } from '../../../../src/engine/errors.ts';
import { unpackArchive } from '../../../../src/engine/sites/paths/archive.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { zipOf } from '../../../helpers/zip.ts';
import { mock } from 'node:test';
import { dataDirectoryRoom } from '../../../../src/engine/sites/paths/unpack-room.ts';

const LONG_NAME = `${'long-'.repeat(30)}name`;
const MODIFIED = new Date('2026-01-02T03:04:06Z');

describe('unpacking the archive of a data directory', () => {
  let work = '';
  const at = (...parts: string[]): string => path.join(work, ...parts);
  const tar = (...args: string[]): string => {
    execFileSync('tar', ['-cf', 'packed', ...args], { cwd: work, stdio: 'pipe' });
    return at('packed');
  };
  const write = (bytes: Buffer): string => {
    fs.writeFileSync(at('written'), bytes);
    return at('written');
  };
  const refuses = (file: string, problem: RegExp): Promise<void> =>
    assert.rejects(unpackArchive(file), (error) => error instanceof UnreadableError && problem.test(error.problem));

  beforeEach(() => {
    work = temporaryDirectory('raft-inspector-archives-');
    fs.mkdirSync(at('n1/empty'), { recursive: true });
    // 40 regions need two more blocks of GNU's sparse map.
    const fd = fs.openSync(at('n1/sparse'), 'w');
    for (let region = 1; region <= 40; region++) fs.writeSync(fd, `region ${region}`, region * 65_536);
    fs.ftruncateSync(fd, 8 << 20);
    fs.closeSync(fd);
    fs.utimesSync(at('n1/sparse'), MODIFIED, MODIFIED);
    fs.writeFileSync(at('n1', LONG_NAME), 'content');
    fs.linkSync(at('n1', LONG_NAME), at('n1/hard'));
    fs.symlinkSync(LONG_NAME, at('n1/soft'));
  });
  afterEach(() => fs.rmSync(work, { recursive: true, force: true }));

  for (const options of [
    '--format=gnu',
    '--format=gnu -Sz',
    '--format=gnu -S --listed-incremental=state',
    '--format=pax --sparse-version=0.0',
    '--format=pax --sparse-version=0.1',
    '--format=pax --sparse-version=1.0 -z',
  ])
    it(`restores files, holes, links and times from tar ${options}`, async () => {
      using room = await unpackArchive(tar(...options.split(' '), 'n1'));
      const copy = path.join(room.directory, 'n1');
      execFileSync('diff', ['-r', '--no-dereference', at('n1'), copy]);
      const { mtime, blocks } = fs.statSync(path.join(copy, 'sparse'));
      assert.deepEqual(mtime, MODIFIED);
      assert.ok(blocks * 512 < 4 << 20, `${blocks} blocks are allocated`);
    });

  it('accepts padding after the gzip stream, and keeps the later of two entries with one name', async () => {
    tar('n1/hard', 'n1/hard');
    fs.writeFileSync(at('n1/hard'), 'later');
    execFileSync('tar', ['-rf', 'packed', 'n1/hard'], { cwd: work });
    const padded = Buffer.concat([zlib.gzipSync(fs.readFileSync(at('packed'))), Buffer.alloc(10_240)]);
    using room = await unpackArchive(write(padded));
    assert.equal(fs.readFileSync(path.join(room.directory, 'n1/hard'), 'utf8'), 'later');
  });

  it('accepts a large file of zeros, which would be a bomb in a snapshot', async () => {
    using room = await unpackArchive(write(zipOf([{ name: 'ballast', body: Buffer.alloc(300 << 20) }])));
    assert.equal(fs.statSync(path.join(room.directory, 'ballast')).size, 300 << 20);
  });

  it('refuses one that expands without end, long before its end', async () => {
    for (const [fill, limitBytes] of [
      [1, 256 << 20],
      [0, 2 * 1024 ** 3],
    ] as const) {
      const source = { name: 'n1.tgz', size: 40e6, mtimeMs: 0 } as any;
      using room = dataDirectoryRoom(source);
      const sink = room.open({ name: 'db', kind: 'file', size: 40e9, modifiedMs: null });
      const chunk = Buffer.alloc(1 << 20, fill);
      const writes = mock.method(fs, 'writeSync', () => chunk.length);
      let bytes = 0;
      try {
        assert.throws(() => {
          for (; bytes < 40e9; sink.write(chunk)) room.checkSize!((bytes += chunk.length), bytes / 1000);
        }, /decompression bomb/);
      } finally {
        writes.mock.restore();
      }
      assert.ok(bytes > limitBytes && bytes <= limitBytes + 2 * chunk.length, `${bytes} bytes`);
    }
  });

  it("leaves out the Finder's folder, and reads backslashes from Windows as separators", async () => {
    const body = Buffer.from('x');
    using room = await unpackArchive(write(zipOf(['n1\\db', '__MACOSX/n1/._db'].map((name) => ({ name, body })))));
    assert.deepEqual(room.files, ['n1/db']);
  });

  it('refuses a zip whose paths or links lead outside', async () => {
    for (const name of ['../x', '/x', 'a/../../x', '..\\x', 'C:\\x'])
      await refuses(write(zipOf([{ name, body: Buffer.from('x') }])), /a path that leads outside/);
    for (const target of ['..', '/tmp'])
      await refuses(
        write(zipOf([{ name: 'a', body: Buffer.from(target), mode: 0o120777 }])),
        /link that leads outside/,
      );
  });

  it('refuses a hard link that leads outside', async () => {
    await refuses(tar('-P', '--transform=s,^,../,RS', `n1/${LONG_NAME}`, 'n1/hard'), /link that leads outside/);
  });

  it('refuses files that declare more than 4 TiB', async () => {
    fs.truncateSync(at('n1/sparse'), 5 * 1024 ** 4);
    await refuses(tar('-S', 'n1/sparse'), /^declares \d+ bytes/);
  });

  it('refuses a sparse map that reaches past the end of its file', async () => {
    const text = fs.readFileSync(tar('--format=pax', '--sparse-version=1.0', 'n1/sparse'), 'latin1');
    await refuses(write(Buffer.from(text.replace('realsize=8', 'realsize=1'), 'latin1')), /sparse map/);
  });

  it('reports a tar that ends in the padding of a file, or after the long name of the next one', async () => {
    fs.writeFileSync(at('n1/first'), 'content');
    const whole = fs.readFileSync(tar('--format=gnu', 'n1/first', `n1/${LONG_NAME}`));
    // The blocks are the header of the first file, its content, the header of the long name, and the name.
    for (const bytes of [512 + 'content'.length, 2 * 512 - 1, 4 * 512])
      await refuses(write(whole.subarray(0, bytes)), /cut short/);
  });

  it('reports a truncated archive of every format', async () => {
    const zip = zipOf([{ name: 'db', body: Buffer.from('content') }]);
    for (const whole of [zip, fs.readFileSync(tar('-S', 'n1/sparse')), fs.readFileSync(tar('-z', 'n1'))])
      await refuses(write(whole.subarray(0, whole.length >> 1)), /cut short/);
  });
});
