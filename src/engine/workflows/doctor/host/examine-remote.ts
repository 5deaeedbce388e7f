import path from 'node:path';
import { InspectorError } from '../../../errors.ts';
import { type Host, HostError, type HostFault } from '../../../hosts/host.ts';
import { commandOn } from '../../../hosts/transports.ts';
import type { ServerSettings } from '../../../places/from.ts';
import type { HostServer, ServerHints } from '../../hosts/find-server.ts';
import { findServer } from '../../hosts/platforms.ts';
import { SERVER_KINDS, type ServerKind } from '../../hosts/find/kinds.ts';
import { ownProcesses } from '../../hosts/find/own-processes.ts';
import { type DoctorCheck, good, notKnown, overallState, unread, warning, wrong } from '../../../model/doctor-check.ts';
import { judgeClock } from './clock.ts';
import { judgeFileSystem, judgeSyncs, raftTiming } from './disk.ts';
import { bootstrapWarning, type HostOptions, type HostReport } from './examine-host.ts';
import { checkMember, type Member } from './member-checks.ts';
import { type ExpectedOwner, judgeOwnership, type OwnedEntry, summarizeOwnership } from './ownership.ts';
import { judgePorts, type MemberPorts } from './ports.ts';
import {
  type KernelFacts,
  measureSyncsOn,
  readEntries,
  readFirstFileSystem,
  readKernelFacts,
  readListeners,
} from './remote-facts.ts';
import { hostMachine, readHostData } from './remote-member.ts';
import { judgeFileLimit, judgeResources } from './resources.ts';

export interface RemoteHostReport extends HostReport {
  readonly host: string;
  /** The data directory of its server, as `host:path`; null if it is unknown or empty. */
  readonly place: string | null;
  /** Why the host could not be used; null if it could. */
  readonly fault: HostFault | null;
}

/** The result of `doctor host --host`. */
export interface HostsReport {
  readonly state: HostReport['state'];
  readonly hosts: readonly RemoteHostReport[];
}

/** All paths are paths on each host. */
type RemoteOptions = Pick<HostOptions, 'dataDir' | 'measures' | 'certificate'>;

/** What is known about the member on a host. */
interface Subject {
  readonly host: Host;
  readonly server: HostServer | null;
  readonly kind: ServerKind | null;
  readonly config: ServerSettings;
  readonly kernel: KernelFacts;
  readonly pid: number | null;
}

/** Examines all hosts at once. One that cannot be used is a result, and does not hide the others. */
export async function examineHosts(
  hosts: readonly Host[],
  hints: ServerHints,
  options: RemoteOptions,
): Promise<HostsReport> {
  const reports = await Promise.all(
    hosts.map(async (host): Promise<RemoteHostReport> => {
      try {
        const { hasData, ...report } = await examineOne(host, hints, options);
        const place = hasData ? `${host.target}:${report.dataDir}` : null;
        return {
          ...report,
          host: host.name,
          place,
          fault: null,
          checks: report.checks.map((check) => fixOn(host, check)),
        };
      } catch (error) {
        if (!(error instanceof InspectorError)) throw error;
        const fault = error instanceof HostError ? error.fault : null;
        const checks = [{ ...unread('host', error.message), detail: error.message, fix: error.hint }];
        return {
          state: 'unverified',
          dataDir: null,
          kind: null,
          pid: null,
          host: host.name,
          place: null,
          fault,
          checks,
        };
      }
    }),
  );
  return { state: overallState(reports.flatMap(({ checks }) => checks)), hosts: reports };
}

/** Makes the command of a fix one that can be typed on this machine. */
function fixOn(host: Host, check: DoctorCheck): DoctorCheck {
  if (check.fixCommand === undefined || !('line' in check.fixCommand)) return check;
  const { line } = commandOn(host.target, check.fixCommand);
  return { ...check, fix: line, fixCommand: { line } };
}

async function examineOne(
  host: Host,
  hints: ServerHints,
  options: RemoteOptions,
): Promise<HostReport & { hasData: boolean }> {
  const found = await findServer(host, hints).catch((error: unknown) => {
    if (error instanceof HostError || !(error instanceof InspectorError)) throw error;
    return error;
  });
  const named =
    options.dataDir === undefined ? undefined : path.posix.normalize(options.dataDir).replace(/(.)\/$/, '$1');
  // The settings and the process of a server say nothing about another directory.
  const server = found instanceof InspectorError || (named ?? found.data.dataDir) !== found.data.dataDir ? null : found;
  const dataDir = named ?? server?.data.dataDir ?? null;
  const kind = SERVER_KINDS.find(({ profile }) => profile.kind === server?.product.name) ?? null;
  const [process] = kind === null || dataDir === null ? [] : await ownProcesses(host, kind, dataDir)();
  const pid = process?.pid ?? null;
  const config: ServerSettings = {
    settings: server?.settings ?? new Map(),
    locate: server?.locate ?? ((name) => name),
    ...(kind === null ? {} : { program: kind.program.name }),
  };
  const kernel = await readKernelFacts(host, pid);
  const subject = { host, server, kind, config, kernel, pid };
  const files = dataDir === null ? [] : await readEntries(host, dataDir, server?.data.only ?? null);
  const data =
    dataDir === null || files.length < 2
      ? 'empty'
      : await readHostData(server?.data ?? { host, dataDir, walDir: null, only: null, owner: null }, pid !== null);
  const member = await checkMember(describeMember(subject), data, options.certificate);
  const ports = await checkPorts(subject, member.ports);
  const checks = [
    ...(dataDir !== null
      ? [
          member.content ?? judgeEmpty(subject, dataDir, files.length === 0 ? null : files.length - 1),
          ...member.settings,
          ...(await checkFiles(subject, dataDir, files, options.measures)),
        ]
      : found instanceof InspectorError
        ? [{ ...unread('data', found.message), fix: found.hint }]
        : []),
    judgeClock(kernel.clock),
    pid === null ? notKnown('open-files', 'no server is running') : judgeFileLimit(kernel.fileLimit, 'server'),
    ...judgeResources(kernel.resources),
    ports,
    ...member.certificates,
  ];
  const hasData = kind !== null && data !== 'empty';
  return { state: overallState(checks), dataDir, kind: kind?.profile.kind ?? null, pid, checks, hasData };
}

function describeMember({ host, server, kind, config, kernel, pid }: Subject): Member {
  return {
    machine: hostMachine(host, server, (uid) => nameOfUser(kernel, uid)),
    product: server?.product ?? null,
    usualPorts: kind?.profile.usualPorts ?? [],
    config,
    launch: server?.launch ?? null,
    configurationFile: config.settings.get('config') ?? null,
    isRunning: pid !== null,
    uid: kernel.uid,
  };
}

function nameOfUser({ users }: KernelFacts, uid: number): string {
  return [...users].find(([, each]) => each === uid)?.[0] ?? String(uid);
}

async function checkFiles(
  { host, server, kind, config, kernel }: Subject,
  dataDir: string,
  [top, ...entries]: readonly OwnedEntry[],
  measures: boolean,
): Promise<DoctorCheck[]> {
  if (top === undefined) return [];
  const profile = kind?.profile ?? null;
  const logs = [
    server?.data.walDir ?? [],
    [profile?.logDirectory ?? []].flat().map((name) => path.join(dataDir, name)),
  ];

  // A running server must not see a strange file among its log files, so only a disk of their own is measured there.
  const [data, log] = await Promise.all([readFirstFileSystem(host, [dataDir]), readFirstFileSystem(host, logs.flat())]);
  const disk = log !== null && log.device !== data?.device ? log : data;
  const times =
    disk === null || !measures
      ? 'not measured, because of --no-write'
      : await measureSyncsOn(host, disk.directory, disk.facts.kind);
  const owner = server?.data.owner ?? null;
  const uid = kernel.uid ?? (owner === null ? undefined : kernel.users.get(owner));
  const expected: ExpectedOwner | null =
    kernel.uid !== null
      ? { uid: kernel.uid, why: 'runs' }
      : uid === undefined || uid === top.uid
        ? null
        : { uid, why: 'unit' };
  return [
    ...(disk === null
      ? [unread('disk-space', 'the file system does not answer')]
      : [judgeSyncs(times, raftTiming(profile, config.settings)), ...judgeFileSystem(disk.facts, disk.directory)]),
    ...judgeOwnership(summarizeOwnership(top, entries, expected), expected, profile, null, (id) =>
      nameOfUser(kernel, id),
    ),
  ];
}

/** @param count The number of entries in the directory; null if it does not exist. */
function judgeEmpty({ server, config }: Subject, dataDir: string, count: number | null): DoctorCheck {
  const name = 'data';
  if (count === null && server === null) return wrong(name, `${dataDir} is not a directory`, 'Check the path');
  const bootstrap = bootstrapWarning(config);
  const found = count === null ? `${dataDir} does not exist` : 'no Raft data';
  if (bootstrap !== null)
    return warning(name, `${found}, and with its settings the server ${bootstrap.what}`, bootstrap.fix);
  return count === 0
    ? good(name, 'empty, as for a new member')
    : warning(name, found, 'Check the path. If it has a disk of its own, check that it is mounted');
}

async function checkPorts({ host, kernel, pid }: Subject, ports: MemberPorts): Promise<DoctorCheck> {
  return judgePorts(ports, await readListeners(host, kernel, new Set(ports.ports.map(({ port }) => port)), pid), pid);
}
