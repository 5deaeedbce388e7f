// Gathers the facts for the checks of `doctor host` through a `Host`, which may be this machine.
import path from 'node:path';
import { unlessFailed } from '../../../live/failures.ts';
import { notKnown } from '../../../model/doctor-check.ts';
import type { ServerProfile } from '../../../model/host-rules.ts';
import type { Product } from '../../../products/product.ts';
import type { Ask } from '../../../sites/examine/clock.ts';
import { readFirstFileSystem } from '../../../sites/examine/file-system.ts';
import { type KernelFacts, nameOfUser, readKernelFacts } from '../../../sites/examine/kernel.ts';
import { readListeners } from '../../../sites/examine/listeners.ts';
import { machineOf } from '../../../sites/examine/machine.ts';
import { listOwners, type OwnerListing } from '../../../sites/examine/owners.ts';
import { preparePemFiles } from '../../../sites/examine/pem-files.ts';
import { measureSetAside } from '../../../sites/examine/set-aside.ts';
import { measureSyncs } from '../../../sites/examine/syncs.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { knownDataDir } from '../../../sites/servers/find/only-asked.ts';
import { LOCAL_HOST } from '../../../sites/servers/local-server.ts';
import { SERVER_PROFILES } from '../../../sites/settings/launch.ts';
import { NOT_READ, readHostData } from './host-data.ts';
import type { ContainerFacts, DirectoryFacts, HostFacts, LogDisk } from './host-facts.ts';
import { type DataSource, describeHostServer } from './host-subject.ts';
import { findUnloaded, type Member, type MemberData } from './member-checks.ts';
import { ASK_SERVER_MS, failsToStart, LOG_LINES, readLastRun, type ServerFacts } from './server-checks.ts';
import type { Subject, SubjectDirectory, SubjectServer } from './subject.ts';

export interface GatherOptions {
  /** Without it, a running server is not asked whether it serves. */
  readonly access?: ClusterAccess;
  /** Takes the place of the programs that report on the clock. */
  readonly ask?: Ask;
}

export async function gatherFacts(subject: Subject, { access, ask }: GatherOptions): Promise<HostFacts> {
  const { host, setup } = subject;
  preparePemFiles(host);
  const kernel = await readKernelFacts(host, subject, ask);
  const server = await observeServer(subject.server, setup.product, subject.pid !== null, access);
  // On another host, the process of a crash loop has ended by now. A local one was seen a moment ago.
  const pid = host !== LOCAL_HOST && failsToStart(server) ? null : subject.pid;
  const isRunning = pid !== null;
  const { directory, data, profile } = await readDirectory(subject, kernel, isRunning);
  const nameOf = (uid: number): string => nameOfUser(kernel, uid);
  return {
    directory,
    kind: subject.kind,
    profile,
    member: {
      ...setup,
      machine: machineOf(host, subject.program, nameOf),
      isRunning,
      // A container on this machine may have a network of its own.
      running: host === LOCAL_HOST && setup.launch?.isContained === true ? undefined : asRunning(server, pid),
      uid: kernel.uid ?? uidOf(kernel, subject.likelyUser),
    },
    server: {
      ...server,
      isRunning,
      suspendedPid: kernel.isSuspended ? pid : null,
      mounts: subject.sharesMounts ? kernel.mounts : null,
    },
    data,
    pid,
    visibleProcesses: subject.visibleProcesses,
    clock: kernel.clock,
    openFiles: describeOpenFiles(subject, kernel, isRunning),
    resources: kernel.resources,
    listeners: (ports) => readListeners(host, kernel.sockets, ports, pid),
    uidOf: (user) => uidOf(kernel, user),
    nameOf,
  };
}

/**
 * Gathers the part of the facts that a container has. Its scripts run in a helper, which shares only the volumes, so
 * the processes, users and sockets that they see are not those of the server.
 * @param reads With `nothing`, no helper is started, which takes seconds and further rights.
 */
export async function gatherContainerFacts(
  found: HostServer,
  reads: DataSource,
  { access }: GatherOptions,
): Promise<ContainerFacts> {
  const { host, product, settings, locate, data: files } = found;
  const server = await observeServer(describeHostServer(found), product, await found.service.isRunning(), access);
  if (found.dataGap !== undefined && knownDataDir(found) === null)
    return { server, data: notKnown('data', found.dataGap.error.message), member: null, fileSystem: null };
  const configured = {
    machine: machineOf(host, null, String),
    product,
    usualPorts: [],
    config: { settings, locate },
    launch: null,
    configurationFile: null,
    isRunning: server.isRunning,
    running: asRunning(server, null),
    uid: null,
  };
  if (reads === 'nothing') {
    const unloaded = (await unlessFailed(findUnloaded(configured))) ?? [];
    return { server, data: NOT_READ, member: null, fileSystem: null, unloaded };
  }
  const read = await unlessFailed(reads?.() ?? readHostData(files, server.isRunning, true).then(({ data }) => data));
  const data = read ?? notKnown('data', 'no helper could read its volume');
  const disk = read && (await unlessFailed(readFirstFileSystem(files.host, [files.dataDir])));
  const member: Member = { ...configured, isRunning: server.isRunning && !hasEndedOnData(server, data) };
  const setAside = (disk && (await unlessFailed(measureSetAside(files)))) ?? [];
  return { server, data, member, fileSystem: disk?.facts ?? null, setAside };
}

function asRunning({ isRunning, state }: ServerFacts, pid: number | null): Member['running'] {
  const isListening = isRunning && state?.state !== 'closed' && state?.state !== 'silent' && state?.isMute !== true;
  return isListening ? { pid, isUntrusted: state?.state === 'untrusted' } : undefined;
}

/** An entry point that starts the server on trial may go on waiting for it, so that the container still runs. */
function hasEndedOnData({ state }: Pick<ServerFacts, 'state'>, data: MemberData): boolean {
  return state?.state === 'closed' && data !== 'empty' && !('ok' in data) && data.verdict?.fault != null;
}

/** Asks a server about itself, and reads the end of its log. A server that is stopped is not asked. */
async function observeServer(
  server: SubjectServer | null,
  product: Product | null,
  isRunning: boolean,
  access: ClusterAccess | undefined,
): Promise<ServerFacts> {
  const unobserved = { isRunning, state: null, lastRun: null, block: null, suspendedPid: null, mounts: null };
  if (server === null) return unobserved;
  const { contact } = server;
  const mayAsk = isRunning && access !== undefined && contact !== null;
  const [state, lastCopy, log, block = null] = await Promise.all([
    mayAsk ? unlessFailed(access.ask(contact, ASK_SERVER_MS)) : null,
    isRunning ? server.readLastCopy() : undefined,
    unlessFailed(server.readLog(LOG_LINES)),
    isRunning ? null : server.findBlock?.(),
  ]);
  const lastRun = await readLastRun(log, product, { isRunning, state });
  const end = (!isRunning || state?.state === 'closed' ? await server.readEnd?.() : null) ?? null;
  return { ...unobserved, state, lastRun, end, block, lastCopy };
}

function describeOpenFiles(
  { pid, shellPid }: Subject,
  kernel: KernelFacts,
  isRunning: boolean,
): HostFacts['openFiles'] {
  if (isRunning) return { limit: kernel.fileLimit, whose: 'server' };
  if (pid === null && shellPid !== undefined) return { limit: kernel.fileLimit, whose: 'shell' };
  return null;
}

async function readDirectory(
  subject: Subject,
  kernel: KernelFacts,
  isRunning: boolean,
): Promise<Pick<HostFacts, 'directory' | 'data' | 'profile'>> {
  if ('ok' in subject.directory) return { directory: subject.directory, data: 'empty', profile: null };
  const { files, isConfigured, assumption, hasKnownLaunch, deniedUid } = subject.directory;
  const listing = await listOwners(files.host, files.dataDir, files.only);
  const read = await subject.directory.readData(isRunning, listing.state);
  const profile = subject.profile ?? read.profile;
  // A new volume belongs to root. A directory of another user is more likely that of the server.
  const isNewVolume = listing.state === 'empty' && listing.top?.uid === 0;
  const directory: DirectoryFacts = {
    path: files.dataDir,
    isConfigured,
    assumption,
    hasKnownLaunch,
    configuredUid: findConfiguredUid(subject, kernel, listing),
    deniedUid: isNewVolume ? deniedUid : null,
    listing,
    logDisk: () => findLogDisk(files, listing, profile),
    setAside: async () => (await unlessFailed(measureSetAside(files))) ?? [],
  };
  return { directory, data: read.data, profile };
}

function findConfiguredUid(
  { configuredUser, likelyUser }: Subject,
  kernel: KernelFacts,
  { top }: OwnerListing,
): number | null {
  if (configuredUser !== undefined)
    return /^\d+$/.test(configuredUser) ? Number(configuredUser) : uidOf(kernel, configuredUser);
  // Only a user who does not own the directory is sure to come from the settings.
  const uid = uidOf(kernel, likelyUser);
  return uid === top?.uid ? null : uid;
}

function uidOf({ users }: KernelFacts, user: string | undefined): number | null {
  return user === undefined ? null : (users.get(user) ?? null);
}

async function findLogDisk(
  { host, dataDir, walDir }: SubjectDirectory['files'],
  { state }: OwnerListing,
  profile: ServerProfile | null,
): Promise<LogDisk | null> {
  if (state === 'missing') return null;
  const profiles = profile === null ? SERVER_PROFILES : [profile];
  const usual = profiles.flatMap(({ logDirectory }) => logDirectory ?? []).map((name) => path.join(dataDir, name));
  const logs = walDir === null ? usual : [walDir, ...usual];
  const [data, log] = await Promise.all([readFirstFileSystem(host, [dataDir]), readFirstFileSystem(host, logs)]);
  // A running server must not see a strange file among its log files, so only a disk of their own is measured there.
  const disk = log !== null && log.device !== data?.device ? log : data;
  if (disk === null) {
    const reason = state === 'denied' ? 'the directory is not accessible' : 'the file system does not answer';
    return { directory: dataDir, fileSystem: reason, measureSyncs: async () => reason };
  }
  const { directory, facts } = disk;
  return { directory, fileSystem: facts, measureSyncs: () => measureSyncs(host, directory, facts.kind) };
}
