import { quorumOf } from '../../../raft/core/types.ts';
import { comparisonRules } from '../../../model/comparison-rules.ts';
import type { NothingToRecover } from '../../../model/pick-report.ts';
import type { Survey } from './survey.ts';

/** Started as it is, it goes on with all that it held, and agrees with the others. */
export function isWhole({ member, assessment, evidence, isApart }: Survey): boolean {
  return (
    assessment.isWhole &&
    evidence.report.serverStarts !== false &&
    // An unfinished last record was never acknowledged: the server cuts it off when it starts.
    (member.standing === 'intact' || member.standing === 'torn') &&
    member.barred === null &&
    isApart !== true &&
    evidence.report.running === null
  );
}

/**
 * A majority of voters whose servers come up on their own files: the cluster goes on by itself, and nothing has to be
 * recovered.
 * @param voters Ids of the configuration in force.
 */
export function presentQuorum(
  kin: readonly Survey[],
  voters: readonly { id: string; name: string }[],
): NothingToRecover | null {
  if (voters.length === 0) return null;
  const isVoter = ({ member }: Survey): boolean => voters.some((voter) => voter.id === member.serverId);
  // Two disks of one server: one is an old copy, and it is unknown which would be started.
  const isSingle = ({ member }: Survey): boolean =>
    kin.filter((other) => other.member.serverId === member.serverId).length === 1;
  const found = kin.filter((survey) => isVoter(survey) && isSingle(survey));
  const start = found.filter(isWhole);
  const running = found.filter(({ evidence }) => evidence.report.running !== null);
  if (start.length + running.length < quorumOf(voters.length)) return null;
  const there = new Set([...start, ...running].map(({ member }) => member.serverId));
  const parts = {
    start: labelsOf(start),
    running: labelsOf(running),
    replace: voters.filter((voter) => !there.has(voter.id)).map((voter) => voter.name),
  };
  const unread = labelsOf(start.filter(isStateUnread));
  const doubt = unread.length === 0 ? '' : `. Of ${listOf(unread)} only the log was read, not the state`;
  const protocol = start.some(isOfProtocol2)
    ? '. The data was written with raft protocol 2: set raft_protocol = 2. With 3, the default, no leader lasts'
    : '';
  return { ...parts, statement: `${statementOf(parts, voters.length)}${doubt}${protocol}` };
}

/** Consul and Nomad: whether such a server finds itself in its configuration is up to a setting, not to the data. */
function isOfProtocol2({ evidence: { report, findings } }: Survey): boolean {
  return report.serverStarts === null && findings.some(({ rule }) => rule === 'ids-are-addresses');
}

/** Evidence may have been collected without it: then damage in the state would not show. */
export function isStateUnread({ evidence }: Survey): boolean {
  const { report } = evidence;
  return comparisonRules(report).isStateUnread(report) && report.health !== 'damaged' && report.health !== 'unreadable';
}

function labelsOf(surveys: readonly Survey[]): string[] {
  return surveys.map(({ member }) => member.label).sort();
}

function statementOf({ start, running }: Omit<NothingToRecover, 'statement'>, voters: number): string {
  if (voters === 1)
    return running.length > 0
      ? `${running[0]} is the only voter, and it is running`
      : `${start[0]} is the only voter, and whole: start it as it is`;
  const majority = `a majority of the ${voters} voters`;
  if (running.length === 0) return `${listOf(start)} are whole, ${majority}: start them as they are`;
  if (start.length === 0) return `${listOf(running)} are running, ${majority}`;
  const are = running.length === 1 ? 'is' : 'are';
  return (
    `${listOf(running)} ${are} running. Start ${listOf(start)} as ` +
    `${start.length === 1 ? 'it is' : 'they are'}: together they are ${majority}`
  );
}

/** `n1`, `n1 and n2`, `n1, n2 and n3`. */
export function listOf(labels: readonly string[]): string {
  return labels.length < 2 ? labels.join('') : `${labels.slice(0, -1).join(', ')} and ${labels.at(-1)}`;
}
