import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { toFailure } from '../../src/cli/frame/failure.ts';
import { nameFailedWrites } from '../../src/engine/system/failed-writes.ts';
import { saveStream } from '../../src/engine/operations/snapshot/save.ts';
import { writeOnHost } from '../../src/engine/sites/paths/remote-files.ts';
import { ensureBuilt, ROOT, runJson } from '../helpers/cli.ts';
import { unpackCase } from '../helpers/corpus.ts';
import { etcdMissing } from '../helpers/etcd-server.ts';
import { describeWithOwnMounts, Mounts } from '../helpers/mounts.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

/** A stand-in for ssh, which runs its last argument on this machine. */
const SSH = '#!/bin/sh\nfor last; do :; done\nexec sh -c "$last"\n';
const BOTH_FIGURES = /^no-space: .*\d.* free in .*, and .* needs .*\d/;

describeWithOwnMounts('a copy that does not fit', import.meta.filename, () => {
  const mounts = new Mounts();
  let [cwd, small] = ['', ''];
  before(ensureBuilt);
  beforeEach(() => {
    cwd = temporaryDirectory('raft-inspector-no-room-');
    small = path.join(cwd, 'small');
    process.env['RAFT_INSPECTOR_SSH'] = path.join(cwd, 'ssh');
    fs.writeFileSync(path.join(cwd, 'ssh'), SSH, { mode: 0o755 });
    fs.writeFileSync(path.join(cwd, 'large'), crypto.randomBytes(3e6));
  });
  afterEach(() => {
    const left = fs.existsSync(small) ? fs.readdirSync(small) : [];
    delete process.env['RAFT_INSPECTOR_SSH'];
    mounts.unmountAll();
    fs.rmSync(cwd, { recursive: true });
    assert.deepEqual(
      left.filter((name) => name !== 'lost+found'),
      [],
    );
  });

  function assertRefused(words: readonly string[], what: RegExp, env = {}): void {
    const { code, envelope } = runJson(words, { cwd, env });
    assert.equal(code, 4, JSON.stringify(envelope));
    assert.match(envelope.error?.message ?? '', BOTH_FIGURES);
    assert.match(envelope.error?.message ?? '', what);
  }

  it('is refused by the preview of a restore', () => {
    mounts.disk(small, '8k');
    const snapshot = path.join(unpackCase('etcd/snapshot-files-34'), 'good.snap.db');
    assertRefused(['snapshot', 'restore', snapshot, '--into', 'small/new'], /the restored member/);
  });

  it('leaves no lock behind where not even that fits', () => {
    mounts.disk(small, '8k');
    fs.writeFileSync(path.join(small, 'filler'), Buffer.alloc(8192));
    const snapshot = path.join(unpackCase('etcd/snapshot-files-34'), 'good.snap.db');
    const { code, envelope } = runJson(['snapshot', 'restore', snapshot, '--into', 'small/new', '--execute'], { cwd });
    fs.rmSync(path.join(small, 'filler'));
    assert.deepEqual([code, envelope.error?.message], [4, `no-space: the disk is full at ${small}`]);
  });

  it('is not downloaded from a repository', () => {
    mounts.disk(small, '8k');
    execFileSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/format-1-etcd.tar.gz')], { cwd });
    assertRefused(['inspect', 'keys', '--repo', 'pruned', '--scratch', 'small'], /the snapshot/);
  });

  it('is not replayed', function () {
    skipWithout(this, etcdMissing());
    mounts.disk(small, '20m');
    execFileSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/format-1-etcd.tar.gz')], { cwd });
    assertRefused(
      ['snapshot', 'restore', '--repo', 'lagging', '--into', 'new', '--scratch', 'small', '--execute'],
      /the replay/,
    );
  });

  it('is not fetched from a host to its end', () => {
    mounts.disk(small, '2m');
    assertRefused(['snapshot', 'verify', `host:${cwd}/large`], /the copy of host:/, { TMPDIR: small });
  });

  it('is not unpacked, and the temporary directory is named as the operator knows it', () => {
    mounts.disk(small, '2m');
    execFileSync('tar', ['czf', 'n1.tgz', 'large'], { cwd });
    const { code, envelope } = runJson(['inspect', 'member', 'n1.tgz'], { cwd, env: { TMPDIR: small } });
    assert.equal(code, 4, JSON.stringify(envelope));
    assert.match(JSON.stringify(envelope), /free in [^ ]*\/small, .*set TMPDIR/);
  });

  it('names its directory, however it was written and although it is gone', async () => {
    mounts.disk(small, '8k');
    const [file, bytes] = [path.join(small, 'gone/file'), Buffer.alloc(20_000)];
    const inFile = (write: (fd: number) => unknown) => async () => {
      const fd = fs.openSync(file, 'w');
      try {
        for (;;) write(fd);
      } finally {
        fs.closeSync(fd);
      }
    };
    nameFailedWrites();
    for (const write of [
      inFile((fd) => fs.writeSync(fd, bytes)),
      inFile((fd) => fs.writeFileSync(fd, bytes.toString())),
      async () => fs.writeFileSync(file, bytes.toString()),
      async () => fs.appendFileSync(file, bytes),
      async () => fs.copyFileSync(path.join(cwd, 'large'), file),
      () => fs.promises.writeFile(file, [bytes]),
      () => pipeline([bytes, bytes, bytes], fs.createWriteStream(file)),
    ]) {
      fs.mkdirSync(path.dirname(file));
      const error = await write().catch((thrown: unknown) => thrown);
      fs.rmSync(path.dirname(file), { recursive: true });
      const { exit, body } = toFailure(error, 'any');
      assert.deepEqual([exit, body.message], [4, `no-space: the disk is full at ${small}`], String(write));
    }
  });

  it('is not sent to a host', async () => {
    mounts.disk(small, '2m');
    const sent = writeOnHost({ host: 'host', path: `${small}/new` }, { file: path.join(cwd, 'large') });
    await assert.rejects(sent, { message: BOTH_FIGURES });
  });

  it('ends the download of a snapshot before the disk is full', async () => {
    mounts.disk(small, '2m');
    const saved = saveStream(path.join(small, 'new'), fs.createReadStream(path.join(cwd, 'large')), async () => {});
    await assert.rejects(saved, { message: BOTH_FIGURES });
  });
});
