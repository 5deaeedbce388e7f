import assert from 'node:assert/strict';
import { decideSituation } from '../../../src/engine/cluster/situation/decide.ts';
import type { Decision } from '../../../src/engine/cluster/situation/decision.ts';
import { keyOf } from '../../../src/engine/cluster/situation/facts.ts';
import type { WorkloadState } from '../../../src/engine/model/workload.ts';
import { Described } from './described-hosts.ts';

describe('the claims that a larger scale has left', () => {
  function decide(hosts: string, left: readonly string[]): Decision {
    const described = new Described(hosts);
    const workload = {
      title: 'the set',
      pods: described.facts.hosts.map(({ name }) => ({ name, standing: 'stopped' })),
      leftClaims: left.map((pod, at) => ({ pod, claim: `data-${pod}`, replicas: at + 2 })),
      scaleTo: (replicas: number) => ({ line: `scale to ${replicas}` }),
    } as unknown as WorkloadState;
    const answers = new Map<string, unknown>();
    for (;;) {
      const result = decideSituation({ ...described.facts, workload }, answers);
      if (!('questions' in result)) return result.decision;
      for (const question of result.questions) answers.set(keyOf(question), described.answer(question));
    }
  }
  const notes = ({ risks }: Decision): string[] => risks.filter((risk) => risk.includes('larger scale'));

  it('are named if their members were removed, and the only voter has no usable data', () => {
    const decision = decide('host a log=2:1-40 voters=a damaged', ['b', 'c']);
    assert.match(decision.conflict?.message ?? '', /no host has usable data/);
    assert.match(notes(decision).join(), /has left data-b and data-c/);
    assert.deepEqual(notes(decide('host a log=2:1-40 voters=a damaged', [])), []);
  });

  it('lead to a refusal instead while their members are voters', () => {
    const decision = decide('host a log=2:1-40', ['b', 'c']);
    assert.equal(decision.dispute?.about, 'scale');
    assert.deepEqual(notes(decision), []);
  });
});
