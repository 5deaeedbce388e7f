// The servers are stand-ins that answer only if they are given enough time.
import assert from 'node:assert/strict';
import { hasStaleLeader } from '../../../src/engine/cluster/election.ts';
import { lookAt } from '../../../src/engine/cluster/endpoints.ts';
import { observed } from '../../../src/engine/cluster/fact.ts';
import { observeCluster } from '../../../src/engine/cluster/observe.ts';
import { provenCluster } from '../../../src/engine/cluster/view.ts';
import { UnreachableError } from '../../../src/engine/errors.ts';
import { endpointState } from '../../../src/engine/live/endpoint-state.ts';
import { Patience } from '../../../src/engine/live/patience.ts';
import { mergeMembers } from '../../../src/engine/products/etcd/live/merge-members.ts';
import { sleep } from '../../../src/engine/system/wait.ts';
import { alarmAdvice } from '../../../src/engine/workflows/doctor/cluster/maintenance.ts';

const LIST = { leader: 'a', members: [{ id: 'a', name: 'a', addresses: [], isLeader: true, healthy: true }] };
const late = (): Promise<never> => Promise.reject(new UnreachableError('no answer in time', ''));

/** The members a, b and c of an etcd that is led by a, if only these have answered. */
function listEtcd(answering: string[]) {
  const members = ['a', 'b', 'c'].map((id) => ({ id, name: id, peerUrls: [], clientUrls: [id], isLearner: false }));
  const status = { clusterId: '1', leader: 'a', term: 2, commitIndex: 9, appliedIndex: 9, errors: [] };
  return mergeMembers(members, answering.map((memberId) => ({ ...status, memberId })) as never);
}

/** Looks at a cluster through one host, and returns the members that it takes for healthy. */
async function findHealthy(own: string, answering: (memberMs: number) => string[]) {
  let nowMs = 0;
  const probes = {
    clock: { nowMs: () => nowMs, pause: async (ms: number) => void (nowMs += ms) },
    describe: (name: string) => ({ name, target: name, dataDir: '/data' }),
    readIdentity: async () => ({ id: own, name: own, address: null }),
    isRunning: async () => true,
    ask: async () => endpointState(`${own}:1`, { state: 'serving', memberId: own }),
    open: async (_servers: unknown, { memberMs = 0 }) => ({
      memberList: async () => listEtcd(answering(memberMs)),
      probe: async () => {},
      close: async () => {},
    }),
  };
  const { hosts } = await observeCluster([own], probes as never, { depth: 'diagnosis' });
  return provenCluster(hosts[0]!)?.list.members.flatMap(({ id, healthy }) => (healthy ? id : []));
}

describe('a missed answer', () => {
  it('is asked for again with a longer limit, even without --timeout', async () => {
    const answer = await new Patience(20).ask(60_000, async (limitMs) =>
      limitMs > 20 ? 'answer' : sleep(30).then(late),
    );
    assert.equal(answer, 'answer');
  });

  it('does not hide the members of a server that says that it leads', async () => {
    const cluster = { memberList: async ({ timeoutMs = 0 }) => (timeoutMs > 5000 ? LIST : late()) };
    const ask = async () => endpointState('a:1', { state: 'serving', isLeader: true });
    const { list } = await lookAt(cluster as never, { endpoints: ['a:1'], ask, hosts: null }, 5000);
    assert.equal(list?.leader, 'a');
  });

  it('does not make a server count as silent that answers the next request', async () => {
    let [nowMs, requests] = [0, 0];
    const probes = {
      clock: { nowMs: () => nowMs, pause: async (ms: number) => void (nowMs += ms) },
      describe: (name: string) => ({ name, target: name, dataDir: '/data' }),
      readIdentity: async () => ({ id: null, name: 'a', address: null }),
      isRunning: async () => true,
      hasFiles: async () => true,
      readLostFiles: async () => observed([]),
      needsHelper: () => undefined,
      readWorkload: () => undefined,
      ask: async () => endpointState('a:1', { state: (requests += 1) === 1 ? 'silent' : 'sealed' }),
    };
    const { hosts } = await observeCluster(['a'], probes as never, { depth: 'diagnosis' });
    assert.equal(hosts[0]?.state?.state, 'sealed');
  });

  for (const [who, own, fast] of [
    ['the leader', 'c', ['b', 'c']],
    ['the majority', 'a', ['a']],
  ] as const) {
    it(`of ${who} of a cluster that serves is asked for again with a longer limit`, async () => {
      const healthy = await findHealthy(own, (memberMs) => (memberMs > 5000 ? ['a', 'b', 'c'] : [...fast]));
      assert.deepEqual(healthy, ['a', 'b', 'c']);
    });
  }

  it('of a leader that stays out of reach is no reason to ask it to step down', async () => {
    assert.deepEqual(await findHealthy('c', () => ['b', 'c']), ['b', 'c']);
    assert.equal(hasStaleLeader(listEtcd(['b', 'c'])), false);
    const byAutopilot = { leader: 'a', members: [{ id: 'a', healthy: false, matchIndex: null }] };
    assert.equal(hasStaleLeader(byAutopilot as never), true);
  });

  it('is given as the reason why no step frees space', () => {
    const list = { ...LIST, alarmKinds: ['no-space'] } as never;
    assert.match(alarmAdvice({ list, space: null, hashes: null, alarms: null }, ''), /were left out/);
  });
});
