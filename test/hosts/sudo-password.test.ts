import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { Context } from 'mocha';
import { RUNBOOK_FORMAT } from '../../src/engine/workflows/runbook/runbook-file.ts';
import { ensureBuilt, ROOT } from '../helpers/cli.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { readEvents } from './backup-helpers.ts';
import { type Bed, LAPTOP, type Result, useBed, waitFor } from './bed/bed.ts';
import type { Disk } from './bed/disk.ts';
import { quote } from './bed/processes.ts';
import { FAILURES_DIRECTORY, requireSudoPassword } from './bed/system.ts';
import { listPids } from './releases.ts';
import {
  assertNoPassword,
  assertStoredNowhere,
  PASSWORD,
  PASSWORD_FILE,
  PROMPT,
  Terminal,
  typeWithPassword,
  watchProcesses,
  writePasswordFile,
} from './sudo-helpers.ts';

const SUDO_RS_CACHE = path.join(os.tmpdir(), 'raft-inspector-sudo-rs');
const SUDO_RS = path.join(SUDO_RS_CACHE, 'usr/lib/cargo/bin/sudo');
const HOSTS = '--host etcd-1,etcd-2,etcd-3';
const FILE = `--sudo-password-file ${quote(PASSWORD_FILE)}`;
const WRONG_FILE = '/home/sre/wrong';

const LOGGING = 'Defaults log_input, log_output, !compress_io, iolog_dir=/var/log/sudo-io, logfile=/var/log/sudo.log';
const TALKATIVE = 'Defaults lecture=always, insults, passprompt="Passwort für %p: ", passprompt_override';

function sudoRsMissing(): string | null {
  if (fs.existsSync(SUDO_RS)) return null;
  const script = path.join(ROOT, 'scripts/debian-unpack.sh');
  const { status, stderr } = spawnSync(script, ['trixie', SUDO_RS_CACHE, 'sudo-rs'], { encoding: 'utf8' });
  return status === 0 ? null : `Debian's sudo-rs cannot be fetched: ${stderr.slice(-300)}`;
}

/** Host 1 has a sudo that speaks German and logs everything, host 2 has sudo-rs, and host 3 asks for nothing. */
function customize(disk: Disk, n: number): void {
  if (n === LAPTOP) {
    writePasswordFile(disk);
    return disk.write(WRONG_FILE, 'not the password\n', { mode: 0o600, owner: 'sre' });
  }
  if (n !== 3) requireSudoPassword(disk, PASSWORD);
  if (n === 2) return disk.write('/usr/bin/sudo', fs.readFileSync(SUDO_RS), { mode: 0o4755 });
  disk.write('/etc/sudoers.d/logging', `${LOGGING}\n${TALKATIVE}\n`, { mode: 0o440 });
  disk.write('/home/ops/.bashrc', 'export LANG=C.UTF-8 LANGUAGE=de; printf Willkommen; printf "Passwort: " >&2\n');
}

describe('a password for sudo', function () {
  this.timeout(300_000);
  before(function (this: Context) {
    skipWithout(this, sudoRsMissing());
    ensureBuilt();
  });
  const theBed = useBed({ product: 'etcd', customize });
  let bed: Bed;
  let endWatching: () => void;
  before(() => {
    bed = theBed();
    endWatching = watchProcesses(bed);
  });
  beforeEach(async () => {
    await Promise.all([1, 2].map((n) => bed.root(n, `rm -f ${FAILURES_DIRECTORY}/* /etc/sudoers.d/zz`)));
  });

  async function type(line: string, env: Record<string, string> = {}): Promise<Result & { said: string }> {
    const result = await bed.laptop(line, { credentials: false, env });
    const said = `${result.stdout}${result.stderr}`;
    assertNoPassword(said);
    return { ...result, said };
  }

  async function probe(
    action: string,
    targets: string[],
    file = PASSWORD_FILE,
    script = 'true',
  ): Promise<Record<string, any>> {
    const env = { RAFT_INSPECTOR_SUDO_PASSWORD_FILE: file, SCRIPT: script };
    const { stdout, stderr } = await bed.script('test/hosts/ssh-probe.ts', [action, ...targets], { env });
    assert.notEqual(stdout, '', stderr);
    assertNoPassword(stdout + stderr);
    return JSON.parse(stdout);
  }

  const addToSudoers = (line: string) => bed.root(1, 'echo "$1" >/etc/sudoers.d/zz; chmod 440 /etc/sudoers.d/zz', line);

  async function countFailures(): Promise<number[]> {
    await waitFor('the end of each sudo', async () => {
      const left = await Promise.all([1, 2].map((n) => bed.tryRoot(n, 'pgrep -x sudo')));
      return left.every(({ code }) => code !== 0);
    });
    const lists = await Promise.all([1, 2].map((n) => bed.root(n, `faillock --dir ${FAILURES_DIRECTORY} --user ops`)));
    return lists.map((list) => list.match(/ V$/gm)?.length ?? 0);
  }

  async function assertTriedOnce(): Promise<void> {
    assert.match((await countFailures()).join(), /^(?:0,1|1,0)$/);
  }

  it('names the flag if there is no terminal, and counts no host as lost', async () => {
    const { code, said } = await type(`raft-inspector recover run ${HOSTS}`);
    assert.equal(code, 6, said);
    assert.match(said, /sudo on etcd-1 asks for a password.*--sudo-password-file/s);
  });

  it('makes one attempt without a password, which sudo-rs counts as a failure', async () => {
    await type(`raft-inspector doctor ${HOSTS}`);
    assert.deepEqual(await countFailures(), [0, 1]);
  });

  it('reaches no script and no input, whether sudo asks or not', async () => {
    const hosts = ['etcd-1', 'etcd-2', 'etcd-3'];
    const onAll = (outcome: unknown) => Object.fromEntries(hosts.map((host) => [host, outcome]));
    assert.deepEqual(await probe('echo', hosts), onAll(['in 0\n']));
    assert.deepEqual(await probe('upload', hosts), onAll(`${400 * 65_536}\n`));
    assert.deepEqual(await probe('upload', ['etcd-3'], ''), { 'etcd-3': `${400 * 65_536}\n` });
  });

  it('leaves no timestamp, and does not trust one that may expire', async () => {
    await addToSudoers('Defaults timestamp_type=global');
    assert.deepEqual(await probe('echo', ['etcd-1']), { 'etcd-1': ['in 0\n'] });
    assert.equal((await type('ssh etcd-1 sudo -n true')).code, 1);
    assert.equal((await bed.laptop('ssh etcd-1 sudo -S true', { input: `${PASSWORD}\n` })).code, 0);
    assert.deepEqual(await probe('echo', ['etcd-1']), { 'etcd-1': ['in 0\n'] });
    assert.deepEqual(await probe('echo', ['etcd-1'], ''), { 'etcd-1': ['in 0\n'] });
    assert.equal((await probe('echo', ['etcd-1'], WRONG_FILE))['etcd-1'].fault, 'sudo');
  });

  it('explains a sudo that a password does not help', async () => {
    const cases = [
      ['Defaults requiretty', PASSWORD_FILE, /requires a terminal$/],
      ['ops ALL=(ALL) NOEXEC: ALL', PASSWORD_FILE, /\(noexec\)$/],
      ['ops ALL=(ALL) !/bin/sh', PASSWORD_FILE, /was given the password, and refuses to run a shell \(.*not allowed/],
      ['Defaults passwd_tries=1', WRONG_FILE, /was given the password.*1 incorrect password attempt/],
      ['', '/home/sre/absent', /asks for a password, and none can be used: .*names no file/],
    ] as const;
    for (const [line, file, message] of cases) {
      await addToSudoers(line);
      const { 'etcd-1': outcome } = await probe('run', ['etcd-1'], file);
      assert.equal(outcome.fault, 'sudo', line);
      assert.match(outcome.message, message);
    }
  });

  for (const [action, host] of [
    ['echo', 'etcd-1'],
    ['impatient', 'etcd-2'],
  ] as const)
    it(`is tried once if it is wrong, by the calls of ${action} on ${host}`, async () => {
      const outcomes = await probe(action, [host], WRONG_FILE);
      assert.equal(outcomes[host].message, `sudo on ${host} does not accept the password`);
      await assertTriedOnce();
    });

  for (const n of [1, 2]) {
    const host = `etcd-${n}`;
    /** Puts the account back as it was. */
    const withAccount = async (work: () => Promise<void>): Promise<void> => {
      const shadow = fs.readFileSync(bed.path(n, '/etc/shadow'));
      await work().finally(() => fs.writeFileSync(bed.path(n, '/etc/shadow'), shadow));
    };

    it(`is tried once on ${host} after it has been changed there`, () =>
      withAccount(async () => {
        const outcomes = await probe('run-then-echo', [host], PASSWORD_FILE, 'echo ops:another | chpasswd -c SHA512');
        assert.deepEqual(outcomes[host], [`sudo on ${host} does not accept the password`]);
        await assertTriedOnce();
      }));

    it(`is reported as expired on ${host}, with a command that renews it`, () =>
      withAccount(async () => {
        await bed.root(
          n,
          'echo "password required pam_unix.so" | tee -a /etc/pam.d/sudo >/etc/pam.d/passwd; chage -d 0 ops',
        );
        const outcomes = await probe('run', ['etcd-1', 'etcd-2']);
        assert.match(outcomes[host].message, new RegExp(`^the password of the login user on ${host} has expired`));
        assert.equal(outcomes[`etcd-${3 - n}`].code, 0);
        assert.deepEqual(await countFailures(), [0, 0]);
        const { code, said } = await type(`raft-inspector recover run ${HOSTS} ${FILE}`);
        assert.equal(code, 6, said);
        assert.match(said, /has expired/);

        const terminal = new Terminal(bed, /"(.*)"/.exec(outcomes[host].hint)![1]);
        // Host 1 asks in German.
        await terminal.answer(/Current password: |aktuelle\w* Passwort.*: /i, `${PASSWORD}\r`);
        await terminal.answer(/New password: |neues Passwort.*: /i, 'a new Pass-w0rd\r');
        await terminal.answer(/Retype new password: |erneut.*: /, 'a new Pass-w0rd\r');
        await terminal.answer(/updated successfully|erfolgreich/, '');
        await type('(umask 077; echo "a new Pass-w0rd" >renewed)');
        assert.equal((await probe('run', [host], '/home/sre/renewed'))[host].code, 0);
      }));
  }

  it('is reported as expired if sshd already refuses the command for that', async () => {
    const files = ['/etc/shadow', '/etc/ssh/sshd_config'].map((file) => bed.path(3, file));
    const before = files.map((file) => fs.readFileSync(file));
    const reload = 'kill -HUP "$(pgrep -ox sshd)"';
    try {
      await bed.root(3, `sed -i 's/UsePAM no/UsePAM yes/' /etc/ssh/sshd_config; chage -d 0 ops; ${reload}`);
      await waitFor('the refusal', async () => /expired/.test((await type('ssh etcd-3 true')).said));
      assert.match((await probe('run', ['etcd-3']))['etcd-3'].message, /^the password .* on etcd-3 has expired/);
    } finally {
      for (const [at, file] of files.entries()) fs.writeFileSync(file, before[at]);
      await bed.root(3, reload);
    }
  });

  for (const job of [
    'recover run --execute --confirm 00000000',
    'upgrade run --to 3.5.99 --execute --hook-prepare "touch prepared"',
  ])
    it(`ends ${job.split(' --')[0]} before any change if it is wrong`, async () => {
      const pids = await listPids(bed);
      const { code, said } = await type(`raft-inspector ${job} ${HOSTS} --sudo-password-file wrong`);
      assert.equal(code, 6, said);
      assert.match(said, /does not accept the password|has refused it/);
      assert.doesNotMatch(said, /lost/i);
      await assertTriedOnce();
      assert.deepEqual(await listPids(bed), pids);
      assert.equal(fs.existsSync(bed.laptopPath('prepared')), false);
    });

  it('is asked for once on a terminal, also for paths on hosts', async () => {
    const listed = await typeWithPassword(bed, `raft-inspector member list ${HOSTS}`);
    assert.match(listed.stdout, /^HEALTHY {2}3 voters/m);
    const read = await typeWithPassword(bed, 'raft-inspector inspect member etcd-1:/var/lib/etcd etcd-2:/var/lib/etcd');
    assert.equal(read.code, 0, read.stdout);
    const asked = new Terminal(bed, `raft-inspector leader show ${HOSTS} --ask-sudo-password 2>&1 | cat`);
    await asked.answer(PROMPT, `slip\u0015${PASSWORD}é\u007f\r`);
    assert.doesNotMatch((await asked.end()).stdout, /WARNING|ERROR/);
  });

  for (const line of [`leader show ${HOSTS}`, 'inspect member etcd-1:/var/lib/etcd'])
    it(`gives the terminal back after Ctrl-C at the prompt of ${line.split(' ', 2).join(' ')}`, async () => {
      const terminal = new Terminal(bed, `raft-inspector ${line}; echo "code $?"; stty -a`);
      await terminal.answer(PROMPT, 'half\u0003');
      assert.match((await terminal.end()).stdout, /code 5\n.* icanon .* echo /s);
    });

  it('is read from a pipe, and from the file of a profile', async () => {
    const config = 'profiles: {prod: {host: [etcd-1, etcd-2, etcd-3], sudo-password-file: ~/sudo password}}';
    await type(`mkdir -p .config/raft-inspector && echo ${quote(config)} >.config/raft-inspector/config.yaml`);
    for (const line of [
      'raft-inspector member list --profile prod',
      `cat ${quote(PASSWORD_FILE)} | raft-inspector member list ${HOSTS} --sudo-password-file -`,
      `raft-inspector snapshot save --profile prod -o etcd-1:/var/backups/one.db`,
      `raft-inspector snapshot verify etcd-1:/var/backups/one.db ${FILE} --verbose --log-file run.log`,
    ]) {
      const { code, said } = await type(line);
      assert.equal(code, 0, said);
      assert.doesNotMatch(said, /sudo on/);
    }
  });

  it('prints a repair that can ask for it, and a next command that names the file', async () => {
    await bed.stopService(1);
    await bed.root(1, 'chown -R root: /var/lib/etcd');
    await bed.startService(1);
    await waitFor('the failure', async () => /permission denied/.test(await bed.log(1)));
    const { stdout, said } = await type(`raft-inspector doctor ${HOSTS} ${FILE} --json`);
    const next: string[] = JSON.parse(stdout).next;
    assert.match(next[0] ?? '', /^ssh -t etcd-1 /, said);
    const terminal = await new Terminal(bed, next[0]!).answer(/Passwort für ops: /, `${PASSWORD}\r`);
    await waitFor('the repair', async () => (await bed.root(1, 'find /var/lib/etcd/member -user root')) === '');
    assertNoPassword(terminal.screen);
    await bed.startService(1);
    await bed.waitHealthy();

    await bed.wipe(2);
    const preview = JSON.parse((await type(`raft-inspector recover run ${HOSTS} ${FILE} --json`)).stdout);
    const recovered = await type(preview.next[0]);
    assert.equal(recovered.code, 0, recovered.said);
    await bed.waitHealthy();
  });

  describe('in a runbook', () => {
    const write = (name: string, step: object): void => {
      const runbook = { format: RUNBOOK_FORMAT, title: name, steps: [{ id: 'one', title: 'One', ...step }] };
      fs.writeFileSync(bed.laptopPath(name), JSON.stringify(runbook));
    };

    it('is asked for once, and only the commands of this tool get it', async () => {
      const list = `raft-inspector member list --host etcd-1`;
      write('typed.yaml', { before: [list], run: [list, '! env | grep -i sudo'], wait: list });
      const { code, stdout } = await typeWithPassword(bed, 'raft-inspector runbook run typed.yaml --execute');
      assert.equal(code, 0, stdout);
    });

    it('is tried once by a step that waits', async () => {
      write('waits.yaml', { wait: 'raft-inspector member list --host etcd-1', timeout: '15s' });
      const { code, said } = await type('raft-inspector runbook run waits.yaml --execute --sudo-password-file wrong');
      assert.equal(code, 8, said);
      await assertTriedOnce();
    });
  });

  it('is tried once by the shipper, which goes on when the file is corrected', async () => {
    await type('cp wrong rotated');
    const flags = ['--host', 'etcd-1,etcd-2', '--repo', 'repo', '--sudo-password-file', 'rotated', '--timeout', '4m'];
    const shipper = bed.spawnCli(['snapshot', 'follow', ...flags]);
    try {
      await shipper.waitForOutput(/does not accept the password/);
      await assertTriedOnce();
      await type(`cat ${quote(PASSWORD_FILE)} >rotated`);
      await waitFor('the backup', () => readEvents(shipper).some(({ event }) => event === 'caught-up'));
    } finally {
      await shipper.kill('SIGTERM');
      await type('rm rotated');
    }
    assertNoPassword(shipper.stdout + shipper.stderr);
  });

  it('has been in no process list, and is in no file of any machine', async () => {
    endWatching();
    assert.match(await bed.root(1, 'cat /var/log/sudo-io/*/*/*/stdin | head -c 100000'), /export LC_ALL=C/);
    await assertStoredNowhere(bed);
  });
});
