// Runs the same clauses on every platform. What only one platform does is tested in the folder of its bed.
import path from 'node:path';
import { EtcdContainers, onOneMachine } from '../containers/bed/clusters.ts';
import { useContainers } from '../containers/bed/use-bed.ts';
import { useBed } from '../hosts/bed/bed.ts';
import { outputOf, type Running } from '../hosts/bed/processes.ts';
import { useKubernetes } from '../kubernetes/bed/bed.ts';
import { CLAUSES } from './clauses.ts';

const OPERATOR = ['node', '--import', import.meta.resolve('tsx'), path.join(import.meta.dirname, 'operator.ts')];

function itKeepsTheContract(names: object, spawn: (words: string[]) => Running, waitHealthy: () => Promise<void>) {
  for (const clause of Object.keys(CLAUSES))
    it(clause, async () => {
      outputOf('the clause', await spawn([...OPERATOR, JSON.stringify(names), clause]).ended);
      await waitHealthy();
    });
}

describe('the platform of ssh hosts', () => {
  const bed = useBed({ product: 'etcd', electionMs: 500 });
  const names = { host: ['etcd-1', 'etcd-2', 'etcd-3'] };
  itKeepsTheContract(
    names,
    (words) => bed().spawnOnLaptop(words),
    () => bed().waitHealthy(),
  );
});

describe('the platform of pods', () => {
  const bed = useKubernetes('etcd');
  let etcd;
  before(async () => void (etcd = await bed().deploy('etcd', { namespace: 'contract' })));
  itKeepsTheContract(
    { statefulset: 'contract/etcd' },
    (words) => bed().spawnOnLaptop(words),
    () => etcd.waitHealthy(),
  );
});

for (const engine of ['docker', 'podman'] as const)
  describe(`the platform of containers in ${engine}`, () => {
    const bed = useContainers(engine);
    let etcd;
    before(async () => {
      etcd = await new EtcdContainers(bed(), await onOneMachine(bed().machines[0], 'etcd', 2379)).start();
    });
    const spawn = ([, ...words]: string[]) =>
      bed().machines[0].spawn([
        'env',
        '-C',
        bed().file('work'),
        `HOME=${bed().file('work')}`,
        process.execPath,
        ...words,
      ]);
    itKeepsTheContract({ container: ['etcd-1', 'etcd-2', 'etcd-3'] }, spawn, () => etcd.assertWhole());
  });
