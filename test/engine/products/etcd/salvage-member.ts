// The members of fixtures/salvage, for the tests that damage one and compare its salvage with the ledger.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import type { Salvage } from '../../../../src/engine/model/salvage.ts';
import { etcdReader, readParts } from '../../../../src/engine/products/etcd/disk/reader.ts';
import { Salvager } from '../../../../src/engine/products/etcd/salvage/choose.ts';
import { describeMember } from '../../../../src/engine/products/etcd/salvage/member.ts';
import { describeSalvage } from '../../../../src/engine/products/etcd/salvage/report.ts';
import { decodeRow } from '../../../../src/engine/products/etcd/salvage/rows.ts';
import type { SalvagedDb } from '../../../../src/engine/products/etcd/salvage/salvaged-db.ts';
import { overwrite, zeroPages } from '../../../helpers/bolt-damage.ts';
import { ROOT } from '../../../helpers/cli.ts';
import { type EntryToWrite, EtcdWalWriter } from '../../../helpers/etcd-wal-writer.ts';
import { PAGE_BYTES, readUsed } from '../../../salvage/bolt-pages.ts';
import {
  coverageOf,
  type Difference,
  digestOf,
  findDifferences,
  type Ledger,
  type Stored,
} from '../../../salvage/ledger.ts';

export interface Salvaged extends Salvage {
  readonly stored: ReadonlyMap<string, Stored>;
  readonly buckets: SalvagedDb['buckets'];
}

export class FixtureMember {
  readonly data: string;
  readonly db: string;
  readonly ledger: Ledger;
  readonly segment: string;
  /** The undamaged log. The db has applied all of it. */
  readonly entries: (Required<EntryToWrite> & { readonly byteOffset: number })[] = [];
  private readonly ids: { memberId: string; clusterId: string };

  constructor(name: 'etcd-authentication' | 'etcd-kubernetes', root: string) {
    const input = zlib.brotliDecompressSync(fs.readFileSync(path.join(ROOT, `fixtures/salvage/${name}.tar.br`)));
    execFileSync('tar', ['-xf', '-', '-C', root], { input });
    this.data = path.join(root, name, 'data');
    this.db = path.join(this.data, 'member/snap/db');
    this.ledger = (
      JSON.parse(fs.readFileSync(path.join(root, name, 'base.json'), 'utf8')) as { ledger: Ledger }
    ).ledger;
    const reading = etcdReader.read(this.data, { depth: 'log' });
    this.ids = { memberId: reading.report.memberId ?? '', clusterId: reading.report.clusterId ?? '' };
    let file = '';
    for (const record of reading.records()) {
      if (record.type !== 'entry') continue;
      const { index, term, byteOffset } = record;
      this.entries.push({ index, term, byteOffset, type: 0, data: Buffer.from(record.data) });
      file = record.file;
    }
    this.segment = path.join(this.data, file);
    // The rest of the segment is zeros, which would only cost time.
    fs.truncateSync(this.segment, (this.entries.at(-1)?.byteOffset ?? 0) + (1 << 17));
  }

  /** The text by which the value of the first put from this position of the log on is recognised. */
  valueAt(position: number): string {
    for (const { data } of this.entries.slice(position)) {
      const text = /"field-\d+-0"/.exec(Buffer.from(data).toString('latin1'))?.[0];
      if (text !== undefined && readUsed(this.db).includes(text)) return text;
    }
    return assert.fail(`no put follows position ${position}`);
  }

  /** Zeroes every page of the db that holds this text, whether it is in use or freed. */
  losePages(text: string | Buffer): void {
    const content = readUsed(this.db);
    for (let at = content.indexOf(text); at >= 0; at = content.indexOf(text, at + 1)) {
      let id = Math.floor(at / PAGE_BYTES);
      while (content.readBigUInt64LE(id * PAGE_BYTES) !== BigInt(id)) id -= 1;
      zeroPages(this.db, id);
    }
  }

  /** Zeroes the entries from one position of the log up to another. The entry after them cannot be verified either. */
  loseEntries(from: number, to: number): void {
    const [start, end] = [this.entries[from]!.byteOffset, this.entries[to]!.byteOffset];
    overwrite(this.segment, start, Buffer.alloc(end - start));
  }

  /** Writes the log anew. The records that `write` passes to `lose` are zeroed. Returns the newest segment. */
  rewriteLog(write: (log: EtcdWalWriter, lose: (records: () => void) => void) => void): string {
    const directory = path.dirname(this.segment);
    fs.rmSync(directory, { recursive: true });
    const log = new EtcdWalWriter(directory, this.ids);
    const purged = log.file;
    log.cut(this.entries[0]!.index);
    const lost: [string, number, number][] = [];
    write(log, (records) => {
      const { file, offset } = log;
      records();
      lost.push([file, offset, log.offset - offset]);
    });
    log.close(PAGE_BYTES);
    fs.rmSync(purged);
    for (const [file, offset, bytes] of lost) overwrite(file, offset, Buffer.alloc(bytes));
    return log.file;
  }

  salvage(): Salvaged {
    const reading = etcdReader.read(this.data, { depth: 'log' });
    using salvager = new Salvager(describeMember(reading, readParts(this.data, { depth: 'log' }), null), []);
    const db = salvager.choose();
    const stored = new Map<string, Stored>();
    for (const row of db.history.rows()) {
      if (row.message.length === 0) continue;
      const { key, value, createRevision, version, lease } = decodeRow(row);
      const stamp = `${createRevision} ${version} ${BigInt(`0x${lease ?? 0}`)}`;
      if (row.isTombstone) stored.delete(key);
      else stored.set(key, { digest: digestOf(value), at: row.main, stamp });
    }
    return { ...describeSalvage(db, salvager.log), stored, buckets: db.buckets };
  }

  /** Returns the keys whose values differ from the ledger, and checks that the salvage has announced each of them. */
  listDifferences(salvaged: Salvaged): Difference[] {
    const all = findDifferences(this.ledger, salvaged.stored);
    const differences = all.filter(({ kind }) => salvaged.result === 'exact' || kind !== 'renumbered');
    const covers = coverageOf(this.ledger, salvaged);
    assert.deepEqual(
      differences.filter((each) => !covers(each)),
      [],
    );
    return differences;
  }
}
