import { activeConfiguration } from '../core/active-configuration.ts';
import { FEATURE_LEVELS } from '../core/configuration.ts';
import { termAt } from '../core/log.ts';
import type { LogPosition } from '../core/types.ts';
import { decodeSessionAnswer, encodeSessionCall, ownerOf } from '../native/session-call.ts';
import type { SessionAnswer } from '../ports/session.ts';
import { CallError, type ProposeOptions } from '../ports/node-api.ts';
import type { AppendCalls } from './append-calls.ts';
import type { NodeOptions, NodePorts } from './contract.ts';
import type { Driver } from './driver.ts';
import type { Proposal } from '../core/input.ts';

/**
 * Payload bytes that one turn of the event loop gives to the core: to hash and encode many more at once would hold up
 * heartbeats.
 */
const TURN_BYTES = 4 * 1024 * 1024;

type Applied = LogPosition & { readonly result: Uint8Array };

/** Commands on their way into the log: bounded, those of one turn together, those of a session once. */
export class Proposals {
  private readonly queue: ProposalQueue;

  constructor(
    private readonly ports: NodePorts,
    private readonly options: NodeOptions,
    private readonly driver: Driver,
    private readonly calls: AppendCalls,
  ) {
    this.queue = new ProposalQueue(options.settings.maxUncommittedBytes);
  }

  async propose(id: number, command: Uint8Array, { timeoutMs, session, caller }: ProposeOptions): Promise<Applied> {
    if (command.length > this.options.maxCommandBytes)
      throw new CallError(
        'failed',
        'too-large',
        `command of ${command.length} bytes, allowed are ${this.options.maxCommandBytes}`,
      );
    if (session === undefined) return await this.append(id, 'command', command, timeoutMs);
    const hasOwner = caller !== undefined && this.featureLevel >= FEATURE_LEVELS.sessionOwners;
    const call = hasOwner ? { ...session, owner: ownerOf(caller) } : session;
    const earlier = this.ports.machine.earlier(call);
    // Once that entry is compacted its term is unknown: the repeat then goes through the log and gets a place of its own.
    const term = earlier === null ? null : termAt(this.driver.state.log, earlier.revision);
    if (earlier !== null && term !== null) return { index: earlier.revision, term, result: resultOf(earlier) };
    this.checkSessions();
    const applied = await this.append(id, 'session', encodeSessionCall(call, command), timeoutMs);
    return { ...applied, result: resultOf(decodeSessionAnswer(applied.result)) };
  }

  clear(): void {
    this.queue.clear();
  }

  private async append(
    id: number,
    kind: 'command' | 'session',
    payload: Uint8Array,
    timeoutMs: number,
  ): Promise<Applied> {
    this.queue.checkRoom(payload);
    const call = this.calls.add(id, timeoutMs, 'proposal');
    if (this.queue.add({ id, kind, payload })) this.ports.clock.soon(() => this.put());
    return await call.promise;
  }

  private get featureLevel(): number {
    return activeConfiguration(this.driver.state).featureLevel ?? 0;
  }

  /** A leader alone knows: who is none refuses the command anyway. */
  private checkSessions(): void {
    if (this.driver.state.leading === null || this.featureLevel >= FEATURE_LEVELS.sessions) return;
    throw new CallError(
      'failed',
      'no-sessions',
      'this cluster has no client sessions yet: upgrade every member, then run raft-inspector upgrade enable',
    );
  }

  private put(): void {
    const { batch, hasMore } = this.queue.take((id) => this.calls.isAsked(id));
    if (hasMore) this.ports.clock.soon(() => this.put());
    if (batch.length === 0) return;
    this.calls.putting(
      batch.map(({ id }) => id),
      () => this.driver.input({ kind: 'propose', proposals: batch, wallClockMs: this.ports.clock.wallClockMs() }),
    );
  }
}

/** What the state machine gave. @throws {CallError} When the session kept the command from being done, or its result. */
function resultOf(answer: SessionAnswer): Uint8Array {
  switch (answer.kind) {
    case 'done':
      return answer.result;
    case 'expired':
      throw new CallError(
        'failed',
        'session-expired',
        'this caller has no such session: it has ended because others were used since, or it never existed',
      );
    case 'forgotten':
      throw new CallError('failed', 'bad-request', 'the client said before that it has the answer to this call');
    case 'crowded':
      throw new CallError('failed', 'overloaded', 'too many calls of this session are open');
    case 'unkept':
      throw new CallError('unknown', 'too-large', 'an earlier attempt was done; its answer was too long to keep');
    case 'bad':
      throw new CallError('failed', 'bad-request', 'not a call of a session');
  }
}

/**
 * Proposals that wait for the next turn of the event loop: those of one turn go to the core together, and so into one
 * write.
 */
class ProposalQueue {
  private waiting: Proposal[] = [];
  private bytes = 0;

  constructor(private readonly maxBytes: number) {}

  /** @throws {CallError} `overloaded`, when the payload does not fit. */
  checkRoom(payload: Uint8Array): void {
    if (this.bytes + payload.length > this.maxBytes)
      throw new CallError('failed', 'overloaded', `proposals of one turn exceed ${this.maxBytes} bytes`);
  }

  /** True for the first one: a turn has to be asked for. */
  add(proposal: Proposal): boolean {
    this.bytes += proposal.payload.length;
    return this.waiting.push(proposal) === 1;
  }

  clear(): void {
    this.waiting = [];
  }

  /** The next batch, without those whose caller has gone. */
  take(isAwaited: (id: number) => boolean): { batch: Proposal[]; hasMore: boolean } {
    const batch: Proposal[] = [];
    let [bytes, taken] = [0, 0];
    for (const proposal of this.waiting) {
      if (isAwaited(proposal.id)) {
        if (batch.length > 0 && bytes + proposal.payload.length > TURN_BYTES) break;
        batch.push(proposal);
        bytes += proposal.payload.length;
      }
      taken++;
    }
    this.waiting = this.waiting.slice(taken);
    this.bytes = this.waiting.reduce((sum, { payload }) => sum + payload.length, 0);
    return { batch, hasMore: this.waiting.length > 0 };
  }
}
