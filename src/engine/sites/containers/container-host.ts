import { spawn } from 'node:child_process';
import net from 'node:net';
import path from 'node:path';
import { UsageError } from '../../errors.ts';
import { CONTAINER_ABILITIES } from '../abilities.ts';
import { isLoopback, isWildcard } from '../../live/client-listener.ts';
import { type ShellCommand, shellCommand } from '../../model/command.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { joinAddress, splitAddress } from '../../system/route.ts';
import { readNetwork } from '../addresses.ts';
import {
  type Container,
  type ContainerFile,
  type Controls,
  type Host,
  HostError,
  type HostResult,
  type HostRunOptions,
  type Reach,
  type ReachOptions,
} from '../host.ts';
import { DEFAULT_HELPER_IMAGE } from '../kubernetes/helper-spec.ts';
import { LockLostError } from '../lock-holder.ts';
import { ServerShell } from '../server-shell.ts';
import { tether } from '../tether.ts';
import type { Transport, TransportOptions } from '../transport.ts';
import { tryConnection } from '../try-connection.ts';
import { type Engine, findEngineOf } from './engine.ts';
import { drillNetworkOf, type Entrance, entranceOf, entranceTo } from './entrance.ts';
import { Helper, insideNetworkOf, volumeFlags } from './helper.ts';
import { addressesOf, findNeighbours, hasProcess, type Inspected, isStopped, publishedAt } from './inspected.ts';
import { predictAddresses } from './next-address.ts';
import { localAddresses, reachPublished, resolveHere, THIS_MACHINE } from './this-machine.ts';

/** How the machine gets to an address that the container uses. */
type Way =
  | { readonly kind: 'direct' | 'published'; readonly address: string }
  | {
      readonly kind: 'relayed';
      readonly address: string;
      readonly entrance: Entrance;
      readonly startedAt: string | null;
    }
  | { readonly kind: 'stopped' }
  | { readonly kind: 'unpublished'; readonly container: Inspected };

/**
 * One container of Docker or Podman, whether it runs or not. On this machine, scripts run in a helper container. On any
 * other they run on the machine itself, where the volumes have other paths.
 */
export class ContainerHost implements Host, Container, Controls {
  readonly abilities = CONTAINER_ABILITIES;
  readonly container: Container = this;
  readonly controls: Controls = this;
  readonly name: string;
  readonly target: string;
  /** The address on which the server takes clients, if its settings name one. */
  listensOn: string | null = null;
  private found: Promise<Engine> | null = null;
  private helper: Promise<Helper> | null = null;
  private isLocked = false;
  private program = 'docker';
  private machineAddresses: readonly string[] = [];
  /** The ways that `reach` has found open. `forward` follows it at once, and need not ask the engine again. */
  private readonly opened = new Map<string, Way>();
  /** The image of its helpers. */
  readonly image: string;
  /** Set if scripts on this machine run in the server's own container. */
  private readonly shell: ServerShell | null;

  /** @param remote The way to machines other than this one. */
  constructor(
    private readonly remote: Transport,
    readonly machine: Host,
    readonly containerName: string,
    options: TransportOptions & { readonly engine?: Engine } = {},
  ) {
    this.name = this.isLocal ? containerName : machine.name;
    this.target = containerTarget(this.isLocal ? null : machine.target, containerName);
    this.image = options.helperImage ?? DEFAULT_HELPER_IMAGE;
    this.shell = options.avoidsHelpers === true ? new ServerShell(this.name) : null;
    if (options.engine !== undefined) this.found = Promise.resolve(options.engine);
  }

  get isLocal(): boolean {
    return this.machine === THIS_MACHINE;
  }

  async engine(): Promise<Engine> {
    try {
      const engine = await (this.found ??= findEngineOf(this.machine, this.containerName));
      this.program = engine.name;
      return engine;
    } catch (error) {
      this.found = null;
      throw error;
    }
  }

  async look(): Promise<Inspected> {
    const found = await (await this.engine()).inspect(this.containerName);
    if (found !== null) return found;
    throw new UsageError(
      `the container ${this.containerName} on ${this.machine.name} has been removed`,
      'Create it again without starting it, as "docker compose create" does. Then run the same command again',
    );
  }

  async run(script: string, args: readonly string[] = [], options: HostRunOptions = {}): Promise<HostResult> {
    if (!this.isLocal) return this.machine.run(script, args, options);
    try {
      if (this.shell === null) return await (await this.openHelper()).run(script, args, options);
      return await this.runIn(this.shell, script, args, options);
    } catch (error) {
      // Whoever reads the output must not wait for ever.
      if (options.output?.writableEnded === false) options.output.destroy();
      throw error;
    }
  }

  /** Runs scripts in the server's own container, which has to run and to have a shell. */
  inside(): Pick<Host, 'name' | 'run'> {
    return {
      name: this.name,
      run: async (script, args = [], options = {}) => {
        const words = ['exec', this.containerName, '/bin/sh', '-c', script, 'sh', ...args];
        // The engine is that of root, whoever runs the script in the container.
        if (!this.isLocal) return (await this.engine()).call(words, { ...options, asLoginUser: false });
        const shell = new ServerShell(this.name);
        return this.runIn(shell, script, args, options).finally(() => shell.close());
      },
    };
  }

  private async runIn(shell: ServerShell, script: string, args: readonly string[], options: HostRunOptions) {
    const { program } = await this.engine();
    const exec = (command: readonly string[]) =>
      tether(spawn(program, ['exec', '--interactive', this.containerName, ...command], { detached: true }));
    return shell.run(exec, script, args, options);
  }

  async forward(address: string): Promise<string> {
    const way = this.opened.get(address) ?? (await this.findWay(address));
    this.opened.delete(address);
    if (way.kind === 'relayed') return way.entrance.forward(way.address);
    if ('address' in way) return this.machine.forward(way.address);
    if (way.kind === 'unpublished') throw this.unpublished(way.container, address);
    throw new HostError(this.name, 'dropped', `the container at ${address} has stopped`, 'Run the same command again');
  }

  async reach(address: string, timeoutMs: number, options: ReachOptions = {}): Promise<Reach> {
    const way = await this.findWay(address);
    const answer = await this.tryWay(way, address, timeoutMs, options);
    if (answer === 'open' && options.toForward === true) this.opened.set(address, way);
    else this.opened.delete(address);
    return answer;
  }

  async reachAsServer(address: string, timeoutMs: number): Promise<Reach | null> {
    const own = await this.look();
    if (!hasProcess(own)) return null;
    if (this.isLocal) return tryConnection(insideNetworkOf(await this.engine(), own, this.image), address, timeoutMs);
    return tryConnection(own.HostConfig.NetworkMode === 'host' ? this.machine : this.inside(), address, timeoutMs);
  }

  async runProgram(words: readonly string[], timeoutMs: number): Promise<HostResult> {
    return (await this.engine()).call(['exec', this.containerName, ...words], { timeoutMs });
  }

  private async tryWay(way: Way, address: string, timeoutMs: number, options: ReachOptions): Promise<Reach> {
    if (way.kind === 'stopped') return 'closed';
    if (way.kind === 'relayed') return tryRelayed(way, timeoutMs, options);
    if (way.kind === 'published' && this.isLocal) return reachPublished(way.address, timeoutMs);
    if (way.kind !== 'unpublished') return this.machine.reach(way.address, timeoutMs, options);
    if (options.toForward === true) throw this.unpublished(way.container, address);
    const inside = insideNetworkOf(await this.engine(), way.container, this.image);
    const answer = await tryConnection(inside, address, timeoutMs);
    if (answer === null) throw this.unpublished(way.container, address);
    return answer;
  }

  guard(script: string | null, isLocked?: boolean): void {
    this.machine.guard?.(script, isLocked);
  }

  async close(): Promise<void> {
    this.shell?.close();
    await Promise.all([this.removeHelper(), this.machine.close()]);
  }

  async check(): Promise<void> {
    await this.look();
  }

  async mayRun(): Promise<boolean> {
    return !isStopped(await this.look());
  }

  async hostname(): Promise<string> {
    return (await this.look()).Config.Hostname;
  }

  async readNetwork(names: readonly string[]): Promise<{ own: string[]; resolved: Record<string, string[]> }> {
    const [own, all] = await Promise.all([this.look(), (await this.engine()).inspectAll()]);
    const outside = this.isLocal
      ? { own: [], resolved: await resolveHere(names) }
      : await readNetwork(this.machine, names);
    const resolve = (name: string): string[] => {
      const meant = net.isIP(name) === 0 ? findNeighbours(own, all, name) : [];
      if (meant.length > 0) return meant.flatMap(addressesOf);
      const added = addedAddress(own, name);
      return added === undefined ? (outside.resolved[name] ?? []) : [added];
    };
    return {
      // A server may be known by the address of its machine. All containers on this machine would share that.
      own: [...addressesOf(own), ...outside.own],
      resolved: Object.fromEntries(names.map((name) => [name, resolve(name)])),
    };
  }

  async predictAddresses(stopped: readonly Host[]): Promise<string[]> {
    // The others know a container on another machine by the address of that.
    if (!this.isLocal) return [];
    const near = stopped.filter((each) => each instanceof ContainerHost);
    const ids = await Promise.all(near.map(async (each) => (await each.look()).Id));
    return predictAddresses(await this.engine(), await this.look(), ids);
  }

  async readFile(file: string): Promise<ContainerFile> {
    return (await this.engine()).readFile(this.containerName, path.posix.resolve('/', file));
  }

  formatCommand(words: readonly string[]): string {
    const line = [this.program, 'exec', '-it', this.containerName, ...words].map(shellQuote).join(' ');
    return this.isLocal ? line : this.remote.formatCommand(this.machine.target, line).replace(' ', ' -t ');
  }

  startCommand(): ShellCommand {
    return this.onMachine([this.program, 'start', this.containerName]);
  }

  async findUnpauseCommand(): Promise<ShellCommand | null> {
    const isPaused = (await this.look()).State.Status === 'paused';
    return isPaused ? this.onMachine([this.program, 'unpause', this.containerName]) : null;
  }

  async volumeCommand(words: readonly string[]): Promise<ShellCommand> {
    if (!this.isLocal) return this.onMachine(words);
    const volumes = volumeFlags(await this.engine(), await this.look());
    const flags = ['--rm', '--user=0', '--network=none', '--security-opt=label=disable', ...volumes];
    return this.onMachine([this.program, 'run', ...flags, this.image, ...words]);
  }

  private onMachine(words: readonly string[]): ShellCommand {
    const { line } = shellCommand(...words);
    return { line: this.isLocal ? line : this.remote.formatCommand(this.machine.target, line) };
  }

  /** From now on, scripts run only in a helper of this name. @throws {HostError} If the name is taken. */
  async lockWith(name: string, holder: string): Promise<Helper> {
    const helper = await Helper.start(await this.engine(), await this.look(), this.image, { name, holder });
    const earlier = this.removeHelper();
    this.helper = Promise.resolve(helper);
    this.isLocked = true;
    await earlier;
    return helper;
  }

  async removeHelper(): Promise<void> {
    const { helper } = this;
    this.helper = null;
    this.isLocked = false;
    await (await helper?.catch(() => null))?.remove();
  }

  private async openHelper(): Promise<Helper> {
    const start = async (): Promise<Helper> => Helper.start(await this.engine(), await this.look(), this.image);
    const known = (this.helper ??= start());
    const helper = await known;
    if (!helper.hasEnded) return helper;
    if (this.isLocked) throw new LockLostError(this.name);
    if (this.helper === known) this.helper = null;
    return (this.helper ??= start());
  }

  private async findWay(address: string): Promise<Way> {
    const { host, port } = splitAddress(address);
    const own = await this.look();
    const bound = this.listensOn === null || isWildcard(this.listensOn) ? null : this.listensOn;
    const isOwn = isLoopback(host);
    const [meant] = isOwn ? [own] : findNeighbours(own, await (await this.engine()).inspectAll(), host);
    if (meant === undefined) return { kind: 'direct', address: joinAddress(addedAddress(own, host) ?? host, port) };
    if (!hasProcess(meant)) return { kind: 'stopped' };
    if (meant.HostConfig.NetworkMode === 'host') return { kind: 'direct', address: joinAddress(bound ?? host, port) };
    if (isOwn && bound !== null && isLoopback(bound)) return this.findWayToLoopback(own, joinAddress(bound, port));
    return this.findWayInto(meant, port, isOwn ? bound : host);
  }

  /** That is where Consul takes clients by default. Only a helper in the network of the container gets there. */
  private async findWayToLoopback(own: Inspected, address: string): Promise<Way> {
    if (!this.isLocal || this.shell !== null)
      throw new HostError(
        this.name,
        'forwarding',
        `the server in ${own.Name} takes clients only on the loopback of its container`,
        'Let it listen on 0.0.0.0',
      );
    const entrance = entranceOf(await this.engine(), own, this.image);
    return { kind: 'relayed', address, entrance, startedAt: own.State.StartedAt };
  }

  /** A private address may lead to something else, unless the machine is the gateway of the container's network. */
  private async findWayInto(container: Inspected, port: number, preferred: string | null): Promise<Way> {
    const networks = Object.values(container.NetworkSettings.Networks).filter(({ IPAddress }) => IPAddress !== '');
    const engine = await this.engine();
    const cut = this.isLocal ? drillNetworkOf(container) : null;
    const relayed = (entrance: Entrance, host: string): Way => ({
      kind: 'relayed',
      address: joinAddress(host, port),
      entrance,
      startedAt: cut === null ? null : container.State.StartedAt,
    });
    // Docker shows a gateway there that the machine does not have, and ports that are no longer published.
    if (cut !== null && engine.name === 'docker') return relayed(entranceTo(engine, cut.name, this.image), cut.address);
    const isBridged = ({ Gateway }: { Gateway: string }): boolean => this.machineAddresses.includes(Gateway);
    if (!networks.some(isBridged))
      this.machineAddresses = this.isLocal ? localAddresses() : (await readNetwork(this.machine, [])).own;
    const bridged = networks.filter(isBridged);
    const near = bridged.find(({ IPAddress }) => IPAddress === preferred) ?? bridged[0];
    if (near !== undefined) return { kind: 'direct', address: joinAddress(near.IPAddress, port) };
    if (cut !== null) return relayed(entranceTo(engine, cut.name, this.image), cut.address);
    const published = publishedAt(container, port);
    if (published !== null) return { kind: 'published', address: joinAddress(published.host, published.port) };
    // An internal network has no gateway, but the machine is on it.
    const first = networks.find(({ IPAddress }) => IPAddress === preferred) ?? networks[0];
    if (first === undefined) return { kind: 'unpublished', container };
    if (!this.isLocal) return { kind: 'direct', address: joinAddress(first.IPAddress, port) };
    return this.shell === null
      ? relayed(entranceOf(engine, container, this.image), first.IPAddress)
      : { kind: 'unpublished', container };
  }

  private unpublished({ Name }: Inspected, address: string): HostError {
    const { port } = splitAddress(address);
    return new HostError(
      this.name,
      'forwarding',
      `${this.machine.name} has no route to the container ${Name}, whose port ${port} is not published`,
      `Create the container with "--publish 127.0.0.1::${port}", or with the same under "ports" in its compose file`,
    );
  }
}

/**
 * A trial costs as much as the connection that follows it. In a drill, which is timed, it is therefore made once for each
 * start of a container. If the server ends without its container, the connection is then reset and not refused.
 */
async function tryRelayed(
  { entrance, address, startedAt }: Extract<Way, { kind: 'relayed' }>,
  timeoutMs: number,
  { toForward }: ReachOptions,
): Promise<Reach> {
  const listener = `${address} ${startedAt}`;
  if (toForward === true && startedAt !== null && entrance.answered.has(listener)) return 'open';
  const answer = (await tryConnection(entrance, address, timeoutMs)) ?? 'silent';
  if (answer === 'open') entrance.answered.add(listener);
  else entrance.answered.delete(listener);
  return answer;
}

/** The address that `--add-host` has given a name. */
function addedAddress({ HostConfig }: Inspected, name: string): string | undefined {
  const addresses = HostConfig.ExtraHosts.flatMap((entry) =>
    entry.startsWith(`${name}:`) ? entry.slice(name.length + 1) : [],
  );
  return addresses.find((address) => net.isIP(address) !== 0);
}

/** The machine whose routing rules govern a server. Null for a pod, and for a container on the operator's machine. */
export function machineOf(host: Host): Host | null {
  if (host instanceof ContainerHost) return host.isLocal ? null : host.machine;
  return host.container === undefined ? host : null;
}

export function containerTarget(machine: string | null, container: string): string {
  return `docker://${machine === null ? '' : `${machine}/`}${container}`;
}
