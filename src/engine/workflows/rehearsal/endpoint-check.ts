import type { MemberList } from '../../live/member-list.ts';
import { isPortOpen } from '../../live/probes.ts';
import { unreadChecks } from '../../live/unread-endpoints.ts';
import type { CheckLine } from '../../model/check-line.ts';
import type { RecoveryPlan } from '../../model/plan.ts';

const KNOCK_MS = 1000;

/**
 * The named endpoints that could not be read. After a recovery those of the former members are often still named. It is
 * as planned that nothing listens there; a server that does listen and cannot be read may be the old cluster.
 */
export async function checkEndpoints(
  { cluster, outcome }: RecoveryPlan,
  { unreadEndpoints = [] }: MemberList,
): Promise<CheckLine[]> {
  const former = cluster.members.filter(({ id }) => !outcome.voters.includes(id));
  const formerHosts = former.flatMap(({ addresses }) => addresses.map(hostOf));
  const isStopped = await Promise.all(
    unreadEndpoints.map(
      async ({ endpoint }) =>
        formerHosts.includes(hostOf(endpoint)) &&
        !(await isPortOpen(withoutScheme(endpoint), AbortSignal.timeout(KNOCK_MS))),
    ),
  );
  const unexpected = unreadEndpoints.filter((_, at) => isStopped[at] !== true);
  if (unexpected.length > 0 || unreadEndpoints.length === 0) return unreadChecks({ unreadEndpoints: unexpected });
  const stopped = unreadEndpoints.map(({ endpoint }) => endpoint).join(', ');
  return [{ name: 'endpoints', ok: true, detail: `the former members do not answer, as planned: ${stopped}` }];
}

function withoutScheme(address: string): string {
  return address.replace(/^https?:\/\/|\/$/gi, '');
}

function hostOf(address: string): string {
  return withoutScheme(address).replace(/:\d+$/, '').toLowerCase();
}
