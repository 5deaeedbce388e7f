import type { LogRules } from '../model/troubles.ts';
import type { HostChecks } from './host-checks.ts';

/** What `doctor`, `doctor host` and `doctor join` know about one product. */
export interface HealthRules {
  /** If null, `doctor host` does not compare the settings with the data, and finds no certificates in them. */
  readonly loadHostChecks: (() => Promise<HostChecks>) | null;
  /** If null, only the messages of the operating system are recognised in its log. */
  readonly loadLogRules: (() => Promise<LogRules>) | null;
  /** The setting that names the cluster, and its default. Null if there is none. */
  readonly clusterSetting: { readonly name: string; readonly usual: string } | null;
  /** The port on which the servers gossip, beside that of Raft. Null if the product has no gossip. */
  readonly gossipPort: ((settings: ReadonlyMap<string, string>) => number) | null;
  /** Set if a server that the others cannot reach may be reported as healthy, so that its ports have to be tried. */
  readonly hidesClosedPorts?: true;
  /** Whether each request waits for every endpoint, so that members that are down should be left out. */
  readonly waitsForEveryEndpoint: boolean;
  /** Parses the page at `/metrics` of a member's client URL. Null if the product has no such page. */
  readonly parseVitals: ((metrics: string) => Vitals | null) | null;
  /** The credentials that are needed to compare the members' states, as in "This needs …". */
  readonly privilegedUser: string | null;

  /** The command of the product's own client that ends all alarms. Null if it has no alarms. */
  readonly disarmCommand: string | null;
  /** How to keep the history of keys from filling the database. Null if the product keeps none. */
  readonly compactionAdvice: string | null;
  /** The name of the file into which a defragmentation copies the database. Absent if the product has none. */
  readonly defragmentCopy?: RegExp;
  /** Whether `recover plan --new-address` can give all voters new addresses. Otherwise one member is recovered. */
  readonly movesAllVoters: boolean;

  /** The argument that makes the server binary print its version. Null if the server is this tool. */
  readonly versionQuery: { readonly argument: string; readonly pattern: RegExp } | null;
  /** Whether a member's certificate must name the host that the other members connect to. */
  readonly certificateNamesHost: boolean;
  /** Set if the members make their own certificates for each other, and use their files only for clients. */
  readonly issuesPeerCertificates?: true;
  readonly addsMemberWhileOneIsDown: boolean;
  /** Whether a server can join a cluster that runs a newer minor version. */
  readonly joinsNewerCluster: boolean;
  /** Set if a cluster accepts only one learner at a time, and none at all before the version `since`. */
  readonly singleLearner: { readonly since: string; addVoterCommand(name: string, address: string): string } | null;
}

/** What a member has measured about itself since it started. */
export interface Vitals {
  readonly member: string;
  /** The time within which 99 % of its log writes were synced; null if it has written too little. */
  readonly syncMs: number | null;
  /** The members that it is not connected to at present. */
  readonly cutOff: readonly string[];
  readonly openFiles: number | null;
  readonly maxFiles: number | null;
  /** The size at which its database rejects writes, and the part of the file that is in use. */
  readonly quotaBytes: number | null;
  readonly usedBytes: number | null;
  /** For each other member that it has probed often enough, the time within which half of the probes came back. */
  readonly roundTrips: readonly { readonly to: string; readonly ms: number }[];
}
