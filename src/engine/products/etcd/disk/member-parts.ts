import type { Backend } from './backend.ts';
import type { DataDir } from './data-dir.ts';
import type { LogReading } from './log-reading.ts';
import type { LogSurvey } from './log-survey.ts';
import type { SnapFile } from './snap-file.ts';
import type { BrokenCopy } from './wal-broken.ts';

/** Everything that was read of one member. */
export interface MemberParts {
  place: string;
  directory: DataDir;
  backend: Backend;
  /** All `.snap` files, newest first, and those of them that a start could load. */
  snaps: SnapFile[];
  usable: SnapFile[];
  log: LogReading;
  /** The log across damage in its newest segment, where db and log together hold more than the part before it. */
  across: LogSurvey | null;
  broken: BrokenCopy[];
}
