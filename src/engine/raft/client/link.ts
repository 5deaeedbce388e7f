import type tls from 'node:tls';
import { Client, Metadata, status } from '@grpc/grpc-js';
import type { ChannelCredentials, ClientReadableStream, ServiceError } from '@grpc/grpc-js';
import { toBuffer, toPlain } from '../adapters/grpc/bytes.ts';
import { METHODS, type ClientMethod } from '../adapters/grpc/client-methods.ts';
import { decodeStatus } from '../adapters/grpc/client-codec.ts';
import { DialCredentials, type Security } from '../adapters/grpc/credentials.ts';
import { FAILURE_KEY, fromStatus } from '../adapters/grpc/failure.ts';
import { CHANNEL_OPTIONS } from '../adapters/grpc/limits.ts';
import type { RequestHeader } from '../adapters/generated/raft_inspector/v1/client.ts';
import type { SessionCall } from '../ports/session.ts';
import { CallError, type Lineage, type NodeStatus } from '../ports/node-api.ts';
import { PROTOCOL_VERSION } from '../ports/transport.ts';
import { type Done, ProposalPipe } from './proposal-pipe.ts';
import type { Timing } from './timing.ts';

/** What carries calls to one member. */
export type Wire = Pick<Client, 'makeUnaryRequest' | 'makeBidiStreamRequest' | 'makeServerStreamRequest' | 'close'>;
export type Connect = (address: string, credentials: ChannelCredentials) => Wire;

const overGrpc: Connect = (address, credentials) => new Client(address, credentials, { ...CHANNEL_OPTIONS });

/** What every connection of one client has in common. */
export interface LinkContext {
  readonly security: Security;
  /** Replaced when the certificate is renewed. */
  context: tls.SecureContext | null;
  readonly token?: () => string | undefined;
  readonly pace: Timing;
  /** Default: over gRPC. */
  readonly connect?: Connect | undefined;
  readonly name: string;
  /** The cluster as far as it is known; null before the first status. */
  lineage(): Lineage | null;
  /** Cluster that is expected, from the options or learned; null: any. */
  clusterId(): string | null;
}

/**
 * How old a connection that never answered has to be before another is tried. A handshake over 600 ms of distance takes
 * 2.4 s; each time it is given up, the next one gets twice as long.
 */
const PATIENCE_MS = 3_000;
const LONGEST_PATIENCE_MS = 24_000;

/** An answer this recent vouches for a connection: a write may be sent on it without asking first. */
const VOUCHED_MS = 400;

/** Where a method is called, and how its messages become bytes and back. */
function wireOf<Request, Response>({ path, request, response }: ClientMethod<Request, Response>) {
  return [
    path,
    (message: Request) => toBuffer(request.encode(message).finish()),
    (bytes: Buffer) => response.decode(toPlain(bytes)),
  ] as const;
}

/** @throws {CallError} When no header could carry the token: gRPC's own error would quote it. */
function metadataOf(token: string | undefined): Metadata {
  const metadata = new Metadata();
  if (token === undefined) return metadata;
  if (!/^[!-~]{1,8192}$/.test(token.trim()))
    throw new CallError('failed', 'not-authorized', 'the token is not a JSON Web Token');
  metadata.set('authorization', `Bearer ${token.trim()}`);
  return metadata;
}

/** The connection to one member. It is made when needed, and anew after each failure of the way. */
export class Link {
  private channel: {
    readonly client: Wire;
    readonly credentials: DialCredentials;
    pipe: ProposalPipe | null;
    /** The token that the pipe was opened with. */
    pipeToken?: string | undefined;
    readonly objection: { text: string | null };
    readonly openedAtMs: number;
    hasAnswered: boolean;
  } | null = null;
  private patienceMs = PATIENCE_MS;
  private answeredAtMs = Number.NEGATIVE_INFINITY;
  private checking: Promise<NodeStatus & Lineage> | null = null;

  constructor(
    readonly address: string,
    private readonly options: LinkContext,
  ) {}

  /** The one call that needs no lineage. Calls made at the same time share one request. */
  status(timeoutMs: number): Promise<NodeStatus & Lineage> {
    this.checking ??= this.unary(METHODS.getStatus, (header) => ({ header }), timeoutMs, 'none', 'any')
      .then(decodeStatus)
      .finally(() => (this.checking = null));
    return this.checking;
  }

  /**
   * Settles when the member answers. Before a write leaves it must be known that the member is there: a write sent to a
   * stopped process could only end as unknown. @throws {CallError} `unreachable` or `timeout`, `failed`.
   */
  async vouch(timeoutMs: number): Promise<void> {
    if (this.options.pace.nowMs() - this.answeredAtMs > VOUCHED_MS) await this.status(timeoutMs);
  }

  /** @throws {CallError} */
  unary<Request, Response>(
    method: ClientMethod<Request, Response>,
    request: (header: RequestHeader) => Request,
    timeoutMs: number,
    effect: 'none' | 'possible',
    lineage: 'known' | 'any' = 'known',
  ): Promise<Response> {
    const channel = this.open();
    const asked = request(this.header(timeoutMs, lineage));
    return new Promise((resolve, reject) => {
      channel.client.makeUnaryRequest(
        ...wireOf(method),
        asked,
        metadataOf(lineage === 'known' ? this.options.token?.() : undefined),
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

  /** Many proposals in flight. Call `vouch` first. @throws {CallError} */
  async propose(command: Uint8Array, timeoutMs: number, session?: SessionCall, traceparent?: string): Promise<Done> {
    const channel = this.open();
    const token = this.options.token?.();
    if (token !== channel.pipeToken) channel.pipe?.retire();
    channel.pipeToken = token;
    if (channel.pipe === null || channel.pipe.isEnded)
      channel.pipe = new ProposalPipe(
        channel.client.makeBidiStreamRequest(...wireOf(METHODS.proposeStream), metadataOf(token), {}),
        (timeoutMs) => this.header(timeoutMs, 'known'),
        (error) => this.failed(channel, error, 'possible'),
        this.options.pace,
      );
    const done = await channel.pipe.propose(command, timeoutMs, session, traceparent);
    this.answered(channel);
    return done;
  }

  /** A stream of answers, up to the first CallError. `cancel` ends it early. */
  serverStream<Request, Response>(
    method: ClientMethod<Request, Response>,
    request: (header: RequestHeader) => Request,
    timeoutMs: number | null,
  ): { readonly stream: ClientReadableStream<Response>; readonly toError: (error: unknown) => CallError } {
    const channel = this.open();
    const asked = request(this.header(timeoutMs ?? 0, 'known'));
    const options = timeoutMs === null ? {} : { deadline: this.options.pace.deadline(timeoutMs) };
    const token = this.options.token?.();
    const stream = channel.client.makeServerStreamRequest(...wireOf(method), asked, metadataOf(token), options);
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
    channel.pipe?.close();
    channel.client.close();
    channel.credentials.destroy();
  }

  private open(): NonNullable<typeof this.channel> {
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
    const client = (this.options.connect ?? overGrpc)(this.address, credentials);
    const openedAtMs = this.options.pace.nowMs();
    this.channel = { client, credentials, pipe: null, objection, openedAtMs, hasAnswered: false };
    return this.channel;
  }

  /**
   * Without details from the member, the way itself failed: the channel is given up, so that the next call does not
   * wait out its backoff.
   */
  private failed(
    channel: NonNullable<typeof this.channel>,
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
      return new CallError('failed', 'not-authorized', `${this.address}: ${channel.objection.text}`);
    return fromStatus(error, effect, this.address);
  }

  private answered(channel: NonNullable<typeof this.channel>): void {
    channel.hasAnswered = true;
    this.answeredAtMs = this.options.pace.nowMs();
  }

  private header(timeoutMs: number, lineage: 'known' | 'any'): RequestHeader {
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
    };
  }
}
