// Calls to the API server. They go through `kubectl proxy` on a private socket, which saves a process and a login for
// each call, and gives a status code where kubectl would print a sentence.
import type { InspectorErrorOptions } from '../../errors.ts';
import { type ShellCommand, shellCommand, type Word } from '../../model/command.ts';
import { printable } from '../../model/control-characters.ts';
import { isRecord, tryParseJson } from '../../model/is-record.ts';
import { type HttpAnswer, HttpClient, type HttpRequest, NoAnswerError } from '../../system/http.ts';
import type { PrivateListener } from '../../system/private-listener.ts';
import { withinTimeLimit } from '../../system/time-limit.ts';
import { sleep } from '../../system/wait.ts';
import { HostError, type HostFault } from '../host.ts';
import { newSocketPath } from '../tether.ts';
import { type ForwardLink, openForwardLink } from './forward-link.ts';
import { type Context, type Daemon, lastLine, startDaemon } from './kubectl.ts';
import type * as objects from './objects.ts';
import { openProxyHop } from './proxy-hop.ts';

interface Kinds {
  pods: objects.Pod;
  persistentvolumeclaims: objects.Claim;
  configmaps: objects.KeyedData;
  secrets: objects.KeyedData;
  events: objects.ClusterEvent;
  statefulsets: objects.StatefulSet;
  leases: objects.Lease;
  services: objects.ClusterService;
  endpointslices: objects.EndpointSlice;
  resourcequotas: objects.ResourceQuota;
  networkpolicies: objects.NetworkPolicy;
  nodes: objects.Node;
  persistentvolumes: objects.PersistentVolume;
  mutatingwebhookconfigurations: objects.WebhookConfiguration;
  validatingwebhookconfigurations: objects.WebhookConfiguration;
}

type Method = NonNullable<HttpRequest['method']>;

/** A running `kubectl proxy`. */
interface Proxy {
  readonly daemon: Daemon;
  readonly socketPath: string;
  readonly client: HttpClient;
}

/** Port-forwards need a kubectl of their own where the API server is behind a proxy. */
type Way = 'usual' | 'detour';

export type Kind = keyof Kinds;

export const API_GROUPS: Readonly<Partial<Record<Kind, string>>> = {
  statefulsets: 'apps',
  leases: 'coordination.k8s.io',
  endpointslices: 'discovery.k8s.io',
  networkpolicies: 'networking.k8s.io',
  mutatingwebhookconfigurations: 'admissionregistration.k8s.io',
  validatingwebhookconfigurations: 'admissionregistration.k8s.io',
};

/** The kinds that belong to no namespace. */
const OF_CLUSTER: readonly Kind[] = [
  'nodes',
  'persistentvolumes',
  'mutatingwebhookconfigurations',
  'validatingwebhookconfigurations',
];

const CALL_MS = 30_000;
const READ_ATTEMPTS = 3;
const FIRST_PAUSE_MS = 250;
const LONGEST_PAUSE_MS = 4000;
/** A call that the server asks to have repeated is repeated for this long, or until `--timeout` ends. */
const THROTTLED_MS = 240_000;
const TOO_MANY_REQUESTS = 429;
const UNAVAILABLE = 503;
export const SEE_ROLE = 'docs/reference/kubernetes.md has a Role with all rights that are needed';

/** The API server has refused a call, or did not answer it. */
export class ApiError extends HostError {
  /** The API server's own words. */
  readonly said: string;

  constructor(
    server: string,
    /** The HTTP status, or null without an answer. */
    readonly status: number | null,
    message: string,
    hint: string,
    { said = '', ...options }: InspectorErrorOptions & { readonly said?: string } = {},
  ) {
    const faults: Readonly<Record<number, HostFault>> = { 401: 'login', 403: 'refused' };
    super(server, faults[status ?? 0] ?? 'dropped', message, hint, options);
    this.said = said;
  }
}

export function hasStatus(error: unknown, ...codes: readonly number[]): error is ApiError {
  return error instanceof ApiError && codes.includes(error.status ?? 0);
}

/** Turns a failure with one of these codes into `fallback`. For `Promise.catch`. */
export function unless<T>(codes: readonly number[], fallback: T): (error: unknown) => T {
  return (error) => {
    if (hasStatus(error, ...codes)) return fallback;
    throw error;
  };
}

/**
 * The wait before a failed call is repeated, or null. A change is repeated only if it was surely not made.
 * @param isPatient Set for a call that may be made twice, while servers may be stopped.
 */
function choosePause(method: Method, { status, headers, body }: HttpAnswer, attempt: number, isPatient: boolean) {
  const ownMs = Math.min(FIRST_PAUSE_MS * 2 ** (attempt - 1), LONGEST_PAUSE_MS);
  const askedMs = parseRetryAfter(headers['retry-after']);
  const isThrottled = status === TOO_MANY_REQUESTS || (method === 'GET' && status === UNAVAILABLE && askedMs !== null);
  if (isThrottled) return Math.max(ownMs, askedMs ?? 0);
  // The API server explains its own failures, such as that of a webhook. The proxy and gateways do not.
  const isAway = status === 0 || status > 500 || (status === 500 && !isStatus(tryParseJson(body)));
  if (isPatient && isAway) return ownMs;
  const isTransient = method === 'GET' && (status === 0 || status >= 500);
  return isTransient && attempt < READ_ATTEMPTS ? ownMs : null;
}

function isStatus(value: unknown): value is Record<string, unknown> {
  return isRecord(value) && value['kind'] === 'Status';
}

/** The header holds either seconds or a date. */
function parseRetryAfter(header = ''): number | null {
  const pauseMs = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now();
  return Number.isNaN(pauseMs) ? null : pauseMs;
}

/** The objects of one namespace. Every method throws an `ApiError` if the call fails. */
export class Api {
  /** Throws if a change that had to wait may no longer be made, because another operator has taken the lease. */
  confirmChange: () => Promise<void> = () => Promise.resolve();

  /** Set while the lease is held. An API server that does not answer is then waited for. */
  isPatient = false;

  private readonly proxies = new Map<Way, Promise<Proxy>>();
  private hop: Promise<PrivateListener> | null = null;

  constructor(
    readonly context: Context,
    readonly namespace: string,
  ) {}

  /** Null if there is no such object. */
  get<K extends Kind>(kind: K, name: string, namespace = this.namespace): Promise<Kinds[K] | null> {
    return this.json<Kinds[K]>('GET', this.pathOf(kind, name, namespace)).catch(unless([404], null));
  }

  async list<K extends Kind>(kind: K, query: Readonly<Record<string, string>> = {}): Promise<Kinds[K][]> {
    const path = `${this.pathOf(kind)}?${new URLSearchParams(query).toString()}`;
    return (await this.json<{ items: Kinds[K][] }>('GET', path)).items;
  }

  create<K extends Kind>(kind: K, object: object, isDryRun = false): Promise<Kinds[K]> {
    return this.json('POST', `${this.pathOf(kind)}${isDryRun ? '?dryRun=All' : ''}`, object);
  }

  /** A strategic merge patch. It fails with 409 if it names a `resourceVersion` that the object no longer has. */
  patch<K extends Kind>(kind: K, name: string, changes: object, isDryRun = false): Promise<Kinds[K]> {
    return this.json('PATCH', `${this.pathOf(kind, name)}${isDryRun ? '?dryRun=All' : ''}`, changes);
  }

  /** It does nothing if the object is gone, or no longer meets the `preconditions`. A claim is never deleted. */
  async delete(
    kind: 'pods' | 'leases' | 'networkpolicies',
    name: string,
    options: { readonly gracePeriodSeconds?: number; readonly preconditions?: object } = {},
  ): Promise<void> {
    await this.json('DELETE', this.pathOf(kind, name), options).catch(unless([404, 409], null));
  }

  /** The end of a container's log, or null if it has none. */
  readLog(pod: string, container: string, lines: number): Promise<string | null> {
    const query = new URLSearchParams({ container, tailLines: String(lines), limitBytes: String(1024 ** 2) });
    return this.call('GET', `${this.pathOf('pods', pod)}/log?${query.toString()}`).catch(
      unless([400, 403, 404, 500], null),
    );
  }

  /** Whether the operator has a right. @param resource A kind, or a part of one such as `pods/exec`. */
  async may(verb: string, resource: string, name?: string): Promise<boolean> {
    const [kind, subresource] = resource.split('/') as [Kind, string?];
    const resourceAttributes = { namespace: this.namespace, verb, group: API_GROUPS[kind], subresource, name };
    const review = { spec: { resourceAttributes: { ...resourceAttributes, resource: kind } } };
    const path = '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews';
    return (await this.json<{ status: { allowed: boolean } }>('POST', path, review)).status.allowed;
  }

  /** Opens a link to the ports of a pod. Null if that is refused, or not answered in time. */
  async forward(pod: string, timeoutMs: number): Promise<ForwardLink | null> {
    const { socketPath } = await this.connect(this.context.detour === undefined ? 'usual' : 'detour');
    return openForwardLink(socketPath, `${this.pathOf('pods', pod)}/portforward`, timeoutMs);
  }

  /** A kubectl command for the operator to type, in this context and namespace. */
  command(...words: readonly Word[]): ShellCommand {
    return shellCommand('kubectl', ...this.context.flags, '-n', this.namespace, ...words);
  }

  /** @param type A strategic patch merges the items of a list by their names. */
  patchCommand(kind: string, name: Word, changes: object, type: 'merge' | 'strategic' = 'merge'): ShellCommand {
    return this.command('patch', kind, name, `--type=${type}`, '--patch', JSON.stringify(changes));
  }

  async close(): Promise<void> {
    const proxies = [...this.proxies.values()];
    this.proxies.clear();
    for (const proxy of proxies) (await proxy.catch(() => null))?.daemon.end();
    const { hop } = this;
    this.hop = null;
    (await hop)?.close();
  }

  private pathOf(kind: Kind, name?: string, namespace = this.namespace): string {
    const group = API_GROUPS[kind];
    const scope = OF_CLUSTER.includes(kind) ? [] : ['namespaces', namespace];
    const names = [scope, kind, name ?? []].flat().map(encodeURIComponent);
    return `/${group === undefined ? 'api' : `apis/${group}`}/v1/${names.join('/')}`;
  }

  private async json<T>(method: Method, path: string, body?: object): Promise<T> {
    const value = tryParseJson(await this.call(method, path, body));
    if (isRecord(value)) return value as T;
    throw this.failure(null, 'its answer is not JSON');
  }

  private async call(method: Method, path: string, body?: object): Promise<string> {
    const endsAt = performance.now() + withinTimeLimit(THROTTLED_MS);
    const needsLease = method !== 'GET' && !path.startsWith(this.pathOf('leases'));
    for (let attempt = 1; ; attempt += 1) {
      // Every patch and deletion of this tool names the state that it wants. A second creation would fail.
      const isPatient = this.isPatient && method !== 'POST';
      const answer = await this.send(method, path, body, isPatient);
      if (answer.status >= 200 && answer.status < 300) return answer.body;
      const pauseMs = choosePause(method, answer, attempt, isPatient);
      const isOver = pauseMs !== null && performance.now() + pauseMs >= endsAt;
      // The calls that clean up after this failure must not each wait as long again.
      if (isOver) this.isPatient = false;
      if (pauseMs === null || isOver) throw await this.explain(answer);
      await sleep(pauseMs);
      if (needsLease) await this.confirmChange();
    }
  }

  /** The status is 0 if there was no answer. */
  private async send(method: Method, path: string, body: object | undefined, isPatient: boolean): Promise<HttpAnswer> {
    const { client } = await this.connect();
    const type = method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json';
    const text = body === undefined ? '' : JSON.stringify(body);
    const headers = { 'content-type': type, 'content-length': String(Buffer.byteLength(text)) };
    try {
      return await client.ask(`http://localhost${path}`, { method, headers, body: text, timeoutMs: CALL_MS });
    } catch (error) {
      if (!(error instanceof NoAnswerError)) throw error;
      if (error.isTimeout && !isPatient) throw this.failure(null, error.message);
      return { status: 0, headers: {}, body: error.message };
    }
  }

  private async explain({ status, body }: HttpAnswer): Promise<ApiError> {
    if (status === TOO_MANY_REQUESTS) return this.failure(status, 'it answers that there are too many requests');
    const said = tryParseJson(body);
    if (isStatus(said)) return this.failure(status, printable(String(said['message'])));
    // The proxy itself has failed, and says why only on stderr.
    const { daemon } = await this.connect();
    await sleep(50);
    return this.failure(null, lastLine(`${body}\n${daemon.complaints()}`).replace(/^[EW]\d{4} [^\]]*\] /, ''));
  }

  private failure(status: number | null, reason: string): ApiError {
    const { name, server } = this.context;
    const where = `the Kubernetes API at ${server}${name === null ? '' : ` (context ${name})`}`;
    const unusable = (hint: string): ApiError =>
      new ApiError(server, status, `${where} cannot be used: ${reason}`, hint);
    if (status === null) return unusable('Check --context, your VPN and your login');
    if (status === TOO_MANY_REQUESTS)
      return unusable(
        'Wait until its load has fallen, or use a context without a rate limit. Then run the same command again',
      );
    if (status === 401)
      return new ApiError(server, status, `${where} does not accept your login`, 'Log in again, and check --context');
    const hint = status === 403 ? `Check your rights and the policies of the namespace; ${SEE_ROLE}` : '';
    return new ApiError(server, status, `Kubernetes refuses: ${reason}`, hint || 'Run the same command again', {
      said: reason,
    });
  }

  private async connect(way: Way = 'usual'): Promise<Proxy> {
    const start = (): Promise<Proxy> => {
      const started = this.proxies.get(way) ?? this.startProxy(way);
      this.proxies.set(way, started);
      return started;
    };
    const known = start();
    const proxy = await known;
    if (!proxy.daemon.hasEnded()) return proxy;
    if (this.proxies.get(way) === known) this.proxies.delete(way);
    return start();
  }

  private async startProxy(way: Way): Promise<Proxy> {
    const socketPath = newSocketPath();
    if (socketPath === null) throw this.failure(null, 'no directory for a socket can be made in TMPDIR or /tmp');
    // Rancher and other gateways serve a cluster below a path.
    const hasPath = /^\w+:\/\/[^/]+\/./.test(this.context.server);
    const words = ['proxy', `--unix-socket=${socketPath}`, ...(hasPath ? ['--append-server-path'] : [])];
    const { server, detour } = this.context;
    if (way === 'detour' && detour !== undefined) {
      const { address } = await (this.hop ??= openProxyHop(detour.proxy, server));
      words.push(`--server=${server.replace(/(?<=:\/\/)[^/]+/, address)}`, `--tls-server-name=${detour.serverName}`);
    }
    const daemon = await startDaemon(this.context, words);
    if (daemon.greeting === null) throw this.failure(null, lastLine(daemon.complaints()));
    return { daemon, socketPath, client: new HttpClient({ socketPath }) };
  }
}
