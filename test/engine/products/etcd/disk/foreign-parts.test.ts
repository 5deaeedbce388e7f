import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { etcdReader } from '../../../../../src/engine/products/etcd/disk/reader.ts';
import type { MemberReading } from '../../../../../src/engine/model/reading.ts';
import { unpackMember } from '../../../../helpers/corpus.ts';
import { copyOf, readCase } from '../../../../helpers/read-cases.ts';

const OTHER = (): string => unpackMember('etcd/quorum-loss-3516', 'n1');

// Copied together by hand after a failure: each part is sound, and they do not belong together.
describe('etcd members made of parts of two clusters', function () {
  this.timeout(30_000);
  let member: string;
  beforeEach(() => void (member = copyOf(unpackMember('etcd/divergent-tail-3530', 'n1'))));
  afterEach(() => fs.rmSync(path.dirname(member), { recursive: true, force: true }));

  const take = (part: string, from = OTHER()): MemberReading => {
    fs.rmSync(path.join(member, 'member', part), { recursive: true });
    fs.cpSync(path.join(from, 'member', part), path.join(member, 'member', part), { recursive: true });
    return etcdReader.read(member, {});
  };
  const errors = ({ findings }: MemberReading): string[] =>
    findings.flatMap(({ rule, severity }) => (severity === 'error' && rule.includes('-of-other-') ? [rule] : []));

  it('are told by the db', () => {
    const reading = take('snap/db');
    assert.deepEqual(errors(reading), ['db-of-other-cluster']);
    assert.equal(reading.report.health, 'damaged');
    const { startable, appliedIndex, state } = reading.report;
    assert.equal(startable.ok, true, 'the log holds every entry: a recovery fills a new db from it');
    assert.deepEqual([appliedIndex, state], [null, null], 'what another cluster applied says nothing of this one');
  });

  for (const [part, name] of [
    ['snap', 'snapshots'],
    ['wal', 'log'],
  ] as const)
    it(`are told by the ${name}, and nobody knows which part is the right one`, () => {
      const reading = take(part);
      assert.deepEqual(errors(reading), ['db-of-other-cluster', 'snap-of-other-cluster']);
      assert.equal(reading.report.startable.ok, false);
      const fix = reading.findings.find(({ rule }) => rule === 'db-of-other-cluster')?.fix;
      assert.match(fix ?? '', /snapshot restore.*move member\/snap away/);
    });

  it('are not seen in a cluster that etcd 3.4 restored, which keeps its old members in the db', () => {
    assert.deepEqual(errors(etcdReader.read(readCase('zombie-members', 'zr35'), {})), []);
  });
});
