import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, runCli } from '../helpers/cli.ts';
import { unpackCase, unpackMember } from '../helpers/corpus.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

/** A stand-in for ssh, which runs its last argument on this machine, in the directory of the stand-in. */
const SSH = `#!/bin/sh
case "$*" in *denied*) echo 'ops@denied: Permission denied (publickey).' >&2; exit 255 ;; esac
for last; do :; done
cd "$(dirname "$0")" && exec sh -c "$last"
`;

describe('files that are named as host:path', () => {
  let [host, cwd] = ['', ''];
  before(() => {
    ensureBuilt();
    [host, cwd] = [temporaryDirectory('raft-inspector-host-'), temporaryDirectory('raft-inspector-laptop-')];
    fs.writeFileSync(path.join(host, 'ssh'), SSH, { mode: 0o755 });
    fs.mkdirSync(path.join(host, 'offsite'));
    for (const name of ['a.snap', '-b.snap'])
      fs.copyFileSync(
        path.join(unpackCase('etcd/snapshot-files-34'), 'good.snap.db'),
        path.join(host, 'offsite', name),
      );
    fs.symlinkSync(path.join(host, 'offsite/a.snap'), path.join(host, 'latest'));
    fs.cpSync(unpackMember('etcd/quorum-loss-3516', 'n1'), path.join(host, 'n1'), { recursive: true });
  });
  after(() => [host, cwd].forEach((directory) => fs.rmSync(directory, { recursive: true, force: true })));

  function cli(line: string, expected: number): string {
    const { code, stdout, stderr } = runCli(line.split(' '), { cwd, env: { RAFT_INSPECTOR_SSH: `${host}/ssh` } });
    assert.equal(code, expected, `${line}\n${stdout}${stderr}`);
    assert.doesNotMatch(stdout + stderr, /raft-inspector-(?:run-)?\w{6}\b(?!-)/, 'the temporary copy is not named');
    assert.deepEqual(fs.readdirSync(cwd), []);
    return stdout + stderr;
  }

  it('snapshots are listed, verified and compared under the names that were given', () => {
    assert.match(cli('snapshot list h:offsite/ --json', 0), /"path": "h:offsite\/-b.snap"/);
    assert.match(cli('snapshot verify h:~/latest', 0), /Next: raft-inspector snapshot inspect 'h:~\/latest'/);
    assert.match(cli('snapshot diff h:offsite/a.snap h:offsite/-b.snap', 0), /^SAME/);
    assert.match(cli('snapshot inspect h:missing', 3), /h:missing: no such file/);
  });

  it('a failed login is exit 6, and the verdict on the other snapshots does not come first', () => {
    for (const verb of ['list', 'verify', 'inspect'])
      assert.match(cli(`snapshot ${verb} h:latest denied:a`, 6), /^INCOMPLETE[^]*login to denied failed[^]*VERIFIED/);
    for (const command of ['inspect fsck', 'inspect log', 'recover compare h:n1', 'recover plan'])
      assert.match(cli(`${command} denied:a`, 6), /^ERROR +the login to denied failed/);
  });

  it('a report is written on the host, never over a file, and can be read from there', () => {
    cli('recover collect h:n1 -o h:evidence/n1.json', 0);
    assert.deepEqual(fs.readdirSync(path.join(host, 'evidence')), ['n1.json']);
    assert.match(cli('recover collect h:n1 -o h:evidence/n1.json', 2), /h:evidence\/n1.json exists already/);
    assert.match(cli('inspect evidence h:evidence/n1.json', 0), /n1 +collected/);
  });

  it('an archive, an empty directory and a separate WAL are read as on this machine', () => {
    execFileSync('tar', ['-czSf', 'n1.tgz', 'n1'], { cwd: host });
    const whole = cli('inspect member h:n1.tgz', 0);
    fs.mkdirSync(path.join(host, 'empty'));
    assert.match(cli('inspect member h:empty', 3), /h:empty holds no Raft data/);
    fs.renameSync(path.join(host, 'n1/member/wal'), path.join(host, 'wal'));
    assert.equal(cli('inspect member h:n1 --wal-dir wal', 0).split('\n')[2], whole.split('\n')[2]);
    assert.match(cli(`inspect member ${host}/n1 --wal-dir h:wal`, 2), /is on another host/);
  });
});
