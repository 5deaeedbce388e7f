// Incremental backups that another tool has written. This tool recognises and checks them, and applies none.
import { type Finding, finding } from './finding.ts';
import { counted, showList } from './measure-words.ts';

export interface Increments {
  /** The program that has written them, and its command that applies them. */
  tool: string;
  restoreWith: string;
  files: number;
  /** In rising order. Empty if their names do not say. */
  revisions: { from: number; to: number }[];
}

export const INCREMENTS = 'incremental-backups';
const SHOWN_RANGES = 4;

/** Whether a file is named like a full snapshot beside which such backups can lie. */
export function mayHaveIncrements(name: string): boolean {
  return /^Full-\d+-\d+-\d+/.test(name);
}

export function sumIncrements(all: readonly Increments[]): Increments | null {
  const revisions: Increments['revisions'] = [];
  for (const { from, to } of all.flatMap((each) => each.revisions).sort((a, b) => a.from - b.from)) {
    const last = revisions.at(-1);
    if (last !== undefined && from <= last.to + 1) last.to = Math.max(last.to, to);
    else revisions.push({ from, to });
  }
  return all[0] === undefined ? null : { ...all[0], files: all.reduce((sum, { files }) => sum + files, 0), revisions };
}

/** Returns `revisions 15-26, in 3 incremental backups of <tool>`. */
export function describeIncrements({ tool, files, revisions }: Increments): string {
  const backups = `${counted(files, 'incremental backup')} of ${tool}`;
  const [first] = revisions;
  if (first === undefined) return backups;
  const ranges = revisions.map(({ from, to }) => (from === to ? String(from) : `${from}-${to}`));
  const last = revisions.at(-1)?.to;
  const shown =
    ranges.length > SHOWN_RANGES ? `${first.from}-${last}, with ${ranges.length - 1} gaps` : showList(ranges);
  return `${first.from === last ? 'revision' : 'revisions'} ${shown}, in ${backups}`;
}

/** The warning of a restore, or of a listing, that does not apply them. */
export function warnOfIncrements(increments: Increments | null | undefined, lead = 'this does not apply'): Finding[] {
  if (increments == null) return [];
  const fix = `To get those writes too, restore that folder with ${increments.restoreWith}`;
  return [finding(INCREMENTS, 'warn', `${lead} ${describeIncrements(increments)}`, { fix })];
}
