import type { Backend } from './backend.ts';
import type { DataDir } from './data-dir.ts';
import type { LogReading } from './log-reading.ts';
import type { LogSurvey } from './log-survey.ts';
import type { SnapFile } from './snap-file.ts';
import type { BrokenCopy } from './wal-broken.ts';

/** Everything that was read from one member. */
export interface MemberParts {
  place: string;
  directory: DataDir;
  backend: Backend;
  /** All `.snap` files, newest first. `usable` are those that etcd could load. */
  snaps: SnapFile[];
  usable: SnapFile[];
  log: LogReading;
  /**
   * The log read across damage in its newest segment. Set if db and log together reach further than the intact start.
   */
  across: LogSurvey | null;
  broken: BrokenCopy[];
}
