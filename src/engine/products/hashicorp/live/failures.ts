import { type InspectorError, RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import { KeysUnavailableError, NoLeaderError, OutcomeUnknownError, RateLimitedError } from '../../../live/failures.ts';
import { type HttpAnswer, NoAnswerError } from '../../../system/http.ts';
import type { Call, HashicorpApi } from './api.ts';
import { commandText } from '../../../model/command.ts';
import { isRecord, tryParseJson } from '../../../model/is-record.ts';
import { wholeError } from '../../../model/whole-error.ts';

/** Whether a call may change something. */
export type Effect = 'none' | 'possible';

const SHOWN_CHARACTERS = 200;
const SEE_WHO_IS_UP = `See which members are up: ${commandText('member list')}`;

/** Recognises the error with which each product reports that it has no leader. */
export function isLeaderless({ status, body }: HttpAnswer): boolean {
  return status >= 500 && /no cluster leader|no active vault|active cluster node not found/i.test(body);
}

/** Answers of a server that never wrote the request to its log. */
const NOT_APPENDED = /not the leader|leadership transfer in progress|rate limit|rpc error getting client/i;
/** Answers of a follower whose leader has just ended. */
const NOT_FORWARDED = /^rpc error.*(?:failed to get conn|EOF$)/i;

/**
 * Converts an error response to the error that a command exits with.
 * @param what The call in the operator's words.
 * @param effect Whether the call may have changed something. A leader that is deposed returns an error, but the next
 * leader may still commit its entry.
 * @param call The call that failed, which decides the right that a refusal names.
 */
// oxlint-disable-next-line complexity -- a flat list of answers, of which the first match decides
export function toHttpFailure(
  answer: HttpAnswer,
  what: string,
  product: HashicorpApi,
  effect: Effect = 'none',
  call: Call = { path: product.configuration },
): InspectorError {
  const said = errorText(answer.body);
  const { status } = answer;
  const unreachable = (problem: string, hint: string): UnreachableError =>
    new UnreachableError(`${what}: ${problem}`, hint, { problem });
  const noLeader = (problem: string): NoLeaderError =>
    new NoLeaderError(`${what}: ${problem}`, SEE_WHO_IS_UP, { problem });
  if (isLeaderless(answer)) return noLeader('the cluster has no leader');
  if (status === 401 || status === 403 || (status === 400 && /missing client token/.test(said)))
    return toDenial(what, said, product, call);
  // A Vault standby that cannot pass a request on redirects it to the node that was active last.
  if (status === 307 && answer.headers.location?.endsWith(call.path) === true)
    return noLeader('it is a standby, and has no leader that it can reach');
  if (status >= 300 && status < 400)
    return unreachable(
      `it redirects to ${String(answer.headers.location ?? 'another address').slice(0, SHOWN_CHARACTERS)} (HTTP ${status})`,
      `Name a server of ${product.title} itself, and not a proxy that asks you to sign in`,
    );
  const isOfVariable = status >= 500 && call.path.startsWith('/v1/var/');
  if (isOfVariable && /all servers (?:must|should) be running version/i.test(said)) return noVariables();
  if (isOfVariable && /keyring|root key|no such key|(?:en|de)crypt/i.test(said))
    return new KeysUnavailableError(`${what}: ${said}`, 'Check the keyring of Nomad');
  if (/sealed/i.test(said))
    return unreachable(said, `Name another member, or find out why this one is sealed: ${commandText('doctor')}`);
  if (status === 429) {
    const problem = `the server is rejecting requests (${said || 'HTTP 429'})`;
    return new RateLimitedError(`${what}: ${problem}`, 'Run it again in a moment', { problem });
  }
  if (/not found in the raft configuration/i.test(said))
    return new RefusedError('unknown-member', `${what}: ${said}`, `List the members: ${commandText('member list')}`);
  if (status === 404)
    return new RefusedError(
      'not-supported',
      `${what}: this endpoint does not know the call`,
      `Check that it is the HTTP address of ${product.title}, and its version`,
    );
  const words = `HTTP ${status}${said === '' ? '' : `, ${said}`}`;
  if (effect === 'possible' && status >= 500 && !NOT_APPENDED.test(said))
    return new OutcomeUnknownError(`${what}: it may or may not have taken effect (${words})`, SEE_WHO_IS_UP);
  return NOT_FORWARDED.test(said) ? noLeader(words) : unreachable(words, SEE_WHO_IS_UP);
}

export function noVariables(): UsageError {
  return new UsageError('Nomad has variables only once all servers run 1.4 or later', '');
}

export function toDenial(what: string, said: string, product: HashicorpApi, call: Call): RefusedError {
  const isUnknown = /ACL (?:token )?not found/.test(said);
  const restored = isUnknown
    ? 'The cluster does not know this token. A restore brings back the tokens of the snapshot. '
    : '';
  return new RefusedError(
    'not-authorized',
    `${what}: ${said || 'permission denied'}`,
    `${restored}It needs ${product.right(call)}: --token-file <file>, or ${product.tokenVariable}`,
  );
}

export function toUncheckedToken(what: string): NoLeaderError {
  const problem = 'the cluster has no leader, without which the server cannot check the token';
  return new NoLeaderError(`${what}: ${problem}`, SEE_WHO_IS_UP, { problem });
}

/** An answer with a good status that the product would not send, such as the sign-in page of a proxy. */
export function toForeignAnswer(
  what: string,
  endpoint: string,
  { title }: HashicorpApi,
  effect: Effect = 'none',
): InspectorError {
  const problem = `${endpoint} does not answer like ${title}`;
  const hint = 'Check the address and --cluster-kind';
  return effect === 'none'
    ? new RefusedError('not-supported', problem, hint)
    : new OutcomeUnknownError(`${what}: it may or may not have taken effect (${problem})`, hint);
}

/** The same for a call that got no answer. */
export function toNoAnswerFailure(error: unknown, what: string, endpoint: string, effect: Effect): InspectorError {
  const reason = error instanceof Error ? error.message : String(error);
  const unknown = `${what}: it may or may not have taken effect (${endpoint}: ${reason})`;
  if (effect === 'possible' && error instanceof NoAnswerError && error.wasSent)
    return new OutcomeUnknownError(unknown, SEE_WHO_IS_UP, { cause: error });
  return new UnreachableError(`${what}: ${endpoint}: ${reason}`, 'Check the address, and that the server is up', {
    cause: error,
    problem: reason,
    isSilent: error instanceof NoAnswerError && error.isTimeout,
  });
}

/** A refusal says the most, and a server that answers says more than one that is down. */
export function mostUsefulFailure<Failure>(failures: readonly Failure[]): Failure | undefined {
  return (
    failures.find((failure) => !(failure instanceof UnreachableError)) ??
    failures.find((failure) => !((failure as UnreachableError).cause instanceof NoAnswerError)) ??
    failures[0]
  );
}

/** A plain-text body, or the list that Vault returns under `errors`. */
export function errorText(body: string): string {
  const parsed = tryParseJson(body); // Consul and Nomad answer in plain text
  const errors = isRecord(parsed) && Array.isArray(parsed['errors']) ? (parsed['errors'] as unknown[]) : null;
  const text = errors?.filter((error) => typeof error === 'string').join('; ') ?? body;
  if (/^\s*<(?:!doctype|html)/i.test(text)) return 'a web page, as from a proxy';
  return wholeError(text);
}
