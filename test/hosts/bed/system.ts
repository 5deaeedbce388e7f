// The operating system of a host and of the laptop, without any product.
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../../helpers/cli.ts';
import { BOOT_DIRECTORY, type Disk } from './disk.ts';

export const LOGIN_USER = 'ops';
/** Where pam_faillock counts the failed passwords. */
export const FAILURES_DIRECTORY = '/var/lib/faillock';
export const LAPTOP_USER = { name: 'sre', id: 2002, home: '/home/sre' };

/** The tool must do without these on a host. The scripts of tests find them in `CONSOLE_PATH`. */
const CONSOLE_PROGRAMS = ['sed', 'grep', 'find', 'xargs', 'gzip', 'mawk', 'ps', 'pgrep', 'curl', 'cmp', 'diff'];
const ABSENT_PROGRAMS = ['node', 'nodejs', 'python3', 'perl', 'rsync', 'wget', 'awk', 'gawk', 'pkill', 'lsof', 'fuser'];
const SERVER_PROGRAMS = ['etcd', 'etcdctl', 'etcdutl', 'consul', 'nomad', 'vault'];
export const CONSOLE_PATH = '/bed/bin';

const SSHD_CONFIG = `HostKey /etc/ssh/ssh_host_ed25519_key
AddressFamily inet
PermitRootLogin no
PasswordAuthentication no
KbdInteractiveAuthentication no
UsePAM no
PrintMotd no
Subsystem sftp internal-sftp
`;

/** Tests open so many connections that they use a cheaper key exchange. Benchmarks keep OpenSSH's default. */
const KEY_EXCHANGE = process.env['RAFT_INSPECTOR_TEST_REPORT'] ? 'KexAlgorithms curve25519-sha256\n' : '';

const EARLY = '[Unit]\nDefaultDependencies=no\n';
/** All that systemd starts besides the product. The targets are empty, and exist because units refer to them. */
const UNITS = {
  'multi-user.target': '[Unit]\nRequires=basic.target\nWants=ssh.service\nAfter=basic.target\n',
  'basic.target': `${EARLY}Requires=sysinit.target\nAfter=sysinit.target\n`,
  'sysinit.target': `${EARLY}Wants=systemd-journald.service\nAfter=systemd-journald.socket\n`,
  'network.target': EARLY,
  'network-online.target': EARLY,
  'systemd-journald.socket': `${EARLY}[Socket]
ListenStream=/run/systemd/journal/stdout
ListenDatagram=/run/systemd/journal/socket
SocketMode=0666
PassCredentials=yes
`,
  'systemd-journald.service': `${EARLY}Requires=systemd-journald.socket
After=systemd-journald.socket
[Service]
Type=notify
ExecStart=/usr/lib/systemd/systemd-journald
StandardOutput=null
`,
  'ssh.service':
    '[Service]\nExecStart=/usr/sbin/sshd -D -e\nExecReload=/bin/sh -c "kill -HUP $MAINPID"\nKillMode=process\n',
};

/** A shell reaps the orphans that it inherits while it waits. */
const IDLE = 'while :; do sleep 3600 & wait; done\n';

export interface SshKeys {
  readonly privateKey: string;
  readonly publicKey: string;
}

export function installHostSystem(disk: Disk, hostKey: SshKeys, userKey: SshKeys): void {
  disk.removePrograms([...CONSOLE_PROGRAMS, ...ABSENT_PROGRAMS, ...SERVER_PROGRAMS]);
  disk.share('/usr/bin', '/bed/all');
  for (const name of CONSOLE_PROGRAMS) disk.link(`${CONSOLE_PATH}/${name.replace('mawk', 'awk')}`, `/bed/all/${name}`);

  const home = `/home/${LOGIN_USER}`;
  disk.addUser('sshd', 104, '/run/sshd');
  disk.addUser(LOGIN_USER, 2001, home, '/bin/bash');
  for (const name of [home, `${home}/.ssh`]) disk.mkdir(name, { mode: 0o700, owner: LOGIN_USER });
  disk.write(`${home}/.ssh/authorized_keys`, userKey.publicKey, { owner: LOGIN_USER });
  disk.write('/etc/ssh/ssh_host_ed25519_key', hostKey.privateKey, { mode: 0o600 });
  disk.write('/etc/ssh/sshd_config', KEY_EXCHANGE + SSHD_CONFIG);

  const defaults = 'Defaults env_reset, use_pty, secure_path="/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"';
  disk.write('/etc/sudoers', `${defaults}\nroot ALL=(ALL:ALL) ALL\n@includedir /etc/sudoers.d\n`, { mode: 0o440 });
  disk.write(`/etc/sudoers.d/${LOGIN_USER}`, `${LOGIN_USER} ALL=(ALL:ALL) NOPASSWD: ALL\n`, { mode: 0o440 });
  disk.write(
    '/etc/pam.d/other',
    ['auth', 'account', 'session'].map((kind) => `${kind} required pam_unix.so\n`).join(''),
  );

  disk.mkdir(BOOT_DIRECTORY[disk.supervisor]);
  if (disk.supervisor === 'systemd') {
    disk.write('/etc/machine-id', `${randomBytes(16).toString('hex')}\n`);
    disk.write('/etc/systemd/journald.conf', '[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=\nRuntimeMaxUse=32M\n');
    for (const [name, text] of Object.entries(UNITS)) disk.write(`/usr/lib/systemd/system/${name}`, text);
  } else {
    disk.removePrograms(['systemctl', 'journalctl']);
    const services = `for f in ${BOOT_DIRECTORY.scripts}/*; do [ ! -e "$f" ] || "$(readlink "$f")" start; done`;
    disk.write('/bed/init', `#!/bin/sh\n${services}\n/usr/sbin/sshd -E /var/log/sshd.log\n${IDLE}`, { mode: 0o755 });
  }
}

/** Gives the login user a password, which sudo then asks for. Three failures lock the account, as on hardened hosts. */
export function requireSudoPassword(disk: Disk, password: string): void {
  const hash = execFileSync('openssl', ['passwd', '-6', '-stdin'], { input: `${password}\n`, encoding: 'utf8' }).trim();
  const shadow = fs.readFileSync(disk.pathOf('/etc/shadow'), 'utf8');
  disk.write(
    '/etc/shadow',
    shadow.replace(`${LOGIN_USER}:*:`, () => `${LOGIN_USER}:${hash}:`),
    { mode: 0o600 },
  );
  disk.write(`/etc/sudoers.d/${LOGIN_USER}`, `${LOGIN_USER} ALL=(ALL:ALL) ALL\n`, { mode: 0o440 });
  disk.mkdir(FAILURES_DIRECTORY);
  const tally = (step: string): string => `pam_faillock.so ${step} deny=3 dir=${FAILURES_DIRECTORY}`;
  const rules = [
    `auth requisite ${tally('preauth')}`,
    'auth [success=1 default=bad] pam_unix.so',
    `auth [default=die] ${tally('authfail')}`,
    `auth sufficient ${tally('authsucc')}`,
    'account required pam_unix.so',
    'session required pam_unix.so',
  ];
  disk.write('/etc/pam.d/sudo', `${rules.join('\n')}\n`);
}

/**
 * @param knownHosts The lines of `known_hosts`.
 * @param executable See `MachineOptions`.
 */
export function installLaptopSystem(
  disk: Disk,
  userKey: SshKeys,
  knownHosts: readonly string[],
  executable?: string,
): void {
  const { name: owner, id, home } = LAPTOP_USER;
  disk.removePrograms(SERVER_PROGRAMS);
  disk.addUser(owner, id, home, '/bin/bash');
  for (const name of [home, `${home}/.ssh`]) disk.mkdir(name, { mode: 0o700, owner });
  disk.write(`${home}/.ssh/id_ed25519`, userKey.privateKey, { mode: 0o600, owner });
  disk.write(`${home}/.ssh/known_hosts`, knownHosts.join(''), { owner });
  disk.write(`${home}/.ssh/config`, `Host *\n  User ${LOGIN_USER}\n`, { owner });
  disk.write('/bed/init', `#!/bin/sh\n: >/run/booted\n${IDLE}`, { mode: 0o755 });
  if (executable === undefined) return installTool(disk, ROOT);
  disk.removePrograms(['node', 'nodejs', 'npm', 'npx', 'corepack']);
  disk.share(executable, '/usr/local/bin/raft-inspector');
}

/** Installs Node and `raft-inspector`. The latter is the work tree, read-only at `directory`. */
export function installTool(disk: Disk, directory: string): void {
  disk.share(process.execPath, '/usr/local/bin/node');
  disk.share(ROOT, directory);
  const modules = fs.realpathSync(path.join(ROOT, 'node_modules'));
  if (!modules.startsWith(`${ROOT}/`)) disk.share(modules, modules);
  disk.link('/usr/local/bin/raft-inspector', path.join(directory, 'bin/run.js'));
}

/** The certificate of the laptop's user. */
export const CLIENT_TLS = {
  ca: `${LAPTOP_USER.home}/pki/ca.crt`,
  certificate: `${LAPTOP_USER.home}/pki/client.crt`,
  key: `${LAPTOP_USER.home}/pki/client.key`,
};
