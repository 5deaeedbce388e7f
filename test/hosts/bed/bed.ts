// A host has the real systemd as pid 1, sshd, a login user `ops` with sudo, a server with TLS, and its data on a mount
// point. It has no root login, and no Node unless it runs the embedded engine. A login finds no sed, grep, awk, find,
// ps or gzip.
//
// The machines share the kernel and the clock of the real one. systemd boots none of the distribution's units and has
// no D-Bus, so systemctl works only for root. A power-off kills every process, but loses no write that was not synced;
// test/crash covers that.
import fs from 'node:fs';
import path from 'node:path';
import type { Context } from 'mocha';
import {
  type IssuedCertificate,
  issueClient,
  issueMember,
  makeAuthority,
} from '../../../src/engine/raft/adapters/certificates.ts';
import { BIN, ROOT } from '../../helpers/cli.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import type { Disk, Supervisor } from './disk.ts';
import type { Installer } from './installer.ts';
import { LAPTOP, type MachineOptions, Machines, machinesMissing, type RunOptions } from './machines.ts';
import { outputOf, readOrEmpty, type Result, type Running, waitFor } from './processes.ts';
import { INSTALLERS, type ProductName } from './products/index.ts';
import { LAPTOP_USER } from './system.ts';

export { LAPTOP, type ProductName, type Result, type Running, waitFor };

export interface BedOptions {
  readonly product: ProductName | Installer;
  /** The members of the cluster; 3 by default. */
  readonly hosts?: number;
  /** Further hosts, on which the server is installed and configured, but has never been started. */
  readonly spares?: number;
  /** `systemd` by default. */
  readonly supervisor?: Supervisor;
  /** 1000 by default. Consul, Nomad and Vault take it in whole seconds. */
  readonly electionMs?: number;
  /** Leaves the timers of elections and of autopilot at the defaults of the product. Short ones hide waits. */
  readonly hasDefaultTimers?: boolean;
  /** `memory` by default. */
  readonly volumes?: MachineOptions['volumes'];
  /** An hour by default. */
  readonly lifeSeconds?: number;
  readonly isDetached?: boolean;
  /** Returns `MachineOptions.executable`. */
  readonly executable?: () => string;
  /** Changes the disk of a machine after the product has been installed, also at `wipe` and `reset`. */
  readonly customize?: (disk: Disk, n: number) => void;
}

export interface CliOptions extends RunOptions {
  /** With false, the environment has no certificates and no token. It never has endpoints. */
  readonly credentials?: boolean;
}

function installerOf({ product }: Pick<BedOptions, 'product'>): Installer {
  return typeof product === 'string' ? INSTALLERS[product] : product;
}

/** Why this bed cannot be started here; null if it can. */
export function bedMissing(options: BedOptions): string | null {
  return machinesMissing(options.supervisor) ?? installerOf(options).missing();
}

/** Starts a laptop and hosts with a healthy cluster. They end with `stop`, or with this process. */
export async function startBed(options: BedOptions): Promise<Bed> {
  const missing = bedMissing(options);
  if (missing !== null) throw new Error(missing);
  const { hosts = 3, spares = 0, supervisor = 'systemd', volumes = 'memory', lifeSeconds = 3600 } = options;
  const { directory } = await Machines.create({
    prefix: installerOf(options).name,
    count: hosts + spares,
    supervisor,
    volumes,
    lifeSeconds,
    isDetached: options.isDetached ?? false,
    executable: options.executable?.(),
  });
  const bed = new Bed(directory, options);
  try {
    await bed.reset();
    return bed;
  } catch (error) {
    await bed.stop();
    throw error;
  }
}

/** Gives the tests of the enclosing `describe` one bed, and skips them if there can be none. */
export function useBed(options: BedOptions): () => Bed {
  let bed: Bed | undefined;
  before(async function (this: Context) {
    skipWithout(this, bedMissing(options));
    bed = await startBed(options);
  });
  after(() => bed?.stop());
  return () => bed!;
}

/** Machines with one product on them. */
export class Bed extends Machines {
  readonly installer: Installer;
  /** The hosts that form the cluster at first. */
  readonly members: readonly number[];
  readonly electionMs: number;
  readonly hasDefaultTimers: boolean;

  constructor(
    directory: string,
    private readonly bedOptions: BedOptions,
  ) {
    super(directory);
    this.installer = installerOf(bedOptions);
    this.members = this.hosts.slice(0, bedOptions.hosts ?? 3);
    this.electionMs = bedOptions.electionMs ?? 1000;
    this.hasDefaultTimers = bedOptions.hasDefaultTimers ?? false;
  }

  /** `--host` with these hosts, and the commands for the service if there is no systemd. */
  hostFlags(hosts: readonly number[] = this.members): string[] {
    const script = `${this.installer.service}-service`;
    const service = ['--service-stop', `${script} stop`, '--service-start', `${script} start`];
    const names = hosts.map((n) => this.name(n)).join(',');
    return ['--host', names, ...(this.options.supervisor === 'scripts' ? service : [])];
  }

  endpoint(n: number): string {
    return this.installer.endpoint(this, n);
  }

  /** Runs the built command line on the laptop, in the home directory of an ordinary user. */
  cli(args: readonly string[], options?: CliOptions): Promise<Result> {
    return this.spawnCli(args, options).ended;
  }

  spawnCli(args: readonly string[], options?: CliOptions): Running {
    return this.spawnOnLaptop(['node', BIN, ...args], options);
  }

  /** Runs a TypeScript file of the work tree on the laptop. A relative path starts at the root of the work tree. */
  script(file: string, args: readonly string[] = [], options?: CliOptions): Promise<Result> {
    return this.spawnScript(file, args, options).ended;
  }

  spawnScript(file: string, args: readonly string[] = [], options?: CliOptions): Running {
    const loader = path.join(ROOT, 'node_modules/tsx/dist/loader.mjs');
    return this.spawnOnLaptop(['node', '--import', loader, path.resolve(ROOT, file), ...args], options);
  }

  /**
   * Runs a shell script on the laptop as its user. `raft-inspector`, `ssh` and the product's programs are in the PATH.
   */
  laptop(script: string, options?: CliOptions): Promise<Result> {
    return this.spawnOnLaptop(['sh', '-c', script], options).ended;
  }

  spawnOnLaptop(words: readonly string[], options: CliOptions = {}): Running {
    const credentials = options.credentials === false ? {} : this.installer.credentials(this);
    return this.spawn(LAPTOP, 'user', words, { ...options, env: { NO_COLOR: '1', ...credentials, ...options.env } });
  }

  /** Runs a client on the laptop, and returns its output. @throws If it fails. */
  async client(words: readonly string[], options?: CliOptions): Promise<string> {
    return outputOf(words.join(' '), await this.spawnOnLaptop(words, options).ended);
  }

  /** Where this process finds a file of the laptop. A relative path starts at the user's home. */
  laptopPath(file: string): string {
    return this.path(LAPTOP, path.resolve(LAPTOP_USER.home, file));
  }

  /** Resolves once the write is acknowledged. It goes through host `via`, or through any member that is on. */
  async put(key: string, value: string, via?: number): Promise<void> {
    const hosts = via === undefined ? this.members.filter((n) => this.isOn(n)) : [via];
    let attempts = 0;
    await waitFor(`the write of ${key}`, () => this.installer.put(this, hosts[attempts++ % hosts.length]!, key, value));
  }

  /** All keys that `put` has written, as host `n` has them. */
  readAll(n: number): Promise<Record<string, string>> {
    return waitFor(`the keys of ${this.name(n)}`, () => this.installer.readAll(this, n));
  }

  /** Waits until each of these hosts serves, and they are exactly the voters. */
  async waitHealthy(hosts: readonly number[] = this.members, withinMs?: number): Promise<void> {
    try {
      await waitFor('a healthy cluster', () => this.installer.checkHealth(this, hosts), withinMs);
    } catch (error) {
      const logs = hosts.map(async (n) => `\n-- ${this.name(n)}\n${this.isOn(n) ? await this.log(n, 8) : 'is off'}`);
      throw new Error(`${(error as Error).message}${(await Promise.all(logs)).join('')}`, { cause: error });
    }
  }

  async stopService(n: number): Promise<void> {
    const { service } = this.installer;
    await this.root(n, this.hasSystemd ? `systemctl stop ${service}` : `${service}-service stop`);
  }

  /** Starts the server, and unseals it if it is a Vault. It does not wait for a leader. */
  async startService(n: number): Promise<void> {
    const { service } = this.installer;
    const start = `systemctl reset-failed; systemctl start --no-block ${service}`;
    await this.root(n, this.hasSystemd ? start : `${service}-service start`);
    await this.installer.afterStart?.(this, n);
  }

  async restart(n: number): Promise<void> {
    await this.stopService(n);
    await this.startService(n);
  }

  async log(n: number, lines = 50): Promise<string> {
    const { service } = this.installer;
    const read = this.hasSystemd
      ? `journalctl -o cat -u ${service} -n ${lines}`
      : `tail -n ${lines} /var/log/${service}.log`;
    const { stdout, stderr } = await this.tryRoot(n, read);
    return stdout + stderr;
  }

  /** Replaces a host with a new machine, on which the server has its first settings, no data, and is not started. */
  async wipe(n: number): Promise<void> {
    await this.install(n, true);
    await this.powerOn(n, { services: false });
  }

  /** Makes everything new, the laptop too, and waits until the new cluster is healthy. */
  async reset(): Promise<void> {
    const all = [LAPTOP, ...this.hosts];
    await Promise.all(all.map((n) => this.powerOff(n)));
    await this.authority();
    await Promise.all(all.map((n) => this.install(n, this.members.includes(n))));
    await Promise.all(
      all.map((n) => this.powerOn(n, { services: n === LAPTOP || !this.installer.needsInitializeToStart })),
    );
    await this.installer.initialize?.(this);
    await this.waitHealthy();
  }

  /** A token, a key or another value that the installer has kept. Empty if there is none. */
  secret(name: string): string {
    return readOrEmpty(path.join(this.directory, `secret-${name}`));
  }

  keepSecret(name: string, value: string): string {
    fs.writeFileSync(path.join(this.directory, `secret-${name}`), value);
    return value;
  }

  /** Writes `ca.crt`, `<file>.crt` and `<file>.key` to a directory of machine `n`. The laptop's is for clients only. */
  async installCertificate(
    disk: Disk,
    n: number,
    place: { directory: string; file: string; owner: string; names?: readonly string[] },
  ): Promise<void> {
    const { directory, file, owner, names = [] } = place;
    const authority = await this.authority();
    const hosts = [this.name(n), this.address(n), 'localhost', '127.0.0.1', ...names];
    const { certificatePem, privateKeyPem } = await (n === LAPTOP
      ? issueClient(authority, { clusterId: 'staging', name: owner })
      : issueMember(authority, { clusterId: 'staging', memberId: this.name(n), hosts }));
    disk.write(`${directory}/ca.crt`, authority.certificatePem);
    disk.write(`${directory}/${file}.crt`, certificatePem);
    disk.write(`${directory}/${file}.key`, privateKeyPem, { mode: 0o600, owner });
  }

  private get hasSystemd(): boolean {
    return this.options.supervisor === 'systemd';
  }

  private async authority(): Promise<IssuedCertificate> {
    const kept =
      this.secret('authority') || this.keepSecret('authority', JSON.stringify(await makeAuthority('staging')));
    return JSON.parse(kept) as IssuedCertificate;
  }

  private install(n: number, isEnabled: boolean): Promise<void> {
    return this.format(n, async (disk) => {
      if (n === LAPTOP) {
        const { home, name: owner } = LAPTOP_USER;
        disk.mkdir(`${home}/pki`, { owner });
        await this.installCertificate(disk, n, { directory: `${home}/pki`, file: 'client', owner });
        await this.installer.installLaptop(this, disk);
      } else await this.installer.installHost(this, disk, n, isEnabled);
      this.bedOptions.customize?.(disk, n);
    });
  }
}
