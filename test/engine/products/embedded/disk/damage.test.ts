import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { openLmdb } from '../../../../../src/engine/raft/native/pages/lmdb-file.ts';
import { encodeHardState, encodePosition } from '../../../../../src/engine/raft/native/position-records.ts';
import { identityOf, NativeWriter, threeMembers } from '../../../../helpers/native-writer.ts';
import { PAGE, writeMember, read, copyOf, damaged, indexesOf, range, LAST } from './sample-member.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';
import { memorySource } from '../../../../helpers/memory-source.ts';

const scratch = temporaryDirectory('native-reader-');
after(() => fs.rmSync(scratch, { recursive: true, force: true }));

describe('native reader on damaged members', () => {
  const sample = path.join(scratch, 'sample');
  before(() => writeMember(sample));

  it('a flipped byte in a batch costs that batch alone, and the tail is still known', () => {
    const view = openLmdb(memorySource('', fs.readFileSync(path.join(sample, 'raft/data.mdb')))).views[0];
    const batches = [...(view?.items('log-0000000000000001') ?? [])];
    assert.ok(batches.length > 5);
    for (const batch of batches) {
      assert.equal(batch.kind, 'pair');
      if (batch.kind !== 'pair') continue;
      const first = batch.key.readUInt32BE(4);
      // The last byte of the record is its own checksum: every entry in it still holds by itself.
      for (const at of [20, Math.floor(batch.value.length / 2), batch.value.length - 1]) {
        const copy = damaged(
          sample,
          'flipped',
          (bytes) => void (bytes[batch.byteOffset + at] = (bytes[batch.byteOffset + at] ?? 0) ^ 0x10),
        );
        const { report, findings, ...reading } = read(copy);
        assert.equal(report.health, 'damaged', `batch ${first}, byte ${at}`);
        assert.equal(report.startable.ok, false);
        const [damage] = report.damage;
        assert.deepEqual(damage?.tail, { term: 4, index: LAST });
        assert.equal(damage?.byteOffset, batch.byteOffset);
        assert.ok(
          findings.some(
            (finding) =>
              finding.rule === 'log-damage' &&
              finding.byteOffset === batch.byteOffset &&
              finding.file === 'raft/data.mdb',
          ),
        );
        const read_ = indexesOf(reading.records());
        const lost = range(1, LAST).filter((index) => !read_.includes(index));
        if (damage.fromIndex === null) assert.deepEqual(lost, [], 'nothing is lost, and nothing is said to be');
        else assert.deepEqual(lost, range(damage.fromIndex, damage.toIndex ?? LAST));
        assert.ok(
          lost.every((index) => index >= first),
          'entries before it are read',
        );
        for (const record of reading.records())
          if (record.type === 'damage') assert.equal(record.byteOffset, batch.byteOffset);
      }
    }
  });

  it('I3: a batch of another history is told by the chain, though every checksum in it holds', async () => {
    const other = path.join(scratch, 'other');
    const writer = await NativeWriter.create(other, identityOf('n1'), threeMembers());
    for (let i = 0; i < 10; i++) await writer.puts(1, [[`a${i}`, 'ONE']], { noop: i === 0, commit: 2 + i });
    await writer.close();
    const [foreign] = openLmdb(memorySource('', fs.readFileSync(path.join(other, 'raft/data.mdb')))).views;
    const key = Buffer.from('0000000000000006', 'hex');
    const stranger = foreign?.get('log-0000000000000001', key);
    assert.ok(stranger && 'value' in stranger);
    let at = 0;
    const copy = damaged(sample, 'foreign-batch', (bytes, view) => {
      const own = view.get('log-0000000000000001', key);
      assert.ok(own && 'value' in own);
      assert.equal(own.value.length, stranger.value.length);
      at = own.byteOffset;
      stranger.value.copy(bytes, at);
    });
    const { report, findings } = read(copy);
    assert.equal(
      findings.find((finding) => finding.rule === 'chain-broken')?.byteOffset,
      at + 20,
      'the first entry of that batch',
    );
    assert.deepEqual(
      [report.health, report.startable.ok, report.lastEntry],
      ['damaged', false, { term: 2, index: 25 }],
      'the log before the break is older than the snapshot',
    );
    assert.equal(report.log.lastIndex, 5);
    assert.deepEqual(report.damage[0]?.tail, { term: 4, index: LAST });
  });

  it('I7, I13: descriptors, hard state and snapshot names that do not fit the log are told, each by its rule', () => {
    const cases = [
      {
        rule: 'tail-differs',
        key: 'tail',
        record: encodePosition('tail', { index: LAST, term: 4, chainHash: new Uint8Array(16) }),
      },
      {
        rule: 'tail-differs',
        key: 'tail',
        record: encodePosition('tail', { index: LAST - 1, term: 4, chainHash: new Uint8Array(16) }),
      },
      {
        rule: 'log-damage',
        key: 'tail',
        record: encodePosition('tail', { index: LAST + 3, term: 4, chainHash: new Uint8Array(16) }),
      },
      {
        rule: 'log-damage',
        key: 'base',
        record: encodePosition('base', { index: 3, term: 1, chainHash: new Uint8Array(16) }),
      },
      {
        rule: 'chain-broken',
        key: 'base',
        record: encodePosition('base', { index: 0, term: 0, chainHash: new Uint8Array(16).fill(1) }),
      },
      {
        rule: 'commit-beyond-log',
        key: 'hard-state',
        record: encodeHardState({ term: 5, vote: 'n3', commit: LAST + 1 }),
      },
      {
        rule: 'commit-below-snapshot',
        key: 'hard-state',
        record: encodeHardState({ term: 5, vote: 'n3', commit: 24 }),
      },
      { rule: 'term-behind-log', key: 'hard-state', record: encodeHardState({ term: 3, vote: 'n3', commit: 40 }) },
    ];
    for (const { rule, key, record } of cases) {
      const copy = damaged(sample, 'misfit', (bytes, view) => {
        const found = view.get('meta', Buffer.from(key));
        assert.ok(found && 'value' in found);
        assert.equal(found.value.length, record.length);
        record.copy(bytes, found.byteOffset);
      });
      const { report, findings } = read(copy);
      assert.ok(
        findings.some(
          (finding) => finding.rule === rule && finding.severity === 'error' && finding.byteOffset !== null,
        ),
        `${rule}: ${findings.map((finding) => `${finding.rule} ${finding.message}`).join('; ')}`,
      );
      assert.deepEqual([report.health, report.startable.ok], ['damaged', false], rule);
      assert.ok(report.startable.ok || report.startable.reason.length > 0);
    }
  });

  it('G: corrupt body, intact descriptor: with every page of the segment gone, either tail descriptor says how far the log went', () => {
    for (const lostCopy of [false, true]) {
      const copy = damaged(sample, 'no-segment', (bytes, view) => {
        const root = view.databases().get('log-0000000000000001')?.head.root ?? 0;
        bytes.fill(0xee, root * PAGE, (root + 1) * PAGE);
        const home = view.databases().get(lostCopy ? 'tail' : 'meta')?.head.root ?? 0;
        if (lostCopy) bytes.fill(0xee, home * PAGE, (home + 1) * PAGE);
      });
      const { report, ...reading } = read(copy);
      assert.equal(report.health, 'damaged');
      assert.deepEqual(report.damage[0]?.tail, { term: 4, index: LAST });
      assert.deepEqual([report.damage[0]?.fromIndex, report.damage[0]?.toIndex], [1, LAST]);
      assert.deepEqual(report.lastEntry, { term: 2, index: 25 }, 'the snapshot is what is left');
      assert.deepEqual(indexesOf(reading.records()), []);
      assert.equal(report.hardState.commitIndex, 40);
    }
  });

  it('G: descriptor lost in both homes: how far the log went is not known, though every entry read is whole', () => {
    const copy = damaged(sample, 'no-tails', (bytes, view) => {
      for (const [database, key] of [
        ['meta', 'tail'],
        ['tail', 'tail-copy'],
      ] as const) {
        const found = view.get(database, Buffer.from(key));
        assert.ok(found && 'value' in found);
        bytes.writeUInt8(found.value.readUInt8(10) ^ 1, found.byteOffset + 10);
      }
    });
    const { report, findings } = read(copy);
    assert.equal(report.health, 'damaged');
    assert.deepEqual(
      report.damage.map((range) => range.tail),
      [null],
    );
    assert.deepEqual(report.lastEntry, { term: 4, index: LAST });
    assert.equal(findings.filter((finding) => finding.rule === 'record-damaged').length, 2);
  });

  it('takes the commit before when the newest leads into damage, and says what is missing', () => {
    const copy = damaged(sample, 'newest-bad', (bytes, view) => {
      // The page that only the newest commit reaches: the root of its main tree.
      bytes.fill(0, (view.meta.main.root ?? 0) * PAGE + 24, (view.meta.main.root ?? 0) * PAGE + 100);
    });
    const { report, findings } = read(copy);
    assert.equal(report.health, 'damaged');
    assert.ok(findings.some((finding) => finding.rule === 'commit-lost'));
    assert.equal(report.lastEntry.index, LAST, 'the newest commit held a vote only');
    assert.equal(report.damage.length, 1);
    assert.equal(report.startable.ok, false);
  });

  it('reads on by the other meta page, and says that the newest commit may be lost', () => {
    for (const newest of [true, false]) {
      const copy = damaged(
        sample,
        'meta-bad',
        (bytes, view) =>
          void bytes.fill(
            0,
            (newest ? view.meta.page : 1 - view.meta.page) * PAGE,
            ((newest ? view.meta.page : 1 - view.meta.page) + 1) * PAGE,
          ),
      );
      const { report, findings } = read(copy);
      assert.equal(report.health, 'damaged');
      assert.equal(report.lastEntry.index, LAST);
      assert.equal(report.hardState.votedFor, 'n3', newest ? 'found in the pages of the lost commit' : 'read');
      assert.ok(findings.some((finding) => finding.rule === 'meta-page-bad' && finding.byteOffset !== null));
      assert.equal(
        findings.some((finding) => finding.rule === 'commit-lost'),
        newest,
      );
    }
  });

  it('tells a lost hard state, identity or base, each by its place', () => {
    for (const key of ['hard-state', 'identity', 'base', 'incarnation', 'format', 'snapshots']) {
      let at = 0;
      const copy = damaged(sample, 'record', (bytes, view) => {
        const found = view.get('meta', Buffer.from(key));
        assert.ok(found && 'value' in found);
        at = found.byteOffset;
        bytes.writeUInt8(found.value.readUInt8(found.value.length - 1) ^ 4, at + found.value.length - 1);
      });
      const { report, findings } = read(copy);
      assert.deepEqual(
        findings
          .filter((finding) => finding.rule === 'record-damaged')
          .map((finding) => [finding.file, finding.byteOffset]),
        [['raft/data.mdb', at]],
        key,
      );
      assert.equal(report.health, 'damaged');
      assert.equal(report.startable.ok, false);
      if (key === 'hard-state')
        assert.deepEqual(report.hardState, { currentTerm: 4, votedFor: null, commitIndex: null });
      if (key === 'snapshots') assert.equal(report.snapshots.length, 1, 'sound files count where their names are lost');
    }
  });

  it('a bad or missing snapshot that the log names keeps the member out', () => {
    const copy = copyOf(sample, 'bad-snapshot');
    const [name] = fs.readdirSync(path.join(copy, 'snapshots'));
    const file = path.join(copy, 'snapshots', name ?? '');
    const bytes = fs.readFileSync(file);
    bytes.writeUInt8(bytes.readUInt8(60) ^ 1, 60);
    fs.writeFileSync(file, bytes);
    const bad = read(copy);
    assert.deepEqual(
      bad.report.snapshots.map((snapshot) => snapshot.status),
      ['bad'],
    );
    assert.deepEqual(
      [bad.report.health, bad.report.startable.ok, bad.report.lastEntry.index],
      ['damaged', false, LAST],
    );
    assert.ok(
      bad.findings.some(
        (finding) =>
          finding.rule === 'snapshot-bad' && finding.file === `snapshots/${name}` && finding.byteOffset === 16,
      ),
    );
    fs.rmSync(file);
    assert.deepEqual(
      read(copy).report.snapshots.map((snapshot) => [snapshot.index, snapshot.status]),
      [[25, 'bad']],
    );
  });

  it('a bad snapshot is an error, but a member whose state is intact may start', () => {
    const copy = copyOf(sample, 'bad-snapshot');
    const [newest] = read(copy).report.snapshots;
    fs.truncateSync(path.join(copy, newest?.file ?? ''), 100);
    const { report } = read(copy);
    assert.deepEqual([report.health, report.serverStarts], ['damaged', null]);
  });

  it('a damaged state store is a warning: log and snapshots build it anew', () => {
    const copy = copyOf(sample, 'bad-state');
    const file = path.join(copy, 'state/data.mdb');
    const bytes = fs.readFileSync(file);
    const [view] = openLmdb(memorySource('', bytes)).views;
    const pair = [...(view?.items('kv-data-1') ?? [])][3];
    assert.ok(pair?.kind === 'pair');
    bytes.writeUInt8(pair.value.readUInt8(12) ^ 1, pair.byteOffset + 12);
    fs.writeFileSync(file, bytes);
    const { report, findings } = read(copy);
    assert.deepEqual(
      findings.map(({ rule, severity, file: name, byteOffset }) => [rule, severity, name, byteOffset]),
      [['state-damaged', 'warn', 'state/data.mdb', pair.byteOffset]],
    );
    assert.deepEqual(
      [report.health, report.startable.ok, report.serverStarts, report.state?.keys],
      ['ok', true, false, null],
    );
    fs.rmSync(path.join(copy, 'state'), { recursive: true });
    assert.deepEqual([read(copy).findings.length, read(copy).report.appliedIndex], [0, null]);
  });
});
