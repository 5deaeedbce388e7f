// Each check sees only a part of the cluster. This module keeps them from contradicting the diagnosis, which sees all.
import {
  AUDIT_BLOCKED,
  CUT_OFF,
  MEMBER_REMOVED,
  NEVER_JOINED,
  OTHER_CLUSTER,
  OTHER_HISTORY,
} from '../../../model/causes.ts';
import { type Command, formatCommand } from '../../../model/command.ts';
import { type DoctorCheck, warning, wrong } from '../../../model/doctor-check.ts';
import type { Cause, Diagnosis } from '../../../model/troubles.ts';
import { quorumOf } from '../../../model/raft.ts';
import { IF_LOST, RECOVER_ON_HOSTS } from '../cluster/outage.ts';
import { failsToStart } from '../host/server-checks.ts';
import type { HostFindings } from './facts.ts';

export interface Diagnosed {
  readonly diagnosis: Diagnosis | null;
  readonly hostFindings: readonly (HostFindings & { readonly cause: Cause | undefined })[];
  readonly hasLeader: boolean;
  /** The number of voters in the data of the hosts, if the servers gave no member list. */
  readonly recordedVoters?: number;
  /** Whether a server of this product becomes a member merely by starting. */
  readonly joinsByItself: boolean;
  /** Whether the leader keeps the member list in step with the servers that run, and so adds a removed one again. */
  readonly learnsNewAddresses: boolean;
  /** The preview of `recover run` on all hosts of the cluster. */
  readonly recover: Command;
}

const FOLLOW = 'Follow the diagnosis';
/** These checks of the cluster notice that a server is missing, and can only guess why. */
const SYMPTOMS = ['margin', 'endpoints', 'term', 'pods', 'services'];
/** These checks of a host also fail when the cluster has dropped a running server because of another fault. */
const SYMPTOMS_ON_HOST = ['serving', 'identity'];
/** These checks of a host take the members in its own data for the right ones. */
const TRUSTING_OWN_DATA = ['initial-cluster', 'membership', 'identity'];
/** The command ends its sentence, and may have got the operator's credentials or profile already. */
const RECOVER_WITH_FLAGS = new RegExp(`${RECOVER_ON_HOSTS}(?: -.+?(?=\\. |$))?`, 'gm');
const SPLITS = [OTHER_CLUSTER.id, OTHER_HISTORY.id];

export function reconcileClusterChecks(checks: readonly DoctorCheck[], found: Diagnosed): readonly DoctorCheck[] {
  if (found.hostFindings.length === 0) return checks;
  const corrections = [...correctMembers(found), ...correctLinks(found)];
  const corrected = checks.map((check) => {
    if (check.name === 'majority') return correctMajority(check, found);
    if (check.ok === true) return corrections.find(({ name }) => name === check.name) ?? check;
    // Its own advice is to examine the hosts, which has been done.
    return check.name === 'members' && check.fix !== undefined ? { ...check, fix: FOLLOW } : check;
  });
  return reviseAdvice(corrected, faultyServers(found).length > 0 ? SYMPTOMS : [], found);
}

export function reconcileHostChecks(host: string, checks: readonly DoctorCheck[], found: Diagnosed): DoctorCheck[] {
  const isDropped = faultyServers(found).some(
    (each) => each.host === host && each.server?.isRunning === true && each.member === undefined,
  );
  // A cause from the log is preferred to a failed check only if it explains that check.
  const isFromLog = found.diagnosis?.servers.includes(host) === true && found.diagnosis.unconfirmed.length > 0;
  const isExplained = isDropped && found.hasLeader && isFromLog;
  // Nothing is logged when an audit device works again, but a server that has listed the members has audited that.
  const isAuditing = found.hasLeader && found.diagnosis?.cause !== AUDIT_BLOCKED.id;
  const present = checks.filter(({ cause }) => cause !== AUDIT_BLOCKED || !isAuditing);
  const isSplit = SPLITS.includes(found.diagnosis?.cause ?? '');
  return reviseAdvice(isSplit ? present.map(untilMerged) : present, isExplained ? SYMPTOMS_ON_HOST : [], found);
}

/** Until one side of a split has been chosen, advice that fits a server to its own data may keep the split. */
function untilMerged(check: DoctorCheck): DoctorCheck {
  if (check.fix === undefined || !TRUSTING_OWN_DATA.includes(check.name)) return check;
  const { fixCommand: _command, ...rest } = check;
  return { ...rest, fix: `${FOLLOW}, which may replace this data, and then run doctor again` };
}

/** A removed member may have been retired on purpose, unless it runs and should therefore have joined again. */
function faultyServers({ diagnosis, hostFindings, learnsNewAddresses }: Diagnosed): Diagnosed['hostFindings'] {
  if (diagnosis === null || diagnosis.servers.length === 0) return [];
  return hostFindings.filter(({ cause, server }) =>
    cause === MEMBER_REMOVED ? learnsNewAddresses && server?.isRunning === true : cause !== undefined,
  );
}

function reviseAdvice(checks: readonly DoctorCheck[], explained: readonly string[], found: Diagnosed): DoctorCheck[] {
  return checks.map((check) => {
    if (check.fix === undefined || check.fixCommand !== undefined) return check;
    const completed = check.fix.replaceAll(RECOVER_WITH_FLAGS, () => formatCommand(found.recover));
    return {
      ...check,
      fix: explained.includes(check.name) ? `${FOLLOW} first. If this remains: ${completed}` : completed,
    };
  });
}

/**
 * The member list hides a server that receives entries but fails requests, and one that autopilot has dropped. A spare
 * host, or a stopped server that may have been retired, does not make the cluster unhealthy.
 */
function correctMembers(found: Diagnosed): DoctorCheck[] {
  return faultyServers(found).flatMap(({ host, server, isBlank, cause, member, failsRequests }) => {
    const isSpare = isBlank && (cause === NEVER_JOINED || server?.isRunning !== true);
    if (cause === OTHER_HISTORY) return wrong('members', `the data on ${host} has another history`, FOLLOW);
    if (!found.hasLeader || server === null || isSpare) return [];
    if (cause === CUT_OFF && member?.healthy === true && failsRequests !== true)
      return wrong('members', `${host} is healthy for now, but the others cannot reach one of its peer ports`, FOLLOW);
    if (found.joinsByItself && failsToStart(server))
      return wrong('members', `the server on ${host} fails to start`, FOLLOW);
    return server.isRunning ? wrong('members', `${host} is running, but does not serve this cluster`, FOLLOW) : [];
  });
}

/** Some products list their voters only through a leader, so the check could count only the servers that were named. */
function correctMajority(check: DoctorCheck, { hostFindings, recordedVoters = 0 }: Diagnosed): DoctorCheck {
  const unnamed = recordedVoters - hostFindings.length;
  if (unnamed <= 0) return check;
  const running = hostFindings.filter(
    ({ server }) => server?.state?.state === 'no-leader' && !server.state.isMute,
  ).length;
  const quorum = quorumOf(recordedVoters);
  const detail = `${running} of the ${recordedVoters} voters in the data can vote here, and a leader needs ${quorum}; ${unnamed} ${unnamed === 1 ? 'was' : 'were'} not named`;
  const fix = `Name all hosts, and bring back the members that are down. ${IF_LOST}`;
  return (running + unnamed < quorum ? wrong : warning)(check.name, detail, fix);
}

/** A server goes on reporting a connection for some time after a firewall has begun to drop its packets. */
function correctLinks({ hostFindings, hasLeader }: Diagnosed): DoctorCheck[] {
  const [first] = hostFindings.flatMap(({ brokenLinks }) => brokenLinks);
  return first === undefined ? [] : [(hasLeader ? warning : wrong)('links', first, CUT_OFF.repair)];
}
