import { status } from '@grpc/grpc-js';
import { InspectorError, RefusedError, UnreachableError, type RuleId } from '../../../errors.ts';
import { hintOf, OutcomeUnknownError, toUnreachable } from '../../../live/failures.ts';
import { EtcdCallError } from './etcd-client.ts';
import { commandText } from '../../../model/command.ts';

/**
 * What etcd's own words mean. It is the text that counts: some of these arrive with another gRPC code than they were
 * declared with. `refused`: a rule, nothing happened. `passing`: nothing happened, and it may go well in a moment.
 */
const MEANINGS: readonly (readonly [
  RegExp,
  { readonly refused: RuleId } | { readonly passing: string } | { readonly open: true },
])[] = [
  [/not leader$|leader changed$|proposal dropped$/, { passing: 'The leadership moved: you can run it again' }],
  [/bad leader transferee/, { refused: 'transfer-target' }],
  [/leader transfer took too long/, { refused: 'transfer-timeout' }],
  [/too many learner members/, { refused: 'too-many-learners' }],
  [/in sync with leader/, { refused: 'learner-lagging' }],
  [/can only promote a learner member$/, { refused: 'already-voter' }],
  [/not enough started members/, { refused: 'margin-lost' }],
  [
    /unhealthy cluster/,
    {
      passing: `etcd waits until members have been up for 5 s: run it again then. See who is down: ${commandText('member list')}`,
    },
  ],
  [/Peer URLs already exists|member ID already exist/, { refused: 'address-in-use' }],
  [/member URLs are invalid/, { refused: 'bad-change' }],
  [/member not found/, { refused: 'unknown-member' }],
  [/not supported for learner/, { passing: 'A learner answers few requests: use a voter with --endpoint' }],
  [/no leader$/, { passing: `A majority of the voters must be up and connected: ${commandText('member list')}` }],
  [/too many requests/, { passing: 'The members cannot keep up with what they were sent: run it again in a moment' }],
  [/request timed out|server stopped/, { open: true }],
  [/request is too large/, { refused: 'request-too-large' }],
  [/database space exceeded/, { refused: 'no-space' }],
  [/corrupt cluster/, { refused: 'corrupt' }],
  [/has been compacted/, { refused: 'compacted' }],
  [/future revision/, { refused: 'future-revision' }],
  [
    /authentication failed|permission denied|invalid auth token|user name is empty|auth store is old/,
    { refused: 'not-authorized' },
  ],
  [/unknown service|unknown method/, { refused: 'not-supported' }],
];

const WHO_ASKS =
  'Authenticate: ETCDCTL_USER=<name>:<password> for a user with these rights, or --cacert, --cert, --key';

/**
 * A failed call as the error that commands end with. Nothing that may have happened is called a failure.
 * @param what The call in the operator's words: `add n2`.
 */
export function toEtcdFailure(error: unknown, what: string, effect: 'none' | 'possible', howToFindOut: string): Error {
  if (error instanceof InspectorError) return error;
  if (!(error instanceof EtcdCallError)) return toUnreachable(error, what);
  const problem = error.trouble?.says ?? `${inWords(error)} (${error.endpoint})`;
  const said = error.trouble === null ? `${what}: ${problem}` : `${what}: ${error.endpoint} ${problem}`;
  const options = { cause: error };
  const unreachable = (ending: string, hint: string): UnreachableError =>
    new UnreachableError(`${said}${ending}`, hint, {
      ...options,
      problem: `${problem}${ending}`,
      isSilent: error.trouble?.isSilent === true,
    });
  const meaning = MEANINGS.find(([words]) => words.test(error.message))?.[1];
  if (meaning !== undefined && 'refused' in meaning)
    return new RefusedError(
      meaning.refused,
      said,
      meaning.refused === 'not-authorized' ? WHO_ASKS : hintOf(meaning.refused),
      options,
    );
  if (meaning !== undefined && 'passing' in meaning) return unreachable('; it did not take effect', meaning.passing);
  if (effect === 'possible' && error.wasSent)
    return new OutcomeUnknownError(`${said}: it may or may not have taken effect`, howToFindOut, options);
  return unreachable(effect === 'none' ? '' : '; it did not take effect', hintFor(error));
}

/** etcd's own words; the library's are said in ours. */
function inWords({ code, message }: EtcdCallError): string {
  if (code === status.DEADLINE_EXCEEDED) return 'no answer in time';
  return code === status.UNAVAILABLE && !message.startsWith('etcdserver') ? 'the connection was lost' : message;
}

function hintFor({ code, trouble }: EtcdCallError): string {
  if (trouble !== null) return trouble.check;
  if (code === status.UNIMPLEMENTED)
    return 'This endpoint does not speak the etcd v3 API, or is older than the call: check that it is the client port';
  return 'Check that the members run and that the endpoints are client URLs, not peer URLs';
}

/** Nothing happened: no leader took it, or this member asks none. */
export function isPassing(error: unknown): boolean {
  return (
    error instanceof EtcdCallError &&
    /not supported for learner|no leader$|leader changed$|proposal dropped$/.test(error.message)
  );
}

/** Whether another endpoint may answer what this one did not. */
export function isWorthAnother(error: unknown): boolean {
  return (
    error instanceof EtcdCallError &&
    (!error.wasSent || error.code === status.UNAVAILABLE || error.code === status.DEADLINE_EXCEEDED || isPassing(error))
  );
}
