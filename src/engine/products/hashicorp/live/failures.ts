import { type InspectorError, RefusedError, UnreachableError } from '../../../errors.ts';
import { OutcomeUnknownError } from '../../../live/failures.ts';
import { type HttpAnswer, NoAnswerError } from '../../../system/http.ts';
import type { Product } from './products.ts';
import { commandText } from '../../../model/command.ts';

const SHOWN_CHARACTERS = 200;
const WHO_ANSWERS = `See which members are up: ${commandText('member list')}`;

/** Whether the servers that were asked have no leader, in the words of each product. */
export function isLeaderless({ status, body }: HttpAnswer): boolean {
  return status >= 500 && /no cluster leader|no active vault|active cluster node not found/i.test(body);
}

/** Answers of a server that never wrote the request to its log. */
const NOT_BEGUN = /not the leader|leadership transfer in progress|rate limit|rpc error getting client/i;

/**
 * What a server answered instead of doing as asked, as the error that commands end with.
 * @param what The call in the operator's words.
 * @param effect Whether the call may have changed something: a leader that loses its office says so in an error, and
 * its entry may be committed by the next one.
 */
export function refusalOf(
  answer: HttpAnswer,
  what: string,
  product: Product,
  effect: 'none' | 'possible' = 'none',
): InspectorError {
  const said = wordsIn(answer.body);
  const { status } = answer;
  const unreachable = (problem: string, hint: string): UnreachableError =>
    new UnreachableError(`${what}: ${problem}`, hint, { problem });
  if (isLeaderless(answer)) return unreachable('the cluster has no leader', WHO_ANSWERS);
  if (status === 401 || status === 403)
    return new RefusedError(
      'not-authorized',
      `${what}: ${said || 'permission denied'}`,
      `It needs a token with ${product.right}: --token-file <file>, or ${variableOf(product)}`,
    );
  if (/sealed/i.test(said)) return unreachable(said, 'Unseal it: vault operator unseal. Or name another member');
  if (status === 429) return unreachable(`the server turns away requests (${said})`, 'Run it again');
  if (/not found in the raft configuration/i.test(said))
    return new RefusedError('unknown-member', `${what}: ${said}`, `List the members: ${commandText('member list')}`);
  if (status === 404)
    return new RefusedError(
      'not-supported',
      `${what}: this endpoint does not know the call`,
      `Check that it is the HTTP address of ${product.title}, and its version`,
    );
  const words = `HTTP ${status}${said === '' ? '' : `, ${said}`}`;
  if (effect === 'possible' && status >= 500 && !NOT_BEGUN.test(said))
    return new OutcomeUnknownError(`${what}: it may or may not have taken effect (${words})`, WHO_ANSWERS);
  return unreachable(words, WHO_ANSWERS);
}

/** A call that got no answer; `effect`: whether it may have changed something. */
export function silenceOf(error: unknown, what: string, endpoint: string, effect: 'none' | 'possible'): InspectorError {
  const reason = error instanceof Error ? error.message : String(error);
  if (effect === 'possible' && error instanceof NoAnswerError && error.wasSent)
    return new OutcomeUnknownError(
      `${what}: it may or may not have taken effect (${endpoint}: ${reason})`,
      WHO_ANSWERS,
      {
        cause: error,
      },
    );
  return new UnreachableError(`${what}: ${endpoint}: ${reason}`, 'Check the address, and that the server is up', {
    cause: error,
    problem: reason,
    isSilent: error instanceof NoAnswerError && error.isTimeout,
  });
}

function variableOf({ title }: Product): string {
  return title === 'Consul' ? 'CONSUL_HTTP_TOKEN' : `${title.toUpperCase()}_TOKEN`;
}

/** The first line of plain text, or what Vault lists under `errors`. */
function wordsIn(body: string): string {
  let text = body;
  try {
    const parsed: unknown = JSON.parse(body);
    const errors = (parsed as { errors?: unknown } | null)?.errors;
    if (Array.isArray(errors)) text = errors.join('; ');
  } catch {
    // Plain text, as Consul and Nomad answer.
  }
  return text.replaceAll(/\s+/g, ' ').trim().slice(0, SHOWN_CHARACTERS);
}
