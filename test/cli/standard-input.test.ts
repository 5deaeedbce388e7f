import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { BIN, ensureBuilt } from '../helpers/cli.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { isolationMissing, withoutNetwork } from '../helpers/without-network.ts';

const ROOT = path.resolve(BIN, '../..');
const LINES = 'the-second-repository\nthe-third-repository\n';

/** Parses an empty command line with every command, in one process, and prints their number. */
const PARSE_ALL = `
const { Config } = await import('@oclif/core');
const config = await Config.load({ root: process.cwd(), userPlugins: false, devPlugins: false });
for (const command of config.commands) {
  const Command = await command.load();
  await new Command([], config).parse(Command).catch((error) => {
    if (error instanceof TypeError) throw error;
  });
}
console.log(config.commands.length);`;

describe('standard input', () => {
  let cwd = '';
  before(function () {
    skipWithout(this, isolationMissing());
    ensureBuilt();
    cwd = temporaryDirectory('raft-inspector-stdin-');
    // Like the real ssh, these read whatever input they are given.
    for (const name of ['ssh', 'kubectl', 'docker'])
      fs.writeFileSync(
        path.join(cwd, name),
        '#!/bin/sh\ntimeout 0.2 cat >/dev/null\necho "ssh: connect to host port 22: Connection refused" >&2\nexit 255\n',
        { mode: 0o755 },
      );
  });
  after(() => cwd === '' || fs.rmSync(cwd, { recursive: true, force: true }));

  /** Runs Node as the body of a loop does, and returns the input that is left for the next turn. */
  function runInLoop(words: readonly string[], directory = cwd) {
    const script = '{ "$@" >&2; echo "exit $?" >&2; cat; } <"$LIST"';
    const LIST = path.join(cwd, 'list');
    fs.writeFileSync(LIST, LINES);
    const command = withoutNetwork('sh', ['-c', script, 'sh', process.execPath, ...words], { always: true });
    const env = { ...process.env, LIST, PATH: `${cwd}:${process.env['PATH']}`, RAFT_INSPECTOR_SSH: `${cwd}/ssh` };
    const { stdout: left, stderr: said } = spawnSync(...command, { cwd: directory, env, encoding: 'utf8' });
    return { left, said };
  }

  it('is not read for a missing argument of any command', () => {
    const { left, said } = runInLoop(['--input-type=module', '--eval', PARSE_ALL], ROOT);
    assert.match(said, /^[1-9]\d+\nexit 0\n$/);
    assert.equal(left, LINES);
  });

  for (const line of ['upgrade status --host a', 'doctor --statefulset a/b', 'doctor --container a'])
    it(`is left alone by the programs that ${line} starts`, () => {
      const { left, said } = runInLoop([BIN, ...line.split(' ')]);
      assert.match(said, /Connection refused|refuses connections/);
      assert.equal(left, LINES);
    });

  it('is left alone by a step of a runbook', () => {
    const steps = 'format: raft-inspector/runbook/v1\ntitle: read\nsteps:\n  - id: read\n    run: cat >taken\n';
    fs.writeFileSync(path.join(cwd, 'runbook.yaml'), steps);
    assert.equal(runInLoop([BIN, 'runbook', 'run', 'runbook.yaml', '--execute']).left, LINES);
    assert.equal(fs.readFileSync(path.join(cwd, 'taken'), 'utf8'), '');
  });
});
