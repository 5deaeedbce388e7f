import { type DoctorCheck, stateOf } from '../check.ts';
import { cureWords } from './cure.ts';
import type { Cure, Examination } from './examine.ts';

/** What `doctor` answers. */
export interface DoctorReport {
  /** `unverified`: nothing failed, but something required could not be read. `done` after what would help was done. */
  state: 'well' | 'ill' | 'unverified' | 'done';
  kind: string;
  clusterId: string;
  checks: readonly DoctorCheck[];
  /** What would help, in order; after `--execute` what was done. */
  steps: { id: string; title: string; status: 'done' | 'not-started' }[];
}

export function reportOf(kind: string, { list, checks: looked, cures }: Examination, isDone: boolean): DoctorReport {
  const state = stateOf(looked);
  return {
    state: state === 'well' && isDone ? 'done' : state,
    kind,
    clusterId: list.clusterId,
    checks: looked,
    steps: cures.map((cure) => ({
      id: idOf(cure),
      title: cureWords(cure),
      status: isDone ? 'done' : 'not-started',
    })),
  };
}

function idOf(cure: Cure): string {
  return cure.kind === 'defragment' ? `defragment ${cure.name}` : cure.kind;
}
