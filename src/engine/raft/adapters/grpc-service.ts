import type {
  sendUnaryData,
  ServerDuplexStream,
  ServerUnaryCall,
  ServerWritableStream,
  ServiceDefinition,
  UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { CallError, type NodeApi } from '../ports/node-api.ts';
import type * as wire from './generated/raft_inspector/v1/client.ts';
import { toBuffer, toPlain } from './grpc/bytes.ts';
import { CallGuard, type CallGuardOptions, type Permit } from './grpc/call-guard.ts';
import { CallStream } from './grpc/call-stream.ts';
import { decodeChange, encodeStatus } from './grpc/client-codec.ts';
import { METHODS, type ClientMethod } from './grpc/client-methods.ts';
import { toStatus } from './grpc/failure.ts';
import { LIMITS } from './grpc/limits.ts';
import { sendSnapshot } from './grpc/snapshot-download.ts';
import { answerQuery, decodeRequest, streamedProposals, streamedQueries } from './grpc/streamed-calls.ts';

/** Events waiting for a slow watcher; past it the watch ends and the client resumes from the last index it saw. */
const MAX_WATCH_BACKLOG = 1_024;
const MAX_WATCH_BYTES = 4 * 1024 * 1024;
const WATCH_PROGRESS_MS = 500;

type Header = wire.RequestHeader | undefined;

/**
 * Answers the client service from a NodeApi: checks who calls and which cluster is meant, keeps deadlines, and bounds
 * what is in work.
 */
export class GrpcService {
  readonly definition: ServiceDefinition = Object.fromEntries(
    Object.entries(METHODS).map(([name, method]) => [name, definitionOf(method as ClientMethod<unknown, unknown>)]),
  );
  private readonly guard: CallGuard;
  private api: NodeApi | null = null;
  private readonly startedAt = performance.now();

  constructor(
    private readonly options: CallGuardOptions,
    /** What the status says beside the member's own. */
    private readonly facts: () => { certificateEndsMs: number | undefined; isEncrypted: boolean | undefined },
  ) {
    this.guard = new CallGuard(options);
  }

  attach(api: NodeApi): void {
    this.api = api;
  }

  /** No more calls are taken; those in work end with the member. */
  stop(): void {
    this.api = null;
  }

  get implementation(): UntypedServiceImplementation {
    const proposals = streamedProposals(this.guard, () => this.running());
    const queries = streamedQueries(this.guard, () => this.running());
    return {
      // For clients in other languages: a call a command, without the stream that our own client keeps open.
      propose: this.unary(METHODS.propose, 'possible', (api, { command, session, traceparent }, permit) => {
        this.guard.judgeProposal(permit, command, session);
        return api.propose(command, { timeoutMs: permit.timeoutMs, session, caller: permit.caller, traceparent });
      }),
      query: this.unary(METHODS.query, 'none', (api, request, permit) => {
        this.guard.judge(permit, 'query', request.request);
        return answerQuery(api, request, permit.timeoutMs);
      }),
      getStatus: this.unary(METHODS.getStatus, 'none', (api) =>
        Promise.resolve({
          ...encodeStatus({ ...api.status(), sharedSettings: this.options.sharedSettings }, this.options.founders),
          ...this.guard.lineage,
          ...this.facts(),
          uptimeMs: Math.round(performance.now() - this.startedAt),
        }),
      ),
      changeMembership: this.unary(METHODS.changeMembership, 'possible', (api, request, permit) => {
        this.guard.judge(permit, 'changeMembership');
        return api.changeMembership(decodeChange(request.change), {
          changeId: request.changeId,
          expectedIndex: request.expectedIndex ?? null,
          timeoutMs: permit.timeoutMs,
        });
      }),
      transfer: this.unary(METHODS.transfer, 'possible', (api, { to }, permit) => {
        this.guard.judge(permit, 'transfer');
        return api.transfer(to ?? null, { timeoutMs: permit.timeoutMs });
      }),
      takeSnapshot: this.unary(METHODS.takeSnapshot, 'possible', (api, _request, permit) => {
        this.guard.judge(permit, 'takeSnapshot');
        return api.takeSnapshot();
      }),
      compact: this.unary(METHODS.compact, 'possible', (api, _request, permit) => {
        this.guard.judge(permit, 'compact');
        return api.compact();
      }),
      proposeStream: (call: ServerDuplexStream<Buffer, wire.ProposeStreamResponse>) =>
        this.guard.afterToken(call, () => new CallStream(call, this.guard, proposals).start()),
      queryStream: (call: ServerDuplexStream<Buffer, wire.QueryStreamResponse>) =>
        this.guard.afterToken(call, () => new CallStream(call, this.guard, queries).start()),
      watch: (call: ServerWritableStream<Buffer, wire.WatchResponse>) =>
        this.guard.afterToken(call, () => this.watch(call)),
      readSnapshot: (call: ServerWritableStream<Buffer, wire.ReadSnapshotResponse>) =>
        this.guard.afterToken(call, () => this.readSnapshot(call)),
    };
  }

  private running(): NodeApi {
    if (this.api === null) throw new CallError('failed', 'stopping', 'this member is starting or stopping');
    return this.api;
  }

  private unary<Request extends { header: Header }, Response>(
    method: ClientMethod<Request, Response>,
    effect: 'none' | 'possible',
    answer: (api: NodeApi, request: Request, permit: Permit) => Promise<Response>,
  ): (call: ServerUnaryCall<Buffer, Response>, callback: sendUnaryData<Response>) => void {
    return (call, callback) =>
      this.guard.afterToken(call, () => {
        this.answered(call, method, effect, answer).then(
          (response) => callback(null, response),
          (error: unknown) => callback(toStatus(error)),
        );
      });
  }

  private async answered<Request extends { header: Header }, Response>(
    call: ServerUnaryCall<Buffer, Response>,
    method: ClientMethod<Request, Response>,
    effect: 'none' | 'possible',
    answer: (api: NodeApi, request: Request, permit: Permit) => Promise<Response>,
  ): Promise<Response> {
    const api = this.running();
    const request = decodeRequest(method, call.request);
    const permit = this.guard.admit(
      call,
      request.header,
      method === (METHODS.getStatus as unknown) ? 'may-be-first' : 'must-name',
    );
    try {
      return await this.guard.byDeadline(answer(api, request, permit), permit.timeoutMs, effect);
    } finally {
      permit.release();
    }
  }

  private watch(call: ServerWritableStream<Buffer, wire.WatchResponse>): void {
    let stop: (() => void) | null = null;
    let permit: Permit | null = null;
    let isEnded = false;
    let waitingBytes = 0;
    let progress: NodeJS.Timeout | undefined;
    const end = (error?: unknown): void => {
      if (isEnded) return;
      isEnded = true;
      clearInterval(progress);
      stop?.();
      permit?.release();
      if (error !== undefined) call.emit('error', toStatus(error));
    };
    call.on('error', () => end());
    call.on('cancelled', () => end());
    call.on('close', () => end());
    try {
      const api = this.running();
      const request = decodeRequest(METHODS.watch, call.request);
      const report = request.wantsProgress === true ? progressReporter(call, api) : null;
      permit = this.guard.admit(call, request.header, 'must-name', 'endless', (expired) => {
        report?.();
        end(expired);
      });
      this.guard.judge(permit, 'watch', request.request);
      call.write({ event: undefined });
      stop = api.watch(request.request, (event) => {
        if (isEnded) return;
        if (call.writableLength >= MAX_WATCH_BACKLOG || waitingBytes > MAX_WATCH_BYTES)
          return end(
            new CallError(
              'failed',
              'overloaded',
              `the watcher is ${call.writableLength} events behind; watch again from the last index seen`,
            ),
          );
        waitingBytes += event.length;
        // An event that has to wait must not keep the memory that it shares with others.
        call.write({ event: call.writableLength > 0 ? event.slice() : event }, () => (waitingBytes -= event.length));
      });
      if (isEnded) stop();
      else if (report !== null) progress = setInterval(report, WATCH_PROGRESS_MS).unref();
    } catch (error) {
      end(error);
    }
  }

  private readSnapshot(call: ServerWritableStream<Buffer, wire.ReadSnapshotResponse>): void {
    call.on('error', () => undefined);
    const send = async (): Promise<void> => {
      const api = this.running();
      const request = decodeRequest(METHODS.readSnapshot, call.request);
      const permit = this.guard.admit(call, request.header, 'must-name', 'by-deadline', (refusal) =>
        call.emit('error', toStatus(refusal)),
      );
      try {
        this.guard.judge(permit, 'readSnapshot');
        await sendSnapshot(call, api.readSnapshot(request.id ?? null), LIMITS.downloadPieceBytes);
      } finally {
        permit.release();
      }
    };
    send().then(
      () => call.end(),
      (error: unknown) => call.emit('error', toStatus(error)),
    );
  }
}

/**
 * Members keep only recent changes, so a watch on quiet keys could not be resumed from its last event. Events are
 * written while their entry is applied: the applied index never overtakes them.
 */
function progressReporter(call: ServerWritableStream<Buffer, wire.WatchResponse>, api: NodeApi): () => void {
  let reported = 0;
  return () => {
    const { appliedIndex } = api.status();
    if (appliedIndex > reported && !call.writableNeedDrain) call.write({ progress: (reported = appliedIndex) });
  };
}

function definitionOf(method: ClientMethod<unknown, unknown>): ServiceDefinition[string] {
  return {
    path: method.path,
    requestStream: method.streams === 'both',
    responseStream: method.streams !== 'none',
    requestSerialize: (bytes: Buffer) => bytes,
    requestDeserialize: (bytes: Buffer) => bytes, // decoded where a failure can be told as what it is
    responseSerialize: (message: unknown) => toBuffer(method.response.encode(message).finish()),
    responseDeserialize: (bytes: Buffer) => method.response.decode(toPlain(bytes)),
  };
}
