// Stand-ins take the place of the API server, of kubectl, and of the steps of a run.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { Api } from '../../../src/engine/hosts/kubernetes/api.ts';
import { readWorkloadState } from '../../../src/engine/hosts/kubernetes/workload-state.ts';
import { Workload } from '../../../src/engine/hosts/kubernetes/workload.ts';
import { describeMissingPods, listMissingPods } from '../../../src/engine/workflows/recover/run/on-orchestrator.ts';
import { rebuildCluster } from '../../../src/engine/workflows/recover/run/rebuild.ts';
import type { Survey } from '../../../src/engine/workflows/recover/run/survey.ts';

/** Three pods, of which the first two are on a node that is gone. */
async function surveyLostNode(): Promise<Survey> {
  const spec = { containers: [{ name: 'etcd', image: 'etcd:1' }] };
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: {} }];
  const specs: Record<string, object> = {
    statefulsets: { replicas: 3, selector: {}, template: { spec }, volumeClaimTemplates },
    pods: { ...spec, nodeName: 'lost' },
    persistentvolumeclaims: { volumeName: 'volume' },
    persistentvolumes: { persistentVolumeReclaimPolicy: 'Delete' },
  };
  const api = Object.assign(new Api({ name: null, namespace: 'n', server: '', flags: [] }, 'n'), {
    get: async (kind: string, name: string) =>
      kind in specs && !/-[3-9]$/.test(name) ? { metadata: { name }, spec: specs[kind] } : null,
    list: async () => [],
  });
  const workload = await readWorkloadState(await Workload.open(api, 's'));
  return { hosts: [{ name: 's-2' }], missing: [{ host: 's-0' }, { host: 's-1' }], workload } as unknown as Survey;
}

describe('pods that cannot be reached', () => {
  it('keep their claims if their volumes could not be retained', async () => {
    const { commands } = listMissingPods(await surveyLostNode(), 1)[0]!;
    const paste = (refused: string): string => {
      const kubectl = `kubectl() { echo "$3 $4"; [ "$4" != ${refused} ]; }`;
      return spawnSync('/bin/sh', { input: [kubectl, ...commands].join('\n'), encoding: 'utf8' }).stdout;
    };
    assert.equal(paste('nothing'), 'patch pv\ndelete pvc\ndelete pod\n');
    assert.equal(paste('pv'), 'patch pv\n');
  });

  it('are not offered new volumes while they are healthy voters', async () => {
    const commands = listMissingPods(await surveyLostNode(), 3).map((pod) => pod.commands);
    assert.deepEqual(commands, [[], []]);
  });

  it('may run on a node that is cut off, also after they were deleted by force', () => {
    const notes = describeMissingPods([{ pod: 's-0', node: null, reason: 'no node takes it', commands: [] }], true);
    assert.match(notes.at(-1)!, /only cut off, so keep the nodes on which they last ran switched off/);
  });

  it('get no stop mark if the rehearsal of a backup fails', async () => {
    const taken: string[] = [];
    const steps = {
      journal: { rebuild: null, nextChangeId: () => '1' },
      runCase: { directory: 'case' },
      options: { hosts: [{ name: 's-0', orchestrator: {} }] },
      async take(step: string) {
        taken.push(step);
        if (step === 'rehearse') throw new Error('damaged');
      },
    };
    const confirmed = { survey: await surveyLostNode(), course: { situation: 'restore' } as never, pick: null };
    await assert.rejects(rebuildCluster(steps as never, confirmed, {} as never), /damaged/);
    assert.deepEqual(taken, ['rehearse']);
  });
});
