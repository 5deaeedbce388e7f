// The networks of an engine, and how a container is attached to them.
import net from 'node:net';
import { z } from 'zod';
import { tryParseJson } from '../../model/is-record.ts';
import type { Engine } from './engine.ts';
import type { Inspected } from './inspected.ts';

/** Docker's keys begin with a capital, and Podman's do not. */
const NETWORKS = z.array(
  z.union([
    z.object({ Name: z.string(), Internal: z.boolean() }).transform((it) => ({ name: it.Name, internal: it.Internal })),
    z.object({ name: z.string(), internal: z.boolean() }),
  ]),
);

export const ATTACHMENT = z.object({
  network: z.string(),
  /** The flags of `network connect` that attach the container in the same way again. */
  flags: z.array(z.string()),
});
export type Attachment = z.output<typeof ATTACHMENT>;

export function networksOf({ NetworkSettings }: Inspected): string[] {
  return Object.keys(NetworkSettings.Networks);
}

/** @throws {HostError} If the engine does not answer. */
export async function listNetworks(engine: Engine): Promise<string[]> {
  return (await engine.demand(['network', 'ls', '--format={{.Name}}'])).split('\n').filter((name) => name !== '');
}

/** Whether all these networks are internal. One that cannot be inspected is not. */
export async function areInternal(engine: Engine, names: readonly string[]): Promise<boolean> {
  const { stdout } = await engine.call(['network', 'inspect', ...names]);
  const found = NETWORKS.safeParse(tryParseJson(stdout)).data ?? [];
  return names.every((wanted) => found.some(({ name, internal }) => name === wanted && internal));
}

export async function createInternalNetwork(engine: Engine, name: string): Promise<void> {
  // With an address on the bridge, Docker would let the containers reach every service of the machine.
  // Podman needs that address for its name server, and gives the containers no route to any other.
  const closed = engine.name === 'docker' ? ['--opt=com.docker.network.bridge.inhibit_ipv4=true'] : [];
  await engine.demand(['network', 'create', '--internal', ...closed, name]);
}

export function attachmentsOf(container: Inspected): Attachment[] {
  return Object.entries(container.NetworkSettings.Networks).map(([network, endpoint]) => {
    const options: [string, readonly string[]][] = [
      ['alias', endpoint.Aliases.filter((alias) => !isShortId(container, alias))],
      ['ip', fixedAddresses(container, network).filter((address) => net.isIPv4(address))],
      ['ip6', fixedAddresses(container, network).filter((address) => net.isIPv6(address))],
      ['link-local-ip', endpoint.IPAMConfig?.LinkLocalIPs ?? []],
      ['link', endpoint.Links],
      ['driver-opt', Object.entries(endpoint.DriverOpts).map((pair) => pair.join('='))],
      ['gw-priority', endpoint.GwPriority ? [String(endpoint.GwPriority)] : []],
    ];
    return { network, flags: options.flatMap(([flag, values]) => values.map((value) => `--${flag}=${value}`)) };
  });
}

/** The names under which its neighbours find a container. */
export function namesOf(container: Inspected): string[] {
  const names = Object.entries(container.NetworkSettings.Networks).flatMap(([network, { Aliases }]) =>
    [container.Name, container.Config.Hostname, ...Aliases]
      .filter((name) => name !== '' && !isShortId(container, name))
      .flatMap((name) => [name, `${name}.${network}`]),
  );
  return [...new Set(names)];
}

/** The engines add this alias by themselves. */
function isShortId({ Id }: Inspected, name: string): boolean {
  return name === Id.slice(0, 12);
}

/** The addresses that were chosen for a container. Podman shows them only in the command that has created it. */
export function fixedAddresses({ NetworkSettings, Config }: Inspected, network: string): string[] {
  const chosen = NetworkSettings.Networks[network]?.IPAMConfig;
  const line = Config.CreateCommand.join(' ');
  const named = [...line.matchAll(/ --net(?:work)?[= ]([^\s:]+)(?::(\S+))?/g)].filter(([, name]) => name === network);
  const typed = named.flatMap(([, , options = '']) => [
    ...options.matchAll(/(?:^|,)ip6?=([^,]+)/g),
    ...line.matchAll(/ --ip6?[= ](\S+)/g),
  ]);
  const all = [chosen?.IPv4Address, chosen?.IPv6Address, ...typed.map(([, address]) => address)];
  return all.filter((address): address is string => address !== undefined && net.isIP(address) !== 0);
}
