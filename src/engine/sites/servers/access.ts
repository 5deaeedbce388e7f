import { UnreachableError, UsageError } from '../../errors.ts';
import { checkHost, HostError } from '../host.ts';
import { type ClientListener, isGlobalAddress, isLoopback, isWildcard } from '../../live/client-listener.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import type { Connection, PemTexts } from '../../live/connection.ts';
import { CLOSED, type EndpointState, endpointState, SILENT, isRefused } from '../../live/endpoint-state.ts';
import { probePort } from '../../live/probes.ts';
import { listUnread } from '../../model/host-rules.ts';
import { showList } from '../../model/measure-words.ts';
import type { AskOthers, OtherVoter, VoterAnswer } from '../../model/other-voters.ts';
import { addressOf, joinAddress, splitAddress } from '../../system/route.ts';
import { sleep } from '../../system/wait.ts';
import { askEndpoint } from '../endpoints/ask-endpoint.ts';
import { askOthersWith } from '../endpoints/ask-others.ts';
import type { HostServer } from './find-server.ts';
import { type KeyPair, nameIn, readCertificates, readKeyPair, type ServerFiles } from './host-certificates.ts';
import { type Destination, type Gateway, type HostRoute, routeThrough } from './route.ts';
import { repeatAfterStall } from '../../live/stalls.ts';

/** What the operator's flags, environment and profile give for one product. The endpoints may be empty. */
export type OperatorCredentials = (product: HostServer['product']) => Connection;

/** The part of a `HostServer` that is needed to talk to it. */
export interface ReachedServer extends Pick<HostServer, 'product' | 'settings' | 'foundIn'>, ServerFiles {
  readonly host: Gateway;
  readonly service?: HostServer['service'];
}

/**
 * Reaches the servers on the hosts, through ssh or directly. The operator's credentials come first. Without them, a
 * client certificate of a host is used, whose key is only ever held in memory.
 */
export interface ClusterAccess {
  /** Where a server takes clients, for screens and reports. If that is its loopback, the name of its host stands there. */
  endpoint(server: ReachedServer): string;
  /** Asks one server about itself. A server that does not answer is a result, and not an error. */
  ask(server: ReachedServer, timeoutMs: number): Promise<EndpointState>;
  /** Returns why this machine could not connect to a server that is stopped once it runs, or null if it could. */
  findBarrier(server: ReachedServer): Promise<HostError | null>;
  /** The endpoints of these servers in their order, with credentials. They can only be reached by its `route`. */
  connection(servers: readonly ReachedServer[]): Promise<Connection>;
  /** Opens the cluster through these servers. The caller closes it. */
  open(servers: readonly ReachedServer[], options?: Pick<Connection, 'memberMs'>): Promise<LiveCluster>;
  /** Asks the voters in a member's data whether they run, as the host of `server` reaches them. */
  askOthersFrom(server: ReachedServer): Promise<AskOthers>;
}

/** A server with everything that was read from its host to talk to it. */
interface Contact {
  readonly endpoint: string;
  readonly destination: Destination;
  readonly tls: PemTexts | null;
}

/** The time to open a tunnel, which is not taken from the time that a server has to answer. */
const TUNNEL_MS = 3000;
const FIRST_TUNNEL_MS = 10_000;
/** Long enough to try a tunnel and then the direct way. */
const BARRIER_MS = 15_000;

export function accessThroughHosts(credentials: OperatorCredentials): ClusterAccess {
  return new HostAccess(credentials);
}

/** Turns a connection to one server into one that another program on this machine can use while the hosts are open. */
export async function withoutRoute({ route, ...connection }: Connection, timeoutMs: number): Promise<Connection> {
  const [endpoint] = connection.endpoints;
  if (route === undefined || endpoint === undefined) return connection;
  const address = addressOf(endpoint);
  const dialled = await route.dial(address, AbortSignal.timeout(timeoutMs)).catch((cause: unknown) => {
    throw new UnreachableError(`${endpoint} does not accept connections`, 'Check that the server runs', { cause });
  });
  const name = connection.serverName ?? route.certificateName(address) ?? splitAddress(address).host;
  const serverName = connection.tls === null ? null : name;
  return { ...connection, endpoints: [endpoint.replace(address, dialled)], serverName };
}

class HostAccess implements ClusterAccess {
  /** A token may come from a pipe, which can be read only once. */
  private readonly given = new Map<string, Connection>();
  /** The host that each address stands for. */
  private readonly owners = new Map<string, string>();
  private readonly contacts = new WeakMap<ReachedServer, Promise<Contact>>();
  /** The last contact that could be read from each host. */
  private readonly known = new Map<string, Contact>();

  constructor(private readonly credentials: OperatorCredentials) {}

  endpoint(server: ReachedServer): string {
    const listener = server.product.client.readListener(server.settings);
    if (listener === null) return server.host.name;
    const { host, port, advertised, ownHost, isSecure } = listener;
    const bound = host !== null && !isWildcard(host) ? host : (ownHost ?? '');
    // Several servers may advertise one address, that of a load balancer.
    const address =
      [advertised ?? '', joinAddress(bound, port)].find(
        (each) => isGlobalAddress(each) && (this.owners.get(each) ?? server.host.name) === server.host.name,
      ) ?? joinAddress(server.host.name, port);
    this.owners.set(address, server.host.name);
    return server.product.client.usesPeerAddress ? address : `${isSecure ? 'https' : 'http'}://${address}`;
  }

  async ask(server: ReachedServer, timeoutMs: number): Promise<EndpointState> {
    const state = await this.askOnce(server, timeoutMs);
    // Through a tunnel, a server that has just ended looks like one that turns the client away.
    return isRefused(state.state) ? this.askOnce(server, timeoutMs) : state;
  }

  private async askOnce(server: ReachedServer, timeoutMs: number): Promise<EndpointState> {
    const endpoint = this.endpoint(server);
    // Credentials that cannot be read are the operator's mistake, and not a fact about the server.
    this.operator(server);
    try {
      const connection = await this.connection([server]);
      // The time for the server starts once the way to it is open.
      const port = await repeatAfterStall(
        Math.ceil(timeoutMs) + TUNNEL_MS,
        (call) => probePort(addressOf(endpoint), AbortSignal.timeout(call.timeoutMs), connection.route),
        { isMissed: (state) => state === 'silent' },
      );
      if (port === 'open') return await askEndpoint(server.product, connection, endpoint, timeoutMs);
      const doubt = port === 'closed' ? describeUnread(server, endpoint) : null;
      if (doubt !== null) return endpointState(endpoint, { ...SILENT, problem: `${doubt}. ${NAME_SETTINGS}` });
      const fault = connection.route.fault(addressOf(endpoint));
      return endpointState(
        endpoint,
        port === 'closed' ? CLOSED : { ...SILENT, problem: fault?.message ?? SILENT.problem },
      );
    } catch (error) {
      if (!(error instanceof HostError || error instanceof NoListenerError)) throw error;
      return endpointState(endpoint, { state: 'silent', problem: error.message });
    }
  }

  async findBarrier(server: ReachedServer): Promise<HostError | null> {
    const { route, endpoints } = await this.connection([server]);
    const address = addressOf(endpoints[0] ?? '');
    // A refused connection shows that the way is open.
    const port = await probePort(address, AbortSignal.timeout(BARRIER_MS), route);
    const doubt = port === 'closed' ? describeUnread(server, endpoints[0] ?? '') : null;
    if (doubt !== null && (await server.service?.isRunning()) === true)
      return new HostError(
        server.host.name,
        'refused',
        `the server on ${server.host.name} runs, but ${doubt}`,
        NAME_SETTINGS,
      );
    const fault = port === 'silent' ? route.fault(address) : null;
    return fault?.fault === 'forwarding' ? fault : null;
  }

  async connection(servers: readonly ReachedServer[]): Promise<Connection & { route: HostRoute }> {
    const [first] = servers;
    if (first === undefined) throw new UsageError('no server to connect to', 'Name the hosts with --host');
    const results = await Promise.allSettled(servers.map((server) => this.contact(server)));
    const contacts = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    if (contacts.length === 0) throw (results[0] as PromiseRejectedResult).reason;
    const hosts = contacts.map(({ destination }) => destination.host);
    return {
      ...this.operator(first),
      endpoints: contacts.map(({ endpoint }) => endpoint),
      tls: mergeTls(contacts.flatMap(({ tls }) => tls ?? [])),
      requiresTls: contacts.every(({ tls }) => tls !== null),
      route: routeThrough(destinationsOf(contacts), (own) => (own === undefined ? hosts : [])),
    };
  }

  async open(servers: readonly ReachedServer[], options?: Pick<Connection, 'memberMs'>): Promise<LiveCluster> {
    const connection = await this.connection(servers);
    const addresses = connection.endpoints.map(addressOf);
    const signal = AbortSignal.timeout(TUNNEL_MS);
    await Promise.any(addresses.map((address) => connection.route.dial(address, signal))).catch(() => {
      const faults = addresses.map((address) => connection.route.fault(address));
      if (faults[0] != null && !faults.includes(null)) throw faults[0];
    });
    return (servers[0] as ReachedServer).product.connect({ ...connection, ...options });
  }

  async askOthersFrom(server: ReachedServer): Promise<AskOthers> {
    const given = this.operator(server);
    const listener = server.product.client.readListener(server.settings);
    const own = listener === null ? null : await this.contact(server);
    let peer: KeyPair | null = null;
    return async (question) => {
      // Often no voter has to be asked, and then the key need not leave its host.
      peer ??= await readKeyPair(server, listener?.peerPair == null ? [] : [listener.peerPair]);
      // The other hosts that this command has talked to can say more about their servers than a Raft port does.
      const others = [...this.known.values()].filter(({ destination }) => destination.host !== server.host);
      const ask = askOthersWith({
        tls: own?.tls == null ? given.tls : mergeTls([own.tls, ...others.flatMap(({ tls }) => tls ?? [])]),
        peerTls: peer === null ? null : { ca: null, ...peer },
        endpoints: others.map(({ endpoint }) => endpoint),
        user: given.user ?? null,
        token: given.token ?? null,
        serverName: given.serverName ?? null,
        route: routeThrough(destinationsOf(others), (to) => (to?.isPublic === false ? [] : [server.host])),
      });
      const [answers, doubts] = await Promise.all([ask(question), checkPorts(server.host, question)]);
      return answers.map((answer) => (answer.life === 'silent' ? (doubts.get(answer.id) ?? answer) : answer));
    };
  }

  private operator({ product }: ReachedServer): Connection {
    const given = this.given.get(product.name) ?? this.credentials(product);
    this.given.set(product.name, given);
    return given;
  }

  private contact(server: ReachedServer): Promise<Contact> {
    let contact = this.contacts.get(server);
    if (contact === undefined) {
      this.contacts.set(server, (contact = this.readContact(server)));
      contact.then(
        (read) => this.known.set(server.host.name, read),
        () => this.contacts.delete(server),
      );
    }
    return contact;
  }

  private async readContact(server: ReachedServer): Promise<Contact> {
    const listener = server.product.client.readListener(server.settings);
    if (listener === null) throw new NoListenerError(server);
    const endpoint = this.endpoint(server);
    const destination = destinationOf(server, listener);
    if (server.host.container !== undefined) await openEarly(destination);
    if (!listener.isSecure) return { endpoint, destination, tls: null };

    const given = this.operator(server).tls;
    const found = await readCertificates(server, listener);
    const pair = given?.certificate == null ? await readKeyPair(server, found.clientPairs) : given;
    const ca = given?.ca ?? (found.trusted.join('') || null);
    // Clients use the advertised name. Without one, the certificate in the server's settings says what it is called.
    const { host } = splitAddress(listener.advertised ?? addressOf(endpoint));
    const certificateName = listener.advertised !== null || found.own === null ? host : nameIn(found.own, host);
    const tls = { ca, certificate: pair?.certificate ?? null, key: pair?.key ?? null };
    return { endpoint, destination: { ...destination, certificateName }, tls };
  }
}

/** A tunnel to a container needs a login of its own, which must not count towards the time of the first call. */
async function openEarly({ host, listensAt }: Destination): Promise<void> {
  const opened = host.reach(listensAt ?? '', TUNNEL_MS, { toForward: true }).catch(() => null);
  const waiting = new AbortController();
  await Promise.race([opened, sleep(FIRST_TUNNEL_MS, waiting.signal)]).finally(() => waiting.abort());
}

const NAME_SETTINGS = 'Name a file that has its addresses and ports with --from';

/** A closed port says nothing about a server whose real port may be in the settings that were not read. */
function describeUnread({ settings }: ReachedServer, endpoint: string): string | null {
  const unread = listUnread(settings);
  if (unread.length === 0) return null;
  return `its address for clients is not known: ${showList(unread)} could not be read, and nothing listens at ${endpoint}`;
}

class NoListenerError extends UsageError {
  constructor({ host, foundIn }: ReachedServer) {
    super(
      `the settings in ${foundIn} on ${host.name} name no TCP port for clients`,
      'Name the file with all settings of the server with --from',
    );
  }
}

function destinationOf(server: ReachedServer, { host, port }: ClientListener): Destination {
  // A container is reached from inside. Its own address may change, and means nothing on this machine.
  if (server.host.container !== undefined)
    return {
      host: server.host,
      listensAt: joinAddress('127.0.0.1', port),
      port,
      isPublic: false,
      certificateName: null,
    };
  const local = host !== null && isWildcard(host) ? (host === '::' ? null : '127.0.0.1') : host;
  return {
    host: server.host,
    listensAt: local === null ? null : joinAddress(local, port),
    port,
    isPublic: host === null || !isLoopback(host),
    certificateName: null,
  };
}

function destinationsOf(contacts: readonly Contact[]): Map<string, Destination> {
  return new Map(contacts.map(({ endpoint, destination }) => [addressOf(endpoint).toLowerCase(), destination]));
}

/** Trusts the authorities of all, and shows the first client certificate. */
function mergeTls(all: readonly PemTexts[]): PemTexts | null {
  const client = all.find(({ certificate }) => certificate !== null) ?? all[0];
  const ca = [...new Set(all.flatMap((tls) => tls.ca ?? []))].join('\n');
  return client === undefined ? null : { ...client, ca: ca || null };
}

/**
 * A voter counts as silent only if the host itself finds no open port at its addresses. Returns an answer for each voter
 * for which it finds one, or for which it cannot be asked.
 */
async function checkPorts(
  host: Gateway,
  { voters, timeoutMs }: { voters: readonly OtherVoter[]; timeoutMs: number },
): Promise<Map<string, VoterAnswer>> {
  const doubts = new Map<string, VoterAnswer>();
  const check = async (id: string, address: string): Promise<void> => {
    const doubt = (detail: string): void => void doubts.set(id, { id, life: 'unidentified', address, detail });
    try {
      if ((await host.reach(addressOf(address), timeoutMs)) === 'open') doubt('and did not identify itself in time');
    } catch (error) {
      doubt(`or may do so, since ${host.name} cannot be asked (${(error as Error).message})`);
    }
  };
  await Promise.all(voters.flatMap(({ id, addresses }) => addresses.map((address) => check(id, address))));
  // A connection that has just been cut off makes every address look silent.
  if (doubts.size < voters.length)
    await checkHost(host, { asLoginUser: true }).catch((error: unknown) => {
      const detail = `or may do so, since ${host.name} cannot be asked (${(error as Error).message})`;
      for (const { id, addresses } of voters)
        doubts.set(id, { id, life: 'unidentified', address: addresses[0] ?? id, detail });
    });
  return doubts;
}
