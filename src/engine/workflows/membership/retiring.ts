// The part of `member remove` and `member replace` that concerns the host of the member that leaves.
import { InspectorError } from '../../errors.ts';
import type { ClusterKind, LiveCluster } from '../../live/cluster.ts';
import { resultOrError } from '../../live/failures.ts';
import { type MemberList, memberOf } from '../../live/member-list.ts';
import type { ChangeRecord } from '../../model/change-record.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { Gate } from '../../operations/change/gate.ts';
import type { MembershipPlan } from '../../operations/members/plan.ts';
import { type MembershipReport, runMembership } from '../../operations/members/run.ts';
import { productNamed } from '../../products/index.ts';
import type { Retired, Retiring } from './leaving.ts';
import { type ConnectedCluster, recordsOf } from '../../operations/change/connected-cluster.ts';
import type { HostServer } from '../../sites/servers/host-server.ts';

interface Leaving {
  readonly plan: MembershipPlan;
  readonly retiring: Retiring | null;
}

const loadLeaving = () => import('./leaving.ts');

/**
 * Finds the server that is retired. Once its member is removed, only the unfinished record of this command shows it.
 * @param joiner The server of the new member, if it is on one of the hosts.
 */
export async function planRetiring(
  opened: ConnectedCluster,
  list: MemberList,
  { steps }: MembershipPlan,
  joiner: HostServer | null,
  isOwn: (record: ChangeRecord) => boolean,
): Promise<Retiring | null> {
  const step = steps.find(({ kind }) => kind === 'remove');
  if (opened.hosts === null || step === undefined) return null;
  const findRemoved = async () => {
    const record = (await recordsOf(opened, list)).found.member;
    const [id, name = ''] = record?.isOpen === true && isOwn(record) ? (record.leaving.at(-1) ?? []) : [];
    return id === undefined || memberOf(list, id) !== undefined ? undefined : { id, name };
  };
  const leaver = step.isDone ? await findRemoved() : memberOf(list, step.target);
  return leaver === undefined ? null : (await loadLeaving()).findRetiring(leaver, list, opened.hosts, joiner);
}

/** Only the execution can refuse this, because a server that has just been stopped is called healthy for a while. */
export function warnOfRejoin({ members }: MembershipPlan, kind: ClusterKind): Finding[] {
  const fix = productNamed(kind).membership.beforeRemoval;
  const leaving = members.find(({ sign, healthy }) => sign === '-' && healthy);
  if (fix === null || leaving === undefined) return [];
  return [finding('still-running', 'warn', `${leaving.name} cannot be removed while it runs`, { fix })];
}

/** The server of a member that is only removed may have to be stopped first. */
export async function takeWithoutJoiner(
  cluster: LiveCluster,
  { plan, retiring }: Leaving,
  options: Parameters<typeof runMembership>[2] & { readonly gate: Gate },
): Promise<MembershipReport> {
  const [step, other] = plan.steps;
  if (retiring === null || step === undefined || step.isDone || other !== undefined)
    return runMembership(cluster, plan, options);
  return (await loadLeaving()).takeOut(cluster, plan, step, retiring.server, options);
}

/** Retires the server once the change has succeeded. After a failure, the cluster may still need its data. */
export async function withRetired<Run extends MembershipReport>(
  run: Run,
  { retiring }: Leaving,
  cluster: LiveCluster,
  options: { readonly gate: Gate; readonly timeoutMs: number },
): Promise<Run & { retired?: Retired }> {
  if (retiring === null || run.failure !== null) return run;
  const end = await resultOrError((await loadLeaving()).retire(cluster, retiring, options));
  if (end instanceof InspectorError) return { ...run, failure: end };
  const { retired, problem } = end;
  if (problem === null) return { ...run, retired };
  const left = finding('data-left', 'warn', `the data on ${retired.host} was not set aside: ${problem.message}`, {
    fix: 'Its server stays down. Move the data before you start it by hand',
  });
  return { ...run, retired, warnings: [...run.warnings, left] };
}
