import { type MemberList, nameOf, toleranceOf } from '../../../live/member-list.ts';
import * as causes from '../../../model/causes.ts';
import { type Command, formatCommand, type ToolCommand, withFlags } from '../../../model/command.ts';
import { counted } from '../../../model/measure-words.ts';
import type { Cause, Diagnosis } from '../../../model/troubles.ts';
import { quorumOf } from '../../../raft/core/types.ts';
import type { Fault, Patient } from './facts.ts';
import { remedyCommand } from './remedy.ts';
import { findFault, leftoversOf } from './server-fault.ts';
import { isAboutTls } from '../log/scan.ts';

export interface DiagnosisFacts {
  /** Null if it could not be read. */
  readonly list: MemberList | null;
  /** What the answers of the servers alone show, and the commands for that. */
  readonly cluster: { readonly fault: Fault | null; readonly next: readonly Command[] };
  /** Empty unless hosts were examined. */
  readonly patients: readonly Patient[];
  /** The preview of `recover run` on all hosts of the cluster. */
  readonly recover: ToolCommand<'recover run'>;
}

export interface Verdict {
  readonly diagnosis: Diagnosis | null;
  readonly next: readonly Command[];
}

type Ill = Fault & { readonly patient: Patient };

/** A server with one of these cannot simply be started to vote again. */
const LOSSES: readonly Cause[] = [causes.DATA_LOST, causes.NEVER_JOINED, causes.DATA_DAMAGED, causes.HOST_UNREACHABLE];

const REMEDY_APPLIED =
  'the usual repair has been made. If the server has been started since, something else has the same effect';

/**
 * Chooses the one fault to repair first. Whatever brings a server back on its own data comes before a recovery, which
 * may lose writes. The result depends only on the facts.
 */
export function diagnose(facts: DiagnosisFacts): Verdict {
  const { list, cluster, patients, recover } = facts;
  const all = patients
    .flatMap((patient): Ill[] => {
      const fault = findFault(patient, list, patients);
      return fault === null ? [] : [{ ...fault, patient }];
    })
    .sort((a, b) => urgency(a) - urgency(b));
  const [first] = all;
  const general = cluster.fault?.cause;
  if (first === undefined || general === causes.OTHER_CLUSTER) return ofCluster(facts);
  if (general === causes.MAJORITY_LOST && all.every(isHearsay) && patients.length < countVoters(facts))
    return ofCluster(facts);

  const voters = countVoters(facts);
  const lost = all.filter(({ cause }) => LOSSES.includes(cause));
  const hasLeader =
    list === null ? patients.some(({ server }) => server?.state?.state === 'serving') : list.leader !== null;
  // An empty host may be a spare one, so the voters that still have their data limit the count.
  const survivors = patients.filter((patient) => !lost.some((each) => each.patient === patient));
  const lostVoters = Math.min(lost.length, voters - countHeldVotes(survivors));
  const isMajorityLost = !hasLeader && survivors.length > 0 && voters - lostVoters < quorumOf(voters);
  if (isMajorityLost && urgency(first) > 0) {
    const count = `${lostVoters} of ${counted(voters, 'voter')} cannot vote, and a leader needs ${quorumOf(voters)}`;
    const fault = { cause: causes.MAJORITY_LOST, evidence: [count, ...lost.flatMap(evidenceOf)] };
    return { diagnosis: toDiagnosis(fault, lost.map(hostOf)), next: [recover] };
  }
  // The servers that call one with a wrong certificate log that too.
  const own = all.filter(
    (each) => isHearsay(first) || !isAboutTls(first.cause) || !isHearsay(each) || !isAboutTls(each.cause),
  );
  const same = own.filter(({ cause }) => cause === first.cause);
  const others = own.filter((each) => !same.includes(each));
  const working = patients.filter((patient) => !all.some((each) => each.patient === patient));
  const evidence = [
    ...same.flatMap(evidenceOf),
    ...same.filter(({ patient }) => patient.hasRemedy === true).map((each) => `${hostOf(each)}: ${REMEDY_APPLIED}`),
    ...working.flatMap(({ host, checks }) =>
      checks.some(({ cause }) => cause === first.cause) ? `${host} has the same fault, but still works` : [],
    ),
    ...others.map((each) => `${hostOf(each)} has another fault: ${each.cause.summary}`),
  ];
  const repair = same.every((each) => each.repair === first.repair)
    ? first.repair
    : same.map((each) => `On ${hostOf(each)}: ${each.repair ?? each.cause.repair}`).join('. ');
  return {
    diagnosis: toDiagnosis({ ...first, evidence, repair }, same.map(hostOf)),
    next: repairs(same, first.cause, facts),
  };
}

/** Lower comes first. `recover run` starts and unseals servers by itself, but cannot remove other obstacles. */
function urgency(ill: Ill): number {
  const { cause } = ill;
  if (isHearsay(ill)) return isAboutTls(cause) ? 4 : 2;
  if (cause === causes.SEALED || cause === causes.STOPPED) return 1;
  return cause.returns === 'restart' || cause.returns === 'itself' ? 0 : 3;
}

/** A running server also logs the faults of the servers and clients that call it. */
function isHearsay({ unconfirmed, patient }: Ill): boolean {
  return unconfirmed !== undefined && patient.server?.isRunning === true;
}

/** A retired server still lists itself as a voter, so the newest data decides. */
function countHeldVotes(patients: readonly Patient[]): number {
  const [newest] = patients.flatMap(({ data }) => data ?? []).sort((a, b) => b.commitFloor - a.commitFloor);
  return (newest?.confState?.voters ?? []).filter((voter) => patients.some(({ id }) => id === voter)).length;
}

function hostOf({ patient }: Ill): string {
  return patient.host;
}

function evidenceOf(ill: Ill): string[] {
  return ill.evidence.map((line) => `${hostOf(ill)}: ${line}`);
}

/** The hosts that were named may be only a part of the cluster, so its own records count first. */
function countVoters({ list, patients }: DiagnosisFacts): number {
  const recorded = patients.map(({ data }) => data?.confState?.voters.length ?? 0);
  return toleranceOf(list?.members ?? []).voters || Math.max(0, ...recorded) || patients.length;
}

function toDiagnosis(
  { cause, evidence, repair = cause.repair, unconfirmed = [] }: Fault,
  servers: string[],
): Diagnosis {
  return { cause: cause.id, summary: cause.summary, servers, evidence, repair: repair || cause.repair, unconfirmed };
}

function ofCluster({ list, cluster: { fault, next }, patients, recover }: DiagnosisFacts): Verdict {
  if (fault === null) return { diagnosis: null, next };
  const down =
    list?.leader == null ? [] : list.members.filter(({ healthy }) => !healthy).map(({ id }) => nameOf(list, id));
  const isBlind = patients.length === 0 && (list?.leader == null || down.length > 0);
  const blind = isBlind
    ? ['No host was examined. With --host or --statefulset, the disks and logs show the reason.']
    : [];
  const diagnosis = toDiagnosis({ ...fault, unconfirmed: [...(fault.unconfirmed ?? []), ...blind] }, down);
  const isForRecovery = patients.length > 0 && fault.cause.returns === 'recover';
  return { diagnosis, next: isForRecovery ? [recover] : next };
}

/**
 * A restart is a command only after the command that removes the cause. On its own it could do harm: it would carry out a
 * leftover force-new-cluster, and seal a Vault.
 */
function repairs(ill: readonly Ill[], cause: Cause, { list, patients, recover }: DiagnosisFacts): Command[] {
  const { returns } = cause;
  const { quorum } = toleranceOf(list?.members ?? []);
  const isCounted = ({ member }: Patient): boolean => list?.leader != null && member?.healthy === true;
  const healthy = patients.filter((each) => isCounted(each) && findFault(each, list) === null);
  const hasMajorityWithout = healthy.filter(({ member }) => member?.role === 'voter').length >= quorum;
  const commands = inOneLine(
    ill.flatMap(({ command: checked, patient }) => {
      const keepsLeftover = cause !== causes.RECOVERY_LEFTOVER && leftoversOf(patient).length > 0;
      // In a crash loop, the supervisor starts the server as soon as the remedy is applied.
      const mayStart = !keepsLeftover && (!isCounted(patient) || hasMajorityWithout);
      const command = checked ?? (mayStart ? remedyCommand(cause, patient, healthy, quorum) : null);
      if (command === null) return [];
      const restarts = mayStart && returns === 'restart' && patient.server?.isRunning === true;
      return restarts && patient.restart !== null ? [command, patient.restart] : [command];
    }),
  );
  if (commands.length > 0) return returns === 'itself' ? commands : [...commands, recover];
  const spare = ill.filter((each) => returns === 'replace' && !isHearsay(each) && isSpare(each.patient, list));
  const replaced = spare.map(hostOf);
  return [replaced.length === 0 ? recover : withFlags(recover, { replace: replaced.join(',') })];
}

/**
 * Whether a server that cannot use its data needs `--replace`, and may get it. That flag skips the comparison with the
 * cluster, so the data must be of that cluster, and hold no committed entry that the cluster lacks.
 */
function isSpare({ data, isBlank, checks }: Patient, list: MemberList | null): boolean {
  if (list?.leader == null || data === null || isBlank) return false;
  // `recover run` finds this by itself.
  if (checks.some(({ name, ok }) => name === 'data' && ok === false)) return false;
  return data.commitFloor <= list.commitIndex && data.confState?.voters.includes(list.leader) === true;
}

function inOneLine(commands: readonly Command[]): Command[] {
  return commands.length === 0 ? [] : [{ line: commands.map(formatCommand).join(' && ') }];
}
