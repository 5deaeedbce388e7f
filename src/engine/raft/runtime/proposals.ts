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
import { ProposalQueue } from './proposal-queue.ts';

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
