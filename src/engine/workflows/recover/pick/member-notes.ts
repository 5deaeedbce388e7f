import { type Finding, finding } from '../../../model/finding.ts';
import type { PairComparison } from './divergence.ts';
import { isStateUnread } from './present-quorum.ts';
import type { Survey } from './survey.ts';

/** What an operator should know of the disks of one cluster besides their ranks. */
export function describeMembers(
  kin: readonly Survey[],
  running: readonly string[],
  pairs: readonly PairComparison[],
  findings: Finding[],
): void {
  const note = (...said: Parameters<typeof finding>): void => void findings.push(finding(...said));
  const labels = new Set(kin.map((survey) => survey.member.label));
  for (const member of running.filter((label) => labels.has(label)))
    note('member-running', 'warn', `${member} is running: the answer is preliminary`, {
      member,
      fix: 'Stop it and ask again',
    });
  for (const { a, b, reordered } of pairs) {
    if (reordered.length === 0 || !labels.has(a) || !labels.has(b)) continue;
    const at = reordered.map((configuration) => configuration.index).join(', ');
    const message = `${a} and ${b} list the same servers in another order in the configuration at ${at}`;
    note('configuration-order', 'info', `${message}: harmless, each server wrote its own`);
  }
  const byId = new Map<string, string[]>();
  for (const { member } of kin)
    if (member.serverId !== null) byId.set(member.serverId, [...(byId.get(member.serverId) ?? []), member.label]);
  for (const [id, labels] of byId) {
    if (labels.length < 2) continue;
    const message = `${labels.join(' and ')} are both disks of member ${id}`;
    const fix = 'Leave the older copy out';
    note('duplicate-member', 'warn', `${message}: one is an old copy, so none of them counts for the proof`, { fix });
  }
  for (const { member } of kin.filter(isStateUnread)) {
    const message = `only the log of ${member.label} was read, not its state: damage there does not show`;
    const fix = 'Name its data directory instead of the evidence, or collect the evidence again';
    note('state-not-read', 'warn', message, { member: member.label, fix });
  }
  for (const { member, evidence } of kin) {
    const { currentTerm } = evidence.report.hardState;
    if (currentTerm <= member.last.term) continue;
    const message =
      `${member.label} has seen term ${currentTerm}, its last entry is of term ${member.last.term}: ` +
      'it campaigned or heard of a later leader; this never ranks';
    note('later-term-seen', 'info', message, { member: member.label });
  }
}
