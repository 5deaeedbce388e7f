import assert from 'node:assert/strict';
import { normalizeFacts } from '../../../../src/engine/cluster/pick/facts.ts';
import { examine } from '../../../../src/engine/cluster/pick/pick.ts';
import { disk } from '../../workflows/recover/build.ts';

const IDS = ['8e9e05c52164694d', '1a6368c5a81f29f2', 'cda0'] as const;

/** An etcd member of three, as its log tells; `cafe` is the name of the third. */
function member(id: string) {
  const members = IDS.map((id, at) => ({
    id: id,
    name: ['n1', 'n2', 'CAFE'][at] ?? null,
    addresses: [],
    role: 'voter' as const,
  }));
  const confState = { voters: [...IDS], learners: [], index: 3, pending: false, members };
  return disk({
    label: 'a',
    runs: [[2, 1, 40]],
    commit: 40,
    configurations: [[3, ...IDS]],
    report: { memberId: id, clusterId: 'f00dfeed01', confState },
  });
}

describe('ids that an operator types', () => {
  const evidences = [member(IDS[0])];

  for (const word of ['1A6368C5A81F29F2', '0x1a6368c5a81f29f2', '0X1A6368C5A81F29F2'])
    it(`are those of etcd as ${word}`, () => {
      assert.deepEqual(normalizeFacts({ dead: [word] }, evidences).dead, [IDS[1]]);
      assert.deepEqual(normalizeFacts({ ids: { a: word } }, evidences).ids, { a: IDS[1] });
    });

  it('may have the zeros that etcd leaves out', () => {
    assert.deepEqual(normalizeFacts({ dead: ['000000000000CDA0'] }, evidences).dead, ['cda0']);
  });

  it('give way to the name of a member', () => {
    assert.deepEqual(normalizeFacts({ dead: ['CAFE', 'n2'] }, evidences).dead, ['CAFE', 'n2']);
  });

  it('find the cluster that is meant', () => {
    assert.equal(examine(evidences, { clusterId: '0xF00DFEED01' }).report.source, 'a');
  });
});
