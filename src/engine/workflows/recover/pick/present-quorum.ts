import { quorumOf } from '../../../raft/core/types.ts';
import type { NothingToRecover } from '../../../model/pick-report.ts';
import { showList } from '../../../model/measure-words.ts';
import { nameOf } from '../../../model/member-report.ts';
import { isRunning, labels, type Survey } from './survey.ts';
import { storeNamed } from '../../../products/index.ts';

/** Whether a member that is started as it is would keep everything that it held, and agree with the others. */
export function isWhole({ member, assessment, evidence, isApart }: Survey): boolean {
  return (
    assessment.isWhole &&
    evidence.report.serverStarts !== false &&
    // An unfinished last record was never acknowledged, and the server truncates it when it starts.
    (member.standing === 'intact' || member.standing === 'torn') &&
    member.barred === null &&
    isApart !== true &&
    evidence.report.running === null
  );
}

/**
 * Checks whether a majority of the voters in the source's current configuration is running or can be started as it is.
 * The cluster then continues by itself, and nothing has to be recovered.
 */
export function presentQuorum(inCluster: readonly Survey[], source: Survey): NothingToRecover | null {
  const { confState } = source.evidence.report;
  const voters = confState?.voters ?? [];
  if (voters.length === 0) return null;
  const isVoter = ({ member }: Survey): boolean => member.serverId !== null && voters.includes(member.serverId);
  // Of two copies of one server, one is old, and it is unknown which would be started.
  const isSingle = ({ member }: Survey): boolean =>
    inCluster.filter((other) => other.member.serverId === member.serverId).length === 1;
  const found = inCluster.filter((survey) => isVoter(survey) && isSingle(survey));
  const start = found.filter(isWhole);
  const running = found.filter(isRunning);
  if (start.length + running.length < quorumOf(voters.length)) return null;
  const present = new Set([...start, ...running].map(({ member }) => member.serverId));
  const parts = {
    start: labels(start).sort(),
    running: labels(running).sort(),
    replace: voters.filter((id) => !present.has(id)).map((id) => nameOf(id, confState?.members)),
  };
  const unread = labels(start.filter(isStateUnread)).sort();
  const doubt = unread.length === 0 ? '' : `. Only the log of ${showList(unread)} was read, not the state`;
  const protocol = start.some(usesProtocol2)
    ? '. The data was written with raft protocol 2: set raft_protocol = 2. With the default of 3, the cluster cannot keep a leader'
    : '';
  return { ...parts, statement: `${describeQuorum(parts, voters.length)}${doubt}${protocol}` };
}

/** With raft protocol 2, whether a Consul or Nomad server finds itself in its configuration depends on a setting. */
function usesProtocol2({ evidence: { report, findings } }: Survey): boolean {
  return report.serverStarts === null && findings.some(({ rule }) => rule === 'ids-are-addresses');
}

/** Whether the evidence was collected without reading the state, so that damage present would not show. */
export function isStateUnread({ evidence }: Survey): boolean {
  const { report } = evidence;
  return (
    storeNamed(report.store).traits.isStateUnread(report) &&
    report.health !== 'damaged' &&
    report.health !== 'unreadable'
  );
}

function describeQuorum({ start, running }: Omit<NothingToRecover, 'statement'>, voters: number): string {
  if (voters === 1)
    return running.length > 0
      ? `${running[0]} is the only voter, and it is running`
      : `${start[0]} is the only voter, and it is intact: start it as it is`;
  const majority = `a majority of the ${voters} voters`;
  if (running.length === 0) return `${showList(start)} are intact, ${majority}: start them as they are`;
  if (start.length === 0) return `${showList(running)} are running, ${majority}`;
  const are = running.length === 1 ? 'is' : 'are';
  return (
    `${showList(running)} ${are} running. Start ${showList(start)} as ` +
    `${start.length === 1 ? 'it is' : 'they are'}: together they are ${majority}`
  );
}
