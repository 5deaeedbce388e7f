import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Timeline } from '../../../../src/engine/workflows/inspect/timeline.ts';
import { raftBoltdbReader } from '../../../../src/engine/products/hashicorp/disk/raft-boltdb/reader.ts';
import { evidenceText, sealEvidence, type Evidence } from '../../../../src/engine/model/evidence.ts';
import type { MemberReport } from '../../../../src/engine/model/member-report.ts';
import type { PickReport } from '../../../../src/engine/model/pick-report.ts';
import { collectEvidence } from '../../../../src/engine/cluster/pick/collect.ts';
import { comparePair } from '../../../../src/engine/cluster/pick/divergence.ts';
import { stateDifference } from '../../../../src/engine/cluster/pick/states.ts';
import { runCli, runJson } from '../../../helpers/cli.ts';
import { layVaultDisk, type MadeVault } from '../../../helpers/vault-disks.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

describe('sound disks are not called corrupt (made disks)', () => {
  let root: string;
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-sound-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  const disk = (name: string, made: MadeVault): string => layVaultDisk(path.join(root, name), made);
  const trio = (): string[] => [0, 1, 2].map((node) => disk(`v${node + 1}`, { node, last: 60 + node }));
  const evidenceOf = (place: string): Evidence => collectEvidence(raftBoltdbReader.read(place, {}), { tool: 'test' });

  /** As the released versions wrote it: without the digest of the first command, and without the state. */
  function olderEvidenceFile(place: string): string {
    const { log, report, ...rest } = evidenceOf(place);
    const { firstCommand: _, ...olderLog } = log;
    const older = sealEvidence({ ...rest, log: olderLog, report: { ...report, state: null } });
    fs.writeFileSync(`${place}.json`, evidenceText(older));
    return `${place}.json`;
  }

  it('leaves the entry 1 that each Vault node wrote for itself out of every comparison', () => {
    const places = trio();
    for (const words of ['recover compare', 'inspect fsck', 'inspect member']) {
      const { code, envelope } = runJson([...words.split(' '), ...places]);
      assert.deepEqual([code, envelope.findings.filter(({ severity }) => severity !== 'info')], [0, []], words);
    }
    assert.deepEqual(runJson<Timeline>(['inspect', 'timeline', ...places]).envelope.data.splits, []);
    for (const named of [places, places.map(olderEvidenceFile)]) {
      const { code, envelope } = runJson<PickReport>(['recover', 'pick', ...named]);
      const { loss, divergence, nothingToRecover } = envelope.data;
      assert.deepEqual([code, loss.verdict, divergence, nothingToRecover?.start], [0, 'none', [], ['v1', 'v2', 'v3']]);
    }
  });

  it('plans new addresses for a young Vault cluster', () => {
    const moves = [1, 2, 3].flatMap((n) => ['--new-address', `v${n}=127.0.1.${n}:8201`]);
    const ran = runCli(['recover', 'plan', ...trio(), ...moves], { cwd: root });
    assert.equal(ran.code, 0, ran.stderr);
  });

  it('still refuses the disk of another Vault cluster whose nodes have the same names', () => {
    const places = [disk('v1', {}), disk('v2', { node: 1, cluster: 'b' })];
    for (const named of [places, places.map(olderEvidenceFile)]) {
      const { code, envelope } = runJson<PickReport>(['recover', 'pick', ...named]);
      assert.deepEqual([code, envelope.data.source, envelope.data.divergence[0]?.index], [9, null, 3]);
    }
  });

  it('tells two Vault clusters apart by evidence whose last entries do not overlap', () => {
    const long = evidenceOf(disk('v1', { last: 1400, valueBytes: 16 }));
    const short = (cluster: string): Evidence => evidenceOf(disk(cluster, { node: 1, cluster, valueBytes: 16 }));
    assert.equal(comparePair(long, short('a')).conflict, null);
    assert.equal(comparePair(long, short('b')).conflict?.index, 3);
  });

  it('does not take an equal entry 1 as a sign that two Vault disks belong together', () => {
    const pair = comparePair(evidenceOf(disk('a', {})), evidenceOf(disk('b', { last: 1, applied: 0 })));
    assert.deepEqual([pair.common, pair.commonPrefixEnd], [0, null]);
  });

  it('lets the revision of an embedded member fall and jump, but not that of etcd', () => {
    const { report } = evidenceOf(disk('any', {}));
    const at = (store: MemberReport['store'], appliedIndex: number, revision: number, hash: string): MemberReport => ({
      ...report,
      store,
      software: null,
      appliedIndex,
      state: { revision, keys: 1, hash, bytes: 0 },
    });
    assert.equal(stateDifference(at('native', 40, 40, 'aa'), at('native', 41, 7, 'bb')), null);
    assert.equal(stateDifference(at('native', 41, 7, 'bb'), at('native', 42, 42, 'cc')), null);
    assert.match(stateDifference(at('native', 41, 7, 'bb'), at('native', 41, 7, 'cc')) ?? '', /different data/);
    assert.match(stateDifference(at('etcd', 40, 40, 'aa'), at('etcd', 41, 7, 'bb')) ?? '', /one history/);
    assert.match(stateDifference(at('etcd', 41, 7, 'bb'), at('etcd', 42, 42, 'cc')) ?? '', /one history/);
  });
});
