import fs from 'node:fs';
import type { MemberId } from '../../raft/core/types.ts';
import { isBuiltIn } from '../../raft/native/machine-names.ts';
import { RefusedError, UsageError } from '../../errors.ts';
import { isNotData } from '../../system/not-data.ts';
import { isLoopback } from '../../raft/node/config-schema.ts';
import type { ClusterKind } from '../../live/cluster.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { yamlText } from '../../model/yaml-text.ts';
import type { LiveMember, MemberList } from '../../live/member-list.ts';
import { commandText, unquoted } from '../../model/command.ts';

/** A member that is to be started for the first time. */
interface Newcomer {
  readonly id: MemberId;
  readonly name: string;
  readonly address: string;
}

/** How this tool has reached the cluster. */
export interface Reached {
  readonly endpoints: readonly string[];
  /** `ca`: the authority that it was told to trust; null for those of the system. */
  readonly tls: { readonly ca?: string | null } | null;
}

/**
 * What a joining member is started with, one setting a line, as its own software spells them: flags quoted for a shell,
 * or lines of a configuration in YAML. etcd compares the list with what the cluster holds: every member, with exactly
 * the stored peer URLs.
 */
export function joinSettings(kind: ClusterKind, list: MemberList, newcomer: Newcomer, reached?: Reached): string[] {
  if (kind === 'etcd') return etcdSettings(list, newcomer);
  return kind === 'native' ? nativeSettings(list, newcomer) : hashicorpSettings(kind, list, newcomer, reached);
}

/**
 * The command that starts a joining member, over several lines that can be pasted together.
 * @param machine Of the embedded engine. Only the service itself can start a member with a machine of its own.
 */
export function startCommand(kind: ClusterKind, settings: readonly string[], id: MemberId, machine = 'kv'): string[] {
  if (settings.length === 0) return [];
  if (kind === 'etcd') return continued(['etcd', ...settings.map((flag) => `  ${flag}`)]);
  if (kind === 'vault') return [`vault server -config ${shellQuote(`${id}.hcl`)}`, ...settings];
  if (kind !== 'native') return continued([`${kind} agent -server`, ...settings.map((flag) => `  ${flag}`)]);
  const file = shellQuote(`${id}.yaml`);
  const writing = ["printf '%s\\n'", ...settings.map((line) => `  ${shellQuote(line)}`)];
  if (!isBuiltIn(machine)) {
    const options = `{ config: ${JSON.stringify(`${id}.yaml`)}, machine }`;
    return [
      ...continued([...writing, `  > ${file}`]),
      `# Then, in your service, with its state machine ${JSON.stringify(machine)}:`,
      `#   await initMember(${options});`,
      `#   await startMember(${options});`,
    ];
  }
  return continued([
    ...writing,
    `  > ${file} && ${commandText('node init', [], { config: unquoted(file) })}`,
    `  && ${commandText('node start', [], { config: unquoted(file) })}`,
  ]);
}

function continued(lines: readonly string[]): string[] {
  return lines.map((line, at) => (at === lines.length - 1 ? line : `${line} \\`));
}

function etcdSettings(list: MemberList, { name, address }: Newcomer): string[] {
  const others = list.members.filter((member) => !member.addresses.includes(address));
  const all = [
    ...others.flatMap((other) => other.addresses.map((url) => `${other.name}=${url}`)),
    `${name}=${address}`,
  ];
  const clients = clientUrlFor(address, others);
  // Where the files lie is not known here; these are the names that etcd's own guide uses.
  const certificates = (prefix: '' | 'peer-'): string[] => [
    `--${prefix}cert-file ${shellQuote(`${name}.crt`)}`,
    `--${prefix}key-file ${shellQuote(`${name}.key`)}`,
    `--${prefix}trusted-ca-file ca.crt`,
  ];
  return [
    `--name ${shellQuote(name)}`,
    `--data-dir ${shellQuote(`${name}.etcd`)}`,
    `--initial-cluster ${shellQuote(all.join(','))}`,
    '--initial-cluster-state existing',
    `--initial-advertise-peer-urls ${shellQuote(address)}`,
    `--listen-peer-urls ${shellQuote(address)}`,
    `--advertise-client-urls ${shellQuote(clients)}`,
    `--listen-client-urls ${shellQuote(clients)}`,
    ...(clients.startsWith('https:') ? certificates('') : []),
    ...(address.startsWith('https:') ? certificates('peer-') : []),
  ];
}

/**
 * On the host of its peer URL, with the scheme of the others, and as far from the peer port as theirs (2379 beside
 * 2380).
 */
function clientUrlFor(address: string, others: readonly LiveMember[]): string {
  const own = new URL(address);
  const model = others.find((other) => other.addresses.length > 0 && (other.clientUrls?.length ?? 0) > 0);
  const [peer, client] = [model?.addresses[0], model?.clientUrls?.[0]].map((url) => new URL(url ?? address));
  const distance = model === undefined ? -1 : portOf(client) - portOf(peer);
  const port = portOf(own) + distance;
  return `${client?.protocol ?? own.protocol}//${own.hostname}:${port > 0 && port < 65_536 ? port : 2379}`;
}

/** A URL leaves out the port that its scheme stands for. */
function portOf(url: URL | undefined): number {
  return Number(url?.port) || (url?.protocol === 'https:' ? 443 : 80);
}

function nativeSettings(list: MemberList, { id, name, address }: Newcomer): string[] {
  return [
    `clusterId: ${yamlText(list.clusterId)}`,
    ...(list.generation === undefined || list.generation === 0 ? [] : [`generation: ${list.generation}`]),
    ...(list.lineageId === undefined ? [] : [`lineageId: "${list.lineageId}"`]),
    `member: { id: ${yamlText(id)}, name: ${yamlText(name)} }`,
    `listen: ${yamlText(address)}`,
    'join: true',
    ...(list.machine !== undefined && isBuiltIn(list.machine) ? [`machine: ${list.machine}`] : []),
    `dataDir: ${yamlText(`${id}.data`)}`,
    `tls: { ca: ca.crt, cert: ${yamlText(`${id}.crt`)}, key: ${yamlText(`${id}.key`)} }`,
    ...(list.encrypted === true ? [`encryption: { keyFile: ${yamlText(`${id}.keys`)} }`] : []),
  ];
}

/** They find each other by gossip, from any server that is up; a node of Vault asks the active one, and is unsealed. */
function hashicorpSettings(
  kind: ClusterKind,
  list: MemberList,
  { name, address }: Newcomer,
  reached?: Reached,
): string[] {
  const others = list.members.filter((member) => member.healthy && !member.addresses.includes(address));
  const hosts = [...new Set(others.flatMap((other) => other.addresses.map((known) => known.replace(/:\d+$/, ''))))];
  if (kind === 'vault') return [vaultJoin(hosts[0] ?? 'localhost', reached), 'vault operator unseal'];
  return [
    `-node ${shellQuote(name)}`,
    `-data-dir ${shellQuote(`${name}.data`)}`,
    `-bind ${shellQuote(address.replace(/:\d+$/, ''))}`,
    ...hosts.map((host) => `-retry-join ${shellQuote(host)}`),
  ];
}

/** Joins through the endpoint that this tool has reached, unless that leads to a member only from this host. */
function vaultJoin(memberHost: string, reached: Reached | undefined): string {
  const [endpoint = `https://${memberHost}:8200`] = reached?.endpoints ?? [];
  const url = new URL(
    endpoint.includes('://') ? endpoint : `${reached?.tls === null ? 'http' : 'https'}://${endpoint}`,
  );
  if (isLoopback(`${url.hostname}:1`) && !isLoopback(`${memberHost}:1`)) url.hostname = memberHost;
  const authority = url.protocol === 'https:' && reached?.tls?.ca != null ? '-leader-ca-cert=@ca.crt ' : '';
  return `vault operator raft join ${authority}${shellQuote(url.origin)}`;
}

/** Peers are named by URL in etcd, by host:port elsewhere. @throws {UsageError} For the other spelling. */
export function checkPeerAddress(kind: ClusterKind, address: string): string {
  const isUrl = address.includes('://');
  if (kind === 'etcd' && !isUrl)
    throw new UsageError(
      `"${address}" is not a peer URL`,
      `etcd members know each other by URL: https://${address} or http://${address}, on the peer port`,
    );
  if (kind !== 'etcd' && isUrl)
    throw new UsageError(`"${address}" is not an address`, 'Write host:port, without a scheme: 10.0.0.14:7001');
  return address;
}

/**
 * A new member brings nothing with it: data of another life would be taken for its own.
 * @throws {RefusedError} `not-empty`.
 */
export function refuseUsedDirectory(directory: string): void {
  let names: string[];
  try {
    names = fs.readdirSync(directory).filter((name) => !isNotData(name));
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return;
    throw new UsageError(
      `${directory} cannot be read: ${(cause as NodeJS.ErrnoException).code ?? String(cause)}`,
      'Name the data directory of the new member, or leave out --data',
      { cause },
    );
  }
  if (names.length > 0)
    throw new RefusedError(
      'not-empty',
      `${directory} is not empty (${names.slice(0, 3).join(', ')}${names.length > 3 ? ', ...' : ''})`,
      'Stop its server and move its files to another directory: a new member begins with an empty one',
    );
}
