import { performance } from 'node:perf_hooks';
import type tls from 'node:tls';
import { Client, Metadata, type ClientDuplexStream, type ServiceError } from '@grpc/grpc-js';
import type { Envelope, Lane, PeerBody } from '../../ports/transport.ts';
import { DeliverResponse } from '../generated/raft_inspector/v1/peer.ts';
import { type Identity, DialCredentials, type Security } from './credentials.ts';
import { CHANNEL_OPTIONS, LIMITS } from './limits.ts';
import { fromStatus } from './failure.ts';
import { encodeFrame, estimateSize, type FrameHead } from './peer-codec.ts';
import { findMismatch, type Founders, type Introduction, type OwnLineage } from './peer-match.ts';

interface Queued {
  readonly envelope: Envelope;
  readonly bytes: number;
  readonly atMs: number;
}

/** The messages of one frame: they share the envelope's head. */
interface Batch {
  readonly head: FrameHead;
  readonly bodies: readonly PeerBody[];
  readonly bytes: number;
}

/** The limits of a lane's queue, and which message is dropped when it is full. */
interface QueueBounds {
  readonly messages: number;
  readonly bytes: number;
  readonly drop: 'oldest' | 'newest';
}

/**
 * A newer heartbeat or vote makes the older one needless; an append that misses its predecessor would only be rejected.
 */
export const QUEUE_BOUNDS: Readonly<Record<Lane, QueueBounds>> = {
  control: { messages: 1_024, bytes: 1024 * 1024, drop: 'oldest' },
  append: { messages: 1_024, bytes: 16 * 1024 * 1024, drop: 'newest' },
  snapshot: { messages: 64, bytes: 16 * 1024 * 1024, drop: 'newest' },
};

/** First in, first out, bounded in messages and bytes. */
export class LaneQueue {
  private items: Queued[] = [];
  private first = 0;
  private bytes = 0;

  constructor(private readonly bounds: QueueBounds) {}

  get length(): number {
    return this.items.length - this.first;
  }

  /** Returns the number of messages dropped to make room, which may include this one. */
  push(envelope: Envelope, nowMs: number): number {
    const bytes = estimateSize(envelope.body);
    if (bytes > LIMITS.messageBytes) return 1;
    if (this.bounds.drop === 'newest' && this.isFull(bytes)) return 1;
    let dropped = 0;
    while (this.length > 0 && this.isFull(bytes)) {
      this.shift();
      dropped += 1;
    }
    this.items.push({ envelope, bytes, atMs: nowMs });
    this.bytes += bytes;
    return dropped;
  }

  /** The next frame: as many messages as share one head and fit; null when empty. */
  take(): Batch | null {
    const next = this.items[this.first];
    if (next === undefined) return null;
    const head = next.envelope;
    const bodies: PeerBody[] = [];
    let bytes = 0;
    for (
      let item: Queued | undefined = next;
      item !== undefined && hasHead(item.envelope, head);
      item = this.items[this.first]
    ) {
      if (
        bodies.length > 0 &&
        (bytes + item.bytes > LIMITS.frameTargetBytes || bodies.length === LIMITS.messagesPerFrame)
      )
        break;
      bodies.push(item.envelope.body);
      bytes += item.bytes;
      this.shift();
    }
    return { head, bodies, bytes };
  }

  /** Drops the messages queued before `atMs`, which are out of date, and returns their number. */
  dropBefore(atMs: number): number {
    let dropped = 0;
    for (let item = this.items[this.first]; item !== undefined && item.atMs < atMs; item = this.items[this.first]) {
      this.shift();
      dropped += 1;
    }
    return dropped;
  }

  private isFull(moreBytes: number): boolean {
    return this.length + 1 > this.bounds.messages || this.bytes + moreBytes > this.bounds.bytes;
  }

  private shift(): void {
    this.bytes -= this.items[this.first]?.bytes ?? 0;
    this.first += 1;
    if (this.first < this.items.length && this.first < 1_024) return;
    this.items = this.items.slice(this.first);
    this.first = 0;
  }
}

function hasHead(envelope: Envelope, head: FrameHead): boolean {
  return (
    envelope.generation === head.generation &&
    envelope.maxFeatureLevel === head.maxFeatureLevel &&
    envelope.version === head.version &&
    envelope.clusterId === head.clusterId &&
    envelope.from === head.from &&
    envelope.to === head.to
  );
}

export const DELIVER_PATH = '/raft_inspector.v1.PeerService/Deliver';

/** The rule that is logged for a peer whose address cannot be dialled. */
export const BAD_ADDRESS = 'bad-address';

const MIN_BACKOFF_MS = 50;
/** While something waits to be sent, a healed link must be found soon; otherwise once a second is enough. */
const BUSY_BACKOFF_MS = 150;
const IDLE_BACKOFF_MS = 1_000;
/**
 * Most attempts are short, so that a link that dropped them is retried soon. Every third one is long, for slow links.
 */
const ATTEMPT_MS = [1_000, 1_000, 5_000] as const;
/** A message that has waited longer than this for a connection is dropped. */
const STALE_MS = 1_000;

export interface LaneOptions {
  readonly lane: Lane;
  readonly peer: { readonly id: string; readonly address: string };
  readonly dialer: Dialer;
  /** Returns false while another lane has to reach the peer first. */
  readonly mayDial: () => boolean;
  readonly sentFrame: () => void;
  readonly dropped: (messages: number) => void;
  readonly opened: () => void;
  readonly refused: (rule: string) => void;
}

type Attempt = {
  readonly client: Client;
  readonly credentials: DialCredentials;
  readonly stream: ClientDuplexStream<Buffer, DeliverResponse>;
  timer: NodeJS.Timeout | null;
  isGreeted: boolean;
  /** A frame was handed to the connection, and the operating system has not taken it yet. */
  isSending: boolean;
};

/**
 * One outgoing connection to one peer: dials, greets, sends what is queued, and dials again. Each attempt has a channel
 * of its own, so that nothing of an earlier one (its backoff, its half-open socket) outlives it.
 */
export class OutgoingLane {
  private readonly queue: LaneQueue;
  private attempt: Attempt | null = null;
  private retryTimer: NodeJS.Timeout | null = null;
  private isFlushDue = false;
  /** The reason for the current wait. It may be cut short, unless the peer refused us. */
  private wait: 'busy' | 'idle' | 'refused' = 'idle';
  private isClosed = false;
  private failures = 0;
  private timeouts = 0;
  private dialledAtMs = Number.NEGATIVE_INFINITY;
  private pushedAtMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly options: LaneOptions) {
    this.queue = new LaneQueue(QUEUE_BOUNDS[options.lane]);
  }

  get isOpen(): boolean {
    return this.attempt?.isGreeted === true;
  }

  get hasWork(): boolean {
    return this.queue.length > 0;
  }

  /** The monotonic time, in milliseconds, at which a message was last queued. */
  get usedAtMs(): number {
    return this.pushedAtMs;
  }

  push(envelope: Envelope): void {
    if (this.isClosed) return this.options.dropped(1);
    this.pushedAtMs = performance.now();
    const dropped = this.queue.push(envelope, this.pushedAtMs);
    if (dropped > 0) this.options.dropped(dropped);
    if (this.isOpen) this.flushSoon();
    else this.shortenBackoff();
  }

  /** Dials now unless it is connected or connecting. */
  dial(): void {
    if (this.isClosed || this.attempt !== null || !this.options.mayDial()) return;
    if (this.retryTimer !== null) clearTimeout(this.retryTimer);
    this.retryTimer = null;
    this.dialledAtMs = performance.now();
    try {
      this.begin();
    } catch {
      // gRPC throws on an address that it cannot parse. One unreachable peer must not end this member.
      this.endAttempt();
      this.retry(BAD_ADDRESS, false);
      this.options.refused(BAD_ADDRESS);
    }
  }

  /** The peer contacted us, so it is probably reachable and the backoff can be skipped. */
  poke(): void {
    if (this.retryTimer !== null && this.wait !== 'refused' && performance.now() - this.dialledAtMs >= MIN_BACKOFF_MS)
      this.dial();
  }

  close(): void {
    this.isClosed = true;
    if (this.retryTimer !== null) clearTimeout(this.retryTimer);
    this.retryTimer = null;
    this.endAttempt();
  }

  private begin(): void {
    const { peer, dialer } = this.options;
    let refusal: string | null = null;
    const credentials = new DialCredentials(dialer.security, dialer.context, {
      accepts: (identity) => objectionTo(identity, dialer.self.clusterId, peer.id),
      refused: (rule, message) => {
        refusal = rule;
        fail(new Error(message));
      },
    });
    const client = new Client(dialer.address(peer.id, peer.address), credentials, { ...CHANNEL_OPTIONS });
    const stream = client.makeBidiStreamRequest<Buffer, DeliverResponse>(
      DELIVER_PATH,
      (bytes) => bytes,
      (bytes) => DeliverResponse.decode(bytes),
      new Metadata(),
      {},
    );
    const attempt: Attempt = { client, credentials, stream, timer: null, isGreeted: false, isSending: false };
    this.attempt = attempt;
    const fail = (error: Error, wasTimeout = false, rule = refusal ?? describeRefusal(error)): void => {
      if (this.attempt !== attempt) return;
      this.endAttempt();
      this.retry(rule, wasTimeout && !attempt.isGreeted);
      if (rule !== null) this.options.refused(rule);
    };
    stream.on('data', (greeting: DeliverResponse) => this.greeted(attempt, greeting, fail));
    stream.on('error', (error: Error) => fail(error));
    stream.on('end', () => fail(new Error('the peer ended the stream')));
    attempt.timer = setTimeout(
      () => fail(new Error('no greeting in time'), true),
      ATTEMPT_MS[this.timeouts % ATTEMPT_MS.length],
    );
    stream.write(
      encodeFrame({
        ...buildIntroduction(dialer),
        head: { ...dialer.self, to: peer.id },
        lane: this.options.lane,
        address: dialer.advertised(),
        bodies: [],
      }),
    );
  }

  private greeted(
    attempt: Attempt,
    greeting: DeliverResponse,
    fail: (error: Error, wasTimeout?: boolean, rule?: string) => void,
  ): void {
    const { self } = this.options.dialer;
    if (this.attempt !== attempt || attempt.isGreeted) return;
    if (
      greeting.clusterId !== self.clusterId ||
      greeting.from !== this.options.peer.id ||
      greeting.version !== self.version
    ) {
      this.options.refused('greeting');
      return fail(new Error('the greeting is of another member'));
    }
    const mismatch = findMismatch(buildIntroduction(this.options.dialer), greeting);
    if (mismatch !== null) return fail(new Error(`the peer ${mismatch.problem}`), false, mismatch.rule);
    if (attempt.timer !== null) clearTimeout(attempt.timer);
    attempt.timer = null;
    attempt.isGreeted = true;
    this.failures = 0;
    this.timeouts = 0;
    const stale = this.queue.dropBefore(performance.now() - STALE_MS);
    if (stale > 0) this.options.dropped(stale);
    this.options.opened();
    this.flush();
  }

  /** HTTP/2 writes at the end of the turn. A frame that was only made then would have to wait for the next one. */
  private flushSoon(): void {
    if (this.isFlushDue) return;
    this.isFlushDue = true;
    process.nextTick(() => this.flush());
  }

  /** The library sends one frame at a time, so all that is queued meanwhile travels together in the next. */
  private flush(): void {
    this.isFlushDue = false;
    const { attempt } = this;
    if (attempt === null || !attempt.isGreeted || attempt.isSending) return;
    const batch = this.queue.take();
    if (batch === null) return;
    attempt.isSending = true;
    this.options.sentFrame();
    const frame = encodeFrame({ head: batch.head, lane: this.options.lane, address: '', bodies: batch.bodies });
    attempt.stream.write(frame, () => {
      attempt.isSending = false;
      if (this.queue.length > 0) this.flushSoon();
    });
  }

  private endAttempt(): void {
    const { attempt } = this;
    this.attempt = null;
    if (attempt === null) return;
    if (attempt.timer !== null) clearTimeout(attempt.timer);
    attempt.stream.on('error', () => undefined);
    attempt.stream.cancel();
    attempt.client.close();
    attempt.credentials.destroy();
  }

  private retry(refusal: string | null, wasTimeout: boolean): void {
    if (this.isClosed) return;
    this.failures += 1;
    if (wasTimeout) this.timeouts += 1;
    this.wait = refusal !== null ? 'refused' : this.queue.length > 0 ? 'busy' : 'idle';
    if (this.wait === 'refused') return this.schedule(jitter(IDLE_BACKOFF_MS));
    this.schedule(
      jitter(
        Math.min(
          MIN_BACKOFF_MS * 2 ** Math.min(this.failures - 1, 5),
          this.wait === 'busy' ? BUSY_BACKOFF_MS : IDLE_BACKOFF_MS,
        ),
      ),
    );
  }

  /** A message is waiting, so an idle backoff is shortened. The backoff after a refusal is not. */
  private shortenBackoff(): void {
    if (this.attempt !== null) return;
    if (this.retryTimer === null) return this.dial();
    if (this.wait !== 'idle') return;
    this.wait = 'busy';
    clearTimeout(this.retryTimer);
    this.schedule(Math.max(0, jitter(BUSY_BACKOFF_MS) - (performance.now() - this.dialledAtMs)));
  }

  private schedule(delayMs: number): void {
    this.retryTimer = setTimeout(() => {
      this.retryTimer = null;
      this.dial();
    }, delayMs);
  }
}

function objectionTo(identity: Identity | null, clusterId: string, memberId: string): string | null {
  if (identity === null) return 'the server certificate names no member';
  if (identity.clusterId !== clusterId) return `the server belongs to cluster ${identity.clusterId}`;
  return identity.kind === 'member' && identity.name === memberId
    ? null
    : `the server is ${identity.kind} ${identity.name}, not ${memberId}`;
}

function jitter(delayMs: number): number {
  return delayMs * (0.5 + Math.random() / 2);
}

/** Returns the peer's reason for refusing us, or null if only the network failed. */
function describeRefusal(error: Error): string | null {
  if (!('code' in error && 'metadata' in error)) return null;
  const { rule } = fromStatus(error as ServiceError, 'none', 'peer');
  return rule === 'unreachable' || rule === 'timeout' ? null : `peer:${rule}`;
}

/** What every outgoing connection of a member needs to know. */
export interface Dialer {
  readonly security: Security;
  /** Null without TLS; replaced when the certificate is renewed. */
  context: tls.SecureContext | null;
  readonly self: Omit<FrameHead, 'to'>;
  readonly founders: Founders;
  /** The name of the state machine. If it is undefined, it is not compared. */
  readonly machine: string | undefined;
  readonly lineage: OwnLineage;
  /** The address to dial for a peer. The practice cluster uses this to insert its proxies. */
  address(id: string, address: string): string;
  /** Where this member can be dialled, `host:port`. */
  advertised(): string;
}

export function buildIntroduction({
  self,
  founders,
  machine,
  lineage,
}: Dialer): Required<Introduction> & Dialer['self'] {
  return { ...self, founders, machine, lineageId: lineage.id ?? undefined };
}
