import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { raftBoltdbReader } from '../../../../src/engine/products/hashicorp/disk/raft-boltdb/reader.ts';
import { collectEvidence } from '../../../../src/engine/cluster/pick/collect.ts';
import { examine } from '../../../../src/engine/cluster/pick/pick.ts';
import { copyMember } from '../../../helpers/corpus.ts';

const keyOf = (fill: number): string => Buffer.alloc(32, fill).toString('base64');

/** Makes a server for each keyring, and returns who is reported and who is to be started. */
function pickWith(...rings: number[][]): unknown[] {
  const evidences = rings.map((ring, at) => {
    const label = `consul-${at + 1}`;
    const member = copyMember('consul/quorum-loss-187', 'consul-2');
    try {
      const id = raftBoltdbReader.read(member, {}).report.confState?.voters[at];
      fs.writeFileSync(path.join(member, 'node-id'), id ?? '');
      fs.mkdirSync(path.join(member, 'serf'), { recursive: true });
      fs.writeFileSync(path.join(member, 'serf/local.keyring'), JSON.stringify(ring.map(keyOf)));
      return collectEvidence(raftBoltdbReader.read(member, {}), { label, tool: 'test' });
    } finally {
      fs.rmSync(path.dirname(member), { recursive: true, force: true });
    }
  });
  assert.ok(!JSON.stringify(evidences).includes(keyOf(1)));
  const { findings, report } = examine(evidences);
  const mustCorrect = findings.some(
    ({ rule, member }) => rule === 'keyrings-differ' && report.nothingToRecover?.start.includes(member ?? ''),
  );
  assert.match(report.nothingToRecover?.statement ?? '', mustCorrect ? /correct the gossip keys of/ : /as they are/);
  return [
    findings.filter(({ rule }) => rule === 'keyrings-differ').map(({ member }) => member),
    report.nothingToRecover?.start,
  ];
}

describe('made gossip keyrings of several servers', () => {
  const all = ['consul-1', 'consul-2', 'consul-3'];

  it('leaves out the server with another key', () =>
    assert.deepEqual(pickWith([2], [1], [1]), [['consul-1'], ['consul-2', 'consul-3']]));

  it('accepts a rotation that is under way', () => assert.deepEqual(pickWith([2, 1], [1, 2], [1, 2, 3]), [[], all]));

  it('asks for no recovery if no majority shares a key', () => assert.deepEqual(pickWith([1], [2], [3]), [all, all]));
});
