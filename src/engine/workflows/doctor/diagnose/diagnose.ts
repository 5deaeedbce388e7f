import type { Fact } from '../../../cluster/fact.ts';
import type { Decision, Dispute } from '../../../cluster/situation/decision.ts';
import { describeWrites } from '../../../cluster/verdicts.ts';
import { type MemberList, nameOf, toleranceOf } from '../../../live/member-list.ts';
import * as causes from '../../../model/causes.ts';
import { type Command, formatCommand, type ToolCommand, withFlags } from '../../../model/command.ts';
import type { DoctorCheck } from '../../../model/doctor-check.ts';
import { counted, showList } from '../../../model/measure-words.ts';
import type { Cause, Diagnosis } from '../../../model/troubles.ts';
import { type Fault, type HostFindings, returnOf } from './facts.ts';
import { failsToStart } from '../host/server-checks.ts';
import { loggedAbout } from './peer-logs.ts';
import { faultOfCheck } from './pod-fault.ts';
import { remedyCommand } from './remedy.ts';
import { findFault, leftoversOf } from './server-fault.ts';
import { admitUnknown } from './unexplained.ts';
import { isAboutTls } from '../log/scan.ts';

export interface DiagnosisFacts {
  /** Null if it could not be read. */
  readonly list: MemberList | null;
  /** What the answers of the servers alone show, and the commands for that. */
  readonly cluster: { readonly fault: Fault | null; readonly next: readonly Command[] };
  /** Empty unless hosts were examined. */
  readonly hostFindings: readonly HostFindings[];
  /** What `recover run` finds on the same hosts. */
  readonly situation: Fact<Decision>;
  /** The preview of `recover run` on all hosts of the cluster. */
  readonly recover: ToolCommand<'recover run'>;
  /** The checks that the orchestrator of the hosts has answered, if they have one. */
  readonly ofWorkload?: readonly DoctorCheck[];
}

export interface Verdict {
  readonly diagnosis: Diagnosis | null;
  readonly next: readonly Command[];
}

type ServerFault = Fault & { readonly findings: HostFindings };

/** A server with one of these cannot simply be started to vote again. */
const LOSSES: readonly Cause[] = [
  causes.DATA_LOST,
  causes.NEVER_JOINED,
  causes.DATA_DAMAGED,
  causes.HOST_UNREACHABLE,
  causes.NODE_LOST,
  causes.POD_UNSCHEDULABLE,
];

const CAUSE_OF_DISPUTE: Partial<Record<Dispute['about'], Cause>> = {
  clusters: causes.OTHER_CLUSTER,
  histories: causes.OTHER_HISTORY,
  states: causes.DIVERGED,
};

const REMEDY_APPLIED =
  'the usual repair has been made. If the server has been started since, something else has the same effect';

const NO_DATA =
  'no host has data yet, so the next start is a first one. If the cluster has served before, find its data first';

/**
 * Chooses the one fault to repair first. Whatever brings a server back on its own data comes before a recovery, which
 * may lose writes. The result depends only on the facts.
 */
export function diagnose(facts: DiagnosisFacts): Verdict {
  const { list, cluster, hostFindings, recover } = facts;
  const all = hostFindings
    .flatMap((findings): ServerFault[] => {
      const fault = findFault(findings, list, hostFindings);
      return fault === null ? [] : [asAwaited({ ...fault, findings }, facts)];
    })
    .sort((a, b) => urgency(a) - urgency(b));
  const [first] = all;
  const general = cluster.fault?.cause;
  // Different data comes first, because any other repair would spread one of the versions.
  if (general === causes.OTHER_CLUSTER || general === causes.DIVERGED) return ofCluster(facts);
  const scaled = faultOfCheck(facts.ofWorkload ?? [], causes.SCALED_DOWN);
  if (scaled !== null && (cluster.fault !== null || first !== undefined))
    return { diagnosis: toDiagnosis(scaled, []), next: [...(scaled.command ? [scaled.command] : []), recover] };
  const ofNodes = findLostNodes(facts, all);
  if (ofNodes !== null) return ofNodes;
  const ofSituation = findDispute(facts) ?? findLostMajority(facts, all);
  if (ofSituation !== null) return { diagnosis: ofSituation, next: [withReplacements(recover, all)] };
  if (first === undefined) return findUnready(facts) ?? ofCluster(facts);
  if (general === causes.MAJORITY_LOST && all.every(mayBePeerFault) && hostFindings.length < countVoters(facts))
    return ofCluster(facts);
  return ofServers(first, all, facts);
}

/** Names the servers that have the most urgent fault, and mentions the faults of the others. */
function ofServers(first: ServerFault, all: readonly ServerFault[], facts: DiagnosisFacts): Verdict {
  const { hostFindings } = facts;
  // The servers that call one with a wrong certificate log that too.
  const own = all.filter(
    (each) => mayBePeerFault(first) || !isAboutTls(first.cause) || !mayBePeerFault(each) || !isAboutTls(each.cause),
  );
  const same = own.filter(({ cause }) => cause === first.cause);
  const others = own.filter((each) => !same.includes(each));
  const working = hostFindings.filter((findings) => !all.some((each) => each.findings === findings));
  const evidence = [
    ...same.flatMap(evidenceOf),
    ...same.flatMap(({ findings }) => describeUnshared(findings)),
    ...same.filter(({ findings }) => findings.hasRemedy === true).map((each) => `${hostOf(each)}: ${REMEDY_APPLIED}`),
    ...working.flatMap(({ host, checks }) =>
      checks.some(({ cause }) => cause === first.cause) ? `${host} has the same fault, but still works` : [],
    ),
    ...others.map(describeOther),
    ...(isFirstStart(facts, first) ? [NO_DATA] : []),
    ...(first.cause === causes.WRONG_VERSION ? describeVersions(facts.list) : []),
  ];
  const repair = same.every((each) => each.repair === first.repair)
    ? first.repair
    : same.map((each) => `On ${hostOf(each)}: ${each.repair ?? each.cause.repair}`).join('. ');
  const summary = same.every((each) => each.summary === first.summary) ? first.summary : undefined;
  const diagnosis = toDiagnosis({ ...first, summary, evidence, repair }, same.map(hostOf));
  const isUnexplained = same.every((each) => each.isUnexplained === true);
  const ownRepair = first.cause === causes.START_FAILED ? diagnosis.repair : repair;
  return {
    diagnosis: isUnexplained
      ? admitUnknown(diagnosis, hostFindings, ownRepair)
      : withPeerLogs(diagnosis, same, hostFindings),
    next: repairs(same, first, facts, all),
  };
}

/** What the leader says about a server that is cut off shows the direction that matters. */
function withPeerLogs(
  diagnosis: Diagnosis,
  faults: readonly ServerFault[],
  hostFindings: readonly HostFindings[],
): Diagnosis {
  const quotes = faults
    .filter(({ cause, findings }) => cause === causes.CUT_OFF && findings.brokenLinks.length > 0)
    .flatMap(({ findings }) => loggedAbout(findings, hostFindings).slice(0, 1))
    .map(({ host, line }) => `${host}: its log says: ${line}`);
  return { ...diagnosis, evidence: [...new Set([...diagnosis.evidence, ...quotes])] };
}

function findDispute({ situation }: DiagnosisFacts): Diagnosis | null {
  if (!situation.isKnown) return null;
  const { dispute, summary } = situation.value;
  const cause = dispute === null ? undefined : CAUSE_OF_DISPUTE[dispute.about];
  return cause === undefined ? null : toDiagnosis({ cause, evidence: [summary] }, [...(dispute?.hosts ?? [])]);
}

/** A majority on nodes that do not report is not known to be lost. */
function findLostNodes({ situation, recover }: DiagnosisFacts, all: readonly ServerFault[]): Verdict | null {
  if (!situation.isKnown || situation.value.dispute?.about !== 'nodes') return null;
  const { dispute, summary, conflict } = situation.value;
  const others = all.filter((each) => !dispute.hosts.includes(hostOf(each)));
  const evidence = [summary, ...others.map(describeOther)];
  // A sealed server may only need its keys to follow a leader on those nodes.
  const unsealing = others.flatMap(({ cause, command }) => (cause === causes.SEALED ? (command ?? []) : []));
  return {
    diagnosis: toDiagnosis({ cause: causes.NODE_LOST, evidence, repair: conflict?.hint }, [...dispute.hosts]),
    next: [...inOneLine(unsealing), recover],
  };
}

function findUnready({ cluster, ofWorkload = [] }: DiagnosisFacts): Verdict | null {
  const fault = cluster.fault === null ? faultOfCheck(ofWorkload, causes.PODS_UNREADY) : null;
  return fault && { diagnosis: toDiagnosis(fault, []), next: [] };
}

/** Names the lost majority if the cluster has to be rebuilt, and no repair of a server could make that needless. */
function findLostMajority(facts: DiagnosisFacts, all: readonly ServerFault[]): Diagnosis | null {
  const { situation, hostFindings } = facts;
  if (!situation.isKnown) return null;
  const { situation: course, dispute, renewsLog, summary, risks, hosts } = situation.value;
  if ((course !== 'recover' && dispute?.about !== 'loss') || renewsLog) return null;
  const lost = all.filter(({ cause }) => LOSSES.includes(cause));
  if (lost.length === hostFindings.length || all.some((each) => urgency(each) === 0)) return null;
  const hasMoved = hosts.some(({ move }) => move !== undefined);
  // The voters that were not named may be stopped or sealed just like these.
  const isPart = hostFindings.length < countVoters(facts) && !all.every(mayBePeerFault);
  const isMisplaced = all.some(({ cause }) => cause === causes.ADDRESS_CHANGED || cause === causes.WRONG_IDENTITY);
  if (lost.length === 0 && (isPart || isMisplaced)) return null;
  if (!hasMoved && isOnlyMember(facts))
    return toDiagnosis(
      { cause: causes.DATA_DAMAGED, evidence: [summary, ...all.flatMap(evidenceOf)] },
      hostFindings.map(({ host }) => host),
    );
  const cause = lost.length === 0 && hasMoved ? causes.ADDRESS_CHANGED : causes.MAJORITY_LOST;
  const evidence = [summary, ...lost.flatMap(evidenceOf), ...risks];
  const unnamed = countVoters(facts) - hostFindings.length;
  const unconfirmed =
    unnamed > 0
      ? [`No host was named for ${counted(unnamed, 'voter')}. With all hosts, doctor shows why they do not vote.`]
      : [];
  return toDiagnosis({ cause, evidence, unconfirmed }, lost.map(hostOf));
}

/** A cluster of one has no majority to lose. If it has to be rebuilt, that is because of its own data. */
function isOnlyMember({ situation, hostFindings }: DiagnosisFacts): boolean {
  if (!situation.isKnown || hostFindings.length !== 1) return false;
  // A conflict counts no voters. The host may also be a learner of another machine.
  const { memberId, confState } = hostFindings[0]?.data ?? {};
  const [voter, ...others] = confState?.voters ?? [];
  if (situation.value.situation === 'recover') return situation.value.voters === 1;
  return voter !== undefined && others.length === 0 && voter === memberId;
}

function describeUnshared({ host, course }: HostFindings): string[] {
  const writes = course?.atRisk?.writes;
  return writes?.isKnown === true ? [`${host}: it holds ${describeWrites(writes.value)} that the others may lack`] : [];
}

/** Lower comes first. `recover run` starts and unseals servers by itself, but cannot remove other obstacles. */
function urgency(fault: ServerFault): number {
  const { cause } = fault;
  if (mayBePeerFault(fault)) return isAboutTls(cause) ? 4 : 2;
  if (cause === causes.SEALED || cause === causes.STOPPED) return 1;
  const hasCommand = cause === causes.POD_UNSCHEDULABLE && fault.command != null;
  return ['restart', 'itself'].includes(returnOf(fault)) || hasCommand ? 0 : 3;
}

/** A running server also logs the faults of the servers and clients that call it. */
function mayBePeerFault({ unconfirmed, isUnexplained, cause, findings }: ServerFault): boolean {
  const isDoubtful = unconfirmed !== undefined || (isUnexplained === true && cause !== causes.SEALED);
  return isDoubtful && findings.server?.isRunning === true;
}

function hostOf({ findings }: ServerFault): string {
  return findings.host;
}

/** The data of a server that is too old has usually come from the others. */
function describeVersions(list: MemberList | null): string[] {
  const versions = new Set(list?.members.flatMap(({ healthy, version }) => (healthy ? (version ?? []) : [])));
  return versions.size === 0 ? [] : [`the members that serve run version ${showList([...versions])}`];
}

function describeOther(fault: ServerFault): string {
  return `${hostOf(fault)} has another fault: ${fault.summary ?? fault.cause.summary}`;
}

function evidenceOf(fault: ServerFault): string[] {
  return fault.evidence.map((line) => `${hostOf(fault)}: ${line}`);
}

/** The hosts that were named may be only a part of the cluster, so its own records count first. */
function countVoters({ list, hostFindings }: DiagnosisFacts): number {
  const recorded = hostFindings.map(({ data }) => data?.confState?.voters.length ?? 0);
  return toleranceOf(list?.members ?? []).voters || Math.max(0, ...recorded) || hostFindings.length;
}

function toDiagnosis(
  { cause, evidence, summary = cause.summary, repair = cause.repair, unconfirmed = [] }: Fault,
  servers: string[],
): Diagnosis {
  return { cause: cause.id, summary, servers, evidence, repair: repair || cause.repair, unconfirmed };
}

function ofCluster(facts: DiagnosisFacts): Verdict {
  const { list, hostFindings, situation, recover } = facts;
  const { fault, next } = facts.cluster;
  if (fault === null) return { diagnosis: null, next };
  const down =
    list?.leader == null ? [] : list.members.filter(({ healthy }) => !healthy).map(({ id }) => nameOf(list, id));
  const isBlind =
    hostFindings.length === 0 && (list?.leader == null || down.length > 0 || fault.isUnexplained === true);
  const blind = isBlind
    ? ['No host was examined. With --host, --container or --statefulset, the disks and logs show the reason.']
    : [];
  const isDiverged = fault.cause === causes.DIVERGED;
  const election = situation.isKnown && situation.value.dispute?.about === 'election' ? [situation.value.summary] : [];
  const evidence = [...fault.evidence, ...election];
  const unconfirmed = [...(fault.unconfirmed ?? []), ...blind];
  const plain = toDiagnosis({ ...fault, evidence, unconfirmed }, isDiverged ? [] : down);
  const ownRepair =
    fault.repair ?? (hostFindings.length < countVoters(facts) || hostFindings.length === 0 ? plain.repair : undefined);
  const diagnosis = fault.isUnexplained === true ? admitUnknown(plain, hostFindings, ownRepair) : plain;
  return { diagnosis, next: isForRecovery(fault, facts) ? [recover] : next };
}

/** Whether `recover run` is the next step for a fault of the whole cluster. It needs hosts. */
function isForRecovery({ cause }: Fault, { list, hostFindings, cluster }: DiagnosisFacts): boolean {
  if (hostFindings.length === 0) return false;
  if (cause.returns === 'recover' || list?.unequalStates !== undefined) return true;
  return cause === causes.DIVERGED && cluster.next.length === 0;
}

/**
 * A restart is a command only after the command that removes the cause. On its own it could do harm: it would carry out a
 * leftover force-new-cluster, and seal a Vault.
 */
function repairs(
  faults: readonly ServerFault[],
  first: ServerFault,
  facts: DiagnosisFacts,
  all: readonly ServerFault[],
): Command[] {
  const { list, hostFindings, recover } = facts;
  const { cause } = first;
  const returns = returnOf(first);
  const { quorum } = toleranceOf(list?.members ?? []);
  const isCounted = ({ member }: HostFindings): boolean => list?.leader != null && member?.healthy === true;
  const healthy = hostFindings.filter((each) => isCounted(each) && findFault(each, list) === null);
  const hasMajorityWithout = healthy.filter(({ member }) => member?.role === 'voter').length >= quorum;
  const commands = inOneLine(
    faults.flatMap(({ command: checked, findings }) => {
      const keepsLeftover = cause !== causes.RECOVERY_LEFTOVER && leftoversOf(findings).length > 0;
      // In a crash loop, the supervisor starts the server as soon as the remedy is applied.
      const mayStart = !keepsLeftover && (!isCounted(findings) || hasMajorityWithout);
      const command = checked ?? (mayStart ? remedyCommand(cause, findings, healthy, quorum) : null);
      if (command === null) return [];
      const restarts = mayStart && returns === 'restart' && findings.server?.isRunning === true;
      return restarts && findings.restart !== null ? [command, findings.restart] : [command];
    }),
  );
  if (isFirstStart(facts, first) || isAwaited(facts, first))
    return [...commands, ...inOneLine(faults.flatMap(plainStart))];
  if (commands.length > 0) return returns === 'itself' ? commands : [...commands, recover];
  // No server has to be started or replaced, so `recover run` has nothing to do.
  return cause === causes.AUDIT_BLOCKED ? [] : [withReplacements(recover, all)];
}

/**
 * Whether a server has failed before any host got data. `recover run` then has nothing to start from. A disk that is
 * not mounted, or a recovery that was left unfinished, may only hide the data.
 */
function isFirstStart({ list, hostFindings }: DiagnosisFacts, fault: ServerFault): boolean {
  const { cause, findings } = fault;
  if (findings.server === null || !failsToStart(findings.server) || cause === causes.NOT_MOUNTED) return false;
  const isNew = (each: HostFindings): boolean => each.isBlank && leftoversOf(each).length === 0;
  return list?.leader == null && ['restart', 'itself'].includes(returnOf(fault)) && hostFindings.every(isNew);
}

/**
 * Whether the only member has lost its majority by adding this server, which has never run. Its start ends the outage,
 * and can lose nothing, because the first member takes part in every majority.
 */
function isAwaited(facts: DiagnosisFacts, { findings: { isBlank, checks } }: ServerFault): boolean {
  const isAdded = isBlank && checks.some((check) => check.isAwaited === true);
  return isAdded && facts.list?.leader == null && countVoters(facts) === 2;
}

/** The start of an awaited voter comes before a recovery. */
function asAwaited(fault: ServerFault, facts: DiagnosisFacts): ServerFault {
  if (!isAwaited(facts, fault)) return fault;
  const evidence = [...fault.evidence, 'it was added as the second voter, so there is no majority until it runs'];
  if (returnOf(fault) === 'restart') return { ...fault, evidence };
  const fix = fault.findings.checks.find((check) => check.isAwaited === true)?.fix;
  const repair = fix === undefined ? 'Start it' : `${fix}, and start it`;
  const cause = fix === undefined ? causes.NEVER_JOINED : causes.WRONG_JOIN_SETTINGS;
  return { findings: fault.findings, cause, evidence, repair, returns: 'restart' };
}

/** A supervisor that keeps trying, as Kubernetes does, needs no command. */
function plainStart({ findings: { server, start, restart } }: ServerFault): Command[] {
  const command = server?.isRunning === true ? null : (start ?? restart);
  return command === null ? [] : [command];
}

/** The run deals with every host, and would fail on the start of any that cannot use its data. */
function withReplacements(recover: DiagnosisFacts['recover'], all: readonly ServerFault[]): Command {
  const spare = all.filter((each) => returnOf(each) === 'replace' && !mayBePeerFault(each) && isSpare(each.findings));
  return spare.length === 0 ? recover : withFlags(recover, { replace: spare.map(hostOf).join(',') });
}

/** Whether a server that cannot use its data needs `--replace`, because `recover run` sees no fault and would start it. */
function isSpare({ course }: HostFindings): boolean {
  return course?.relation === 'member' && course.action !== 'rejoin';
}

function inOneLine(commands: readonly Command[]): Command[] {
  return commands.length === 0 ? [] : [{ line: commands.map(formatCommand).join(' && ') }];
}
