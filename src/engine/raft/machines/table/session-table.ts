import { ByteBuilder, ByteCursor } from '../../native/byte-cursor.ts';
import type { KvStateHash } from '../../native/kv-state-hash.ts';
import { MAX_OPEN_CALLS, type SessionAnswer, type SessionCall, type Command } from '../../ports/state-machine.ts';
import { decodeSessionCall, encodeSessionAnswer, readOwner } from '../../native/session-call.ts';
import type { LayeredState } from './layered-state.ts';

/** The number of sessions that a cluster keeps. Beyond it, the least recently used one ends. */
export const MAX_SESSIONS = 4096;
/** Longest answer that is kept. */
const MAX_ANSWER_BYTES = 64 * 1024;
/** All answers together, with what a row costs beside them. */
const MAX_BYTES = 64 * 1024 * 1024;
/** If all answers together are too large, at least one session holds more than this. */
const SHARE_BYTES = MAX_BYTES / MAX_SESSIONS;
const ROW_BYTES = 64;
/** The flags of a row. */
const IS_KEPT = 1;
const HAS_OWNER = 2;

/** Where the answers are kept. */
export type SessionRows = Pick<LayeredState, 'range' | 'set' | 'delete'>;

interface KeptAnswer {
  readonly revision: number;
  /** Null: too long to keep. */
  readonly result: Uint8Array | null;
  /** As stored. */
  readonly value: Uint8Array;
}

interface Session {
  /** Undefined: it was opened below feature level 5, and ends for every caller when that level is switched on. */
  readonly owner: string | undefined;
  lowestOpen: number;
  bytes: number;
  readonly answers: Map<number, KeptAnswer>;
}

/**
 * Client sessions, which let a retried command get its first answer without being applied again. They are part of the
 * replicated state, so every decision depends only on the log: sessions end in the order of their last use, never by a
 * clock. Each answer is one row. Its key is the call's generation, index and sequence (u64 each). Its value is the
 * lowest open sequence (u64), flags (u8), the owner if there is one (16 bytes), and the result.
 */
export class SessionTable {
  /** Ordered from the least recently used. */
  private readonly sessions = new Map<string, Session>();
  private bytes = 0;

  constructor(
    private readonly rows: SessionRows,
    private readonly hash: KvStateHash,
    private readonly maxSessions = MAX_SESSIONS,
  ) {
    const last = new Map<string, number>();
    for (const [, { key, value, revision }] of rows.range(new Uint8Array(0), undefined)) {
      const [from, content] = [new ByteCursor(key), new ByteCursor(value)];
      const id = `${from.u64()}.${from.u64()}`;
      const [sequence, lowestOpen, flags] = [from.u64(), content.u64(), content.u8()];
      const owner = flags & HAS_OWNER ? readOwner(content) : undefined;
      const session = this.sessions.get(id) ?? { owner, lowestOpen, bytes: 0, answers: new Map() };
      this.sessions.set(id, session);
      const result = flags & IS_KEPT ? content.rest().slice() : null;
      session.answers.set(sequence, { revision, result, value: value.slice() });
      this.count(session, value.length + ROW_BYTES);
      if (revision < (last.get(id) ?? 0)) continue;
      last.set(id, revision);
      session.lowestOpen = lowestOpen;
    }
    const byUse = [...this.sessions].sort(([a], [b]) => (last.get(a) ?? 0) - (last.get(b) ?? 0));
    this.sessions.clear();
    for (const [id, session] of byUse) this.sessions.set(id, session);
  }

  /** Returns the answer to an earlier attempt of this call, or null if it is new or its session is unknown. */
  earlier(call: SessionCall): (SessionAnswer & { readonly revision: number }) | null {
    const answer = this.sessionOf(call)?.answers.get(call.sequence);
    if (answer === undefined) return null;
    const { result, revision } = answer;
    return result === null ? { kind: 'unkept', revision } : { kind: 'done', result, revision };
  }

  /** Returns the result of a committed command. A command in a session is executed only the first time. */
  answer(entry: Command, execute: (command: Command) => Uint8Array): Uint8Array {
    if (entry.kind !== 'session') return execute(entry);
    let decoded: ReturnType<typeof decodeSessionCall>;
    try {
      decoded = decodeSessionCall(entry.payload);
    } catch (error) {
      if (error instanceof RangeError) return encodeSessionAnswer({ kind: 'bad' });
      throw error;
    }
    const { call, command } = decoded;
    const inner = { ...entry, payload: command, isOfOldSession: call.owner === undefined };
    return encodeSessionAnswer(this.take(call, entry.index, () => execute(inner)));
  }

  /** To any other caller than its owner, a session does not exist. */
  private sessionOf({ generation, index, owner }: SessionCall): Session | undefined {
    const session = this.sessions.get(`${generation}.${index}`);
    return session?.owner === owner ? session : undefined;
  }

  private take(call: SessionCall, revision: number, execute: () => Uint8Array): SessionAnswer {
    if (call.index === 0) {
      const opened = { owner: call.owner, lowestOpen: 0, bytes: 0, answers: new Map() };
      this.sessions.set(`${call.generation}.${revision}`, opened);
      this.keep({ ...call, index: revision, sequence: 0, lowestOpen: 0 }, opened, revision, new Uint8Array(0));
      this.endOldest(call);
      return { kind: 'done', result: new Uint8Array(0) };
    }
    const id = `${call.generation}.${call.index}`;
    const session = this.sessionOf(call);
    if (session === undefined) return { kind: 'expired' };
    const earlier = this.earlier(call);
    if (earlier !== null) return earlier;
    if (call.sequence < session.lowestOpen) return { kind: 'forgotten' };
    const lowestOpen = Math.max(session.lowestOpen, Math.min(call.lowestOpen, call.sequence));
    const settled = [...session.answers.keys()].filter((sequence) => sequence < lowestOpen);
    // Check this before any change, because a refused call is not stored and a restart would forget its effect.
    if (session.answers.size - settled.length >= MAX_OPEN_CALLS) return { kind: 'crowded' };
    session.lowestOpen = lowestOpen;
    for (const sequence of settled) this.drop(id, session, sequence);
    const result = execute();
    this.keep(call, session, revision, result);
    this.sessions.delete(id);
    this.sessions.set(id, session);
    this.endOldest(call);
    return { kind: 'done', result };
  }

  private keep(call: SessionCall, session: Session, revision: number, result: Uint8Array): void {
    const isKept = result.length <= MAX_ANSWER_BYTES;
    const value = new ByteBuilder()
      .u64(session.lowestOpen)
      .u8((isKept ? IS_KEPT : 0) | (session.owner === undefined ? 0 : HAS_OWNER))
      .raw(Buffer.from(session.owner ?? '', 'hex'))
      .raw(isKept ? result : new Uint8Array(0))
      .build();
    const key = answerKey(call.generation, call.index, call.sequence);
    const kept = { revision, result: isKept ? new Uint8Array(result) : null, value: value.slice() };
    session.answers.set(call.sequence, kept);
    this.count(session, value.length + ROW_BYTES);
    this.hash.add(key, value, revision);
    this.rows.set({ key, value, revision });
  }

  private drop(id: string, session: Session, sequence: number): void {
    const answer = session.answers.get(sequence);
    if (answer === undefined) return;
    const [generation = 0, index = 0] = id.split('.').map(Number);
    const key = answerKey(generation, index, sequence);
    session.answers.delete(sequence);
    this.count(session, -(answer.value.length + ROW_BYTES));
    this.hash.remove(key, answer.value, answer.revision);
    this.rows.delete(key);
  }

  private count(session: Session, bytes: number): void {
    session.bytes += bytes;
    this.bytes += bytes;
  }

  /**
   * Large answers displace only sessions that hold more than their share. That begins with feature level 5, where calls
   * have an owner, because every member must end the same sessions.
   */
  private endOldest({ owner }: SessionCall): void {
    for (const [id, session] of this.sessions) {
      if (this.sessions.size <= this.maxSessions) {
        if (this.bytes <= MAX_BYTES) return;
        if (owner !== undefined && session.bytes <= SHARE_BYTES) continue;
      }
      for (const sequence of session.answers.keys()) this.drop(id, session, sequence);
      this.sessions.delete(id);
    }
  }
}

function answerKey(generation: number, index: number, sequence: number): Uint8Array {
  return new ByteBuilder().u64(generation).u64(index).u64(sequence).build();
}
