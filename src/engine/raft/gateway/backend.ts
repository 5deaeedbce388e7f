import { setImmediate as nextTurn } from 'node:timers/promises';
import { decodeAnswer, encodeJson, type JsonObject, RefusedCommandError } from '../client/json-client.ts';
import { Deadline, mayRetry, withRetries, realTiming } from '../client/retry.ts';
import type { RaftClient } from '../client/raft-client.ts';
import type { Program, Table } from '../machines/table/program.ts';
import { decodeKvEvents, encodeKvWatch } from '../native/kv-messages.ts';
import type { NodeApi } from '../ports/node-api.ts';
import type { Reading, Incoming, LeaderContact, Reply } from './route.ts';
import { SchemaValidator } from './schema-validator.ts';

export const TIMEOUT_MS = 10_000;
const MAX_WAIT_MS = 600_000;
const WAIT_MS = 300_000;
const NO_ROWS: Table = { get: () => null, range: () => [], put: () => undefined, delete: () => undefined };

/** A reply that stays the same until certain rows change. */
export interface View {
  /** Distinguishes views of the same query. */
  readonly name: string;
  /** A query whose answer has an `index`. */
  readonly question: JsonObject;
  /** The prefix of those rows' keys. Use `markOfRow` for a single row. */
  readonly mark: string;
  readonly render: (answer: JsonObject) => Reply;
}

/** The request that the backend is serving. Each call is authorized by the bytes that the state machine receives. */
export type OnBehalf = Pick<Incoming<unknown, unknown>, 'authorize' | 'traceparent' | 'gone'>;

export function markOfRow(key: string): string {
  return `${key}\0`;
}

/** The routes' access to the cluster. It reads from this member and sends writes to the leader. */
export class Backend {
  readonly schemas = new SchemaValidator();
  private readonly polls = new LongPolls();
  private readonly cache = new ReplyCache();
  private nextRead: Promise<unknown> | null = null;
  private contact: Promise<LeaderContact> | null = null;
  private lastTurn = Promise.resolve();
  private stopWatching: () => void = () => undefined;

  constructor(
    readonly node: NodeApi,
    readonly cluster: RaftClient,
    private readonly program: Program,
    /** The prefix of every mark. */
    private readonly marks: string,
  ) {
    this.watch();
  }

  /** Returns the bytes of a command that the caller may send and that is within the limits. Otherwise it throws. */
  admit(command: JsonObject, { authorize }: OnBehalf): Uint8Array {
    const payload = encodeJson(command);
    authorize('propose', payload);
    this.checkLimits(payload);
    return payload;
  }

  async do(command: JsonObject, request: OnBehalf): Promise<JsonObject> {
    const payload = this.admit(command, request);
    const { traceparent } = request;
    return decodeAnswer(
      (await this.cluster.propose(payload, { timeoutMs: TIMEOUT_MS, traceparent })).result,
      'command',
    );
  }

  async ask(question: JsonObject, reading: Pick<Reading, 'stale'>, { authorize }: OnBehalf): Promise<JsonObject> {
    authorize('query', encodeJson(question));
    return await this.askUnjudged(question, reading);
  }

  /** Queries on the gateway's own behalf. The answer must not reach a caller who has not been authorized. */
  async askUnjudged(question: JsonObject, { stale }: Pick<Reading, 'stale'>): Promise<JsonObject> {
    return decodeAnswer(await this.query(question, stale ? 'stale' : 'linearizable'), 'question');
  }

  /** Returns the view once its index is above that of `reading`, the wait has ended, or the caller has disconnected. */
  async show(view: View, reading: Reading, { authorize, gone }: OnBehalf): Promise<Reply> {
    const request = encodeJson(view.question);
    authorize('query', request);
    const endsAtMs = performance.now() + Math.min(MAX_WAIT_MS, reading.wait ?? WAIT_MS);
    if (!reading.stale) await this.caughtUp();
    if (reading.index === 0) return await this.rendered(view);
    const signal = gone();
    for (;;) {
      // Subscribe before reading, so that a change in between is not missed.
      const change = this.polls.expect(view.mark);
      try {
        const reply = await this.rendered(view);
        const leftMs = endsAtMs - performance.now();
        if (reply.index > reading.index || leftMs <= 0 || signal.aborted) return reply;
        await change.within(leftMs, signal);
        // The caller may have lost the right during the wait.
        authorize('query', request);
      } finally {
        change.forget();
      }
    }
  }

  /** Looked up once in a turn of the event loop. */
  leaderContact(): Promise<LeaderContact> {
    if (this.contact !== null) return this.contact;
    void nextTurn().then(() => (this.contact = null));
    const asked = this.node.query(encodeJson({}), { level: { kind: 'stale' }, timeoutMs: TIMEOUT_MS });
    return (this.contact = asked.then(({ leaderContactMs }) => ({
      isKnown: this.node.status().leader !== null,
      // A member that has never had a leader is at least as stale as its uptime.
      agoMs: leaderContactMs ?? performance.now(),
    })));
  }

  async close(): Promise<void> {
    this.stopWatching();
    this.cluster.close();
    await this.schemas.close();
  }

  /** Syntax and size do not depend on the state, so a trial on an empty table keeps invalid commands out of the log. */
  private checkLimits(payload: Uint8Array): void {
    try {
      decodeAnswer(this.program.apply({ index: 0, term: 0, wallClockMs: 0, payload }, NO_ROWS), 'question');
    } catch (error) {
      if (!(error instanceof RefusedCommandError) || ['bad-request', 'too-large'].includes(error.rule)) throw error;
    }
  }

  /**
   * Resolves when this member has applied every write acknowledged so far. Callers in the same turn of the event loop
   * share one linearizable read, which starts after the last of them arrived.
   */
  private caughtUp(): Promise<unknown> {
    return (this.nextRead ??= nextTurn().then(() => {
      this.nextRead = null;
      return this.query({}, 'linearizable');
    }));
  }

  private async query(question: JsonObject, kind: 'stale' | 'linearizable'): Promise<Uint8Array> {
    const request = encodeJson(question);
    const deadline = new Deadline(realTiming, TIMEOUT_MS);
    // While a leader is elected, the answer only takes longer.
    const attempt = () => this.node.query(request, { level: { kind }, timeoutMs: Math.max(1, deadline.remainingMs) });
    const { result } = await withRetries(deadline, realTiming, attempt, (error) =>
      mayRetry(error, 'read') ? 'again' : 'give-up',
    );
    return result;
  }

  private rendered({ name, question, mark, render }: View): Promise<Rendered> {
    return this.cache.get(mark, name + JSON.stringify(question), async () => {
      // One in each turn of the event loop: a burst of them must not hold up heartbeats.
      await (this.lastTurn = this.lastTurn.then(() => nextTurn()));
      const answer = await this.askUnjudged(question, { stale: true });
      const reply = render(answer);
      return { ...reply, index: Math.max(1, Number(answer['index'])), body: Buffer.from(JSON.stringify(reply.body)) };
    });
  }

  /** One watch serves all callers. It is notified while a change is applied, so the cache is never behind the state. */
  private watch(): void {
    const request = encodeKvWatch({ prefix: Buffer.from(this.marks), fromRevision: null });
    this.stopWatching = this.node.watch(request, (bytes) => {
      for (const event of decodeKvEvents(bytes)) {
        if (event.kind === 'lost') this.replaced();
        else this.changed(markOfRow(Buffer.from(event.key).toString()));
      }
    });
  }

  private changed(row: string): void {
    for (let length = this.marks.length; length <= row.length; length++) {
      const mark = row.slice(0, length);
      this.cache.drop(mark);
      this.polls.wake(mark);
    }
  }

  /** A snapshot replaced the whole state, which ends the watch. */
  private replaced(): void {
    this.cache.clear();
    this.polls.wakeAll();
    this.watch();
  }
}

/** The number of callers answered per turn of the event loop, so that heartbeats get through in between. */
const WAKES_A_TURN = 64;

/** The callers that wait for a change, by the mark of the rows that they watch. */
class LongPolls {
  private readonly waiting = new Map<string, Set<() => void>>();
  private readonly due: (() => void)[] = [];

  /** Notices changes from now on; `within` waits for one. */
  expect(mark: string): { within(ms: number, signal: AbortSignal): Promise<void>; forget(): void } {
    let wake = (): void => undefined;
    const changed = new Promise<void>((resolve) => (wake = resolve));
    const waiting = this.waiting.get(mark) ?? new Set();
    this.waiting.set(mark, waiting.add(wake));
    return {
      within: async (ms, signal) => {
        const timer = setTimeout(() => this.queue(wake), ms);
        signal.addEventListener('abort', wake, { once: true });
        await changed;
        clearTimeout(timer);
        signal.removeEventListener('abort', wake);
      },
      forget: () => {
        waiting.delete(wake);
        if (waiting.size === 0 && this.waiting.get(mark) === waiting) this.waiting.delete(mark);
      },
    };
  }

  wake(mark: string): void {
    for (const wake of this.waiting.get(mark) ?? []) this.queue(wake);
    this.waiting.delete(mark);
  }

  wakeAll(): void {
    for (const mark of this.waiting.keys()) this.wake(mark);
  }

  private queue(wake: () => void): void {
    if (this.due.push(wake) === 1) setImmediate(() => this.turn());
  }

  private turn(): void {
    for (const wake of this.due.splice(0, WAKES_A_TURN)) wake();
    if (this.due.length > 0) setImmediate(() => this.turn());
  }
}

const MAX_BYTES = 32 * 1024 * 1024;
/** What a reply costs beside its text, so that many empty ones count too. */
const OVERHEAD_BYTES = 512;

/** A reply whose body is JSON text already. */
export type Rendered = Reply & { readonly index: number; readonly body: Buffer };

/** Cached replies, by the mark that invalidates them. Each is rendered once for all callers. */
class ReplyCache {
  /** The oldest first. */
  private readonly byMark = new Map<string, { readonly replies: Map<string, Promise<Rendered>>; bytes: number }>();
  private bytes = 0;

  get(mark: string, key: string, render: () => Promise<Rendered>): Promise<Rendered> {
    const group = this.byMark.get(mark) ?? { replies: new Map<string, Promise<Rendered>>(), bytes: 0 };
    const known = group.replies.get(key);
    if (known !== undefined) return known;
    const reply = render();
    group.replies.set(key, reply);
    this.byMark.set(mark, group);
    reply.then(
      ({ body }) => {
        if (this.byMark.get(mark) !== group) return;
        const bytes = body.length + key.length + OVERHEAD_BYTES;
        group.bytes += bytes;
        this.bytes += bytes;
        this.shrink();
      },
      () => this.drop(mark),
    );
    return reply;
  }

  drop(mark: string): void {
    this.bytes -= this.byMark.get(mark)?.bytes ?? 0;
    this.byMark.delete(mark);
  }

  clear(): void {
    this.byMark.clear();
    this.bytes = 0;
  }

  private shrink(): void {
    for (const mark of this.byMark.keys()) {
      if (this.bytes <= MAX_BYTES) return;
      this.drop(mark);
    }
  }
}
