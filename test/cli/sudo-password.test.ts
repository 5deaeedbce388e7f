import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { PasswordFile } from '../../src/cli/sudo/password-file.ts';
import { command, formatCommand, suggestSudoPasswordFile } from '../../src/engine/model/command.ts';
import {
  setSudoPasswordSource,
  type OpenSudo,
  type SudoOutcome,
  sudoPasswords,
} from '../../src/engine/sites/sudo-password.ts';
import { saveProfile } from '../../src/engine/workflows/profiles/save-profile.ts';
import { ensureBuilt, runCli, runProcess } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('the password for sudo', () => {
  let directory: string;
  before(() => {
    ensureBuilt();
    directory = temporaryDirectory('raft-inspector-sudo-');
  });
  after(() => fs.rmSync(directory, { recursive: true }));
  afterEach(() => {
    suggestSudoPasswordFile(null);
    setSudoPasswordSource(null);
  });

  function fileWith(content: string | Buffer, mode = 0o600): string {
    const file = path.join(directory, 'password');
    fs.writeFileSync(file, content);
    fs.chmodSync(file, mode);
    return file;
  }

  it('is the text of its file, without a byte order mark and the end of the line', () => {
    for (const content of [' a "ü" ', ' a "ü" \n', '\ufeff a "ü" \r\n\r\n'])
      assert.equal(new PasswordFile(fileWith(content), 'the flag').read().text, ' a "ü" ');
  });

  it('is refused if sudo would read only a part of it, and is not quoted then', () => {
    const cases = [
      ['\n', /is empty/],
      ['#!/bin/sh\necho hunter2\n', /more than one line/],
      ['hunter2\rx', /more than one line/],
      ['hunter2\0x', /is not UTF-8 text$/m],
      ['hunter2'.repeat(40), /longer than 255 bytes/],
      [Buffer.from('hunter2ü', 'latin1'), /is not UTF-8 text$/m],
      [Buffer.from('\ufeffhunter2', 'utf16le'), /is not UTF-8 text$/m],
    ] as const;
    for (const [content, message] of cases) {
      const { code, stderr } = runCli(['version', '--sudo-password-file', fileWith(content)]);
      assert.equal(code, stderr.includes('UTF-8') ? 2 : 3, stderr);
      assert.match(stderr, message);
      assert.doesNotMatch(stderr, /hunter2/);
    }
  });

  it('gets a warning if others can read its file', () => {
    const { code, stderr } = runCli(['version', '--sudo-password-file', fileWith('hunter2', 0o644)]);
    assert.equal(code, 0);
    assert.match(stderr, /^WARNING {2}Other users can read the password for sudo. Run: chmod 600 /);
  });

  it('is not repeated if it is typed on the command line', () => {
    const log = path.join(directory, 'log');
    const slips = [
      ['--sudo-password-file', 'hunter2'],
      ['--sudo-password-file=/hunter2.txt'],
      ['--sudo-password-file', 'hunter2:x'],
      ['--become-password-file', 'hunter2'],
      ['--sudo-password', 'hunter2'],
      ['--become-pass=hunter2'],
      ['--ask-sudo-password=hunter2'],
    ];
    for (const words of [['version'], ['inspect', 'member', directory]])
      for (const slip of slips) {
        const { code, stdout, stderr } = runCli([...words, ...slip, '--log-file', log, '--verbose', '--json']);
        assert.notEqual(code, 0);
        assert.doesNotMatch(stdout + stderr + fs.readFileSync(log, 'utf8'), /hunter2/);
      }
  });

  it("answers Ansible's flags with its own", () => {
    assert.match(runCli(['version', '--ask-become-pass']).stderr, /version --ask-sudo-password/);
    assert.match(runCli(['version', '-K']).stderr, /version --ask-sudo-password/);
  });

  it('is not asked for without a terminal', () => {
    const { code, stderr } = runProcess(['version', '--ask-sudo-password'], { input: 'hunter2\n' });
    assert.equal(code, 2);
    assert.match(stderr, /--sudo-password-file/);
  });

  it('is saved in a profile as the path of its file', () => {
    const file = fileWith('hunter2');
    const saved = saveProfile('prod', { host: ['a'], 'sudo-password-file': file }, { XDG_CONFIG_HOME: directory });
    assert.match(fs.readFileSync(saved, 'utf8'), /sudo-password-file: .*password'?\n$/);
  });

  it('has its file named by the suggested commands that may reach hosts', () => {
    suggestSudoPasswordFile({ path: '/pw', profile: 'prod' });
    const reaching = [
      command('doctor', [], { host: 'a,b' }),
      command('inspect member', ['one=ops@a:/var/lib/etcd']),
      command('recover undo', [], { case: 'case-1' }),
      command('upgrade run', ['plan.yaml']),
    ];
    const others = [
      command('doctor', [], { profile: 'prod' }),
      command('doctor', [], { repo: 's3://backups/etcd', endpoint: 'a:2379,b:2379' }),
      command('doctor host', ['/var/lib/etcd']),
    ];
    for (const each of reaching) assert.match(formatCommand(each), / --sudo-password-file \/pw$/);
    for (const each of others) assert.doesNotMatch(formatCommand(each), /sudo/);
  });

  describe('on hosts that are stand-ins', () => {
    /** Opens a shell on each host at once, and returns the hosts that were given the password. */
    async function tryOn(names: string, accepting: string): Promise<string> {
      let tried = '';
      const open = async (name: string, take: Parameters<OpenSudo>[0]): Promise<SudoOutcome> => {
        if ((await take()) === null) return { kind: 'refused', words: '' };
        tried += name;
        await new Promise(setImmediate);
        return accepting.includes(name)
          ? { kind: 'opened', shell: null!, wasAsked: true }
          : { kind: 'refused', words: '' };
      };
      await Promise.allSettled(
        names.split('').map((name) => sudoPasswords().use({ name, destination: name }, (take) => open(name, take))),
      );
      return tried;
    }
    beforeEach(() => setSudoPasswordSource({ read: async () => ({ text: 'x', edition: '', remedy: '' }) }));

    it('goes, after a refusal, only to the hosts that have accepted it', async () => {
      assert.equal(await tryOn('abbcd', 'ac'), 'ab');
      assert.equal(await tryOn('abcd', 'ac'), 'a');
    });

    it('goes to no host once it has been changed on one', async () => {
      assert.equal(await tryOn('abc', 'abc'), 'abc');
      assert.equal(await tryOn('a', ''), 'a');
      assert.equal(await tryOn('abc', ''), '');
    });

    it('goes to one sudo only if it has been changed, however many ask at once', async () => {
      assert.equal((await tryOn('aabbc', 'abc')).length, 5);
      assert.equal(await tryOn('aaabbc', ''), 'a');
    });

    it('does not wait for a host that has accepted it and is now silent', async () => {
      await tryOn('ab', 'ab');
      void sudoPasswords().use({ name: 'a', destination: 'a' }, () => new Promise(() => undefined));
      assert.equal(await tryOn('bb', 'b'), 'bb');
    });
  });
});
