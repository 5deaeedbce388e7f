import assert from 'node:assert/strict';
import fs from 'node:fs';
import { ensureBuilt } from '../helpers/cli.ts';
import { LAPTOP, useBed, waitFor } from './bed/bed.ts';
import type { Disk } from './bed/disk.ts';

const PROBE = 'test/hosts/ssh-probe.ts';

/** Further sshds on host 1. Each is reached under its name, which is also how errors call it. */
const SSHDS: Record<string, string> = {
  noisy: '-o Banner=/etc/banner',
  'no-forwarding': '-o AllowTcpForwarding=no',
  'one-session': '-o MaxSessions=1',
  password: '-o PasswordAuthentication=yes -o PubkeyAuthentication=no',
};
const portOf = (name: string): number => 2200 + Object.keys(SSHDS).indexOf(name);

const ALIASES: Record<string, string> = {
  ...Object.fromEntries(
    Object.keys(SSHDS).map((name) => [name, `HostName etcd-1\nPort ${portOf(name)}\nHostKeyAlias etcd-1`]),
  ),
  closed: 'HostName etcd-1\nPort 9',
  'new-key': 'HostName etcd-1\nHostKeyAlias new-key',
  'changed-key': 'HostName etcd-1\nHostKeyAlias changed-key',
  jumped: 'HostName etcd-2\nProxyJump etcd-1',
  'jumped-closed': 'HostName etcd-2\nPort 9\nProxyJump etcd-1',
  'jumped-off': 'HostName 10.77.0.99\nProxyJump etcd-1',
  'bad-jump': 'HostName etcd-2\nProxyJump closed',
  interactive:
    'HostName etcd-1\nRequestTTY force\nRemoteCommand tmux\nLogLevel QUIET\nControlMaster auto\nControlPath ~/.ssh/%C',
};

/** The rule in sudoers and the shell of further users on host 1. */
const USERS: Record<string, [sudoers: string, shell: string]> = {
  asks: ['asks ALL=(ALL) ALL', '/bin/sh'],
  tty: ['Defaults:tty requiretty\ntty ALL=(ALL) NOPASSWD: ALL', '/bin/sh'],
  noexec: ['noexec ALL=(ALL) NOPASSWD:NOEXEC: ALL', '/bin/sh'],
  logged: [
    'Defaults:logged log_output, !compress_io, iolog_dir=/tmp/sudo-io\nlogged ALL=(ALL) NOPASSWD: ALL',
    '/bin/sh',
  ],
  barred: ['', '/usr/sbin/nologin'],
};

function customize(disk: Disk, n: number): void {
  if (n === LAPTOP) {
    const config = Object.entries(ALIASES).map(([name, lines]) => `Host ${name}\n${lines}\n`);
    disk.write('/home/sre/.ssh/config', `${config.join('')}Host *\nUser ops\n`, { owner: 'sre' });
    const knownHosts = disk.pathOf('/home/sre/.ssh/known_hosts');
    const otherKey = 'AAAAC3NzaC1lZDI1NTE5AAAAI'.padEnd(68, 'A');
    fs.appendFileSync(knownHosts, `changed-key ssh-ed25519 ${otherKey}\n`);
  }
  if (n === 3) disk.removePrograms(['sudo']);
  if (n !== 1) return;
  disk.write('/etc/banner', 'Authorised use only. Permission denied (to others). Connection refused.\n');
  disk.write('/home/ops/.bashrc', 'printf "Welcome"; printf "Careful" >&2; trap "echo Bye; echo Bye >&2" EXIT\n');
  const keys = fs.readFileSync(disk.pathOf('/home/ops/.ssh/authorized_keys'));
  for (const [at, [owner, [sudoers, shell]]] of Object.entries(USERS).entries()) {
    disk.addUser(owner, 3000 + at, `/home/${owner}`, shell);
    disk.write(`/home/${owner}/.ssh/authorized_keys`, keys, { owner });
    disk.write(`/etc/sudoers.d/${owner}`, `${sudoers}\n`, { mode: 0o440 });
  }
}

describe('hosts over real ssh', () => {
  before(() => ensureBuilt());
  const bed = useBed({ product: 'etcd', hosts: 1, spares: 3, supervisor: 'scripts', customize });
  before(async () => {
    for (const [name, options] of Object.entries(SSHDS))
      await bed().root(1, `/usr/sbin/sshd -E /dev/null -p ${portOf(name)} ${options}`);
  });

  type Outcomes = Record<string, { fault?: string; message: string; hint: string; stdout?: string }>;
  async function probe(
    action: string,
    targets: readonly string[],
    env: Record<string, string> = {},
  ): Promise<Outcomes> {
    const { code, stdout, stderr } = await bed().script(PROBE, [action, ...targets], { env });
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout) as Outcomes;
  }
  const each = (targets: readonly string[], value: unknown): unknown =>
    Object.fromEntries(targets.map((target) => [target, value]));
  const sshProcesses = async (): Promise<string> => (await bed().laptop('pgrep -a -r R,S,D -x ssh')).stdout;

  it('returns only what a script prints, whatever the banner, the login files and the configuration say', async () => {
    const targets = ['etcd-1', 'noisy', 'jumped', 'interactive', 'one-session'];
    const SCRIPT = 'printf %s "$(id -u)"; printf oops >&2; exit 255';
    assert.deepEqual(
      await probe('run', targets, { SCRIPT }),
      each(targets, { code: 255, stdout: '0', stderr: 'oops' }),
    );
    assert.deepEqual(await probe('copy', ['noisy']), { noisy: true });
  });

  it('shares one connection, and does without if the host allows only one session', async () => {
    assert.deepEqual(await probe('many', ['etcd-2', 'one-session']), {
      'etcd-2': { connections: 1 },
      // Eight calls run at a time, and the later ones use their shells.
      'one-session': { connections: 8 },
    });
  });

  it('gives each failure a type and one sentence that names the host', async () => {
    await bed().cut(4);
    const expected: Record<string, [fault: string, message: RegExp]> = {
      'etcd-4': ['unreachable', /^etcd-4 does not answer/],
      'jumped-off': ['unreachable', /^jumped-off does not answer/],
      'no-such-name': ['unknown-name', /^the name no-such-name cannot be resolved$/],
      closed: ['refused', /^closed is up, but refuses/],
      'jumped-closed': ['refused', /^jumped-closed is up, but refuses/],
      'bad-jump': ['jump-host', /^the jump host for bad-jump cannot be used/],
      'root@etcd-1': ['login', /^the login to etcd-1 failed/],
      password: ['login', /^the login to password failed .*\(password\)/],
      'barred@etcd-1': ['login', /^the login to etcd-1 does not lead to a shell/],
      'new-key': ['host-key', /^the host key of new-key is not known$/],
      'changed-key': ['host-key', /^the host key of changed-key has changed$/],
      'asks@etcd-1': ['sudo', /^sudo on etcd-1 asks for a password$/],
      'tty@etcd-1': ['sudo', /^sudo on etcd-1 requires a terminal$/],
      'noexec@etcd-1': ['sudo', /^sudo on etcd-1 does not let its shell start programs \(noexec\)$/],
      'etcd-3': ['sudo', /^sudo is not installed on etcd-3$/],
    };
    const outcomes = await probe('run', Object.keys(expected));
    for (const [target, [fault, message]] of Object.entries(expected)) {
      assert.equal(outcomes[target]?.fault, fault, JSON.stringify(outcomes[target]));
      assert.match(outcomes[target].message, message);
    }

    const [, forget = ''] = /"(ssh-keygen [^"]+)"/.exec(outcomes['changed-key']?.hint ?? '') ?? [];
    assert.equal((await bed().laptop(forget)).code, 0);
    assert.match((await probe('run', ['changed-key']))['changed-key']?.message ?? '', /is not known$/);
  });

  it('forwards connections, with and without a shared connection, and says if that is forbidden', async () => {
    const outcomes = await probe('forward', ['etcd-1', 'jumped', 'no-forwarding']);
    const through = ['SSH-2.0', 'open', 'closed'];
    assert.deepEqual([outcomes['etcd-1'], outcomes['jumped']], [through, through]);
    assert.equal(outcomes['no-forwarding']?.fault, 'forwarding');

    const wrapper =
      '#!/bin/sh\nfor word; do shift; case $word in /tmp/raft-ssh-*) word=none ;; esac; set -- "$@" "$word"; done\nexec ssh "$@"\n';
    fs.writeFileSync(bed().laptopPath('unshared'), wrapper, { mode: 0o755 });
    const alone = await probe('forward', ['jumped', 'no-forwarding'], { RAFT_INSPECTOR_SSH: '/home/sre/unshared' });
    assert.deepEqual([alone['jumped'], alone['no-forwarding']?.fault], [through, 'forwarding']);
  });

  it('tries a connection from a host that does not forward', async () => {
    const targets = ['etcd-1', 'no-forwarding'];
    assert.deepEqual(await probe('reach', targets), each(targets, ['open', 'closed', 'silent']));
  });

  it('keeps private keys out of the output that sudo logs', async () => {
    const { code, stdout, stderr } = await bed().laptop(
      'env -u ETCDCTL_CERT -u ETCDCTL_KEY raft-inspector member list --host logged@etcd-1',
    );
    assert.equal(code, 0, stdout + stderr);
    const log = await bed().root(1, 'cat /tmp/sudo-io/*/*/*/stdout');
    assert.match(log, /BEGIN CERTIFICATE/);
    assert.match(log, /^sealed /m);
    assert.doesNotMatch(log, /PRIVATE KEY/);
  });

  it('asks for many addresses at once without a warning of Node', async () => {
    const { stdout, stderr } = await bed().script(PROBE, ['crowd', 'etcd-1']);
    assert.deepEqual([JSON.parse(stdout), stderr], [{ 'etcd-1': ['open'] }, '']);
  });

  /** A script that keeps writing, and ignores the end of its connection. */
  const WRITER = 'trap "" PIPE HUP; while :; do echo x >> /tmp/written; sleep 0.05; done';
  const IS_QUIET = 'rm /tmp/written; sleep 0.3; [ -e /tmp/written ] || echo quiet';
  const startWriter = async (LEASE: string) => {
    const holder = bed().spawnScript(PROBE, ['lock', 'etcd-2'], { env: { SCRIPT: WRITER, LEASE } });
    await waitFor('the script', () => fs.promises.access(bed().path(2, '/tmp/written')));
    return holder;
  };

  it('keeps a second operator out, and after kill -9 leaves no ssh, no lock and no script to race with', async () => {
    const holder = await startWriter('600');
    const { 'etcd-2': refused } = await probe('lock', ['etcd-2'], { HOLDER: 'bob' });
    assert.match(refused?.message ?? '', /^hosts-locked: etcd-2 is locked by alice since 20\d\d-.* UTC$/);

    await holder.kill();
    await holder.ended;
    assert.deepEqual(await probe('lock', ['etcd-2'], { SCRIPT: IS_QUIET }), { 'etcd-2': 'quiet\n' });
    await waitFor('the end of ssh', async () => assert.equal(await sshProcesses(), ''));
    assert.equal((await bed().laptop('ls -d /tmp/raft-ssh-*')).stdout, '');
    assert.equal(await bed().root(2, 'ls -A /run/raft-inspector'), '');
  });

  it('notices a connection that goes silent, whose lock then expires', async () => {
    const holder = await startWriter('15');
    await bed().cut(2);
    const { stdout } = await holder.ended;
    assert.equal((JSON.parse(stdout) as Outcomes)['etcd-2']?.fault, 'dropped');
    await bed().reconnect(2);
    assert.deepEqual(await probe('lock', ['etcd-2'], { SCRIPT: IS_QUIET }), { 'etcd-2': 'quiet\n' });
  });
});
