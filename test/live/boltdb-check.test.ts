import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type BoltPair, writeFreshBolt } from '../../src/engine/formats/bbolt/write/fresh-file.ts';
import { boltCheck, goRaftMissing } from '../helpers/go-raft.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

function* numbered(count: number, valueBytes: (at: number) => number): Generator<BoltPair> {
  for (let at = 1; at <= count; at++) {
    const key = Buffer.alloc(8);
    key.writeBigUInt64BE(BigInt(at));
    yield [key, Buffer.alloc(valueBytes(at), at % 251)];
  }
}

describe('a fresh bbolt file', () => {
  const directory = temporaryDirectory('raft-inspector-boltdb-');
  after(() => fs.rmSync(directory, { recursive: true, force: true }));

  it("passes boltdb's own check with levels and overflow", function () {
    skipWithout(this, goRaftMissing());
    const file = path.join(directory, 'x.db');
    writeFreshBolt(file, [
      { name: 'logs', items: numbered(40_000, (at) => (at % 5000 === 0 ? 20_000 : at % 150)) },
      { name: 'conf', items: [[Buffer.from('CurrentTerm'), Buffer.from('12345678')]] },
      { name: 'empty', items: [] },
    ]);
    assert.equal(boltCheck(directory), null);
    const bytes = fs.readFileSync(file);
    // A page of the tree also claims the next one as its overflow. The check reports that, and does not crash on it.
    bytes.writeUInt32LE(1, 4 * 4096 + 12);
    fs.writeFileSync(file, bytes);
    assert.equal(boltCheck(directory), 'x.db: page 5: multiple references');
  });
});
