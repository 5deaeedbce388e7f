/** The labels of the members whose data may be compared, for each cluster. */
export type MemberGroups = readonly (readonly string[])[];

/** A member that is in no group names no cluster, so nothing separates it from the others. */
export function areInOneGroup(groups: MemberGroups, a: string, b: string): boolean {
  const [first, second] = [a, b].map((label) => groups.find((group) => group.includes(label)));
  return first === undefined || second === undefined || first === second;
}
