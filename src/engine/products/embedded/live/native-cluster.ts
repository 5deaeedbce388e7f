import { CallError } from '../../../model/calls.ts';
import type { TlsMaterial } from '../../../raft/adapters/grpc/credentials.ts';
import { RaftClient } from '../../../raft/client/raft-client.ts';
import type { MemberId, MembershipChange } from '../../../model/raft.ts';
import { RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import { encodeKvQuery } from '../../../raft/native/kv-messages.ts';
import type { NodeStatus } from '../../../raft/ports/node-api.ts';
import {
  type CallOptions,
  type ConfirmOptions,
  type SilentMember,
  type ChangeOptions,
  type ChangeOutcome,
  type FeatureRaising,
  type KvAccess,
  type LiveCluster,
  type SnapshotOffer,
  type StateHash,
  CONFIRM_MS,
} from '../../../live/cluster.ts';
import {
  isTransient,
  SAFE_TO_REPEAT,
  toCommandError,
  unlessRejected,
  unusableCertificates,
} from '../../../live/failures.ts';
import type { LiveMember, MemberList, LeaderView } from '../../../live/member-list.ts';
import type { Connection, PemTexts } from '../../../live/connection.ts';
import { type UnreadEndpoint, unreadEndpoint } from '../../../live/unread-endpoints.ts';
import { hasExpired } from '../../../system/http.ts';
import { connectBy, OWN_CERTIFICATE_OVER } from './ask-endpoint.ts';
import { DOWN_AFTER_MS, findLeadership, leaderView, mergeStatuses } from './merge-statuses.ts';
import { commandText } from '../../../model/command.ts';
import { sleep, waitUntil } from '../../../system/wait.ts';
import { settleAll } from '../../../system/parallel.ts';
import { KvClient } from '../../../raft/client/kv-client.ts';
import { changeIf } from './key-changes.ts';
import type { RegistryCounts } from '../../../model/registry-counts.ts';
import { NOT_HEARD } from '../../../live/confirm-voters.ts';

/** The timeout of a status request, as long as some members answer. A leader that misses it is asked again. */
const STATUS_MS = 2000;
/** A majority elects a leader sooner than this. */
const ELECTION_MS = 10_000;
/** A follower that keeps up has applied an entry this soon after its leader. */
const CATCH_UP_MS = 500;
/** The key that a probe reads. Its value does not matter. */
const PROBE_KEY: Uint8Array = Buffer.from('raft-inspector/probe');

interface Survey {
  readonly statuses: NodeStatus[];
  readonly unread: UnreadEndpoint[];
}

/** A cluster of the embedded engine, over its own client. */
class NativeCluster implements LiveCluster {
  readonly kind = 'native';

  constructor(
    private readonly client: RaftClient,
    private readonly connection: Connection,
  ) {}

  async memberList(options: CallOptions): Promise<MemberList> {
    const startedMs = performance.now();
    const survey = await this.surveyPatiently(options);
    const statuses = await this.recheckSilent(survey, performance.now() - startedMs, options);
    const { unread } = survey;
    return {
      ...mergeStatuses(statuses, unread.length > 0),
      ...(this.connection.isNamed === true && unread.length > 0 && { unreadEndpoints: unread }),
    };
  }

  /** The leader notices a failure within seconds, so only a change waits for a new acknowledgement. */
  async findSilent(_list: MemberList, ids: readonly MemberId[], options: ConfirmOptions): Promise<SilentMember[]> {
    if (options.askFollowers !== undefined) return [];
    const startedAt = performance.now();
    let silent = ids;
    const areAllHeard = async (): Promise<boolean> => {
      const sinceMs = performance.now() - startedAt;
      const { members } = await this.memberList(options);
      const heard = members.filter(({ healthy, lastContactMs }) => healthy && (lastContactMs ?? 0) <= sinceMs);
      silent = silent.filter((id) => !heard.some((member) => member.id === id));
      return silent.length === 0 || sinceMs > 2 * DOWN_AFTER_MS;
    };
    await waitUntil(areAllHeard, { timeoutMs: options.timeoutMs, intervalMs: 50 });
    return silent.map((id) => ({ id, problem: NOT_HEARD }));
  }

  async leader(options: CallOptions): Promise<LeaderView> {
    return leaderView(await this.statuses(options));
  }

  async changeMembership(change: MembershipChange, options: ChangeOptions): Promise<ChangeOutcome> {
    return this.client.changeMembership(change, options).catch(failAs(`${change.kind} ${change.id}`, SAFE_TO_REPEAT));
  }

  async transferLeadership(to: MemberId | null, options: CallOptions): Promise<{ leader: MemberId; term: number }> {
    options.beforeSend?.();
    return this.client
      .transfer(to, options)
      .catch(failAs('leader stepdown', `See who leads now: ${commandText('leader show')}`));
  }

  /** Requests a transfer to an id that no member can have. The server checks the caller's rights before the target. */
  async checkMayOperate({ timeoutMs }: CallOptions): Promise<void> {
    await this.client.transfer('(nobody)', { timeoutMs }).catch((error: unknown) => {
      if (error instanceof CallError && error.rule === 'not-authorized') throw toCommandError(error, 'move the leader');
    });
  }

  async probe({ timeoutMs }: CallOptions): Promise<void> {
    await this.client
      .query(encodeKvQuery({ kind: 'get', key: PROBE_KEY }), { level: { kind: 'linearizable' }, timeoutMs })
      .catch(async (error: unknown) => {
        // A service's machine may throw at this query. It is asked only after a majority has confirmed the read.
        const isRejected = error instanceof CallError && error.rule === 'bad-request';
        if (!isRejected || (await this.client.status({ timeoutMs })).machine === 'kv') throw error;
      })
      .catch(failAs('probe'));
  }

  async takeSnapshot({ timeoutMs }: CallOptions): Promise<SnapshotOffer> {
    const { client } = this;
    // The timeout is meant for writing the snapshot. The client would spend all of it waiting for a leader.
    const wait = { timeoutMs: Math.min(timeoutMs, ELECTION_MS), intervalMs: 250 };
    if ((await waitUntil(async () => (await this.leader(wait)).leader, wait)) === null)
      throw new UnreachableError(
        'take a snapshot: the cluster has no leader',
        `See which members are up: ${commandText('member list')}`,
      );
    const confirming = { timeoutMs: Math.min(timeoutMs, CONFIRM_MS) };
    // A token for backups may not read keys. The status of the members then has to do.
    const hasMajority = await this.probe(confirming).then(
      () => true,
      (error: unknown) => !isTransient(error),
    );
    const applied = Math.max(...(await this.statuses(confirming)).map(({ appliedIndex }) => appliedIndex));
    const take = () => client.takeSnapshot({ timeoutMs }).catch(failAs('take a snapshot', 'You can run it again'));
    const first = await take();
    const { id, index, term, member } = first.index >= applied ? first : await sleep(CATCH_UP_MS).then(take);
    return {
      isCurrent: hasMajority && index >= applied,
      id,
      index,
      term,
      member,
      async *chunks(watch) {
        try {
          yield* client.downloadSnapshot(id, { member, timeoutMs, signal: watch?.signal });
        } catch (error) {
          throw toCommandError(error, `download snapshot ${id} of ${member}`, 'You can run it again');
        }
      },
    };
  }

  async stateHashes(_revision: number | null, options: CallOptions): Promise<StateHash[]> {
    const statuses = await this.statuses(options);
    return statuses
      .filter((status) => !status.isRemoved)
      .map((status) => ({
        member: status.memberId,
        hash: status.stateHash,
        revision: null,
        index: status.appliedIndex,
      }));
  }

  async registryCounts(options: CallOptions): Promise<RegistryCounts | null> {
    return unlessRejected(CallError, this.client.registryCounts(options));
  }

  async uptimeMs({ id }: LiveMember, { timeoutMs }: CallOptions): Promise<number | null> {
    const answered = await this.client.statuses({ timeoutMs: Math.min(timeoutMs, STATUS_MS) });
    return answered.find(({ status }) => status?.memberId === id)?.status?.uptimeMs ?? null;
  }

  raising(): FeatureRaising {
    return {
      level: async (options) => {
        const statuses = (await this.statuses(options)).filter((status) => !status.isRemoved);
        return {
          current: Math.max(...statuses.map(({ featureLevel }) => featureLevel)),
          supported: Math.min(...statuses.map(({ maxFeatureLevel }) => maxFeatureLevel)),
        };
      },
      raise: async (level, options) => {
        await this.client
          .changeMembership({ kind: 'raise-features', level }, { ...options, expectedIndex: null })
          .catch(failAs('upgrade enable', 'You can run it again: nothing is done twice'));
      },
    };
  }

  kv(): KvAccess {
    return nativeKv(this.client, this.connection.traceparent);
  }

  close(): Promise<void> {
    this.client.close();
    return Promise.resolve();
  }

  private async statuses(options: CallOptions): Promise<NodeStatus[]> {
    return (await this.surveyPatiently(options)).statuses;
  }

  private async surveyPatiently({ timeoutMs, slowdown = 1 }: CallOptions): Promise<Survey> {
    const memberMs = slowdown * STATUS_MS;
    const endsAt = performance.now() + timeoutMs;
    let answered = await this.survey(Math.min(timeoutMs, memberMs)).catch((error: unknown) => {
      // When no member was fast enough, they get the rest of the time that the caller allows.
      const leftMs = endsAt - performance.now();
      const wasSlow = error instanceof UnreachableError && timeoutMs - leftMs >= memberMs * 0.9;
      if (!wasSlow || leftMs < 100) throw error;
      return this.survey(leftMs);
    });
    const { id, status } = findLeadership(answered.statuses);
    const leftMs = endsAt - performance.now();
    // Only the leader knows the progress of the others. If it was too slow, it gets the rest of the time.
    if (id !== null && status === null && leftMs > 100) answered = await this.survey(leftMs);
    return answered;
  }

  /** A member that has just frozen or died still counts as up in the leader's first answer, so the leader is asked again. */
  private async recheckSilent(
    { statuses, unread }: Survey,
    waitedMs: number,
    { timeoutMs }: CallOptions,
  ): Promise<NodeStatus[]> {
    const isInDoubt = findLeadership(statuses).status?.members.some(
      ({ id, lastContactMs }) =>
        (lastContactMs ?? Infinity) <= DOWN_AFTER_MS && !statuses.some(({ memberId }) => memberId === id),
    );
    const askAtMs = Math.max(waitedMs, DOWN_AFTER_MS + 100);
    const leftMs = timeoutMs - askAtMs;
    // A quick failure says little, because the address may not be reachable from this machine, unless the operator gave it.
    const hasReason = waitedMs >= DOWN_AFTER_MS / 2 || unread.length > 0;
    if (!isInDoubt || !hasReason || leftMs < STATUS_MS) return statuses;
    await sleep(askAtMs - waitedMs);
    const newer = await unlessRejected(CallError, this.client.status({ timeoutMs: STATUS_MS / 2 }));
    return statuses.map((status) => (status.memberId === newer?.memberId ? newer : status));
  }

  private async survey(timeoutMs: number): Promise<Survey> {
    const answered = await this.client.statuses({ timeoutMs });
    const statuses = answered.flatMap((answer) => (answer.status === null ? [] : [answer.status]));
    const mixed = answered.find(({ error, isGiven }) => isGiven && error?.rule === 'wrong-lineage');
    if (mixed?.error)
      throw new RefusedError(
        'wrong-lineage',
        mixed.error.message,
        'Name endpoints of one cluster; after a forced recovery, endpoints of its present members',
      );
    const unread = answered.flatMap(({ address, isGiven, error }) =>
      isGiven && error !== null ? [unreadEndpoint(address, error)] : [],
    );
    if (statuses.length > 0) return { statuses, unread };
    if (hasExpired(this.connection.tls?.certificate))
      throw new UnreachableError(`no member answered: ${OWN_CERTIFICATE_OVER}`, 'Use a new one: --cert and --key');
    const informative = answered.find(
      (answer) => answer.error !== null && answer.error.rule !== 'unreachable' && answer.error.rule !== 'timeout',
    );
    if (informative?.error) throw toCommandError(informative.error, 'status');
    const failures = answered.map((answer) => answer.error?.message ?? answer.address).join('; ');
    const only = answered.length === 1 ? answered[0]?.error : null;
    throw new UnreachableError(
      `no member answered: ${failures}`,
      answered.find((answer) => answer.error?.check)?.error?.check ??
        'Check that the members run and the endpoints are right. With TLS, add --cacert, --cert and --key',
      { problem: only?.problem ?? failures, isSilent: only?.isSilent === true },
    );
  }
}

/** @throws {UsageError} When certificates are missing or invalid, or an endpoint has a scheme. */
export async function openNativeCluster(connection: Connection): Promise<LiveCluster> {
  const { endpoints, clusterId, dial } = connection;
  const tls = requireAllCertificates(connection.tls);
  for (const endpoint of endpoints)
    if (endpoint.includes('://'))
      throw new UsageError(
        `"${endpoint}" is not an endpoint of the embedded engine`,
        'Write host:port, without a scheme: 10.0.0.11:7001',
      );
  try {
    const client = new RaftClient({
      endpoints,
      ...(tls === null ? { insecureLoopback: true } : { tls }),
      ...(clusterId === null ? {} : { clusterId }),
      dial,
      connect: connectBy(connection.route),
      token: connection.currentToken,
    });
    return new NativeCluster(client, connection);
  } catch (cause) {
    throw unusableCertificates(cause);
  }
}

/** Returns a `catch` handler that throws the error which commands exit with. */
function failAs(what: string, howToFindOut?: string): (error: unknown) => never {
  return (error) => {
    throw toCommandError(error, what, howToFindOut);
  };
}

/** TLS is always mutual, so a client needs all three files or none. */
function requireAllCertificates(tls: PemTexts | null): TlsMaterial | null {
  if (tls === null) return null;
  const { ca, certificate, key } = tls;
  if (ca !== null && certificate !== null && key !== null) return { ca, certificate, key };
  const files = Object.entries({ '--cacert': ca, '--cert': certificate, '--key': key });
  const missing = files.flatMap(([flag, text]) => (text === null ? [flag] : []));
  const are = missing.length > 1 ? 'are' : 'is';
  throw new UsageError(
    `${missing.join(' and ')} ${are} missing: members and clients identify each other by certificate`,
    'Give all three: --cacert, --cert, --key',
  );
}

/** The key-value service of the embedded engine, with its errors converted for commands. */
function nativeKv(client: RaftClient, traceparent?: string): KvAccess {
  const kv = new KvClient(client);
  let isKv = false;
  /** Checks the state machine first, because a custom one could mistake these commands for its own. */
  const callKv = async <T>(
    what: string,
    timeoutMs: number,
    call: () => Promise<T>,
    howToFindOut?: null,
  ): Promise<T> => {
    try {
      const { machine } = isKv ? { machine: 'kv' } : await client.status({ timeoutMs });
      if (machine !== 'kv')
        throw new UsageError(
          `this cluster runs ${machine}, not a key-value store`,
          'kv commands need the state machine kv',
        );
      isKv = true;
      return await call();
    } catch (error) {
      throw error instanceof UsageError ? error : toCommandError(error, what, howToFindOut);
    }
  };
  return {
    put: (key, value, { timeoutMs }) => callKv('put', timeoutMs, () => kv.put(key, value, { timeoutMs, traceparent })),
    get: (...call) => callKv(`get (${call[1].level.kind})`, call[1].timeoutMs, () => kv.get(...call), null),
    delete: (key, { timeoutMs }) => callKv('delete', timeoutMs, () => kv.delete(key, { timeoutMs, traceparent })),
    cas: (key, expected, value, { timeoutMs }) =>
      callKv('cas', timeoutMs, () => kv.cas(key, expected, value, { timeoutMs, traceparent })),
    // A range cannot begin at a key, so it could cover any number of others.
    getMany: (keys, { timeoutMs }) =>
      callKv(
        'get',
        timeoutMs,
        () => settleAll(keys.map((key) => kv.get(key, { level: { kind: 'linearizable' }, timeoutMs }))),
        null,
      ),
    changeIf: (changes, { timeoutMs }) => callKv('cas', timeoutMs, () => changeIf(kv, changes, { timeoutMs })),
    async *watch(options) {
      let { fromRevision } = options;
      while (!options.signal.aborted) {
        try {
          for await (const event of kv.watch({ ...options, fromRevision })) {
            // Another member may still have the events that this one skipped. If none has, the watch fails as
            // compacted.
            fromRevision = event.kind === 'lost' ? (fromRevision ?? event.revision + 1) : event.revision + 1;
            if (event.kind !== 'lost') yield event;
          }
        } catch (error) {
          if (!options.signal.aborted) throw toCommandError(error, 'watch', null);
        }
        if (!options.signal.aborted) options.onResume?.('the member installed a snapshot from the leader');
      }
    },
  };
}
