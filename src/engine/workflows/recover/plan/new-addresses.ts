import { RefusedError, UsageError } from '../../../errors.ts';
import { quorumOf, type MemberId } from '../../../raft/core/types.ts';
import type { PlannedMember } from '../../../model/plan.ts';
import { idSpeller } from '../pick/facts.ts';
import { isWhole } from '../pick/present-quorum.ts';
import type { Survey } from '../pick/survey.ts';

const EXAMPLE = 'Give each voter its own: --new-address <member>=<host:port>';

/**
 * The addresses by server id, from what the operator called the members: an id, a name, or the label of a disk.
 * @throws {UsageError} When a word names no voter, or a voter is left out. @throws {RefusedError} `majority-missing`.
 */
export function addressesById(
  words: Readonly<Record<string, string>>,
  kin: readonly Survey[],
  members: readonly PlannedMember[],
): Record<MemberId, string> {
  const spell = idSpeller(kin.map(({ evidence }) => evidence));
  const voters = members.filter((member) => member.role === 'voter');
  const nameOf = (member: PlannedMember): string => member.name ?? member.id;
  const addresses: Record<MemberId, string> = {};
  for (const [word, address] of Object.entries(words)) {
    const labelled = kin.find(({ member }) => member.label === word)?.member.serverId;
    const id = spell(word);
    const found =
      members.find((member) => member.id === word || member.name === word) ??
      members.find((member) => member.id === labelled) ??
      members.find((member) => spell(member.id) === id);
    if (found === undefined)
      throw new UsageError(
        `--new-address ${word}=${address}: no member and no disk is called ${word}`,
        `Members: ${members.map(nameOf).join(', ')}`,
      );
    if (addresses[found.id] !== undefined) throw new UsageError(`--new-address names ${nameOf(found)} twice`, EXAMPLE);
    const taken = Object.entries(addresses).find(([, other]) => other === address);
    if (taken !== undefined)
      throw new UsageError(`--new-address gives ${address} to ${taken[0]} and ${nameOf(found)}`, EXAMPLE);
    addresses[found.id] = address;
  }
  const forgotten = voters.filter((voter) => addresses[voter.id] === undefined);
  if (forgotten.length > 0)
    throw new UsageError(
      `--new-address is missing for ${forgotten.map(nameOf).join(', ')}`,
      'Give the address of every voter, even of those that do not move',
    );
  refuseMinority(kin, voters);
  return addresses;
}

/** Fewer than a majority cannot elect a leader, wherever they are. */
function refuseMinority(kin: readonly Survey[], voters: readonly PlannedMember[]): void {
  const whole = kin.filter((survey) => isWhole(survey) && voters.some(({ id }) => id === survey.member.serverId));
  if (new Set(whole.map((survey) => survey.member.serverId)).size >= quorumOf(voters.length)) return;
  const faulty = kin.find((survey) => !isWhole(survey) && survey.assessment.whatHelps !== '');
  const nameless = kin.filter(({ member }) => member.serverId === null && member.barred === null);
  throw new RefusedError(
    'majority-missing',
    `new addresses help a majority of the ${voters.length} voters, and ` +
      `${whole.length === 0 ? 'none was read whole' : `only ${whole.map((survey) => survey.member.label).join(', ')} was read whole`}`,
    nameless.length > 0
      ? `Say which server each disk is: ${nameless.map(({ member }) => `--id ${member.label}=<server id>`).join(' ')}`
      : faulty !== undefined
        ? `${faulty.member.label}: ${faulty.assessment.whyNotWhole}. ${faulty.assessment.whatHelps}`
        : 'Read the disks of the others too. If they are gone: recover plan with --self-address makes a cluster of one',
  );
}
