import assert from 'node:assert/strict';
import fs from 'node:fs';
import { bytesField, varintField } from '../../../../src/engine/formats/protobuf-writer.ts';
import { etcdReader } from '../../../../src/engine/products/etcd/disk/reader.ts';
import { leaseKey } from '../../../../src/engine/products/etcd/salvage/surroundings.ts';
import { etcdSalvageTarget } from '../../../../src/engine/products/etcd/salvage/target.ts';
import { type EntryToWrite, type EtcdWalWriter, putRequest } from '../../../helpers/etcd-wal-writer.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { digestOf } from '../../../salvage/ledger.ts';
import { FixtureMember, type Salvaged } from './salvage-member.ts';
import { by, message, remove } from './salvage-requests.ts';

describe('the salvage of an etcd member with holes in its log', () => {
  let root: string;
  beforeEach(() => (root = temporaryDirectory('etcd-holes-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  const open = (name: 'authentication' | 'kubernetes'): FixtureMember => new FixtureMember(`etcd-${name}`, root);
  const listUnits = ({ ranges }: Salvaged): string[] => ranges.map(({ by }) => by);

  function assertExact(member: FixtureMember): void {
    const salvaged = member.salvage();
    assert.equal(salvaged.result, 'exact');
    assert.match(salvaged.method.join(' '), /The log gives \d+ lost rows?,/);
    assert.deepEqual(member.listDifferences(salvaged), []);
  }

  /** Writes entries as the only voter does, which records that each one is committed. */
  function commit(log: EtcdWalWriter, entries: readonly EntryToWrite[]): void {
    for (const entry of entries) {
      log.entry(entry);
      log.state(entry.term, '1', entry.index);
    }
  }

  describe('before the last entry that its db has applied', () => {
    it('proves a lost page from the entries before a hole', () => {
      const member = open('authentication');
      member.losePages(member.valueAt(200));
      member.loseEntries(400, 410);
      assertExact(member);
    });

    it('doubts an uncommitted end of the log whose term is not that of the db', () => {
      const member = open('authentication');
      const { entries } = member;
      const tail = entries.length - 20;
      const newest = Buffer.alloc(17);
      newest.writeUInt32BE(etcdReader.read(member.data, {}).report.state?.revision ?? 0, 4);
      member.losePages(newest.fill('_', 8, 9));
      const older = entries.map((entry) => ({ ...entry, term: entries[0]!.term }));
      member.rewriteLog((log, lose) => {
        commit(log, older.slice(0, 100));
        lose(() => commit(log, older.slice(100, 110)));
        commit(log, older.slice(110, tail));
        for (const entry of older.slice(tail)) log.entry({ ...entry, data: putRequest('ghost', 'never committed') });
        log.entry({ ...older.at(-1)!, index: older.at(-1)!.index + 1, data: Buffer.alloc(0) });
      });
      const { result, ranges } = member.salvage();
      assert.equal(result, 'partial');
      assert.ok(ranges.some(({ by, from }) => by === 'entry' && from === entries[tail]?.index));
    });

    it('proves pages of transactions and leases between several holes', () => {
      const member = open('kubernetes');
      for (const text of [member.valueAt(84), member.valueAt(168)]) member.losePages(text);
      for (const from of [10, 136, 207]) member.loseEntries(from, from + 6);
      assertExact(member);
    });

    it('proves a page from an older segment, in a log that the test writes', () => {
      const member = open('authentication');
      const { entries } = member;
      member.losePages(member.valueAt(200));
      member.rewriteLog((log, lose) => {
        commit(log, entries.slice(0, 250));
        lose(() => commit(log, entries.slice(250, 255)));
        commit(log, entries.slice(255, 300));
        log.cut(entries[300]!.index);
        commit(log, entries.slice(300));
      });
      assertExact(member);
    });

    it('keeps the writes on both sides of a hole within a lost page, and announces the revisions', () => {
      const member = open('authentication');
      for (const text of [300, 304, 308, 312, 316].map((at) => member.valueAt(at))) member.losePages(text);
      member.loseEntries(308, 309);
      const salvaged = member.salvage();
      assert.deepEqual([salvaged.result, ...new Set(listUnits(salvaged))], ['partial', 'revision']);
      assert.ok(member.listDifferences(salvaged).length <= 1);
    });

    it('takes the last write of each key from every stretch if the db is gone', () => {
      const member = open('authentication');
      fs.truncateSync(member.db, 0);
      const whole = member.listDifferences(member.salvage()).length;
      for (const from of [150, 450]) member.loseEntries(from, from + 1);
      // Each hole costs its own entry, and the next one, whose checksum cannot be verified.
      assert.ok(member.listDifferences(member.salvage()).length <= whole + 4);
    });

    it('keeps the last stretch if only the record of a snapshot follows a hole at the end, and doubts the rest', () => {
      const member = open('authentication');
      fs.truncateSync(member.db, 0);
      member.loseEntries(248, 252);
      member.loseEntries(608, 616);
      const entries = member.salvage().ranges.filter(({ by }) => by === 'entry');
      assert.deepEqual(entries, [{ by: 'entry', from: member.entries[608]?.index, to: null, risk: 'old' }]);
    });

    it('does not use entries of an older term that the hole may have replaced, in a log that the test writes', () => {
      const member = open('authentication');
      const { entries } = member;
      const at = entries.findIndex(({ term }) => term !== entries[0]?.term);
      const text = member.valueAt(at + 10);
      member.losePages(text);
      // The old leader had logged the same requests, except for one value.
      const replaced = entries.slice(at, at + 40).map(({ index, data }) => ({
        index,
        term: entries[0]!.term,
        data: Buffer.from(Buffer.from(data).toString('latin1').replace(text, text.toUpperCase()), 'latin1'),
      }));
      member.rewriteLog((log, lose) => {
        commit(log, entries.slice(0, at));
        for (const entry of replaced) log.entry(entry);
        lose(() => commit(log, entries.slice(at, at + 45)));
        commit(log, entries.slice(at + 45));
      });
      const salvaged = member.salvage();
      assert.equal(salvaged.result, 'partial');
      assert.ok(member.listDifferences(salvaged).every(({ kind }) => kind !== 'damaged'));
    });

    it('does not take an entry for the writer of a row that its twin in a hole may have written', () => {
      const member = open('authentication');
      const { entries } = member;
      const text = member.valueAt(320);
      member.losePages(text);
      // The same requests were made twice, except for one value, and the hole has the second round.
      const firstRound = entries.slice(300, 340).map(({ index, term, data }) => ({
        index: index - 40,
        term,
        data: Buffer.from(Buffer.from(data).toString('latin1').replace(text, text.toUpperCase()), 'latin1'),
      }));
      member.rewriteLog((log, lose) => {
        commit(log, [...entries.slice(0, 260), ...firstRound]);
        lose(() => commit(log, entries.slice(300, 340)));
        commit(log, entries.slice(340));
      });
      const salvaged = member.salvage();
      assert.deepEqual([salvaged.result, ...listUnits(salvaged)], ['partial', 'revision']);
      member.listDifferences(salvaged);
    });
  });

  describe('after that entry, in a log that the test continues', () => {
    const grant = (id: number) => message(8, varintField(1, 600), varintField(2, id));
    const leased = (key: string, id: number) => message(4, bytesField(1, key), bytesField(2, key), varintField(3, id));
    const puts = (...keys: string[]) => keys.map((key) => putRequest(key, key));
    const listNew = ({ stored }: Salvaged): string[] => [...stored.keys()].filter((key) => /^[a-z]$/.test(key)).sort();

    function follow({ entries }: FixtureMember, requests: readonly Uint8Array[]): EntryToWrite[] {
      const { index, term } = entries.at(-1)!;
      return requests.map((data, at) => ({ index: index + 1 + at, term, data }));
    }

    function isOffered({ data }: FixtureMember): boolean {
      return etcdSalvageTarget.serves({ dataDir: data, reading: etcdReader.read(data, { depth: 'log' }) });
    }

    it('applies the puts, deletions and leases behind a hole, and announces its entries', () => {
      const member = open('kubernetes');
      const later = follow(member, [...puts('a', 'b'), grant(7), ...puts('c', 'd'), remove('a'), leased('e', 7)]);
      member.rewriteLog((log, lose) => {
        commit(log, [...member.entries, ...later.slice(0, 2)]);
        lose(() => [log.entry(later[2]!), log.entry(later[3]!)]);
        log.state(3, '1', later[3]!.index);
        commit(log, later.slice(4));
      });
      assert.ok(isOffered(member));
      const salvaged = member.salvage();
      assert.deepEqual(listNew(salvaged), ['b', 'd', 'e']);
      assert.deepEqual(salvaged.ranges, [{ by: 'entry', from: later[2]?.index, to: later[3]?.index, risk: 'old' }]);
      assert.equal(salvaged.lastEntry.index, later.at(-1)?.index);
      assert.ok(salvaged.buckets.get('lease')?.has(leaseKey('7')));
    });

    /** Loses the first of these requests. */
    function loseFirst(member: FixtureMember, requests: readonly Uint8Array[]): void {
      const [first, ...later] = follow(member, requests);
      member.rewriteLog((log, lose) => {
        commit(log, member.entries);
        lose(() => log.entry(first!));
        log.state(3, '1', first!.index);
        commit(log, later);
      });
    }

    it('says that the hole may have turned authentication on', () => {
      const member = open('kubernetes');
      loseFirst(member, [message(1000), ...puts('a')]);
      assert.match(member.salvage().losses.join(' '), /Authentication is off\. If a lost entry has turned it on/);
    });

    it('deletes a user although no key is written behind the hole', () => {
      const member = open('authentication');
      const listUsers = (): string[] => [...(member.salvage().buckets.get('authUsers')?.keys() ?? [])];
      const [name = '', ...others] = listUsers().filter((each) => each !== 'root');
      loseFirst(member, [...puts('a'), by('root', message(1101, bytesField(1, name)))]);
      assert.deepEqual(listUsers().sort(), [...others, 'root'].sort());
    });

    it('joins the ranges of more holes than anyone could check', () => {
      const member = open('kubernetes');
      const later = follow(member, puts(...Array.from({ length: 600 }, (_, number) => `key ${number}`)));
      const lost = later.filter((_, at) => at % 4 === 0);
      member.rewriteLog((log, lose) => {
        commit(log, member.entries);
        for (const entry of later) {
          if (lost.includes(entry)) lose(() => log.entry(entry));
          else log.entry(entry);
          log.state(3, '1', entry.index);
        }
      });
      const ranges = member.salvage().ranges.flatMap((range) => (range.by === 'entry' ? range : []));
      assert.ok(ranges.length <= 100, `${ranges.length} ranges`);
      for (const { index } of lost) assert.ok(ranges.some(({ from, to }) => from <= index && index <= (to ?? 0)));
    });

    it('leaves a member to the usual recovery if its db covers the hole', () => {
      const member = open('kubernetes');
      member.loseEntries(100, 110);
      assert.ok(!isOffered(member));
    });

    /** Keeps the log as a copy with a hole, and cuts the log itself there, as etcd does. */
    function cutLog(member: FixtureMember, all: readonly EntryToWrite[], at: number, next: readonly EntryToWrite[]) {
      const file = member.rewriteLog((log, lose) => {
        commit(log, all.slice(0, at));
        lose(() => log.entry(all[at]!));
        log.state(3, '1', all[at]!.index);
        commit(log, all.slice(at + 1));
      });
      const copy = fs.readFileSync(file);
      member.rewriteLog((log) => commit(log, [...all.slice(0, at), ...next]));
      fs.writeFileSync(`${file}.broken`, copy);
    }

    it('takes the writes that only the copy of a cut segment holds, with their revisions', () => {
      const member = open('kubernetes');
      const all = [...member.entries, ...follow(member, puts('a', 'b'))];
      cutLog(member, all, 200, [{ index: all[200]!.index, term: 4 }]);
      assert.ok(isOffered(member));
      const salvaged = member.salvage();
      assert.deepEqual([salvaged.result, salvaged.keys, salvaged.ranges], ['partial', [], []]);
      assert.match(salvaged.losses.join(' '), /taken from \S+\.wal\.broken/);
      const revision = Math.max(...Object.values(member.ledger.writes).flatMap((writes) => writes.map(({ at }) => at)));
      assert.deepEqual(salvaged.stored.get('b'), {
        digest: digestOf('b'),
        at: revision + 2,
        stamp: `${revision + 2} 1 0`,
      });
    });

    it('announces a hole in that copy although no write follows it', () => {
      const member = open('kubernetes');
      const later = follow(member, [...puts('a'), new Uint8Array()]);
      cutLog(member, [...member.entries, ...later], member.entries.length, []);
      assert.deepEqual(member.salvage().ranges, [
        { by: 'entry', from: later[0]?.index, to: later[0]?.index, risk: 'old' },
      ]);
    });

    it('is not exact if etcd has cut the deletion of a user and has gone on without it', () => {
      const member = open('authentication');
      const later = follow(member, [...puts('a'), by('root', message(1101, bytesField(1, 'ann')))]);
      cutLog(member, [...member.entries, ...later], member.entries.length, [{ index: later[0]!.index, term: 4 }]);
      const { result, losses } = member.salvage();
      assert.equal(result, 'partial');
      assert.match(losses.join(' '), /may have changed users, roles or leases/);
    });

    it('only names those writes if the member has gone on without them', () => {
      const member = open('kubernetes');
      const later = follow(member, puts('a', 'b', 'c'));
      cutLog(member, [...member.entries, ...later], member.entries.length, [{ index: later[0]!.index, term: 4 }]);
      const salvaged = member.salvage();
      assert.deepEqual([listNew(salvaged), salvaged.keys.map(({ key }) => key)], [[], ['b', 'c']]);
      assert.match(salvaged.losses.join(' '), /Their values are in \S+\.wal\.broken/);
    });
  });
});
