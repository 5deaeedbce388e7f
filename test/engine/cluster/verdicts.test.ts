import assert from 'node:assert/strict';
import { observed, unknown } from '../../../src/engine/cluster/fact.ts';
import { judgeHealth, judgeLoss, judgeOutcome } from '../../../src/engine/cluster/verdicts.ts';
import { awaitProbes, findShortfall, findUnseenRunners } from '../../../src/engine/cluster/workload.ts';
import type { WorkloadState } from '../../../src/engine/model/workload.ts';

describe('good news about a described cluster', () => {
  const listOf = (third: object = {}, leader: string | null = 'a') =>
    ({ leader, members: [{}, {}, third].map((more) => ({ role: 'voter', healthy: true, ...more })) }) as never;

  it('is "done" only if it is healthy, and has as many healthy voters as are wanted', () => {
    const healthy = judgeHealth(listOf(), observed(null));
    assert.deepEqual(
      [2, 3, 4].map((wanted) => judgeOutcome(healthy, wanted)),
      ['done', 'done', 'partial'],
    );
    const others = [
      judgeHealth(listOf({ healthy: false }), observed(null)),
      judgeHealth(listOf({}, null), observed(null)),
      judgeHealth(listOf(), observed('they differ')),
      null,
    ];
    for (const health of others) assert.equal(judgeOutcome(health, 2), 'partial');
    assert.equal(judgeOutcome(judgeHealth(listOf({ role: 'learner' }), observed(null)), 3), 'partial');
  });

  it('says if the states were not compared', () => {
    assert.match(judgeHealth(listOf(), unknown('they are busy')).notChecked!, /not compared: they are busy/);
  });

  it('is never "no loss" without evidence', () => {
    for (const accounts of [[], ['kept', 'rebuild']] as const)
      assert.throws(() => judgeLoss(accounts, null), /needs evidence/);
  });
});

describe('the voters that a described workload hides', () => {
  it('may be in each claim that their number or a name points to, and in any if they are not known', () => {
    const leftClaims = [1, 2, 3].map((n) => ({ pod: `p-${n}`, claim: `data-${n}`, replicas: n + 1 }));
    const workload = { pods: [{ name: 'p-0' }], leftClaims } as unknown as WorkloadState;
    const claimsFor = (...addresses: string[]) => {
      const found = findShortfall(
        workload,
        addresses.map((address) => ({ id: 'x', name: null, addresses: [address] })),
      );
      return found && [found.replicas, ...found.claims.map(({ pod }) => pod)].join(' ');
    };
    assert.deepEqual(
      [claimsFor('10.0.0.1:1'), claimsFor('10.0.0.1:1', '10.0.0.2:1', '10.0.0.3:1')],
      [null, '3 p-1 p-2'],
    );
    assert.deepEqual([claimsFor('p-3.set.svc:2380'), claimsFor()], ['4 p-3', '4 p-1 p-2 p-3']);
  });

  it('may still run if they were running on a lost node or cannot be reached, or have left such a node', () => {
    const pods = Object.entries({
      lost: { standing: 'node-lost' },
      missing: {},
      stranded: { wasRunning: false, strandedOn: ['n1'] },
      unreadable: { wasRunning: false, strandedOn: null },
      stopped: { wasRunning: false, standing: 'node-lost' },
      seen: {},
    }).map(([name, more]) => ({ name, standing: 'ready', wasRunning: true, ...more }));
    const unseen = findUnseenRunners({ pods } as never, ['missing', 'stopped']).map(({ name }) => name);
    assert.deepEqual(unseen, ['lost', 'missing', 'stranded', 'unreadable']);
  });

  it('are asked for again only while a probe may still be catching up', async () => {
    const readsFor = async (...standings: string[]): Promise<number> => {
      let [reads, nowMs] = [0, 0];
      const stateOf = () =>
        ({ pods: [{ standing: standings[reads] ?? 'unready', probeMs: 1000 }] }) as unknown as WorkloadState;
      const clock = { nowMs: () => nowMs, pause: async (ms: number) => void (nowMs += ms) };
      const read = async () => {
        reads += 1;
        return stateOf();
      };
      await awaitProbes(stateOf(), read, ({ pods }) => pods[0]!.standing === 'ready', clock);
      return reads;
    };
    const reads = [
      readsFor('ready'),
      readsFor('stopped'),
      readsFor('unready', 'unready', 'ready'),
      readsFor('unready', 'stopped'),
      readsFor(),
    ];
    assert.deepEqual(await Promise.all(reads), [0, 0, 2, 1, 8]);
  });
});
