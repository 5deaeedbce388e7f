import type { Service } from '../../sites/services/service.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import type { LiveMember, MemberList } from '../../live/member-list.ts';
import type { ConnectionFlags } from '../../model/command.ts';
import type { Forecast } from '../../model/forecast.ts';
import type { Gate } from '../../operations/change/gate.ts';
import type { Unsealer } from '../../operations/steps/forecasts.ts';
import type { StartOptions } from '../../operations/restart/start-server.ts';
import type { Reach } from '../../sites/host.ts';
import type { MemberHosts } from './member-hosts.ts';
import type { UpgradeJournal } from './upgrade-journal.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import type { EarlierMoment, Presence } from '../../operations/restart/watch-presence.ts';
import type { Clock } from '../../system/wait.ts';

/** The services on the hosts of the members, which are given by their ids. */
export interface ServiceRestarts {
  /**
   * Finds what would keep the members from being restarted. It only reads.
   * @param left The members that are not done, each of which needs a host and a service.
   * @param next Those of them that this run restarts, whose hosts must have the new program.
   */
  forecast(left: readonly LiveMember[], next: readonly LiveMember[]): Promise<Forecast>;
  /** Begins to try the programs of these members, so that `forecast` need not wait for that. */
  lookAhead(ids: readonly string[]): void;
  /** @throws {RefusedError} If it has none. */
  serviceOf(id: string): Service;
  /** Resolves once the server is unsealed and knows a leader. */
  start(id: string, gate: Gate): Promise<void>;
  /** The same, or null if the member is not found on exactly one host. */
  findService(id: string): Service | null;
  readonly unsealer: Unsealer;
  readonly startOptions: Omit<StartOptions, 'gate'>;
}

/** The way in which clients get to a member. */
export interface ClientWays {
  list(member: LiveMember, list: MemberList): readonly string[];
  /** Null if it cannot be tried. */
  reach(id: string, address: string): Promise<Reach | null>;
}

export interface UpgradeRun extends Clock {
  readonly journal: UpgradeJournal;
  readonly gate: Gate;
  /** The flags for the commands in hints. */
  readonly connection?: ConnectionFlags;
  /** The timeouts for a member to come back, and for the cluster to become stable. */
  readonly restartMs: number;
  readonly settleMs: number;
  /** Throws if a server would lose data by its restart, whoever makes that. Absent if no host is named. */
  readonly refuseStops?: (() => Promise<void>) | undefined;
  /** Restart one member and stop. */
  readonly oneStep: boolean;
  /** Stop once this many members are done. The default is all. */
  readonly mostMembers?: number | undefined;
  /** Absent if no host is named, or if they cannot be used and a restart command does without them. */
  readonly hosts?: MemberHosts | undefined;
  /** Set if there are hosts, and the plan has no restart command or rebuilds members. */
  readonly services?: ServiceRestarts | undefined;
  /** Whether the new program is not started on a copy of the data. */
  readonly skipsRehearsal?: boolean;
  /** Brings the record on the hosts up to date. The gate does that before each of its steps. */
  readonly share?: () => Promise<void>;
  /** Receives what is found before a member is stopped. The run then ends with its first obstacle, if any. */
  readonly onForecast?: (forecast: Forecast) => void;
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
  /** The same for a member that is not to restart any more. Absent if nothing can watch it. */
  readonly watchUpgraded?: UpgradeRun['watchPresence'];
  readonly clients?: ClientWays;
  /** Opens the cluster through these members only. Returns null if their client addresses are unknown. */
  readonly through: (members: readonly LiveMember[]) => Promise<LiveCluster | null>;
}

/** An upgrade in progress. */
export interface Upgrade {
  readonly cluster: LiveCluster;
  readonly plan: UpgradePlan;
  readonly run: UpgradeRun;
}
