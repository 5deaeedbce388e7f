import type { StoreSnapshots } from '../disk/snapshots/reader.ts';
import type { StoreReading, StoreTraits } from '../disk/store.ts';
import type { ProductRecovery, StoreRecovery } from '../disk/recovery-description.ts';
import type { ClientConventions } from '../live/client-conventions.ts';
import type { ClusterKind, LiveCluster } from '../live/cluster.ts';
import type { Connection } from '../live/connection.ts';
import type { HealthRules } from '../live/health-rules.ts';
import type { JoinRules } from '../live/join-rules.ts';
import type { MembershipRules } from '../live/membership-rules.ts';
import type { DrillProfile, ServerDriver } from '../live/servers/driver.ts';
import type { JwtLogin, StatusReader } from '../live/status-reader.ts';
import type { UpgradeRules } from '../live/upgrade-rules.ts';
import type { HostRules } from '../model/host-rules.ts';
import type { StoreName } from '../model/member-report.ts';
import type { KeyRules } from '../disk/keys.ts';
import type { ReplayRules } from '../disk/replay.ts';

// Every command loads these descriptions, so they hold only data and small functions, and import the rest when it is
// first used. All fields are required, so that the compiler lists what a new product has to supply.

/** A format in which a member keeps its Raft data on disk. One store can serve several products. */
export interface Store {
  readonly name: StoreName;
  readonly traits: StoreTraits;
  readonly reading: StoreReading;
  /** Null if the store has no snapshots that `snapshot verify` can read. */
  readonly snapshots: StoreSnapshots | null;
  readonly recovery: StoreRecovery;
}

/** A program that is handled as the product that it descends from, and is shown under its own name. */
export interface Fork {
  /** The name in headlines, and the value of `fork` in JSON. */
  readonly name: string;
  readonly title: string;
  readonly programs: readonly string[];
}

/** A program that runs a Raft cluster. */
export interface Product {
  /** The value of `--cluster-kind`. */
  readonly name: ClusterKind;
  /** The name in sentences. */
  readonly title: string;
  readonly forks: readonly Fork[];
  readonly client: ClientConventions;
  readonly membership: MembershipRules;
  /** If null, `upgrade plan` refuses clusters of this product. */
  readonly upgrade: UpgradeRules | null;
  readonly health: HealthRules;
  /** If null, the tool cannot start this product, and a rehearsal ends after the offline check. */
  readonly server: ServerDriver | null;
  readonly drill: DrillProfile;
  readonly recovery: ProductRecovery;
  /** If null, its log cannot be replayed or backed up, and its keys cannot be read. */
  readonly data: ProductData | null;
  /** Loads the rules by which a server on a host is configured to join a cluster. */
  loadJoinRules(): Promise<JoinRules>;
  /** Opens a running cluster without sending a request yet. */
  connect(connection: Connection): Promise<LiveCluster>;
}

/** What the commands that get data back need. */
export interface ProductData {
  /** Null if the product has no plain keys. `kv restore` then reads `LiveCluster.objects` of a copy. */
  readonly loadKeyRules: (() => Promise<KeyRules>) | null;
  loadReplayRules(): Promise<ReplayRules>;
  /** @param ask Asks over a new connection, for a product that has no cheaper way. */
  openStatusReader(connection: Connection, ask: StatusReader['ask']): Promise<StatusReader>;
  /** Returns the time of a server, rounded down to a second. Null if it does not answer, or does not tell it. */
  readClock(connection: Connection, endpoint: string, timeoutMs: number): Promise<number | null>;
  /**
   * What an equal cluster id shows. One from the `data` is drawn at random and stays in every snapshot. One from the
   * `members` comes again if a cluster is founded with the same settings. One from the `settings` is only a name.
   */
  readonly clusterIdFrom: 'data' | 'members' | 'settings';
  /** Data that a cluster can hold, and that no backup of it does. `what` completes "the cluster holds ". */
  readonly omitted?: {
    readonly what: string;
    /** Asks the servers. Null if they do not say. */
    isHeld(connection: Connection, timeoutMs: number): Promise<boolean | null>;
  };
  /** Returns a token. Null if the product has no such login. */
  readonly logIn: ((connection: Connection, login: JwtLogin) => Promise<string>) | null;
}

/** The contents of one folder below `products`: products that share their stores and most of their code. */
export interface ProductFamily {
  /** In the order in which they are tried on a directory. */
  readonly stores: readonly Store[];
  readonly products: readonly Product[];
  /** If null, `--from` does not recognise the family's servers, and `doctor host` makes only its general checks. */
  readonly host: HostRules | null;
}
