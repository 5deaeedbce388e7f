import type { LossReport, NothingToRecover } from '../../../model/pick-report.ts';
import { idChoices, type MemberReport, type SnapshotReport, type StoreName } from '../../../model/member-report.ts';
import type { OperatorFacts } from './facts.ts';
import { whichCluster } from './lineage.ts';
import type { PickOutcome } from './pick-outcome.ts';
import { listOf } from './present-quorum.ts';
import type { Survey } from './survey.ts';
import { commandText, helpText, placeholder } from '../../../model/command.ts';

/** What would make the answer better, the most useful first. */
export function adviceFor(
  outcome: Omit<PickOutcome, 'report'>,
  source: Survey | undefined,
  { loss, present }: { loss: LossReport; present: NothingToRecover | null },
  facts: OperatorFacts,
): string[] {
  if (!source) return adviceWithout(outcome);
  if (present !== null) return adviceToStart(present, outcome);
  if (outcome.resort !== null) return waysOut(outcome);
  const advice = isAlarmed(outcome) ? adviceAgainstCorruption(outcome) : adviceAgainstFaults(source);
  const running = outcome.surveys
    .filter(({ evidence }) => evidence.report.running !== null)
    .map((survey) => survey.member.label);
  if (running.length > 0)
    advice.push(
      `Stop ${listOf(running)} and ask again. If the cluster still answers, it needs ` +
        `no recovery: ${commandText('member list', [], { endpoint: placeholder('host:port') })}`,
    );
  const nameless = outcome.surveys
    .filter(({ member }) => member.barred === null && member.serverId === null)
    .map(({ member }) => member.label);
  if (nameless.length > 0) advice.push(...askForIds(nameless, source));
  const readable = outcome.unread.filter((member) => !member.dead).map((member) => member.name);
  if (loss.verdict !== 'none' && nameless.length > 0)
    advice.push("Read the dead members' disks too, even those of machines that will not boot");
  else if (loss.verdict !== 'none' && readable.length > 0) {
    const needed = outcome.proof.weakest ? outcome.proof.weakest.quorum - outcome.proof.weakest.counted : 1;
    const count = needed <= 1 ? `one more, of ${orList(readable)}` : `${needed} more, of ${readable.join(', ')}`;
    advice.push(
      `Read the dead members' disks too, even those of machines that will not boot: ` +
        `${count}, would prove what was committed`,
    );
  }
  if (
    loss.verdict === 'unknown' &&
    facts.seenCommit === undefined &&
    facts.seenRevision === undefined &&
    (facts.acked ?? []).length === 0
  ) {
    const revision = source.evidence.report.store === 'etcd' ? '--seen-revision <n>, ' : '';
    advice.push(`Say what clients or monitoring saw last: ${revision}--seen-commit <n> or --acked <term:index>`);
  }
  if (outcome.proof.attestable && facts.noMembershipChange !== true) {
    advice.push('If you know that no membership change was started, say so: --attest no-membership-change');
  }
  for (const { member, whyNot } of outcome.surveys) {
    if (isOnlyVoter({ member })) continue;
    if (whyNot !== null && member.standing === 'missing' && member.barred === null && loss.verdict !== 'none')
      advice.push(`${member.label} does not count: ${whyNot}`);
  }
  return advice;
}

/** Whether a member raised the alarm that others hold other data. */
export function isAlarmed({ surveys }: Pick<PickOutcome, 'surveys'>): boolean {
  return surveys.some(({ evidence }) => evidence.report.alarms?.includes('CORRUPT') === true);
}

/**
 * A cluster that found out by itself that a member holds other data is alive but for its writes: what it needs is
 * another member.
 */
function adviceAgainstCorruption({ surveys, unread, states }: Omit<PickOutcome, 'report'>): string[] {
  const wrong = surveys.filter((survey) => survey.isApart === true).map(({ member }) => member.label);
  const disarm = 'then disarm the alarm CORRUPT: etcdctl alarm disarm';
  if (wrong.length > 0) return [`Nothing but ${listOf(wrong)} has to be replaced (member replace); ${disarm}`];
  const others = unread.map((member) => member.name);
  if (states.unclear === null && others.length > 0)
    return [`What was read is equal, so the corrupt data is that of ${orList(others)}: replace it; ${disarm}`];
  return ['The alarm CORRUPT is raised: read the other disks too, to find the member whose data is wrong'];
}

function adviceAgainstFaults({ member, assessment, evidence }: Survey): string[] {
  const { whyNotWhole, whatHelps, isStateLost } = assessment;
  // Whose disk it is comes first: the server's own id may be all that is missing.
  if (whyNotWhole === null || member.serverId === null) return [];
  // What lies beside sound files is moved away, or the file written anew: the reader that knows the fault knows the
  // way.
  const planned = evidence.report.startable.ok ? 'recover plan makes a directory of it that starts' : '';
  const helps = isStateLost ? planned : whatHelps || planned;
  return [`${member.label} cannot be started as it is: ${whyNotWhole}`, ...(helps === '' ? [] : [helps])];
}

/** Why a disk cannot be started as it is, in the server's own words where they are known. Null when it can. */
export function faultInShort({ assessment, evidence }: Survey): string | null {
  const { whyNotWhole } = assessment;
  if (whyNotWhole === null) return null;
  const { serverStarts, serverSays, heldTo } = evidence.report;
  if (heldTo !== undefined) return 'its log is damaged inside; with its db it still holds every entry';
  if (serverStarts === false && serverSays != null) return `its server ends with "${serverSays}"`;
  return whyNotWhole;
}

/**
 * One sentence for all disks, then the ids to choose from, with the addresses by which an operator knows the machines.
 */
function askForIds(nameless: readonly string[], source: Survey): string[] {
  const infos = source.evidence.report.confState?.members ?? [];
  const voters = source.member.configurations.at(-1)?.voters ?? [];
  const [it, does] = nameless.length === 1 ? ['it', 'does'] : ['they', 'do'];
  const flags = nameless.map((label) => `--id ${label}=<server id>`).join(' ');
  const shown = voters
    .slice(0, 9)
    .map((id) => infos.find((member) => member.id === id) ?? { id, name: null, addresses: [] });
  const first = `Say which server each disk is: ${flags}. Until then ${it} ${does} not count for the proof`;
  const more = voters.length > shown.length ? ` and ${voters.length - shown.length} more` : '';
  return shown.length === 0 ? [first] : [first, `The server ids are ${idChoices(shown)}${more}`];
}

/** `n2`, `n2 or n3`. */
function orList(names: readonly string[]): string {
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} or ${names.at(-1)}`;
}

/** What helps members that are whole and cannot find each other any more. */
export function ifMoved(store: StoreName | undefined): string {
  return store === 'raft-boltdb' || store === 'raft-wal'
    ? 'If only their addresses changed: recover plan with --new-address <member>=<host:port> for each'
    : 'If only their addresses changed: let the old names lead to the new machines (DNS, /etc/hosts)';
}

/** What to do where the members only have to be started, in the order in which it is done. */
function adviceToStart({ start, running, replace }: NothingToRecover, outcome: Omit<PickOutcome, 'report'>): string[] {
  const advice: string[] = [];
  const surveyed = (label: string) => outcome.surveys.find((survey) => survey.member.label === label);
  if (running.length > 0)
    advice.push(
      'A running cluster needs no recovery. Ask it instead: ' +
        `${commandText('member list', [], { endpoint: placeholder('host:port') })}. To read these disks again, stop it first`,
    );
  if (start.length > 0)
    advice.push(
      start.length === 1
        ? `Start ${start[0]} with the name and address it had, on another machine if need ` +
            'be. Where only the address changed: recover plan with --self-address'
        : 'Start them with the names and addresses they had, on other machines if need ' +
            `be. ${ifMoved(surveyed(start[0] ?? '')?.evidence.report.store)}`,
    );
  const apart = outcome.surveys
    .filter((survey) => survey.isApart === true && survey.member.barred !== null)
    .map(({ member }) => member.label);
  if (apart.length > 0) advice.push(`Do not start ${apart.join(' and ')}: its data differs from that of the others`);
  const alarms = new Set([...start, ...running].flatMap((label) => surveyed(label)?.evidence.report.alarms ?? []));
  if (alarms.size > 0)
    advice.push(
      `The alarm ${[...alarms].join(' and ')} is raised: the cluster takes no writes ` +
        'until its cause is gone and it is disarmed (etcdctl alarm disarm)',
    );
  if (replace.length > 0)
    advice.push(
      replace.length === 1
        ? `Then replace ${replace[0]}: ${helpText('member replace')}`
        : `Then replace ${listOf(replace)}, one at a time: ${helpText('member replace')}`,
    );
  return advice;
}

function adviceWithout(outcome: Omit<PickOutcome, 'report'>): string[] {
  // Before the cluster is known no disk says anything of another: not what is committed, and not what is missing.
  if (outcome.isMixed) return [whichCluster(outcome.clusters)];
  if (outcome.histories.length > 0) {
    const sides = outcome.histories.map((history) => history.members.join(' '));
    return [
      `Choose one history, and name only its disks: ${sides.join('; or ')}`,
      'Keep the disks of the other one: copy over by hand what only they hold',
    ];
  }
  const able = outcome.ranking.order
    .filter((candidate) => candidate.disqualified === null)
    .map((candidate) => candidate.member.label);
  if (able.length > 1)
    return [
      `Each could be the source by itself. Find out which data is right, and name only the ` +
        `disks that hold it: ${able.join('; or ')}`,
      'Keep the other disks: copy over by hand what only they hold',
    ];
  const advice = waysOut(outcome);
  const { floor, floorConflict, order } = outcome.ranking;
  const gated = order
    .filter((candidate) => candidate.gated && candidate.disqualified !== null)
    .map((candidate) => candidate.member.label);
  if (gated.length > 0 && !floorConflict) {
    const holder = floor.provenBy.join(', ');
    advice.push(
      `${holder} holds entry ${floor.index}, which is committed, but cannot be the source. Repair ` +
        'it first. If that is impossible, leave it out and add --seen-commit ' +
        `${floor.index}: the answer for ${gated.join(', ')} then says what is lost`,
    );
  }
  return advice;
}

function isSalvageable({ evidence }: Survey): boolean {
  return evidence.report.salvage !== undefined;
}

/** A cluster of one has no other disks to read. */
function isOnlyVoter({ member }: Pick<Survey, 'member'>): boolean {
  const voters = member.configurations.at(-1)?.voters ?? [];
  return voters.length === 1 && voters[0] === member.serverId;
}

/** A db that was read to its last key serves by itself, whatever became of the log. */
export function hasWholeDb({ startable, store, state }: MemberReport): boolean {
  return !startable.ok && store === 'etcd' && state?.hash != null;
}

/** Of an embedded member that cannot be rebuilt. A file that is there and neither bad nor verified is encrypted. */
export function snapshotLeftOf({ store, startable, salvage, snapshots }: MemberReport): SnapshotReport | undefined {
  if (store !== 'native' || startable.ok || salvage !== undefined) return undefined;
  return snapshots.find(({ status, bytes }) => status !== 'bad' && bytes > 0);
}

/** Where the reader that found the fault knows what is left, such as a product's own way to restore a backup. */
export function waysOutOfFindings({ member, assessment }: Survey): string[] {
  return assessment.wayOut === null ? [] : [`${member.label}: ${assessment.wayOut}`];
}

/** What is left when no disk qualifies: another disk, a flag, the state alone, or nothing. */
function waysOut({ surveys, resort }: Omit<PickOutcome, 'report'>): string[] {
  const others = surveys.some(isOnlyVoter)
    ? []
    : ["Read the dead members' disks too: any other disk of this cluster may qualify"];
  const ways: string[] = [];
  const flagged = surveys.filter(({ member }) => member.role === 'none' || member.role === 'learner');
  for (const { member } of flagged.filter(({ evidence: { report } }) => report.startable.ok || report.salvage))
    ways.push(
      member.role === 'none'
        ? `If ${member.label} is the only disk left: --allow-removed makes it the source. What was ` +
            `written after its removal is not on it`
        : `If ${member.label} is the only disk left: --allow-learner makes it the source`,
    );
  for (const { member, evidence } of surveys) {
    const { report } = evidence;
    if (hasWholeDb(report))
      ways.push(
        `The db of ${member.label} is whole up to revision ${report.state?.revision}: snapshot ` +
          'restore makes a new cluster of it. What was written after that revision is lost then',
      );
    const snapshot = snapshotLeftOf(report);
    if (snapshot !== undefined)
      ways.push(
        `${snapshot.file} of ${member.label} is ${snapshot.status === 'verified' ? 'whole' : 'encrypted, and its checksums hold'}: ` +
          'snapshot restore makes a new cluster of it. ' +
          `What was written after entry ${snapshot.index} is lost then`,
      );
  }
  ways.push(...surveys.flatMap(waysOutOfFindings));
  if (ways.length === 0 && surveys.length > 0 && resort === null && !surveys.some(isSalvageable))
    ways.push('Without another disk or a backup, no member can be rebuilt from these files');
  return [...others, ...ways];
}
