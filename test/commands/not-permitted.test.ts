import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { copyMember } from '../helpers/corpus.ts';
import { ensureBuilt, type Ran } from '../helpers/cli.ts';
import { skipSaying } from '../helpers/skip-without.ts';
import { IS_ROOT, runAsUser } from '../helpers/ordinary-user.ts';

/** The commands to type next, without the exit code that stands behind the last one. */
function nextOf({ stderr }: Ran): string[] {
  return stderr.split(/^Next: |^ {6}| {2,}|\n/m);
}

describe('a disk that this user may not read', function () {
  this.timeout(120_000);
  const lesser = copyMember('etcd/divergent-tail-34', 'n2');
  const better = copyMember('etcd/divergent-tail-34', 'n1');
  const value = (place: string, name: string): string => {
    const directory = path.join(place, 'member', name);
    return path.join(directory, fs.readdirSync(directory).sort()[0] as string);
  };
  const closed: [string, string][] = [
    ['its directory', better],
    ['the member directory', path.join(better, 'member')],
    ['the log', value(better, 'wal')],
    ['a snapshot', value(better, 'snap')],
    ['the database', path.join(better, 'member/snap/db')],
  ];

  before(function () {
    ensureBuilt();
    for (const place of [lesser, better]) {
      fs.chmodSync(path.dirname(place), 0o755);
      spawnSync('chmod', ['-R', 'a+rX', place]);
    }
    if (runAsUser(['version']).code !== 0) skipSaying(this, 'no other user can run the tool here');
  });
  after(() => {
    for (const place of [lesser, better]) fs.rmSync(path.dirname(place), { recursive: true, force: true });
  });

  for (const [name, file] of closed)
    it(`because of ${name}: told as that, with its owner and the command, and never passed over`, () => {
      const { mode } = fs.statSync(file);
      // Its owner is kept out by 0; root's files by the missing rights of others.
      fs.chmodSync(file, IS_ROOT ? 0o700 : 0);
      try {
        const picked = runAsUser(['recover', 'pick', lesser, better]);
        assert.equal(picked.code, 3);
        assert.equal(picked.stdout, '');
        assert.match(picked.stderr, /permission denied, it belongs to \S+ \(mode 0[70]00\)/);
        assert.ok(nextOf(picked).includes(`sudo raft-inspector recover pick ${lesser} ${better}`), picked.stderr);
        const shown = runAsUser(['inspect', 'member', better]);
        assert.equal(shown.code, 3);
        assert.match(shown.stdout, /permission\s+denied/);
        assert.ok(nextOf(shown).includes(`sudo raft-inspector inspect member ${better}`), shown.stderr);
        assert.doesNotMatch(shown.stdout, /damage|not start|another member|from a copy/);
      } finally {
        fs.chmodSync(file, mode);
      }
    });

  it('is told alike for files that a person names: certificates, plans, configuration', () => {
    const file = path.join(path.dirname(better), 'closed');
    fs.writeFileSync(file, 'x', { mode: IS_ROOT ? 0o600 : 0 });
    for (const words of [
      ['member', 'list', '--endpoint', 'https://127.0.0.1:1', '--cacert', file],
      ['inspect', 'member', '--from', file],
      ['node', 'init', '--config', file],
      ['drill', 'report', file],
    ]) {
      const ran = runAsUser(words);
      assert.equal(ran.code, 3, ran.stderr);
      assert.ok(nextOf(ran).includes(`sudo raft-inspector ${words.join(' ')}`), ran.stderr);
    }
  });

  it('is none where only lost+found and what no reader needs are closed', () => {
    for (const name of ['lost+found', 'member/lost+found', 'backup']) {
      fs.mkdirSync(path.join(better, name));
      fs.chmodSync(path.join(better, name), IS_ROOT ? 0o700 : 0);
    }
    fs.symlinkSync(path.join(better, 'backup/x'), path.join(better, 'member/snap/latest'));
    assert.equal(runAsUser(['inspect', 'member', better]).code, 0);
    assert.match(runAsUser(['recover', 'pick', lesser, better]).stdout, /^SOURCE n1/m);
  });
});
