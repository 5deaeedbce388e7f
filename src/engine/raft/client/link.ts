import type tls from 'node:tls';
import {
  Client,
  Metadata,
  status,
  type ChannelCredentials,
  type ChannelOptions,
  type ClientReadableStream,
  type ServiceError,
} from '@grpc/grpc-js';
import { CallError } from '../../model/calls.ts';
import { decodeMessage, encodeMessage } from '../adapters/grpc/protobuf.ts';
import { METHODS, type ClientMethod } from '../adapters/grpc/client-methods.ts';
import { decodeStatus } from '../adapters/grpc/client-codec.ts';
import { DialCredentials, type Security } from '../adapters/grpc/credentials.ts';
import { FAILURE_KEY, fromStatus } from '../adapters/grpc/failure.ts';
import { CHANNEL_OPTIONS } from '../adapters/grpc/limits.ts';
import type * as wire from '../adapters/generated/raft_inspector/v1/client.ts';
import type { SessionCall } from '../ports/state-machine.ts';
import type { Lineage, NodeStatus, Applied } from '../ports/node-api.ts';
import { PROTOCOL_VERSION } from '../ports/transport.ts';
import { CallPipe } from './call-pipe.ts';
import type { Timing } from './retry.ts';
import { OF_OTHER_LINEAGE } from '../adapters/grpc/peer-match.ts';

/** The transport for calls to one member. */
export type Wire = Pick<Client, 'makeUnaryRequest' | 'makeBidiStreamRequest' | 'makeServerStreamRequest' | 'close'>;
export type Connect = (address: string, credentials: ChannelCredentials, options?: ChannelOptions) => Wire;

/** @throws {CallError} `unreachable`, for an address that gRPC cannot parse: the other members may still answer. */
const overGrpc: Connect = (address, credentials, options) => {
  try {
    return new Client(address, credentials, { ...CHANNEL_OPTIONS, ...options });
  } catch {
    throw new CallError('failed', 'unreachable', `${JSON.stringify(address)} is not an address that can be dialled`);
  }
};

/** The state that all connections of one client share. */
export interface LinkContext {
  readonly security: Security;
  /** Replaced when the certificate is renewed. */
  context: tls.SecureContext | null;
  readonly token?: () => string | undefined;
  readonly pace: Timing;
  /** Default: over gRPC. */
  readonly connect?: Connect | undefined;
  readonly name: string;
  readonly isJudged?: boolean | undefined;
  /** The cluster as far as it is known; null before the first status. */
  lineage(): Lineage | null;
  /** The expected cluster id, from the options or from an answer. Null accepts any cluster. */
  clusterId(): string | null;
}

/**
 * How old a connection that never answered has to be before another is tried. A handshake over 600 ms of distance takes
 * 2.4 s; each time it is given up, the next one gets twice as long.
 */
const PATIENCE_MS = 3_000;
const LONGEST_PATIENCE_MS = 24_000;

/** After an answer this recent, a write may be sent on the connection without probing it first. */
export const VOUCHED_MS = 400;

/** Returns the path of a method and the functions that encode and decode its messages. */
function callArguments<Request, Response>({ path, request, response }: ClientMethod<Request, Response>) {
  return [
    path,
    (message: Request) => encodeMessage(request, message),
    (bytes: Buffer) => decodeMessage(response, bytes),
  ] as const;
}

/** @throws {CallError} When no header could carry the token: gRPC's own error would quote it. */
function tokenMetadata(token: string | undefined): Metadata {
  const metadata = new Metadata();
  if (token === undefined) return metadata;
  if (!/^[!-~]{1,8192}$/.test(token.trim()))
    throw new CallError('failed', 'not-authorized', 'the token is not a JSON Web Token');
  metadata.set('authorization', `Bearer ${token.trim()}`);
  return metadata;
}

/** One connection, and the streams on it. */
interface Channel {
  readonly client: Wire;
  readonly credentials: DialCredentials;
  proposals?: CallPipe<wire.StreamProposal, wire.ProposeStreamRequest, Applied>;
  queries?: CallPipe<wire.StreamQuery, wire.QueryStreamRequest, wire.QueryResponse>;
  /** The token that the pipes were opened with. */
  pipeToken?: string | undefined;
  /** The member runs a version without the query stream. */
  lacksQueryStream?: true;
  readonly objection: { text: string | null };
  readonly openedAtMs: number;
  hasAnswered: boolean;
  /** What the member's latest status on this connection said. */
  lineageId?: string | undefined;
}

function openStream<Request, Response>({ client, pipeToken }: Channel, method: ClientMethod<Request, Response>) {
  return client.makeBidiStreamRequest(...callArguments(method), tokenMetadata(pipeToken), {});
}

/** The connection to one member. It is opened when needed, and again after each network failure. */
export class Link {
  private channel: Channel | null = null;
  private queriedAtMs = Number.NEGATIVE_INFINITY;
  private patienceMs = PATIENCE_MS;
  private answeredAtMs = Number.NEGATIVE_INFINITY;
  private checking: Promise<NodeStatus & Lineage> | null = null;

  constructor(
    readonly address: string,
    private readonly options: LinkContext,
    private readonly channelOptions: ChannelOptions = {},
  ) {}

  /** Another connection to the same member, which may send this much before it waits. The caller closes it. */
  withWindow(bytes: number): Link {
    return new Link(this.address, this.options, { 'grpc-node.flow_control_window': bytes });
  }

  /** The one call that needs no lineage. Calls made at the same time share one request. */
  status(timeoutMs: number): Promise<NodeStatus & Lineage> {
    this.checking ??= this.unary(METHODS.getStatus, (header) => ({ header }), timeoutMs, 'none', 'any')
      .then((answer) => {
        try {
          return decodeStatus(answer);
        } catch (error) {
          const reason = error instanceof Error ? error.message : String(error);
          throw new CallError('failed', 'unreachable', `${this.address} does not answer like a member: ${reason}`);
        }
      })
      .then((answer) => {
        if (this.channel !== null) this.channel.lineageId = reportedLineageId(answer);
        return answer;
      })
      .finally(() => (this.checking = null));
    return this.checking;
  }

  /**
   * Resolves when the member answers. This is checked before a write, because a write sent to a stopped process could
   * only end with an unknown outcome.
   * @throws {CallError} `unreachable` or `timeout`, with the outcome `failed`.
   */
  async vouch(timeoutMs: number): Promise<void> {
    if (this.options.pace.nowMs() - this.answeredAtMs > VOUCHED_MS || this.isInDoubt) await this.identify(timeoutMs);
  }

  /** A member of an older version ignores the lineage id in a request, so its status has to show that it belongs. */
  private get isInDoubt(): boolean {
    const wanted = this.options.lineage()?.lineageId ?? '';
    return wanted !== '' && this.channel?.lineageId !== wanted;
  }

  private async identify(timeoutMs: number): Promise<void> {
    const answer = await this.status(timeoutMs);
    checkLineageId(this.options.lineage(), this.address, reportedLineageId(answer));
  }

  /** @throws {CallError} */
  unary<Request, Response>(
    method: ClientMethod<Request, Response>,
    request: (header: wire.RequestHeader) => Request,
    timeoutMs: number,
    effect: 'none' | 'possible',
    lineage: 'known' | 'any' = 'known',
  ): Promise<Response> {
    const channel = this.open();
    const asked = request(this.header(timeoutMs, lineage));
    return new Promise((resolve, reject) => {
      channel.client.makeUnaryRequest(
        ...callArguments(method),
        asked,
        tokenMetadata(lineage === 'known' ? this.options.token?.() : undefined),
        { deadline: this.options.pace.deadline(timeoutMs) },
        (error, response) => {
          if (error === null && response !== undefined) {
            this.answered(channel);
            return resolve(response);
          }
          reject(this.failed(channel, error ?? { code: status.INTERNAL, details: 'no answer' }, effect));
        },
      );
    });
  }

  /** Proposes a command on a stream that carries many at once. Call `vouch` first. @throws {CallError} */
  async propose(command: Uint8Array, timeoutMs: number, session?: SessionCall, traceparent?: string): Promise<Applied> {
    const channel = this.piped();
    if (channel.proposals?.isEnded !== false)
      channel.proposals = new CallPipe(
        openStream(channel, METHODS.proposeStream),
        {
          unanswered: 'unknown',
          message: (proposals, isFirst) => ({
            header: isFirst ? this.header(timeoutMs, 'known') : undefined,
            proposals,
          }),
          toError: (error) => this.failed(channel, error, 'possible'),
        },
        this.options.pace,
      );
    const proposal = (id: number, deadlineMs: number) => ({ id, deadlineMs, command, session, traceparent });
    const done = await channel.proposals.call(proposal, command.length, timeoutMs);
    this.answered(channel);
    return done;
  }

  /**
   * Queries that follow each other closely share a stream, at a tenth of the cost. A single one is a call of its own,
   * whose deadline also judges the connection. @throws {CallError}
   */
  async query(request: Uint8Array, level: wire.QueryRequest['level'], timeoutMs: number): Promise<wire.QueryResponse> {
    if (this.isInDoubt) await this.identify(timeoutMs);
    const channel = this.piped();
    const nowMs = this.options.pace.nowMs();
    const isBusy = nowMs - Math.min(this.queriedAtMs, this.answeredAtMs) <= VOUCHED_MS;
    this.queriedAtMs = nowMs;
    if (!isBusy || channel.lacksQueryStream)
      return await this.unary(METHODS.query, (header) => ({ header, request, level }), timeoutMs, 'none');
    if (channel.queries?.isEnded !== false)
      channel.queries = new CallPipe(
        openStream(channel, METHODS.queryStream),
        {
          unanswered: 'failed',
          message: (queries, isFirst) => ({ header: isFirst ? this.header(timeoutMs, 'known') : undefined, queries }),
          toError: (error) => {
            if (error.code !== status.UNIMPLEMENTED) return this.failed(channel, error, 'none');
            channel.lacksQueryStream = true;
            return new CallError('failed', 'unreachable', `${this.address} takes queries only one by one`);
          },
        },
        this.options.pace,
      );
    const query = (id: number, deadlineMs: number) => ({ id, deadlineMs, request, level });
    const answer = await channel.queries.call(query, request.length, timeoutMs);
    this.answered(channel);
    return answer;
  }

  /** A stream of answers, up to the first CallError. `cancel` ends it early. */
  serverStream<Request, Response>(
    method: ClientMethod<Request, Response>,
    request: (header: wire.RequestHeader) => Request,
    timeoutMs: number | null,
  ): { readonly stream: ClientReadableStream<Response>; readonly toError: (error: unknown) => CallError } {
    const channel = this.open();
    const asked = request(this.header(timeoutMs ?? 0, 'known'));
    const options = timeoutMs === null ? {} : { deadline: this.options.pace.deadline(timeoutMs) };
    const token = this.options.token?.();
    const stream = channel.client.makeServerStreamRequest(
      ...callArguments(method),
      asked,
      tokenMetadata(token),
      options,
    );
    const toError = (error: unknown): CallError => {
      const failure = error instanceof CallError ? error : this.failed(channel, error as ServiceError, 'none');
      const isRenewed = failure.rule === 'not-authorized' && this.options.token?.() !== token;
      return isRenewed ? new CallError('failed', 'unreachable', 'the token was renewed') : failure;
    };
    return { stream, toError };
  }

  close(): void {
    const { channel } = this;
    this.channel = null;
    if (channel === null) return;
    channel.proposals?.close();
    channel.queries?.close();
    channel.client.close();
    channel.credentials.destroy();
  }

  /** The channel, without the pipes of an earlier token. */
  private piped(): Channel {
    const channel = this.open();
    const token = this.options.token?.();
    if (token !== channel.pipeToken) for (const pipe of [channel.proposals, channel.queries]) pipe?.retire();
    channel.pipeToken = token;
    return channel;
  }

  private open(): Channel {
    if (this.channel !== null) return this.channel;
    const objection: { text: string | null } = { text: null };
    const credentials = new DialCredentials(this.options.security, this.options.context, {
      accepts: (identity) => {
        const wanted = this.options.clusterId();
        if (identity === null || identity.kind !== 'member') return 'the server certificate names no member';
        return wanted === null || identity.clusterId === wanted
          ? null
          : `the server belongs to cluster ${identity.clusterId}, not ${wanted}`;
      },
      refused: (rule, message) => (objection.text = `${rule}: ${message}`),
    });
    const client = (this.options.connect ?? overGrpc)(this.address, credentials, this.channelOptions);
    const openedAtMs = this.options.pace.nowMs();
    this.channel = { client, credentials, objection, openedAtMs, hasAnswered: false };
    return this.channel;
  }

  /**
   * An error without details from the member is a network failure. The channel is discarded, so that the next call does
   * not wait for its backoff.
   */
  private failed(
    channel: Channel,
    error: Pick<ServiceError, 'code' | 'details'> & { metadata?: Metadata },
    effect: 'none' | 'possible',
  ): CallError {
    if ((error.metadata?.get(FAILURE_KEY).length ?? 0) > 0) this.answered(channel);
    else this.answeredAtMs = Number.NEGATIVE_INFINITY;
    const isOverdue =
      error.code === status.DEADLINE_EXCEEDED &&
      !channel.hasAnswered &&
      this.options.pace.nowMs() - channel.openedAtMs >= this.patienceMs;
    const isGivenUp = error.code === status.UNAVAILABLE || isOverdue;
    if (this.answeredAtMs === Number.NEGATIVE_INFINITY && isGivenUp && this.channel === channel) {
      if (isOverdue) this.patienceMs = Math.min(LONGEST_PATIENCE_MS, 2 * this.patienceMs);
      this.close();
    }
    if (channel.objection.text !== null)
      return new CallError('failed', 'not-authorized', `${this.address}: ${channel.objection.text}`, null, null, {
        problem: channel.objection.text,
      });
    return fromStatus(error, effect, this.address);
  }

  private answered(channel: Channel): void {
    channel.hasAnswered = true;
    this.answeredAtMs = this.options.pace.nowMs();
  }

  private header(timeoutMs: number, lineage: 'known' | 'any'): wire.RequestHeader {
    const known = this.options.lineage();
    if (known === null && lineage === 'known')
      throw new CallError('failed', 'unreachable', 'the cluster is not known yet: no member has answered');
    return {
      clusterId: known?.clusterId ?? '',
      generation: known?.generation ?? 0,
      from: this.options.name,
      to: '',
      version: PROTOCOL_VERSION,
      deadlineMs: Math.ceil(timeoutMs),
      founders: known?.founders ?? '',
      lineageId: known?.lineageId,
      isJudged: this.options.isJudged,
    };
  }
}

/** Empty: the member's lineage has no id. Undefined: an empty member, which may still join any lineage. */
export function reportedLineageId({ lineageId, term }: NodeStatus): string | undefined {
  return lineageId ?? (term === 0 ? undefined : '');
}

/** @throws {CallError} `wrong-lineage`, when both ids are known and differ. */
export function checkLineageId(known: Lineage | null, what: string, lineageId: string | undefined): void {
  if (known?.lineageId === undefined || lineageId === undefined || lineageId === known.lineageId) return;
  throw new CallError('failed', 'wrong-lineage', `${what} ${OF_OTHER_LINEAGE}`);
}
