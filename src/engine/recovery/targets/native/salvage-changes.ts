import fs from 'node:fs';
import path from 'node:path';
import { type MemberReport, type SalvageReport, salvageWords } from '../../../model/member-report.ts';
import type { FileChange } from '../../../model/plan.ts';
import { STATE_DIRECTORY } from '../../../raft/native/layout.ts';
import { DATA_FILE } from '../../../raft/native/pages/check-before-open.ts';
import { stateSnapshotFile } from './rebuild.ts';

const STATE_FILE = `${STATE_DIRECTORY}/${DATA_FILE}`;

/**
 * What changes in a damaged member before its log does. The state goes first, because it may have applied entries that
 * the new log does not hold.
 */
export function salvageChanges(dataDir: string, salvage: SalvageReport): FileChange[] {
  const sizeOf = (file: string): number | null =>
    fs.statSync(path.join(dataDir, file), { throwIfNoEntry: false })?.size ?? null;
  const changes: FileChange[] = [];
  if (salvage.from === 'state') {
    const file = stateSnapshotFile(dataDir, salvage);
    const bytesBefore = sizeOf(file);
    const lines = [`+ snapshot    of ${STATE_FILE}, which has applied ${salvage.baseIndex}`];
    changes.push({
      path: file,
      kind: bytesBefore === null ? 'create' : 'replace',
      bytesBefore,
      bytesAfter: null,
      lines,
    });
  }
  const bytesBefore = sizeOf(STATE_FILE);
  const lines = ['  the next start builds the state anew'];
  if (bytesBefore !== null) changes.push({ path: STATE_FILE, kind: 'remove', bytesBefore, bytesAfter: null, lines });
  return changes;
}

export function salvageNote({ label, startable }: MemberReport, salvage: SalvageReport): string {
  return `${label} is damaged, and is rebuilt from ${salvageWords(salvage)}${startable.ok ? '' : `: ${startable.reason}`}`;
}
