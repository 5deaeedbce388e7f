// Machines with a real Docker or Podman, each in namespaces of its own. There is no route out.
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { BIN } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { initOf, ownCgroup, startInit } from '../../hosts/bed/machines.ts';
import { outputOf, readOrEmpty, Running, sendSignal, SYSTEM_PATH, waitFor } from '../../hosts/bed/processes.ts';
import { BASH, buildImages, BUSYBOX } from '../../kubernetes/bed/images.ts';

export type EngineName = 'docker' | 'podman';

const PROGRAMS = process.env['RAFT_INSPECTOR_CONTAINERS_CACHE'] || path.join(os.tmpdir(), 'raft-inspector-containers');
const LIFE_SECONDS = 1800;

/** Why no engine can be started here; null if one can. */
export function containersMissing(): string | null {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'the bed of containers needs root on Linux';
  if (!fs.existsSync(`${PROGRAMS}/usr/sbin/dockerd`)) return 'Docker is missing (scripts/container-binaries.sh)';
  if (![BUSYBOX, BASH].every((file) => fs.existsSync(file)))
    return 'BusyBox is missing (scripts/kubernetes-binaries.sh)';
  if (!fs.existsSync('/usr/sbin/sshd')) return 'sshd is not installed';
  if (spawnSync('unshare', ['--mount', '--net', '--pid', '--fork', 'true']).status !== 0 || ownCgroup() === null)
    return 'the bed of containers needs namespaces and a writable cgroup2';
  return etcdBinariesMissing();
}

export class Machine {
  constructor(
    readonly name: string,
    readonly address: string,
    readonly engineName: EngineName,
    readonly directory: string,
  ) {}

  /** Starts a program as root. */
  spawn(words: readonly string[], input = ''): Running {
    return new Running(['-t', String(initOf(this.directory)), '-m', '-n', '-p', '-u', '-C', ...words], input);
  }

  /** @throws If the program fails. */
  async run(...words: string[]): Promise<string> {
    return outputOf(words.join(' '), await this.spawn(words).ended);
  }

  engine(...words: string[]): Promise<string> {
    return this.run(this.engineName, ...words);
  }
}

export class ContainerBed {
  readonly machines: Machine[] = [];
  /** The flags of `docker run` without which the images lack their programs. */
  programMounts: string[] = [];

  private constructor(readonly directory: string) {}

  /** Starts a machine for each engine. They end with `stop` or with this process. */
  static async start(...engines: EngineName[]): Promise<ContainerBed> {
    const bed = new ContainerBed(temporaryDirectory('raft-inspector-engines-'));
    const cgroup = path.join(ownCgroup()!, path.basename(bed.directory));
    fs.mkdirSync(cgroup);
    const holder = ['sh', path.join(import.meta.dirname, '../../hosts/bed/network.sh'), bed.directory, cgroup];
    const pid = await startInit(bed.directory, [...holder, String(LIFE_SECONDS), 'stdin'], 'pipe');
    try {
      execFileSync('nsenter', ['-t', String(pid), '-n', 'ip', '-batch', '-'], {
        input: 'link set lo up\naddress add 198.18.0.1/24 dev bridge0\n',
      });
      for (const [at, engine] of engines.entries())
        bed.machines.push(new Machine(`m${at + 1}`, `198.18.0.${at + 11}`, engine, bed.file(`m${at + 1}`)));
      bed.writeFiles();
      await Promise.all(bed.machines.map((machine) => bed.boot(machine, cgroup, pid)));
      return bed;
    } catch (error) {
      await bed.stop();
      throw error;
    }
  }

  file(name: string): string {
    return path.join(this.directory, name);
  }

  /**
   * Starts the built command line in the directory `work`.
   * @param on Without it, the command runs on a laptop, which must name the machines with `--host`.
   */
  spawnCli(words: readonly string[], on?: Machine, env: Record<string, string> = {}): Running {
    const variables = { PATH: SYSTEM_PATH, HOME: this.file('work'), NO_COLOR: '1', ...env };
    const assigned = Object.entries({ RAFT_INSPECTOR_SSH: this.file('ssh'), ...variables }).map((each) =>
      each.join('='),
    );
    const line = ['env', '-i', '-C', this.file('work'), ...assigned, process.execPath, BIN, ...words];
    // Without these, root may no more look into the directories of other users than a member of the docker group may.
    const unprivileged = ['setpriv', '--bounding-set=-dac_override,-dac_read_search'];
    return (
      on?.spawn([...(on.engineName === 'docker' ? unprivileged : []), ...line]) ??
      new Running(['-t', String(initOf(this.directory)), '-n', ...line])
    );
  }

  /** Types a line that the tool has printed, on a machine or on the laptop. */
  spawnShell(line: string, on?: Machine): Running {
    const words = ['env', `PATH=${this.file('bin')}:${SYSTEM_PATH}`, 'sh', '-c', line];
    return on?.spawn(words) ?? new Running(['-t', String(initOf(this.directory)), '-n', ...words]);
  }

  async stop(): Promise<void> {
    const pid = initOf(this.directory);
    if (pid !== null) sendSignal(pid, 'SIGKILL');
    await waitFor('the bed to be removed', () => !fs.existsSync(this.directory), 60_000, 20);
  }

  private writeFiles(): void {
    fs.mkdirSync(this.file('work'));
    const mounts = buildImages(this.file('images'));
    this.programMounts = mounts.map(({ source, destination }) => `--volume=${source}:${destination}:ro`);
    const key = this.file('key');
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
    const server = [`HostKey ${key}`, `AuthorizedKeysFile ${key}.pub`, 'StrictModes no', 'PidFile none', 'UsePAM yes'];
    fs.writeFileSync(this.file('sshd_config'), `${server.join('\n')}\n`);
    const client = [
      `IdentityFile ${key}\nUserKnownHostsFile ${this.file('known_hosts')}\nStrictHostKeyChecking accept-new`,
      ...this.machines.map(({ name, address }) => `Host ${name}\nHostName ${address}`),
    ];
    fs.writeFileSync(this.file('ssh_config'), `${client.join('\n')}\n`);
    fs.writeFileSync(this.file('ssh'), `#!/bin/sh\nexec /usr/bin/ssh -F ${this.file('ssh_config')} "$@"\n`, {
      mode: 0o755,
    });
    fs.mkdirSync(this.file('bin'));
    fs.symlinkSync(this.file('ssh'), this.file('bin/ssh'));
  }

  private async boot(machine: Machine, cgroup: string, network: number): Promise<void> {
    const { directory, engineName, address } = machine;
    fs.mkdirSync(directory);
    const enter = ['nsenter', '-t', String(network), '-m', '-n', '-p'];
    const unshare = ['unshare', '--mount', '--uts', '--net', '--ipc', '--pid', '--fork', '--kill-child'];
    const script = ['sh', path.join(import.meta.dirname, 'machine.sh'), directory, cgroup, PROGRAMS, engineName];
    await startInit(directory, [...enter, ...unshare, ...script, address, String(network)], 'ignore');
    const isUp = async (): Promise<unknown> => fs.existsSync(`${directory}/booted`) && machine.engine('info');
    await waitFor(`${engineName} to start`, isUp, 150_000, 500).catch((error: Error) => {
      const logs = ['console', 'dockerd.log'].map((name) => readOrEmpty(`${directory}/${name}`).slice(-1500));
      throw new Error([error.message, ...logs].join('\n'));
    });
    await machine.engine('load', '--input', this.file('images/images.tar'));
  }
}
