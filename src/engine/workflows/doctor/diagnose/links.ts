// Decides which of the connections that were tried between the servers are faults, and whose.
import type { Reach } from '../../../sites/host.ts';

const PORTS = ['raft', 'gossip'] as const;

export interface LinkEnd {
  readonly host: string;
  /** Whether it is a healthy member that answers requests. */
  readonly isWell: boolean;
}

/** One connection from the network of a server to a peer port of another. */
export interface TriedLink {
  readonly from: string;
  readonly to: string;
  readonly address: string;
  readonly port: (typeof PORTS)[number];
  /** Null if it could not be tried. */
  readonly reach: Reach | null;
  /** Whether the server is known to listen at that address. */
  readonly isListening: boolean;
}

export interface LinkFindings {
  /** A sentence for each connection that fails, and that concerns this server. */
  readonly brokenLinks: readonly string[];
  /** Set if its connections were tried. `partly` means that some could not be. */
  readonly linksTried?: 'all' | 'partly' | undefined;
}

/**
 * A refusal is normal while nothing listens, as with a sealed Vault. The address for gossip is inferred from that of
 * Raft, so it counts only if the server was seen to listen there.
 */
export function isBroken({ reach, port, isListening }: TriedLink): boolean {
  return reach === 'silent' ? isListening || port === 'raft' : reach === 'closed' && isListening;
}

/** A failed connection is charged to the end that is cut off from all others, or else to each end that is not well. */
export function judgeLinks(own: LinkEnd, ends: readonly LinkEnd[], links: readonly TriedLink[]): LinkFindings {
  const mine = links.filter(({ from, to }) => from === own.host || to === own.host);
  if (own.isWell) return { brokenLinks: PORTS.flatMap((port) => findClosed(port, own, ends, links)).map(describeLink) };
  if (mine.length === 0) return { brokenLinks: [] };
  const isAtFault = (host: string): boolean =>
    ends.some((end) => end.host === host && !end.isWell) && isIsolated(host, links);
  const broken = mine
    .filter(isBroken)
    .filter(({ from, to }) => isAtFault(own.host) || !isAtFault(from === own.host ? to : from));
  // A server that nothing was tried to, such as a stopped one, is cut off only if it reaches none of the others.
  const isCalled = mine.some(({ to }) => to === own.host);
  const reachesAny = mine.some((link) => link.port === 'raft' && !isBroken(link));
  return {
    brokenLinks: isCalled || !reachesAny ? broken.map(describeLink) : [],
    linksTried: mine.some(({ reach }) => reach === null) ? 'partly' : 'all',
  };
}

/**
 * A server whose port for gossip is closed is declared failed, announces itself again, and so is well part of the time.
 * One whose port for Raft is closed is well until it misses its leader, or in Vault until it falls behind.
 * If no server can be reached at that port, the servers may use another network.
 */
function findClosed(
  port: TriedLink['port'],
  own: LinkEnd,
  ends: readonly LinkEnd[],
  links: readonly TriedLink[],
): TriedLink[] {
  const isWell = (host: string): boolean => ends.some((end) => end.host === host && end.isWell);
  const tried = links.filter((link) => link.port === port && link.reach !== null && isWell(link.from));
  const incoming = tried.filter(({ to }) => to === own.host);
  const isClosed = incoming.length > 1 && incoming.every(isBroken);
  return isClosed && tried.some(({ reach }) => reach === 'open') ? incoming : [];
}

/** Whether all connections to one of its ports fail, or all that it opens to one port of the others. */
function isIsolated(host: string, links: readonly TriedLink[]): boolean {
  return (['from', 'to'] as const).some((end) =>
    PORTS.some((port) => {
      const tried = links.filter((link) => link[end] === host && link.port === port && link.reach !== null);
      // A single connection does not show which of its ends is at fault.
      return tried.length > 1 && tried.every(isBroken);
    }),
  );
}

function describeLink({ from, to, address, reach }: TriedLink): string {
  return `a connection from ${from} to ${to} at ${address} ${reach === 'closed' ? 'is refused' : 'gets no answer'}`;
}
