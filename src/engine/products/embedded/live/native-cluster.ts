import type { TlsMaterial } from '../../../raft/adapters/grpc/credentials.ts';
import { RaftClient } from '../../../raft/client/raft-client.ts';
import type { MembershipChange } from '../../../raft/core/configuration.ts';
import type { MemberId } from '../../../raft/core/types.ts';
import { RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import { encodeKvQuery } from '../../../raft/native/kv-query.ts';
import { CallError, type NodeStatus } from '../../../raft/ports/node-api.ts';
import type {
  CallOptions,
  ChangeOptions,
  ChangeOutcome,
  FeatureRaising,
  KvAccess,
  LiveCluster,
  SnapshotOffer,
  StateHash,
} from '../../../live/cluster.ts';
import { failureOf } from '../../../live/failures.ts';
import type { LiveMember, MemberList, LeaderView } from '../../../live/member-list.ts';
import type { Connection, PemTexts } from '../../../live/connection.ts';
import { type UnreadEndpoint, unreadEndpoint } from '../../../live/unread-endpoints.ts';
import { leadershipOf, leaderView, mergeStatuses } from './merge-statuses.ts';
import { nativeKv } from './native-kv.ts';
import { commandText } from '../../../model/command.ts';

/**
 * How long a member may take to say how it stands, while others have answered; a leader that others name is asked
 * twice.
 */
const STATUS_MS = 2000;
/** A key that is read where only the answering matters, not the value. */
const PROBE_KEY: Uint8Array = Buffer.from('raft-inspector/probe');
const LOOK_AGAIN = `Check with ${commandText('member list')}. You can run the same command again: nothing is done twice`;

interface Survey {
  readonly statuses: NodeStatus[];
  readonly unread: UnreadEndpoint[];
}

/** A cluster of the embedded engine, over its own client. */
class NativeCluster implements LiveCluster {
  readonly kind = 'native';

  constructor(
    private readonly client: RaftClient,
    private readonly traceparent: string | undefined,
    private readonly isNamed: boolean,
  ) {}

  async memberList(options: CallOptions): Promise<MemberList> {
    const { statuses, unread } = await this.look(options);
    return { ...mergeStatuses(statuses), ...(this.isNamed && unread.length > 0 && { unreadEndpoints: unread }) };
  }

  async leader(options: CallOptions): Promise<LeaderView> {
    return leaderView(await this.statuses(options));
  }

  async changeMembership(change: MembershipChange, options: ChangeOptions): Promise<ChangeOutcome> {
    return this.client.changeMembership(change, options).catch((error: unknown) => {
      throw failureOf(error, `${change.kind} ${change.id}`, LOOK_AGAIN);
    });
  }

  async transferLeadership(to: MemberId | null, options: CallOptions): Promise<{ leader: MemberId; term: number }> {
    return this.client.transfer(to, options).catch((error: unknown) => {
      throw failureOf(error, 'leader stepdown', `See who leads now: ${commandText('leader show')}`);
    });
  }

  /** Asks for a hand-over to an id that no member can have. Rights are checked before the target is. */
  async checkMayOperate({ timeoutMs }: CallOptions): Promise<void> {
    await this.client.transfer('(nobody)', { timeoutMs }).catch((error: unknown) => {
      if (error instanceof CallError && error.rule === 'not-authorized') throw failureOf(error, 'move the leader');
    });
  }

  async probe({ timeoutMs }: CallOptions): Promise<void> {
    await this.client
      .query(encodeKvQuery({ kind: 'get', key: PROBE_KEY }), { level: { kind: 'linearizable' }, timeoutMs })
      .catch((error: unknown) => {
        throw failureOf(error, 'probe');
      });
  }

  async takeSnapshot({ timeoutMs }: CallOptions): Promise<SnapshotOffer> {
    const { client } = this;
    const { id, index, term, member } = await client.takeSnapshot({ timeoutMs }).catch((error: unknown) => {
      throw failureOf(error, 'take a snapshot', 'You can run it again');
    });
    return {
      id,
      index,
      term,
      member,
      async *chunks() {
        try {
          yield* client.downloadSnapshot(id, { member, timeoutMs });
        } catch (error) {
          throw failureOf(error, `download snapshot ${id} of ${member}`, 'You can run it again');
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
          .catch((error: unknown) => {
            throw failureOf(error, 'upgrade enable', 'You can run it again: nothing is done twice');
          });
      },
    };
  }

  kv(): KvAccess {
    return nativeKv(this.client, this.traceparent);
  }

  close(): Promise<void> {
    this.client.close();
    return Promise.resolve();
  }

  private async statuses(options: CallOptions): Promise<NodeStatus[]> {
    return (await this.look(options)).statuses;
  }

  private async look({ timeoutMs }: CallOptions): Promise<Survey> {
    const endsAt = performance.now() + timeoutMs;
    let answered = await this.survey(Math.min(timeoutMs, STATUS_MS)).catch((error: unknown) => {
      // When no member was fast enough, they get the rest of the time that the caller allows.
      const leftMs = endsAt - performance.now();
      const wasSlow = error instanceof UnreachableError && timeoutMs - leftMs >= STATUS_MS * 0.9;
      if (!wasSlow || leftMs < 100) throw error;
      return this.survey(leftMs);
    });
    const { id, status } = leadershipOf(answered.statuses);
    const leftMs = endsAt - performance.now();
    // Only the leader knows how far the others are: where it is named and was too slow, it gets the rest of the time.
    if (id !== null && status === null && leftMs > 100) answered = await this.survey(leftMs);
    return answered;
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
    const telling = answered.find(
      (answer) => answer.error !== null && answer.error.rule !== 'unreachable' && answer.error.rule !== 'timeout',
    );
    if (telling?.error) throw failureOf(telling.error, 'status');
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

/** @throws {UsageError} When certificates are missing or are none, or an endpoint has a scheme. */
export async function openNativeCluster(connection: Connection): Promise<LiveCluster> {
  const { endpoints, clusterId, dial } = connection;
  const tls = wholeSet(connection.tls);
  for (const endpoint of endpoints)
    if (endpoint.includes('://'))
      throw new UsageError(
        `"${endpoint}" is not an endpoint of the embedded engine`,
        'Write host:port, without a scheme: 10.0.0.11:7001',
      );
  try {
    return new NativeCluster(
      new RaftClient({
        endpoints,
        ...(tls === null ? { insecureLoopback: true } : { tls }),
        ...(clusterId === null ? {} : { clusterId }),
        dial,
        token: connection.currentToken,
      }),
      connection.traceparent,
      connection.isNamed === true,
    );
  } catch (cause) {
    throw new UsageError(
      `the certificates cannot be used: ${cause instanceof Error ? cause.message : String(cause)}`,
      'Use PEM files that belong together: --cacert, --cert, --key',
      { cause },
    );
  }
}

/** Members and clients show each other certificates, or neither does. */
function wholeSet(tls: PemTexts | null): TlsMaterial | null {
  if (tls === null) return null;
  const { ca, certificate, key } = tls;
  if (ca !== null && certificate !== null && key !== null) return { ca, certificate, key };
  const missing = [
    ca === null ? '--cacert' : '',
    certificate === null ? '--cert' : '',
    key === null ? '--key' : '',
  ].filter((flag) => flag !== '');
  const are = missing.length > 1 ? 'are' : 'is';
  throw new UsageError(
    `${missing.join(' and ')} ${are} missing: members and clients identify each other by certificate`,
    'Give all three: --cacert, --cert, --key',
  );
}
