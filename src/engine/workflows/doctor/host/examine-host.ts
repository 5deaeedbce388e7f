import fs from 'node:fs';
import path from 'node:path';
import { listDirectory } from '../../../system/file-source.ts';
import { readPermitted, mayAccess } from '../../../system/permission.ts';
import { PermissionError, InspectorError, UnreadableError, UsageError } from '../../../errors.ts';
import { firstSetting, type ServerProfile } from '../../../model/host-rules.ts';
import {
  findSetting,
  SERVER_PROFILES,
  HOST_RULES,
  processProgram,
  readProcessLaunch,
} from '../../../places/from/launch.ts';
import { type DoctorCheck, good, notKnown, overallState, unread, warning } from '../../../model/doctor-check.ts';
import type { CertificateFiles } from './certificates.ts';
import { type Ask, clockFacts, judgeClock } from './clock.ts';
import { checkDisk, raftTiming } from './disk.ts';
import { type ExpectedOwner, judgeOwnership, NEEDS_ROOT, readOwnership } from './ownership.ts';
import { checkMember, type Member, readMemberData, tryLocate } from './member-checks.ts';
import { judgePorts, listenersOn, type MemberPorts } from './ports.ts';
import { findSettingsOf, thisMachine, usualSettingsFiles } from './this-machine.ts';
import { hasProc, numberAfter, readProcFile, listProcesses } from '../../../system/proc.ts';
import { readFileLimit, judgeFileLimit, judgeResources, readHostResources } from './resources.ts';
import { loadReaders, FAMILIES, PRODUCTS } from '../../../products/index.ts';
import { orElse } from '../../../system/or-else.ts';
import { commandText } from '../../../model/command.ts';
import { findDirectoryUsers } from '../../../places/directory-use.ts';
import { fromLaunch, readSettings, type ServerSettings, type TracedSettings } from '../../../places/from.ts';
import { LOCAL_FILES } from '../../../places/from/files.ts';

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
  readonly config: ServerSettings & Partial<TracedSettings>;
  /** A running server whose data this user cannot find, such as `etcd (pid 2214)`. */
  readonly unseen?: string;
}

/** The ways in which the operator can name a member. */
export interface ServerSelector {
  readonly dataDir?: string | undefined;
  /** A manifest, unit or configuration of the server. */
  readonly from?: string | undefined;
}

/** Where a member is looked for, if not in the usual places. */
interface SearchPlaces {
  readonly proc?: string;
  /** The locations of a server's data. */
  readonly places?: readonly string[];
  /** The files that may hold its settings. */
  readonly settingsFiles?: readonly string[];
}

const NO_SETTINGS: ServerSettings = { settings: new Map(), locate: (name) => name };

/**
 * Finds the member that the operator named. Without a name, it takes the member that runs on this host, or else the one
 * whose data is in a usual location.
 * @throws {UsageError} When there are several.
 * @throws {UnreadableError} When the named directory does not exist.
 */
async function findServer(search: ServerSelector & SearchPlaces): Promise<HostServer> {
  const { dataDir, from, proc = '/proc' } = search;
  const { places = SERVER_PROFILES.flatMap(({ usualDataDirs }) => usualDataDirs) } = search;
  const { detectReader } = await loadReaders();
  const configured = from === undefined ? null : await readSettings(from);
  if (dataDir === '') throw new UsageError('the data directory is an empty string', 'Name it, or leave it out');
  const named = dataDir === undefined ? configuredDataDir(configured) : path.resolve(dataDir);
  if (named !== null) return describeServer(requireDirectory(named, configured), configured, search);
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
  if (only !== undefined) return describeServer(only, null, search);
  const nothing = { dataDir: null, walDir: null, kind: null, profile: null, pid: null, hidden: 0, config: NO_SETTINGS };
  return unseen === undefined ? nothing : { ...nothing, unseen };
}

async function describeServer(
  dataDir: string,
  configured: TracedSettings | null,
  { proc = '/proc', settingsFiles }: SearchPlaces,
): Promise<HostServer> {
  const { detectReader } = await loadReaders();
  const { users, hidden } = findDirectoryUsers(dataDir, proc);
  const pids = users.flatMap(({ pid }) => pid ?? []);
  const store = detectReader(dataDir)?.store ?? null;
  const family = FAMILIES.find(({ stores }) => stores.some(({ name }) => name === store));
  const byData = (await family?.host?.identify(dataDir)) ?? null;
  const pid = pids.find((pid) => processProgram(pid, proc) !== null) ?? (byData?.isLibrary ? pids[0] : null) ?? null;
  const program = pid === null ? null : processProgram(pid, proc);
  const profile = SERVER_PROFILES.find(({ programs }) => program !== null && programs.includes(program)) ?? byData;
  const running = pid === null ? null : await tryProcessSettings(pid, proc, profile);
  const usual = settingsFiles ?? (profile === null ? SERVER_PROFILES : [profile]).flatMap(usualSettingsFiles);
  const config =
    [configured, running].find((read) => read !== null && read.settings.size > 0) ??
    (await findSettingsOf(dataDir, usual)) ??
    NO_SETTINGS;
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

/** @param profile The kind of server, if the data shows it. A library reads its settings under any program's name. */
async function tryProcessSettings(
  pid: number,
  proc: string,
  profile: ServerProfile | null = null,
): Promise<TracedSettings | null> {
  const launch = readProcessLaunch(pid, proc);
  if (launch === null) return null;
  const program = launch.program ?? (profile?.isLibrary === true ? (profile.programs[0] ?? null) : null);
  try {
    return await fromLaunch({ ...launch, program }, 'process', LOCAL_FILES);
  } catch (error) {
    if (error instanceof InspectorError) return null; // One of its files is gone or not readable.
    throw error;
  }
}

function configuredDataDir(config: ServerSettings | null): string | null {
  return config === null ? null : tryLocate(config, firstSetting(config.settings, 'data-dir'));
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

/** The result of `doctor host`. */
export interface HostReport {
  /** `ill` if a check failed; `unverified` if none failed but this user may not read something that is required. */
  readonly state: 'well' | 'ill' | 'unverified';
  /** Null if no member was found, in which case only the host was examined. */
  readonly dataDir: string | null;
  readonly kind: string | null;
  /** The member's server, if it is running and visible. */
  readonly pid: number | null;
  readonly checks: readonly DoctorCheck[];
}

export interface HostOptions extends ServerSelector, SearchPlaces {
  /** Whether the disk may be measured with a file in the data directory. */
  readonly measures: boolean;
  /** A certificate to check instead of those in the configuration. */
  readonly certificate?: Omit<CertificateFiles, 'name'>;
  readonly ask?: Ask;
}

/** Examines a host and the member on it. It writes nothing except the file with which it measures the disk. */
export async function examineHost(options: HostOptions): Promise<HostReport> {
  const { proc = '/proc' } = options;
  const server = await findServer(options);
  const { dataDir, kind, pid } = server;
  const uid = pid === null ? null : numberAfter(readProcFile(proc, String(pid), 'status'), 'Uid:');
  const data = dataDir === null ? 'empty' : await readMemberData(dataDir, server.walDir, pid !== null);
  const member = await checkMember(describeMember(server, uid), data, options.certificate);
  const checks = [
    ...(dataDir === null
      ? [notFound(server)]
      : [
          member.content ?? judgeEmpty(server, dataDir),
          ...member.settings,
          ...(await checkFiles(server, dataDir, uid, options)),
        ]),
    ...(hasProc(proc) ? [] : [notKnown('server', 'this system has no /proc, so a running server cannot be seen')]),
    judgeClock(await clockFacts(options.ask)),
    judgeFileLimit(readFileLimit(pid ?? process.ppid, proc), pid === null ? 'shell' : 'server'),
    ...judgeResources(readHostResources(pid, proc)),
    ...(dataDir === null ? [] : [checkPorts(server, member.ports, proc)]),
    ...member.certificates,
  ];
  return { state: overallState(checks), dataDir, kind, pid, checks };
}

function describeMember({ profile: byData, config, pid }: HostServer, uid: number | null): Member {
  const { launch = null, configurations = [] } = config.origin ?? {};
  // The data of a new member shows nothing yet, and that of some programs does not show which one it is.
  const bySettings =
    SERVER_PROFILES.find(({ programs }) => programs.some(({ name }) => name === config.program)) ??
    SERVER_PROFILES.find(({ installation }) => installation?.recognises(config.settings));
  const profile = byData?.installation == null ? (bySettings ?? byData) : byData;
  // The program of a disk that is mounted from another machine is not this machine's.
  const isForeign = LOCAL_FILES.foreignRoot(launch?.file ?? configurations[0] ?? '/') !== null;
  return {
    machine: thisMachine(isForeign ? null : (launch?.start.at(-1) ?? profile?.programs[0]?.name ?? null)),
    product: PRODUCTS.find(({ name }) => name === profile?.kind) ?? null,
    usualPorts: profile?.usualPorts ?? [],
    config,
    launch,
    configurationFile: configurations[0] ?? null,
    isRunning: pid !== null,
    uid,
  };
}

function notFound({ unseen }: HostServer): DoctorCheck {
  return unseen === undefined
    ? notKnown('data', 'no member found on this host; name its data directory')
    : unread('data', `${unseen} runs here as another user; run this as root`);
}

async function checkFiles(
  server: HostServer,
  dataDir: string,
  uid: number | null,
  { measures }: HostOptions,
): Promise<DoctorCheck[]> {
  const { profile, pid, config } = server;
  const expected: ExpectedOwner | null =
    uid !== null ? { uid, why: 'runs' } : config.user === undefined ? null : ownerNamed(config.user);
  const account = profile?.account ?? '';
  // A static pod, and a unit without a user, run as root even if a package has created the account.
  const isRoot = ['manifest', 'unit'].includes(config.origin?.form ?? '');
  const usualOwner = pid === null && !isRoot && lookUpUid(account) !== null ? account : null;
  const ownership = judgeOwnership(readOwnership(dataDir, expected), expected, profile, usualOwner);
  const disk = await checkDisk(logDirectory(server, dataDir), raftTiming(profile, config.settings), measures);
  return [...disk, ...ownership];
}

function judgeEmpty({ config }: HostServer, dataDir: string): DoctorCheck {
  const name = 'data';
  try {
    const names = readPermitted(() => listDirectory(dataDir));
    const bootstrap = bootstrapWarning(config);
    if (bootstrap !== null)
      return warning(name, `no Raft data, and with its settings the server ${bootstrap.what}`, bootstrap.fix);
    return names.length === 0
      ? good(name, 'empty, as for a new member')
      : warning(name, 'no Raft data', 'If a member should have its data here, check the path');
  } catch (error) {
    if (error instanceof PermissionError) return unread(name, NEEDS_ROOT);
    throw error;
  }
}

/** Returns a directory on the disk that holds the log, which may differ from the disk of the data directory. */
function logDirectory({ walDir, profile }: HostServer, dataDir: string): string {
  if (walDir !== null && fs.existsSync(walDir)) return walDir;
  const candidates = (profile === null ? SERVER_PROFILES : [profile]).flatMap((known) => known.logDirectory ?? []);
  const isOnOtherDevice = (own: string): boolean =>
    orElse(() => fs.statSync(own).dev !== fs.statSync(dataDir).dev, false);
  return candidates.map((name) => path.join(dataDir, name)).find(isOnOtherDevice) ?? dataDir;
}

function checkPorts({ pid, hidden }: HostServer, ports: MemberPorts, proc: string): DoctorCheck {
  const listeners = listenersOn(new Set(ports.ports.map(({ port }) => port)), pid, proc);
  // The listener may be the member's own server, running as another user.
  if (pid === null && hidden > 0 && listeners?.some((listener) => listener.pid === null) === true)
    return unread('ports', `${listeners[0]?.port} is in use, and only root can see by whom`);
  return judgePorts(ports, listeners, pid);
}

function ownerNamed(user: string): ExpectedOwner | null {
  const uid = lookUpUid(user);
  return uid === null ? null : { uid, why: 'unit' };
}

/** Converts the name or number of a user to a uid, using /etc/passwd. */
function lookUpUid(user: string): number | null {
  if (/^\d+$/.test(user)) return Number(user);
  const line = readProcFile('/etc/passwd')
    ?.split('\n')
    .find((line) => line.startsWith(`${user}:`));
  return user === '' || line === undefined ? null : Number(line.split(':')[2]);
}
