import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { Parser } from '@oclif/core';
import { parseTime, resolveDistance } from '../../src/cli/flags/time.ts';
import { formatNext } from '../../src/cli/frame/failure.ts';
import { noteGivenFlags } from '../../src/cli/frame/given-flags.ts';
import { command, suggestGivenFlags } from '../../src/engine/model/command.ts';
import { ROOT, runCli, runJson } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const COMMANDS = Object.values(JSON.parse(fs.readFileSync(path.join(ROOT, 'oclif.manifest.json'), 'utf8')).commands);

describe('--before', () => {
  afterEach(() => suggestGivenFlags(null));

  it('takes a distance', () => {
    const resolve = (text) => resolveDistance(text, Date.parse('2026-03-14T12:00:00.700Z'));
    for (const text of ['90min ago', '1h30min ago', '90 minutes ago', '1.5 hours ago', '5400s ago'])
      assert.equal(resolve(text), '2026-03-14T10:30:00Z', text);
    assert.equal(resolve('2026-03-14T09:30+01:00'), '2026-03-14T09:30+01:00');
    for (const text of ['90m ago', '-1h ago', 'long ago', '90 ago', '99y ago'])
      assert.throws(() => resolve(text), { code: 'USAGE' }, text);
    assert.throws(() => parseTime('1h'), { hint: /^Write '1h ago', which is 20.*Z$/ });
  });

  it('is absolute in every command that has it, and in what that prints', async function () {
    this.timeout(60_000);
    const ids = COMMANDS.filter(({ flags }) => 'before' in flags).map(({ id }) => id);
    assert.ok(ids.length >= 6);
    for (const id of ids) {
      const { before, repo } = (await import(`../../src/commands/${id.replace(':', '/')}.ts`)).default.flags;
      const parsed = await Parser.parse(['--repo', 'r', '--before', '90min ago'], { flags: { before, repo } });
      assert.ok(Math.abs(Date.now() - 90 * 60_000 - parseTime(parsed.flags.before)) < 30_000, id);
      noteGivenFlags(id.replace(':', ' '), parsed, COMMANDS);
      assert.ok(formatNext([command('kv restore')])[0].endsWith(`--before ${parsed.flags.before}`), id);
    }
  });

  it('is left out of an undo, like the repository, and a script that unseals is repeated', () => {
    const given = { repo: 'r', before: '2026-03-14T09:30Z', host: 'a', 'unseal-command': './unseal.sh' };
    const raw = Object.entries(given).map(([flag, input]) => ({ type: 'flag', flag, input }));
    noteGivenFlags('kv restore', { argv: [], raw }, COMMANDS);
    assert.deepEqual(formatNext([command('kv restore', [], { undo: 'j' })]), [
      'raft-inspector kv restore --undo j --host a --unseal-command ./unseal.sh',
    ]);
  });
});

describe('an operator who looks for a lost secret', () => {
  let cwd;
  before(() => {
    cwd = temporaryDirectory('raft-inspector-lost-');
    execFileSync('tar', ['-xzf', path.join(ROOT, 'fixtures/vault/short-log-1214.tar.gz')], { cwd });
  });
  after(() => fs.rmSync(cwd, { recursive: true }));

  it('is led to kv restore and to a shell', () => {
    for (const verb of ['history', 'keys'])
      assert.deepEqual(runJson(['inspect', verb, 'old.snap', '--prefix', 'secret/db'], { cwd }).envelope.next, [
        'raft-inspector kv restore --prefix secret/db --source old.snap --unseal-command <command> --host <hosts>',
        'raft-inspector snapshot rehearse old.snap --unseal-command <command> --shell',
      ]);
  });

  it('is told that the old cluster is stopped only to replace it', () => {
    const words = ['snapshot', 'restore', 'old.snap', '--into', 'copy', '--id', 'copy', '--address', '127.0.0.1:8201'];
    const screen = runCli(words, { cwd }).stdout.replaceAll(/\s+/g, ' ');
    assert.match(screen, /leave the cluster running.*kv restore.*Only if it is to replace the old.*stop and disable/);
  });
});
