import { type CallTime, type ReadOptions, CallError, type ReadLevel, type ReadToken } from '../../model/calls.ts';
import { contextOf, securityOf, type TlsMaterial } from '../adapters/grpc/credentials.ts';
import { encodeChange, encodeLevel } from '../adapters/grpc/client-codec.ts';
import { METHODS } from '../adapters/grpc/client-methods.ts';
import type { ConfigurationChange } from '../core/configuration.ts';
import type { LogIndex, MemberId, Term } from '../../model/raft.ts';
import type { SessionCall } from '../ports/state-machine.ts';
import type { NodeStatus, Applied } from '../ports/node-api.ts';
import { AddressBook, type Answered } from './address-book.ts';
import { checkAttempt, checkBytes, checkLevel, usableTraceparent } from './arguments.ts';
import { checkLineageId, Link, type LinkContext, type Connect } from './link.ts';
import {
  afterDoubtfulChange,
  afterDoubtfulCommand,
  Deadline,
  mayRetry,
  withRetries,
  type Verdict,
  realTiming,
  type Timing,
} from './retry.ts';
import { ClientSession, ofLeader } from './session.ts';
import { downloadFrom } from './download.ts';
import { watchFrom, type WatchOptions } from './watch.ts';
import type { RegistryCounts } from '../../model/registry-counts.ts';

const ATTEMPT_MS = 1_000;

/** Selects a member. The default is the leader. */
export interface OnMember extends CallTime {
  readonly member?: MemberId | undefined;
}

export interface Answer {
  /** Everything up to this entry is in the answer. */
  readonly index: LogIndex;
  /**
   * How long ago the answering member heard its leader; null where it did not say (a leader itself, or no leader
   * known).
   */
  readonly leaderContactMs: number | null;
  readonly result: Uint8Array;
  /** Address of the member that answered. */
  readonly address: string;
}

export interface TakenSnapshot {
  readonly id: string;
  readonly index: LogIndex;
  readonly term: Term;
  readonly member: MemberId;
  readonly address: string;
}

/**
 * A client of a cluster. Every call ends by its timeout, and rejects with a CallError. The outcome `failed` means that
 * the call was certainly not executed, and only such calls are retried; `unknown` is passed to the caller. Reads always
 * reflect everything that this client has written or read before.
 */
export class RaftClient {
  private readonly addressBook: AddressBook;
  private readonly shared: LinkContext;
  private readonly pace: Timing;
  private readonly attemptMs: number | null;
  private token: ReadToken | null = null;
  private discovery: Promise<void> | null = null;
  private readonly session: ClientSession | null;

  /** @throws {RangeError} Without endpoints, or when neither or both of `tls` and `insecureLoopback` are given. */
  constructor(options: RaftClientOptions) {
    if (options.endpoints.length === 0) throw new RangeError('A client needs at least one endpoint, host:port');
    const security = securityOf(options);
    const context = security.kind === 'mtls' ? contextOf(security.material) : null;
    this.pace = options.pace ?? realTiming;
    this.attemptMs = checkAttempt(options.attemptMs ?? null);
    this.shared = {
      token: tokenSource(options),
      security,
      context,
      pace: this.pace,
      connect: options.connect,
      name: options.name ?? 'client',
      isJudged: options.isJudged,
      lineage: () => this.addressBook.lineage,
      clusterId: () => this.addressBook.lineage?.clusterId ?? options.clusterId ?? null,
    };
    this.addressBook = new AddressBook(
      options.endpoints,
      (address) => new Link(address, this.shared),
      options.dial ?? ((_id, address) => address),
      options.clusterId ?? null,
      () => this.pace.random(),
    );
    const send = (command: Uint8Array, call: SessionCall, timeoutMs: number, traceparent?: string): Promise<Applied> =>
      this.repeatable(
        timeoutMs,
        (link, leftMs) => link.propose(command, leftMs, call, traceparent),
        afterDoubtfulCommand,
      );
    const status = (timeoutMs: number): Promise<NodeStatus> =>
      this.onLeader(timeoutMs, async (link, leftMs) => ofLeader(await this.addressBook.ask(link, leftMs / 2)));
    this.session = options.exactlyOnce === true ? new ClientSession(this.pace, status, send) : null;
  }

  /** The position of this client's last write or read. */
  get sessionToken(): ReadToken | null {
    return this.token;
  }

  /** A command for the state machine. Settles when it is applied. Many calls may be in flight. */
  async propose(command: Uint8Array, { timeoutMs, traceparent: given }: CallTime): Promise<Applied> {
    checkBytes('command', command);
    const traceparent = usableTraceparent(given);
    const done = await (this.session?.propose(command, timeoutMs, traceparent) ??
      this.onLeader(timeoutMs, (link, leftMs) => link.propose(command, leftMs, undefined, traceparent)));
    this.saw(done.index);
    return done;
  }

  /** Queries any member. If its answer is older than the session token, another member is asked. */
  async query(request: Uint8Array, { level, timeoutMs }: ReadOptions): Promise<Answer> {
    checkBytes('query', request);
    checkLevel(level);
    const asked: ReadLevel =
      level.kind === 'follower' && level.token === undefined && this.token !== null
        ? { ...level, token: this.token }
        : level;
    const answer = await this.onAny(timeoutMs, async (link, leftMs) => {
      if (asked.kind === 'follower') checkLineageId(this.addressBook.lineage, 'the read token', asked.token?.lineageId);
      const got = await link.query(request, encodeLevel(asked), leftMs);
      const atLeast = this.token?.index ?? 0;
      if (got.index < atLeast)
        throw new CallError(
          'failed',
          'behind-token',
          `${link.address} has applied up to ${got.index}, this session has seen ${atLeast}`,
        );
      return {
        index: got.index,
        leaderContactMs: got.leaderContactMs ?? null,
        result: got.result,
        address: link.address,
      };
    });
    this.saw(answer.index);
    return answer;
  }

  /** The leader's status where it answers, else that of any member. */
  async status({ timeoutMs }: CallTime): Promise<NodeStatus> {
    const deadline = new Deadline(this.pace, timeoutMs);
    await this.discovered(deadline).catch((error: unknown) => {
      // On a slow link the connection may need more than one attempt. `onAny` goes on trying.
      if (!(error instanceof CallError && error.isSilent)) throw error;
    });
    const { leader } = this.addressBook;
    if (leader !== null) {
      try {
        return await this.addressBook.ask(leader, this.attempt(deadline));
      } catch (error) {
        if (!(error instanceof CallError) || !mayRetry(error, 'read')) throw error;
        this.addressBook.forgetLeader(leader);
      }
    }
    return await this.onAny(deadline.remainingMs, (link, leftMs) => this.addressBook.ask(link, leftMs));
  }

  /** Returns the status of every known member, with an entry for those that do not answer. */
  async statuses({ timeoutMs }: CallTime): Promise<Answered[]> {
    const deadline = new Deadline(this.pace, timeoutMs);
    await this.discovered(deadline).catch(() => undefined);
    return await this.addressBook.survey(deadline, deadline.remainingMs);
  }

  /** The totals of the registry at the leader, or null if it does not report them. @internal */
  async registryCounts({ timeoutMs }: CallTime): Promise<RegistryCounts | null> {
    const { registryCounts } = await this.onLeader(timeoutMs, (link, leftMs) =>
      link.unary(METHODS.getStatus, (header) => ({ header, wantsRegistryCounts: true }), leftMs, 'none'),
    );
    return registryCounts ?? null;
  }

  /** Resolves when the change is committed. An unknown outcome is retried, which the changeId makes safe. */
  async changeMembership(
    change: ConfigurationChange,
    options: CallTime & {
      readonly changeId: string;
      readonly expectedIndex: LogIndex | null;
      /** Is called before each attempt, and may throw. */
      readonly beforeSend?: (() => void) | undefined;
    },
  ): Promise<{ readonly index: LogIndex; readonly term: Term }> {
    const send = (link: Link, leftMs: number): Promise<{ index: number; term: number }> => {
      options.beforeSend?.();
      return link.unary(
        METHODS.changeMembership,
        (header) => ({
          header,
          changeId: options.changeId,
          expectedIndex: options.expectedIndex ?? undefined,
          change: encodeChange(change),
        }),
        leftMs,
        'possible',
      );
    };
    const done = await this.repeatable(options.timeoutMs, send, afterDoubtfulChange);
    // Before the next refresh, this member may be the only one left.
    if ('address' in change) this.addressBook.note([change]);
    return done;
  }

  /** Resolves when another member is the leader. If `to` is null, the most up-to-date voter is chosen. */
  async transfer(
    to: MemberId | null,
    { timeoutMs }: CallTime,
  ): Promise<{ readonly leader: MemberId; readonly term: Term }> {
    return await this.onLeader(timeoutMs, (link, leftMs) =>
      link.unary(METHODS.transfer, (header) => ({ header, to: to ?? undefined }), leftMs, 'possible'),
    );
  }

  async takeSnapshot(options: OnMember): Promise<TakenSnapshot> {
    return await this.onMember(options, async (link, leftMs) => {
      const { memberId } = await this.addressBook.ask(link, leftMs);
      const taken = await link.unary(METHODS.takeSnapshot, (header) => ({ header }), leftMs, 'possible');
      return { ...taken, member: memberId, address: link.address };
    });
  }

  /**
   * Downloads a snapshot (the newest if `id` is null) and checks each piece. With a `signal`, which ends the download,
   * `timeoutMs` limits only the search for the member.
   * @throws {CallError} While it is read.
   */
  async *downloadSnapshot(
    id: string | null,
    options: OnMember & { readonly signal?: AbortSignal | undefined },
  ): AsyncGenerator<Uint8Array> {
    const deadline = new Deadline(this.pace, options.timeoutMs);
    const link = await this.onMember(options, async (asked, leftMs) => {
      await asked.vouch(leftMs);
      return asked;
    });
    yield* downloadFrom(link, id, deadline, options.signal);
  }

  async compact(options: OnMember): Promise<{ readonly firstIndex: LogIndex }> {
    return await this.onMember(options, (link, leftMs) =>
      link.unary(METHODS.compact, (header) => ({ header }), leftMs, 'possible'),
    );
  }

  /** Events until `signal` ends it; when a member is lost the watch goes on at another, after the last event. */
  async *watch(options: WatchOptions): AsyncGenerator<Uint8Array> {
    yield* watchFrom(options, this.pace, {
      find: async () => {
        await this.discovered(new Deadline(this.pace, this.attemptMs ?? ATTEMPT_MS));
        return this.addressBook.current;
      },
      ask: (link) => this.addressBook.ask(link, this.attemptMs ?? ATTEMPT_MS),
      turn: (link) => this.addressBook.turn(link),
    });
  }

  /** New connections use this certificate and authority; open ones stay. */
  renewCertificate(tls: TlsMaterial): void {
    if (this.shared.context === null) throw new RangeError('This client was created without certificates');
    this.shared.context = contextOf(tls);
  }

  close(): void {
    this.addressBook.close();
  }

  /**
   * Makes an idempotent call, and retries it after an unknown outcome. `special` handles the rules whose meaning
   * changes once an attempt may have taken effect.
   */
  private async repeatable<T>(
    timeoutMs: number,
    send: (link: Link, leftMs: number) => Promise<T>,
    special: (error: CallError) => Verdict | null,
  ): Promise<T> {
    let isDoubtful = false;
    try {
      return await this.onLeader(timeoutMs, send, (error) => {
        if (error.outcome === 'unknown') isDoubtful = true;
        return isDoubtful ? (special(error) ?? (error.outcome === 'unknown' ? 'again' : null)) : null;
      });
    } catch (error) {
      if (!isDoubtful || !(error instanceof CallError) || error.outcome === 'unknown') throw error;
      if (!mayRetry(error, 'write') && special(error) === null) throw error;
      const message = `an earlier attempt may have taken effect; the last one: ${error.message}`;
      throw new CallError('unknown', error.rule, message, error.leader);
    }
  }

  private onLeader<T>(
    timeoutMs: number,
    send: (link: Link, leftMs: number) => Promise<T>,
    special: (error: CallError) => Verdict | null = () => null,
  ): Promise<T> {
    const find = async (deadline: Deadline): Promise<Link> => {
      if (this.addressBook.leader === null) await this.discover(deadline);
      const { leader } = this.addressBook;
      if (leader === null) throw new CallError('failed', 'not-leader', 'no member knows a leader');
      return leader;
    };
    return this.on(timeoutMs, find, this.vouched(send), (error, link) => {
      const isMoved = link !== null && this.leaderFailed(link, error);
      return special(error) ?? (mayRetry(error, 'write') ? (isMoved ? 'again-now' : 'again') : 'give-up');
    });
  }

  /** Returns whether another member can be tried at once. */
  private leaderFailed(link: Link, error: CallError): boolean {
    if (error.rule === 'not-leader' || error.rule === 'leadership-lost' || error.rule === 'removed') {
      this.addressBook.forgetLeader(link);
      return this.addressBook.hint(error.leader);
    }
    if (error.rule === 'unreachable' || error.rule === 'timeout' || error.rule === 'stopping')
      this.addressBook.forgetLeader(link);
    return false;
  }

  /** Sends a read, which can be retried on another member. */
  private onAny<T>(timeoutMs: number, send: (link: Link, leftMs: number) => Promise<T>): Promise<T> {
    let tries = 0;
    return this.on(
      timeoutMs,
      () => this.addressBook.current,
      (link, deadline) => send(link, this.attempt(deadline)),
      (error, link) => {
        tries += 1;
        if (!mayRetry(error, 'read')) return 'give-up';
        if (link !== null) this.addressBook.turn(link);
        return tries < this.addressBook.all.length ? 'again-now' : 'again';
      },
    );
  }

  private onMember<T>({ member, timeoutMs }: OnMember, send: (link: Link, leftMs: number) => Promise<T>): Promise<T> {
    if (member === undefined) return this.onLeader(timeoutMs, send);
    const find = (): Link => {
      const link = this.addressBook.member(member);
      if (link === null) throw new CallError('failed', 'unknown-member', `no member ${member} is known`);
      return link;
    };
    return this.on(timeoutMs, find, this.vouched(send), (error) => (mayRetry(error, 'write') ? 'again' : 'give-up'));
  }

  /**
   * Tries the member that `find` returns until an attempt succeeds or `judge` gives up. `judge` gets a null link when
   * no member was found.
   */
  private on<T>(
    timeoutMs: number,
    find: (deadline: Deadline) => Link | Promise<Link>,
    send: (link: Link, deadline: Deadline) => Promise<T>,
    judge: (error: CallError, link: Link | null) => Verdict,
  ): Promise<T> {
    const deadline = new Deadline(this.pace, timeoutMs);
    let link: Link | null = null;
    const attempt = async (): Promise<T> => {
      link = null;
      await this.discovered(deadline);
      link = await find(deadline);
      this.addressBook.refresh(link, this.pace.nowMs());
      return send(link, deadline);
    };
    return withRetries(deadline, this.pace, attempt, (error) => judge(error, link));
  }

  /** Wraps `send` so that it first checks that the member answers. */
  private vouched<T>(send: (link: Link, leftMs: number) => Promise<T>) {
    return async (link: Link, deadline: Deadline): Promise<T> => {
      await link.vouch(this.attempt(deadline));
      return send(link, Math.max(1, deadline.remainingMs));
    };
  }

  private async discovered(deadline: Deadline): Promise<void> {
    if (this.addressBook.lineage === null) await this.discover(deadline);
  }

  private discover(deadline: Deadline): Promise<void> {
    this.discovery ??= this.addressBook
      .discover(deadline, this.attempt(deadline))
      .finally(() => (this.discovery = null));
    return this.discovery;
  }

  /** An attempt gets a share of the remaining time, so that a hanging member does not use it all. */
  private attempt(deadline: Deadline): number {
    const longest = this.attemptMs ?? Math.max(ATTEMPT_MS, deadline.timeoutMs / 8);
    return Math.max(1, Math.min(longest, deadline.remainingMs / 2));
  }

  private saw(index: LogIndex): void {
    const { lineage } = this.addressBook;
    if (lineage === null || index <= (this.token?.index ?? 0)) return;
    const { generation, lineageId } = lineage;
    this.token = { generation, index, ...(lineageId ? { lineageId } : {}) };
  }
}

export interface RaftClientOptions {
  /** `host:port` of some members; the others are learned. */
  readonly endpoints: readonly string[];
  /** Exactly one of `tls` and `insecureLoopback`. */
  readonly tls?: TlsMaterial | undefined;
  readonly insecureLoopback?: boolean | undefined;
  /** For members that ask for a token. A function is called for every call, so that it can hand out a renewed one. */
  readonly token?: string | (() => string | undefined) | undefined;
  /** The id of the cluster that must answer. By default it is taken from the first answer. */
  readonly clusterId?: string | undefined;
  /** The name of this client. The default is `client`. */
  readonly name?: string | undefined;
  /** Overrides the address at which a member is dialled. `id` is null for one of `endpoints`. */
  readonly dial?: ((id: MemberId | null, address: string) => string) | undefined;
  /**
   * Longest wait for one member to answer a status or a read, in milliseconds, while others could be asked. Default: 1000,
   * or an eighth of the call's time.
   */
  readonly attemptMs?: number | undefined;
  readonly pace?: Timing | undefined;
  /** The transport for calls. The default is gRPC. @internal */
  readonly connect?: Connect | undefined;
  /**
   * Applies each command exactly once, by retrying an unknown outcome in a session that the cluster keeps. This needs
   * feature level 2. It is off by default, and then an unknown outcome is passed to the caller.
   */
  readonly exactlyOnce?: boolean | undefined;
  /** For a member's HTTP gateway: `mayCall` has already judged the real caller. It needs a member's certificate. */
  readonly isJudged?: boolean | undefined;
}

/** A function that fails or is async must end the call as a CallError, so that earlier attempts are still accounted for. */
function tokenSource({ token }: RaftClientOptions): () => string | undefined {
  return () => {
    try {
      const given: unknown = typeof token === 'function' ? token() : token;
      if (given === undefined || typeof given === 'string') return given;
      throw new TypeError('it has to return a string, and cannot be async');
    } catch (error) {
      throw new CallError('failed', 'not-authorized', `the token function failed: ${String(error)}`);
    }
  };
}
