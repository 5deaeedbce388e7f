// Tries the peer ports between the servers, in both directions.
import type { Host, Reach } from '../../../sites/host.ts';
import { reachAsServer, readMovingAddresses } from '../../../sites/inside-server.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { isLoopback } from '../../../live/client-listener.ts';
import { addressOf, joinAddress, splitAddress } from '../../../system/route.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import type { ServerFacts } from '../host/server-checks.ts';
import { isBroken, type TriedLink } from './links.ts';

/** A busy host may miss the first limit. */
const [FIRST_MS, SECOND_MS] = [2000, 4000];
/** In these states a server has answered, and waits for its peers or works with them. */
const EXPECTS_PEERS = ['serving', 'no-leader', 'sealed', 'empty', 'removed'];
const LISTENS = ['serving', 'no-leader'];

export interface Peer {
  readonly found: HostServer;
  readonly server: ServerFacts;
  readonly peerAddress: string | null;
  readonly isWell: boolean;
}

/** Tries every pair of which one is not well. The other pairs are tried only if the product hides closed ports. */
export async function tryLinks(peers: readonly Peer[]): Promise<TriedLink[]> {
  const targets = peers.filter(({ server }) => EXPECTS_PEERS.includes(server.state?.state ?? ''));
  // The host of a stopped server still has its network. A stopped container has none.
  const sources = peers.filter(({ server, found }) => server.isRunning || found.host.abilities.sharesServerNetwork);
  const tries = targets.map(async (to) => {
    const others = sources.filter((from) => from !== to);
    const callers = others.filter((from) => !(from.isWell && to.isWell));
    const wellCallers =
      to.found.product.health.hidesClosedPorts === true ? others.filter((from) => from.isWell && to.isWell) : [];
    const ports = callers.length + wellCallers.length === 0 ? [] : await findPorts(to);
    return Promise.all(ports.flatMap((port) => [tryPort(to, port, callers), tryFromOneFirst(to, port, wellCallers)]));
  });
  return (await Promise.all(tries)).flat(2);
}

/** The other callers are needed only if the first one fails, so a healthy cluster costs few connections. */
async function tryFromOneFirst(to: Peer, port: PeerPort, callers: readonly Peer[]): Promise<TriedLink[]> {
  const first = await tryPort(to, port, callers.slice(0, 1));
  return first.some(isBroken) ? [...first, ...(await tryPort(to, port, callers.slice(1)))] : first;
}

type PeerPort = Pick<TriedLink, 'address' | 'port'>;

async function findPorts({ found, peerAddress }: Peer): Promise<PeerPort[]> {
  if (peerAddress === null) return [];
  const { host: name, port } = splitAddress(addressOf(peerAddress));
  const host = await findPresentHost(found.host, name);
  if (host === undefined) return [];
  const gossip = found.product.health.gossipPort?.(found.settings) ?? 0;
  const raft: PeerPort = { address: joinAddress(host, port), port: 'raft' };
  return gossip > 0 ? [raft, { address: joinAddress(host, gossip), port: 'gossip' }] : [raft];
}

async function findPresentHost(host: Host, recorded: string): Promise<string | undefined> {
  const own = isLoopback(recorded) ? null : await readMovingAddresses(host);
  return own === null || own.includes(recorded) ? recorded : own[0];
}

async function tryPort(to: Peer, port: PeerPort, callers: readonly Peer[]): Promise<TriedLink[]> {
  if (callers.length === 0) return [];
  const mustListen = port.port === 'raft' && LISTENS.includes(to.server.state?.state ?? '');
  const [isListening, reaches] = await Promise.all([
    mustListen || reachFrom(to, port.address, FIRST_MS).then((reach) => reach === 'open'),
    Promise.all(callers.map((from) => reachFrom(from, port.address, FIRST_MS))),
  ]);
  const links = callers.map(async (from, at): Promise<TriedLink> => {
    const ends = { from: from.found.host.name, to: to.found.host.name };
    const link = { ...port, ...ends, isListening, reach: reaches[at] ?? null };
    return isBroken(link) ? { ...link, reach: await reachFrom(from, port.address, SECOND_MS) } : link;
  });
  return Promise.all(links);
}

function reachFrom({ found: { host } }: Peer, address: string, timeoutMs: number): Promise<Reach | null> {
  return unlessFailed(reachAsServer(host, address, timeoutMs));
}
