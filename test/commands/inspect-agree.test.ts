import assert from 'node:assert/strict';
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import type { FsckReport } from '../../src/engine/workflows/inspect/fsck.ts';
import { describeOpeningProcess } from '../../src/engine/workflows/inspect/open-in.ts';
import { runCli, runJson, ROOT } from '../helpers/cli.ts';
import { unpackMember } from '../helpers/corpus.ts';
import { copyOf, READ_CASES, readCase } from '../helpers/read-cases.ts';
import { onlyOnLinux } from '../helpers/linux-only.ts';

// Two commands that look at one disk must not leave the operator with two answers.
const VAULT = path.join(ROOT, 'fixtures/cases/snapshots/vault-after-install.tgz');

describe('inspect member and inspect fsck give one verdict', function () {
  this.timeout(60_000);
  const places = [
    ...READ_CASES.map(([name, member]) => readCase(name, member)),
    unpackMember('etcd/db-corrupt-34', 'n1'), // one meta page is bad: a warning only, and damage all the same
    unpackMember('etcd/torn-tail-34', 'n1'),
  ];
  for (const place of places) {
    it(place.split('/').slice(-2).join(' '), () => {
      const member = runJson(['inspect', 'member', place]);
      const fsck = runJson<FsckReport>(['inspect', 'fsck', place]);
      const errors = (run: typeof member): string[] =>
        run.envelope.findings.flatMap((finding) => (finding.severity === 'error' ? [finding.message] : [])).sort();
      assert.deepEqual(errors(fsck as typeof member), errors(member));
      assert.equal(fsck.code, member.code);
      const words = (['member', 'fsck'] as const).map((command) => runCli(['inspect', command, place]).stdout);
      assert.deepEqual(
        words.map((text) => text.startsWith('OK')),
        words.map(() => member.code === 0),
      );
    });
  }
});

describe('inspect member names the process that has the files open', function () {
  this.timeout(60_000);
  onlyOnLinux('flock and /proc/locks');
  let holder: ChildProcess | null = null;
  let member: string;
  beforeEach(() => void (member = copyOf(readCase('restored-member', 'cp-2'))));
  afterEach(async () => {
    if (holder && holder.exitCode === null && holder.signalCode === null) {
      const gone = once(holder, 'exit');
      holder.kill('SIGKILL');
      await gone;
    }
    fs.rmSync(path.dirname(member), { recursive: true, force: true });
  });

  it('by a lock on the db, as etcd takes it', async () => {
    holder = spawn(
      'flock',
      ['--no-fork', path.join(member, 'member/snap/db'), 'sh', '-c', 'echo held; exec sleep 50'],
      {
        stdio: ['ignore', 'pipe', 'inherit'],
      },
    );
    await once(holder.stdout as NodeJS.ReadableStream, 'data');
    const { stdout } = runCli(['inspect', 'member', member]);
    assert.match(stdout, new RegExp(`open in: sleep \\(pid ${holder.pid}\\)`));
  });

  it('by a lock on the database of Vault, while nobody holds its log', async () => {
    const vault = path.join(path.dirname(member), 'vault-after-install');
    execFileSync('tar', ['-xzf', VAULT, '-C', path.dirname(member)]);
    const words = [path.join(vault, 'vault.db'), 'sh', '-c', 'echo held; exec sleep 50'];
    holder = spawn('flock', ['--no-fork', ...words], { stdio: ['ignore', 'pipe', 'inherit'] });
    await once(holder.stdout as NodeJS.ReadableStream, 'data');
    const { stdout } = runCli(['inspect', 'member', vault]);
    assert.match(stdout, new RegExp(`open in: sleep \\(pid ${holder.pid}\\)`));
  });

  it('says so where the kernel does not name it', () => {
    assert.equal(describeOpeningProcess({ running: null }), null);
    assert.match(describeOpeningProcess({ running: { pid: null } }) ?? '', /a process/);
    assert.equal(describeOpeningProcess({ running: { pid: 7 } }, '/nowhere'), 'pid 7');
  });
});
