// Reads the facts of a host on which its cut depends.
import net from 'node:net';
import { addressOf, splitAddress } from '../../system/route.ts';
import { shellScript } from '../../system/shell-script.ts';
import { readNetwork } from '../addresses.ts';
import { type FirewallProgram, findStartingUnit, valuesIn } from '../kept-rules/kept-rules.ts';
import type { HostServer } from '../servers/find-server.ts';
import { installedServer } from '../servers/installed-server.ts';
import { runTask } from '../task.ts';
import type { CutRequest } from './cut.ts';
import { type Neighbours, parseNeighbours, readNeighbours } from './neighbours.ts';

export interface CutSurvey {
  readonly host: string;
  readonly program: FirewallProgram | null;
  /** Whether the kernel has IPv6, and the program cannot filter it. */
  readonly isIpv6Open: boolean;
  /** The unit that starts the server at boot, if it can be made to wait for the rules. */
  readonly unit: string | null;
  /** The two ends of this tool's connection, as sshd sees them. */
  readonly login: { readonly from: string; readonly to: string; readonly port: number } | null;
  /** Without loopback and link-local addresses. */
  readonly own: readonly string[];
  /** Those that look like a virtual address: secondary, or without a network. */
  readonly added: readonly string[];
  /** The IP addresses behind the peer and the client addresses in the server's settings. */
  readonly peerAddresses: readonly string[];
  readonly clientAddresses: readonly string[];
  readonly clientPort: number | null;
  /** All ports at which the server is used, by clients and by the other members. */
  readonly ports: readonly number[];
  readonly loginUid: number | null;
  /** Whether a copy of its product acts on other systems. */
  readonly actsOutside: boolean;
  readonly neighbours: Neighbours;
  readonly resolvers: readonly string[];
  readonly networkMounts: readonly string[];
  /** The IP addresses or the network that each allowed host stands for there. */
  readonly allowed: Readonly<Record<string, readonly string[]>>;
}

/** The usual spelling of an IP address, without a zone. Nothing for any other text. */
export function spellAddress(text: string): string[] {
  const address = text.replace(/%.*/, '').replace(/^::ffff:(?=.*\.)/i, '');
  if (net.isIPv6(address)) return [new net.SocketAddress({ address, family: 'ipv6' }).address];
  return net.isIPv4(address) ? [address] : [];
}

function parseLogin(connection: string): CutSurvey['login'] {
  const [client = '', , server = '', port = ''] = connection.trim().split(' ');
  const [[from], [to]] = [spellAddress(client), spellAddress(server)];
  return from !== undefined && to !== undefined && /^\d{1,5}$/.test(port) ? { from, to, port: Number(port) } : null;
}

const split = (addresses: readonly string[]) => addresses.map((each) => splitAddress(addressOf(each)));

/** Where the settings of a server let it listen, and what they advertise. */
async function readAddresses(server: HostServer) {
  const { product, settings } = server;
  const [rules, checks] = await Promise.all([product.loadJoinRules(), product.health.loadHostChecks?.()]);
  const installed = installedServer(server);
  const identity = await rules.identity(installed);
  const listener = product.client.readListener(settings);
  const peers = split(identity.address?.split(',') ?? []);
  const clients = split(listener?.advertised == null ? [] : [listener.advertised]);
  const configured = (await checks?.listeners({ ...installed, readConfiguration: async () => null })) ?? [];
  const named = [...peers, ...clients, ...split(configured.map(({ address }) => address))].map(({ port }) => port);
  const all = new Set([listener?.port ?? 0, ...named, ...(rules.ways?.listPeerPorts(installed.settings) ?? [])]);
  const ports = [...all].filter((port) => Number.isInteger(port) && port > 0 && port < 65_536);
  const usesUnixSockets = [...installed.settings.values()].some((value) => value.includes('unix://'));
  return { peers, clients, clientPort: listener?.port ?? null, ports, usesUnixSockets };
}

export async function surveyForCut(server: HostServer, request: CutRequest): Promise<CutSurvey> {
  const { host, product } = server;
  const { peers, clients, clientPort, ports, usesUnixSockets } = await readAddresses(server);
  const names = [...peers, ...clients, ...request.allowed].map((each) => each.host);
  const task = 'look at the network';
  const [output, session, { own, resolved }, others, pids = null] = await Promise.all([
    runTask(host, task, shellScript('sites/cut/shell/survey.sh'), [findStartingUnit(server)]),
    // sudo does not pass this variable on.
    runTask(host, task, 'id -u; printf %s "${SSH_CONNECTION-}"', [], { asLoginUser: true }),
    readNetwork(host, [...new Set(names.filter((name) => /^[\w:][\w.:-]*$/.test(name)))]),
    readNeighbours(server),
    server.findPids?.(),
  ]);
  const [uid = '', connection = ''] = session.split('\n');
  const loginUid = /^\d+$/.test(uid) ? Number(uid) : null;
  const values = (key: string): string[] => valuesIn(output, key);
  const resolve = (name: string): string[] =>
    (Object.hasOwn(resolved, name) ? (resolved[name] ?? []) : []).flatMap(spellAddress);
  const resolveAllowed = (name: string): string[] => {
    const [, address = '', bits] = /^(.*)\/(\d{1,3})$/.exec(name) ?? [];
    if (bits === undefined) return resolve(name);
    return spellAddress(address).flatMap((each) =>
      Number(bits) <= (net.isIPv4(each) ? 32 : 128) ? [`${each}/${Number(bits)}`] : [],
    );
  };
  return {
    host: host.name,
    program: (['nft', 'iptables'] as const).find((name) => values('program').includes(name)) ?? null,
    isIpv6Open: values('open').length > 0,
    unit: values('held')[0] ?? null,
    login: parseLogin(connection),
    own,
    added: values('added').flatMap(spellAddress),
    peerAddresses: peers.flatMap((each) => resolve(each.host)),
    clientAddresses: clients.flatMap((each) => resolve(each.host)),
    clientPort,
    ports,
    loginUid,
    actsOutside: product.recovery.copy.effects.length > 0,
    neighbours: parseNeighbours(others, {
      kind: server.service.kind,
      isPlain: server.program?.length === 1,
      usesUnixSockets,
      ports,
      pids,
      loginUid,
    }),
    resolvers: values('resolver').flatMap(spellAddress),
    networkMounts: values('mount'),
    allowed: Object.fromEntries(request.allowed.map((each) => [each.host, resolveAllowed(each.host)])),
  };
}
