import type { MembershipChange } from '../../../raft/core/configuration.ts';
import type { MemberId } from '../../../raft/core/types.ts';
import { RefusedError, UnreachableError } from '../../../errors.ts';
import type {
  CallOptions,
  ChangeOptions,
  ChangeOutcome,
  Contents,
  FeatureLevel,
  LiveCluster,
  SnapshotOffer,
  StateHash,
} from '../../../live/cluster.ts';
import { hintOf } from '../../../live/failures.ts';
import { type LiveMember, type MemberList, nameOf, withName, type LeaderView } from '../../../live/member-list.ts';
import { MixedClustersError, refuseMixed } from '../../../live/mixed-clusters.ts';
import type { UnreadEndpoint } from '../../../live/unread-endpoints.ts';
import type { Connection } from '../../../live/connection.ts';
import { callAny } from './any-endpoint.ts';
import { parseEtcdEndpoint } from './endpoint.ts';
import { EtcdClient } from './etcd-client.ts';
import { toEtcdFailure } from './etcd-failures.ts';
import { EtcdKv } from './etcd-kv.ts';
import { featuresOf } from './features.ts';
import { isTurnedAway } from './knock.ts';
import { type EtcdMember, type EtcdStatus, leaderOf, mergeMembers, toEtcdMember } from './merge-members.ts';
import { EtcdMaintenance } from './maintenance.ts';
import { doneAlready, refuseBesideDead, refuseOldVersions } from './membership.ts';
import { staleLearnerFlag } from './learner-flag.ts';
import { type EtcdMethod, METHODS, toDecimalId, toHexId } from './methods.ts';
import { LOOK_AGAIN, readStatuses } from './statuses.ts';
import { readUptimeMs } from './uptime.ts';
import { commandText } from '../../../model/command.ts';

/** How long a member may take to say how it stands. */
const STATUS_MS = 2000;
/** Key of linearizable reads where only the answering matters. */
const PROBE_KEY: Uint8Array = Buffer.from('raft-inspector/probe');
const ALARMS = ['an alarm', 'no space left', 'corrupt data'];

/** A linearizable read without an answer worth having. */
const PROBE = {
  key: PROBE_KEY,
  rangeEnd: new Uint8Array(),
  limit: 1,
  revision: 0,
  serializable: false,
  keysOnly: true,
  countOnly: false,
};

/** What was seen in one look. */
interface Look {
  readonly members: readonly EtcdMember[];
  readonly statuses: readonly EtcdStatus[];
  readonly unread: readonly UnreadEndpoint[];
}

/** A running etcd cluster, over its v3 API. */
class EtcdCluster implements LiveCluster {
  readonly kind = 'etcd';

  constructor(
    private readonly client: EtcdClient,
    private readonly endpoints: readonly string[],
    private readonly onlyEndpoints: boolean,
    private readonly peerUrl: string | null,
    private readonly tls: Connection['tls'],
    private readonly isNamed: boolean,
  ) {}

  async memberList(options: CallOptions): Promise<MemberList> {
    const { members, statuses, unread } = await this.look(options);
    return {
      ...mergeMembers(members, statuses),
      ...(this.isNamed && unread.length > 0 && { unreadEndpoints: unread }),
    };
  }

  async leader(options: CallOptions): Promise<LeaderView> {
    const { members, statuses } = await this.look(options);
    return withName(leaderOf(statuses), members);
  }

  /**
   * One attempt. What the cluster shows as done is not asked for again: its calls are not repeatable by themselves.
   */
  async changeMembership(change: MembershipChange, options: ChangeOptions): Promise<ChangeOutcome> {
    const endsAt = performance.now() + options.timeoutMs;
    const look = await this.look(options);
    const { leader, term } = leaderOf(look.statuses);
    const at = look.statuses.find((status) => status.memberId === leader);
    const done = doneAlready(change, look.members);
    if (done !== null) return { index: null, term, id: done };
    if (leader === null)
      throw new UnreachableError(
        `${change.kind} ${nameOf(look, change.id)}: the cluster has no leader; it did not take effect`,
        `A majority of the voters has to answer. See which do: ${commandText('member list')}`,
      );
    if (change.kind === 'add-learner') refuseOldVersions(look.statuses);
    const endpoint = at?.endpoint ?? (look.statuses[0] as EtcdStatus).endpoint;
    const timeoutMs = Math.max(1, endsAt - performance.now());
    const what = `${change.kind} ${nameOf(look, change.id)}`;
    const call = <Request, Response>(method: EtcdMethod<Request, Response>, request: Request): Promise<Response> =>
      this.client.call(endpoint, method, request, timeoutMs).catch((error: unknown) => {
        refuseBesideDead(error, change, look);
        throw toEtcdFailure(error, what, method.effect, LOOK_AGAIN);
      });
    switch (change.kind) {
      case 'add-learner': {
        const { header, member } = await call(METHODS.memberAdd, { peerUrls: [change.address], isLearner: true });
        return { index: null, term: header?.raftTerm ?? term, id: toHexId(member?.id ?? '0') };
      }
      case 'promote': {
        const { header } = await call(METHODS.memberPromote, { id: idOf(change.id) });
        const warning = staleLearnerFlag(look.statuses, nameOf(look, change.id));
        return { index: null, term: header?.raftTerm ?? term, id: change.id, ...(warning === null ? {} : { warning }) };
      }
      case 'remove': {
        const { header } = await call(METHODS.memberRemove, { id: idOf(change.id) });
        return { index: null, term: header?.raftTerm ?? term, id: change.id };
      }
      case 'change-address': {
        const { header } = await call(METHODS.memberUpdate, { id: idOf(change.id), peerUrls: [change.address] });
        return { index: null, term: header?.raftTerm ?? term, id: change.id };
      }
    }
  }

  async transferLeadership(to: MemberId | null, options: CallOptions): Promise<{ leader: MemberId; term: number }> {
    const endsAt = performance.now() + options.timeoutMs;
    const { members, statuses } = await this.look(options);
    const { leader } = leaderOf(statuses);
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
      throw new RefusedError('transfer-target', 'no other voter is up', hintOf('transfer-target'));
    await this.client
      .call(at.endpoint, METHODS.moveLeader, { targetId: idOf(target) }, Math.max(1, endsAt - performance.now()))
      .catch((error: unknown) => {
        throw toEtcdFailure(error, 'leader stepdown', 'possible', `See who leads now: ${commandText('leader show')}`);
      });
    const after = await this.leader({ timeoutMs: Math.max(1, endsAt - performance.now()) });
    return { leader: after.leader ?? target, term: after.term };
  }

  async probe(options: CallOptions): Promise<void> {
    await this.any('probe', METHODS.range, PROBE, options);
  }

  async takeSnapshot({ timeoutMs }: CallOptions): Promise<SnapshotOffer> {
    const { client } = this;
    const { members, statuses } = await this.look({ timeoutMs });
    const { leader } = leaderOf(statuses);
    // A follower that keeps up is as good as the leader, and has less to do.
    const best = statuses
      .filter((status) => !status.isLearner)
      .sort(
        (a, b) =>
          (b.appliedIndex ?? 0) - (a.appliedIndex ?? 0) ||
          Number(a.memberId === leader) - Number(b.memberId === leader),
      )[0];
    if (best === undefined)
      throw new UnreachableError(
        'take a snapshot: no voter answers',
        `See which members answer: ${commandText('member list')}`,
      );
    const { endpoint, memberId } = best;
    const name = nameOf({ members }, memberId);
    return {
      id: `revision ${best.revision}`,
      member: memberId,
      memberName: name,
      index: null,
      term: null,
      async *chunks() {
        try {
          yield* client.snapshot(endpoint, timeoutMs);
        } catch (error) {
          throw toEtcdFailure(error, `download a snapshot of ${name}`, 'none', 'You can run it again');
        }
      },
    };
  }

  /** @throws {RefusedError} `compacted`, `future-revision`. */
  async stateHashes(revision: number | null, options: CallOptions): Promise<StateHash[]> {
    const look = await this.look(options);
    const voters = look.statuses.filter((status) => !status.isLearner);
    // While clients write, each member's newest revision is another one.
    const at = revision ?? Math.min(...voters.map((voter) => voter.revision));
    return Promise.all(
      voters.map(async ({ endpoint, memberId }) => {
        const { hash, compactRevision } = await this.client
          .call(endpoint, METHODS.hashKv, { revision: at }, options.timeoutMs)
          .catch((error: unknown) => {
            throw toEtcdFailure(error, `hash of ${nameOf(look, memberId)}`, 'none', '');
          });
        return { member: memberId, hash, revision: at, index: null, compactRevision };
      }),
    );
  }

  async refusesMember(id: MemberId, options: CallOptions): Promise<boolean | null> {
    const { members, statuses } = await this.look(options);
    const { leader } = leaderOf(statuses);
    const clusterId = statuses[0]?.clusterId;
    // A present member must not be played: its own stream would be cut.
    if (leader === null || clusterId === undefined || members.some((member) => member.id === id)) return null;
    const url =
      this.peerUrl ??
      (this.onlyEndpoints ? null : (members.find((member) => member.id === leader)?.peerUrls[0] ?? null));
    return url === null ? null : isTurnedAway(url, id, leader, clusterId, Math.min(options.timeoutMs, STATUS_MS));
  }

  uptimeMs(member: LiveMember, { timeoutMs }: CallOptions): Promise<number | null> {
    return readUptimeMs(member, this.endpoints, this.tls, Math.min(timeoutMs, STATUS_MS));
  }

  async features(options: CallOptions): Promise<FeatureLevel[]> {
    return featuresOf((await this.look(options)).statuses, this.tls, Math.min(options.timeoutMs, STATUS_MS));
  }

  async alarms(options: CallOptions): Promise<string[]> {
    const { alarms } = await this.any('alarms', METHODS.alarm, { action: 0, memberId: '0', alarm: 0 }, options);
    const { members } = alarms.length === 0 ? { members: [] } : await this.look(options);
    const by = (id: string): string => (id === '0' ? '' : `, raised by ${nameOf({ members }, toHexId(id))}`);
    return alarms.map(({ alarm, memberId }) => `${ALARMS[alarm] ?? `alarm ${alarm}`}${by(memberId)}`);
  }

  async contents(options: CallOptions): Promise<Contents> {
    const { statuses } = await this.look(options);
    const all = { ...PROBE, key: Buffer.of(0), rangeEnd: Buffer.of(0), serializable: true, countOnly: true };
    const counted = await this.any('count the keys', METHODS.range, all, options).catch(() => null);
    return {
      revision: Math.max(0, ...statuses.map(({ revision }) => revision)),
      keys: counted?.count ?? null,
      usedBytes: Math.max(0, ...statuses.map(({ usedBytes, dbBytes }) => usedBytes || dbBytes)),
    };
  }

  maintenance(): EtcdMaintenance {
    return new EtcdMaintenance(this.client, async (options) => (await this.look(options)).statuses);
  }

  async hasUsers({ timeoutMs }: CallOptions): Promise<boolean> {
    const { statuses } = await this.look({ timeoutMs });
    const nobody = this.client.withoutUser();
    try {
      await nobody.call(statuses[0]?.endpoint ?? '', METHODS.range, PROBE, timeoutMs);
      return false;
    } catch (error) {
      if (/user name is empty|invalid auth token|permission denied/.test(String(error))) return true;
      throw toEtcdFailure(error, 'authentication', 'none', LOOK_AGAIN);
    } finally {
      nobody.close();
    }
  }

  kv(): EtcdKv {
    return new EtcdKv((what, method, request, options) => this.any(what, method, request, options));
  }

  close(): Promise<void> {
    this.client.close();
    return Promise.resolve();
  }

  private any<Request, Response>(
    what: string,
    method: EtcdMethod<Request, Response>,
    request: Request,
    options: CallOptions,
  ): Promise<Response> {
    return callAny(this.client, this.endpoints, what, method, request, options);
  }

  /**
   * Who is a member, and what each says of itself.
   * @throws {UnreachableError} When no member answers.
   * @throws {RefusedError} `mixed-clusters`.
   */
  private async look({ timeoutMs }: CallOptions): Promise<Look> {
    const endsAt = performance.now() + timeoutMs;
    const { statuses: first, unread } = await readStatuses(
      this.client,
      this.endpoints,
      Math.min(timeoutMs, STATUS_MS),
      true,
    );
    refuseMixed(first.map((status) => ({ ...status, memberIds: [], addresses: [] })));
    const clusterId = first[0]?.clusterId ?? '';
    const { leader } = leaderOf(first);
    // A member that others have outvoted may not know who else is one: whoever knows the leader is asked first.
    const asked = [...first].sort(
      (a, b) =>
        Number(b.memberId === leader) - Number(a.memberId === leader) ||
        b.term - a.term ||
        b.commitIndex - a.commitIndex,
    );
    const members = await this.members(asked, leader !== null, endsAt);
    const silent = members.filter(
      (member) =>
        !this.onlyEndpoints && member.clientUrls.length > 0 && !first.some((status) => status.memberId === member.id),
    );
    // One of them may be an address that is not reached from here.
    const urls = silent.flatMap((member) => member.clientUrls);
    const leftMs = Math.max(1, Math.min(endsAt - performance.now(), STATUS_MS));
    const { statuses: more } = await readStatuses(this.client, urls, leftMs, false);
    const isListed = (id: string): boolean => members.some((member) => member.id === id);
    const isMember = (status: EtcdStatus): boolean => status.clusterId === clusterId && isListed(status.memberId);
    const strangers = first.filter((status) => !isMember(status));
    // A recovery keeps the cluster id: the former members may have elected a leader of their own.
    const rivals = strangers.filter((status) => status.leader !== null && !isListed(status.leader));
    const groups = [first.filter(isMember), rivals].map((own) => ({
      name: clusterId,
      endpoints: own.map(({ endpoint }) => endpoint),
    }));
    if (leader !== null && isListed(leader) && groups.every(({ endpoints }) => endpoints.length > 0))
      throw new MixedClustersError(groups);
    for (const { endpoint, memberId } of strangers)
      unread.push({ endpoint, problem: `it answers as ${memberId}, which is not a member` });
    return { members, statuses: uniqueBy([...first, ...more].filter(isMember), (status) => status.memberId), unread };
  }

  private async members(asked: readonly EtcdStatus[], hasLeader: boolean, endsAt: number): Promise<EtcdMember[]> {
    let failure: unknown = null;
    // Without a leader a linearizable list would never come; from 3.5 on the flag is honoured, before it is not known.
    for (const linearizable of hasLeader ? [true, false] : [false]) {
      for (const { endpoint } of asked) {
        const leftMs = endsAt - performance.now();
        if (leftMs <= 0) break;
        try {
          const { members } = await this.client.call(
            endpoint,
            METHODS.memberList,
            { linearizable },
            Math.min(leftMs, STATUS_MS),
          );
          return members.map(toEtcdMember);
        } catch (error) {
          failure = error;
        }
      }
    }
    throw toEtcdFailure(failure, 'member list', 'none', LOOK_AGAIN);
  }
}

/** @throws {UsageError} When an endpoint is none. */
export async function openEtcdCluster({
  endpoints,
  tls,
  user,
  requiresTls = false,
  onlyEndpoints,
  peerUrl,
  isNamed = false,
}: Connection): Promise<LiveCluster> {
  for (const endpoint of endpoints) parseEtcdEndpoint(endpoint);
  return new EtcdCluster(
    new EtcdClient({ tls, user: user ?? null, requiresTls }),
    endpoints,
    onlyEndpoints === true,
    peerUrl ?? null,
    tls,
    isNamed,
  );
}

function idOf(hex: string): string {
  try {
    return toDecimalId(hex);
  } catch (cause) {
    throw new RefusedError('unknown-member', `${hex} is not a member of this cluster`, hintOf('unknown-member'), {
      cause,
    });
  }
}

function uniqueBy<T>(items: readonly T[], key: (item: T) => string): T[] {
  return [...new Map([...items].reverse().map((item) => [key(item), item])).values()].reverse();
}
