import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { MemberReading } from '../../../../../src/engine/model/reading.ts';
import { etcdReader } from '../../../../../src/engine/products/etcd/disk/reader.ts';
import { copyMember, truthOf, unpackMember } from '../../../../helpers/corpus.ts';

const CASE = 'etcd/divergent-tail-34';

describe('etcd members with parts missing', function () {
  this.timeout(30_000);
  let member: string;
  beforeEach(() => {
    member = copyMember(CASE, 'n1');
  });
  afterEach(() => fs.rmSync(path.dirname(member), { recursive: true, force: true }));
  const read = (place = member): MemberReading => etcdReader.read(place, {});
  const wal = (): string => path.join(member, 'member/wal');
  const snap = (name = ''): string => path.join(member, 'member/snap', name);

  for (const [what, remove] of [
    [
      'no segment in its wal directory',
      () => fs.readdirSync(wal()).forEach((name) => fs.rmSync(path.join(wal(), name))),
    ],
    ['no wal directory', () => fs.rmSync(wal(), { recursive: true })],
  ] as const) {
    it(`${what}: damaged, and the plan can rebuild around the db`, () => {
      remove();
      const { report, findings } = read();
      assert.deepEqual(
        findings.filter(({ rule }) => rule === 'wal-missing').map(({ severity, file }) => [severity, file]),
        [['error', 'member/wal']],
      );
      assert.deepEqual([report.health, report.startable.ok], ['damaged', true]);
      const { term, index } = report.snapshots[0] ?? { term: 0, index: 0 };
      assert.ok(
        term > 0 && report.lastEntry.term >= term && report.lastEntry.index >= index,
        'the snapshot tells at least a term',
      );
    });
  }

  it('with .snap files alone it cannot be started', () => {
    fs.rmSync(wal(), { recursive: true });
    fs.rmSync(snap('db'));
    const { report, findings } = read();
    assert.ok(findings.some(({ rule }) => rule === 'wal-missing'));
    assert.deepEqual([report.health, report.startable.ok], ['damaged', false]);
  });

  it('a db given alone is not called damaged', () => {
    const { report, findings } = read(path.join(unpackMember(CASE, 'n1'), 'member/snap/db'));
    assert.deepEqual(
      findings
        .filter(({ rule }) => rule.startsWith('wal-') || rule === 'db-only')
        .map(({ rule, severity }) => [rule, severity]),
      [['db-only', 'info']],
    );
    assert.equal(report.health, 'ok');
  });

  it('takes a received backend that was not swapped in yet for the db (.snap.db)', () => {
    const index = read().report.snapshots[0]?.index as number;
    const applied = truthOf(CASE).members.n1.db.meta.consistent_index as number;
    const pending = `${index.toString(16).padStart(16, '0')}.snap.db`;
    fs.renameSync(snap('db'), snap(pending));
    const reading = read();
    assert.equal(reading.report.appliedIndex, applied);
    assert.equal(reading.report.serverStarts, true);
    assert.deepEqual(
      reading.findings.filter(({ severity }) => severity === 'error'),
      [],
    );
    // With a db that is newer than the snapshot it is left alone.
    fs.copyFileSync(snap(pending), snap('db'));
    fs.writeFileSync(snap(pending), 'no db at all');
    assert.equal(read().report.appliedIndex, applied);
  });
});
