import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt, runCli } from '../helpers/cli.ts';
import { unpackSurvivor } from '../helpers/plan-command.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const SECRET = 'made-up-secret';

describe('passwords and tokens on the command line', () => {
  let work: string;
  const run = (...words: string[]) => runCli([...words, '--log-file', 'run.log'], { cwd: work });
  const filesWithSecret = (): string[] =>
    fs
      .readdirSync(work, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && fs.readFileSync(path.join(entry.parentPath, entry.name)).includes(SECRET))
      .map((entry) => entry.name);
  before(ensureBuilt);
  beforeEach(() => {
    work = fs.realpathSync(temporaryDirectory('raft-inspector-secrets-'));
    unpackSurvivor(work);
    assert.equal(run('recover', 'plan', 'n1').code, 0);
  });
  afterEach(() => fs.rmSync(work, { recursive: true }));

  it('every command refuses an address with a password, and neither prints nor keeps it', () => {
    for (const address of [`http://root:${SECRET}@127.0.0.1:1`, `root:${SECRET}@127.0.0.1:1`])
      for (const words of [
        ['recover', 'plan', 'n1', '--endpoint'],
        ['recover', 'plan', 'n1', '--self-address'],
        ['recover', 'bootstrap', 'n1', '--endpoint'],
        ['recover', 'apply', '--endpoint'],
        ['recover', 'verify', '--endpoint'],
        ['runbook', 'render', '-o', 'steps.sh', '--endpoint'],
        ['snapshot', 'restore', 'n1/member/snap/db', '--into', 'new', '--name', 'n1', '--address'],
        ['member', 'list', '--endpoint'],
        ['member', 'add', 'n4', '--endpoint', '127.0.0.1:1'],
      ]) {
        const ran = run(...words, address);
        assert.equal(ran.code, 2, `${words.join(' ')}: ${ran.stderr}`);
        assert.ok(!`${ran.stdout}${ran.stderr}`.includes(SECRET), ran.stderr);
      }
    assert.equal(run('recover', 'report', '-o', 'report.html').code, 0);
    assert.deepEqual(filesWithSecret(), []);
  });

  it('the log hides a value that is written, and the transcript a token in a check', () => {
    run('kv', 'put', 'key', SECRET, '--lab', 'missing');
    run('recover', 'verify', '--endpoint', 'not an endpoint', '--check', `VAULT_TOKEN=${SECRET} true`);
    assert.match(fs.readFileSync(path.join(work, 'run.log'), 'utf8'), /"key","<hidden>"[^]*VAULT_TOKEN=<hidden> true/);
    assert.deepEqual(filesWithSecret(), []);
  });

  it('a report hides a password that an earlier version wrote to the transcript', () => {
    const caseDir = fs.readdirSync(work).find((name) => name.startsWith('case-')) ?? '';
    const command = `raft-inspector recover verify --endpoint http://root:${SECRET}@127.0.0.1:1`;
    const line = { at: new Date().toISOString(), command, exit: 2, durationMs: 1, by: 'ops' };
    fs.appendFileSync(path.join(work, caseDir, 'transcript.ndjson'), `${JSON.stringify(line)}\n`);
    for (const name of ['report.html', 'report.md', 'report.json'])
      assert.equal(run('recover', 'report', '-o', name).code, 0);
    assert.deepEqual(filesWithSecret(), ['transcript.ndjson']);
  });
});
