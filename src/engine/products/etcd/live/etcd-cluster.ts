import type { MemberId, MembershipChange } from '../../../model/raft.ts';
import { RefusedError, UnreachableError, InspectorError } from '../../../errors.ts';
import { askInTurn } from '../../../live/ask-in-turn.ts';
import {
  type CallOptions,
  type ChangeOptions,
  type ChangeOutcome,
  type Contents,
  type FeatureLevel,
  type LiveCluster,
  type ServerSetup,
  type SnapshotOffer,
  type StateHash,
  type SilentMember,
  CONFIRM_MS,
} from '../../../live/cluster.ts';
import { refusalHint, SAFE_TO_REPEAT, SEE_MEMBERS } from '../../../live/failures.ts';
import { type LiveMember, type MemberList, nameOf, withName, type LeaderView } from '../../../live/member-list.ts';
import { MixedClustersError, refuseMixed } from '../../../live/mixed-clusters.ts';
import { Patience } from '../../../live/patience.ts';
import { type UnreadEndpoint, unreadEndpoint } from '../../../live/unread-endpoints.ts';
import type { Connection } from '../../../live/connection.ts';
import { parseEtcdEndpoint, EtcdClient, EtcdCallError } from './etcd-client.ts';
import {
  isPermissionDenied,
  isRefusedRead,
  isTransient,
  mayTryAnotherEndpoint,
  toEtcdFailure,
} from './etcd-failures.ts';
import { EtcdKv } from './etcd-kv.ts';
import { EtcdMaintenance } from './etcd-maintenance.ts';
import { readFeatureLevels, isTurnedAway, readSetups, readUptimeMs } from './http-api.ts';
import {
  type EtcdMember,
  type EtcdStatus,
  findLeader,
  mergeMembers,
  toEtcdMember,
  toEtcdStatus,
} from './merge-members.ts';
import {
  findCompletedChange,
  findOldVersion,
  refuseWhileVoterDown,
  refuseOldVersions,
  staleLearnerFlag,
} from './membership.ts';
import { type EtcdMethod, METHODS, PROBE, toDecimalId, toHexId } from './methods.ts';
import { commandText, placeholder, helpText } from '../../../model/command.ts';
import { addressOf } from '../../../system/route.ts';
import { sleep, waitUntil } from '../../../system/wait.ts';
import { chooseSnapshotSource } from './snapshot-source.ts';
import { findUnequalStates } from './unequal-states.ts';
import { SIGN_OF_LIFE_MS } from '../../../live/confirm-voters.ts';

/** The timeout of one status request. */
const STATUS_MS = 2000;
/** An election takes one to two seconds. */
const ELECTION_MS = 3000;
const ELECTION_POLL_MS = 50;
const READ_IT_BACK = `See what is stored now: ${commandText('kv get', [placeholder('key')])}`;
const ALARMS = ['an alarm', 'no space left', 'corrupt data'];

/** The member list, and the status of each member that answered. */
interface ClusterState {
  readonly members: readonly EtcdMember[];
  readonly statuses: readonly EtcdStatus[];
  readonly unread: readonly UnreadEndpoint[];
}

/** A running etcd cluster, over its v3 API. */
class EtcdCluster implements LiveCluster {
  readonly kind = 'etcd';
  private readonly client: EtcdClient;
  private readonly patience: Patience;
  /** The statuses behind the last member list. */
  private listed: readonly EtcdStatus[] = [];

  constructor(private readonly connection: Connection) {
    this.client = new EtcdClient(connection);
    this.patience = new Patience(connection.memberMs ?? STATUS_MS);
  }

  async memberList(options: CallOptions): Promise<MemberList> {
    const { members, statuses, unread } = await this.readState(options);
    this.listed = statuses;
    const readAgain = async () => (await this.readState(options)).statuses;
    const unequalStates = await findUnequalStates(statuses, readAgain, (id) => nameOf({ members }, id));
    return {
      ...mergeMembers(members, statuses),
      ...(unequalStates !== null && { unequalStates }),
      ...(this.connection.isNamed === true && unread.length > 0 && { unreadEndpoints: unread }),
    };
  }

  /** A follower answers a linearizable read only if its leader answers it, and it has every committed entry. */
  async findSilent(_list: MemberList, ids: readonly MemberId[], options: CallOptions): Promise<SilentMember[]> {
    const timeoutMs = Math.min(options.timeoutMs, SIGN_OF_LIFE_MS);
    const check = async ({ memberId: id, endpoint }: EtcdStatus): Promise<SilentMember[]> => {
      const read = (leftMs: number): Promise<boolean> =>
        this.client.call(endpoint, METHODS.range, PROBE, Math.max(1, leftMs)).then(() => true, isRefusedRead);
      if (await waitUntil(read, { timeoutMs, endsEarly: true })) return [];
      return [{ id, problem: 'it names a leader, but a read that needs the leader times out' }];
    };
    const voters = this.listed.filter(({ memberId, isLearner }) => ids.includes(memberId) && !isLearner);
    return (await Promise.all(voters.map(check))).flat();
  }

  async leader(options: CallOptions): Promise<LeaderView> {
    const { members, statuses } = await this.readState(options);
    return withName(findLeader(statuses), members);
  }

  /** Makes one attempt. etcd's membership calls are not idempotent, so a change that is already visible is skipped. */
  async changeMembership(change: MembershipChange, options: ChangeOptions): Promise<ChangeOutcome> {
    const endsAt = performance.now() + options.timeoutMs;
    const state = await this.readState(options);
    const { leader, term } = findLeader(state.statuses);
    const at = state.statuses.find((status) => status.memberId === leader);
    const done = findCompletedChange(change, state.members);
    if (done !== null) return { index: null, term, id: done };
    const what = `${change.kind} ${nameOf(state, change.id)}`;
    if (leader === null)
      throw new UnreachableError(
        `${what}: the cluster has no leader; it did not take effect`,
        `A majority of the voters has to answer. See which do: ${commandText('member list')}`,
      );
    if (change.kind === 'add-learner' && options.controlsServer !== true) refuseOldVersions(state.statuses);
    const endpoint = at?.endpoint ?? (state.statuses[0] as EtcdStatus).endpoint;
    const timeoutMs = Math.max(1, endsAt - performance.now());
    const call = <Request, Response>(method: EtcdMethod<Request, Response>, request: Request): Promise<Response> =>
      this.client.call(endpoint, method, request, timeoutMs).catch((error: unknown) => {
        refuseWhileVoterDown(error, change, state);
        throw toEtcdFailure(error, what, method.effect, SAFE_TO_REPEAT);
      });
    options.beforeSend?.();
    if (change.kind === 'add-learner') {
      const request = { peerUrls: change.address.split(','), isLearner: findOldVersion(state.statuses) === undefined };
      const { header, member } = await call(METHODS.memberAdd, request);
      return { index: null, term: header?.raftTerm ?? term, id: toHexId(member?.id ?? '0') };
    }
    const id = toWireId(change.id);
    const { header } = await (change.kind === 'change-address'
      ? call(METHODS.memberUpdate, { id, peerUrls: [change.address] })
      : call({ promote: METHODS.memberPromote, remove: METHODS.memberRemove }[change.kind], { id }));
    const warning = change.kind === 'promote' ? staleLearnerFlag(state.statuses, nameOf(state, change.id)) : null;
    return { index: null, term: header?.raftTerm ?? term, id: change.id, ...(warning !== null && { warning }) };
  }

  async transferLeadership(to: MemberId | null, options: CallOptions): Promise<{ leader: MemberId; term: number }> {
    const endsAt = performance.now() + options.timeoutMs;
    const { members, statuses } = await this.readState(options);
    const { leader } = findLeader(statuses);
    const at = statuses.find((status) => status.memberId === leader);
    if (at === undefined)
      throw new UnreachableError(
        'leader stepdown: the leader does not answer; it did not take effect',
        commandText('leader show'),
      );
    const furthest = statuses
      .filter(
        (status) =>
          status.memberId !== leader && !status.isLearner && members.some((member) => member.id === status.memberId),
      )
      .sort((a, b) => (b.appliedIndex ?? 0) - (a.appliedIndex ?? 0))[0];
    const target = to ?? furthest?.memberId;
    if (target === undefined)
      throw new RefusedError('transfer-target', 'no other voter is up', refusalHint('transfer-target'));
    options.beforeSend?.();
    await this.client
      .call(at.endpoint, METHODS.moveLeader, { targetId: toWireId(target) }, Math.max(1, endsAt - performance.now()))
      .catch((error: unknown) => {
        throw toEtcdFailure(error, 'leader stepdown', 'possible', `See who leads now: ${commandText('leader show')}`);
      });
    const after = await this.leader({ timeoutMs: Math.max(1, endsAt - performance.now()) });
    return { leader: after.leader ?? target, term: after.term };
  }

  async probe(options: CallOptions): Promise<void> {
    await this.callAny('probe', METHODS.range, PROBE, options).catch((error: unknown) => {
      // etcd checks the permission for the key only after a majority has confirmed the read.
      if (!isPermissionDenied(error)) throw error;
    });
  }

  async takeSnapshot({ timeoutMs }: CallOptions): Promise<SnapshotOffer> {
    const { client } = this;
    const { members, statuses } = await this.readState({ timeoutMs });
    const readAgain = async (named: string[]) =>
      (await readStatuses(client, named, this.patience.limit(timeoutMs), false)).statuses;
    const best = await chooseSnapshotSource(statuses, this.connection.endpoints, readAgain);
    if (best === undefined) throw new UnreachableError('take a snapshot: no voter answers', SEE_MEMBERS);
    const { endpoint, memberId } = best;
    const name = nameOf({ members }, memberId);
    // A member answers a linearizable read only after it has applied all that its cluster has committed.
    const confirm = () =>
      client.call(endpoint, METHODS.range, PROBE, Math.min(timeoutMs, CONFIRM_MS)).then(
        () => true,
        (error: unknown) => isPermissionDenied(toEtcdFailure(error, 'probe', 'none', '')),
      );
    const isCurrent = best.leader !== null && (await confirm());
    return {
      isCurrent,
      id: `revision ${best.revision}`,
      revision: best.revision,
      member: memberId,
      memberName: name,
      index: null,
      term: null,
      async *chunks(watch) {
        try {
          yield* client.snapshot(endpoint, timeoutMs, watch?.signal);
        } catch (error) {
          throw toEtcdFailure(error, `download a snapshot of ${name}`, 'none', 'You can run it again');
        }
      },
    };
  }

  /** @throws {RefusedError} `compacted`, `future-revision`. */
  async stateHashes(revision: number | null, options: CallOptions): Promise<StateHash[]> {
    const state = await this.readState(options);
    const voters = state.statuses.filter((status) => !status.isLearner);
    // While clients write, each member has a different newest revision.
    const at = revision ?? Math.min(...voters.map((voter) => voter.revision));
    return Promise.all(
      voters.map(async ({ endpoint, memberId }) => {
        const { hash, compactRevision } = await this.hashAt(endpoint, at, options).catch((error: unknown) => {
          throw toEtcdFailure(error, `hash of ${nameOf(state, memberId)}`, 'none', '');
        });
        return { member: memberId, hash, revision: at, index: null, compactRevision };
      }),
    );
  }

  /** etcd refuses the revision that was compacted last, as a raised one is. It still hashes that as its current one. */
  private async hashAt(endpoint: string, revision: number, { timeoutMs }: CallOptions) {
    const ask = (at: number) => this.client.call(endpoint, METHODS.hashKv, { revision: at }, timeoutMs);
    try {
      return await ask(revision);
    } catch (error) {
      const failure = toEtcdFailure(error, 'hash', 'none', '');
      if (!(failure instanceof RefusedError && failure.rule === 'compacted')) throw error;
      const current = await ask(0);
      if (current.header?.revision !== revision) throw error;
      return current;
    }
  }

  async refusesMember(id: MemberId, options: CallOptions): Promise<boolean | null> {
    const { members, statuses } = await this.readState(options);
    const { leader } = findLeader(statuses);
    const clusterId = statuses[0]?.clusterId;
    // Posing as a current member would cut off that member's own stream.
    if (leader === null || clusterId === undefined || members.some((member) => member.id === id)) return null;
    const url =
      this.connection.peerUrl ??
      (this.connection.onlyEndpoints === true
        ? null
        : (members.find((member) => member.id === leader)?.peerUrls[0] ?? null));
    return url === null
      ? null
      : isTurnedAway(url, id, leader, clusterId, Math.min(options.timeoutMs, STATUS_MS), this.connection.route);
  }

  uptimeMs(member: LiveMember, { timeoutMs }: CallOptions): Promise<number | null> {
    return readUptimeMs(member, this.connection, Math.min(timeoutMs, STATUS_MS));
  }

  async features(options: CallOptions): Promise<FeatureLevel[]> {
    return readFeatureLevels(
      (await this.readState(options)).statuses,
      this.connection,
      Math.min(options.timeoutMs, STATUS_MS),
    );
  }

  async serverSetups(options: CallOptions): Promise<ServerSetup[]> {
    return readSetups((await this.readState(options)).statuses, this.connection, options.timeoutMs);
  }

  async alarms(options: CallOptions): Promise<string[]> {
    const { alarms } = await this.callAny('alarms', METHODS.alarm, { action: 0, memberId: '0', alarm: 0 }, options);
    const { members } = alarms.length === 0 ? { members: [] } : await this.readState(options);
    const by = (id: string): string => (id === '0' ? '' : `, raised by ${nameOf({ members }, toHexId(id))}`);
    return alarms.map(({ alarm, memberId }) => `${ALARMS[alarm] ?? `alarm ${alarm}`}${by(memberId)}`);
  }

  async contents(options: CallOptions): Promise<Contents> {
    const { statuses } = await this.readState(options);
    const all = { ...PROBE, key: Buffer.of(0), rangeEnd: Buffer.of(0), serializable: true, countOnly: true };
    const counted = await this.callAny('count the keys', METHODS.range, all, options).catch(() => null);
    return {
      revision: Math.max(0, ...statuses.map(({ revision }) => revision)),
      keys: counted?.count ?? null,
      usedBytes: Math.max(0, ...statuses.map(({ usedBytes, dbBytes }) => usedBytes || dbBytes)),
    };
  }

  maintenance(): EtcdMaintenance {
    return new EtcdMaintenance(this.client, async (options) => (await this.readState(options)).statuses);
  }

  async hasUsers({ timeoutMs }: CallOptions): Promise<boolean> {
    const { statuses } = await this.readState({ timeoutMs });
    const anonymous = this.client.withoutUser();
    try {
      await anonymous.call(statuses[0]?.endpoint ?? '', METHODS.range, PROBE, timeoutMs);
      return false;
    } catch (error) {
      if (/user name is empty|invalid auth token|permission denied/.test(String(error))) return true;
      throw toEtcdFailure(error, 'authentication', 'none', SAFE_TO_REPEAT);
    } finally {
      anonymous.close();
    }
  }

  kv(): EtcdKv {
    return new EtcdKv((what, method, request, options) => this.callAny(what, method, request, options));
  }

  close(): Promise<void> {
    this.client.close();
    return Promise.resolve();
  }

  /**
   * Tries the endpoints in turn until one answers, and starts again during an election. A call that may have taken effect
   * is never sent twice.
   */
  private async callAny<Request, Response>(
    what: string,
    method: EtcdMethod<Request, Response>,
    request: Request,
    { timeoutMs }: CallOptions,
  ): Promise<Response> {
    const { endpoints } = this.connection;
    const startedAt = performance.now();
    const endsAt = startedAt + timeoutMs;
    const electedBy = Math.min(endsAt, startedAt + ELECTION_MS);
    const isRead = method.effect === 'none';
    const mayTryNext = (error: unknown): boolean =>
      mayTryAnotherEndpoint(error) && (isRead || !(error as { wasSent?: boolean }).wasSent || isTransient(error));
    const rules = { isRead, mayTryNext, chooseFailure: (failures: readonly unknown[]) => failures.at(-1) };
    let failure: unknown = null;
    do {
      if (failure !== null) await sleep(ELECTION_POLL_MS);
      const leftMs = endsAt - performance.now();
      if (leftMs <= 0) break;
      try {
        return await askInTurn(endpoints, { ...rules, timeoutMs: leftMs }, (endpoint, turn) =>
          this.client.call(endpoint, method, request, turn.timeoutMs, turn.signal),
        );
      } catch (error) {
        failure = error;
      }
    } while (isTransient(failure) && performance.now() < electedBy);
    throw toEtcdFailure(failure, what, method.effect, READ_IT_BACK, method.path);
  }

  /**
   * Reads the member list and the status of each member.
   * @throws {UnreachableError} When no member answers.
   * @throws {RefusedError} `mixed-clusters`.
   */
  private async readState({ timeoutMs, slowdown }: CallOptions): Promise<ClusterState> {
    const patience = this.patience.times(slowdown);
    const endsAt = performance.now() + timeoutMs;
    const { endpoints } = this.connection;
    const {
      statuses: first,
      unread,
      late,
    } = await patience.ask(timeoutMs, (limitMs) => readStatuses(this.client, endpoints, limitMs, true));
    refuseMixed(first.map((status) => ({ ...status, memberIds: [], addresses: [] })));
    const clusterId = first[0]?.clusterId ?? '';
    const { leader } = findLeader(first);
    // A member that is cut off from the majority may have an old member list, so the leader is asked first.
    const asked = [...first].sort(
      (a, b) =>
        Number(b.memberId === leader) - Number(a.memberId === leader) ||
        b.term - a.term ||
        b.commitIndex - a.commitIndex,
    );
    const members = await this.members(asked, leader !== null, endsAt, patience);
    const silent = members.filter(
      (member) =>
        this.connection.onlyEndpoints !== true &&
        member.clientUrls.length > 0 &&
        !first.some((status) => status.memberId === member.id),
    );
    // All URLs are tried, because some may not be reachable from this host.
    const urls = silent.flatMap((member) => member.clientUrls).filter((url) => !late.includes(addressOf(url)));
    const leftMs = Math.max(1, endsAt - performance.now());
    const { statuses: more } = await readStatuses(this.client, urls, patience.limit(leftMs), false);
    const isListed = (id: string): boolean => members.some((member) => member.id === id);
    const isMember = (status: EtcdStatus): boolean => status.clusterId === clusterId && isListed(status.memberId);
    const strangers = first.filter((status) => !isMember(status));
    // A recovery keeps the cluster id: the former members may have elected a leader of their own.
    const rivals = strangers.filter((status) => status.leader !== null && !isListed(status.leader));
    const groups = [first.filter(isMember), rivals].map((own) => ({
      name: clusterId,
      endpoints: own.map(({ endpoint }) => endpoint),
    }));
    if (leader !== null && isListed(leader) && groups.every((group) => group.endpoints.length > 0))
      throw new MixedClustersError(groups);
    for (const { endpoint, memberId } of strangers)
      unread.push({ endpoint, problem: `it answers as ${memberId}, which is not a member` });
    return { members, statuses: uniqueBy([...first, ...more].filter(isMember), (status) => status.memberId), unread };
  }

  private async members(
    asked: readonly EtcdStatus[],
    hasLeader: boolean,
    endsAt: number,
    patience: Patience,
  ): Promise<EtcdMember[]> {
    let failure: unknown = null;
    // Without a leader, a linearizable request would never be answered. Versions before 3.5 ignore the flag.
    for (const linearizable of hasLeader ? [true, false] : [false]) {
      for (const { endpoint } of asked) {
        const leftMs = endsAt - performance.now();
        if (leftMs <= 0) break;
        try {
          const { members } = await this.client.call(
            endpoint,
            METHODS.memberList,
            { linearizable },
            patience.limit(leftMs),
          );
          return members.map(toEtcdMember);
        } catch (error) {
          failure = error;
        }
      }
    }
    throw toEtcdFailure(failure, 'member list', 'none', SAFE_TO_REPEAT);
  }
}

/** @throws {UsageError} When an endpoint is not valid. */
export async function openEtcdCluster(connection: Connection): Promise<LiveCluster> {
  for (const endpoint of connection.endpoints) parseEtcdEndpoint(endpoint);
  return new EtcdCluster(connection);
}

function toWireId(hex: string): string {
  try {
    return toDecimalId(hex);
  } catch (cause) {
    throw new RefusedError('unknown-member', `${hex} is not a member of this cluster`, refusalHint('unknown-member'), {
      cause,
    });
  }
}

function uniqueBy<T>(items: readonly T[], key: (item: T) => string): T[] {
  return [...new Map([...items].reverse().map((item) => [key(item), item])).values()].reverse();
}

/**
 * Reads the status at each endpoint, and records why the others gave none. `late` has the addresses that accepted no
 * connection in time, which are not worth a second wait.
 * @throws {InspectorError} The most informative failure, when `needsOne` is set and no endpoint answers.
 */
async function readStatuses(
  client: EtcdClient,
  endpoints: readonly string[],
  timeoutMs: number,
  needsOne: boolean,
): Promise<{ statuses: EtcdStatus[]; unread: UnreadEndpoint[]; late: string[] }> {
  const answers = await Promise.allSettled(
    endpoints.map(async (endpoint) =>
      toEtcdStatus(await client.call(endpoint, METHODS.status, {}, timeoutMs), endpoint),
    ),
  );
  const statuses = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  const failed = answers.flatMap((answer, at) =>
    answer.status === 'rejected' ? [{ endpoint: endpoints[at] ?? '', reason: answer.reason as unknown }] : [],
  );
  const failures = failed.map(({ reason }) => toEtcdFailure(reason, 'status', 'none', SAFE_TO_REPEAT));
  const late = failed.filter(({ reason }) => reason instanceof EtcdCallError && reason.trouble?.isSilent === true);
  if (statuses.length > 0 || !needsOne)
    return {
      statuses,
      late: late.map(({ endpoint }) => addressOf(endpoint)),
      unread: failed.map(({ endpoint }, at) => unreadEndpoint(endpoint, failures[at])),
    };
  // An error from a running member is more useful than a failed connection.
  const leaderless = failed.find(({ reason }) => reason instanceof EtcdCallError && isTransient(reason))?.reason;
  const mostUseful =
    failures.find((failure) => failure instanceof RefusedError) ??
    failures.find((failure) => failure instanceof InspectorError && !(failure instanceof UnreachableError)) ??
    (leaderless instanceof EtcdCallError ? leaderlessError(leaderless) : failures[0]);
  throw mostUseful ?? new UnreachableError('no member answered', 'Name endpoints with --endpoint');
}

/** With authentication on, a member needs a leader to check the user, and reports no status without one. */
function leaderlessError({ endpoint }: EtcdCallError): UnreachableError {
  const problem = 'runs and has no leader; without one it cannot tell who you are';
  return new UnreachableError(
    `${endpoint} ${problem}`,
    `Start the other members. When too many are lost for a majority: ${helpText('recover')}`,
    { problem },
  );
}
