import type { ServerDuplexStream } from '@grpc/grpc-js';
import { CallError } from '../../../model/calls.ts';
import type { RequestHeader } from '../generated/raft_inspector/v1/client.ts';
import type { CallGuard, Permit } from './call-guard.ts';
import type { Outcome } from './client-methods.ts';
import { checkAnswer, toFailure, toStatus } from './failure.ts';
import { LIMITS } from './limits.ts';

/** The limit of concurrent calls on one stream. */
const MAX_PER_STREAM = 1_024;
/** The largest size of an outcome in a message without its result or the text of its failure. */
const OUTCOME_BYTES = 256;

/** Describes the kind of calls that a stream carries. */
export interface StreamedCalls<Call, Done> {
  /** Whether a call that gets no answer may have changed something. */
  readonly effect: 'none' | 'possible';
  /** The number of calls started per turn of the event loop, since even a small query can return a mebibyte. */
  readonly perTurn: number;
  /** @throws {CallError} */
  decode(bytes: Buffer): { readonly header: RequestHeader | undefined; readonly calls: readonly Call[] };
  /** @throws {CallError} When this caller may not make it. */
  judge(permit: Permit, call: Call): void;
  answer(call: Call, permit: Permit): Promise<Done>;
}

/**
 * Serves one stream of proposals or queries, and answers each when it is done. A malformed message ends the stream, but
 * a refused call does not.
 */
export class CallStream<Call extends { id: number; deadlineMs: number }, Done extends { result: Uint8Array }> {
  private permit: Permit | null = null;
  private open = 0;
  private taken = 0;
  /** Calls that were received but not started, in reverse order. Nothing more is read while there are any. */
  private backlog: Call[] = [];
  private readonly answers: Outcome<Done>[] = [];
  /** The client is not reading its answers, so no more calls are read from it. */
  private isStuck = false;
  private isEnded = false;
  private isReadDone = false;

  constructor(
    private readonly call: ServerDuplexStream<Buffer, { outcomes: Outcome<Done>[] }>,
    private readonly guard: CallGuard,
    private readonly calls: StreamedCalls<Call, Done>,
  ) {}

  start(): void {
    this.call.on('error', () => this.end());
    this.call.on('cancelled', () => this.end());
    this.call.on('close', () => this.end());
    this.call.on('end', () => this.endWhenAnswered());
    this.call.on('data', (bytes: Buffer) => {
      if (this.isEnded) return;
      try {
        this.take(bytes);
      } catch (error) {
        this.guard.report(error);
        this.end();
        this.call.emit(
          'error',
          toStatus(
            this.taken === 0 || this.calls.effect === 'none'
              ? error
              : new CallError('unknown', 'bad-request', 'the stream broke after proposals were taken from it', null),
          ),
        );
      }
    });
  }

  private take(bytes: Buffer): void {
    const { header, calls } = this.calls.decode(bytes);
    // A stream has no deadline of its own: each call has one.
    this.permit ??= this.guard.admit(this.call, header, 'streams', () => this.endWhenAnswered());
    const endless = calls.find(({ deadlineMs }) => deadlineMs === 0);
    if (endless !== undefined) throw new CallError('failed', 'bad-request', `call ${endless.id} has no deadline`);
    this.taken += calls.length;
    this.backlog = [...calls.toReversed(), ...this.backlog];
    this.begin();
  }

  private begin(): void {
    const { permit, backlog } = this;
    if (permit === null || this.isEnded || this.isStuck) return;
    for (const call of backlog.splice(-Math.min(backlog.length, this.calls.perTurn)).reverse())
      this.serve(permit, call).catch(() => this.end());
    if (backlog.length === 0) return void this.call.resume();
    this.call.pause();
    setImmediate(() => this.begin());
  }

  private async serve(permit: Permit, call: Call): Promise<void> {
    let outcome: Outcome<Done>['outcome'];
    let release: (() => void) | undefined;
    this.open += 1;
    try {
      this.calls.judge(permit, call);
      if (this.open > MAX_PER_STREAM)
        throw new CallError('failed', 'overloaded', `${MAX_PER_STREAM} calls are in work on this stream already`);
      release = this.guard.reserve('calls', permit.caller.name);
      outcome = { $case: 'done', value: checkAnswer(await this.calls.answer(call, permit), this.calls.effect) };
    } catch (error) {
      outcome = { $case: 'failure', value: toFailure(this.guard.report(error)) };
    }
    release?.();
    this.open -= 1;
    this.answer({ id: call.id, outcome });
  }

  /**
   * The library sends one message a turn, so outcomes that would wait for it travel together. On an idle stream they
   * leave in this turn: HTTP/2 writes before `setImmediate` runs.
   */
  private answer(outcome: Outcome<Done>): void {
    this.answers.push(outcome);
    if (this.answers.length > 1 || this.isStuck) return;
    if (this.call.writableLength === 0) process.nextTick(() => this.flush());
    else setImmediate(() => this.flush());
  }

  private flush(): void {
    while (this.answers.length > 0 && !this.isStuck && !this.isEnded)
      this.isStuck = !this.call.write({ outcomes: this.answers.splice(0, fittingIn(this.answers)) });
    if (this.isStuck && !this.isEnded) {
      this.call.pause();
      this.call.once('drain', () => {
        this.isStuck = false;
        this.flush();
        this.begin();
      });
    }
    this.finish();
  }

  private endWhenAnswered(): void {
    this.isReadDone = true;
    this.finish();
  }

  private finish(): void {
    if (!this.isReadDone || this.open + this.backlog.length + this.answers.length > 0 || this.isEnded) return;
    this.end();
    this.call.end();
  }

  private end(): void {
    this.isEnded = true;
    this.permit?.release();
  }
}

/** Returns how many of the leading outcomes fit in one message. */
function fittingIn(outcomes: readonly Outcome<{ result: Uint8Array }>[]): number {
  let bytes = 0;
  const end = outcomes.findIndex(({ outcome }, at) => {
    bytes += OUTCOME_BYTES + (outcome?.$case === 'done' ? outcome.value.result.length : LIMITS.failureBytes);
    return at > 0 && bytes > LIMITS.frameTargetBytes;
  });
  return end === -1 ? outcomes.length : end;
}
