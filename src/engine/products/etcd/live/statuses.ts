import { InspectorError, RefusedError, UnreachableError } from '../../../errors.ts';
import { type UnreadEndpoint, unreadEndpoint } from '../../../live/unread-endpoints.ts';
import { EtcdCallError, type EtcdClient } from './etcd-client.ts';
import { isPassing, toEtcdFailure } from './etcd-failures.ts';
import { type EtcdStatus, toEtcdStatus } from './merge-members.ts';
import { METHODS } from './methods.ts';
import { commandText, helpText } from '../../../model/command.ts';

export const LOOK_AGAIN = `Check with ${commandText('member list')}. You can run the same command again: nothing is done twice`;

/**
 * What the member at each endpoint says of itself, and why the others say nothing.
 * @throws {InspectorError} When none answers and `needsOne` is set: the failure that says most.
 */
export async function readStatuses(
  client: EtcdClient,
  endpoints: readonly string[],
  timeoutMs: number,
  needsOne: boolean,
): Promise<{ statuses: EtcdStatus[]; unread: UnreadEndpoint[] }> {
  const answers = await Promise.allSettled(
    endpoints.map(async (endpoint) =>
      toEtcdStatus(await client.call(endpoint, METHODS.status, {}, timeoutMs), endpoint),
    ),
  );
  const statuses = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  const failed = answers.flatMap((answer, at) =>
    answer.status === 'rejected' ? [{ endpoint: endpoints[at] ?? '', reason: answer.reason as unknown }] : [],
  );
  const failures = failed.map(({ reason }) => toEtcdFailure(reason, 'status', 'none', LOOK_AGAIN));
  if (statuses.length > 0 || !needsOne)
    return { statuses, unread: failed.map(({ endpoint }, at) => unreadEndpoint(endpoint, failures[at])) };
  // One that runs says more than those that are gone.
  const leaderless = failed.find(({ reason }) => reason instanceof EtcdCallError && isPassing(reason))?.reason;
  const telling =
    failures.find((failure) => failure instanceof RefusedError) ??
    failures.find((failure) => failure instanceof InspectorError && !(failure instanceof UnreachableError)) ??
    (leaderless instanceof EtcdCallError ? withoutLeader(leaderless) : failures[0]);
  throw telling ?? new UnreachableError('no member answered', 'Name endpoints with --endpoint');
}

/** With users on, a member says nothing of itself until there is a leader to ask who they are. */
function withoutLeader({ endpoint }: EtcdCallError): UnreachableError {
  const problem = 'runs and has no leader; without one it cannot tell who you are';
  return new UnreachableError(
    `${endpoint} ${problem}`,
    `Start the other members. When too many are lost for a majority: ${helpText('recover')}`,
    { problem },
  );
}
