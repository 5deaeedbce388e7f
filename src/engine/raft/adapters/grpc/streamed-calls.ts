import type { NodeApi } from '../../ports/node-api.ts';
import { CallError } from '../../ports/node-api.ts';
import type * as wire from '../generated/raft_inspector/v1/client.ts';
import { toPlain } from './bytes.ts';
import type { CallGuard, Permit } from './call-guard.ts';
import type { StreamedCalls } from './call-stream.ts';
import { decodeLevel } from './client-codec.ts';
import { type ClientMethod, METHODS } from './client-methods.ts';

/** @throws {CallError} `bad-request` when the bytes are no such message. */
export function decodeRequest<Request>(method: ClientMethod<Request, unknown>, bytes: Buffer): Request {
  try {
    return method.request.decode(toPlain(bytes));
  } catch (error) {
    const problem = error instanceof Error ? error.message : 'malformed';
    throw new CallError('failed', 'bad-request', `not a request of this protocol: ${problem}`);
  }
}

export function streamedProposals(
  guard: CallGuard,
  api: () => NodeApi,
): StreamedCalls<wire.StreamProposal, wire.ProposeResponse> {
  return {
    effect: 'possible',
    perTurn: Infinity,
    decode(bytes) {
      const { header, proposals } = decodeRequest(METHODS.proposeStream, bytes);
      return { header, calls: proposals };
    },
    judge: (permit, { command, session }) => guard.judgeProposal(permit, command, session),
    answer: ({ command, deadlineMs: timeoutMs, session, traceparent }, { caller }) =>
      guard.byDeadline(api().propose(command, { timeoutMs, session, caller, traceparent }), timeoutMs, 'possible'),
  };
}

export function streamedQueries(
  guard: CallGuard,
  api: () => NodeApi,
): StreamedCalls<wire.StreamQuery, wire.QueryResponse> {
  return {
    effect: 'none',
    perTurn: 32,
    decode(bytes) {
      const { header, queries } = decodeRequest(METHODS.queryStream, bytes);
      return { header, calls: queries };
    },
    judge: (permit: Permit, { request }) => guard.judge(permit, 'query', request),
    answer: (query) => answerQuery(api(), query, query.deadlineMs),
  };
}

export async function answerQuery(
  api: NodeApi,
  { request, level }: Pick<wire.QueryRequest, 'request' | 'level'>,
  timeoutMs: number,
): Promise<wire.QueryResponse> {
  const { index, result, leaderContactMs } = await api.query(request, { level: decodeLevel(level), timeoutMs });
  return {
    index,
    result,
    leaderContactMs: leaderContactMs === null ? undefined : Math.max(0, Math.round(leaderContactMs)),
  };
}
