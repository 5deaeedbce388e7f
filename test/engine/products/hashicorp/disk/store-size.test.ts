import assert from 'node:assert/strict';
import { grownFinding } from '../../../../../src/engine/products/hashicorp/disk/bolt-findings.ts';
import { scanLog, type ScannedLog } from '../../../../../src/engine/products/hashicorp/disk/log-scan.ts';
import type { LogEntry } from '../../../../../src/engine/model/reading.ts';

const file = { name: 'raft.db', size: 200e6, freeBytes: null };

function logOf(...indexes: number[]): ScannedLog {
  const entry = (index: number): LogEntry => ({
    type: 'entry',
    index,
    term: 1,
    kind: 'command',
    file: file.name,
    byteOffset: 0,
    bytes: 1000,
    data: Buffer.alloc(0),
  });
  return scanLog(indexes.map(entry), { snapshotIndex: 0, newestFile: file.name });
}

describe('a log file that has grown', () => {
  const cases: [
    name: string,
    change: Partial<{ size: number; freeBytes: number }>,
    log: ScannedLog,
    isTold: boolean,
  ][] = [
    ['most of it is listed as free', { freeBytes: 190e6 }, logOf(1, 2), true],
    ['half of it is free', { freeBytes: 100e6 }, logOf(1, 2), false],
    ['it is small', { size: 1e6, freeBytes: 1e6 }, logOf(1, 2), false],
    ['its free pages are not listed, and its entries are few', {}, logOf(1, 2), true],
    ['they are not listed, and older entries were not counted', {}, logOf(1, 2, 9), false],
  ];
  for (const [name, change, log, isTold] of cases)
    it(`${name}: ${isTold ? 'told' : 'not told'}`, () => {
      assert.deepEqual(
        grownFinding({ ...file, ...change }, log).map((finding) => finding.rule),
        isTold ? ['store-grown'] : [],
      );
    });

  it('offers a replacement only where the other voters have a majority', () => {
    const offers = [1, 2, 3].map((voters) =>
      grownFinding(file, logOf(1, 2), voters)[0]?.fix.includes('member replace'),
    );
    assert.deepEqual(offers, [false, false, true]);
  });
});
