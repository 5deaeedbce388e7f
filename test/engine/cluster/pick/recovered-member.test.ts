import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { Evidence } from '../../../../src/engine/model/evidence.ts';
import { etcdReader } from '../../../../src/engine/products/etcd/disk/reader.ts';
import { collectEvidence } from '../../../../src/engine/cluster/pick/collect.ts';
import { examine } from '../../../../src/engine/cluster/pick/pick.ts';
import { unpackMember } from '../../../helpers/corpus.ts';
import { stage } from '../../products/etcd/recover/staged.ts';
import { evidenceOf, removeDisks, server, THREE } from '../../workflows/recover/made-disks.ts';

/** What a recovery made is the beginning of another history: beside disks of the old one it proves nothing. */
describe('a member that this tool recovered', () => {
  let parent: string | null = null;

  afterEach(() => {
    if (parent !== null) fs.rmSync(parent, { recursive: true, force: true });
    parent = null;
    removeDisks();
  });

  it('does not count for the proof where its log was made anew (etcd)', async () => {
    const read = (directory: string, label: string): Evidence =>
      collectEvidence(etcdReader.read(directory, {}), { label, tool: 'test' });
    const staged = await stage(unpackMember('etcd/healthy-3530', 'n1'), { newClusterId: 'new', randomHex: () => '5' });
    ({ parent } = staged);
    const recovered = read(staged.directory, 'n1');
    assert.equal(recovered.report.restored, true);
    assert.ok(
      recovered.findings.some(({ rule, message }) => rule === 'restored-member' && /were rebuilt/.test(message)),
    );
    const old = read(unpackMember('etcd/healthy-3530', 'n2'), 'n2');
    assert.equal(old.report.restored, false);
    // Where the cluster id was kept, nothing else tells the two apart.
    recovered.report.clusterId = old.report.clusterId;
    const { surveys, report } = examine([recovered, old]);
    assert.match(surveys.find(({ member }) => member.label === 'n1')?.whyNot ?? '', /or recovered/);
    assert.notEqual(report.loss.verdict, 'none');
  });

  it('is known by its empty log and the lone server of its snapshot (hashicorp/raft)', () => {
    const snapshots = [{ term: 4, index: 90, servers: [server('node-1')], configurationIndex: 1 }];
    const recovered = evidenceOf('node-1', { runs: [], currentTerm: 4, snapshots });
    const grown = evidenceOf('node-2', { runs: [[4, 60, 99]], currentTerm: 4, snapshots });
    const usual = evidenceOf('node-3', { runs: [[1, 1, 9]], servers: { 1: THREE }, currentTerm: 1 });
    assert.deepEqual(
      [recovered, grown, usual].map(({ report }) => report.restored),
      [true, undefined, undefined],
    );
  });
});
