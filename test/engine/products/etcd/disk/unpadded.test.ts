import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { etcdReader } from '../../../../../src/engine/products/etcd/disk/reader.ts';
import { copyOf, readCase } from '../../../../helpers/read-cases.ts';

const SEGMENT = 'member/wal/0000000000000000-0000000000000000.wal';

// etcd 2.0 to 2.2 put no zeros behind a record; the checksums and everything else are as today.
describe('etcd logs with records that are not padded', () => {
  let member: string;
  beforeEach(() => void (member = copyOf(readCase('unpadded-records', 'cp-1'))));
  afterEach(() => fs.rmSync(path.dirname(member), { recursive: true, force: true }));
  const change = (edit: (bytes: Buffer) => Buffer): void => {
    const file = path.join(member, SEGMENT);
    fs.writeFileSync(file, edit(fs.readFileSync(file)));
  };

  it('are read to their end', () => {
    const { report } = etcdReader.read(member, {});
    assert.deepEqual([report.health, report.log.lastIndex, report.log.entries], ['ok', 60, 60]);
  });

  it('end in an unfinished record, a hard state', () => {
    change((bytes) => bytes.subarray(0, -3));
    const { report } = etcdReader.read(member, {});
    assert.deepEqual([report.health, report.log.lastIndex], ['torn-tail', 60]);
  });

  it('are read on behind damage', () => {
    const records = [...etcdReader.read(member, {}).records({ from: 30, to: 30 })];
    const at = records[0]?.byteOffset as number;
    change((bytes) => {
      bytes[at + 30] = (bytes[at + 30] as number) ^ 0xff;
      return bytes;
    });
    const { report } = etcdReader.read(member, {});
    assert.equal(report.health, 'damaged');
    assert.deepEqual(
      report.damage.map(({ fromIndex, toIndex, tail }) => [fromIndex, toIndex, tail?.index]),
      [[30, 30, 60]],
    );
  });
});
