import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { BoltFile } from '../../../../../../src/engine/formats/bbolt/file.ts';
import { FileSource } from '../../../../../../src/engine/system/file-source.ts';
import { raftBoltdbReader } from '../../../../../../src/engine/products/hashicorp/disk/raft-boltdb/reader.ts';
import { assessMember } from '../../../../../../src/engine/cluster/disks/verdict.ts';
import { CONSUL_DISKS, layConsulDisk } from '../../../../../helpers/consul-disks.ts';
import { temporaryDirectory } from '../../../../../helpers/temporary-directory.ts';

describe('a meta page of raft.db is lost', () => {
  let top: string;
  beforeEach(() => void (top = temporaryDirectory('lost-commit-')));
  afterEach(() => fs.rmSync(top, { recursive: true }));

  /** The disk without the meta page of its newest commit, or of the one before. */
  function without(which: 'newest' | 'older'): ReturnType<typeof raftBoltdbReader.read> {
    const [whole] = CONSUL_DISKS;
    assert.ok(whole);
    const directory = layConsulDisk(whole, top);
    const file = path.join(directory, 'raft/raft.db');
    let at: number;
    {
      using source = FileSource.open(file);
      const { current, pageSize } = BoltFile.open(source);
      at = (which === 'newest' ? current.page : 1 - current.page) * pageSize;
    }
    const bytes = fs.readFileSync(file);
    fs.writeFileSync(file, bytes.fill(0, at, at + 4096));
    return raftBoltdbReader.read(directory, {});
  }

  it('of the newest commit: what it wrote is missing, and the disk proves nothing of it', () => {
    const { report, findings } = without('newest');
    assert.equal(report.lastEntry.index, 91);
    assert.match(
      findings.find((finding) => finding.rule === 'bolt-commit-lost')?.message ?? '',
      /^entry 92 was written by a commit/,
    );
    const { isWhole, standing } = assessMember(report, findings);
    assert.deepEqual([isWhole, standing], [false, 'missing']);
  });

  it('of the one before: nothing is missing', () => {
    const { report, findings } = without('older');
    assert.deepEqual([report.lastEntry.index, report.health], [92, 'torn-tail']);
    assert.deepEqual(
      findings.filter((finding) => finding.severity === 'error'),
      [],
    );
  });
});
