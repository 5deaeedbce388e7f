// Damages the members in fixtures/salvage, and judges each salvage by the ledger, without a server.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Donor } from '../../../../../src/engine/disk/recovery-target.ts';
import { etcdReader, readParts } from '../../../../../src/engine/products/etcd/disk/reader.ts';
import { Salvager } from '../../../../../src/engine/products/etcd/salvage/choose.ts';
import { describeFile, describeMember, listChanged } from '../../../../../src/engine/products/etcd/salvage/member.ts';
import { describeSalvage } from '../../../../../src/engine/products/etcd/salvage/report.ts';
import { decodeRow } from '../../../../../src/engine/products/etcd/salvage/rows.ts';
import { listLeaves, overwrite, zeroPages } from '../../../../helpers/bolt-damage.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';
import { baseOf, readBase } from '../../../../salvage/bases.ts';
import { readUsed } from '../../../../salvage/bolt-pages.ts';
import { chooseDamage, inflict } from '../../../../salvage/damage.ts';
import { DB } from '../../../../salvage/etcd-server.ts';
import { coverageOf, digestOf, findDifferences, type Ledger, type Stored } from '../../../../salvage/ledger.ts';
import { copyData } from '../../../../salvage/subject.ts';
import { FixtureMember } from '../salvage-member.ts';

/**
 * A salvage that doubted everything would satisfy the ledger. So each seed states its result, the transaction that it
 * starts from, its last revision, and the numbers of named keys, ranges, stated losses and keys that differ.
 */
const SEEDS: Readonly<Record<number, string>> = {
  5: 'partial newest 1451 0 10 1 15',
  15: 'partial newest 1451 2 77 4 0',
  23: 'exact previous 2691 0 0 0 0',
  35: 'exact previous 1451 0 0 0 0',
  43: 'partial newest 2692 0 2 0 3',
  45: 'exact newest 1451 0 0 0 0',
  55: 'partial pages 786 320 13 6 191',
  95: 'partial previous 1451 0 1 1 0',
  123: 'partial previous 2691 6 10 0 13',
  125: 'exact newest 1451 0 0 0 0',
  193: 'partial newest 2692 14 28 2 62',
  235: 'exact previous 1449 0 0 0 0',
  263: 'partial previous 2691 2 1 0 2',
  285: 'partial newest 1451 1 1 1 1',
};

function salvageAt(data: string, donors: readonly Donor[]) {
  const reading = etcdReader.read(data, {});
  const changed = listChanged(reading, () => readParts(data, {}));
  using salvager = new Salvager(describeMember(reading, readParts(data, { depth: 'log' }), changed), donors);
  const db = salvager.choose();
  const keys = new Map<string, Stored>();
  for (const row of db.history.rows()) {
    if (row.message.length === 0) continue;
    const { key, value } = decodeRow(row);
    if (row.isTombstone) keys.delete(key);
    else keys.set(key, { digest: digestOf(value) });
  }
  return { salvage: describeSalvage(db, salvager.log), keys, db, revision: db.history.lastRevision() };
}

/** The values up to a revision. Without a server, their other fields cannot be compared. */
function cutLedger(ledger: Ledger, revision: number): Ledger {
  const writes = Object.entries(ledger.writes).map(([key, all]) => [
    key,
    all.filter(({ at }) => at <= revision).map(({ at, digest }) => ({ at, digest })),
  ]);
  return { ...ledger, writes: Object.fromEntries(writes) };
}

describe('the salvage of etcd, judged by the ledger', () => {
  let [cache, data, db] = ['', '', ''];
  let member: FixtureMember;
  let stranger: FixtureMember;

  function copyMember(from: FixtureMember): void {
    data = copyData(from.data, path.join(cache, 'damaged'));
    db = path.join(data, DB);
  }

  /** Checks that every difference is announced. */
  function judge({ ledger: whole }: Pick<FixtureMember, 'ledger'>, ...donors: Donor[]) {
    const { salvage, keys, db: salvaged, revision } = salvageAt(data, donors);
    // The server applies the rest of the log at its start.
    const ledger = cutLedger(whole, salvaged.applied === salvage.lastEntry.index ? Infinity : revision);
    const [differences, isAnnounced] = [findDifferences(ledger, keys), coverageOf(ledger, salvage)];
    assert.deepEqual(
      differences.filter((difference) => !isAnnounced(difference)),
      [],
    );
    const base = `${salvage.result} ${salvaged.origin ?? 'pages'}`;
    const numbers = [salvage.keys, salvage.ranges, salvage.losses, differences].map(({ length }) => length);
    return { ...salvage, base, outcome: [base, revision, ...numbers].join(' ') };
  }

  before(() => {
    cache = temporaryDirectory('raft-inspector-bases-');
    member = new FixtureMember('etcd-kubernetes', cache);
    stranger = new FixtureMember('etcd-authentication', cache);
  });
  after(() => fs.rmSync(cache, { recursive: true, force: true }));

  for (const [seed, expected] of Object.entries(SEEDS))
    it(`announces every difference for seed ${seed}`, () => {
      const base = readBase(cache, baseOf(Number(seed)));
      copyMember(base.name === 'etcd-kubernetes' ? member : stranger);
      for (const damage of chooseDamage(base, [DB], Number(seed))) inflict(base, data, damage);
      assert.equal(judge(base).outcome, expected);
    });

  it('reads the copy of the newest cut segment as the log, also if an older segment has a copy', () => {
    const cut = new FixtureMember('etcd-kubernetes', temporaryDirectory('cut-', cache));
    let older = '';
    const writeUpTo = (end: number, lost = -1): string =>
      cut.rewriteLog((log, lose) => {
        older = log.file;
        for (const [n, entry] of cut.entries.slice(0, end).entries()) {
          if (n === 100) log.cut(entry.index);
          if (n === lost) lose(() => log.entry(entry));
          else log.entry(entry);
          log.state(entry.term, '1', entry.index);
        }
      });
    const copy = fs.readFileSync(writeUpTo(cut.entries.length, 200));
    fs.writeFileSync(`${writeUpTo(200)}.broken`, copy);
    fs.copyFileSync(older, `${older}.broken`);
    const { keys, ranges } = cut.salvage();
    assert.deepEqual([keys, ranges], [[], []]);
  });

  describe('with chosen damage', () => {
    const backupOf = ({ db: file }: FixtureMember): Donor => ({ kind: 'backup', label: 'night.db', path: file });
    beforeEach(() => copyMember(member));

    it('closes a gap with a copy that shares rows, and takes nothing from another cluster', () => {
      zeroPages(db, listLeaves(db, 'key')[3]!.id);
      assert.equal(judge(member, backupOf(member)).base, 'exact newest');
      const { base, method } = judge(member, backupOf(stranger));
      assert.equal(base, 'partial newest');
      assert.match(method.at(-1)!, /^Nothing is taken from night.db, because it seems to be of another cluster/);
    });

    it('uses a copy without a db of its own only if the log confirms it', () => {
      fs.truncateSync(db, 0);
      assert.equal(judge(member, backupOf(member)).base, 'exact newest');
      assert.equal(judge(member).base, 'partial pages');
    });

    it('is not exact without both meta pages', () => {
      zeroPages(db, 0, 1);
      const { base, losses } = judge(member);
      assert.deepEqual([base, losses.length], ['partial loose', 1]);
    });

    it('keeps the members from a root page that it cannot start from, and makes up no term without a log', () => {
      zeroPages(db, 0, 1, ...(['newest', 'previous'] as const).map((each) => listLeaves(db, 'key', each).at(-1)!.id));
      using salvager = new Salvager(describeFile(db), []);
      const { origin, buckets } = salvager.choose();
      assert.deepEqual([origin, buckets.get('members')?.size, buckets.get('meta')?.has('term')], [null, 1, false]);
    });

    it('does not go back to an intact transaction if the log cannot repeat the writes of the newer one', () => {
      zeroPages(db, listLeaves(db, 'key').at(-1)!.id);
      using salvager = new Salvager(describeFile(db), []);
      assert.equal(salvager.choose().origin, 'newest');
    });

    it('takes a value from the log if the db holds other bytes', () => {
      const [text, content] = [member.valueAt(member.entries.length - 40), readUsed(db)];
      for (let at = content.indexOf(text); at >= 0; at = content.indexOf(text, at + 1))
        overwrite(db, at + 1, Buffer.from('F'));
      assert.equal(judge(member).result, 'exact');
    });
  });
});
