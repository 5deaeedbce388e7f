// A majority that gives no answer may be switched off, or may serve its clients behind a broken network. Only a person
// can find out which.
import { RefusedError } from '../../errors.ts';
import { showList } from '../../model/measure-words.ts';
import { quorumOf } from '../../model/raft.ts';
import type { OldVoter } from '../../model/run-report.ts';
import { hostOf } from '../../system/route.ts';
import type { Decision } from './decision.ts';
import type { Deliberation } from './deliberation.ts';

/** The run is right once the operator has attested that these machines are off or fenced, and stay so. */
export class SilentMajorityError extends RefusedError {
  constructor(
    readonly machines: readonly string[],
    reason: string,
    hint: string,
  ) {
    super('nodes-unreachable', reason, hint);
  }
}

const machinesOf = ({ addresses }: OldVoter): string[] =>
  [...new Set(addresses.map(hostOf))].filter((host) => host !== '');

/** An operator can look a machine up by its name or its address, and not by an id that its server has drawn. */
export function labelOf(voter: OldVoter): string {
  const isDrawn = /^[\da-f-]{12,}$/.test(voter.id);
  return voter.name ?? (isDrawn ? machinesOf(voter)[0] : undefined) ?? voter.id;
}

export function showOldVoter(voter: OldVoter): string {
  const [label, machines] = [labelOf(voter), machinesOf(voter)];
  return machines.length === 0 || machines.includes(label) ? label : `${label} (${machines.join(', ')})`;
}

/** An orchestrator knows more about its pods, and `guardRebuild` judges those. */
export function refuseSilentMajority(notes: Deliberation, decision: Decision): RefusedError | null {
  const { workload, flags } = notes.facts;
  if (decision.source === null || decision.renewsLog || workload !== undefined) return null;
  if (flags.isCutOff === true || notes.isOverridden('nodes-unreachable')) return null;
  const silent = listSilent(notes, decision);
  if (silent === null) return null;
  const machines = showList(silent.machines);
  const [are, they] = silent.machines.length === 1 ? ['is', 'it'] : ['are', 'they'];
  const others = notes.facts.missing.map(({ host }) => host).filter((host) => !machines.includes(host));
  const unnamed = others.length === 0 ? '' : `. There is no answer from ${showList(others, 'or')}`;
  const share = silent.voters === 1 ? 'the only old voter' : `a majority of the ${silent.voters} old voters`;
  const heard = notes.heardVoters.length === 0 ? '' : `. A server still answers for ${showList(notes.heardVoters)}`;
  return new SilentMajorityError(
    silent.machines,
    `${machines} ${are} ${share}, and may still serve behind a broken network${unnamed}${heard}`,
    `A second cluster would split the writes of the clients. Check at your provider, hypervisor or power supply that ${they} ${are} ` +
      'off or fenced, and will stay so until the data is set aside. Then attest that: add --override nodes-unreachable',
  );
}

function listSilent(notes: Deliberation, { oldVoters, ranked, situation }: Decision) {
  const { run, hosts, missing, areContained } = notes.facts;
  const lost = (oldVoters?.voters ?? []).map(showOldVoter);
  if (ranked === null && run.rebuild !== null) {
    // The rebuild was accepted with the voters that were missing then. Those that it has stopped may boot again.
    const voters = oldVoters?.formerCount ?? run.rebuild.former.ids.length;
    const machines = [...lost, ...(run.lostSince ?? [])];
    return lost.length < quorumOf(voters) && machines.length >= quorumOf(voters) ? { machines, voters } : null;
  }
  // The cluster may have moved to these hosts since its backup.
  const named = hosts.length + missing.length;
  const ofNamed =
    situation === 'restore' && missing.length >= quorumOf(named)
      ? { machines: missing.map(({ host }) => host), voters: named }
      : null;
  if (oldVoters === null) return ofNamed;
  const voters = oldVoters.formerCount;
  // A container gets a new address when it is made anew, and its platform has removed the one that it replaces.
  // Where no address tells otherwise, each host stands for one of the old voters.
  const isUnplaced = run.rebuild === null && oldVoters.voters.every(({ addresses }) => addresses.length === 0);
  const isByNumber = areContained === true || isUnplaced;
  const count = isByNumber ? Math.min(lost.length, voters - hosts.length) : lost.length;
  return count >= quorumOf(voters) && notes.heardVoters.length < quorumOf(voters)
    ? { machines: lost, voters }
    : ofNamed;
}
