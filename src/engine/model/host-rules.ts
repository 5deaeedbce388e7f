import type { ClusterInstaller } from './cluster-installer.ts';
import type { ServerImage } from './server-image.ts';

/** The settings of a server, by the names of its flags without the dashes: `data-dir`, `listen-client-urls`. */
export type Settings = Map<string, string>;

/** The meaning of a setting, whatever a product calls it. The data directory is always `data-dir`. */
export type SettingRole =
  | 'name'
  | 'serverId'
  | 'walDir'
  | 'clientAddresses'
  | 'peerAddresses'
  | 'ca'
  | 'clientCa'
  | 'cert'
  | 'key'
  | 'quotaBytes'
  | 'heartbeatMs'
  | 'electionMs';

/**
 * How the servers of a product family are installed and configured, for `--from` and `doctor host`. A configuration
 * file does not name its product, so the rules of every family are applied to every file.
 */
export interface HostRules {
  readonly servers: readonly ServerProfile[];
  /** The settings that can have each role. The first one that has a value is used. */
  readonly settingNames: Readonly<Partial<Record<SettingRole, readonly string[]>>>;
  /** Flags without a value that are kept, as `true` or `false`. */
  readonly switches: readonly string[];
  /** Settings with several values, which are kept as `joinItems` writes them. Their flags can be repeated. */
  readonly lists: readonly string[];
  /** Adds the settings in the nested blocks of a configuration file to those from its top level. */
  addNestedSettings(settings: Settings, document: ConfigurationDocument): void;
  /**
   * Derives the settings that depend on several blocks, which may be in different files, after all files were read.
   * @throws {UsageError} When the configuration at `place` has no Raft data.
   */
  completeSettings(settings: Settings, place: string): void;
  /** Returns how these settings would create a new cluster on an empty data directory, or null if they would not. */
  bootstrap(settings: ReadonlyMap<string, string>, program: string | undefined): Bootstrap | null;
  /** Decides from the files alone which of `servers` owns a data directory in one of the family's stores. */
  identify(dataDir: string): Promise<ServerProfile>;
}

export interface ServerProfile {
  /** The `kind` in the report of `doctor host`. */
  readonly kind: string;
  readonly programs: readonly ServerProgram[];
  /** Whether the server is a library, so that any process that has its files open is the server. */
  readonly isLibrary: boolean;
  /** The user that packages create for the server. */
  readonly account: string | null;
  /** Where packages and guides put the data. */
  readonly usualDataDirs: readonly string[];
  readonly usualPorts: readonly number[];
  /** A subdirectory of the data directory that operators mount from a disk of its own, for the log. */
  readonly logDirectory: string | null;
  /** What happens if the mode of the data directory is not 0700; null if the server does not check it. */
  readonly wrongModeEffect: string | null;
  readonly timing: RaftTiming;
  /** Null if `--host` cannot manage this server. Otherwise `kind` is the name of its product. */
  readonly installation: Installation | null;
}

/** How a server is found on a host. It is run by the first of the profile's programs. */
export interface Installation {
  /** Where kubeadm and its like put the manifest of its static pod. */
  readonly manifests: readonly string[];
  /** Where packages and guides put its environment file, and then its configuration file or directory. */
  readonly usualSettings: readonly string[];
  /** The programs that run it as a part of something else, and keep control of it. */
  readonly installers?: readonly ClusterInstaller[];
  /** What the scripts of the common images add to the command of a server, for it and for each fork. */
  readonly images?: readonly ServerImage[];
  /** Set if a flag makes it keep everything in memory. With `usesRaft`, it still answers as a cluster of one. */
  readonly devMode?: { readonly flag: string; readonly usesRaft: boolean };
  /** What is tried for its address if its settings cannot be read, and it has no default. */
  readonly usualListener?: Readonly<Record<string, string>>;
  /** Why a container with these settings must not be stopped and started, because its own scripts would destroy data. */
  readonly findContainerHazard?: (
    settings: ReadonlyMap<string, string>,
    hook?: StopHook,
  ) => Promise<ContainerHazard | null>;
  /** The Helm value that gives a StatefulSet the strategy OnDelete, if these settings show which chart has made it. */
  readonly findOnDeleteValue?: (settings: ReadonlyMap<string, string>) => string | null;
  /** Whether these are the settings of such a server, when no command line names the program. */
  recognises(settings: ReadonlyMap<string, string>): boolean;
  /** Whether the program is a Raft member with these settings, and not only a client or an agent. */
  isMember(settings: ReadonlyMap<string, string>): boolean;
  /** The names in the data directory that belong to the member, or null if all do. */
  memberFiles(settings: ReadonlyMap<string, string>): readonly string[] | null;
  /** The places below the data directory at which a running server may have its database open, the longest first. */
  readonly databases: readonly string[];
  /**
   * The places below the data directory at which a running server may keep a file with its data open. A name such as
   * `*.wal` stands for the segments of its log, which are in the directory of the log if it has one of its own.
   */
  readonly heldFiles: readonly string[];
  /**
   * Set if the server may open its database again by its path to take a snapshot, and so copy another file than the one
   * that it runs on. It turns the bytes of the first of `databases` into a snapshot.
   */
  readonly toSnapshot?: (database: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>;
  /** The arguments with which the program prints its version. */
  readonly versionArguments: readonly string[];
  /** Absent if the program cannot check its settings without touching the data. */
  readonly settingsTrial?: SettingsTrial;
  /** How a new value, or the removal of a setting, is written in a configuration file that has these settings now. */
  inFile(name: string, value: string | null, settings: ReadonlyMap<string, string>): FileSetting;
}

/** A data directory that can neither be read nor created. */
export const NO_DIRECTORY = '/dev/null/data';

/** How a server's program checks its real settings, beside the running server. */
export interface SettingsTrial {
  /** The variables of the server that it needs. */
  readonly variables: RegExp;
  /**
   * Returns null if these settings cannot be tried.
   * @param files The configuration files and directories that the flags name.
   */
  start(
    command: Pick<ServerCommand, 'flags' | 'environment'>,
    files: readonly string[],
    settings: ReadonlyMap<string, string>,
  ): TrialStart | null;
  /**
   * How it ends once it has accepted them. Every other end is a rejection, whatever its words.
   * - `exit`: with 0. It is a subcommand that only checks, and sees the interfaces of the host.
   * - Texts: with one of them. It is the server itself, which has no network and fails to open `NO_DIRECTORY`.
   */
  readonly accepted: 'exit' | readonly string[];
  /** What it prints if the trial is at fault, and not the settings. */
  readonly inconclusive?: RegExp;
}

export interface TrialStart {
  readonly args: readonly string[];
  /** A variable without a value is removed. */
  readonly environment?: Readonly<Record<string, string | null>>;
  /** Further configuration files by their names. Their paths are added to the arguments. */
  readonly files?: Readonly<Record<string, string>>;
}

/** The command that runs before each stop of a container. */
export interface StopHook {
  readonly words: readonly string[];
  /** Null if the script cannot be read. */
  readScript(file: string): Promise<string | null>;
}

export interface ContainerHazard {
  readonly reason: string;
  readonly hint: string;
  /** Set if it does not keep the member from being replaced. It is what the operator should know then. */
  readonly ifReplaced?: string;
  /** Set if the cause is a hook that does nothing unless it can write this file. Then it keeps nothing from being done. */
  readonly hookRecord?: string;
  /** Set if the script of the hook could not be read, so that `hookRecord` is only what it usually writes. */
  readonly isUnread?: boolean;
}

export type FileValue = string | number | boolean | readonly string[];

export interface FileSetting {
  /** The keys, from the top level down. */
  readonly path: readonly string[];
  readonly value: FileValue | null;
  /** Whether another file can set it without repeating the rest of its block. */
  readonly isMerged: boolean;
}

/** Converts the text of a number or a boolean. */
export function typedValue(value: string | null): FileValue | null {
  if (value === 'true' || value === 'false') return value === 'true';
  return value !== null && /^(?:0|[1-9]\d{0,14})$/.test(value) ? Number(value) : value;
}

/** The language of a program's configuration files. Both include JSON. */
export type Grammar = 'yaml' | 'hcl';

/** An executable that runs a server. */
export interface ServerProgram {
  /** The name of the executable or of its container image. */
  readonly name: string;
  /** The word that starts a server, if the program has other commands too. */
  readonly subcommand: string | null;
  /** The words that make it do something else, if a server needs no word. */
  readonly otherCommands: readonly string[];
  /** Matches the path of the script, if an interpreter runs the program. */
  readonly script: RegExp | null;
  /** The prefix of the environment variables that stand for flags. */
  readonly variablePrefix: string | null;
  /**
   * - `merged`: the files are read in order, and flags override them.
   * - `exclusive`: with a file, flags and variables are ignored.
   * - `self-contained`: the same, and relative paths start at the file instead of the working directory.
   */
  readonly configFiles: 'merged' | 'exclusive' | 'self-contained';
  readonly grammar: Grammar;
  /** The flag whose value is the text of a configuration. Such texts are read after the files. */
  readonly inlineFlag: string | null;
  /** Whether the flags of a list add to the list in the files, instead of replacing it. */
  readonly appendsLists: boolean;
  /** Whether this is the server that is meant when a pod runs several known programs. */
  readonly hasPriorityInPod: boolean;
  /** Adds the settings that do not come from a flag or file of the same name, such as a default data directory. */
  addImpliedSettings(settings: Settings, command: ServerCommand): void;
}

/** The command line and environment of a server. */
export interface ServerCommand {
  /** The flags in their order, named without dashes. A switch is given without a value, and has an empty one here. */
  readonly flags: readonly { readonly name: string; readonly value: string; readonly isSwitch?: true }[];
  /** The arguments that are neither flags nor their values. */
  readonly words: readonly string[];
  readonly environment: ReadonlyMap<string, string>;
  /** Whether the working directory is known, which a relative default path depends on. */
  readonly hasWorkingDirectory: boolean;
}

/** A parsed configuration file. */
export interface ConfigurationDocument {
  readonly file: string;
  readonly content: Readonly<Record<string, unknown>>;
  /** Returns the scalar settings of a top-level block, or those of them that `only` lists. */
  readBlock(name: string, only?: readonly string[]): Settings;
}

/** The limits by which the speed of a disk is judged. */
export interface RaftTiming {
  /** The time within which 99 % of the writes should be synced. */
  readonly wantedSyncMs: number;
  /** Slower syncs than this harm the cluster. */
  readonly worstSyncMs: number;
  /** Null if a slow disk does not delay heartbeats. */
  readonly heartbeatMs: number | null;
  readonly electionMs: number | null;
}

export interface Bootstrap {
  /** Whether the server creates the cluster by itself, or only together with other empty servers. */
  readonly isAlone: boolean;
  /** How to make it join instead. This continues the sentence "… keep the server from starting". */
  readonly remedy: string;
}

/** Describes a program that reads flags and configuration files in the usual way, apart from `differences`. */
export function serverProgram(name: string, differences: Partial<ServerProgram>): ServerProgram {
  return {
    name,
    subcommand: null,
    otherCommands: [],
    script: null,
    variablePrefix: null,
    configFiles: 'merged',
    grammar: 'yaml',
    inlineFlag: null,
    appendsLists: false,
    hasPriorityInPod: false,
    addImpliedSettings: () => {},
    ...differences,
  };
}

/** Returns the value of the first of `names` that is set and not empty. */
export function firstSetting(settings: ReadonlyMap<string, string>, ...names: readonly string[]): string | null {
  return names.map((name) => settings.get(name) ?? '').find((value) => value !== '') ?? null;
}

const UNREAD = 'unread-settings';

/** Records sources of settings that could not be read, so that a default is not mistaken for a fact. */
export function addUnread(settings: Settings, sources: readonly string[]): void {
  if (sources.length > 0) settings.set(UNREAD, joinItems([...new Set([...listUnread(settings), ...sources])]));
}

export function listUnread(settings: ReadonlyMap<string, string>): string[] {
  return splitItems(settings.get(UNREAD));
}

/** Writes a list as the value of a setting. A backslash keeps a comma inside an item from ending it. */
export function joinItems(items: readonly string[]): string {
  return items.map((item) => item.replaceAll(/[\\,]/g, '\\$&')).join(',');
}

export function splitItems(value: string | null | undefined): string[] {
  return (value?.match(/(?:\\.|[^,])+/gs) ?? []).map((item) => item.replaceAll(/\\(.)/gs, '$1'));
}
