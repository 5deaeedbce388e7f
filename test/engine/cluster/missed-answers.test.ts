// The servers are stand-ins that answer only if they are given enough time.
import assert from 'node:assert/strict';
import { lookAt } from '../../../src/engine/cluster/endpoints.ts';
import { observed } from '../../../src/engine/cluster/fact.ts';
import { observeCluster } from '../../../src/engine/cluster/observe.ts';
import { UnreachableError } from '../../../src/engine/errors.ts';
import { endpointState } from '../../../src/engine/live/endpoint-state.ts';
import { Patience } from '../../../src/engine/live/patience.ts';
import { sleep } from '../../../src/engine/system/wait.ts';
import { alarmAdvice } from '../../../src/engine/workflows/doctor/cluster/maintenance.ts';

const LIST = { leader: 'a', members: [{ id: 'a', name: 'a', addresses: [], isLeader: true, healthy: true }] };
const late = (): Promise<never> => Promise.reject(new UnreachableError('no answer in time', ''));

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

  it('is given as the reason why no step frees space', () => {
    const list = { ...LIST, alarmKinds: ['no-space'] } as never;
    assert.match(alarmAdvice({ list, space: null, hashes: null, alarms: null }, ''), /were left out/);
  });
});
