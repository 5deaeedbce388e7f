import assert from 'node:assert/strict';
import { describeEnd, type ProcessEnd } from '../../../src/engine/model/process-end.ts';
import { endOf, parseInspected } from '../../../src/engine/sites/containers/inspected.ts';
import type { Pod } from '../../../src/engine/sites/kubernetes/objects.ts';
import { endInPod } from '../../../src/engine/sites/kubernetes/pod-end.ts';
import { explainEnd } from '../../../src/engine/sites/services/start-failure.ts';
import { parseUnitEnd } from '../../../src/engine/sites/services/systemd-service.ts';
import { judgeProcessEnd } from '../../../src/engine/workflows/doctor/host/end-check.ts';

const LIMIT = 64 * 1024 ** 2;
const OUT_OF_MEMORY: ProcessEnd = { exitCode: 137, signal: 'SIGKILL', isOutOfMemory: true, memoryLimitBytes: LIMIT };
const KILLED: ProcessEnd = { ...OUT_OF_MEMORY, isOutOfMemory: false };
const FAILED: ProcessEnd = { ...KILLED, exitCode: 1, signal: null };

describe('how the process of a server has ended', () => {
  it('is read from the state of a container', () => {
    const rest = { Id: 'a', Name: 'a', Config: {}, HostConfig: { Memory: LIMIT }, NetworkSettings: {} };
    const read = (State: object) => endOf(parseInspected(JSON.stringify([{ ...rest, State }]))![0]!);
    assert.deepEqual(read({ Status: 'restarting', ExitCode: 137, OOMKilled: true }), OUT_OF_MEMORY);
    assert.deepEqual(read({ Status: 'exited', ExitCode: 1 }), FAILED);
    assert.equal(read({ Status: 'exited', ExitCode: 0, OOMKilled: true }), null);
    assert.equal(read({ Status: 'running', ExitCode: 137, OOMKilled: true }), null);
  });

  it('is read from a unit, unless systemd itself has killed it', () => {
    const read = (result: string, code: number, status: number, limit: number | string = LIMIT) =>
      parseUnitEnd(`Result=${result}\nExecMainCode=${code}\nExecMainStatus=${status}\nMemoryMax=${limit}\n`);
    assert.deepEqual(read('oom-kill', 2, 9), { ...OUT_OF_MEMORY, exitCode: null });
    assert.deepEqual(read('exit-code', 1, 137), KILLED);
    for (const none of ['infinity', '18446744073709551615'])
      assert.deepEqual(read('exit-code', 1, 1, none), { ...FAILED, memoryLimitBytes: null });
    assert.deepEqual([read('timeout', 2, 9), read('success', 2, 15)], [null, null]);
  });

  it('is read from the last state of a pod, until that is ready again', () => {
    const read = (status: object) => {
      const spec = { containers: [{ name: 'etcd', image: 'etcd', resources: { limits: { memory: '64Mi' } } }] };
      const lastState = { terminated: { exitCode: 137, reason: 'OOMKilled' } };
      const pod = { metadata: {}, spec, status: { containerStatuses: [{ name: 'etcd', lastState, ...status }] } };
      return endInPod(pod as unknown as Pod, 'etcd');
    };
    assert.deepEqual(read({ state: { waiting: { reason: 'CrashLoopBackOff' } } }), OUT_OF_MEMORY);
    assert.deepEqual(read({ state: { terminated: { exitCode: 1, reason: 'Error' } } }), FAILED);
    assert.equal(read({ state: { running: {} }, ready: true }), null);
  });

  it('explains a failed start ahead of a harmless line, and leaves a fatal one as it is', () => {
    const harmless = '{"level":"warn","msg":"check file permission","error":"the mode is 755"}';
    assert.equal(explainEnd(KILLED, harmless), describeEnd(KILLED));
    assert.match(explainEnd(FAILED, harmless) ?? '', /^it ended with exit code 1, and its log says: check file/);
    assert.equal(explainEnd(FAILED, `${harmless}\n{"level":"fatal","msg":"no space"}`), 'no space');
    assert.equal(explainEnd(null, null), null);
  });

  it('names a lack of memory as the cause only if the supervisor does', () => {
    const [proven] = judgeProcessEnd({ ...OUT_OF_MEMORY, databaseBytes: 2e9 }, false);
    assert.deepEqual([proven?.ok, proven?.cause?.id], [false, 'out-of-memory']);
    assert.match(proven?.detail ?? '', /memory limit is 67 MB, and its database has 2\.0 GB/);
    const [possible] = judgeProcessEnd(KILLED, false);
    assert.deepEqual([possible?.ok, possible?.cause], [null, undefined]);
    assert.deepEqual(judgeProcessEnd(FAILED, true), []);
  });
});
