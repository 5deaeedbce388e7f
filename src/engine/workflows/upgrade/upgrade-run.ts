import type { LiveCluster } from '../../live/cluster.ts';
import type { LiveMember, MemberList } from '../../live/member-list.ts';
import type { ConnectionFlags } from '../../model/command.ts';
import type { UpgradeJournal } from './upgrade-journal.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import type { EarlierMoment, Presence } from './watch-presence.ts';
import type { Clock } from '../../system/wait.ts';

/** Restarts members through the services on their hosts. Members are given by their ids. */
export interface ServiceRestarts {
  /**
   * @param left The members that are not done, each of which needs a host and a service.
   * @param next Those of them that this run restarts, whose hosts must have the new program.
   * @throws {RefusedError}
   */
  check(left: readonly string[], next: readonly string[]): Promise<void>;
  isRunning(id: string): Promise<boolean>;
  stop(id: string): Promise<void>;
  /** Resolves once the server is unsealed and knows a leader. */
  start(id: string): Promise<void>;
}

export interface UpgradeRun extends Clock {
  readonly journal: UpgradeJournal;
  /** The flags for the commands in hints. */
  readonly connection?: ConnectionFlags;
  /** The timeouts for a member to come back, and for the cluster to become stable. */
  readonly restartMs: number;
  readonly settleMs: number;
  /** Restart one member and stop. */
  readonly oneStep: boolean;
  /** Stop once this many members are done. The default is all. */
  readonly mostMembers?: number | undefined;
  /** Set if there are hosts, and the plan has no restart command. */
  readonly services?: ServiceRestarts | undefined;
  readonly progress: (text: string) => void;
  /**
   * Asks the operator to restart a member, if there is no restart command. `onDone` lets the operator confirm it,
   * because a quick restart in the same version may leave no trace.
   */
  readonly askPeople: (member: LiveMember, name: string, onDone: () => void) => void;
  /** Called for each member that is done. */
  readonly onDone: (name: string, gapMs: number | null, isObserved: boolean) => void;
  /** Asks whether to restart the last member, after which the old version cannot be installed again. */
  readonly passNoReturn: (name: string) => Promise<boolean>;
  /** Notices when the process of a member is replaced, however short its absence. */
  readonly watchPresence: (member: LiveMember, list: MemberList, earlier: EarlierMoment | null) => Promise<Presence>;
  /** Opens the cluster through these members only. Returns null if their client addresses are unknown. */
  readonly through: (members: readonly LiveMember[]) => Promise<LiveCluster | null>;
}

/** An upgrade in progress. */
export interface Upgrade {
  readonly cluster: LiveCluster;
  readonly plan: UpgradePlan;
  readonly run: UpgradeRun;
}
