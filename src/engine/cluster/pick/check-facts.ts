import { RefusedError } from '../../errors.ts';
import type { MemberInfo } from '../../model/member-report.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { OperatorFacts } from './facts.ts';
import { isWhole, isNameless, labels, type Survey } from './survey.ts';

/** The findings about the operator's flags, which screens show separately. */
export const FACT_RULES = ['dead-mismatch', 'id-not-used', 'id-unknown', 'voters-not-used'] as const;

/**
 * Reports the operator's facts that match no member or contradict the data. They count as evidence, so without a
 * warning the operator would believe that they were used.
 */
export function factFindings(
  inCluster: readonly Survey[],
  source: Survey | undefined,
  facts: OperatorFacts,
): Finding[] {
  return [
    ...idFindings(inCluster, facts),
    ...votersFindings(inCluster, source, facts),
    ...deadFindings(inCluster, source, facts),
  ];
}

function idFindings(inCluster: readonly Survey[], { ids }: OperatorFacts): Finding[] {
  const known = knownServers(inCluster);
  return Object.entries(ids ?? {}).flatMap(([label, id]): Finding[] => {
    const survey = inCluster.find((survey) => survey.member.label === label);
    if (survey === undefined) return [];
    const { memberId, name } = survey.evidence.report;
    const said = `--id ${label}=${id}`;
    if (memberId === id) return [];
    // The operator's id overrides one that is only in a file next to the store.
    if (memberId !== null && survey.member.serverId !== id) {
      if (name === id) return [];
      const message = `${said} is not used: the data of ${label} says that it is member ${memberId}`;
      const fix = `Leave it out; if ${label} should be ${id}, it is the wrong disk`;
      return [finding('id-not-used', 'warn', message, { member: label, fix })];
    }
    if (known.size === 0 || known.has(id)) return [];
    return [
      finding('id-unknown', 'warn', `${said}: no configuration that was read names a server ${id}`, {
        member: label,
        fix: `The server ids are ${[...known.keys()].join(', ')}`,
      }),
    ];
  });
}

function votersFindings(
  inCluster: readonly Survey[],
  source: Survey | undefined,
  { voters }: OperatorFacts,
): Finding[] {
  const witness = source ?? inCluster.find((survey) => survey.member.configurations.length > 0);
  const newest = witness?.member.configurations.at(-1);
  if (voters === undefined || witness === undefined || newest === undefined || newest.voters.length === voters)
    return [];
  const { label } = witness.member;
  const message =
    `--voters ${voters} is not used: the configuration in ${label} names ` +
    `${newest.voters.length}, and it counts only where none can be read`;
  const fix = 'Leave it out; if there were more, look for a disk with a newer configuration';
  return [finding('voters-not-used', 'warn', message, { member: label, fix })];
}

/** Applies the check that makes `recover plan` refuse, so that `recover pick` warns of it earlier. */
function deadFindings(inCluster: readonly Survey[], source: Survey | undefined, { dead }: OperatorFacts): Finding[] {
  const words = dead ?? [];
  if (words.length === 0) return [];
  if (source === undefined) return unknownNames(words, inCluster);
  const members = source.evidence.report.confState?.members ?? [];
  const only = members.length === 1 ? members[0]?.id : undefined;
  try {
    checkDead(words, inCluster, members, source.member.serverId ?? only ?? null);
    return [];
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    return [finding('dead-mismatch', 'warn', `--dead ${words.join(',')}: ${error.reason}`, { fix: error.hint })];
  }
}

/** Without a source it is unknown which configuration is right, but a name that appears in none of them is wrong. */
function unknownNames(words: readonly string[], inCluster: readonly Survey[]): Finding[] {
  const known = knownServers(inCluster);
  const names = [...known.values()];
  const unknown = known.size === 0 ? [] : words.filter((word) => !known.has(word) && !names.includes(word));
  if (unknown.length === 0) return [];
  const message = `--dead ${words.join(',')}: no configuration that was read names ${unknown.join(', ')}`;
  return [finding('dead-mismatch', 'warn', message, { fix: `Members: ${[...new Set(names)].sort().join(', ')}` })];
}

/** Maps server ids to names, across every configuration that was read. */
function knownServers(inCluster: readonly Survey[]): Map<string, string> {
  const known = new Map<string, string>();
  for (const { member, evidence } of inCluster) {
    for (const { voters, outgoing = [] } of member.configurations)
      for (const id of [...voters, ...outgoing]) known.set(id, id);
    for (const member of evidence.report.confState?.members ?? []) known.set(member.id, member.name ?? member.id);
  }
  return known;
}

/**
 * Checks that `--dead` matches the evidence in both directions. If it lists a member whose data is intact, or omits a
 * voter that was not read, the operator and the data disagree about the state of the cluster.
 * @throws {RefusedError} `dead-mismatch`.
 */
export function checkDead(
  dead: readonly string[],
  inCluster: readonly Survey[],
  members: readonly MemberInfo[],
  source: string | null,
): void {
  if (dead.length === 0) return;
  const displayName = (member: MemberInfo): string => member.name ?? member.id;
  const refuse = (message: string, hint: string): never => {
    throw new RefusedError('dead-mismatch', message, hint);
  };
  const nameless = labels(inCluster.filter(isNameless));
  if (nameless.length > 0)
    refuse(
      `it is not known which servers ${nameless.join(', ')} belong to, so --dead cannot be checked`,
      `Say so: ${nameless.map((label) => `--id ${label}=<server id>`).join(' ')}`,
    );
  const named = dead.map(
    (word) =>
      members.find((member) => member.id === word || member.name === word) ??
      refuse(`${word} is not a member of this cluster`, `Members: ${members.map(displayName).join(', ')}`),
  );
  for (const member of named) {
    if (member.id === source)
      refuse(`${displayName(member)} is the source, and cannot be dead`, 'Leave it out of --dead');
    const whole = inCluster.find((survey) => survey.member.serverId === member.id && isWhole(survey));
    if (whole !== undefined)
      refuse(
        `${displayName(member)} is listed in --dead, but its disk is intact (${whole.member.label})`,
        `Leave it out of --dead, or leave that disk out`,
      );
  }
  const forgotten = members.filter(
    (member) =>
      member.role === 'voter' &&
      member.id !== source &&
      !named.includes(member) &&
      !inCluster.some((survey) => survey.member.serverId === member.id),
  );
  if (forgotten.length > 0)
    refuse(
      `${forgotten.map(displayName).join(', ')} ${forgotten.length === 1 ? 'was' : 'were'} ` +
        `neither read nor listed in --dead`,
      `Read the missing disks too, or list every member that is gone: --dead ${[...named, ...forgotten].map(displayName).join(',')}`,
    );
}
