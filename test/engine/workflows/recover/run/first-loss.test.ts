import assert from 'node:assert/strict';
import fs from 'node:fs';
import { describeLoss, type DiskPick, type RankedDisk } from '../../../../../src/engine/cluster/rankings.ts';
import { withFirstTime } from '../../../../../src/engine/workflows/recover/run/first-loss.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

describe('the time of a loss, for a described disk', () => {
  let caseDir: string;
  beforeEach(() => void (caseDir = temporaryDirectory('raft-inspector-case-')));
  afterEach(() => fs.rmSync(caseDir, { recursive: true }));

  function linesAt(time: string, safeTo: number, index: number): string {
    const report = { clusterId: 'c', memberId: 'm', lastEntry: { term: 2, index }, lastWritten: `2026-03-14T${time}Z` };
    const loss = { verdict: 'unknown', safeTo, inDoubt: safeTo < index ? {} : null, statement: `1-${safeTo} is safe.` };
    const disks = [{ host: { name: 'n1' }, reading: { report, records: () => [] } }];
    const pick = { disks, outcome: { report: { source: 'n1', loss } } } as unknown as DiskPick<RankedDisk>;
    return withFirstTime(describeLoss(pick), pick, caseDir).lines.join(' ');
  }

  it('stays the earliest one while the log is the same, although more of it is known to be safe', () => {
    assert.match(linesAt('01:33:13', 167, 168), /^1-167 is safe\. .* 01:33:13 /);
    assert.match(linesAt('01:40:45', 168, 168), /^Entries up to 168 .* 01:33:13 /);
  });

  it('moves on with the log', () => {
    linesAt('01:33:13', 168, 168);
    assert.match(linesAt('01:40:45', 169, 169), / 01:40:45 /);
  });
});
