import { unknown } from '../../../cluster/fact.ts';
import type { ListedMember } from '../../../cluster/identify.ts';
import type { RefusedError } from '../../../errors.ts';
import type { ClusterKind } from '../../../live/cluster.ts';
import { type MemberList, nameOf } from '../../../live/member-list.ts';
import { NO_ANSWER, OTHER_HISTORY } from '../../../model/causes.ts';
import {
  type Command,
  command,
  type ConnectionFlags,
  formatCommand,
  placeholder,
  type ToolCommand,
  withFlags,
} from '../../../model/command.ts';
import type { DoctorCheck } from '../../../model/doctor-check.ts';
import { productNamed } from '../../../products/index.ts';
import { findUpgradeObstacle, listVersions } from '../cluster/checks.ts';
import type { Records } from '../../../operations/change/records.ts';
import type { Host } from '../../../sites/host.ts';
import { parseHost } from '../../../system/route.ts';
import { listWaysOn } from '../../upgrade/ways-on.ts';
import { type Examination, NoListError } from '../cluster/examine.ts';
import { isLoopback } from '../cluster/host-commands.ts';
import { labNeeds, nextOnHosts, nextWithoutList } from '../cluster/next-steps.ts';
import { judgeRoom, withRoom } from '../cluster/room.ts';
import { checkWorkload } from '../cluster/workload-checks.ts';
import type { RemoteHostReport } from '../host/examine-host.ts';
import { faultInChecks, faultInError } from './cluster-fault.ts';
import { diagnose, type DiagnosisFacts, type Verdict } from './diagnose.ts';
import type { HostFindings } from './facts.ts';
import type { HostExamination } from './gather.ts';
import { withFullDisks } from './full-disks.ts';
import { type HostList, judgeHostList, SAME_HOSTS, withoutRepairs } from './host-list.ts';
import { planRescue } from './lost-files.ts';
import { measureRooms } from './measure-room.ts';
import { checkOldVoters, withOldVoters } from './old-voters.ts';
import { allowForStarts } from './recent-starts.ts';
import { reconcileClusterChecks, reconcileHostChecks } from './reconcile.ts';
import { findFault } from './server-fault.ts';
import { correctCertificates, withUnloaded } from './unloaded.ts';
import { reviseRecovery } from './revise-recovery.ts';

export interface Investigation extends Verdict {
  /** Empty unless the cluster is reached through hosts. */
  readonly hosts: readonly RemoteHostReport[];
  /** The commands that finish what the last upgrade has left, or null if it has left nothing. */
  readonly waysOn: Command[] | null;
  /** The members whose hosts were not named. */
  readonly unexamined: readonly string[];
  /** The checks of the cluster, corrected by what the hosts show. */
  readonly checks: readonly DoctorCheck[];
  /** Set if the steps of the examination may not be taken. */
  readonly refusal: RefusedError | null;
}

export interface Subject {
  /** Null unless the cluster is reached through hosts. */
  readonly hosts: HostExamination | null;
  readonly kind: ClusterKind;
  readonly connection: ConnectionFlags;
  /** The command that takes the steps of the examination. */
  readonly execute: ToolCommand<'doctor'> | null;
  readonly overrides: readonly string[];
  readonly readRecords: (list: MemberList | null) => Promise<Records>;
}

/** Adds what the hosts show to what the servers have answered, and makes one diagnosis from both. */
export async function investigate(seen: Examination | NoListError, subject: Subject): Promise<Investigation> {
  const { hosts, connection } = subject;
  const list = seen instanceof NoListError || seen.list.members.length === 0 ? null : seen.list;
  const [examined, records] = await Promise.all([hosts?.finish(list, findFailing(seen)), subject.readRecords(list)]);
  const {
    hostFindings: named = [],
    reports = [],
    situation = unknown('no host was named'),
    workload,
    oldVoters = null,
  } = examined ?? {};
  const waysOn = list && listWaysOn(records, list, connection);
  const hostList = compareWithMembers(list, named, records, subject);
  const hostFindings = named.filter(({ host }) => !hostList.outside.has(host));
  const { found, refusal } = await considerRoom(withWaysOn(seen, waysOn), hostFindings, subject);
  const execute = refusal?.rule === 'no-space' ? null : subject.execute;
  const voters = listVoters(list, hostFindings);
  const ofWorkload = workload === undefined ? [] : checkWorkload(workload, voters);
  const recover = recoverAll(list, hostFindings, subject);
  const cluster = judgeCluster(found, list, hostFindings, recover, { ...subject, execute, waysOn });
  const facts = { list, hostFindings, situation, recover };
  const decided = reviseRecovery(diagnose({ ...facts, cluster, ofWorkload }), { ...facts, ...describeNaming(subject) });
  const rescue = planRescue({ list, hostFindings, connection, recover });
  const chosen =
    rescue?.verdict ??
    withUnloaded(withOldVoters(allowForStarts(decided, hostFindings), oldVoters, recover), hostFindings, {
      voters: voters.length,
      product: productNamed(subject.kind),
    });
  const { checks: ofDisks, ...verdict } = withFullDisks(chosen, hostFindings);
  const isDisputed = ({ host }: HostFindings): boolean =>
    verdict.diagnosis?.cause === OTHER_HISTORY.id && verdict.diagnosis.servers.includes(host);
  const judged = hostFindings.map((each) => ({
    ...each,
    cause: isDisputed(each) ? OTHER_HISTORY : findFault(each, list, hostFindings)?.cause,
  }));
  const diagnosed = {
    ...verdict,
    hostFindings: judged,
    recover,
    ...findMembershipRules(hosts),
    hasLeader: list?.leader != null,
    recordedVoters: list === null ? voters.length : 0,
  };
  return {
    ...verdict,
    refusal,
    waysOn,
    unexamined: hostList.unexamined,
    hosts: reports.map((each) =>
      withoutRepairs({ ...each, checks: reconcileHostChecks(each.host, each.checks, diagnosed) }, hostList),
    ),
    checks:
      found instanceof NoListError
        ? []
        : reconcileClusterChecks(
            [
              ...(rescue?.checks ?? []),
              ...correctCertificates(found.checks, hostFindings),
              ...ofWorkload,
              ...checkOldVoters(oldVoters),
              ...ofDisks,
              ...hostList.checks,
            ],
            diagnosed,
          ),
  };
}

function describeNaming({ hosts, connection }: Subject) {
  return { connection, named: hosts?.named ?? [], promotesByItself: findMembershipRules(hosts).joinsByItself };
}

/** On a member's own machine, no list of hosts was given. */
function compareWithMembers(
  list: MemberList | null,
  hostFindings: readonly HostFindings[],
  { found }: Records,
  { hosts, connection }: Subject,
): HostList {
  if (list === null || hosts === null || hosts.servers[0]?.host.target === '') return SAME_HOSTS;
  return judgeHostList({
    list,
    hostFindings,
    records: found,
    dropsMembers: findMembershipRules(hosts).learnsNewAddresses,
    connection,
  });
}

/** The usual advice for mixed versions would get past the check that has stopped an upgrade. */
function withWaysOn(seen: Examination | NoListError, waysOn: readonly Command[] | null): Examination | NoListError {
  if (seen instanceof NoListError || waysOn === null) return seen;
  const fix = `An upgrade has left them. Give its commands again: ${waysOn.map(formatCommand).join(', or ')}`;
  return {
    ...seen,
    checks: seen.checks.map((check) => (check.name === 'version' && check.fix ? { ...check, fix } : check)),
  };
}

async function considerRoom(
  found: Examination | NoListError,
  hostFindings: readonly HostFindings[],
  { hosts, overrides, execute }: Subject,
): Promise<Pick<Investigation, 'refusal'> & { found: Examination | NoListError }> {
  if (found instanceof NoListError) return { found, refusal: null };
  const rooms = await measureRooms(found.cures, hostFindings, hosts?.servers ?? []);
  const room = judgeRoom({ cures: found.cures, space: found.space ?? [], rooms, overrides, execute });
  if (room === null) return { found, refusal: null };
  return { found: { ...found, checks: withRoom(found.checks, room) }, refusal: room.refusal };
}

/** What the answers of the servers alone show, and the commands for that. */
function judgeCluster(
  found: Examination | NoListError,
  list: MemberList | null,
  hostFindings: readonly HostFindings[],
  recover: ToolCommand<'recover run'>,
  subject: Subject & Pick<Investigation, 'waysOn'>,
): DiagnosisFacts['cluster'] {
  const { hosts, connection } = subject;
  const cluster =
    found instanceof NoListError
      ? {
          fault: faultInError(found.error, found.rows),
          next: nextWithoutList(found.rows, { connection, hasHosts: hosts !== null }),
        }
      : { fault: faultInChecks(found), next: nextInCluster(found, hostFindings, recover, subject) };
  // With hosts, their examination is done, and the recovery has to name all of them.
  const isOutage = hosts !== null && list?.leader == null && cluster.next.length > 0;
  return isOutage ? { ...cluster, next: [recover] } : cluster;
}

/** What the servers on the hosts do without an operator. Nothing is assumed if no server was found. */
function findMembershipRules(hosts: HostExamination | null) {
  const { joinsByItself = false, learnsNewAddresses = false } = hosts?.servers[0]?.product.membership ?? {};
  return { joinsByItself, learnsNewAddresses };
}

/** The endpoints that fail requests, for another reason than the operator's credentials or a mix of clusters. */
function findFailing(found: Examination | NoListError): readonly string[] {
  if (!(found instanceof NoListError)) return found.failing ?? [];
  if (faultInError(found.error, found.rows).cause !== NO_ANSWER) return [];
  return found.rows.flatMap(({ endpoint }) => endpoint ?? []);
}

function listVoters(list: MemberList | null, hostFindings: readonly HostFindings[]): ListedMember[] {
  const recorded = hostFindings.flatMap(({ data, isBlank }) => (isBlank ? [] : (data?.confState ?? [])));
  const members = list?.members ?? recorded.toSorted((a, b) => (b.index ?? 0) - (a.index ?? 0))[0]?.members ?? [];
  return members.filter(({ role }) => role === 'voter');
}

function nextInCluster(
  { list, endpoints = [], odd }: Examination,
  hostFindings: readonly HostFindings[],
  recover: ToolCommand<'recover run'>,
  { kind, connection, hosts, execute, waysOn }: Subject & Pick<Investigation, 'waysOn'>,
): Command[] {
  const naming = { connection, hasHosts: hosts !== null };
  if (execute !== null) return [execute];
  if (list.members.length === 0) return nextWithoutList(endpoints, naming);
  if (connection.lab !== undefined) {
    const [{ start, needsHealing }, dir] = [labNeeds(list), connection.lab];
    return [
      ...start.map((id) => command('lab start', [id], { dir })),
      ...(needsHealing ? [command('lab heal', [], { dir })] : []),
    ];
  }
  if (odd !== undefined) {
    const replace = hostFindings.find(({ member }) => member?.id === odd)?.host;
    // A cluster with this alarm has to lose the member first.
    const isBlocked = replace === undefined || list.alarmKinds?.includes('corrupt') === true;
    return [isBlocked ? command('member remove', [nameOf(list, odd)], connection) : withFlags(recover, { replace })];
  }
  const next = nextOnHosts(list, kind, naming);
  const versions = listVersions(list);
  const isHalfUpgraded = next.length === 0 && list.leader !== null && versions.length > 1;
  if (!isHalfUpgraded) return next;
  const isPossible = findUpgradeObstacle(list, productNamed(kind)) === undefined;
  return waysOn ?? (isPossible ? [command('upgrade run', [], { to: versions.at(-1), ...connection })] : []);
}

/** The members whose hosts were not named are added by their addresses. */
function recoverAll(list: MemberList | null, hostFindings: readonly HostFindings[], { connection, hosts }: Subject) {
  const { lab: _lab, endpoint: _endpoint, ...flags } = connection;
  const servers = hosts?.servers ?? [];
  const isLocal = servers[0]?.host.target === '';
  const members =
    list?.members ?? hostFindings.find(({ data }) => data?.confState != null)?.data?.confState?.members ?? [];
  const machines = [...new Set(members.map(({ addresses }) => parseHost(addresses[0] ?? '')))].sort();
  const areUsable = machines.length > 0 && !machines.some((host) => host === '' || isLoopback(host));
  if (isLocal)
    return command('recover run', [], { ...flags, host: areUsable ? machines.join(',') : placeholder('hosts') });
  const isPart =
    areUsable && machines.length > hostFindings.length && hostFindings.every(({ member }) => member !== undefined);
  const known = hostFindings.map(({ member }) => parseHost(member?.addresses[0] ?? ''));
  const others = isPart ? machines.filter((host) => !known.includes(host)) : [];
  const named = hosts?.named ?? [];
  const kept = hostFindings.flatMap(({ host }) => named.find(({ name }) => name === host) ?? []);
  // While a cluster serves, the run would only add the hosts again that are no members.
  const isTrimmed = list?.leader != null && kept.length < named.length;
  return command('recover run', [], { ...flags, ...nameHosts(kept, others, isTrimmed, flags) });
}

/** The flag that names these hosts and addresses, or none if the operator's own flags do, or nothing can. */
function nameHosts(
  hosts: readonly Host[],
  addresses: readonly string[],
  isTrimmed: boolean,
  { container }: ConnectionFlags,
) {
  if (!isTrimmed && addresses.length === 0) return {};
  if (hosts.every(({ abilities }) => abilities.isNamedByAddress))
    return { host: [...hosts.map(({ target }) => target), ...addresses].join(',') };
  const typed = [container ?? []].flat().flatMap((names) => (typeof names === 'string' ? names.split(',') : []));
  const kept = typed.filter((word) => hosts.some(({ name }) => name === word));
  return isTrimmed && kept.length === hosts.length ? { container: kept.join(',') } : {};
}
