import { EXIT, InspectorError, RefusedError, UnreachableError, UsageError, type RuleId } from '../errors.ts';
import { CallError } from '../model/calls.ts';
import { commandText, placeholder } from '../model/command.ts';

/** The request was sent and no answer came. It may have taken effect, may still do so, or may never. */
export class OutcomeUnknownError extends InspectorError {
  readonly code = 'OUTCOME_UNKNOWN';
  readonly exitCode = EXIT.unreachable;
}

/** The server is up, and rejects requests because there are too many. */
export class RateLimitedError extends UnreachableError {}

/** The server is up, and cannot answer because it reaches no leader. */
export class NoLeaderError extends UnreachableError {}

/** The cluster serves, but its keys cannot be used now, as while Nomad lacks the key that encrypts its variables. */
export class KeysUnavailableError extends UnreachableError {}

export function isDenied(error: unknown): error is RefusedError {
  return error instanceof RefusedError && error.rule === 'not-authorized';
}

/** Whether the same call may succeed in a moment, because no majority answered or the answer was lost. */
export function isTransient(error: unknown): boolean {
  return error instanceof UnreachableError || error instanceof OutcomeUnknownError;
}

/**
 * Runs writes that are under way together, and whose failures go through `note`. If one of them may still take effect, its
 * error is thrown, so that the rejection of another does not pass for the outcome of all.
 */
export function writeTogether<T>(work: (note: (error: unknown) => never) => Promise<T>): Promise<T> {
  let unanswered: unknown;
  return work((error) => {
    if (isTransient(error) || (error instanceof CallError && error.outcome === 'unknown')) unanswered ??= error;
    throw error;
  }).catch((error: unknown) => {
    throw unanswered ?? error;
  });
}

/** Resolves to null if the call fails with an error of this class, and passes on every other error. */
export function unlessRejected<T>(kind: abstract new (...args: never[]) => Error, call: Promise<T>): Promise<T | null> {
  return call.catch((error: unknown) => {
    if (error instanceof kind) return null;
    throw error;
  });
}

export const unlessUnreachable = <T>(call: Promise<T>) => unlessRejected(UnreachableError, call);

/** Resolves to null if the call fails with an expected error. A bug is passed on. */
export const unlessFailed = <T>(call: Promise<T>) => unlessRejected(InspectorError, call);

/** Resolves to the error if the call fails with an expected one. A bug is passed on. */
export function resultOrError<T>(call: Promise<T>): Promise<T | InspectorError> {
  return call.catch((error: unknown) => {
    if (error instanceof InspectorError) return error;
    throw error;
  });
}

/** The advice for each rule under which a cluster refuses a request. */
const HINTS: Readonly<Partial<Record<RuleId, string>>> = {
  'change-pending': 'One change at a time: wait until member list shows no pending change, then run it again',
  'configuration-moved': 'The membership has changed since: check member list, then decide again',
  'id-reused':
    'An id is never used twice, not even after a removal: choose a new one and give the member an empty directory',
  'address-in-use': `Another member has this address: ${commandText('member list')} shows which`,
  'unknown-member': `List the members: ${commandText('member list')}`,
  'already-voter': 'Nothing to do',
  'learner-lagging': `Let it catch up first: ${commandText('member wait', [placeholder('id')])}`,
  'margin-lost':
    'Too few of the resulting voters answer for a majority: start or remove the members that are down first',
  'last-voter': 'A cluster needs a voter: add and promote another one first',
  'transfer-target': `Name a voter that is up: ${commandText('member list')}`,
  'too-stale': 'Allow more with --max-staleness, or use --consistency stale or linearizable',
  'behind-token': 'This member is behind what the session has already read: use another endpoint',
  'wrong-lineage': 'The endpoint belongs to another cluster, or to an older generation of this one',
  'bad-change': 'Correct the id, the name or the address',
  'not-authorized':
    'Check the certificates (--cacert, --cert, --key) and, where the cluster asks for one, the token (--token-file)',
  'transfer-timeout':
    'The voter did not take over in time, so the old leader continues: run it again, or choose another with --to',
  'storage-failed': 'This member cannot write to its disk and stops; its log says why',
  removed: 'This member was removed from its cluster: use another endpoint',
  'too-many-learners': 'One learner at a time: promote or remove the other one first',
  'no-space': "The database is full and takes no writes: free space, then end the alarm with the cluster's own tools",
  'request-too-large':
    'Store the value elsewhere, and its location here; or start the members with a larger --max-request-bytes',
  corrupt: `One member holds different data, so the cluster takes no writes. Compare the disks: ${commandText('inspect fsck')}`,
  'future-revision': 'This member has not caught up yet: wait, or use another endpoint',
  'not-supported': 'This endpoint does not speak the etcd v3 API: check that it is the client port',
  'old-member': `Upgrade and start every member first: ${commandText('upgrade plan')}`,
  'no-sessions': `Switch them on once every member is upgraded: ${commandText('upgrade enable')}`,
  compacted: 'History that old is compacted: read the current values, then watch without --from-revision',
};

export const SEE_MEMBERS = `See which members answer: ${commandText('member list')}`;
export const SAFE_TO_REPEAT = `Check with ${commandText('member list')}. You can run the same command again: nothing is done twice`;

const LIMITS = 'Keys have 1 to 4096 bytes, values at most 1 MiB';

export function refusalHint(rule: RuleId): string {
  return HINTS[rule] ?? '';
}

function isRefusal(rule: string): rule is RuleId {
  return Object.hasOwn(HINTS, rule);
}

/**
 * Converts a failed call to the error that a command exits with. An unknown outcome is never reported as a failure.
 * @param what The call in the operator's words, such as `put a`.
 * @param howToFindOut The advice for an unknown outcome, or null for a call that only reads.
 */
export function toFailure(error: CallError, what: string, howToFindOut: string | null): InspectorError {
  const options = { cause: error };
  if (error.outcome === 'unknown')
    return new OutcomeUnknownError(
      `${what}: it may or may not have taken effect (${error.message})`,
      howToFindOut ?? 'Ask again',
      options,
    );
  const leader = error.leader === null ? '' : `; the leader is ${error.leader.id} at ${error.leader.address}`;
  if (isRefusal(error.rule))
    return new RefusedError(error.rule, `${what}: ${error.message}${leader}`, refusalHint(error.rule), options);
  if (error.rule === 'bad-request' || error.rule === 'too-large')
    return new UsageError(`${what}: ${error.message}`, LIMITS, options);
  const ending = `${leader}${howToFindOut === null ? '' : '; it did not take effect'}`;
  return new UnreachableError(
    `${what}: ${error.message}${ending}`,
    error.check ?? `A majority of the voters has to answer. See which do: ${commandText('member list')}`,
    { ...options, problem: `${error.problem}${ending}`, isSilent: error.isSilent },
  );
}

const READ_IT_BACK = `See what is stored now: ${commandText('kv get', [placeholder('key')], { consistency: 'linearizable' })}`;

/** Like `toFailure`, for any error that a call of the embedded engine's client rejects with. */
export function toCommandError(error: unknown, what: string, howToFindOut: string | null = READ_IT_BACK): Error {
  if (error instanceof CallError) return toFailure(error, what, howToFindOut);
  if (error instanceof InspectorError) return error;
  if (error instanceof RangeError) return new UsageError(`${what}: ${error.message}`, LIMITS, { cause: error });
  return toUnreachable(error, what);
}

/** A call that failed with an error that no client has classified. */
export function toUnreachable(cause: unknown, what: string): UnreachableError {
  const problem = cause instanceof Error ? cause.message : String(cause);
  return new UnreachableError(`${what}: ${problem}`, SEE_MEMBERS, { cause, problem });
}

export function unusableCertificates(cause: unknown): UsageError {
  return new UsageError(
    `the certificates cannot be used: ${cause instanceof Error ? cause.message : String(cause)}`,
    'Use PEM files that belong together: --cacert, --cert, --key',
    { cause },
  );
}
