import { Metadata, status, type ServiceError, type StatusObject } from '@grpc/grpc-js';
import { CallError } from '../../../model/calls.ts';
import { connectionTrouble } from '../../../system/connection-trouble.ts';
import { CallFailure, Outcome } from '../generated/raft_inspector/v1/client.ts';
import { LIMITS } from './limits.ts';

/** Trailing metadata that carries a CallFailure; the suffix makes gRPC treat it as bytes. */
export const FAILURE_KEY = 'raft-inspector-failure-bin';

type Rule = CallError['rule'];

/** The gRPC status of each rule, for other tools. Our own client reads the details instead. */
const STATUS_OF: Readonly<Record<Rule, status>> = {
  'not-leader': status.FAILED_PRECONDITION,
  overloaded: status.RESOURCE_EXHAUSTED,
  transferring: status.UNAVAILABLE,
  'no-commit-in-term': status.UNAVAILABLE,
  'leadership-lost': status.ABORTED,
  'change-pending': status.FAILED_PRECONDITION,
  'bad-change': status.INVALID_ARGUMENT,
  'configuration-moved': status.FAILED_PRECONDITION,
  'id-reused': status.ALREADY_EXISTS,
  'unknown-member': status.NOT_FOUND,
  'already-voter': status.ALREADY_EXISTS,
  'learner-lagging': status.FAILED_PRECONDITION,
  'margin-lost': status.FAILED_PRECONDITION,
  'last-voter': status.FAILED_PRECONDITION,
  'removes-leader': status.FAILED_PRECONDITION,
  'address-in-use': status.ALREADY_EXISTS,
  'transfer-target': status.FAILED_PRECONDITION,
  'transfer-timeout': status.DEADLINE_EXCEEDED,
  removed: status.FAILED_PRECONDITION,
  timeout: status.DEADLINE_EXCEEDED,
  'too-stale': status.FAILED_PRECONDITION,
  'behind-token': status.FAILED_PRECONDITION,
  stopping: status.UNAVAILABLE,
  'bad-request': status.INVALID_ARGUMENT,
  'too-large': status.INVALID_ARGUMENT,
  'wrong-lineage': status.PERMISSION_DENIED,
  'storage-failed': status.INTERNAL,
  compacted: status.OUT_OF_RANGE,
  'session-expired': status.NOT_FOUND,
  'no-sessions': status.FAILED_PRECONDITION,
  'old-member': status.FAILED_PRECONDITION,
  unreachable: status.UNAVAILABLE,
  'not-authorized': status.PERMISSION_DENIED,
};

function isRule(text: string): text is Rule {
  return Object.hasOwn(STATUS_OF, text);
}

/** Anything but a CallError is a bug, so its effect is reported as unknown and its text is not sent. */
export function toFailure(thrown: unknown): CallFailure & { readonly rule: Rule } {
  const error =
    thrown instanceof CallError
      ? thrown
      : new CallError('unknown', 'storage-failed', 'the member failed to answer; its log says why');
  return {
    outcome: error.outcome === 'failed' ? Outcome.OUTCOME_FAILED : Outcome.OUTCOME_UNKNOWN,
    rule: error.rule,
    // This also replaces unpaired surrogates, which gRPC cannot put into a status.
    message: Buffer.from(error.message.slice(0, LIMITS.failureBytes)).toString('utf8', 0, LIMITS.failureBytes),
    leaderId: error.leader?.id ?? '',
    leaderAddress: error.leader?.address ?? '',
  };
}

/**
 * Returns the error for an answer that no message can carry, or null if it fits. A command that has an answer was
 * executed, so its outcome must not be `failed`.
 */
export function refuseLargeAnswer({ length }: Uint8Array, effect: 'none' | 'possible'): CallError | null {
  if (length <= LIMITS.answerBytes) return null;
  const problem = `the answer has ${length} bytes, and the limit is ${LIMITS.answerBytes}`;
  return effect === 'none'
    ? new CallError('failed', 'too-large', problem)
    : new CallError('unknown', 'too-large', `the command was executed, but ${problem}`);
}

/** Returns the answer. @throws {CallError} `too-large`. */
export function checkAnswer<Done extends { result: Uint8Array }>(done: Done, effect: 'none' | 'possible'): Done {
  const refusal = refuseLargeAnswer(done.result, effect);
  if (refusal !== null) throw refusal;
  return done;
}

/** An outcome or a rule that only a newer version knows is reported as unknown, which is the safe reading. */
export function fromFailure(failure: CallFailure): CallError {
  const isKnown = isRule(failure.rule);
  const outcome = failure.outcome === Outcome.OUTCOME_FAILED ? 'failed' : 'unknown';
  const leader =
    failure.leaderId === '' || failure.leaderAddress === ''
      ? null
      : { id: failure.leaderId, address: failure.leaderAddress };
  return new CallError(
    outcome,
    isKnown ? (failure.rule as Rule) : 'bad-request',
    isKnown ? failure.message : `${failure.rule}: ${failure.message}`,
    leader,
  );
}

/** Converts an error to the status that ends a call. */
export function toStatus(error: unknown): StatusObject {
  const failure = toFailure(error);
  const metadata = new Metadata();
  metadata.set(FAILURE_KEY, Buffer.from(CallFailure.encode(failure).finish()));
  return { code: STATUS_OF[failure.rule], details: `${failure.rule}: ${failure.message}`, metadata };
}

/**
 * Converts the status of a failed call to a CallError. A status without details comes from the network, and then
 * `effect` decides: `none` for reads and unsent requests, `possible` for writes that may have arrived.
 */
export function fromStatus(
  error: Pick<ServiceError, 'code' | 'details'> & { metadata?: Metadata },
  effect: 'none' | 'possible',
  where: string,
): CallError {
  const raw = error.metadata?.get(FAILURE_KEY)[0];
  if (Buffer.isBuffer(raw)) {
    try {
      return fromFailure(CallFailure.decode(raw));
    } catch {
      // Unreadable details are ignored, and the status alone decides.
    }
  }
  // This is the answer of a server that is written in Go. An older member says that it lacks the method.
  if (error.code === status.UNIMPLEMENTED && error.details.startsWith('unknown service')) {
    const problem = 'is another kind of server, which may have been too slow to be recognised';
    const check = 'Name its product with --cluster-kind';
    return new CallError('failed', 'unreachable', `${where} ${problem}`, null, check, { problem, isMismatch: true });
  }
  const outcome = effect === 'none' ? 'failed' : 'unknown';
  const rule =
    error.code === status.DEADLINE_EXCEEDED || error.code === status.CANCELLED
      ? 'timeout'
      : error.code === status.UNIMPLEMENTED
        ? 'bad-request'
        : 'unreachable';
  const trouble = connectionTrouble(error.details);
  if (trouble !== null)
    return new CallError(outcome, rule, `${where} ${trouble.says}`, null, trouble.check, {
      problem: trouble.says,
      isSilent: trouble.isSilent === true,
      isMismatch: trouble.isMismatch === true,
      flaw: trouble.flaw,
    });
  const words = rule === 'timeout' ? 'no answer in time' : error.details || status[error.code];
  return new CallError(outcome, rule, `${where}: ${words}`, null, null, {
    problem: words,
    isSilent: rule === 'timeout',
  });
}
