import fs from 'node:fs';
import path from 'node:path';
import { InspectorError, UnreadableError, UsageError } from '../../../errors.ts';
import { commandText } from '../../../model/command.ts';
import { firstSetting, type ServerProfile } from '../../../model/host-rules.ts';
import { findDirectoryUsers } from '../../../places/directory-use.ts';
import { readProcessSettings, readSettings, type ServerSettings } from '../../../places/from.ts';
import { findSetting, HOST_RULES, processProgram, SERVER_PROFILES } from '../../../places/from/launch.ts';
import { FAMILIES, loadReaders } from '../../../products/index.ts';
import { listProcesses } from '../../../system/proc.ts';
import { mayAccess } from '../../../system/permission.ts';

/** A member on this host, as far as its data, its process and its configuration describe it. */
export interface HostServer {
  /** Null if no member was found. */
  readonly dataDir: string | null;
  readonly walDir: string | null;
  /** The kind of server, or the name of the store if it has no host rules. Null if neither data nor process shows it. */
  readonly kind: string | null;
  readonly profile: ServerProfile | null;
  /** Null if the server is not running or not visible. */
  readonly pid: number | null;
  /** The number of processes of other users that could be the server. */
  readonly hidden: number;
  /** Empty if the configuration is unknown. */
  readonly config: ServerSettings;
  /** A running server whose data this user cannot find, such as `etcd (pid 2214)`. */
  readonly unseen?: string;
}

/** The ways in which the operator can name a member. */
export interface ServerSelector {
  readonly dataDir?: string | undefined;
  /** A manifest, unit or configuration of the server. */
  readonly from?: string | undefined;
}

const NO_SETTINGS: ServerSettings = { settings: new Map(), locate: (name) => name };

/**
 * Finds the member that the operator named. Without a name, it takes the member that runs on this host, or else the one
 * whose data is in a usual location.
 * @throws {UsageError} When there are several.
 * @throws {UnreadableError} When the named directory does not exist.
 */
export async function findServer(
  { dataDir, from }: ServerSelector,
  proc = '/proc',
  places: readonly string[] = SERVER_PROFILES.flatMap(({ usualDataDirs }) => usualDataDirs),
): Promise<HostServer> {
  const { detectReader } = await loadReaders();
  const configured = from === undefined ? null : await readSettings(from);
  if (dataDir === '') throw new UsageError('the data directory is an empty string', 'Name it, or leave it out');
  const named = dataDir === undefined ? configuredDataDir(configured) : path.resolve(dataDir);
  if (named !== null) return describeServer(requireDirectory(named, configured), configured, proc);
  if (configured !== null) throw new UsageError(`${from} names no data directory`, 'Name it: doctor host <directory>');
  const { directories: running, unseen } = await runningServers(proc);
  const found =
    running.length > 0 ? running : unseen !== undefined ? [] : places.filter((place) => detectReader(place) !== null);
  if (found.length > 1)
    throw new UsageError(
      `there is more than one member on this host: ${found.join(', ')}`,
      `Name the data directory of the one you mean: ${commandText('doctor host', [found[0]])}`,
    );
  const [only] = found;
  if (only !== undefined) return describeServer(only, null, proc);
  const nothing = { dataDir: null, walDir: null, kind: null, profile: null, pid: null, hidden: 0, config: NO_SETTINGS };
  return unseen === undefined ? nothing : { ...nothing, unseen };
}

async function describeServer(dataDir: string, configured: ServerSettings | null, proc: string): Promise<HostServer> {
  const { detectReader } = await loadReaders();
  const { users, hidden } = findDirectoryUsers(dataDir, proc);
  const pids = users.flatMap(({ pid }) => pid ?? []);
  const store = detectReader(dataDir)?.store ?? null;
  const family = FAMILIES.find(({ stores }) => stores.some(({ name }) => name === store));
  const byData = (await family?.host?.identify(dataDir)) ?? null;
  const pid = pids.find((pid) => processProgram(pid, proc) !== null) ?? (byData?.isLibrary ? pids[0] : null) ?? null;
  const program = pid === null ? null : processProgram(pid, proc);
  const profile = SERVER_PROFILES.find(({ programs }) => program !== null && programs.includes(program)) ?? byData;
  const running = pid === null ? null : await tryProcessSettings(pid, proc);
  const config = (configured?.settings.size === 0 ? running : (configured ?? running)) ?? NO_SETTINGS;
  const walDir = tryLocate(config, findSetting(config.settings, 'walDir'));
  return { dataDir, walDir, kind: profile?.kind ?? store, profile, pid, hidden, config };
}

/** Returns the data directories of the running servers, and the first server whose directory this user cannot find. */
async function runningServers(proc: string): Promise<{ directories: string[]; unseen: string | undefined }> {
  const { detectReader } = await loadReaders();
  const directories = new Set<string>();
  let unseen: string | undefined;
  for (const pid of listProcesses(proc).map(Number)) {
    const program = processProgram(pid, proc);
    if (program === null) continue;
    const directory = configuredDataDir(await tryProcessSettings(pid, proc));
    const isKnown = directory !== null && mayAccess(directory, fs.constants.R_OK | fs.constants.X_OK);
    if (!isKnown) unseen ??= `${program.name} (pid ${pid})`;
    // An agent that takes no part in Raft has a data directory too.
    else if (detectReader(directory) !== null) directories.add(directory);
  }
  return { directories: [...directories], unseen };
}

async function tryProcessSettings(pid: number, proc: string): Promise<ServerSettings | null> {
  try {
    return await readProcessSettings(pid, proc);
  } catch (error) {
    if (error instanceof InspectorError) return null; // One of its files is gone or not readable.
    throw error;
  }
}

function configuredDataDir(config: ServerSettings | null): string | null {
  return config === null ? null : tryLocate(config, firstSetting(config.settings, 'data-dir'));
}

/** Translates a configured path into one on this host. Returns null if it exists only inside a container. */
export function tryLocate(config: ServerSettings, name: string | null): string | null {
  try {
    return name === null ? null : config.locate(name);
  } catch (error) {
    if (error instanceof InspectorError) return null;
    throw error;
  }
}

/** Describes the new cluster that a server would create on an empty data directory, or returns null if it would not. */
export function bootstrapWarning({ settings, program }: ServerSettings): { what: string; fix: string } | null {
  const [bootstrap] = HOST_RULES.flatMap((rules) => rules.bootstrap(settings, program) ?? []);
  if (bootstrap === undefined) return null;
  return {
    what: `creates a new, empty cluster ${bootstrap.isAlone ? 'of its own' : 'if enough other servers have no data either'}`,
    fix: `If this host should join an existing cluster, keep the server from starting${bootstrap.remedy}`,
  };
}

/** @throws {UnreadableError} When there is no such directory. */
function requireDirectory(directory: string, configured: ServerSettings | null): string {
  try {
    if (fs.statSync(directory).isDirectory()) return directory;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'EACCES') return directory; // The checks report what they can.
    const bootstrap = configured === null ? null : bootstrapWarning(configured);
    const hint = 'Name the data directory of the member';
    const caution = bootstrap === null ? '' : `. If this is the one, the server ${bootstrap.what}. ${bootstrap.fix}`;
    throw new UnreadableError(directory, 'no such directory', hint + caution, { cause });
  }
  throw new UnreadableError(directory, 'is not a directory', 'Name the data directory of the member');
}
