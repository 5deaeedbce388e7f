import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { RestoreReport } from '../../src/engine/operations/restore/restore.ts';
import { unpackCase } from '../helpers/corpus.ts';
import { ensureBuilt, type Ran, runCli } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('snapshot restore, as typed', function () {
  this.timeout(120_000);
  before(ensureBuilt);
  let root: string;
  before(() => {
    root = temporaryDirectory('raft-inspector-restore-');
    fs.copyFileSync(path.join(unpackCase('etcd/snapshot-files-34'), 'good.snap.db'), path.join(root, 'good.db'));
    fs.copyFileSync(path.join(unpackCase('etcd/snapshot-files-34'), 'flipped.snap.db'), path.join(root, 'flipped.db'));
  });
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  const run = (...words: string[]): Ran => runCli(['snapshot', 'restore', ...words], { cwd: root });

  it('previews, acts with --execute, and never overwrites', () => {
    const words = ['good.db', '--into', 'new', '--name', 'n1', '--address', 'http://127.0.0.1:2380'];
    const preview = run(...words);
    assert.equal(preview.code, 0, preview.stderr);
    assert.match(preview.stdout, /^PREVIEW {2}.*new, nothing created {2,}etcd-db {2}last entry 1215/);
    assert.match(preview.stdout, /\n {2}member {6}n1 \(a new id\), alone, in a new cluster/);
    assert.equal(
      preview.stderr,
      'Next: raft-inspector snapshot restore good.db --into new --name n1 --address http://127.0.0.1:2380 --execute\n',
    );
    assert.ok(!fs.existsSync(path.join(root, 'new')));
    const done = run(...words, '--execute', '--json');
    const { data, next } = JSON.parse(done.stdout) as { data: RestoreReport; next: string[] };
    assert.deepEqual(
      [data.state, data.member.name, next],
      [
        'restored',
        'n1',
        [
          'raft-inspector inspect member new',
          'raft-inspector member add n2 http://127.0.0.1:23231 --endpoint http://127.0.0.1:2379',
        ],
      ],
    );
    const again = run(...words, '--execute');
    assert.equal(again.code, 4);
    assert.match(again.stderr, /^REFUSED {2}not-empty: .* exists already and holds member/);
  });

  it('fills an empty directory, and prints one line that any shell starts etcd with', () => {
    fs.mkdirSync(path.join(root, 'here it is'));
    const words = ['good.db', '--into', 'here it is', '--name', "db 1;$(touch ran)'"];
    assert.match(
      run(...words).stdout,
      /cannot reach it at http:\/\/localhost:2380:\s+name its own address with --address/,
    );
    const done = run(...words, '--address', 'http://127.0.0.1:12380', '--execute');
    assert.equal(done.code, 0, done.stderr);
    assert.deepEqual(fs.readdirSync(path.join(root, 'here it is')), ['member']);
    const start = done.stdout.split('\n').find((line) => line.startsWith('etcd ')) ?? '';
    const typed = spawnSync('sh', ['-c', `etcd() { printf '%s\\n' "$@"; }\n${start}`], { cwd: root, encoding: 'utf8' });
    assert.deepEqual(typed.stdout.trim().split('\n'), [
      ...['--name', "db 1;$(touch ran)'", '--initial-advertise-peer-urls', 'http://127.0.0.1:12380'],
      ...['--listen-peer-urls', 'http://127.0.0.1:12380', '--data-dir', fs.realpathSync(path.join(root, 'here it is'))],
    ]);
    assert.ok(!fs.existsSync(path.join(root, 'ran')));
  });

  it('a copy of a database has no checksum: the command that takes it all the same can be typed as printed', () => {
    fs.copyFileSync(path.join(unpackCase('etcd/healthy-34'), 'n1/member/snap/db'), path.join(root, 'db'));
    const refused = run('db', '--into', 'from-db', '--name', 'n1');
    assert.equal(refused.code, 4);
    const next = /^Next: raft-inspector snapshot restore (.*?)(?: {2,}exit.*)?$/m.exec(refused.stderr)?.[1] ?? '';
    assert.equal(next, 'db --into from-db --name n1 --override unverified-snapshot', refused.stderr);
    assert.equal(run(...next.split(' ')).code, 0);
  });

  it('refuses a damaged file with the reason, and leaves nothing', () => {
    const { code, stderr } = run('flipped.db', '--into', 'other', '--execute');
    assert.equal(code, 4);
    assert.match(stderr, /^REFUSED {2}bad-snapshot: .*\n {2}List its faults: raft-inspector snapshot verify/);
    assert.deepEqual(
      fs.readdirSync(root).filter((name) => name.includes('other')),
      [],
    );
    assert.equal(run('good.db', '--into', 'other', '--override', 'bad-snapshot').code, 2);
  });
});
