import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import type { Socket } from 'node:net';
import path from 'node:path';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { BOOT_DIRECTORY, Disk, type Supervisor } from './disk.ts';
import {
  outputOf,
  readOrEmpty,
  type Result,
  Running,
  sendSignal,
  startTimeOf,
  SYSTEM_PATH,
  waitFor,
} from './processes.ts';
import { CONSOLE_PATH, installHostSystem, installLaptopSystem, LAPTOP_USER, type SshKeys } from './system.ts';

/** Hosts are numbered from 1. */
export const LAPTOP = 0;

export interface MachineOptions {
  /** Host n is called `<prefix>-<n>`. */
  readonly prefix: string;
  readonly count: number;
  readonly supervisor: Supervisor;
  /** A volume is a tmpfs, a mount point on the real machine's disk, or a plain directory. */
  readonly volumes: 'memory' | 'disk' | 'none';
  /** After this time the machines end by themselves. */
  readonly lifeSeconds: number;
  /** Whether they outlive this process. */
  readonly isDetached: boolean;
  /** The single executable. With it, the laptop has neither Node nor the work tree. */
  readonly executable?: string | undefined;
}

export interface RunOptions {
  /** Added to the environment. Undefined removes a variable. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Null leaves the input open. */
  readonly input?: string | Uint8Array | null;
  readonly cwd?: string;
}

/** Why machines cannot be made here; null if they can. */
export function machinesMissing(supervisor: Supervisor = 'systemd'): string | null {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'the test bed needs root on Linux';
  const programs = [
    'sshd',
    'ssh',
    'sudo',
    'ip',
    'nsenter',
    'setpriv',
    'ps',
    'curl',
    ...(supervisor === 'systemd' ? ['systemctl'] : []),
  ];
  const absent = programs.find((name) => !fs.existsSync(`/usr/bin/${name}`) && !fs.existsSync(`/usr/sbin/${name}`));
  if (absent !== undefined) return `the test bed needs ${absent}, which is not installed`;
  if (spawnSync('unshare', ['--mount', '--net', '--pid', '--fork', 'true']).status !== 0)
    return 'the test bed needs namespaces, which cannot be made here';
  return supervisor === 'systemd' && ownCgroup() === null ? 'systemd in the test bed needs a writable cgroup2' : null;
}

export function ownCgroup(): string | null {
  const mountPoint = /^\S+ (\S+) cgroup2 rw/m.exec(readOrEmpty('/proc/mounts'))?.[1];
  const own = /^0::(.*)$/m.exec(readOrEmpty('/proc/self/cgroup'))?.[1];
  return mountPoint === undefined || own === undefined ? null : path.join(mountPoint, own);
}

/**
 * A laptop and hosts on a network of their own. Each is a set of namespaces with its own root directory. All state is
 * in `directory`, so that another process can take over.
 */
export class Machines {
  readonly options: MachineOptions;
  private readonly cgroup: string;

  constructor(readonly directory: string) {
    const saved = fs.readFileSync(path.join(directory, 'machines.json'), 'utf8');
    ({ options: this.options, cgroup: this.cgroup } = JSON.parse(saved) as { options: MachineOptions; cgroup: string });
  }

  /** Makes the network. The machines are then given disks with `format`, and booted with `powerOn`. */
  static async create(options: MachineOptions): Promise<Machines> {
    const directory = temporaryDirectory('raft-inspector-bed-');
    const cgroup = options.supervisor === 'systemd' ? path.join(ownCgroup()!, path.basename(directory)) : '';
    if (cgroup !== '') fs.mkdirSync(cgroup);
    fs.writeFileSync(path.join(directory, 'machines.json'), JSON.stringify({ options, cgroup }));
    const script = path.join(import.meta.dirname, 'network.sh');
    const words = [
      'sh',
      script,
      directory,
      cgroup,
      String(options.lifeSeconds),
      options.isDetached ? 'timer' : 'stdin',
    ];
    await startInit(directory, words, options.isDetached ? 'ignore' : 'pipe');
    return new Machines(directory);
  }

  /** The numbers of the hosts. */
  get hosts(): number[] {
    return Array.from({ length: this.options.count }, (_, index) => index + 1);
  }

  name(n: number): string {
    return n === LAPTOP ? 'laptop' : `${this.options.prefix}-${n}`;
  }

  address(n: number): string {
    return `10.77.0.${n === LAPTOP ? 2 : 10 + n}`;
  }

  isOn(n: number): boolean {
    return initOf(this.home(n)) !== null;
  }

  /**
   * A path by which this process reaches a file of a machine that is on. Absolute links in it lead to the real machine.
   */
  path(n: number, file: string): string {
    const isOnDisk = n === LAPTOP && /^\/(home|tmp|etc|var)(\/|$)/.test(file);
    return path.join(isOnDisk ? path.join(this.home(n), 'root') : `/proc/${this.pid(n)}/root`, file);
  }

  /**
   * Gives a machine a new disk with the operating system and whatever `install` adds. Its ssh host key stays the same.
   */
  async format(n: number, install: (disk: Disk) => void | Promise<void>): Promise<void> {
    await this.powerOff(n);
    const home = this.home(n);
    const volumes = path.join(home, 'volumes');
    if (fs.existsSync(volumes) && this.options.volumes === 'memory')
      await this.onNetwork('for volume in "$1"/*; do umount --lazy "$volume"; done', volumes);
    await fs.promises.rm(home, { recursive: true, force: true });

    const disk = new Disk(home, n === LAPTOP ? 'scripts' : this.options.supervisor);
    const names = [LAPTOP, ...this.hosts].map((each) => `${this.address(each)} ${this.name(each)}\n`);
    disk.write('/etc/hosts', `127.0.0.1 localhost\n${names.join('')}`);
    disk.write('/etc/hostname', `${this.name(n)}\n`);
    const knownHost = (each: number): string => `${this.name(each)},${this.address(each)} ${this.keys(each).publicKey}`;
    if (n === LAPTOP) installLaptopSystem(disk, this.keys(LAPTOP), this.hosts.map(knownHost), this.options.executable);
    else installHostSystem(disk, this.keys(n), this.keys(LAPTOP));
    await install(disk);

    if (this.options.volumes === 'none') return;
    for (const [index, [mountPoint, owner]] of [...disk.volumes].entries()) {
      const volume = path.join(volumes, String(index));
      fs.mkdirSync(volume, { recursive: true });
      const mount = this.options.volumes === 'memory' ? 'mount --no-mtab -t tmpfs -o size=4g volume "$1"' : ':';
      await this.onNetwork(
        `${mount}; mkdir -m 700 "$1/lost+found"; chmod 700 "$1"; chown ${owner}:${owner} "$1"`,
        volume,
      );
      disk.addMount(volume, mountPoint, 'bind');
    }
  }

  /** Boots a machine, and resolves once its sshd listens. With `services: false`, nothing else starts this time. */
  async powerOn(n: number, { services = true } = {}): Promise<void> {
    if (this.isOn(n)) return;
    const home = this.home(n);
    const supervisor = n === LAPTOP ? 'scripts' : this.options.supervisor;
    const enabled = path.join(home, 'root', BOOT_DIRECTORY[supervisor]);
    if (!services) fs.renameSync(enabled, `${enabled}.off`);
    const network = this.networkPid();
    const unshare = ['unshare', '--mount', '--uts', '--ipc', '--net', '--pid', '--fork', '--kill-child'];
    const boot = ['sh', path.join(import.meta.dirname, 'boot.sh'), home, this.name(n), this.address(n), macOf(n)];
    const words = [...unshare, ...boot, `port${n}`, network, supervisor, this.cgroup];
    const pid = await startInit(home, ['nsenter', '-t', network, '-m', '-p', ...words], 'ignore');
    const isUp = (): boolean =>
      n === LAPTOP
        ? fs.existsSync(`/proc/${pid}/root/run/booted`)
        : /:0016 0{8}:0000 0A/.test(readOrEmpty(`/proc/${pid}/net/tcp`));
    await waitFor(`${this.name(n)} to boot`, () => !this.isOn(n) || isUp(), 60_000, 20);
    if (!this.isOn(n)) throw new Error(`${this.name(n)} did not boot: ${readOrEmpty(path.join(home, 'console'))}`);
    if (!services) fs.renameSync(`${enabled}.off`, enabled);
  }

  /** Pulls the plug: no connection is closed in good order. What the processes had written is kept, synced or not. */
  async powerOff(n: number): Promise<void> {
    const pid = initOf(this.home(n));
    if (pid === null) return;
    await this.onNetwork(`ip link delete port${n}`);
    sendSignal(pid, 'SIGKILL');
    await waitFor(`${this.name(n)} to end`, () => !this.isOn(n), 60_000, 10);
  }

  /**
   * Takes a running host off the network, or with `from: 'laptop'` only out of the laptop's reach. The laptop's packets
   * are dropped without an answer, so that only its own timeouts end a wait.
   */
  async cut(n: number, { from = 'all' }: { from?: 'all' | 'laptop' } = {}): Promise<void> {
    const misdirect = (on: number, to: number): Promise<string> =>
      this.root(on, `ip neighbour replace ${this.address(to)} lladdr 02:00:00:00:ff:ff dev eth0 nud permanent`);
    if (from === 'all' && this.isOn(n)) await this.onNetwork(`ip link set port${n} nomaster`);
    await Promise.all([misdirect(LAPTOP, n), this.isOn(n) && misdirect(n, LAPTOP)]);
  }

  async reconnect(n: number): Promise<void> {
    if (this.isOn(n)) await this.onNetwork(`ip link set port${n} master bridge0`);
    const forget = (on: number, to: string): Promise<string> => this.root(on, `ip neighbour flush to ${to} nud all`);
    await Promise.all([forget(LAPTOP, this.address(n)), this.isOn(n) && forget(n, '10.77.0.0/24')]);
  }

  /**
   * Delays every packet between the laptop and the hosts, until the laptop is switched off. The hosts reach each other
   * without a delay. It needs perl and /dev/net/tun.
   */
  async delayLaptop(roundTripMs: number): Promise<void> {
    const script = `for device in delay-near delay-far bridge1; do ip link delete $device 2>/dev/null || :; done
      nice -n -10 perl "$1" delay-near delay-far "$2"
      ip link add bridge1 up type bridge
      ip link set delay-far master bridge0 up
      ip link set delay-near master bridge1 up
      ip link set port${LAPTOP} master bridge1`;
    const args = [path.join(import.meta.dirname, 'delay.pl'), String(roundTripMs / 2)];
    // In the pid namespace of the bed, the relay ends with the machines.
    const words = ['-t', this.networkPid(), '-m', '-n', '-p', 'sh', '-ec', script, 'sh', ...args];
    outputOf('the delay of the laptop', await new Running(words).ended);
  }

  /**
   * Ends the open ssh connections of a host, by killing the processes that serve them. New ones can be made at once.
   */
  async dropSsh(n: number): Promise<void> {
    await this.root(
      n,
      `read -r listener </run/sshd.pid
      for process in /proc/[0-9]*; do
        { read -r name <"$process/comm"; } 2>/dev/null || continue
        case $name in sshd*) [ "$process" = "/proc/$listener" ] || kill -9 "\${process#/proc/}" 2>/dev/null || : ;; esac
      done`,
    );
  }

  /** The bytes that a machine has sent and received since it booted. */
  traffic(n: number): { sent: number; received: number } {
    const fields = /eth0:\s*(.*)/.exec(readOrEmpty(`/proc/${this.pid(n)}/net/dev`))![1]!.split(/\s+/);
    return { received: Number(fields[0]), sent: Number(fields[8]) };
  }

  /**
   * Returns the files that hold a text. It searches from outside all that a machine can write to: its root, its volumes,
   * /run, /dev and the changes to /usr.
   */
  async findText(n: number, text: string): Promise<string[]> {
    const mounts = (await this.root(n, 'cat /proc/mounts')).split('\n').map((line) => line.split(' '));
    const places = mounts
      .filter(([, , type = '', options]) => options?.startsWith('rw') && !/^(proc|cgroup2|devpts|overlay)$/.test(type))
      .map(([, place]) => `${this.path(n, place!)}/`);
    if (places.length < 4) throw new Error(`${this.name(n)} has only these places: ${places.join(' ')}`);
    const search = ['-xdev', '-type', 'f', '-exec', 'grep', '-lsF', text, '{}', '+'];
    // grep's exit code says that some files have no match.
    const found = await new Promise<string>((resolve) =>
      execFile('find', [...places, path.join(this.home(n), 'usr'), ...search], (_, names) => resolve(names)),
    );
    return found.split('\n').filter(Boolean);
  }

  /** Runs a script with `sh -e` as root at the console of a machine, and returns its output. @throws If it fails. */
  async root(n: number, script: string, ...args: string[]): Promise<string> {
    return outputOf(`${this.name(n)}: ${script}`, await this.tryRoot(n, script, ...args));
  }

  tryRoot(n: number, script: string, ...args: string[]): Promise<Result> {
    return this.spawn(n, 'root', ['sh', '-ec', script, 'sh', ...args]).ended;
  }

  /** Starts a program in a machine, as root or as the laptop's user. */
  spawn(n: number, as: 'root' | 'user', words: readonly string[], options: RunOptions = {}): Running {
    return new Running(this.nsenterArguments(n, as, ['setsid', ...words], options), options.input);
  }

  nsenterArguments(n: number, as: 'root' | 'user', words: readonly string[], options: RunOptions = {}): string[] {
    const { name, id, home } = as === 'root' ? { name: 'root', id: 0, home: '/root' } : LAPTOP_USER;
    const PATH = `${SYSTEM_PATH}:${CONSOLE_PATH}`;
    const variables = Object.entries({ PATH, HOME: home, USER: name, LANG: 'C.UTF-8', ...options.env })
      .filter(([, value]) => value !== undefined)
      .map(([variable, value]) => `${variable}=${value}`);
    const enter = ['-t', String(this.pid(n)), '-m', '-u', '-i', '-n', '-p', '-C', '-S', String(id), '-G', String(id)];
    return [...enter, '/usr/bin/env', '-i', '-C', options.cwd ?? home, ...variables, ...words];
  }

  /** Ends all machines, and removes their files. */
  async stop(): Promise<void> {
    const pid = initOf(this.directory);
    if (pid !== null) sendSignal(pid, 'SIGKILL');
    await waitFor('the bed to be removed', () => !fs.existsSync(this.directory), 60_000, 20);
  }

  private home(n: number): string {
    if (n !== LAPTOP && !this.hosts.includes(n)) throw new Error(`There is no host ${n}.`);
    return path.join(this.directory, this.name(n));
  }

  private pid(n: number): number {
    const pid = initOf(this.home(n));
    if (pid === null) throw new Error(`${this.name(n)} is off.`);
    return pid;
  }

  private networkPid(): string {
    const pid = initOf(this.directory);
    if (pid === null) throw new Error('The bed has ended.');
    return String(pid);
  }

  private async onNetwork(script: string, ...args: string[]): Promise<void> {
    const words = ['-t', this.networkPid(), '-m', '-n', 'sh', '-ec', script, 'sh', ...args];
    outputOf(script, await new Running(words).ended);
  }

  /** The host key of a host, or the key of the laptop's user. */
  private keys(n: number): SshKeys {
    const file = path.join(this.directory, `key-${n}`);
    if (!fs.existsSync(file)) execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', file]);
    return { privateKey: fs.readFileSync(file, 'utf8'), publicKey: fs.readFileSync(`${file}.pub`, 'utf8') };
  }
}

function macOf(n: number): string {
  return `02:00:00:00:00:${n.toString(16).padStart(2, '0')}`;
}

/** Starts a script that writes the pid of a new namespace's first process to `directory`, and returns that pid. */
export async function startInit(
  directory: string,
  words: readonly string[],
  input: 'pipe' | 'ignore',
): Promise<number> {
  const [pidFile, consoleFile] = [path.join(directory, 'pid'), path.join(directory, 'console')];
  fs.rmSync(pidFile, { force: true });
  const log = fs.openSync(consoleFile, 'w');
  const options = { env: { PATH: SYSTEM_PATH }, cwd: '/', detached: true };
  const child = spawn(words[0]!, words.slice(1), { ...options, stdio: [input, log, log] });
  fs.closeSync(log);
  child.unref();
  (child.stdin as Socket | null)?.unref();
  await waitFor(
    `a pid in ${pidFile}`,
    () => child.exitCode !== null || readOrEmpty(pidFile).endsWith('\n'),
    60_000,
    10,
  );
  const pid = Number(readOrEmpty(pidFile));
  if (pid === 0) throw new Error(`The namespaces could not be made: ${readOrEmpty(consoleFile)}`);
  fs.writeFileSync(path.join(directory, 'started'), startTimeOf(pid) ?? '');
  return pid;
}

export function initOf(directory: string): number | null {
  const pid = Number(readOrEmpty(path.join(directory, 'pid')));
  return pid > 0 && startTimeOf(pid) === readOrEmpty(path.join(directory, 'started')) ? pid : null;
}
