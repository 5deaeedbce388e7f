import assert from 'node:assert/strict';
import type { SnapshotPosition } from '../../src/engine/raft/core/message.ts';
import { encodeKvResult } from '../../src/engine/raft/native/kv-messages.ts';
import type { NamedSnapshot } from '../../src/engine/raft/ports/storage.ts';
import type { Violation } from './world.ts';
import { CheckBench, configurationOf, noop } from './check-bench.ts';

export const DONE = encodeKvResult({ status: 'ok', revision: 2, existed: false });

export function snapshotAt(index: number, term: number): NamedSnapshot {
  return {
    id: `${term}-${index}-0123456789abcdef`,
    index,
    term,
    chainHash: '00'.repeat(16),
    configuration: { index: 1, configuration: configurationOf(['n1', 'n2', 'n3'], ['l1']) },
  };
}

export function positionAt(index: number, term: number): SnapshotPosition {
  return { index, term, configuration: configurationOf(['n1', 'n2', 'n3'], ['l1']), configurationIndex: 1 };
}

/** Entry 2 is the no-op of n1's term 2, committed. */
export function led(): CheckBench {
  const bench = new CheckBench();
  bench.elect();
  bench.append('n1', [noop(2, 2)], ['n1', 'n2']);
  bench.step('n1', { role: 'leader', term: 2 }, { role: 'leader', term: 2, commit: 2 });
  return bench;
}

/** A run that is right up to its last step, and what that step must be caught by. */
export interface CheckCase {
  readonly name: string;
  readonly rule: string;
  /** What the violation says, where the step breaks the rule in more than one way. */
  readonly says?: RegExp;
  readonly run: (bench: CheckBench) => void;
}

export function itCatches(cases: readonly CheckCase[]): void {
  for (const { name, rule, says, run } of cases) {
    it(`catch ${name}`, () => {
      const bench = led();
      assert.deepEqual(bench.world.violations, []);
      run(bench);
      const violations: readonly Violation[] = bench.world.violations;
      const isCaught = violations.some((found) => found.rule === rule && (says?.test(found.message) ?? true));
      assert.ok(isCaught, `expected ${rule}, found ${JSON.stringify(violations)}`);
    });
  }
}
