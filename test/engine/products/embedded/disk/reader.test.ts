import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { encodeLockRecord } from '../../../../../src/engine/system/lock-record.ts';
import { decodeNativeEntry } from '../../../../../src/engine/products/embedded/disk/kv-commands.ts';
import { DataLock } from '../../../../../src/engine/system/data-lock.ts';
import { detectReader } from '../../../../helpers/readers.ts';
import { identityOf, NativeWriter, threeMembers } from '../../../../helpers/native-writer.ts';
import { treeFingerprint } from '../../../../helpers/tree-fingerprint.ts';
import { writeMember, read, copyOf, indexesOf, range, LAST } from './sample-member.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';
import { skipUnlessLinux } from '../../../../helpers/linux-only.ts';

const scratch = temporaryDirectory('native-reader-');
after(() => fs.rmSync(scratch, { recursive: true, force: true }));

describe('native reader', () => {
  const sample = path.join(scratch, 'sample');
  before(() => writeMember(sample));

  it('reads a healthy member: positions, terms, vote, configuration, snapshot and state', () => {
    const { report, findings, configurations } = read(sample);
    assert.deepEqual(findings, []);
    assert.equal(report.health, 'ok');
    assert.deepEqual(report.startable, { ok: true });
    assert.deepEqual(
      [report.clusterId, report.generation, report.memberId, report.name, report.software?.name],
      ['c1', 1, 'n1', 'name-n1', 'raft-inspector'],
    );
    assert.deepEqual(report.hardState, { currentTerm: 5, votedFor: 'n3', commitIndex: 40 });
    assert.deepEqual(report.lastEntry, { term: 4, index: LAST });
    assert.deepEqual(report.log.termRuns, [
      { term: 1, first: 1, last: 22 },
      { term: 2, first: 23, last: 39 },
      { term: 4, first: 40, last: LAST },
    ]);
    assert.deepEqual(report.log.byKind, { command: 58, noop: 2, confChange: 1 });
    assert.deepEqual(
      [report.commitFloor, report.appliedIndex, report.inDoubt],
      [40, 40, { from: 41, to: LAST, entries: 21 }],
    );
    assert.deepEqual(
      report.snapshots.map(({ term, index, status }) => [term, index, status]),
      [[2, 25, 'verified']],
    );
    assert.deepEqual(report.confState?.voters, ['n1', 'n2', 'n3']);
    assert.deepEqual(report.confState?.members[1], {
      id: 'n2',
      name: 'name-n2',
      addresses: ['127.0.0.1:7002'],
      role: 'voter',
    });
    assert.deepEqual([report.state?.keys, report.state?.revision, report.checked], [29, 40, 'checksums']);
    assert.match(String(report.state?.hash), /^[0-9a-f]{64}$/);
    assert.deepEqual(
      configurations.map(({ index, change, source }) => [index, change, source]),
      [[1, 'configuration of 3', 'log']],
    );
  });

  it('walks the log, from any entry to any other, with times, places and chain hashes', () => {
    const reading = read(sample);
    const bytes = fs.readFileSync(path.join(sample, 'raft/data.mdb'));
    const all = [...reading.records()];
    assert.deepEqual(indexesOf(all), range(1, LAST));
    for (const record of all) {
      assert.equal(record.type, 'entry');
      if (record.type !== 'entry') continue;
      assert.equal(bytes.readUInt32BE(record.byteOffset + 4), record.index, 'the offset is that of the entry record');
      assert.equal(record.extensions?.length, 16);
      if (record.index > 1) assert.match(record.appendedAt ?? '', /^2026-01-02T/);
    }
    for (const [from, to] of [
      [1, 1],
      [5, 14],
      [12, 21],
      [20, 50],
      [61, 61],
      [61, 70],
    ] as const) {
      assert.deepEqual(indexesOf(reading.records({ from, to })), range(from, Math.min(to, LAST)));
    }
  });

  it('decodes the commands of kv and the configuration, and calls the rest undecodable', () => {
    const entries = [...read(sample).records({ from: 1, to: 14 })].flatMap((record) =>
      record.type === 'entry' ? [{ ...record, data: Uint8Array.from(record.data) }] : [],
    );
    const shown = entries.map((entry) => decodeNativeEntry(entry));
    assert.deepEqual([shown[0]?.op, shown[0]?.detail, shown[1]?.op], ['configuration', 'voters n1 n2 n3', 'noop']);
    assert.deepEqual([shown[2]?.op, shown[2]?.key, shown[2]?.valueBytes], ['put', 'a0', 3]);
    const [first] = entries;
    assert.ok(first);
    for (const kind of ['command', 'confChange'])
      assert.equal(decodeNativeEntry({ ...first, kind, data: Uint8Array.of(9, 9) }).undecodable, true);
  });

  it('is found by the data directory and by raft/ alone, and by what lies beside a destroyed log', () => {
    assert.equal(detectReader(sample)?.store, 'native');
    assert.equal(read(path.join(sample, 'raft')).report.lastEntry.index, LAST);
    const alone = path.join(scratch, 'alone');
    fs.cpSync(path.join(sample, 'raft'), alone, { recursive: true });
    assert.equal(detectReader(alone)?.store, 'native');
    const { report } = read(alone);
    assert.deepEqual([report.lastEntry.index, report.snapshots.length], [LAST, 1]);
    assert.equal(report.snapshots[0]?.status, 'unverifiable', 'the snapshot is named, and not at hand');
    for (const what of [(file: string) => fs.rmSync(file), (file: string) => fs.writeFileSync(file, '')]) {
      const copy = copyOf(sample, 'no-log');
      what(path.join(copy, 'raft/data.mdb'));
      assert.equal(detectReader(copy)?.store, 'native');
      const lost = read(copy);
      assert.equal(lost.report.health, 'unreadable');
      assert.equal(lost.report.startable.ok, false);
      assert.deepEqual(
        lost.findings.filter((finding) => finding.rule === 'log-unreadable').map((finding) => finding.file),
        ['raft/data.mdb'],
      );
      assert.deepEqual([...lost.records()], []);
    }
    assert.equal(detectReader(path.join(sample, 'snapshots')), null);
  });

  it('touches nothing: names, sizes, times and bytes stay, and no lock file appears', () => {
    const copy = copyOf(sample, 'untouched');
    fs.rmSync(path.join(copy, 'raft/lock.mdb'), { force: true });
    fs.rmSync(path.join(copy, 'state/lock.mdb'), { force: true });
    const before = treeFingerprint(copy, 'bytes');
    const reading = read(copy);
    assert.equal(indexesOf(reading.records()).length, LAST);
    assert.deepEqual(treeFingerprint(copy, 'bytes'), before);
  });

  it('sees who runs on it by the lock file, and is not fooled by one that is over', function () {
    skipUnlessLinux(this, '/proc');
    const copy = copyOf(sample, 'locked');
    const own = { pid: process.pid, startTicks: 0, host: os.hostname(), bootId: '', since: '2026-01-01T00:00:00.000Z' };
    const cases = [
      { lock: own, running: { pid: process.pid }, told: 0 },
      { lock: { ...own, startTicks: 1 }, running: null, told: 0 },
      { lock: { ...own, pid: 4_194_300 }, running: null, told: 0 },
      { lock: { ...own, bootId: 'another' }, running: null, told: 0 },
      { lock: { ...own, host: 'another.example' }, running: null, told: 1 },
    ];
    for (const { lock, running, told } of cases) {
      fs.writeFileSync(path.join(copy, 'LOCK'), encodeLockRecord(lock));
      const { report, findings } = read(copy);
      assert.deepEqual(report.running, running);
      assert.equal(findings.filter((finding) => finding.rule === 'lock-elsewhere').length, told);
    }
    fs.writeFileSync(path.join(copy, 'LOCK'), 'half');
    assert.equal(read(copy).report.running, null);
    fs.rmSync(path.join(copy, 'LOCK'));
    const lock = DataLock.take(copy);
    assert.deepEqual(read(copy).report.running, { pid: process.pid }, 'the lock as a member takes it');
    lock.release();
    assert.equal(read(copy).report.running, null);
  });

  it('reads a log that was trimmed behind snapshots, and one that only joined', async () => {
    const trimmed = path.join(scratch, 'trimmed');
    const writer = await NativeWriter.create(trimmed, identityOf('n2'), threeMembers());
    for (let i = 0; i < 30; i++) await writer.puts(1, [[`k${i}`, 'v']], { commit: 2 + i });
    await writer.snapshot();
    for (let i = 0; i < 10; i++) await writer.puts(2, [[`k${i}`, 'w']], { commit: 32 + i });
    await writer.snapshot();
    await writer.trim(20);
    await writer.close();
    const { report, findings, ...reading } = read(trimmed);
    assert.deepEqual(findings, []);
    assert.deepEqual(
      [report.log.firstIndex, report.log.lastIndex, report.log.entries, report.snapshots.length],
      [20, 41, 22, 2],
    );
    assert.deepEqual(indexesOf(reading.records()), range(20, 41));
    assert.equal(report.confState?.index, 1, 'the configuration comes from the snapshot');

    const joined = path.join(scratch, 'joined');
    await (await NativeWriter.create(joined, identityOf('n9'), null)).close();
    const empty = read(joined);
    assert.deepEqual(
      [empty.report.health, empty.report.lastEntry, empty.report.startable.ok],
      ['ok', { term: 0, index: 0 }, false],
    );
    assert.deepEqual(
      empty.findings.map((finding) => [finding.rule, finding.severity]),
      [['not-startable', 'info']],
    );
  });

  it('reads while the member writes: every reading is of one moment', async function () {
    skipUnlessLinux(this, '/proc/locks');
    const live = path.join(scratch, 'live');
    const writer = await NativeWriter.create(live, identityOf('n3'), threeMembers());
    await writer.puts(1, [['first', 'v']], { noop: true, commit: 2 });
    for (let i = 0; i < 120; i++) {
      const [before, done] = [3 + i, writer.puts(1, [[`k${i}`, 'x'.repeat((i * 977) % 9000)]], { commit: 3 + i })];
      const { report, ...reading } = read(live);
      assert.deepEqual(report.damage, []);
      assert.deepEqual(
        report.running,
        { pid: process.pid },
        'without a lock file, the lock of the open environment tells',
      );
      assert.ok(report.lastEntry.index >= before && report.lastEntry.index <= before + 1);
      assert.deepEqual(indexesOf(reading.records()), range(1, report.lastEntry.index));
      await done;
    }
    await writer.close();
  });
});
