import { UsageError } from '../../errors.ts';
import type { Link } from './orders.ts';

/** Selects the members that cannot reach each other. At most one way may be used, and none selects every link. */
export interface PartitionChoice {
  /** Each of these is cut off from all others. */
  readonly isolate?: readonly string[] | undefined;
  /** Each member reaches only its own group. A `bridge` member reaches all groups. */
  readonly groups?: readonly (readonly string[])[] | undefined;
  /** Without `groups`, the others are split into two halves that only this member connects. */
  readonly bridge?: string | undefined;
  /** Messages from the first member do not reach the second. */
  readonly oneWay?: readonly (readonly [from: string, to: string])[] | undefined;
}

/** Reads `n1,n2/n3`. */
export function parseGroups(text: string): string[][] {
  const groups = text.split('/').map((group) =>
    group
      .split(',')
      .map((id) => id.trim())
      .filter((id) => id !== ''),
  );
  if (groups.length < 2 || groups.some((group) => group.length === 0))
    throw new UsageError(
      `--groups ${text} names fewer than two groups`,
      'Write members with commas, groups with slashes: --groups n1,n2/n3',
    );
  return groups;
}

/** Reads `n1:n2`. */
export function parseOneWay(text: string): [string, string] {
  const [from = '', to = '', ...rest] = text.split(':');
  if (from === '' || to === '' || rest.length > 0 || from === to)
    throw new UsageError(
      `--one-way ${text} is not a pair of members`,
      'Write --one-way n1:n2 to keep messages from n1 from reaching n2',
    );
  return [from, to];
}

/**
 * Returns the directed links that a partition affects. A link consists of the connections that `from` opens to `to`,
 * and carries the messages of `from`, so a one-way partition affects one link.
 * @throws {UsageError} When a member is unknown, named twice, or left out.
 */
export function affectedLinks(choice: PartitionChoice, members: readonly string[]): Link[] {
  const ways = [choice.isolate, choice.groups ?? choice.bridge, choice.oneWay];
  if (ways.filter((way) => way !== undefined).length > 1)
    throw new UsageError(
      '--isolate, --groups or --bridge, and --one-way cannot be combined',
      'Give one of them; a second lab partition adds to the first',
    );
  const all = allLinks(members);
  if (choice.isolate !== undefined) {
    checkKnown(choice.isolate, members);
    const apart = new Set(choice.isolate);
    return all.filter(({ from, to }) => apart.has(from) || apart.has(to));
  }
  if (choice.oneWay !== undefined) {
    checkKnown(choice.oneWay.flat(), members);
    return choice.oneWay.map(([from, to]) => ({ from, to }));
  }
  if (choice.groups === undefined && choice.bridge === undefined) return all;
  const groups = choice.groups ?? halves(members.filter((id) => id !== choice.bridge));
  checkGroups(groups, choice.bridge, members);
  const groupIndex = new Map(groups.flatMap((group, at) => group.map((id) => [id, at] as const)));
  return all.filter(
    ({ from, to }) => from !== choice.bridge && to !== choice.bridge && groupIndex.get(from) !== groupIndex.get(to),
  );
}

export function allLinks(members: readonly string[]): Link[] {
  return members.flatMap((from) => members.filter((to) => to !== from).map((to) => ({ from, to })));
}

function halves(members: readonly string[]): string[][] {
  const middle = Math.ceil(members.length / 2);
  return [members.slice(0, middle), members.slice(middle)];
}

function checkGroups(
  groups: readonly (readonly string[])[],
  bridge: string | undefined,
  members: readonly string[],
): void {
  const named = [...groups.flat(), ...(bridge === undefined ? [] : [bridge])];
  checkKnown(named, members);
  const twice = named.find((id, at) => named.indexOf(id) !== at);
  if (twice !== undefined)
    throw new UsageError(
      `${twice} is named twice`,
      'A member is in one group; one that connects the groups goes to --bridge',
    );
  const left = members.filter((id) => !named.includes(id));
  if (left.length > 0)
    throw new UsageError(
      `${left.join(', ')} ${left.length > 1 ? 'are' : 'is'} in no group`,
      'Name every member: in a group, or as --bridge',
    );
  if (groups.some((group) => group.length === 0))
    throw new UsageError('a bridge needs two members or more to connect', 'Use --isolate');
}

/** @throws {UsageError} When one of `ids` is not a member of the practice cluster. */
export function checkKnown(ids: readonly string[], members: readonly string[]): void {
  const stranger = ids.find((id) => !members.includes(id));
  if (stranger !== undefined)
    throw new UsageError(
      `${stranger} is not a member of this practice cluster`,
      `Its members are ${members.join(', ')}`,
    );
}
