import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { HostReport } from '../../src/engine/workflows/doctor/host/examine-host.ts';
import { BIN, type Envelope, ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { copyMember } from '../helpers/corpus.ts';
import { skipWithout } from '../helpers/skip-without.ts';

describe('doctor host', function () {
  this.timeout(60_000);
  let dataDir: string;
  before(() => {
    ensureBuilt();
    dataDir = fs.realpathSync(copyMember('etcd/healthy-34', 'n1'));
  });
  after(() => fs.rmSync(path.dirname(dataDir), { recursive: true, force: true }));

  it('shows what is wrong first, with the command that helps, and names it as a finding', () => {
    fs.chmodSync(path.join(dataDir, 'member/snap/db'), 0o400);
    const { stdout, stderr, code } = runCli(['doctor', 'host', dataDir, '--no-write']);
    assert.equal(code, 3);
    assert.match(stdout, /^UNHEALTHY {2}\d of \d+ checks failed/);
    assert.match(stdout.split('\n')[1] ?? '', /^ {2}FAIL /);
    assert.match(stdout, /FAIL {2}mode +member\/snap\/db: its owner may not read and write it\n +chmod -R u\+rwX /);
    assert.match(stderr, /chmod -R u\+rwX /);
    const { findings } = runJson<HostReport>(['doctor', 'host', dataDir, '--no-write']).envelope;
    assert.equal(findings.find(({ rule }) => rule === 'doctor-mode')?.severity, 'error');
    fs.chmodSync(path.join(dataDir, 'member/snap/db'), 0o600);
  });

  it('a disk that is full', function () {
    const room = path.join(path.dirname(dataDir), 'full');
    fs.mkdirSync(room);
    const script =
      'mount -t tmpfs -o size=64k,mode=700 full "$1" || exit 99; ' +
      'dd if=/dev/zero of="$1/filler" bs=1k 2>/dev/null; "$2" "$3" doctor host "$1" --json';
    const words = ['--mount', 'sh', '-c', script, 'sh', room, process.execPath, BIN];
    const { status, stdout } = spawnSync('unshare', words, { encoding: 'utf8' });
    if (status === 99 || status === null || stdout === '')
      return skipWithout(this, 'no file system can be mounted here');
    const { data } = JSON.parse(stdout) as Envelope<HostReport>;
    const detail = (name: string): string => data.checks.find((check) => check.name === name)?.detail ?? '';
    assert.equal(status, 3);
    assert.match(detail('disk-space'), /^0 B of 66 KB free/);
    assert.equal(detail('fsync'), 'not known: the disk is full');
    assert.match(detail('file-system'), /^tmpfs: the data is in memory/);
  });

  it('flags that make no sense are wrong usage', () => {
    assert.equal(runCli(['doctor', 'host', dataDir, '--key', 'x']).code, 2);
    assert.equal(runCli(['doctor', 'host', path.join(dataDir, 'gone')]).code, 3);
  });
});
