import type { MemberReport } from '../../../model/member-report.ts';

/** The members that descend from one recovery or restore of an embedded-engine cluster. */
export interface LineageGroup {
  /** For sentences: `generation 2, lineage 1f2e3d4c`. */
  readonly name: string;
  readonly labels: string[];
}

interface Descent extends LineageGroup {
  readonly generation: number;
  readonly id: string | null;
  readonly formerIds: Set<string>;
}

/**
 * The lineages of one cluster of which none replaced another; empty where there is only one. A later generation replaces
 * an earlier one only if it descends from it: a backup of generation 1 can be restored after generation 3 has run.
 * Neither terms nor the number of disks say which of them is in service.
 */
export function rivalLineages(reports: readonly MemberReport[]): LineageGroup[] {
  const byKey = new Map<string, Descent>();
  for (const { generation = null, lineage, label, lastEntry } of reports) {
    // A member that never received an entry belongs to none yet.
    if (generation === null || lastEntry.index === 0) continue;
    const { id = null, formerIds = [], unstartedPlanId = null } = lineage ?? {};
    const key = `${generation} ${id ?? unstartedPlanId ?? ''}`;
    const origin = id !== null ? `lineage ${id.slice(0, 8)}` : unstartedPlanId ? 'not started yet' : 'no lineage id';
    const name = `generation ${generation}, ${origin}`;
    const descent = byKey.get(key) ?? { name, labels: [], generation, id, formerIds: new Set() };
    byKey.set(key, descent);
    descent.labels.push(label);
    for (const former of formerIds) descent.formerIds.add(former);
  }
  const all = [...byKey.values()];
  const rivals = all.filter((earlier) => !all.some((later) => replaces(later, earlier)));
  return rivals.length > 1 ? rivals.map(({ name, labels }) => ({ name, labels })) : [];
}

export function describeRivals(rivals: readonly LineageGroup[]): string {
  const sides = rivals.map(({ labels, name }) => `${labels.join(', ')}: ${name}`);
  return `the data directories descend from different recoveries or restores (${sides.join('; ')})`;
}

/** Without an id, only the generation can tell. */
function replaces(later: Descent, earlier: Descent): boolean {
  return later.generation > earlier.generation && (earlier.id === null || later.formerIds.has(earlier.id));
}
