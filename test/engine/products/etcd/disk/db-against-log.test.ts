import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { BoltFile } from '../../../../../src/engine/formats/bbolt/file.ts';
import { bytesField } from '../../../../../src/engine/formats/protobuf-writer.ts';
import type { LogRecord } from '../../../../../src/engine/model/reading.ts';
import { findDifferences } from '../../../../../src/engine/products/etcd/disk/db-against-log.ts';
import { etcdReader } from '../../../../../src/engine/products/etcd/disk/reader.ts';
import { FileSource } from '../../../../../src/engine/system/file-source.ts';
import { writeBolt } from '../../../../helpers/bbolt-writer.ts';
import { copyMember } from '../../../../helpers/corpus.ts';
import { layLoggedMember } from '../../../../helpers/etcd-logged-member.ts';
import { confChange, EtcdWalWriter, putRequest } from '../../../../helpers/etcd-wal-writer.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

describe("etcd's db against its log", () => {
  let member = '';
  const db = (): string => path.join(member, 'member/snap/db');
  afterEach(() => fs.rmSync(path.dirname(member), { recursive: true, force: true }));

  it('reports a changed bit in a value', () => {
    member = copyMember('etcd/healthy-3530', 'n1');
    using source = FileSource.open(db());
    const rows = [...(BoltFile.open(source).bucket('key')?.items() ?? [])].filter(({ value }) => value.length > 100);
    const { value, byteOffset } = rows.at(-1) ?? assert.fail('no large value');
    const bytes = fs.readFileSync(db());
    const at = bytes.indexOf(value, byteOffset) + value.length - 20;
    bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
    fs.writeFileSync(db(), bytes);
    const { report, findings } = etcdReader.read(member, {});
    const errors = findings.filter(({ severity }) => severity === 'error');
    assert.deepEqual(
      errors.map((finding) => [finding.rule, finding.file, finding.byteOffset]),
      [['db-differs-from-log', 'member/snap/db', byteOffset]],
    );
    assert.deepEqual([report.health, report.serverStarts], ['damaged', true]);
  });

  it('reports a field of the wrong wire type without the help of the log', () => {
    member = copyMember('etcd/healthy-3530', 'n1');
    using source = FileSource.open(db());
    const [row] = BoltFile.open(source).bucket('key')?.items() ?? [];
    assert.ok(row);
    const bytes = fs.readFileSync(db());
    bytes[bytes.indexOf(row.value, row.byteOffset)] = 0x1a; // the key becomes field 3, which is a number
    fs.writeFileSync(db(), bytes);
    assert.ok(etcdReader.read(db(), {}).findings.some(({ rule }) => rule === 'db-page-bad'));
  });

  it('does not count a snapshot for entries that neither the db nor the log holds', () => {
    member = copyMember('etcd/healthy-3530', 'n1');
    const [entry] = etcdReader.read(member, { depth: 'log' }).records({ from: 50, to: 50 });
    assert.ok(entry?.type === 'entry');
    const log = fs.openSync(path.join(member, entry.file), 'r+');
    fs.writeSync(log, Buffer.alloc(4096), 0, 4096, entry.byteOffset);
    fs.closeSync(log);
    fs.rmSync(db());
    const { report } = etcdReader.read(member, {});
    assert.ok(report.snapshots.some(({ index, status }) => index > 50 && status !== 'bad'));
    assert.deepEqual([report.startable.ok, report.lastEntry.index], [true, 49]);
  });

  it('accepts the row of a write that a forced start has cut from a made log', () => {
    const puts = ['a', 'b', 'c', 'cut', 'later'].map((key) => ({ key, value: Buffer.from(`value of ${key}`) }));
    member = layLoggedMember(path.join(temporaryDirectory('db-against-log-'), 'n1'), [], puts);
    const log = new EtcdWalWriter(path.join(member, 'member/wal'));
    for (const [at, { key, value }] of puts.entries()) {
      log.entry({ term: 2, index: at + 1, data: putRequest(key, value) });
      if (key === 'cut') log.entry({ term: 2, index: at + 1, type: 1, data: confChange(1, '3') });
    }
    log.state(2, '1', puts.length);
    log.close(4096);
    const { cutCommands, findings } = etcdReader.read(member, {});
    assert.deepEqual(cutCommands, { from: 4, to: 4 });
    assert.ok(!findings.some(({ rule }) => rule === 'db-differs-from-log'));
  });

  describe('with made rows and entries', () => {
    type Pair = readonly [key: string, value: string];
    const put = ([key, value]: Pair): Buffer => Buffer.concat([bytesField(1, key), bytesField(2, value)]);
    const plain = (pair: Pair): Buffer => bytesField(4, put(pair));
    const inTransaction = (pair: Pair): Buffer => bytesField(6, bytesField(2, bytesField(2, put(pair))));
    const others = ['a', 'b', 'c'].map((key): Pair => [key, `value of ${key}`]);

    /** The rows have the revisions from 2 on, and the entries the indexes from 1 on. */
    function changed(rows: readonly Pair[], entries: readonly Buffer[], isFromFirst = false) {
      member = path.join(temporaryDirectory('db-against-log-'), 'db');
      const items = rows.map(([key, value], at) => {
        const revision = Buffer.alloc(17).fill('_', 8, 9);
        revision.writeUInt32BE(at + 2, 4);
        return [revision, Buffer.concat([bytesField(1, key), bytesField(5, value)])] as const;
      });
      writeBolt(member, [{ name: 'key', items }]);
      const records = entries.map((data, at): LogRecord => {
        return { type: 'entry', index: at + 1, term: 2, kind: 'command', file: '', byteOffset: 0, bytes: 0, data };
      });
      const position = { consistentIndex: entries.length, revision: rows.length + 1, compactRevision: -1 };
      const state = { ...position, alarms: [], authEnabled: false };
      const { changedRows } = findDifferences({ path: member, name: 'db' }, state, records, isFromFirst);
      return changedRows.map(({ revision, index }) => [revision, index]);
    }

    it('finds a changed value of a transaction', () =>
      assert.deepEqual(changed([...others, ['k', '5']], [...others, ['k', '4'] as const].map(inTransaction)), [
        [5, 4],
      ]));

    it('finds a changed key in the first row of a complete log', () =>
      assert.deepEqual(changed([['j', 'value']], [plain(['k', 'value'])], true), [[2, 1]]));

    it('accepts a row from before the log that a failed transaction would have changed', () =>
      assert.deepEqual(changed([['k', '4'], ...others], [inTransaction(['k', '5']), ...others.map(plain)]), []));

    it('accepts older rows that equal later puts', () => {
      const failed = Array.from({ length: 4 }, () => inTransaction(['k', '5']));
      assert.deepEqual(changed([...others, ['k', '4'], ...others], [...failed, ...others.map(plain)]), []);
    });
  });
});
