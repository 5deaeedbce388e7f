import fs from 'node:fs';
import path from 'node:path';
import { listDirectory } from '../../../system/file-source.ts';
import { readPermitted } from '../../../system/permission.ts';
import { PermissionError } from '../../../errors.ts';
import type { SettingRole } from '../../../model/host-rules.ts';
import { findSetting, SERVER_PROFILES } from '../../../places/from/launch.ts';
import { type DoctorCheck, good, notKnown, overallState, unread, warning } from '../check.ts';
import { type CertificateFiles, checkCertificate } from './certificates.ts';
import { type Ask, clockFacts, judgeClock } from './clock.ts';
import {
  type FileSystemFacts,
  readFileSystem,
  judgeFileSystem,
  judgeSyncs,
  measureSyncs,
  raftTiming,
  type SyncTimes,
} from './disk.ts';
import { bootstrapWarning, findServer, type HostServer, type ServerSelector, tryLocate } from './find-server.ts';
import { type ExpectedOwner, judgeOwnership, NEEDS_ROOT, readOwnership } from './ownership.ts';
import { judgePorts, listenersOn, memberPorts } from './ports.ts';
import { numberAfter, readProcFile } from '../../../system/proc.ts';
import { readFileLimit, judgeFileLimit, judgeResources, readHostResources } from './resources.ts';
import { loadReaders } from '../../../products/index.ts';
import { orElse } from '../../../system/or-else.ts';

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

export interface HostOptions extends ServerSelector {
  /** Whether the disk may be measured with a file in the data directory. */
  readonly measures: boolean;
  /** A certificate to check instead of those in the configuration. */
  readonly certificate?: Omit<CertificateFiles, 'name'>;
  readonly proc?: string;
  /** The usual locations of a server's data. */
  readonly places?: readonly string[];
  readonly ask?: Ask;
}

/** Examines a host and the member on it. It writes nothing except the file with which it measures the disk. */
export async function examineHost(options: HostOptions): Promise<HostReport> {
  const { proc = '/proc' } = options;
  const server = await findServer(options, proc, options.places);
  const { dataDir, kind, pid, config } = server;
  const uid = pid === null ? null : numberAfter(readProcFile(proc, String(pid), 'status'), 'Uid:');
  const checks = [
    ...(dataDir === null ? [notFound(server)] : await checkData(server, dataDir, uid, options)),
    judgeClock(await clockFacts(options.ask)),
    judgeFileLimit(readFileLimit(pid ?? process.ppid, proc), pid === null ? 'shell' : 'server'),
    ...judgeResources(readHostResources(pid, proc)),
    ...(dataDir === null ? [] : [checkPorts(server, proc)]),
    ...certificatesToCheck(server, options.certificate).map((files) =>
      checkCertificate(files, { hosts: secureHosts(config.settings, files.name), uid, nowMs: Date.now() }),
    ),
  ];
  return { state: overallState(checks), dataDir, kind, pid, checks };
}

function notFound({ unseen }: HostServer): DoctorCheck {
  return unseen === undefined
    ? notKnown('data', 'no member found on this host; name its data directory')
    : unread('data', `${unseen} runs here as another user; run this as root`);
}

async function checkData(
  server: HostServer,
  dataDir: string,
  uid: number | null,
  { measures }: HostOptions,
): Promise<DoctorCheck[]> {
  const { profile, pid, config } = server;
  const expected: ExpectedOwner | null =
    uid !== null ? { uid, why: 'runs' } : config.user === undefined ? null : ownerNamed(config.user);
  const account = profile?.account ?? '';
  const usualOwner = pid === null && lookUpUid(account) !== null ? account : null;
  const ownership = judgeOwnership(readOwnership(dataDir, expected), expected, profile, usualOwner);
  const logDir = logDirectory(server, dataDir);
  const disk = orElse(() => readFileSystem(logDir), null);
  return [
    await judgeContent(server, dataDir),
    judgeSyncs(await syncTimes(logDir, disk, measures), raftTiming(profile, config.settings)),
    ...(disk === null ? [unread('disk-space', 'the directory is not accessible')] : judgeFileSystem(disk, logDir)),
    ...ownership,
  ];
}

async function judgeContent({ kind, config }: HostServer, dataDir: string): Promise<DoctorCheck> {
  const { detectReader } = await loadReaders();
  const name = 'data';
  if (kind !== null) return good(name, `the data directory of a member (${kind})`);
  try {
    const names = readPermitted(() => (detectReader(dataDir), listDirectory(dataDir)));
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

const WRITE_ERRORS: Readonly<Record<string, string>> = {
  EACCES: 'this user may not write there',
  EPERM: 'this user may not write there',
  EROFS: 'the file system is read-only',
  ENOSPC: 'the disk is full',
  EDQUOT: 'the quota of this user is used up',
};

/** Returns the times, or the reason why they could not be measured. */
async function syncTimes(
  directory: string,
  disk: FileSystemFacts | null,
  measures: boolean,
): Promise<SyncTimes | string> {
  if (!measures) return 'not measured, because of --no-write';
  try {
    return await measureSyncs(directory, disk?.kind ?? null);
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    return WRITE_ERRORS[code] ?? `no file can be written there (${code})`;
  }
}

function checkPorts({ profile, pid, config, hidden }: HostServer, proc: string): DoctorCheck {
  const ports = memberPorts(profile, config.settings);
  const listeners = listenersOn(new Set(ports.ports.map(({ port }) => port)), pid, proc);
  // The listener may be the member's own server, running as another user.
  if (pid === null && hidden > 0 && listeners?.some((listener) => listener.pid === null) === true)
    return unread('ports', `${listeners[0]?.port} is in use, and only root can see by whom`);
  return judgePorts(ports, listeners, pid);
}

function certificatesToCheck({ config, profile }: HostServer, given: HostOptions['certificate']): CertificateFiles[] {
  if (given !== undefined) return [{ name: 'certificate', ...given }];
  const file = (role: SettingRole): string | null => tryLocate(config, findSetting(config.settings, role));
  const [own, peer] = [file('cert'), file('peerCert')];
  const ca = profile?.caIssuesServerCertificate === false ? null : file('ca');
  return [
    ...(own === null ? [] : [{ name: 'certificate', certificate: own, key: file('key'), ca }]),
    ...(peer === null
      ? []
      : [{ name: 'peer-certificate', certificate: peer, key: file('peerKey'), ca: file('peerCa') }]),
  ];
}

/** Returns the hosts of the https URLs that the member advertises, which its certificate must name. */
function secureHosts(settings: ReadonlyMap<string, string>, name: string): string[] {
  const urls = findSetting(settings, name === 'peer-certificate' ? 'advertisedPeerUrls' : 'advertisedClientUrls');
  const hosts = (urls ?? '').split(',').flatMap((url) => /^https:\/\/(\[[^\]]+\]|[^/:]+)/.exec(url.trim())?.[1] ?? []);
  return [...new Set(hosts.map((host) => host.replace(/^\[(.*)\]$/, '$1')))];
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
