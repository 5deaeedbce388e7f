import fs from 'node:fs';
import path from 'node:path';
import { first } from '../../../places/from/settings.ts';
import { listDirectory } from '../../../system/file-source.ts';
import { detectReader } from '../../../products/readers.ts';
import { readPermitted } from '../../../disk/permission.ts';
import { PermissionError } from '../../../errors.ts';
import { type DoctorCheck, good, notKnown, stateOf, unread, warning } from '../check.ts';
import { type CertificateFiles, checkCertificate } from './certificates.ts';
import { type Ask, clockFacts, judgeClock } from './clock.ts';
import { type FileSystemFacts, fileSystemOf, judgeFileSystem } from './disk.ts';
import { findServer, type HostServer, type Named, placeOf } from './find-server.ts';
import { type Founding, foundingOf } from './founding.ts';
import { listenersOn } from './listeners.ts';
import { type ExpectedOwner, judgeOwnership, ownershipOf } from './ownership.ts';
import { judgePorts, memberPorts } from './ports.ts';
import { numberIn, textIn } from './proc.ts';
import { fileLimitOf, judgeFileLimit, judgeResources, resourcesOf } from './resources.ts';
import { judgeSyncs, measureSyncs, type SyncTimes } from './sync-times.ts';
import { type ServerKind, timingOf } from './timing.ts';

/** What `doctor host` answers. */
export interface HostReport {
  /** `ill`: a check failed. `unverified`: none did, but this user may not read something that is required. */
  readonly state: 'well' | 'ill' | 'unverified';
  /** Null where no member was found: then only the host itself was examined. */
  readonly dataDir: string | null;
  readonly kind: ServerKind | null;
  /** The member's server, where it runs and can be seen. */
  readonly pid: number | null;
  readonly checks: readonly DoctorCheck[];
}

export interface HostOptions extends Named {
  /** Whether the disk may be measured with a file in the data directory. */
  readonly measures: boolean;
  /** A certificate that counts instead of those in its configuration. */
  readonly certificate?: { readonly certificate: string; readonly key: string | null; readonly ca: string | null };
  readonly proc?: string;
  /** Where the data of a server usually lie. */
  readonly places?: readonly string[];
  readonly ask?: Ask;
}

/** Users that packages make for their server. */
const ACCOUNTS: Readonly<Partial<Record<ServerKind, string>>> = {
  etcd: 'etcd',
  consul: 'consul',
  nomad: 'nomad',
  vault: 'vault',
};

/** Examines a host and the member on it. Looks only, but for the file that the disk is measured with. */
export async function examineHost(options: HostOptions): Promise<HostReport> {
  const { proc = '/proc' } = options;
  const server = await findServer(options, proc, options.places);
  const { dataDir, kind, pid, told } = server;
  const uid = pid === null ? null : numberIn(textIn(proc, String(pid), 'status'), 'Uid:');
  const checks = [
    ...(dataDir === null ? [notFound(server)] : await checkData(server, dataDir, uid, options)),
    judgeClock(await clockFacts(options.ask)),
    judgeFileLimit(fileLimitOf(pid ?? process.ppid, proc), pid === null ? 'shell' : 'server'),
    ...judgeResources(resourcesOf(pid, proc)),
    ...(dataDir === null ? [] : [checkPorts(server, proc)]),
    ...certificatesOf(server, options.certificate).map((files) =>
      checkCertificate(files, { hosts: secureHosts(told.settings, files.name), uid, nowMs: Date.now() }),
    ),
  ];
  return { state: stateOf(checks), dataDir, kind, pid, checks };
}

function notFound({ unseen }: HostServer): DoctorCheck {
  return unseen === undefined
    ? notKnown('data', 'no member found on this host; name its data directory')
    : unread('data', `${unseen} runs here as another user; run this as root`);
}

async function checkData(
  { dataDir: _dataDir, walDir, kind, pid, told }: HostServer,
  dataDir: string,
  uid: number | null,
  { measures }: HostOptions,
): Promise<DoctorCheck[]> {
  const expected: ExpectedOwner | null =
    uid !== null ? { uid, why: 'runs' } : told.user === undefined ? null : ownerNamed(told.user);
  const account = (kind === null ? undefined : ACCOUNTS[kind]) ?? '';
  const ownership = judgeOwnership(ownershipOf(dataDir, expected), {
    expected,
    isEtcd: kind === 'etcd',
    account: pid === null && uidOf(account) !== null ? account : null,
  });
  const logDir = logDirectory(dataDir, walDir);
  const disk = factsOf(logDir);
  return [
    judgeContent(kind, dataDir, foundingOf(told)),
    judgeSyncs(await syncTimes(logDir, disk, measures), timingOf(kind, told.settings)),
    ...(disk === null ? [unread('disk-space', 'the directory cannot be looked at')] : judgeFileSystem(disk, logDir)),
    ...ownership,
  ];
}

function judgeContent(kind: ServerKind | null, dataDir: string, founding: Founding | null): DoctorCheck {
  const name = 'data';
  if (kind !== null) return good(name, `the data directory of a member (${kind})`);
  try {
    const names = readPermitted(() => (detectReader(dataDir), listDirectory(dataDir)));
    if (founding !== null)
      return warning(name, `no Raft data, and with its settings the server ${founding.what}`, founding.fix);
    return names.length === 0
      ? good(name, 'empty, as for a new member')
      : warning(name, 'no Raft data', 'If a member should have its data here, check the path');
  } catch (error) {
    if (error instanceof PermissionError) return unread(name, HIDDEN);
    throw error;
  }
}

const HIDDEN = 'this user may not look into all of it; run it as root';

/** The disk that matters is that of the log, which may be another one than that of the data. */
function logDirectory(dataDir: string, walDir: string | null): string {
  if (walDir !== null && fs.existsSync(walDir)) return walDir;
  const own = path.join(dataDir, 'member/wal');
  try {
    return fs.statSync(own).dev === fs.statSync(dataDir).dev ? dataDir : own;
  } catch {
    return dataDir;
  }
}

function factsOf(directory: string): FileSystemFacts | null {
  try {
    return fileSystemOf(directory);
  } catch {
    return null;
  }
}

const WHY_NOT: Readonly<Record<string, string>> = {
  EACCES: 'this user may not write there',
  EPERM: 'this user may not write there',
  EROFS: 'the file system is read-only',
  ENOSPC: 'the disk is full',
  EDQUOT: 'the quota of this user is used up',
};

/** The times, or why there are none. */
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
    return WHY_NOT[code] ?? `no file can be written there (${code})`;
  }
}

function checkPorts({ kind, pid, told, hidden }: HostServer, proc: string): DoctorCheck {
  const ports = memberPorts(kind, told.settings);
  const listeners = listenersOn(new Set(ports.ports.map(({ port }) => port)), pid, proc);
  // Its own server may be one of those that this user cannot see.
  if (pid === null && hidden > 0 && listeners?.some((listener) => listener.pid === null) === true)
    return unread('ports', `${listeners[0]?.port} is in use, and only root can see by whom`);
  return judgePorts(ports, listeners, pid);
}

function certificatesOf({ told, kind }: HostServer, given: HostOptions['certificate']): CertificateFiles[] {
  if (given !== undefined) return [{ name: 'certificate', ...given }];
  const at = (...names: string[]): string | null => {
    const file = first(told.settings, ...names);
    return file === null ? null : placeOf(told, file);
  };
  const own = at('cert-file', 'cert');
  const peer = at('peer-cert-file');
  // What etcd trusts on its client port are the certificates of clients: its own may come from elsewhere.
  const ca = kind === 'etcd' ? null : at('ca-file', 'ca');
  return [
    ...(own === null ? [] : [{ name: 'certificate', certificate: own, key: at('key-file', 'key'), ca }]),
    ...(peer === null
      ? []
      : [
          {
            name: 'peer-certificate',
            certificate: peer,
            key: at('peer-key-file'),
            ca: at('peer-trusted-ca-file'),
          },
        ]),
  ];
}

/** Hosts of the URLs that others are told to reach it at. */
function secureHosts(settings: ReadonlyMap<string, string>, name: string): string[] {
  const told = first(settings, name === 'peer-certificate' ? 'initial-advertise-peer-urls' : 'advertise-client-urls');
  const hosts = (told ?? '').split(',').flatMap((url) => /^https:\/\/(\[[^\]]+\]|[^/:]+)/.exec(url.trim())?.[1] ?? []);
  return [...new Set(hosts.map((host) => host.replace(/^\[(.*)\]$/, '$1')))];
}

function ownerNamed(user: string): ExpectedOwner | null {
  const uid = uidOf(user);
  return uid === null ? null : { uid, why: 'unit' };
}

/** Of a name or number in a unit, by /etc/passwd. */
function uidOf(user: string): number | null {
  if (/^\d+$/.test(user)) return Number(user);
  const line = textIn('/etc/passwd')
    ?.split('\n')
    .find((line) => line.startsWith(`${user}:`));
  return user === '' || line === undefined ? null : Number(line.split(':')[2]);
}
