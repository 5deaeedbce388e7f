import { UsageError } from '../errors.ts';
import type { MemberId } from '../model/raft.ts';
import type { Connection } from './connection.ts';
import type { JoinWays } from './join-ways.ts';
import type { MemberList } from './member-list.ts';
import type { NewMember } from './membership-rules.ts';

/** A new member id has no certificate, and none can be issued. */
export class MissingCertificateError extends UsageError {}

/** A server on its host, as the rules of a product see it. All paths are paths on that host. */
export interface InstalledServer {
  /** The host's name in sentences. */
  readonly host: string;
  /** The file or directory in which the settings were found. */
  readonly foundIn: string;
  readonly settings: ReadonlyMap<string, string>;
  /** Whether its settings cannot be changed, as in a container. */
  readonly hasFixedSettings?: boolean;
  /** The name that the machine gives itself. */
  hostname(): Promise<string>;
  /** Returns null if there is no such file. */
  readFile(path: string): Promise<string | null>;
  /** Creates a file that everybody may read. */
  createFile(path: string, text: string): Promise<void>;
  /** Runs the server's program as the user of its service. @throws {InspectorError} If it fails or is unknown. */
  runProgram(args: readonly string[]): Promise<void>;
}

/** The part of a server that can be read without changing or running anything. */
export type ServerDescription = Omit<InstalledServer, 'createFile' | 'runProgram'>;

/** What the settings of a server say about it. */
export interface ConfiguredIdentity {
  readonly name: string | null;
  readonly id: MemberId | null;
  /** The peer address. Several are separated by commas. */
  readonly address: string | null;
}

/** New values by the names of the settings. Null removes a setting. */
export type NewSettings = ReadonlyMap<string, string | null>;

export interface Issuing {
  /** The private key of the cluster's certificate authority as PEM, for products whose certificates name the member id. */
  readonly authorityKey?: string | undefined;
}

/** The running cluster that a server joins. */
export interface JoinedCluster extends Issuing {
  /** The members, without an earlier member of the joining host. */
  readonly list: MemberList;
  /** Reaches the healthy members. */
  readonly connection: Connection;
  /** The id and name that the operator chose for the new member. By default they come from its settings. */
  readonly wanted?: Pick<NewMember, 'id' | 'name'> | undefined;
}

export type KnownCluster = Omit<JoinedCluster, 'connection'> & { readonly connection?: Connection };

/** What an empty server becomes, and the settings for that. They also suit every later start. */
export interface JoinSettings {
  readonly member: NewMember;
  readonly changes: NewSettings;
  /** Changes that the server can do without if they cannot be made, as when a script sets them. */
  readonly precautions?: NewSettings;
}

/** The settings that would change, for a preview that does not know the cluster yet. */
export interface DraftedSettings extends Omit<JoinSettings, 'member'> {
  /** The settings whose values only stand in for the real ones. */
  readonly standIns: readonly string[];
}

/** The name of a member in the stand-in values of a draft. It is never looked up. */
export const STAND_IN = 'other-member.invalid';

/** How a sealed server gets its keys. */
export interface SealRules {
  /** How many keys the server has and needs, or null if it unseals itself or does not answer. */
  missingKeys(own: Connection): Promise<{ given: number; needed: number } | null>;
  /** The variables that point the product's own client at one server. */
  variables(url: string, own: Connection, caFile: string | null): Record<string, string>;
  /** The words of the command that takes one key, for a server that is run by `program`. */
  command(program: string | null): string[];
  /** The flag that points this command at `url`, quoted for a shell. */
  addressFlag(url: string): string;
}

/** How a server that is installed on a host becomes a member of a running cluster. */
export interface JoinRules {
  identity(server: ServerDescription): Promise<ConfiguredIdentity>;
  /** Whether a server that was started empty with these settings may have founded a cluster of its own. */
  mayFoundCluster(server: InstalledServer): Promise<boolean>;
  /** The setting with which a start on its own data would make the server a cluster of one, or null. */
  findForcingSetting?(server: InstalledServer): string | null;
  /** What the operator should know before the server gets a new id, as a sentence, or null if there is nothing. */
  newIdentityRisk(server: InstalledServer, issuing: Issuing): Promise<string | null>;
  /** What a joining server lacks that the cluster does not send to it, as sentences, or null if there is nothing. */
  describeLostFiles?(server: ServerDescription): Promise<string | null>;
  /** The settings to change before a server starts on recovered data as a cluster of one. */
  firstSettings(
    server: InstalledServer,
    first: Issuing & { readonly memberId?: MemberId | null | undefined },
  ): Promise<NewSettings>;
  /** A preview passes no connection, and a server whose `createFile` writes nothing. */
  joinSettings(server: InstalledServer, cluster: KnownCluster): Promise<JoinSettings>;
  /** The same as `firstSettings` or `joinSettings`, with stand-ins for what depends on the cluster. */
  draftSettings(server: InstalledServer, change: 'first' | 'join', issuing: Issuing): Promise<DraftedSettings>;
  /** The room that an empty server reserves for its log when it starts. Absent if it reserves none. */
  readonly firstLogBytes?: number;
  /**
   * Set if a learner that gets a snapshot serves sooner when it is restarted. Returns the size of that snapshot once the
   * files show that it is in place, so that the server may end at any moment. Returns null before that.
   */
  readonly measureAppliedSnapshot?: (
    files: readonly { readonly path: string; readonly bytes: number }[],
  ) => number | null;
  /** Creates the data directory after the settings were changed. Null if the server does that itself. */
  readonly initialise: ((server: InstalledServer, cluster: JoinedCluster) => Promise<void>) | null;
  /**
   * Writes into an empty directory the data with which a member that has just been added starts. This tells a server
   * with fixed settings who it is. A product whose servers need no settings to join leaves it out.
   */
  readonly writeFirstData?: (directory: string, ids: { memberId: MemberId; clusterId: string }) => Promise<void>;
  /**
   * Brings a running server that has not joined yet in touch with the cluster. It is called again until the server has
   * joined, and returns what is in the way, if anything. Null if the settings are enough.
   * @param own Reaches the joining server.
   */
  readonly introduce:
    | ((server: InstalledServer, own: Connection, cluster: JoinedCluster) => Promise<string | null>)
    | null;
  /** Null if no setting can take a server that this tool starts into another cluster. */
  readonly ways: JoinWays | null;
  /** Null if its servers are never sealed. */
  readonly seal: SealRules | null;
}

/** Returns those of `wanted` that differ from the present settings. */
export function differingSettings(
  settings: ReadonlyMap<string, string>,
  wanted: Readonly<Record<string, string | null>>,
): NewSettings {
  return new Map(Object.entries(wanted).filter(([name, value]) => (settings.get(name) ?? null) !== value));
}
