import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { etcdReader } from '../../../../../src/engine/products/etcd/disk/reader.ts';
import { assessMember } from '../../../../../src/engine/cluster/disks/verdict.ts';
import type { MemberReading } from '../../../../../src/engine/model/reading.ts';
import { unpackMember } from '../../../../helpers/corpus.ts';
import { FAULTS } from '../../../../helpers/etcd-faults.ts';
import { copyOf, READ_CASES, readCase } from '../../../../helpers/read-cases.ts';

/** `says` null: it starts; undefined: it does not, and what it prints is not foretold. */
type Expected = { says: string | null | undefined; rules?: string[]; isWhole?: boolean };

const NO_SNAP_DB = "failed to find database snapshot file (snap: snapshot file doesn't exist)";
const STARTS: Expected = { says: null, isWhole: true };

const CASES: Record<string, Expected> = {
  'db-behind-snapshot cp-1': { says: NO_SNAP_DB, rules: ['db-behind-snapshot'] },
  'power-loss cp-1': { says: NO_SNAP_DB, rules: ['db-behind-snapshot'] },
  'power-loss cp-2': { says: 'index out of range', rules: ['db-page-bad'] },
  'power-loss cp-3': { says: 'index out of range', rules: ['db-page-bad'] },
  'removed-member cp-3': {
    says: 'the member has been permanently removed from the cluster',
    rules: ['server-does-not-start'],
  },
  'restored-member cp-1': { ...STARTS, rules: ['restored-member'] },
  'restored-member cp-2': STARTS,
  'corrupt-alarm cp-1': { says: null, rules: ['alarm-corrupt'] },
  'nospace-alarm n1': { ...STARTS, rules: ['alarm-nospace'] },
  'snapshot-count-1 n1': { ...STARTS, rules: [] },
  'zombie-members zr35': { ...STARTS, rules: ['restored-member', 'zombie-member', 'zombie-member', 'zombie-member'] },
  'unpadded-records cp-1': STARTS,
  'huge-record m1': { says: 'wal: max entry size limit exceeded', rules: ['server-does-not-start'] },
  'refused-changes m1': STARTS,
  'second-learner m5': { ...STARTS, rules: ['stale-learner-flag'] },
  'updated-learner m4': { ...STARTS, rules: ['learner-called-voter'] },
  'rolled-back m1': { ...STARTS, rules: [] },
  'rolled-back m2': { ...STARTS, rules: [] },
  'forced-alone m1': { ...STARTS, rules: ['entries-dropped'] },
  'forced-alone m2': { ...STARTS, rules: [] },
  'two-backups m1': { ...STARTS, rules: ['restored-member'] },
  'two-backups m2': { ...STARTS, rules: ['restored-member'] },
};

const SCAN = 'freepages: failed to get all reachable pages';
const FAULTY: Record<keyof typeof FAULTS, Expected> = {
  'a pointer far outside the db': { says: 'index out of range' },
  'a pointer just past the db': { says: 'unexpected fault address' },
  'a page used twice': { says: SCAN },
  'a leaf of zeros': { says: SCAN },
  'a leaf of another kind': { says: SCAN },
  'an element outside its leaf': { says: undefined },
  'a byte of a value': STARTS,
  'a free list': { says: null },
  'a free list of another kind': { says: 'invalid freelist page: 285' },
  'a free list of zeros': { says: 'invalid freelist page: 0' },
  'a free list longer than its page': { says: 'unexpected fault address' },
  'both meta pages': { says: 'cannot open database at' },
  'a db of no bytes': { says: NO_SNAP_DB },
  'no db': { says: NO_SNAP_DB },
  'no db and no snapshots': STARTS,
  'a byte of an entry': { says: 'walpb: crc mismatch', rules: ['wal-damage'] },
  'a length in the log beyond 10 MiB': { says: 'wal: max entry size limit exceeded', rules: ['wal-damage'] },
  'a length in the log that is a little too large': { says: undefined },
  'the newest snapshot': { ...STARTS, rules: ['snap-bad'] },
  'all snapshots but the oldest': STARTS,
  'an empty newest snapshot': { ...STARTS, rules: ['snap-bad'] },
};

function check({ report, findings }: MemberReading, { says, rules, isWhole = false }: Expected): void {
  const text = JSON.stringify(findings, null, 1);
  assert.equal(report.serverStarts, says === null, text);
  assert.equal(report.serverSays, says ?? null, text);
  const errors = findings.filter(({ severity }) => severity === 'error');
  if (rules)
    assert.deepEqual(
      findings.filter(({ severity }) => severity !== 'info').map(({ rule }) => rule),
      rules,
    );
  const told = errors.filter(({ message }) => message.includes('does not start'));
  assert.equal(told.length, says === null ? 0 : 1, text);
  if (says) assert.ok(told[0]?.message.includes(`"${says}"`), text);
  assert.equal(report.health === 'ok', errors.length === 0, `health ${report.health}: ${text}`);
  assert.equal(assessMember(report, findings).isWhole, isWhole, text);
}

// test/live/etcd-starts.test.ts holds the same to what real servers do.
describe('etcd disks: does the server start, and what does it say', function () {
  this.timeout(60_000);
  it('every case is judged', () => {
    assert.deepEqual(Object.keys(CASES).sort(), READ_CASES.map((value) => value.join(' ')).sort());
    assert.deepEqual(Object.keys(FAULTY), Object.keys(FAULTS));
  });
  for (const [name, expected] of Object.entries(CASES))
    it(name, () => check(etcdReader.read(readCase(...(name.split(' ') as [string, string])), {}), expected));

  it('names the commands that a forced start has cut off', () => {
    const cutOn = (member: string) => etcdReader.read(readCase('forced-alone', member), {}).cutCommands;
    assert.deepEqual([cutOn('m1'), cutOn('m2')], [{ from: 608, to: 608 }, undefined]);
  });

  for (const [what, damage] of Object.entries(FAULTS)) {
    it(`a sound member but for ${what}`, () => {
      const directory = copyOf(unpackMember('etcd/healthy-34', 'n1'));
      try {
        damage(directory);
        check(etcdReader.read(directory, {}), FAULTY[what] as Expected);
      } finally {
        fs.rmSync(path.dirname(directory), { recursive: true, force: true });
      }
    });
  }

  it('a db that has grown ahead of its pages has room where a wrong pointer or list leads', () => {
    const startOf = (what: keyof typeof FAULTS): unknown[] => {
      const directory = copyOf(unpackMember('etcd/healthy-3614', 'n1'));
      try {
        FAULTS[what]?.(directory);
        const { serverStarts, serverSays } = etcdReader.read(directory, {}).report;
        return [serverStarts, serverSays];
      } finally {
        fs.rmSync(path.dirname(directory), { recursive: true, force: true });
      }
    };
    assert.deepEqual(startOf('a pointer just past the db'), [false, null]);
    assert.deepEqual(startOf('a free list longer than its page'), [null, null]);
  });
});
