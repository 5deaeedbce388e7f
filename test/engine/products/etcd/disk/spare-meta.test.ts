import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { assessMember } from '../../../../../src/engine/cluster/disks/verdict.ts';
import { etcdReader } from '../../../../../src/engine/products/etcd/disk/reader.ts';
import { copyMember } from '../../../../helpers/corpus.ts';

const PAGE = 4096;

/** bbolt keeps two meta pages and goes on with either; what the older one lacks is in the log. Etcd 3.4 and 3.5 serve all keys then. */
describe('a db with one meta page lost', () => {
  for (const page of [0, 1])
    it(`is whole without page ${page}, and says so`, () => {
      const directory = copyMember('etcd/healthy-3530', 'n1');
      try {
        const file = fs.openSync(path.join(directory, 'member/snap/db'), 'r+');
        fs.writeSync(file, Buffer.alloc(PAGE), 0, PAGE, page * PAGE);
        fs.closeSync(file);
        const { report, findings } = etcdReader.read(directory, {});
        assert.deepEqual([report.health, report.serverStarts], ['ok', true]);
        assert.ok(findings.some(({ rule, severity }) => rule === 'db-meta-bad' && severity === 'warn'));
        assert.equal(assessMember(report, findings).isWhole, true);
      } finally {
        fs.rmSync(path.dirname(directory), { recursive: true, force: true });
      }
    });
});
