import assert from 'node:assert/strict';
import { type RankedDisk, Rankings } from '../../../src/engine/cluster/rankings.ts';
import { NO_CHANGE } from '../../../src/engine/cluster/situation/decision.ts';
import { productNamed } from '../../../src/engine/products/index.ts';
import { disk } from '../workflows/recover/build.ts';

/** The only voter, whose database was copied while clients wrote to it. */
class TornCopy extends Rankings<RankedDisk> {
  constructor() {
    super(productNamed('etcd'));
    const report = { memberId: 'c', health: 'damaged', serverStarts: false } as const;
    const evidence = disk({ label: 'c', runs: [[2, 1, 50]], commit: 50, configurations: [[3, 'c']], report });
    this.disks.set('c', { evidence, reading: null, fault: 'its db is damaged', host: { name: 'c' } } as never);
  }
}

describe('the ranking of a made-up disk that looks damaged while its server runs', () => {
  const pickFor = (renewsLog: boolean) =>
    new TornCopy().pickFor({ ...NO_CHANGE, situation: 'recover', ranked: ['c'], hosts: [], renewsLog } as never)!;

  it('lets a new log be planned when the stopped member turns out to be intact', () => {
    assert.equal(pickFor(true).outcome.report.nothingToRecover, undefined);
    assert.equal(pickFor(true).overrulesMajority, true);
  });

  it('does not overrule a majority for any other recovery', () => {
    assert.equal(pickFor(false).overrulesMajority, false);
  });
});
