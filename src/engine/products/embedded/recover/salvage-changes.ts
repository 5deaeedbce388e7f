import fs from 'node:fs';
import path from 'node:path';
import { type MemberReport, type SalvageReport, salvageWords } from '../../../model/member-report.ts';
import type { FileChange } from '../../../model/plan.ts';
import type { LogIndex } from '../../../raft/core/types.ts';
import { STATE_DIRECTORY } from '../../../raft/native/layout.ts';
import { DATA_FILE } from '../../../raft/native/pages/check-before-open.ts';
import type { SourceDirectory } from '../../../disk/recovery-target.ts';
import { stateSnapshotFile } from './rebuild.ts';

const STATE_FILE = `${STATE_DIRECTORY}/${DATA_FILE}`;

/** What damage makes a recovery change before the log, and after it. A damaged state is never kept. */
export function salvageChanges(
  { dataDir, reading: { report, findings } }: SourceDirectory,
  keepTo: LogIndex,
): { before: FileChange[]; after: FileChange[] } {
  const { salvage } = report;
  const changes = { before: [] as FileChange[], after: [] as FileChange[] };
  const change = (file: string, kind: 'replace' | 'remove', line: string): FileChange => {
    const bytesBefore = fs.statSync(path.join(dataDir, file), { throwIfNoEntry: false })?.size ?? null;
    return { path: file, kind: bytesBefore === null ? 'create' : kind, bytesBefore, bytesAfter: null, lines: [line] };
  };
  const applied = report.appliedIndex ?? 0;
  if (salvage?.from === 'state') {
    const line = `+ snapshot    of ${STATE_FILE}, which has applied ${applied}`;
    changes.before.push(change(stateSnapshotFile(dataDir, salvage), 'replace', line));
  }
  if (applied <= (salvage?.committed ?? applied) && !findings.some(({ rule }) => rule === 'state-damaged'))
    return changes;
  // A state beyond the log may be all that keeps the old member from starting, so it goes last if the new one either
  // fits it or refuses it. Otherwise the new one might start on a state that its log does not lead to.
  const isLast = salvage?.from === 'state' || applied > keepTo + 1;
  changes[isLast ? 'after' : 'before'].push(change(STATE_FILE, 'remove', '  the next start builds the state anew'));
  return changes;
}

export function salvageNotes({ label, startable, appliedIndex }: MemberReport, salvage: SalvageReport): string[] {
  const why = startable.ok ? '' : `: ${startable.reason}`;
  const notes = [`${label} is damaged, and is rebuilt from ${salvageWords(salvage)}${why}`];
  if ((appliedIndex ?? 0) > salvage.committed)
    notes.push(
      `Its state has applied ${appliedIndex} and cannot be used. It is removed; what it holds after ` +
        `${salvage.committed} may be in the backup alone`,
    );
  if (salvage.from === 'state')
    notes.push('If the damage hides that the feature level was raised, raise it again afterwards: upgrade enable');
  return notes;
}
