import type { z } from 'zod';
import { RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import type { MemberId, MembershipChange } from '../../../model/raft.ts';
import type {
  CallOptions,
  ChangeOptions,
  ChangeOutcome,
  ConfirmOptions,
  DrillKeyStore,
  KvAccess,
  LiveCluster,
  LockStore,
  ReplicaComparison,
  SilentMember,
  SnapshotOffer,
  VoteMigration,
  PartKind,
  PromotionDelay,
} from '../../../live/cluster.ts';
import { askInTurn } from '../../../live/ask-in-turn.ts';
import type { Connection } from '../../../live/connection.ts';
import {
  type LeaderView,
  type LiveMember,
  type MemberList,
  memberOf,
  nameOf,
  toleranceOf,
} from '../../../live/member-list.ts';
import { isDenied, refusalHint, unlessFailed, unlessRejected } from '../../../live/failures.ts';
import { Patience } from '../../../live/patience.ts';
import { refuseMixed } from '../../../live/mixed-clusters.ts';
import { type UnreadEndpoint, unreadEndpoint } from '../../../live/unread-endpoints.ts';
import type { ObjectAccess } from '../../../live/objects.ts';
import { type Ask, ConsulKv } from './consul-kv.ts';
import { toClusterView } from './cluster-view.ts';
import { CUBBYHOLE, NomadVariables, VaultSecrets } from './drill-keys.ts';
import { Contacts, isRunning, isUnreported } from './contacts.ts';
import { findFailingFollowers } from './confirm-followers.ts';
import {
  isLeaderless,
  mostUsefulFailure,
  toDenial,
  toForeignAnswer,
  toHttpFailure,
  toNoAnswerFailure,
  toUncheckedToken,
  type Effect,
} from './failures.ts';
import { NomadLock } from './nomad-lock.ts';
import { NomadObjects } from './nomad-objects.ts';
import { VaultObjects } from './vault-objects.ts';
import { findActiveNode, isOpenBao } from './openbao.ts';
import { compareReplicas } from './replicas.ts';
import { downloadSnapshot } from './snapshot-download.ts';
import type { AbortableRequest, HttpAnswer, HttpClient, HttpRequest } from '../../../system/http.ts';
import {
  APIS,
  CONFIGURATION,
  GOSSIP,
  type HashicorpApi,
  type HashicorpKind,
  HEALTH,
  MIGRATES,
  openApi,
  parseAnswer,
  parseAs,
  PROBED,
  type Question,
  type ServerHealth,
  withScope,
} from './api.ts';
import { commandText } from '../../../model/command.ts';
import { compareVersions } from '../../../model/version.ts';
import { sleep, waitUntil } from '../../../system/wait.ts';
import { OPENBAO } from '../client.ts';
import { membership } from '../membership.ts';
import { hasLostMajority } from './lost-majority.ts';
import { startTimeout, toSignal } from './call-limits.ts';
import { STABILIZATION, toPromotionDelay } from './promotion.ts';

/** The timeout for one endpoint, which leaves time for the next. */
const ENDPOINT_MS = 2000;
/** Right after an election, Consul has no health report yet. */
const HEALTH_POLL_MS = 250;
/** A server that has a leader usually answers sooner. */
const PROMPT_MS = 300;
const SILENT_SERVER = 'it does not answer the other servers';

/** Vault's `sys/health` tells the state of the node by its status. */
const NODE_STATES = [429, 472, 473];

type Configuration = z.output<typeof CONFIGURATION>;
type Answer = HttpAnswer & { readonly endpoint: string };

/**
 * A running Consul, Nomad or Vault cluster, reached through the HTTP API of any agent, which forwards requests to the
 * leader. The servers find each other and become voters by themselves.
 */
export class HashicorpCluster implements LiveCluster {
  private readonly product: HashicorpApi;
  private readonly contacts = new Contacts();
  private readonly patience: Patience;
  private name: string | null = null;
  private fork: { fork?: string } = {};
  /** The endpoints that gave the last configuration. They are asked first, so that no call waits for a lost host. */
  private answering: readonly string[] = [];
  readonly choosesLeader: boolean;

  constructor(
    readonly kind: HashicorpKind,
    private readonly client: HttpClient,
    private readonly endpoints: readonly string[],
    private readonly named: Pick<Connection, 'scope' | 'isNamed' | 'memberMs' | 'token' | 'route'> = {},
    /** A client without the token, or null if no other address than the endpoints may be contacted. */
    private readonly anonymous: HttpClient | null = null,
  ) {
    this.product = APIS[kind];
    this.patience = new Patience(named.memberMs ?? ENDPOINT_MS);
    this.choosesLeader = this.product.choosesLeader;
  }

  async memberList(options: CallOptions): Promise<MemberList> {
    const left = startTimeout(options.timeoutMs);
    const { servers, index, unread } = await this.configuration(options);
    const leader = servers?.find((server) => server.leader)?.id ?? null;
    const [healths, clusterId, agents] = await Promise.all([
      leader === null ? new Map<string, ServerHealth>() : this.healths(left()),
      this.clusterId(left()),
      leader === null && this.kind !== 'vault' ? this.gossip(left()) : [],
    ]);
    if (this.kind === 'vault' && hasLostMajority(servers ?? [], [...healths.values()]))
      throw new UnreachableError(
        'there is no leader: the active node has lost contact with the majority of the voters',
        'Start and unseal the other nodes',
      );
    const last = leader === null ? undefined : healths.get(leader);
    const members = (servers ?? []).map((server): LiveMember => {
      const health = healths.get(server.id);
      const silentMs = health === undefined ? null : this.contacts.silentMs(health);
      const matchIndex = health?.lastIndex ?? null;
      const lag = countLag(last, matchIndex);
      const { hasFailed, movedTo } = judgeByGossip(server, agents);
      const isAwaited = this.kind === 'vault' && server.voter && last !== undefined && isUnreported(health, last);
      return {
        id: server.id,
        name: server.name,
        addresses: [server.address],
        role: server.voter ? 'voter' : 'learner',
        isLeader: server.id === leader,
        matchIndex,
        lag,
        version: health?.version ?? null,
        healthy: health?.healthy === true && silentMs === null,
        lastContactMs: silentMs ?? health?.lastContactMs ?? null,
        problem: hasFailed ? SILENT_SERVER : describeProblem(health, lag, leader !== null, silentMs),
        ...(leader === null && !hasFailed && { isUnknown: true }),
        ...(isAwaited && { isUnknown: true, problem: 'it has not reported to the new leader yet' }),
        ...(movedTo !== null && { movedTo }),
      };
    });
    const { quorum, failuresTolerated } = toleranceOf(members);
    return {
      clusterId,
      ...this.fork,
      leader,
      term: Math.max(0, ...[...healths.values()].map((health) => health.term)),
      // Autopilot reports only the last index of each log. The leader's last entry is committed within a heartbeat.
      commitIndex: last?.lastIndex ?? 0,
      members,
      pendingChange: null,
      configurationIndex: index,
      removedIds: [],
      quorum,
      failuresTolerated,
      ...(this.named.isNamed === true && unread.length > 0 && { unreadEndpoints: unread }),
    };
  }

  findSilent(list: MemberList, ids: readonly MemberId[], options: ConfirmOptions): Promise<SilentMember[]> {
    const { timeoutMs } = options;
    const tryGet = async (path: string, headers = {}): Promise<unknown> =>
      parseAnswer((await unlessFailed(this.askAny('followers', path, { timeoutMs, headers }, 'none')))?.body ?? '');
    const readHealths = () => this.healths(options);
    return findFailingFollowers({ kind: this.kind, tryGet, readHealths }, list, ids, options);
  }

  /** A standby of Vault answers no read from its own data. */
  async compareWithLeader(options: CallOptions): Promise<ReplicaComparison | null> {
    const { kind, client, bestFirst: endpoints } = this;
    if (kind === 'vault') return null;
    const scope = this.named.scope ?? {};
    return compareReplicas({ kind, client, endpoints, withScope: (path) => withScope(path, scope) }, options);
  }

  async leader(options: CallOptions): Promise<LeaderView> {
    const list = await this.memberList(options);
    const name = list.leader === null ? null : nameOf(list, list.leader);
    return { leader: list.leader, ...(name === null ? {} : { name }), ...this.fork, term: list.term, since: null };
  }

  async changeMembership(
    change: MembershipChange,
    { timeoutMs, controlsServer, beforeSend }: ChangeOptions,
  ): Promise<ChangeOutcome> {
    const { product } = this;
    const left = startTimeout(timeoutMs);
    const list = await this.memberList({ timeoutMs });
    const member = memberOf(list, change.id);
    const done: ChangeOutcome = { index: null, term: list.term, id: change.id };
    if (change.kind === 'remove' && member === undefined) return done;
    if (change.kind === 'promote' && member?.role === 'voter') return done;
    if (change.kind !== 'remove')
      throw new RefusedError(
        'not-supported',
        `${change.kind} ${change.id}: ${product.title} does this by itself`,
        change.kind === 'promote'
          ? `A server gets its vote after about 10 s of good health: ${commandText('member wait', [change.id])}`
          : 'Start the server at its address with the same data',
      );
    const what = `remove ${nameOf(list, change.id)}`;
    const readHealth = async (): Promise<ServerHealth | undefined> => (await this.healths(left())).get(change.id);
    const { beforeRemoval } = membership[this.kind];
    if (beforeRemoval !== null && controlsServer !== true && (await isRunning(readHealth)))
      throw new RefusedError('still-running', `${what}: it is running, and would rejoin`, beforeRemoval);
    const { path, ...call } = product.remove(change.id);
    await this.change(what, path, { ...call, ...left(), beforeSend }).catch((error: unknown) => {
      // Autopilot removes dead servers too, and may have been faster.
      if (!(error instanceof RefusedError) || error.rule !== 'unknown-member') throw error;
    });
    return done;
  }

  async transferLeadership(to: MemberId | null, options: CallOptions): Promise<{ leader: MemberId; term: number }> {
    const { product } = this;
    const left = startTimeout(options.timeoutMs);
    const list = await this.memberList(options);
    const target =
      to ?? list.members.find(({ role, isLeader, healthy }) => role === 'voter' && !isLeader && healthy)?.id;
    if (list.leader === null || target === undefined)
      throw new RefusedError(
        'transfer-target',
        'no other voter is up',
        `Start another one: ${commandText('member list')}`,
      );
    const { path, ...call } = product.handOver(target);
    try {
      await this.change('leader stepdown', path, { ...call, ...left(), beforeSend: options.beforeSend });
    } catch (error) {
      if (!(error instanceof RefusedError) || error.rule !== 'not-supported') throw error;
      const version = memberOf(list, list.leader)?.version ?? '';
      throw new RefusedError(
        'not-supported',
        `${product.title} ${version} cannot hand over the leadership; ${product.handsOverSince} and newer can`,
        'Restart the leader instead: the others elect a new one, and writes wait for up to 20 s',
        { cause: error },
      );
    }
    const findSuccessor = async (): Promise<{ leader: MemberId; term: number } | null> => {
      const { leader, term } = await this.leader(left());
      return leader === null || leader === list.leader ? null : { leader, term };
    };
    // No server answers during the election.
    const retryOn = (error: unknown): boolean => error instanceof UnreachableError;
    const after = await waitUntil(findSuccessor, { ...left(), intervalMs: HEALTH_POLL_MS, retryOn });
    if (after !== null) return after;
    throw new RefusedError('transfer-timeout', 'no other server took over in time', refusalHint('transfer-timeout'));
  }

  async probe(options: CallOptions): Promise<void> {
    const answer = await this.askAny('probe', this.product.probe, { ...options, isFrequent: true }, 'none');
    this.read(PROBED, answer);
    // A standby of OpenBao answers this itself.
    if (this.kind === 'vault' && parseAs(CONFIGURATION, answer)?.servers?.some(({ leader }) => leader) === false)
      throw new UnreachableError('probe: the cluster has no leader', commandText('member list'));
  }

  async checkMayOperate(options: CallOptions): Promise<void> {
    const { product } = this;
    if (product.mayHandOver === null) return;
    const { path, read, ...call } = product.mayHandOver;
    // A cluster without access control rejects the question.
    const answer = await unlessRejected(RefusedError, this.askAny('rights', path, { ...call, ...options }, 'none'));
    if (answer === null || read(parseAnswer(answer.body)) !== false) return;
    const { members } = await this.memberList(options);
    const canHandOver = members.some(({ version }) => compareVersions(version ?? '0.0', product.handsOverSince) >= 0);
    if (canHandOver && members.length > 1) throw toDenial('move the leader', '', product, product.handOver(''));
  }

  async unsealKeysNeeded(options: CallOptions): Promise<number | null> {
    const { unsealKeys } = this.product;
    return unsealKeys === undefined ? 0 : this.firstFact('seal', [unsealKeys], options);
  }

  async clientVersions(options: CallOptions): Promise<string[] | null> {
    const { clientVersions } = this.product;
    return clientVersions === undefined ? null : this.firstFact('clients', [clientVersions], options);
  }

  async listInUse(kind: PartKind, options: CallOptions): Promise<string[] | null> {
    return this.product.inUse === undefined ? null : this.firstFact(kind, [this.product.inUse[kind]], options);
  }

  voteMigration(): VoteMigration {
    const { edition, autopilot } = this.product;
    return {
      isEnterprise: (options) => this.firstFact('edition', edition, options),
      isEnabled: async (options) =>
        this.read(MIGRATES, await this.askAny('settings of autopilot', autopilot, options, 'none')),
    };
  }

  async promotionDelay(options: CallOptions): Promise<PromotionDelay> {
    const answer = await this.askAny('settings of autopilot', this.product.autopilot, options, 'none');
    return toPromotionDelay(this.kind, this.fork.fork !== undefined, this.read(STABILIZATION, answer));
  }

  async takeSnapshot({ timeoutMs }: CallOptions): Promise<SnapshotOffer> {
    const { client, anonymous } = this;
    const product = { ...this.product, snapshot: withScope(this.product.snapshot, this.named.scope ?? {}) };
    const findActive = this.kind === 'vault' ? findActiveNode : undefined;
    const left = startTimeout(timeoutMs);
    const leader = await this.findLeader(left());
    if (leader === null)
      throw new UnreachableError('take a snapshot: the cluster has no leader', commandText('member list'));
    return {
      id: 'of the leader',
      member: leader.id,
      memberName: leader.name,
      index: null,
      term: null,
      // The leader verifies its leadership before it takes a snapshot.
      isCurrent: true,
      chunks: (watch) =>
        downloadSnapshot(
          { client, anonymous, product, endpoints: this.bestFirst, findActive, signal: watch?.signal },
          left().timeoutMs,
        ),
    };
  }

  /** A token for backups may not list the members. The leader is then known by its address, which needs no right. */
  private async findLeader(options: CallOptions): Promise<{ id: MemberId; name: string } | null> {
    try {
      return (await this.configuration(options)).servers?.find(({ leader }) => leader) ?? null;
    } catch (error) {
      if (!isDenied(error)) throw error;
      const address = (await this.firstFact('leader', [this.product.leader], options)) ?? 'the leader';
      return { id: address, name: address };
    }
  }

  kv(): KvAccess {
    if (this.kind === 'consul')
      return new ConsulKv((what, path, request, effect, also) => this.askAny(what, path, request, effect, also));
    throw new UsageError(
      `${this.product.title} has no key-value store that this tool can write to`,
      `Use its own client. To bring back what was lost, use ${commandText('kv restore')}, or read it with ${commandText('snapshot rehearse')} --shell`,
    );
  }

  objects(): ObjectAccess | null {
    const ask: Ask = (...call) => this.askAny(...call);
    if (this.kind === 'nomad') return new NomadObjects(ask, this.named.scope?.region ?? null);
    return this.kind === 'vault'
      ? new VaultObjects(ask, Boolean(this.named.token), this.named.route !== undefined)
      : null;
  }

  drillKeyStore(): DrillKeyStore {
    if (this.kind === 'consul')
      return new ConsulKv((what, path, request, effect, also) =>
        this.askAny(what, path, { ...request, isFrequent: true }, effect, also),
      );
    if (this.kind === 'nomad') return new NomadVariables(this.client, this.endpoints, this.named.scope);
    return new VaultSecrets(this.client, this.endpoints, CUBBYHOLE);
  }

  lockStore(): LockStore | null {
    return this.kind === 'nomad' ? new NomadLock((...call) => this.askAny(...call)) : null;
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /**
   * Reads the Raft configuration from the leader or, if there is none, from the servers that answer.
   * @throws {RefusedError} `mixed-clusters`.
   */
  private configuration({ timeoutMs, slowdown }: CallOptions): Promise<Configuration & { unread: UnreadEndpoint[] }> {
    return this.patience.times(slowdown).ask(timeoutMs, (limitMs) => this.readConfiguration({ timeoutMs: limitMs }));
  }

  private async readConfiguration(limit: CallOptions): Promise<Configuration & { unread: UnreadEndpoint[] }> {
    const what = 'member list';
    const { anonymous } = this.product;
    const readAt = async (endpoint: string): Promise<Configuration> => {
      const answer = await this.askConfiguration(endpoint, what, limit);
      if (answer.status === 404) throw toForeignAnswer(what, endpoint, this.product);
      if (answer.status === 403) await this.refuseWithoutLeader(endpoint, what, limit);
      if (answer.status !== 200) throw toHttpFailure(answer, what, this.product);
      return this.withOnlyLeader(this.read(CONFIGURATION, { ...answer, endpoint }), endpoint, limit);
    };
    const { endpoints } = this;
    const askAnonymously = (endpoint: string): Promise<HttpAnswer | null> =>
      this.ask(endpoint, what, anonymous.path, limit, 'none').catch(() => null);
    const [results, open] = await Promise.all([
      Promise.allSettled(endpoints.map(readAt)),
      Promise.all(endpoints.length > 1 ? endpoints.map(askAnonymously) : []),
    ]);
    const seen = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    const [first] = seen;
    const denying = endpoints.filter((_, at) => results[at]?.status === 'rejected' && isDenied(results[at].reason));
    this.answering = [...endpoints.filter((_, at) => results[at]?.status === 'fulfilled'), ...denying];
    const failure = mostUsefulFailure(
      results.flatMap((result): unknown[] => (result.status === 'rejected' ? [result.reason] : [])),
    );
    // An endpoint of another product is refused, because it would get requests whenever the others fail.
    const isForeign = failure instanceof RefusedError && failure.rule === 'not-supported';
    if (isForeign) throw failure;
    const unread: UnreadEndpoint[] = [];
    const views = results.map((result, at) => {
      const endpoint = endpoints[at] ?? '';
      if (result.status === 'rejected') unread.push(unreadEndpoint(endpoint, result.reason));
      else if (!result.value.servers?.length) unread.push({ endpoint, problem: 'it knows no servers' });
      const configuration = result.status === 'fulfilled' ? result.value : null;
      return toClusterView(endpoint, configuration, open[at] ?? null, this.product);
    });
    refuseMixed(views);
    if (first === undefined) throw failure;
    return { ...(seen.find(({ servers }) => servers?.some((server) => server.leader)) ?? first), unread };
  }

  /**
   * Without a leader, an agent knows only the tokens that it has applied since its start, so its refusal proves nothing.
   * @throws {NoLeaderError} If it says that it has none.
   */
  private async refuseWithoutLeader(endpoint: string, what: string, limit: CallOptions): Promise<void> {
    if (this.kind === 'vault') return;
    const answer = await unlessFailed(this.ask(endpoint, what, '/v1/status/leader?stale', limit, 'none'));
    if (answer !== null && (isLeaderless(answer) || parseAnswer(answer.body) === '')) throw toUncheckedToken(what);
  }

  /** The servers mark their leader by its address, so the only voter is not marked once it has a new one. */
  private async withOnlyLeader(found: Configuration, endpoint: string, limit: CallOptions): Promise<Configuration> {
    const [voter, ...others] = found.servers?.filter((server) => server.voter) ?? [];
    if (voter === undefined || voter.leader || others.length > 0) return found;
    const { path, read } = this.product.leader;
    const answer = await unlessFailed(this.ask(endpoint, 'leader', path, limit, 'none'));
    if (read(parseAnswer(answer?.body ?? '')) === null) return found;
    return { ...found, servers: (found.servers ?? []).map((server) => ({ ...server, leader: server === voter })) };
  }

  /** Without a leader, Consul and Nomad hold the request for 7 s. They answer a stale read at once. */
  private async askConfiguration(endpoint: string, what: string, limit: CallOptions): Promise<HttpAnswer> {
    const { configuration } = this.product;
    const asked = this.ask(endpoint, what, configuration, limit, 'none');
    if (this.kind === 'vault') return asked;
    const ended = new AbortController();
    let agreed: HttpAnswer | null = null;
    const [, stale] = await Promise.allSettled([
      asked.then((answer) => (agreed = isLeaderless(answer) ? null : answer)).finally(() => ended.abort()),
      sleep(PROMPT_MS, ended.signal).then(
        () => agreed ?? this.ask(endpoint, what, `${configuration}?stale`, limit, 'none'),
      ),
    ]);
    if (agreed === null && stale.status === 'rejected') throw stale.reason;
    return agreed ?? (stale as PromiseFulfilledResult<HttpAnswer>).value;
  }

  /** What gossip says about the agents. It needs no leader, but lags behind by up to a minute. */
  private async gossip({ timeoutMs }: CallOptions): Promise<z.output<typeof GOSSIP>> {
    const limit = { timeoutMs: this.patience.limit(timeoutMs) };
    return parseAs(GOSSIP, await this.askAny('gossip', '/v1/agent/members', limit, 'none').catch(() => null)) ?? [];
  }

  private async healths({ timeoutMs }: CallOptions): Promise<Map<string, ServerHealth>> {
    const what = 'health of the servers';
    const readReport = async (leftMs: number): Promise<ServerHealth[] | null> => {
      // An unhealthy cluster returns its report with status 429.
      const answer = await this.askAny(what, this.product.health, { timeoutMs: leftMs }, 'none', [429]);
      // So does a rate limit, but without a report.
      if (answer.status === 429 && parseAs(HEALTH, answer) === null) throw toHttpFailure(answer, what, this.product);
      return this.read(HEALTH, answer).servers;
    };
    const servers = await waitUntil(readReport, { timeoutMs, intervalMs: HEALTH_POLL_MS, endsEarly: true });
    if (servers !== null) return new Map(servers.map((server) => [server.id, server]));
    throw new UnreachableError(`${what}: the leader is new and does not know yet`, 'Run it again in a few seconds');
  }

  /** The name that `--confirm` takes: the datacenter, the region, or the cluster id. */
  private async clusterId(options: CallOptions): Promise<string> {
    const questions = this.product.identity.map(({ path, read }) => ({
      path,
      read: (answer: unknown) => {
        if (isOpenBao(answer)) this.fork = { fork: OPENBAO.name };
        return read(answer);
      },
    }));
    // An agent names its own region, also when it passes requests on to another one.
    this.name ??= this.named.scope?.region ?? (await this.firstFact('identity', questions, options));
    return this.name ?? this.kind;
  }

  /** Asks in turn until an answer has the fact. A token may lack the right for some of the questions. */
  private async firstFact<T>(what: string, questions: readonly Question<T>[], options: CallOptions): Promise<T | null> {
    const left = startTimeout(options.timeoutMs);
    for (const { path, read } of questions) {
      const answer = await unlessFailed(this.askAny(what, path, left(), 'none', NODE_STATES));
      const fact = answer && read(parseAnswer(answer.body));
      if (fact !== null) return fact;
    }
    return null;
  }

  private read<T>(schema: z.ZodType<T>, { body, endpoint }: Answer): T {
    const parsed = schema.safeParse(parseAnswer(body));
    if (parsed.success) return parsed.data;
    throw toForeignAnswer('', endpoint, this.product);
  }

  /** The servers confirm a change with JSON or with nothing at all. */
  private async change(what: string, path: string, request: GuardedRequest): Promise<void> {
    const { body, endpoint } = await this.askAny(what, path, request, 'possible');
    if (!['', 'null'].includes(body.trim()) && parseAnswer(body) === null)
      throw toForeignAnswer(what, endpoint, this.product, 'possible');
  }

  private get bestFirst(): string[] {
    return [...new Set([...this.answering, ...this.endpoints])];
  }

  /** @param also Statuses that count as an answer, besides those of success. */
  private askAny(
    what: string,
    path: string,
    { timeoutMs, beforeSend, ...call }: GuardedRequest,
    effect: Effect,
    also: readonly number[] = [],
  ): Promise<Answer> {
    const mayTryNext = (failure: unknown): boolean => failure instanceof UnreachableError;
    const options = { timeoutMs, isRead: effect === 'none', mayTryNext, chooseFailure: mostUsefulFailure };
    return askInTurn(this.bestFirst, options, async (endpoint, turn) => {
      beforeSend?.();
      const answer = await this.ask(endpoint, what, path, { ...call, signal: toSignal(turn) }, effect);
      if ((answer.status >= 200 && answer.status < 300) || also.includes(answer.status)) return { ...answer, endpoint };
      throw toHttpFailure(answer, what, this.product, effect, { ...call, path });
    });
  }

  private ask(
    endpoint: string,
    what: string,
    path: string,
    request: HttpRequest | AbortableRequest,
    effect: Effect,
  ): Promise<HttpAnswer> {
    return this.client.ask(`${endpoint}${withScope(path, this.named.scope ?? {})}`, request).catch((error: unknown) => {
      throw toNoAnswerFailure(error, what, endpoint, effect);
    });
  }
}

type GuardedRequest = HttpRequest & Pick<CallOptions, 'beforeSend'>;

function countLag(leader: ServerHealth | undefined, matchIndex: number | null): number | null {
  return leader?.lastIndex == null || matchIndex === null ? null : Math.max(0, leader.lastIndex - matchIndex);
}

/** A server has failed if gossip knows it, and none of its agents is alive. */
function judgeByGossip(server: { id: string; address: string }, agents: z.output<typeof GOSSIP>) {
  const own = agents.filter(({ id }) => id === server.id);
  const alive = own.find(({ isAlive }) => isAlive);
  const address = alive?.address ?? null;
  return { hasFailed: own.length > 0 && alive === undefined, movedTo: address === server.address ? null : address };
}

function describeProblem(
  health: ServerHealth | undefined,
  lag: number | null,
  hasLeader: boolean,
  silentMs: number | null,
): string | null {
  if (silentMs !== null) return `its leader has not heard from it for ${Math.round(silentMs / 1000)} s`;
  if (health?.healthy === true) return null;
  if (health === undefined) return hasLeader ? 'the leader does not know it' : 'not known without a leader';
  if (!health.isAlive) return SILENT_SERVER;
  return lag !== null && lag > 0
    ? `its leader calls it unhealthy, and it is ${lag} ${lag === 1 ? 'entry' : 'entries'} behind`
    : 'its leader calls it unhealthy';
}

export function openHashicorpCluster(kind: HashicorpKind, connection: Connection): HashicorpCluster {
  const { client, urls } = openApi(kind, connection);
  const anonymous =
    connection.onlyEndpoints === true ? null : openApi(kind, { ...connection, token: null, user: null }).client;
  return new HashicorpCluster(kind, client, urls, connection, anonymous);
}
