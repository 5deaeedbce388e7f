import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Finding } from '../../../../../src/engine/model/finding.ts';
import {
  readFileSnapshots,
  type FileSnapshot,
  type SnapshotStyle,
} from '../../../../../src/engine/products/hashicorp/disk/file-snapshots.ts';
import { Crc64 } from '../../../../../src/engine/formats/crc64.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

const DATABASE = Buffer.concat([Buffer.from('SQLite format 3\0'), Buffer.alloc(8176)]);
const WAL = Buffer.from('377f0682002de218', 'hex');

describe('the snapshots of each program', () => {
  let top: string;
  beforeEach(() => void (top = temporaryDirectory('raft-snapshots-')));
  afterEach(() => fs.rmSync(top, { recursive: true }));

  function lay(id: string, files: Record<string, Buffer | string>, change: Record<string, unknown> = {}): void {
    const [, term, index] = /^(\d+)-(\d+)-/.exec(id) ?? [];
    const state = Buffer.from(files['state.bin'] ?? '');
    const meta = {
      Version: 1,
      ID: id,
      Index: Number(index),
      Term: Number(term),
      Size: 8192,
      Configuration: { Servers: [{ Suffrage: 0, ID: 'n1', Address: 'a:1' }] },
      ...('state.bin' in files
        ? { Size: state.length, CRC: new Crc64().update(state).digest().toString('base64') }
        : {}),
      ...change,
    };
    fs.mkdirSync(path.join(top, id), { recursive: true });
    fs.writeFileSync(path.join(top, id, 'meta.json'), JSON.stringify(meta));
    for (const [name, bytes] of Object.entries(files)) fs.writeFileSync(path.join(top, id, name), bytes);
  }

  function read(style: SnapshotStyle): { found: FileSnapshot[]; findings: Finding[] } {
    const findings: Finding[] = [];
    return { found: readFileSnapshots(top, 'snapshots', style, findings), findings };
  }
  const shown = ({ found }: { found: FileSnapshot[] }): string[] =>
    found.map((snapshot) => `${snapshot.index} ${snapshot.status}`);
  const rules = ({ findings }: { findings: Finding[] }): string[] =>
    findings.map((finding) => `${finding.severity} ${finding.rule}`);

  it('of more than a thousand, those with the newest names are read', () => {
    for (let n = 0; n < 1100; n++) fs.mkdirSync(path.join(top, `2-${n % 47}-${1_700_000_000_000 + n}`));
    lay('2-70-1700000000001', { 'state.bin': 'newest' });
    lay('10-9-1700000000000', { 'state.bin': 'of a later term' });
    const result = read('checked');
    assert.deepEqual(shown(result).slice(0, 2), ['9 verified', '70 verified']);
    assert.match(
      result.findings.find((finding) => finding.rule === 'snapshots-pile-up')?.message ?? '',
      /holds 1102 snapshots/,
    );
  });

  it('what is no snapshot is a note: another directory, a file, an unfinished one, a copy', () => {
    lay('2-70-1700000000001', { 'state.bin': 'x' });
    fs.cpSync(path.join(top, '2-70-1700000000001'), path.join(top, '2-70-1700000000001.bak'), { recursive: true });
    fs.mkdirSync(path.join(top, 'lost+found'), { mode: 0o700 });
    fs.mkdirSync(path.join(top, 'kept'));
    fs.mkdirSync(path.join(top, '2-71-1700000000002.tmp'));
    fs.writeFileSync(path.join(top, 'notes'), '');
    const result = read('checked');
    assert.deepEqual(shown(result), ['70 verified']);
    assert.deepEqual(rules(result).sort(), ['info snapshot-copy', 'info snapshot-stray', 'info snapshot-unfinished']);
  });

  it("what Vault's installed snapshots leave behind is nothing", () => {
    fs.mkdirSync(path.join(top, '2-50-1700000000001'));
    assert.deepEqual(read('passing'), { found: [], findings: [] });
  });

  describe('rqlite 8 and 9: <id>.db beside the directory', () => {
    const cases: [name: string, database: Buffer | null, status: string][] = [
      ['whole', DATABASE, '11 unverifiable'],
      ['missing', null, '11 bad'],
      ['all zeros', Buffer.alloc(8192), '11 bad'],
      ['cut short', DATABASE.subarray(0, 4096), '11 bad'],
    ];
    for (const [name, database, status] of cases) {
      it(name, () => {
        lay('2-11-1', {});
        if (database !== null) fs.writeFileSync(path.join(top, '2-11-1.db'), database);
        const result = read('rqlite-8');
        assert.deepEqual(shown(result), [status]);
        assert.deepEqual(rules(result), status.endsWith('bad') ? ['error snapshot-bad'] : []);
      });
    }

    it('a crash before the database was moved to the newest one is no damage', () => {
      lay('2-11-1', {});
      fs.writeFileSync(path.join(top, '2-11-1.db'), DATABASE);
      lay('2-20-2', {});
      const result = read('rqlite-8');
      assert.deepEqual(
        [shown(result), rules(result)],
        [['20 unverifiable', '11 unverifiable'], ['info snapshot-unfinished']],
      );
    });
  });

  describe('rqlite 10: a full snapshot, and what came after it', () => {
    it('an incremental one counts with its full one', () => {
      lay('2-11-1', { 'data.db': DATABASE });
      lay('2-20-2', { '0.wal': WAL });
      lay('2-30-3', { '0.wal': WAL });
      assert.deepEqual(shown(read('rqlite-10')), ['30 unverifiable', '20 unverifiable', '11 unverifiable']);
    });

    it('without it, or with a bad one, it does not', () => {
      lay('2-20-2', { '0.wal': WAL });
      assert.deepEqual(shown(read('rqlite-10')), ['20 bad']);
      lay('2-11-1', { 'data.db': Buffer.alloc(8192) });
      const result = read('rqlite-10');
      assert.deepEqual(shown(result), ['20 bad', '11 bad']);
      assert.match(result.findings.at(-1)?.message ?? '', /only holds what came after an older snapshot/);
    });

    it('a chain with a broken link is bad from there on', () => {
      lay('2-11-1', { 'data.db': DATABASE });
      lay('2-20-2', { '0.wal': Buffer.alloc(32) });
      lay('2-30-3', { '0.wal': WAL });
      assert.deepEqual(shown(read('rqlite-10')), ['30 bad', '20 bad', '11 unverifiable']);
    });

    it('one without any data is bad', () => {
      lay('2-20-2', {});
      assert.deepEqual(shown(read('rqlite-10')), ['20 bad']);
    });
  });
});
