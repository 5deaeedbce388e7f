import { RefusedError } from '../../../errors.ts';
import type { MemberInfo } from '../../../model/member-report.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import type { OperatorFacts } from './facts.ts';
import { isWhole } from './present-quorum.ts';
import type { Survey } from './survey.ts';

/** Rules of the findings about what the operator said: screens show them as such. */
export const FACT_RULES = ['dead-mismatch', 'id-not-used', 'id-unknown', 'voters-not-used'] as const;

/**
 * What the operator said and the disks do not take up. It counts as evidence, so what names no disk and no member, or
 * differs from the data itself, is reported: otherwise the operator believes that it counted.
 */
export function factFindings(kin: readonly Survey[], source: Survey | undefined, facts: OperatorFacts): Finding[] {
  return [...idFindings(kin, facts), ...votersFindings(kin, source, facts), ...deadFindings(kin, source, facts)];
}

function idFindings(kin: readonly Survey[], { ids }: OperatorFacts): Finding[] {
  const known = knownServers(kin);
  return Object.entries(ids ?? {}).flatMap(([label, id]): Finding[] => {
    const survey = kin.find((survey) => survey.member.label === label);
    if (survey === undefined) return [];
    const { memberId, name } = survey.evidence.report;
    const said = `--id ${label}=${id}`;
    if (memberId === id) return [];
    // Where the id is only in a file beside the store, the operator's word comes before it.
    if (memberId !== null && survey.member.serverId !== id) {
      return name === id
        ? []
        : [
            finding(
              'id-not-used',
              'warn',
              `${said} is not used: the data of ${label} says that it is member ${memberId}`,
              { member: label, fix: `Leave it out; if ${label} should be ${id}, it is the wrong disk` },
            ),
          ];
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

function votersFindings(kin: readonly Survey[], source: Survey | undefined, { voters }: OperatorFacts): Finding[] {
  const teller = source ?? kin.find((survey) => survey.member.configurations.length > 0);
  const newest = teller?.member.configurations.at(-1);
  if (voters === undefined || teller === undefined || newest === undefined || newest.voters.length === voters)
    return [];
  const { label } = teller.member;
  return [
    finding(
      'voters-not-used',
      'warn',
      `--voters ${voters} is not used: the configuration in ${label} names ` +
        `${newest.voters.length}, and it counts only where none can be read`,
      { member: label, fix: 'Leave it out; if there were more, look for a disk with a newer configuration' },
    ),
  ];
}

/** By the rule that `recover plan` refuses by, so that a pick says it first. */
function deadFindings(kin: readonly Survey[], source: Survey | undefined, { dead }: OperatorFacts): Finding[] {
  const words = dead ?? [];
  if (words.length === 0) return [];
  if (source === undefined) return strangersAmong(words, kin);
  const members = source.evidence.report.confState?.members ?? [];
  const only = members.length === 1 ? members[0]?.id : undefined;
  try {
    checkDead(words, kin, members, source.member.serverId ?? only ?? null);
    return [];
  } catch (error) {
    if (error instanceof RefusedError)
      return [
        finding('dead-mismatch', 'warn', `--dead ${words.join(',')}: ${error.reason}`, {
          fix: error.hint,
        }),
      ];
    throw error;
  }
}

/** Without a source it is open which configuration is right, but a name that is in none of them is wrong. */
function strangersAmong(words: readonly string[], kin: readonly Survey[]): Finding[] {
  const known = knownServers(kin);
  const names = [...known.values()];
  const strangers = known.size === 0 ? [] : words.filter((word) => !known.has(word) && !names.includes(word));
  return strangers.length === 0
    ? []
    : [
        finding(
          'dead-mismatch',
          'warn',
          `--dead ${words.join(',')}: no configuration that was read names ${strangers.join(', ')}`,
          { fix: `Members: ${[...new Set(names)].sort().join(', ')}` },
        ),
      ];
}

/** Server ids to names, over every configuration that was read. */
function knownServers(kin: readonly Survey[]): Map<string, string> {
  const known = new Map<string, string>();
  for (const { member, evidence } of kin) {
    for (const id of member.configurations.flatMap((configuration) => [
      ...configuration.voters,
      ...(configuration.outgoing ?? []),
    ]))
      known.set(id, id);
    for (const member of evidence.report.confState?.members ?? []) known.set(member.id, member.name ?? member.id);
  }
  return known;
}

/**
 * --dead has to match the evidence in both directions. A member named there whose disk was read whole, or a missing one
 * that is not named, means that the operator and the disks speak of two different things.
 * @throws {RefusedError} `dead-mismatch`.
 */
export function checkDead(
  dead: readonly string[],
  kin: readonly Survey[],
  members: readonly MemberInfo[],
  source: string | null,
): void {
  if (dead.length === 0) return;
  const nameOf = (member: MemberInfo): string => member.name ?? member.id;
  const refuse = (message: string, hint: string): never => {
    throw new RefusedError('dead-mismatch', message, hint);
  };
  const nameless = kin
    .filter(({ member }) => member.serverId === null && member.barred === null)
    .map(({ member }) => member.label);
  if (nameless.length > 0)
    refuse(
      `it is not known which servers ${nameless.join(', ')} belong to, so --dead cannot be checked`,
      `Say so: ${nameless.map((label) => `--id ${label}=<server id>`).join(' ')}`,
    );
  const named = dead.map(
    (word) =>
      members.find((member) => member.id === word || member.name === word) ??
      refuse(`${word} is not a member of this cluster`, `Members: ${members.map(nameOf).join(', ')}`),
  );
  for (const member of named) {
    if (member === undefined) continue;
    if (member.id === source) refuse(`${nameOf(member)} is the source, and cannot be dead`, 'Leave it out of --dead');
    const whole = kin.find((survey) => survey.member.serverId === member.id && isWhole(survey));
    if (whole !== undefined)
      refuse(
        `${nameOf(member)} is listed in --dead, but its disk is intact (${whole.member.label})`,
        `Leave it out of --dead, or leave that disk out`,
      );
  }
  const forgotten = members.filter(
    (member) =>
      member.role === 'voter' &&
      member.id !== source &&
      !named.includes(member) &&
      !kin.some((survey) => survey.member.serverId === member.id),
  );
  if (forgotten.length > 0)
    refuse(
      `${forgotten.map(nameOf).join(', ')} ${forgotten.length === 1 ? 'was' : 'were'} ` +
        `neither read nor listed in --dead`,
      'Read the missing disks too, or list every member that is gone: --dead ' +
        `${[...named.flatMap((member) => (member === undefined ? [] : [nameOf(member)])), ...forgotten.map(nameOf)].join(',')}`,
    );
}
