// What the other servers, and above all the leader, have logged about one server.
import { CUT_OFF, SNAPSHOT_LOOP } from '../../../model/causes.ts';
import { CANNOT_CATCH_UP, NAME_UNRESOLVED } from '../../../model/log-causes.ts';
import type { Cause } from '../../../model/troubles.ts';
import { addressOf } from '../../../system/route.ts';
import type { ExplainedSighting } from '../log/readings.ts';
import { isAboutTls, REPEATS } from '../log/scan.ts';
import { type Fault, faultFromLog, type HostFindings } from './facts.ts';

/** No connection that is tried shows these. */
const REASONS: readonly Cause[] = [NAME_UNRESOLVED, CANNOT_CATCH_UP];

export interface PeerSighting extends ExplainedSighting {
  /** The host whose log has it. */
  readonly host: string;
}

/** The open conditions in the logs of the others that name this server, with the leader's first. */
export function loggedAbout(findings: HostFindings, all: readonly HostFindings[]): PeerSighting[] {
  const { member, id, peerAddress } = findings;
  const addresses = [member?.addresses ?? [], peerAddress ?? []].flat().map(addressOf);
  const isMeant = (peer: string): boolean =>
    peer === id || peer === member?.id || addresses.includes(peer.replace(/^\w+:\/\//, ''));
  return leaderFirst(all.filter(({ host }) => host !== findings.host)).flatMap(({ host, server }) =>
    (server?.lastRun?.sightings ?? []).flatMap((each) =>
      each.peer !== null && isMeant(each.peer) ? { ...each, host } : [],
    ),
  );
}

export function leaderFirst(hostFindings: readonly HostFindings[]): HostFindings[] {
  const leads = ({ member, server }: HostFindings): number =>
    Number(member?.isLeader === true || server?.state?.isLeader === true);
  return hostFindings.toSorted((a, b) => leads(b) - leads(a));
}

/** A connection that was tried counts for more than a log, which goes on showing a time-out after it has ended. */
export function findInPeerLogs(findings: HostFindings, all: readonly HostFindings[]): Fault | null {
  const hasAnswered = ['serving', 'no-leader', 'sealed', 'empty'].includes(findings.server?.state?.state ?? '');
  const explains = (cause: Cause): boolean =>
    cause === CUT_OFF ? findings.linksTried !== 'all' : isAboutTls(cause) || REASONS.includes(cause);
  const seen = loggedAbout(findings, all).find(({ count, usualCause }) => count >= REPEATS && explains(usualCause));
  if (!hasAnswered || findings.server?.state?.isMute === true) return null;
  if (seen === undefined) return findLoopInLeaderLog(findings, all);
  return faultFromLog(seen, [`the log of ${seen.host} says about it: ${seen.line}`]);
}

/** The errors of a follower's clients may crowd its installs out of its log. The leader does not name the follower. */
function findLoopInLeaderLog({ member }: HostFindings, all: readonly HostFindings[]): Fault | null {
  const leader = all.find((each) => each.member?.isLeader === true);
  const seen = leader?.server?.lastRun?.sightings.find(({ usualCause }) => usualCause === SNAPSHOT_LOOP);
  if (seen === undefined || (member?.lag ?? 0) === 0) return null;
  const said = `the log of ${leader?.host} says, ${seen.count} times: ${seen.line}`;
  return faultFromLog(seen, [`it is ${member?.lag} entries behind`, said]);
}
