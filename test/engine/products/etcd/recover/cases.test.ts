import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { etcdReader } from '../../../../../src/engine/products/etcd/disk/reader.ts';
import { RECOVER_CASES, unpackRecoverCase } from './cases.ts';
import { failures, stage } from './staged.ts';

describe('etcd members whose log cannot simply be continued', () => {
  for (const recovered of RECOVER_CASES) {
    it(`${recovered.folder}, ${recovered.member}: rebuilt by itself, alone, and read back`, async () => {
      const source = unpackRecoverCase(recovered);
      const { draft, directory, parent, checks } = await stage(source, {}, 'log');
      try {
        assert.deepEqual(failures(checks), []);
        assert.equal(draft.kind, 'etcd-rebuild');
        assert.match(draft.notes.join(' '), recovered.why);
        const { report } = etcdReader.read(directory, {});
        assert.deepEqual([report.serverStarts, report.confState?.voters.length], [true, 1]);
        assert.equal(report.confState?.members[0]?.addresses.length, 1);
      } finally {
        for (const root of [path.dirname(source), parent]) fs.rmSync(root, { recursive: true, force: true });
      }
    });
  }
});
