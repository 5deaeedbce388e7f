// Decides why one server does not serve. What a check has seen counts more than what a log suggests.
import { type MemberList, toleranceOf } from '../../../live/member-list.ts';
import { adviseOnSeal } from '../../../live/seal-advice.ts';
import * as causes from '../../../model/causes.ts';
import { formatCommand } from '../../../model/command.ts';
import type { DoctorCheck } from '../../../model/doctor-check.ts';
import type { Cause } from '../../../model/troubles.ts';
import { END_CHECK } from '../host/end-check.ts';
import { CAUSE_OF_STATE, failsToStart, type ServerFacts } from '../host/server-checks.ts';
import { chooseFirst, type ExplainedSighting } from '../log/readings.ts';
import { isAboutTls, REPEATS, type Sighting } from '../log/scan.ts';
import { findAuditFault } from './audit-file.ts';
import { findConflict } from './compare-servers.ts';
import { type Fault, faultFromLog, type HostFindings, returnOf } from './facts.ts';
import { findInPeerLogs } from './peer-logs.ts';
import { findPodFault } from './pod-fault.ts';
import { isRefused } from '../../../live/endpoint-state.ts';

/**
 * The checks whose failure keeps a server from serving. Those that can be repaired without touching the data come first,
 * so that no member is replaced because its disk is full or not mounted.
 */
const CAUSE_OF_CHECK: Readonly<Record<string, Cause>> = {
  process: causes.SUSPENDED,
  mount: causes.NOT_MOUNTED,
  unit: causes.UNIT_BLOCKED,
  'disk-space': causes.DISK_FULL,
  inodes: causes.DISK_FULL,
  owner: causes.WRONG_OWNER,
  mode: causes.WRONG_MODE,
  ports: causes.PORT_IN_USE,
  certificate: causes.CERTIFICATE_WRONG,
  'peer-certificate': causes.CERTIFICATE_WRONG,
  'open-files': causes.OUT_OF_FILES,
  settings: causes.BAD_SETTINGS,
  version: causes.WRONG_VERSION,
  leftovers: causes.RECOVERY_LEFTOVER,
  data: causes.DATA_DAMAGED,
  membership: causes.MEMBER_REMOVED,
  identity: causes.WRONG_IDENTITY,
  'initial-cluster': causes.WRONG_JOIN_SETTINGS,
  [END_CHECK]: causes.OUT_OF_MEMORY,
};

/** If the check of one of these passes, the cause has been removed since the server logged it. */
const PASSING: readonly Cause[] = [causes.DISK_FULL, causes.PORT_IN_USE, causes.RECOVERY_LEFTOVER];
/** A server logs these about its clients, and serves on. */
const OF_CLIENTS: readonly Cause[] = [causes.CREDENTIALS_REFUSED, causes.QUOTA_FULL, causes.MEMBER_DOWN];

/**
 * @param list Null if no member list could be read.
 * @param all The servers with which it is compared.
 */
export function findFault(
  findings: HostFindings,
  list: MemberList | null,
  all: readonly HostFindings[] = [],
): Fault | null {
  return findOldMember(findings, list) ?? withCourse(findOwnFault(findings, list, all), findings);
}

/** Once the network works, an old member can win the vote of one that was forced to be alone, and depose it. */
function findOldMember({ server, brokenLinks, course }: HostFindings, list: MemberList | null): Fault | null {
  if (server?.isRunning !== true || brokenLinks.length === 0 || course?.relation !== 'removed') return null;
  if (toleranceOf(list?.members ?? []).voters !== 1) return null;
  return {
    cause: causes.MEMBER_REMOVED,
    evidence: ['it still runs with the old members, while another server has become a cluster of one', ...brokenLinks],
    repair:
      'Let recover run stop it and set its data aside. Repair the network only afterwards, or it may depose the leader',
  };
}

/**
 * The first rule that applies decides. A server that the leader calls healthy is never blamed for a failed check or for
 * its pod, because it works in spite of them.
 */
function findOwnFault(findings: HostFindings, list: MemberList | null, all: readonly HostFindings[]): Fault | null {
  const { server, member } = findings;
  const serving = list?.leader == null ? null : list;
  const isHealthy = serving !== null && member?.healthy === true;
  if (server === null) return isHealthy ? null : withoutServer(findings, serving);
  if (isHealthy) return withLog(whileServing(findings, server, serving), findings);
  const ofPod = findPodFault(findings.pod);
  if (ofPod !== null) return ofPod;
  if (seemsToServe(findings, server, serving)) return withLog(whileServing(findings, server, serving), findings);
  const fault = whileFailing(findings, server, serving, all);
  if (fault?.isUnexplained === true) return withLog(findInPeerLogs(findings, all) ?? fault, findings);
  return withLog(fault, findings);
}

/** A host whose server could not be examined does not matter while all members are healthy. */
function withoutServer(findings: HostFindings, list: MemberList | null): Fault | null {
  if (list?.members.every(({ healthy }) => healthy) === true) return null;
  return findPodFault(findings.pod) ?? fromObstacle(findings);
}

/** Whether the server says that it serves, and neither a leader nor a full disk contradicts that. */
function seemsToServe({ member, checks }: HostFindings, server: ServerFacts, list: MemberList | null): boolean {
  // A follower of Consul or Nomad that cannot write its log keeps running, and still names its leader.
  const isFull = checks.some(({ name, ok }) => ok === false && CAUSE_OF_CHECK[name] === causes.DISK_FULL);
  return server.state?.state === 'serving' && !isFull && (member === undefined || list === null);
}

/**
 * The sources count in this order: the checks, a conflict with other servers, the log, and the state of the server.
 * A failed check gives way only to a fault that explains it.
 * @param list Null unless the cluster was seen to have a leader.
 */
function whileFailing(
  findings: HostFindings,
  server: ServerFacts,
  list: MemberList | null,
  all: readonly HostFindings[],
): Fault | null {
  const checked = fromChecks(findings.checks, server) ?? fromCluster(findings, list);
  const suggested = findAuditFault(findings) ?? fromLog(findings, server);
  const conflict = findConflict(findings, all);
  if (isMisnamed(checked, conflict)) return conflict;
  if (isConsequence(checked, suggested)) return suggested;
  if (checked !== null) return checked;
  if (conflict !== null) return conflict;
  if (suggested !== null) return suggested;
  return fromState(findings, server, list);
}

/** The name that a certificate needs is derived from the name of the cluster, which may be the wrong setting. */
function isMisnamed(checked: Fault | null, conflict: Fault | null): boolean {
  return checked?.cause === causes.CERTIFICATE_WRONG && conflict?.cause === causes.SETTINGS_DIFFER;
}

/** Adds what the server has logged about the fault, and what an earlier recovery has left. */
function withLog(fault: Fault | null, findings: HostFindings): Fault | null {
  if (fault === null) return null;
  const { server, checks } = findings;
  const logged = server?.lastRun?.sightings.find(
    ({ message, causes: possible }) => possible.includes(fault.cause) && message.note === undefined,
  );
  const said =
    checks.find(({ name }) => name === 'start')?.detail ?? (logged && server?.isRunning ? quote(logged) : []);
  const leftovers = leftoversOf(findings).map(({ name, detail }) => `${name}: ${detail}`);
  // If nothing else explains the fault, the end of its process may.
  const ended = checks.flatMap(({ name, detail }) => (name === END_CHECK && fault.isUnexplained ? detail : []));
  return { ...fault, evidence: [...new Set([fault.evidence, ended, said, leftovers].flat())] };
}

function fromObstacle({ obstacle, checks }: HostFindings): Fault | null {
  const evidence = checks.map(({ detail }) => detail);
  if (obstacle === 'other') return null;
  if (obstacle === 'unreachable') return { cause: causes.HOST_UNREACHABLE, evidence };
  const unconfirmed = [
    'This tool cannot read the settings. The log of the server was not read, and shows whether it can.',
  ];
  return { cause: causes.BAD_SETTINGS, evidence, unconfirmed };
}

/** What an earlier recovery has left, and the next start may carry out. */
export function leftoversOf({ checks }: HostFindings): DoctorCheck[] {
  return checks.filter((check) => check.name === 'leftovers' && !isHarmless(check));
}

/**
 * A server can name a leader, or be the leader, and still fail its clients.
 * @param list Null unless the cluster was seen to have a leader.
 */
function whileServing(findings: HostFindings, server: ServerFacts, list: MemberList | null): Fault | null {
  const { failsRequests, brokenLinks, member, closedAddress } = findings;
  const ofAudit = findAuditFault(findings);
  if (ofAudit !== null) return ofAudit;
  if (closedAddress !== undefined)
    return { cause: causes.CLIENTS_SHUT_OUT, evidence: [`it advertises ${closedAddress}, and nothing listens there`] };
  const isOutside = list !== null && member === undefined;
  const isCalledHealthy = list !== null && member?.healthy === true;
  if (brokenLinks.length > 0 && (isOutside || isCalledHealthy || failsRequests === true))
    return { cause: causes.CUT_OFF, evidence: brokenLinks };
  // A member can receive entries and still not find its leader, which Consul and Nomad look up by gossip.
  const missesLeader = server.lastRun?.sightings.some(({ message }) => message.causes.includes(causes.MAJORITY_LOST));
  if (failsRequests !== true || (missesLeader !== true && list !== null)) return null;
  const seen = findTelling(findings, server);
  return seen === undefined || isAboutTls(seen.usualCause) ? null : fromLog(findings, server);
}

/**
 * Whether the log explains the failed check. A cluster drops a server whose settings keep it out, and new data would not
 * let it in again.
 */
function isConsequence(checked: Fault | null, suggested: Fault | null): boolean {
  if (checked?.isUnexplained === true) return suggested !== null;
  const isUnlisted = checked?.cause === causes.WRONG_IDENTITY || checked?.cause === causes.MEMBER_REMOVED;
  return isUnlisted && suggested !== null && returnOf(suggested) === 'restart' && suggested.isUnexplained !== true;
}

function quote({ line, count, causes: [cause] }: Sighting): string {
  return `its log says${cause === causes.SNAPSHOT_LOOP ? `, ${count} times` : ''}: ${line}`;
}

function fromChecks(checks: readonly DoctorCheck[], server: ServerFacts): Fault | null {
  // The file that blocks the start of such a server belongs to root.
  const isHalfSwapped = checks.some(({ cause }) => cause === causes.CHANGE_INTERRUPTED);
  const telling = isHalfSwapped ? checks.filter(({ name }) => name !== 'owner') : checks;
  const found = Object.entries(CAUSE_OF_CHECK).flatMap(([name, usual]) =>
    telling
      .filter((check) => check.name === name && (check.ok === false || check.cause !== undefined))
      .map((check) => ({ ...check, cause: check.cause ?? usual })),
  );
  // A warning explains less than the message with which the server has ended.
  const first = found.find(({ ok }) => ok === false) ?? (failsToStart(server) ? undefined : found[0]);
  if (first === undefined) return null;
  const { name, cause, detail, fix, fixCommand: command } = first;
  const isManual = (command === undefined || first.hasFurtherSteps === true) && cause.returns === 'restart';
  // The certificates of a server and of its clients usually expire together.
  const clients = checks.filter((each) => each.name === 'client-certificate' && each.ok === false);
  const alike = [
    ...found.filter((each) => each.cause === cause),
    ...(cause === causes.CERTIFICATE_EXPIRED ? clients : []),
  ];
  const lines = new Set(alike.flatMap(({ fixCommand }) => (fixCommand ? formatCommand(fixCommand) : [])));
  const all = command && { line: [...lines].join(' && ') };
  const isUnexplained = cause === causes.UNKNOWN;
  return { cause, evidence: [`${name}: ${detail}`], command: all, repair: isManual ? fix : undefined, isUnexplained };
}

function fromCluster({ data, member, isBlank, course }: HostFindings, list: MemberList | null): Fault | null {
  if (list === null || isBlank) return null;
  if (member?.movedTo !== undefined) return { cause: causes.ADDRESS_CHANGED, evidence: [member.problem ?? ''] };
  // Without a cluster id, a leader also drops a member that is only stopped or cut off, and that is then the cause.
  if (data?.clusterId == null) return null;
  if (course?.relation === 'blank' && data.clusterId !== list.clusterId)
    return {
      cause: causes.OTHER_CLUSTER,
      evidence: [`its data is of cluster ${data.clusterId}, and the others serve as ${list.clusterId}`],
    };
  if (course?.relation !== 'removed') return null;
  return {
    cause: causes.MEMBER_REMOVED,
    evidence: [`its data belongs to ${data.memberId}, which the cluster does not list`],
  };
}

const REJOIN = 'Set its data aside, and add it as a new member';
/** The usual repair of these lets the server meet the others with the data that it has. */
const RETURNS_AS_IT_IS: readonly Cause[] = [causes.STOPPED, causes.SEALED];

/** Corrects a fault by what the comparison of the disks has shown. */
function withCourse(fault: Fault | null, { course, brokenLinks }: HostFindings): Fault | null {
  if (course === undefined || (fault !== null && returnOf(fault) === 'restart')) return fault;
  const { action, relation, atRisk } = course;
  // Repairing the network would bring a server with other data together with the cluster.
  if (brokenLinks.length > 0 && relation !== 'copy' && relation !== 'forked') return fault;
  if (relation === 'copy' && fault?.cause !== causes.WRONG_IDENTITY)
    return { cause: causes.WRONG_IDENTITY, evidence: ['it has the id of a member on another host'], repair: REJOIN };
  if (relation === 'forked' && fault?.cause.returns !== 'replace')
    return {
      cause: causes.OTHER_HISTORY,
      evidence: ['it was restored, or forced into a cluster of its own'],
      repair: REJOIN,
    };
  if (fault === null || !RETURNS_AS_IT_IS.includes(fault.cause)) return fault;
  if (action === 'rejoin') return { ...fault, repair: REJOIN, command: null };
  if (course.renewsLog) return { ...fault, repair: 'Leave its start to recover run, which gives it a new log first' };
  if (atRisk === undefined) return fault;
  return { ...fault, repair: 'Leave its start to recover run, which keeps a copy of its data first', command: null };
}

/** The record in the log of a server that best explains why it does not serve. */
function findTelling(findings: HostFindings, server: ServerFacts): ExplainedSighting | undefined {
  const { checks, brokenLinks, member, unseal, pod } = findings;
  const hasFailed = failsToStart(server);
  const { state } = server.state ?? {};
  if (!hasFailed && (!server.isRunning || brokenLinks.length > 0 || isRefused(state))) return undefined;
  const explains = ({ count, message, usualCause: cause }: ExplainedSighting): boolean => {
    const { weight } = message;
    if (cause === causes.AUDIT_BLOCKED || hasPassed(cause, checks)) return false;
    if (weight === 'fatal') return hasFailed || (cause !== causes.START_FAILED && !isOfOtherFile(cause, checks));
    if (message.topic === 'client') return false;
    if (hasFailed || weight !== 'fault' || unseal !== null || OF_CLIENTS.includes(cause)) return false;
    if (pod !== undefined && message.isUsualInPods === true) return false;
    // Members call each other all the time, unless they are sealed.
    if (isAboutTls(cause)) return count >= REPEATS && state !== 'sealed';
    return cause !== causes.MEMBER_REMOVED || member === undefined;
  };
  return chooseFirst(server.lastRun?.sightings.filter(explains) ?? []);
}

function fromLog(findings: HostFindings, server: ServerFacts): Fault | null {
  const seen = findTelling(findings, server);
  if (seen === undefined) return null;
  const [cause] = seen.causes;
  if (cause !== causes.START_FAILED || seen.hasReason)
    return faultFromLog(seen, failsToStart(server) ? [] : [quote(seen)]);
  // That a start has failed says nothing new if its reason has been removed since.
  if (server.lastRun?.sightings.some(({ usualCause }) => hasPassed(usualCause, findings.checks))) return null;
  return { cause, evidence: [], isUnexplained: true };
}

/** A server that runs may be refused any file, and that says nothing about its data if the owners there are right. */
function isOfOtherFile(cause: Cause, checks: readonly DoctorCheck[]): boolean {
  return cause === causes.WRONG_OWNER && checks.some(({ name, ok }) => name === 'owner' && ok === true);
}

function hasPassed(cause: Cause, checks: readonly DoctorCheck[]): boolean {
  const own = checks.filter(({ name }) => CAUSE_OF_CHECK[name] === cause);
  return PASSING.includes(cause) && own.length > 0 && own.every(isHarmless);
}

/** Whether a check has passed, or only informs, as of data that was set aside. */
function isHarmless({ ok, fix, isUnknown }: DoctorCheck): boolean {
  return ok ?? (fix === undefined && isUnknown !== true);
}

function fromState(findings: HostFindings, { isRunning, state }: ServerFacts, list: MemberList | null): Fault | null {
  const { member, isBlank, brokenLinks } = findings;
  if (brokenLinks.length > 0)
    return {
      cause: causes.CUT_OFF,
      evidence: [...brokenLinks, ...(state?.state === 'sealed' ? ['it is sealed'] : [])],
    };
  if (isBlank) return fromBlankData(findings, isRunning);
  if (!isRunning) return fromStop(findings.checks);
  const evidence = [state?.problem ?? member?.problem ?? 'it does not answer'];
  if (state?.state === 'sealed') {
    const repair = adviseOnSeal(state);
    return {
      cause: causes.SEALED,
      evidence,
      repair,
      command: findings.unseal,
      isUnexplained: state.unsealsItself === true,
    };
  }
  const told = CAUSE_OF_STATE[state?.state ?? ''];
  if (told !== undefined) return { cause: told, evidence };
  // Without a leader, this server may only be waiting for the others.
  if (list === null || state === null || isRefused(state.state)) return null;
  return fromUnhealthyMember(member, state, evidence);
}

/** A server that was killed is only stopped, but may be killed again. */
function fromStop(checks: readonly DoctorCheck[]): Fault {
  const { detail = 'it has no process', fix } = checks.find(({ name }) => name === END_CHECK) ?? {};
  return { cause: causes.STOPPED, evidence: [detail], repair: fix && `${causes.STOPPED.repair}. ${fix}` };
}

/** The cluster has a leader, and nothing shows why this running server does not follow it. */
function fromUnhealthyMember(
  member: HostFindings['member'],
  state: NonNullable<ServerFacts['state']>,
  evidence: string[],
): Fault {
  // A member that gave no index when it was asked, and has answered since, may well be in contact with its peers.
  const wasAskedItself = member !== undefined && (member.isLeader || member.clientUrls !== undefined);
  const hasMissedRequest = wasAskedItself && member.matchIndex === null && state.state === 'serving';
  if (hasMissedRequest || state.isMute === true || state.state === 'silent' || state.state === 'closed')
    return { cause: causes.NO_ANSWER, evidence, isUnexplained: true };
  return {
    cause: causes.CUT_OFF,
    evidence,
    unconfirmed: ['The server may still be catching up.'],
    isUnexplained: true,
  };
}

/** A listed non-voter without entries has not received any yet, which is no sign of a loss. */
function fromBlankData({ member }: HostFindings, isRunning: boolean): Fault {
  if (member === undefined || member.hasStarted === false)
    return { cause: causes.NEVER_JOINED, evidence: ['its data directory holds no entry'] };
  const evidence = ['the cluster lists it, and its data directory holds no entry'];
  return member.role === 'learner' && isRunning
    ? { cause: causes.NEVER_JOINED, evidence, isUnexplained: true }
    : { cause: causes.DATA_LOST, evidence };
}
