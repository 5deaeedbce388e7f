// Describes the member that `findServer` has found on a host or in a container.
import path from 'node:path';
import { observed } from '../../../cluster/fact.ts';
import { InspectorError, PartialError, RefusedError } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { unread } from '../../../model/doctor-check.ts';
import { readLostFiles } from '../../../operations/observe/lost-files.ts';
import type { HostData } from '../../../sites/data.ts';
import type { Host } from '../../../sites/host.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { kindNamed, SERVER_KINDS, type ServerKind } from '../../../sites/servers/find/kinds.ts';
import { ownProcesses } from '../../../sites/servers/find/own-processes.ts';
import { readServerEnd } from '../../../sites/servers/server-end.ts';
import type { ServerSettings } from '../../../sites/settings/read-settings.ts';
import { NOT_READ, readHostData } from './host-data.ts';
import type { MemberData } from './member-checks.ts';
import type { ServerFacts } from './server-checks.ts';
import type { Subject, SubjectDirectory, SubjectServer } from './subject.ts';

/** Supplies a member's data, or says that it is not needed. By default it is copied from the host. */
export type DataSource = 'nothing' | (() => Promise<MemberData>) | undefined;

/**
 * @param found The server of the host, or why none was found.
 * @param given The directory that the operator has named.
 */
export async function findHostSubject(
  host: Host,
  found: HostServer | InspectorError,
  given: string | undefined,
  reads: DataSource,
): Promise<Subject> {
  if (given === undefined) {
    if (found instanceof InspectorError)
      return withoutServer(host, { ...unread('data', found.message), fix: found.hint });
    return withServer(host, found, reads);
  }
  const dataDir = path.posix.normalize(given).replace(/(.)\/$/, '$1');
  // The settings and the process of a server say nothing about another directory. Those of a container name paths that
  // the machine does not have.
  if (!(found instanceof InspectorError) && found.data.dataDir === dataDir && found.host.abilities.showsMachine)
    return withServer(host, found, reads);
  return withoutServer(host, describeDirectory({ host, dataDir, walDir: null, only: null, owner: null }, null, reads));
}

async function withServer(host: Host, server: HostServer, reads: DataSource): Promise<Subject> {
  const { product, settings, locate, owner, data } = server;
  const kind = SERVER_KINDS.find(({ profile }) => profile.kind === product.name);
  const profile = kind?.profile ?? null;
  return {
    host,
    directory: describeDirectory(data, server, reads),
    kind: profile?.kind ?? null,
    profile,
    pid: await findPid(host, server, kind),
    visibleProcesses: 'all',
    sharesMounts: true,
    likelyUser: data.owner ?? undefined,
    program: server.program == null ? null : { runsAs: 'server', words: server.program, user: data.owner },
    setup: {
      product,
      usualPorts: profile?.usualPorts ?? [],
      config: { settings, locate, ...(kind && { program: owner?.name ?? kind.program.name }) },
      launch: server.launch ?? null,
      configurationFile: settings.get('config') ?? null,
    },
    server: describeHostServer(server),
  };
}

function withoutServer(host: Host, directory: Subject['directory']): Subject {
  const config: ServerSettings = { settings: new Map(), locate: (name) => name };
  return {
    host,
    directory,
    kind: null,
    profile: null,
    pid: null,
    visibleProcesses: 'all',
    sharesMounts: false,
    program: null,
    setup: { product: null, usualPorts: [], config, launch: null, configurationFile: null },
    server: null,
  };
}

async function findPid(host: Host, { owner, data }: HostServer, kind: ServerKind | undefined): Promise<number | null> {
  const findProcesses = owner?.findProcesses ?? (kind && ownProcesses(host, kind, data.dataDir));
  const [first] = (await findProcesses?.()) ?? [];
  return first?.pid ?? null;
}

function describeDirectory(files: HostData, server: HostServer | null, reads: DataSource): SubjectDirectory {
  return {
    files,
    isConfigured: server !== null,
    assumption: server?.facts.assumption,
    hasKnownLaunch: server !== null,
    deniedUid: null,
    async readData(isRunning, state) {
      if (state === 'denied') throw accessDenied(files);
      if (state !== 'filled') return { data: 'empty', profile: null };
      if (reads === undefined) return readHostData(files, isRunning, false);
      return { data: reads === 'nothing' ? NOT_READ : await reads(), profile: null };
    },
  };
}

function accessDenied({ host, dataDir }: HostData): PartialError {
  return new PartialError(
    `cannot read ${dataDir} on ${host.name}: permission denied`,
    `Fix this on ${host.name}, then run the same command again`,
  );
}

export function describeHostServer(server: HostServer): SubjectServer {
  return {
    contact: server,
    readLog: (lines) => server.service.readLog(lines),
    readEnd: () => readServerEnd(server),
    readLastCopy: () => readLastCopy(server),
    findBlock: () => findBlock(server),
  };
}

async function findBlock({ service }: HostServer): Promise<RefusedError | null> {
  if (service.kind !== 'systemd' || service.forecast === undefined) return null;
  const forecast = await unlessFailed(service.forecast());
  const refusals = forecast?.obstacles.filter((each) => each instanceof RefusedError) ?? [];
  return refusals.find(({ rule }) => rule === 'unit-blocked') ?? null;
}

async function readLastCopy(server: HostServer): Promise<ServerFacts['lastCopy']> {
  const { host, product, data, movedFrom } = server;
  const files = await readLostFiles(server);
  if (!files.isKnown) return files;
  const places = movedFrom === undefined ? { dataDir: data.dataDir } : { dataDir: movedFrom, movedTo: data.dataDir };
  const { installation } = kindNamed(product.name);
  return observed({ ...places, files: files.value, target: host.target, installation });
}
