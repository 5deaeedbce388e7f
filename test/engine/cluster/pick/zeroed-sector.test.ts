import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Evidence } from '../../../../src/engine/model/evidence.ts';
import { etcdReader } from '../../../../src/engine/products/etcd/disk/reader.ts';
import { describeStartFault } from '../../../../src/engine/cluster/pick/advice.ts';
import { collectEvidence } from '../../../../src/engine/cluster/pick/collect.ts';
import { examine } from '../../../../src/engine/cluster/pick/pick.ts';
import type { Survey } from '../../../../src/engine/cluster/pick/survey.ts';
import { copyMember } from '../../../helpers/corpus.ts';
import { failures, stage } from '../../products/etcd/recover/staged.ts';

const SECTOR = 512;

/** A sector of the log that reads as zeros, with whole entries behind it. The db of this member has applied 3665 of 3797 entries. */
describe('a zeroed sector inside the log of etcd', () => {
  const made: string[] = [];
  const APPLIED = 3665;
  const LAST = 3797;

  afterEach(() => {
    for (const directory of made.splice(0)) fs.rmSync(directory, { recursive: true, force: true });
  });

  function copied(name: string, member: string): string {
    const directory = copyMember(name, member);
    made.push(path.dirname(directory));
    return directory;
  }

  function without(index: number): string {
    const directory = copied('etcd/quorum-loss-3516', 'n1');
    zero(directory, index);
    return directory;
  }

  /** Zeroes the first whole sector behind the place where the record of `index` begins. */
  function zero(directory: string, index: number): void {
    const [record] = etcdReader.read(directory, { depth: 'log' }).records({ from: index, to: index });
    assert.ok(record);
    const file = fs.openSync(path.join(directory, record.file), 'r+');
    fs.writeSync(file, Buffer.alloc(SECTOR), 0, SECTOR, Math.ceil(record.byteOffset / SECTOR) * SECTOR);
    fs.closeSync(file);
  }

  function evidenceOf(directory: string, label = 'n1'): Evidence {
    return collectEvidence(etcdReader.read(directory, {}), { label, tool: 'test' });
  }

  it('loses nothing where the db holds what was in it', async () => {
    const directory = without(1500);
    const evidence = evidenceOf(directory);
    assert.equal(evidence.report.health, 'damaged');
    assert.ok(evidence.report.log.lastIndex < 1510, 'the log itself ends before the damage');
    const { report, surveys } = examine([evidence]);
    assert.match(describeStartFault(surveys[0] as Survey) ?? '', /^its log is damaged inside/);
    assert.deepEqual(
      [report.source, report.loss.verdict, report.loss.safeTo, report.loss.inDoubt?.to],
      ['n1', 'unknown', 3791, LAST],
    );
    const { draft, checks, parent } = await stage(directory, { keepTo: LAST });
    made.push(parent);
    assert.deepEqual(failures(checks), []);
    assert.deepEqual([draft.keepTo, draft.outcome.lastEntry.index], [LAST, LAST]);
  });

  it('loses what neither db nor log holds, and says from where', () => {
    const { loss } = examine([evidenceOf(without(APPLIED + 50))]).report;
    assert.equal(loss.verdict, 'certain');
    assert.ok((loss.missing?.from ?? 0) > APPLIED + 45, JSON.stringify(loss.missing));
  });

  it('counts such a disk for the proof, since it cannot hold more than what is kept of it', () => {
    const evidences = ['n1', 'n2'].map((member) => {
      const directory = copied('etcd/healthy-3530', member);
      if (member === 'n1') zero(directory, 900);
      return evidenceOf(directory, member);
    });
    const [damaged, whole] = evidences as [Evidence, Evidence];
    assert.equal(examine([damaged]).report.quorum.surveyed, 1);
    // As if n2 had been down for the last writes.
    const last = { term: 2, index: 2600 };
    Object.assign(whole.report, { lastEntry: last, appliedIndex: 2600, commitFloor: 2600, state: null });
    const { report } = examine(evidences);
    assert.deepEqual([report.source, report.loss.verdict, report.loss.proof], ['n1', 'none', 'proven']);
    // As if n2 had stopped before the damaged entries, which are then only in the db of n1.
    Object.assign(whole.report, { lastEntry: { term: 2, index: 800 }, appliedIndex: 800, commitFloor: 800 });
    assert.equal(examine(evidences).report.loss.verdict, 'possible');
  });
});
