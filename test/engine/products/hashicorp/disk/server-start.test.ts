import assert from 'node:assert/strict';
import fs from 'node:fs';
import { assessMember } from '../../../../../src/engine/cluster/disks/verdict.ts';
import { raftBoltdbReader } from '../../../../../src/engine/products/hashicorp/disk/raft-boltdb/reader.ts';
import { CONSUL_DISKS, layConsulDisk } from '../../../../helpers/consul-disks.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

describe('whether Consul starts, as the reader says it', () => {
  let top: string;
  beforeEach(() => void (top = temporaryDirectory('consul-disk-')));
  afterEach(() => fs.rmSync(top, { recursive: true }));

  for (const disk of CONSUL_DISKS) {
    it(`${disk.name}: ${disk.starts === null ? 'not known' : disk.starts ? 'yes' : `no, ${disk.says ?? 'it crashes'}`}`, () => {
      const { report, findings } = raftBoltdbReader.read(layConsulDisk(disk, top), {});
      assert.deepEqual([report.serverStarts, report.serverSays], [disk.starts, disk.says]);
      const errors = findings.filter((finding) => finding.severity === 'error');
      if (disk.starts === false) {
        assert.ok(
          errors.some((error) => error.message.includes(disk.says ?? '')),
          'an error says it with the words of the server',
        );
        assert.equal(assessMember(report, findings).isWhole, false);
      }
      if (errors.length > 0) assert.notEqual(report.health, 'ok');
    });
  }
});
