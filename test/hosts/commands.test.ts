import assert from 'node:assert/strict';
import { etcdBinaries } from '../helpers/etcd-binaries.ts';
import { useBed } from './bed/bed.ts';
import { etcdInstaller } from './bed/products/etcd.ts';
import { HOST_CASES, HostOperator, NEXT_RELEASE } from './command-cases.ts';

describe('every command that takes --host, on one cluster of etcd', function () {
  this.timeout(600_000);
  const bed = useBed({
    product: etcdInstaller('3.4'),
    spares: 1,
    // Some cases compare the leader before and after a command, so a busy machine must not cause an election.
    electionMs: 1500,
    customize: (disk) => disk.share(etcdBinaries('3.5'), NEXT_RELEASE),
  });
  before(() => bed().put('kept', 'yes'));

  for (const each of HOST_CASES)
    it(each.title, async () => {
      const operator = new HostOperator(bed());
      await each.run(operator);
      assert.deepEqual([...operator.typed].toSorted(), each.commands);
    });
});
