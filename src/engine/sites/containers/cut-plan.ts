// Decides whether containers can be cut off, and how.
import net from 'node:net';
import { isLoopback, isWildcard } from '../../live/client-listener.ts';
import { showList } from '../../model/measure-words.ts';
import { hostOf } from '../../system/route.ts';
import type { HostServer } from '../servers/find-server.ts';
import type { Engine } from './engine.ts';
import { addressesOf, type Inspected } from './inspected.ts';
import { areInternal, fixedAddresses, namesOf, networksOf } from './networks.ts';

export interface CutTarget {
  readonly server: Pick<HostServer, 'settings'> & { readonly facts: Pick<HostServer['facts'], 'peerAddresses'> };
  readonly engine: Engine;
  readonly container: Inspected;
}

export type CutPlan =
  /** They are moved to an internal network of the drill. */
  | { readonly kind: 'move' }
  /** They need their addresses, and their networks are internal and have no other containers. */
  | { readonly kind: 'stay' }
  | { readonly kind: 'none'; readonly gap: string };

/** The values of `--network` with which a container cannot be attached to another network. */
const FIXED_MODE = /^(?:host|none|slirp4netns|pasta|container|ns)(?::|$)/;

export async function planCut(targets: readonly CutTarget[]): Promise<CutPlan> {
  const gap = whyNoNetwork(targets);
  if (gap !== null) return { kind: 'none', gap };
  const tie = whyTied(targets);
  if (tie === null) return { kind: 'move' };
  if (await areAlone(targets)) return { kind: 'stay' };
  const ways = 'Let the servers use the names of their containers, or give them an internal network of their own';
  return { kind: 'none', gap: `${tie}, so the containers cannot be moved to another network. ${ways}` };
}

/** Whether the networks of these containers are internal, and no other container can start on them. */
export async function areAlone(targets: readonly CutTarget[]): Promise<boolean> {
  const engine = targets[0]?.engine;
  const networks = [...new Set(targets.flatMap(({ container }) => networksOf(container)))];
  if (engine === undefined || networks.length === 0) return false;
  const [all, isInternal] = await Promise.all([engine.inspectAll(), areInternal(engine, networks)]);
  const others = all.filter(({ Id }) => !targets.some(({ container }) => container.Id === Id));
  return isInternal && !others.some((other) => networksOf(other).some((name) => networks.includes(name)));
}

function whyNoNetwork(targets: readonly CutTarget[]): string | null {
  if (targets.some(({ engine }) => !engine.isLocal))
    return 'containers are cut off only on the machine that runs this command. Run it there, with all containers on that machine';
  if (new Set(targets.map(({ engine }) => engine.name)).size > 1)
    return 'some of the containers belong to Docker and some to Podman, so they cannot share a network';
  const fixed = targets.find(({ container }) => FIXED_MODE.test(container.HostConfig.NetworkMode))?.container;
  if (fixed === undefined) return null;
  const mode = fixed.HostConfig.NetworkMode;
  return `the container ${fixed.Name} has the network mode ${mode}, which cannot be changed. Create it on a bridge network`;
}

/** Why the servers would not find each other on another network, or null. */
function whyTied(targets: readonly CutTarget[]): string | null {
  const addresses = targets.flatMap(({ container }) => [
    ...addressesOf(container),
    ...networksOf(container).flatMap((network) => fixedAddresses(container, network)),
  ]);
  for (const { server, container } of targets) {
    const text = [...server.settings.values(), ...container.HostConfig.ExtraHosts].join(' ');
    const used = [...new Set(addresses)].filter((address) => mentions(text, address));
    if (used.length > 0) return `the settings of ${container.Name} hold the address ${showList(used)}`;
    const own = [container.Config.Hostname, ...namesOf(container)].map((name) => name.toLowerCase());
    const foreign = peerHostsOf(server).find((host) => !own.includes(host.toLowerCase()));
    if (foreign !== undefined)
      return `the other members reach ${container.Name} at ${foreign}, which is not a name of that container`;
  }
  return null;
}

/** The hosts at which the settings say that other members reach a server. Empty if it picks an address at its start. */
function peerHostsOf({ facts }: CutTarget['server']): string[] {
  const written = facts.peerAddresses.filter((address) => !address.includes('{{'));
  return written.map(hostOf).filter((host) => !isWildcard(host) && !isLoopback(host));
}

function mentions(text: string, address: string): boolean {
  const words: readonly string[] = text.match(net.isIPv4(address) ? /[\d.]+/g : /[\da-f:]+/gi) ?? [];
  return words.includes(address);
}
