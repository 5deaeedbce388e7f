import net from 'node:net';
import type { LiveMember, MemberList } from '../../live/member-list.ts';
import { continueLines, type MembershipRules, type NewMember } from '../../live/membership-rules.ts';
import { shellQuote } from '../../model/shell-quote.ts';

export const membership: MembershipRules = {
  assignsIds: true,
  joinsByItself: false,
  // etcd rejects a server that has not been added.
  startsBeforeAdd: false,
  rejoinsWithOldId: false,
  learnsNewAddresses: false,
  addressAdvice: null,
  hasPeerUrls: true,
  rejoinMs: 5000,
  beforeRemoval: null,
  joinSettings,
  startCommand: (settings) => continueLines(['etcd', ...settings.map((flag) => `  ${flag}`)]),
  guesses: 'the data directory, the client port, and the names of any certificate files',
  joinChanges,
  joinSteps(list, member) {
    const cluster = initialCluster(list, member);
    return [
      {
        text: 'With its old settings it may found a new, empty cluster. In an environment file, set:',
        command: `ETCD_INITIAL_CLUSTER=${shellQuote(cluster)}\nETCD_INITIAL_CLUSTER_STATE=existing`,
      },
      {
        text: 'Or, in a static pod manifest or a unit, set:',
        command: `--initial-cluster=${cluster}\n--initial-cluster-state=existing`,
      },
    ];
  },
};

export interface PeerList {
  readonly members: readonly Pick<MemberList['members'][number], 'name' | 'addresses'>[];
}

/** etcd compares `--initial-cluster` with its member list, so it must name every member with exactly the stored peer URLs. */
function initialCluster({ members }: PeerList, { name, address }: NewMember): string {
  const own = address.split(',');
  const others = members.filter((member) => !member.addresses.some((url) => own.includes(url)));
  // The URLs of one name count as one member. The names of the others are not compared, so a repeated one gets a number.
  const distinct = others.map((member, at) => {
    const isRepeated = others.slice(0, at).some((earlier) => earlier.name === member.name);
    return isRepeated ? { ...member, name: `${member.name}-${at + 1}` } : member;
  });
  return [...distinct, { name, addresses: own }]
    .flatMap((member) => member.addresses.map((url) => `${member.name}=${url}`))
    .join(',');
}

/** The settings that make an installed etcd join. It refuses to start with both a discovery and `--initial-cluster`. */
export function joinChanges(list: PeerList, member: NewMember): Record<string, string | null> {
  return {
    'initial-cluster': initialCluster(list, member),
    'initial-cluster-state': 'existing',
    'force-new-cluster': null,
    discovery: null,
    'discovery-srv': null,
    'discovery-endpoints': null,
    'discovery-token': null,
  };
}

function joinSettings(list: MemberList, { name, address }: NewMember): string[] {
  const others = list.members.filter((member) => !member.addresses.includes(address));
  const clients = guessClientUrl(address, others);
  // The real paths are not known here. These are the file names that etcd's own guide uses.
  const certificates = (prefix: '' | 'peer-'): string[] => [
    `--${prefix}cert-file ${shellQuote(`${name}.crt`)}`,
    `--${prefix}key-file ${shellQuote(`${name}.key`)}`,
    `--${prefix}trusted-ca-file ca.crt`,
  ];
  return [
    `--name ${shellQuote(name)}`,
    `--data-dir ${shellQuote(`${name}.etcd`)}`,
    `--initial-cluster ${shellQuote(initialCluster(list, { id: name, name, address }))}`,
    '--initial-cluster-state existing',
    `--initial-advertise-peer-urls ${shellQuote(address)}`,
    `--listen-peer-urls ${shellQuote(listenUrl(address))}`,
    `--advertise-client-urls ${shellQuote(clients)}`,
    `--listen-client-urls ${shellQuote(listenUrl(clients))}`,
    ...(clients.startsWith('https:') ? certificates('') : []),
    ...(address.startsWith('https:') ? certificates('peer-') : []),
  ];
}

/** etcd listens only on addresses, so a host name becomes all addresses of the machine, or loopback if it names that. */
function listenUrl(advertised: string): string {
  const url = new URL(advertised);
  if (net.isIP(url.hostname.replaceAll(/[[\]]/g, '')) !== 0) return advertised;
  return `${url.protocol}//${/(?:^|\.)localhost$/.test(url.hostname) ? '127.0.0.1' : '0.0.0.0'}:${effectivePort(url)}`;
}

/**
 * Uses the host of the peer URL. The scheme, and the distance between the client port and the peer port (as from 2379 to
 * 2380), are copied from another member.
 */
function guessClientUrl(address: string, others: readonly LiveMember[]): string {
  const own = new URL(address);
  const model = others.find((other) => other.addresses.length > 0 && (other.clientUrls?.length ?? 0) > 0);
  const [peer, client] = [model?.addresses[0], model?.clientUrls?.[0]].map((url) => new URL(url ?? address));
  const distance = model === undefined ? -1 : effectivePort(client) - effectivePort(peer);
  const port = effectivePort(own) + distance;
  return `${client?.protocol ?? own.protocol}//${own.hostname}:${port > 0 && port < 65_536 ? port : 2379}`;
}

/** `URL.port` is empty for the default port of the scheme. */
function effectivePort(url: URL | undefined): number {
  return Number(url?.port) || (url?.protocol === 'https:' ? 443 : 80);
}
