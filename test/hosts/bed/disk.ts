import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';

/** `systemd` is the real one, as pid 1. With `scripts`, a server is started and stopped by `<name>-service`. */
export type Supervisor = 'systemd' | 'scripts';

interface FileOptions {
  readonly mode?: number;
  readonly owner?: string;
}

export interface ServiceDefinition {
  readonly name: string;
  /** The text of its systemd unit. */
  readonly unit: string;
  /** Without systemd: its user, its environment file, and the shell words that start it. */
  readonly user: string;
  readonly environmentFile?: string;
  readonly command: string;
  /** Whether it starts at boot. */
  readonly isEnabled: boolean;
}

/** The files of the real machine that its programs need in /etc. */
const COPIED = ['ld.so.cache', 'alternatives', 'os-release', 'protocols', 'services', 'terminfo'];

/** The directories from which systemd would take the distribution's units, generators and settings. */
const SYSTEMD_DIRECTORIES = [
  'system',
  'system-generators',
  'system-environment-generators',
  'system-shutdown',
  'system.conf.d',
  'journald.conf.d',
];

/**
 * The files of a machine, written before it boots. Paths are those inside the machine. Its /usr is that of the real
 * machine, under an overlay that takes all changes.
 */
export class Disk {
  private readonly users = new Map<string, number>([['root', 0]]);
  private readonly replaced: string[] = [];
  /** The mount points that get a filesystem of their own, with their owners. */
  readonly volumes = new Map<string, number>();

  constructor(
    private readonly directory: string,
    readonly supervisor: Supervisor,
  ) {
    for (const name of ['usr.work', 'devices']) fs.mkdirSync(path.join(directory, name), { recursive: true });
    const top = ['/', '/usr', '/proc', '/sys', '/dev', '/run', '/bed/old', '/home', '/opt', '/mnt', '/srv', '/etc'];
    for (const name of [...top, '/var/lib', '/var/log', '/var/backups']) this.mkdir(name);
    for (const name of ['/tmp', '/var/tmp']) this.mkdir(name, { mode: 0o1777 });
    this.mkdir('/root', { mode: 0o700 });
    fs.mkdirSync(path.join(directory, 'root/usr'));
    for (const name of ['bin', 'sbin', 'lib', 'lib64']) this.link(`/${name}`, `usr/${name}`);
    this.link('/var/run', '/run');
    this.link('/etc/mtab', '/proc/self/mounts');
    const devices = { ptmx: 'pts/ptmx', fd: '/proc/self/fd', stdin: 'fd/0', stdout: 'fd/1', stderr: 'fd/2' };
    for (const [name, target] of Object.entries(devices)) fs.symlinkSync(target, path.join(directory, 'devices', name));
    const copied = COPIED.map((name) => `/etc/${name}`).filter((file) => fs.existsSync(file));
    execFileSync('cp', ['-a', ...copied, this.pathOf('/etc')]);

    fs.writeFileSync(path.join(directory, 'mounts'), '');
    const replaced = SYSTEMD_DIRECTORIES.map((name) => `/usr/lib/systemd/${name}`);
    for (const name of ['/usr/local', ...replaced]) this.replaceDirectory(name);
    for (const name of ['bin', 'sbin']) this.mkdir(`/usr/local/${name}`);

    this.write('/etc/nsswitch.conf', 'passwd: files\ngroup: files\nshadow: files\nhosts: files\n');
    this.write('/etc/passwd', 'root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/usr/sbin/nologin\n');
    this.write('/etc/group', 'root:x:0:\ntty:x:5:\nnogroup:x:65534:\n');
    this.write('/etc/shadow', 'root:*:19000::::::\n', { mode: 0o600 });
  }

  /** Where a file of the machine is on the real one. */
  pathOf(file: string): string {
    const replaced = this.replaced.find((name) => file === name || file.startsWith(`${name}/`));
    if (replaced !== undefined) return path.join(this.directory, 'replaced', file);
    return path.join(this.directory, file === '/usr' || file.startsWith('/usr/') ? '' : 'root', file);
  }

  addUser(name: string, id: number, home: string, shell = '/usr/sbin/nologin'): void {
    this.users.set(name, id);
    fs.appendFileSync(this.pathOf('/etc/passwd'), `${name}:x:${id}:${id}::${home}:${shell}\n`);
    fs.appendFileSync(this.pathOf('/etc/group'), `${name}:x:${id}:\n`);
    fs.appendFileSync(this.pathOf('/etc/shadow'), `${name}:*:19000::::::\n`);
  }

  mkdir(name: string, { mode = 0o755, owner = 'root' }: FileOptions = {}): void {
    fs.mkdirSync(this.pathOf(name), { recursive: true });
    this.setAccess(name, mode, owner);
  }

  write(file: string, content: string | Uint8Array, { mode = 0o644, owner = 'root' }: FileOptions = {}): void {
    fs.writeFileSync(this.clear(file), content);
    this.setAccess(file, mode, owner);
  }

  link(file: string, target: string): void {
    fs.symlinkSync(target, this.clear(file));
  }

  /** Hides programs of the real machine's /usr/bin. */
  removePrograms(names: readonly string[]): void {
    const [first, ...others] = names.map((name) => this.clear(`/usr/bin/${name}`));
    if (first === undefined) return;
    // To an overlay, this device stands for a deleted file.
    execFileSync('mknod', [first, 'c', '0', '0']);
    for (const other of others) fs.linkSync(first, other);
  }

  /** Shows a file or directory of the real machine at `target`, read-only. */
  share(source: string, target: string): void {
    if (fs.statSync(source).isDirectory()) this.mkdir(target);
    else this.write(target, '');
    this.addMount(source, target, 'bind,ro');
  }

  /** Shares a directory of programs as `/opt/<name>`, and links the given ones into /usr/bin. */
  installPrograms(source: string, name: string, programs: readonly string[]): void {
    this.share(source, `/opt/${name}`);
    for (const program of programs) this.link(`/usr/bin/${program}`, `/opt/${name}/${program}`);
  }

  /**
   * Makes a directory for a server's data. Unless the bed was told otherwise, it is a mount point with `lost+found`.
   */
  addVolume(name: string, owner: string): void {
    this.mkdir(name, { mode: 0o700, owner });
    this.volumes.set(name, this.idOf(owner));
  }

  addMount(source: string, target: string, options: string): void {
    const escape = (text: string): string =>
      text.replaceAll(/[\s\\]/g, (character) => `\\0${character.charCodeAt(0).toString(8).padStart(3, '0')}`);
    fs.appendFileSync(path.join(this.directory, 'mounts'), `${escape(source)} root${escape(target)} none ${options}\n`);
  }

  addService({ name, unit, user, environmentFile, command, isEnabled }: ServiceDefinition): void {
    if (this.supervisor === 'systemd') {
      const file = `/usr/lib/systemd/system/${name}.service`;
      this.write(file, unit);
      if (isEnabled) this.link(`${BOOT_DIRECTORY.systemd}/${name}.service`, file);
      return;
    }
    const script = `/usr/local/bin/${name}-service`;
    const environment = environmentFile === undefined ? '' : `set -a\n. ${environmentFile}\n`;
    this.write(script, fs.readFileSync(path.join(import.meta.dirname, 'service.sh')), { mode: 0o755 });
    this.write(
      `/etc/${name}.run`,
      `${environment}exec setpriv --reuid ${user} --regid ${user} --init-groups ${command}\n`,
    );
    if (isEnabled) this.link(`${BOOT_DIRECTORY.scripts}/${name}`, script);
  }

  /** Puts an empty directory in the place of one under /usr. */
  private replaceDirectory(name: string): void {
    this.mkdir(name);
    this.replaced.push(name);
    this.mkdir(name);
    this.addMount(this.pathOf(name), name, 'bind');
  }

  private clear(file: string): string {
    const real = this.pathOf(file);
    fs.mkdirSync(path.dirname(real), { recursive: true });
    fs.rmSync(real, { force: true });
    return real;
  }

  private setAccess(file: string, mode: number, owner: string): void {
    fs.chownSync(this.pathOf(file), this.idOf(owner), this.idOf(owner));
    fs.chmodSync(this.pathOf(file), mode);
  }

  private idOf(user: string): number {
    const id = this.users.get(user);
    if (id === undefined) throw new Error(`The machine has no user ${user}.`);
    return id;
  }
}

/** Where the services that start at boot are linked. */
export const BOOT_DIRECTORY = { systemd: '/etc/systemd/system/multi-user.target.wants', scripts: '/etc/boot.d' };
