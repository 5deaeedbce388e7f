import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { describeLoss, type DiskPick, type RankedDisk } from '../../../../../src/engine/cluster/rankings.ts';
import { withFirstTime } from '../../../../../src/engine/workflows/recover/run/first-loss.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

describe('the time of a loss, for a described disk', () => {
  let directory: string;
  beforeEach(() => void (directory = temporaryDirectory('raft-inspector-case-')));
  afterEach(() => fs.rmSync(directory, { recursive: true }));

  function linesAt(time: string, safeTo: number, index: number, name = 'case-n1'): string {
    const caseDir = path.join(directory, name);
    fs.mkdirSync(caseDir, { recursive: true });
    const report = { clusterId: 'c', memberId: 'm', lastEntry: { term: 2, index }, lastWritten: `2026-03-14T${time}Z` };
    const loss = { verdict: 'unknown', safeTo, inDoubt: safeTo < index ? {} : null, statement: `1-${safeTo} is safe.` };
    const disks = [
      {
        host: { name: 'n1' },
        reading: { report, records: () => [] },
        evidence: { report: { store: 'etcd' }, findings: [] },
      },
    ];
    const pick = {
      disks,
      outcome: { proof: {}, report: { source: 'n1', loss, quorum: { voters: 3 } } },
    } as unknown as DiskPick<RankedDisk>;
    return withFirstTime(describeLoss(pick), pick, caseDir).lines.join(' ');
  }

  it('stays the earliest one while the log is the same, although more of it is known to be safe', () => {
    assert.match(linesAt('01:33:13', 167, 168), /^1-167 is safe\. .* 01:33:13 /);
    assert.match(linesAt('01:40:45', 168, 168), /^Entries up to 168 .* 01:33:13 /);
  });

  it('stays the earliest one in the new case that follows an undo', () => {
    linesAt('01:33:13', 168, 168);
    assert.match(linesAt('01:40:45', 168, 168, 'case-n1.2'), / 01:33:13 /);
  });

  it('moves on with the log', () => {
    linesAt('01:33:13', 168, 168);
    assert.match(linesAt('01:40:45', 169, 169), / 01:40:45 /);
  });
});
