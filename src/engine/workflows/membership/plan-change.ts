// Reads the members, and plans a change of them with its part on the hosts. It changes no member.
import { withRecordedRemoval } from '../../cluster/changes.ts';
import { listAfterElection } from '../../cluster/election.ts';
import { InspectorError, RefusedError, UsageError } from '../../errors.ts';
import { findOddMember } from '../../live/cluster-checks.ts';
import type { ClusterKind, LiveCluster } from '../../live/cluster.ts';
import { confirmOtherVoters, markSilent } from '../../live/confirm-voters.ts';
import { type MemberList, memberNamed } from '../../live/member-list.ts';
import type { Reached } from '../../live/membership-rules.ts';
import type { ChangeRecord } from '../../model/change-record.ts';
import { commandText, type ToolCommand } from '../../model/command.ts';
import type { ManualStep } from '../../model/old-members.ts';
import { type ConnectedCluster, recordsOf } from '../../operations/change/connected-cluster.ts';
import { renamedSince } from '../../operations/change/records.ts';
import { fitChanges, joinSettings, startCommand } from '../../operations/members/join-settings.ts';
import { type MembershipPlan, type MembershipRequest, planMembership } from '../../operations/members/plan.ts';
import { productNamed } from '../../products/index.ts';
import type { Retiring } from './leaving.ts';
import type { HostRunOptions, MemberChangeOnHosts, NamedMember } from './on-hosts.ts';
import { planRetiring } from './retiring.ts';

/** The change that a command asks for. */
export interface MembershipUse {
  readonly request: (kind: ClusterKind) => MembershipRequest;
  /** The member that joins. With hosts, this and `leaving` take the place of `request`. */
  readonly joining?: NamedMember;
  /** The member that is removed or replaced. */
  readonly leaving?: string;
  /** Lets the command adjust the member list, or throw a refusal because of it. */
  readonly look?: (list: MemberList) => MemberList;
  /** The command as it was given, without the flags for the connection and the confirmation. */
  readonly command: ToolCommand<`member ${MembershipRequest['kind']}`>;
  readonly timeoutMs: number;
  /** Whether the run ends only when this member is healthy and caught up. */
  readonly awaits?: string;
  readonly returnsAtCommit?: boolean;
  readonly keepsJournal?: boolean;
}

export interface PlanOptions {
  readonly join: Pick<HostRunOptions, 'unsealCommand' | 'authorityKey'>;
  readonly overrides: readonly string[];
  readonly isPreview: boolean;
  /** Whether the operator has typed the hosts. Otherwise they are those of a profile. */
  readonly namesHosts: boolean;
  /** The file of `--from`. */
  readonly from: string | undefined;
}

/** How the operator starts a new member by hand. */
export interface StartAdvice {
  readonly name: string;
  /** The changes to the settings of an installed server. */
  readonly changes: readonly ManualStep[];
  /** A whole command. It is empty if the changes are all that can be said. */
  readonly command: readonly string[];
}

/** A change as it is about to be made. */
export interface PlannedChange {
  readonly opened: ConnectedCluster;
  readonly use: MembershipUse;
  readonly list: MemberList;
  readonly plan: MembershipPlan;
  /** Whether nothing is left to do. */
  readonly isDone: boolean;
  readonly settings: readonly string[];
  /** Null if the operator starts no member. */
  readonly start: StartAdvice | null;
  /** Null if nothing is done on hosts. */
  readonly onHosts: MemberChangeOnHosts | null;
  /** Null if no member leaves, or its host is left to the operator. */
  readonly retiring: Retiring | null;
}

export class UnknownJoinerError extends UsageError {}

/** @throws {InspectorError} The first obstacle. */
export async function planChange(
  opened: ConnectedCluster,
  use: MembershipUse,
  options: PlanOptions,
): Promise<PlannedChange> {
  const { cluster, isLab } = opened;
  const list = await readMembers(opened, use, !options.isPreview);
  const found = await findHostChange(use, opened, list, options);
  const request = found?.request ?? use.request(cluster.kind);
  const own = planMembership(request, list, cluster.kind);
  const retiring = await planRetiring(opened, list, own, found?.server ?? null, (each) => isSameChange(each, use));
  const hasNoStep = own.steps.every(({ isDone }) => isDone);
  // An interrupted command may have left nothing but the host of the old member.
  const isOnlyRetiring = retiring !== null && hasNoStep;
  const plan = { ...own, severe: isOnlyRetiring ? null : (own.severe ?? found?.severe ?? null) };
  const settings = isLab || found !== null ? [] : settingsFor(request, list, cluster.kind, opened);
  const from = opened.hosts === null ? options.from : undefined;
  const start = settings.length === 0 ? null : await adviseStart(request, list, settings, opened, from);
  const [onHosts, isDone] = [isOnlyRetiring ? null : found, retiring === null && hasNoStep];
  if (!isDone) refuseObstacles([onHosts, retiring].flatMap((part) => part?.forecast.obstacles ?? []));
  return { opened, use, list, plan, isDone, settings, start, onHosts, retiring };
}

export function argumentsOf({ command: { args } }: MembershipUse): string[] {
  return args.filter((arg) => typeof arg === 'string');
}

export function isSameChange(record: ChangeRecord, use: MembershipUse): boolean {
  return record.command === use.command.id && record.args.join('\n') === argumentsOf(use).join('\n');
}

/** Most products forget a member that was removed, so only the record tells it from a mistyped name. */
async function withRemoved(opened: ConnectedCluster, list: MemberList, { leaving, joining }: MembershipUse) {
  if (leaving === undefined || leaving === joining?.id || memberNamed(list, leaving) !== undefined) return list;
  return withRecordedRemoval(list, leaving, (await recordsOf(opened, list)).found.member ?? null);
}

/** @throws {RefusedError} `no-leader`. */
async function readMembers(opened: ConnectedCluster, use: MembershipUse, mayWrite: boolean): Promise<MemberList> {
  const { cluster } = opened;
  const { timeoutMs, leaving, joining, look } = use;
  const listed = await withRemoved(opened, await listAfterElection(cluster, { timeoutMs }), use);
  // The order of a replacement depends on whether the old member works, so it is confirmed too.
  // It may be named by its host, which the list does not show.
  const isReplaced = joining !== undefined && leaving !== undefined && memberNamed(listed, leaving)?.healthy !== false;
  const found = await confirmOtherVoters(cluster, listed, isReplaced ? listed.leader : (leaving ?? null), {
    timeoutMs,
    mayWrite,
  });
  const list = look?.(found) ?? (await markIfOdd(cluster, found, use));
  if (list.leader !== null) return list;
  throw new RefusedError(
    'no-leader',
    'the cluster has no leader, so its members cannot be changed',
    `See which members are up: ${commandText('member list')}`,
  );
}

/** A running member that is to be rebuilt counts as down if its state differs from that of the majority. */
async function markIfOdd(cluster: LiveCluster, list: MemberList, use: MembershipUse): Promise<MemberList> {
  if (!isRebuild(use) || !list.members.every(({ healthy }) => healthy)) return list;
  const id = await findOddMember(cluster, list, use.timeoutMs);
  const isMeant = id !== undefined && memberNamed(list, use.leaving ?? '')?.id === id;
  return isMeant ? markSilent(list, [{ id, problem: 'its state differs from that of the others' }]) : list;
}

export function isRebuild({ joining, leaving }: MembershipUse): boolean {
  return leaving !== undefined && leaving === joining?.id;
}

/** Throws the first obstacle. Its hint lists the others, so that all can be corrected at once. */
function refuseObstacles([first, ...others]: readonly InspectorError[]): void {
  if (first === undefined) return;
  const hint = [first.hint, ...others.map((other) => `Also, ${other.message}. ${other.hint}`)].join('. ');
  throw Object.assign(first, { hint: `${hint}. Nothing was changed` });
}

/**
 * Returns null if the operator starts the new member. That is also so if it is on none of the hosts of a profile, which
 * may be older than the new member.
 * @throws {InspectorError} When it is on none of the hosts that `--host` names.
 */
async function findHostChange(
  { joining, leaving }: MembershipUse,
  opened: ConnectedCluster,
  list: MemberList,
  { join, overrides, isPreview, namesHosts }: PlanOptions,
): Promise<MemberChangeOnHosts | null> {
  const { hosts } = opened;
  if (joining === undefined || hosts === null) return null;
  const { planOnHosts } = await import('./on-hosts.ts');
  const options = { ...hosts, ...join, overrides, isPreview };
  // The command that continues a change has the words of its first operator, who may call the hosts differently.
  const planAsRecorded = async (): Promise<MemberChangeOnHosts | null> => {
    const records = await recordsOf(opened, list);
    const renamed = renamedSince(records.found.member ?? { hosts: [] }, records);
    const id = renamed.get(joining.id);
    const old = leaving === undefined || memberNamed(list, leaving) ? leaving : (renamed.get(leaving) ?? leaving);
    return id === undefined ? null : planOnHosts({ ...joining, id }, old ?? null, list, options);
  };
  const change = (await planOnHosts(joining, leaving ?? null, list, options)) ?? (await planAsRecorded());
  if (change !== null || (!namesHosts && joining.address !== undefined)) return change;
  const unusable = hosts.unusable.find(({ host }) => host.name === joining.id);
  if (unusable !== undefined) throw unusable.error;
  throw new UnknownJoinerError(
    `${joining.id} is not the name of a usable host, nor of the server on one`,
    'Add the host of the new member to --host. Its server must be installed and configured there',
  );
}

/** The settings for starting the new member. Empty if no member joins. */
export function settingsFor(
  request: MembershipRequest,
  list: MemberList,
  kind: ClusterKind,
  reached?: Reached,
): string[] {
  if (request.kind !== 'add' && request.kind !== 'replace') return [];
  const { id, name, address } = request;
  return joinSettings(kind, listAtStart(request, list), { id, name, address }, reached);
}

/** A member that is down leaves before the newcomer starts: then it is no longer in the list that etcd compares. */
function listAtStart(request: MembershipRequest, list: MemberList): MemberList {
  const old = request.kind === 'replace' ? memberNamed(list, request.old) : undefined;
  return old === undefined || old.healthy ? list : { ...list, members: list.members.filter(({ id }) => id !== old.id) };
}

/** @param from A file with the settings of a server, in whose form the changes are written. */
async function adviseStart(
  request: MembershipRequest,
  list: MemberList,
  settings: readonly string[],
  { cluster: { kind }, tls }: ConnectedCluster,
  from: string | undefined,
): Promise<StartAdvice | null> {
  if (request.kind !== 'add' && request.kind !== 'replace') return null;
  const { membership } = productNamed(kind);
  const { id, name } = request;
  const others = listAtStart(request, list);
  const fitted = from === undefined ? [] : await fitChanges(kind, from, membership.joinChanges(others, request));
  const changes = fitted.length > 0 ? fitted : membership.joinSteps(others, request);
  // With TLS, a whole command would have to invent the files, and a server is installed anyway.
  const isInstalled = fitted.length > 0 || (changes.length > 0 && tls !== null);
  return { name, changes, command: isInstalled ? [] : startCommand(kind, settings, id, list.machine) };
}
