// `doctor host`: finds the member, gathers the facts about it and its host, and runs the checks.
import { InspectorError } from '../../../errors.ts';
import { resultOrError } from '../../../live/failures.ts';
import { type DoctorCheck, overallState, unread } from '../../../model/doctor-check.ts';
import { type Host, HostError, type HostFault } from '../../../sites/host.ts';
import { findServer } from '../../../sites/platforms.ts';
import type { HostServer, ServerHints } from '../../../sites/servers/find-server.ts';
import { knownDataDir } from '../../../sites/servers/find/only-asked.ts';
import { commandOn } from '../../../sites/transports.ts';
import { checkAutostart } from './autostart-check.ts';
import { type CheckOptions, type HostReport, runChecks } from './checks.ts';
import { runContainerChecks } from './container-checks.ts';
import type { SearchPlaces, ServerSelector } from './find-local-member.ts';
import { gatherContainerFacts, gatherFacts, type GatherOptions } from './gather-facts.ts';
import type { HostFacts } from './host-facts.ts';
import { type DataSource, findHostSubject } from './host-subject.ts';
import { findLocalSubject } from './local-subject.ts';
import { LOST_FILES_CHECK } from './lost-files.ts';

export type { HostReport };

export interface HostOptions extends ServerSelector, SearchPlaces, GatherOptions, CheckOptions {}

/** All paths are paths on each host. */
interface RemoteOptions extends GatherOptions, CheckOptions {
  readonly dataDir?: string | undefined;
  readonly reads?: DataSource;
}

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

/** The report on a host, and the facts behind it that a diagnosis needs. */
export interface ExaminedHost {
  readonly report: RemoteHostReport;
  /** Null if the host could not be used. */
  readonly facts: Pick<HostFacts, 'server' | 'data'> | null;
}

/** Examines this machine and the member on it. It writes nothing except the file with which it measures the disk. */
export async function examineHost(options: HostOptions): Promise<HostReport> {
  const subject = await findLocalSubject(options);
  return runChecks(await gatherFacts(subject, options), options);
}

/** Examines all hosts at once. One that cannot be used is a result, and does not hide the others. */
export async function examineHosts(
  hosts: readonly Host[],
  hints: ServerHints,
  options: RemoteOptions,
): Promise<HostsReport> {
  // A directory that the operator names is examined by itself if its server cannot be read.
  const mayLack = options.dataDir === undefined && ({ mayLack: 'settings' } as const);
  const reports = await Promise.all(
    hosts.map(async (host) => {
      const found = await resultOrError(findServer(host, { ...hints, ...mayLack }));
      return (await examineFound(host, found, options)).report;
    }),
  );
  return { state: overallState(reports.flatMap(({ checks }) => checks)), hosts: reports };
}

/** @param found The server of the host, or why none was found. */
export async function examineFound(
  host: Host,
  found: HostServer | InspectorError,
  options: RemoteOptions,
): Promise<ExaminedHost> {
  if (found instanceof HostError || (found instanceof InspectorError && !host.abilities.showsMachine))
    return unusableHost(host, found);
  try {
    const isContained = !(found instanceof InspectorError) && !found.host.abilities.showsMachine;
    if (isContained && (options.dataDir === undefined || !host.abilities.showsMachine))
      return await examineContainer(found, options);
    const lacksDirectory = !(found instanceof InspectorError) && knownDataDir(found) === null;
    if (lacksDirectory) return await examineContainer(found, options);
    const subject = await findHostSubject(host, found, options.dataDir, options.reads);
    const facts = await gatherFacts(subject, options);
    const report = await runChecks(facts, options);
    const place = facts.kind !== null && facts.data !== 'empty' ? `${host.target}:${report.dataDir}` : null;
    const atBoot = found instanceof InspectorError ? [] : await checkAutostart(found, facts.server);
    const checks = [...report.checks, ...atBoot].map((check) => fixOn(host, check));
    const fork = found instanceof InspectorError ? undefined : found.fork;
    return { report: { ...report, fork, host: host.name, place, fault: null, checks }, facts };
  } catch (error) {
    if (error instanceof InspectorError) return unusableHost(host, error);
    throw error;
  }
}

export function unusableHost({ name: host }: Host, error: InspectorError): ExaminedHost {
  const fault = error instanceof HostError ? error.fault : null;
  const checks = [{ ...unread('host', error.message), detail: error.message, fix: error.hint }];
  const unknown = { dataDir: null, kind: null, pid: null, place: null };
  return { report: { state: 'unverified', ...unknown, host, fault, checks }, facts: null };
}

async function examineContainer(found: HostServer, options: RemoteOptions): Promise<ExaminedHost> {
  const { host, product, fork } = found;
  const dataDir = knownDataDir(found);
  const facts = await gatherContainerFacts(found, options.reads, options);
  const checks = await runContainerChecks(found, facts);
  const place = facts.data === 'empty' || dataDir === null ? null : `${host.target}:${dataDir}`;
  const report = { state: overallState(checks), dataDir, kind: product.name, pid: null, checks };
  return { report: { ...report, fork, host: host.name, place, fault: null }, facts };
}

/**
 * Rewrites the command of a fix so that it can be typed on this machine. The commands of the unit and lost-files checks
 * already name their host.
 */
function fixOn(host: Host, check: DoctorCheck): DoctorCheck {
  const { name, fix = '', fixCommand } = check;
  if (fixCommand === undefined || !('line' in fixCommand) || ['unit', LOST_FILES_CHECK].includes(name)) return check;
  const { line } = commandOn(host.target, fixCommand);
  return { ...check, fix: fix === fixCommand.line ? line : fix, fixCommand: { line } };
}
