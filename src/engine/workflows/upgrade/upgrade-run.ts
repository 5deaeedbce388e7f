import type { LiveCluster } from '../../live/cluster.ts';
import type { LiveMember, MemberList } from '../../live/member-list.ts';
import type { UpgradeJournal } from './upgrade-journal.ts';
import type { EarlierMoment, Presence } from './watch-presence.ts';

export interface UpgradeTime {
  readonly nowMs: () => number;
  readonly pause: (ms: number) => Promise<void>;
}

export interface UpgradeRun extends UpgradeTime {
  readonly journal: UpgradeJournal;
  /** Longest wait for a member to come back, and for the cluster to settle. */
  readonly restartMs: number;
  readonly settleMs: number;
  /** Restart one member and stop. */
  readonly oneStep: boolean;
  /** Stop when so many members are done; left out: all. */
  readonly mostMembers?: number | undefined;
  readonly progress: (text: string) => void;
  /**
   * Tells people to restart a member, where no command does. `onDone` is for those who can say that they have done it:
   * a quick restart in the same version may leave no trace.
   */
  readonly askPeople: (member: LiveMember, name: string, onDone: () => void) => void;
  /** Told of each member that is done. */
  readonly onDone: (name: string, gapMs: number | null, isObserved: boolean) => void;
  /** Whether to restart the last member, after which the old version cannot come back. */
  readonly passNoReturn: (name: string) => Promise<boolean>;
  /** Notices when the process of a member is replaced, however short its absence. */
  readonly watchPresence: (member: LiveMember, list: MemberList, earlier: EarlierMoment | null) => Promise<Presence>;
  /** The cluster as seen through these members alone; null where their client addresses are not known. */
  readonly through: (members: readonly LiveMember[]) => Promise<LiveCluster | null>;
}
