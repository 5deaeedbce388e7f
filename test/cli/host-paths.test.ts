import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, ROOT, runCli } from '../helpers/cli.ts';
import { unpackCase } from '../helpers/corpus.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { parseHostPath } from '../../src/engine/sites/paths/host-path.ts';

const REMOTE = 'ops@etcd-1.invalid:/var/lib/etcd';

interface Declared {
  readonly name: string;
  readonly required?: boolean;
  readonly helpValue?: string;
  readonly options?: string[];
}
type Manifest = { commands: Record<string, { flags: Record<string, Declared>; args: Record<string, Declared> }> };

describe('a [user@]host:path where a local path is needed', () => {
  let cwd: string;
  before(() => ensureBuilt());
  beforeEach(() => {
    cwd = temporaryDirectory('raft-inspector-host-paths-');
  });
  afterEach(() => fs.rmSync(cwd, { recursive: true, force: true }));

  function assertRefused(words: readonly string[], env: Record<string, string> = {}): string {
    const { code, stderr } = runCli(words, { cwd, env });
    const text = stderr.replaceAll(/\s+/g, ' ');
    assert.equal(code, 2, `${words.join(' ')}: ${stderr}`);
    assert.match(text, /takes a (?:path|file) on this machine/, words.join(' '));
    assert.deepEqual(fs.readdirSync(cwd), [], words.join(' '));
    return text;
  }

  it('is told from a local name that has a colon', () => {
    for (const word of ['h:/a', 'u@h:a', 'h:', 'etcd-01:~/a', '10.0.0.11:12.snap', 'u@[fd00::1]:/a', 's3://b/a'])
      assert.notEqual(parseHostPath(word), null, word);
    for (const word of ['./a:b', '/a:b', 'a/b:c', 'backup-2026-12-26T05:51:25Z.snap', 'at-05:51/a', 'a b:c', '-'])
      assert.equal(parseHostPath(word), null, word);
  });

  it('is refused by every flag that names a file or a directory, and nothing is created', () => {
    const { commands } = JSON.parse(fs.readFileSync(path.join(ROOT, 'oclif.manifest.json'), 'utf8')) as Manifest;
    const tried = new Set(['sudo-password-file <file>']);
    for (const [id, { flags, args }] of Object.entries(commands))
      for (const { name, helpValue = '' } of Object.values(flags)) {
        if (!/file|dir|path/.test(helpValue) || helpValue.includes('host:') || tried.has(`${name} ${helpValue}`))
          continue;
        tried.add(`${name} ${helpValue}`);
        const needed = Object.values(flags).filter((flag) => flag.required === true && flag.name !== name);
        assertRefused([
          ...id.split(':'),
          ...Object.values(args).flatMap((arg) => (arg.required === true ? ['x'] : [])),
          ...needed.flatMap((flag) => [`--${flag.name}`, flag.options?.[0] ?? 'x']),
          `--${name}`,
          REMOTE,
        ]);
      }
    assert.ok(tried.size > 15, [...tried].join(', '));
  });

  it("is not repeated by the flag for sudo's password, because it may be the password", () => {
    const { code, stderr } = runCli(['doctor', '--sudo-password-file', REMOTE], { cwd });
    assert.equal(code, 3, stderr);
    assert.match(stderr.replaceAll(/\s+/g, ' '), /no file on this machine/);
    assert.doesNotMatch(stderr, /etcd-1/);
  });

  it('is refused by the arguments that are not read over ssh', () => {
    for (const command of ['recover show', 'recover diff x']) assertRefused([...command.split(' '), REMOTE]);
    for (const command of ['drill report', 'drill run', 'runbook run', 'upgrade status'])
      assertRefused([...command.split(' '), REMOTE]);
  });

  it('names the way that works, and does not repeat what may be a secret', () => {
    const into = assertRefused(['recover', 'show', '--case', REMOTE]);
    assert.match(into, /Log in to ops@etcd-1.invalid and run the command there, with \/var\/lib\/etcd as the path/);
    assert.match(assertRefused(['drill', 'init', 'failover', '-o', REMOTE]), /copy the result afterwards: scp/);
    assert.doesNotMatch(assertRefused(['member', 'list', '--token-file', 'root:hunter2']), /hunter2/);
  });

  it('leaves local names with a colon alone', () => {
    const snapshot = 'backup-2026-12-26T05:51:25Z.snap';
    fs.copyFileSync(path.join(unpackCase('etcd/snapshot-files-34'), 'good.snap.db'), path.join(cwd, snapshot));
    fs.mkdirSync(path.join(cwd, 'c:d'));
    for (const into of ['./a:b', 'c:d/new', 'restored-05:51:25']) {
      const { code, stderr } = runCli(['snapshot', 'restore', snapshot, '--into', into, '--execute'], { cwd });
      assert.equal(code, 0, stderr);
      assert.ok(fs.existsSync(path.join(cwd, into, 'member/snap/db')), into);
      assert.equal(runCli(['inspect', 'member', into], { cwd, env: { RAFT_INSPECTOR_SSH: 'false' } }).code, 0, into);
    }
  });

  it('does not take a URL for a host', () => {
    for (const words of ['snapshot verify s3://bucket/a.snap', 'snapshot save -o s3://bucket/a.snap']) {
      const { code, stderr } = runCli(words.split(' '), { cwd, env: { RAFT_INSPECTOR_SSH: 'false' } });
      assert.equal(code, 2, stderr);
      assert.match(stderr, /is a URL/);
    }
  });
});
