import fs from 'node:fs';
import { isRecord } from '../model/is-record.ts';
import { orElse } from './or-else.ts';
import { readTextFile } from './text-file.ts';

/** Names the file through which this tool tells a calling runbook, upgrade or drill why it has failed. */
export const OUTCOME_VARIABLE = 'RAFT_INSPECTOR_OUTCOME_FILE';

const MAX_CAUSE_CHARS = 500;
const MAX_FILE_BYTES = 16 * 1024;

/** How a command of this tool has ended. */
export interface Outcome {
  readonly exit: number;
  readonly cause: string;
}

/** Returns the file that the caller has named. The programs that this process starts do not inherit it. */
export function takeOutcomeFile(): string | null {
  const file = process.env[OUTCOME_VARIABLE] || null;
  delete process.env[OUTCOME_VARIABLE];
  return file;
}

/** A failure is ignored, because the caller still has the output. */
export function writeOutcome(file: string, { exit, cause }: Outcome): void {
  const short = cause.length > MAX_CAUSE_CHARS ? `${cause.slice(0, MAX_CAUSE_CHARS)}…` : cause;
  orElse(() => fs.writeFileSync(file, JSON.stringify({ exit, cause: short }), { mode: 0o600 }), undefined);
}

/** Returns null if the tool has not run, or could not write the file. */
export function readOutcome(file: string): Outcome | null {
  const value = orElse((): unknown => JSON.parse(readTextFile(file, MAX_FILE_BYTES)), null);
  const { exit, cause } = isRecord(value) ? value : {};
  return typeof exit === 'number' && typeof cause === 'string' ? { exit, cause } : null;
}
