// The checks of `doctor host` that apply to a container, or to any other server of which only a part can be seen.
import path from 'node:path';
import { unlessFailed } from '../../../live/failures.ts';
import { BAD_SETTINGS, DATA_LOST } from '../../../model/causes.ts';
import type { Command } from '../../../model/command.ts';
import { causedBy, type DoctorCheck, unread, warning, wrong } from '../../../model/doctor-check.ts';
import { forecastServer } from '../../../operations/rejoin/forecast.ts';
import { listOwners } from '../../../sites/examine/owners.ts';
import type { Controls } from '../../../sites/host.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { RECOVER_ON_HOSTS } from '../cluster/outage.ts';
import { judgeFileSystem } from './disk.ts';
import type { ContainerFacts } from './host-facts.ts';
import { judgeLostFiles } from './lost-files.ts';
import { checkMember } from './member-checks.ts';
import { failsToStart, judgeServer, type ServerFacts } from './server-checks.ts';
import { withSetAside } from './set-aside.ts';

export async function runContainerChecks(found: HostServer, facts: ContainerFacts): Promise<DoctorCheck[]> {
  const usual = await checkServerAndVolume(facts, found.data.dataDir);
  const ofEngine = await checkEngineContainer(found, facts.server);
  return [
    ...judgeLostFiles(facts.server),
    ...ofEngine,
    ...judgeDataGap(found, facts.server),
    ...withSetAside(usual, facts.setAside ?? []),
  ];
}

/** Says why the data was not examined, or is not safe. */
function judgeDataGap({ dataGap, data }: HostServer, { isRunning }: ServerFacts): DoctorCheck[] {
  if (dataGap === undefined || dataGap.kind === 'barred') return [];
  const { message, hint } = dataGap.error;
  if (dataGap.kind === 'in-memory') return [warning('volume', message, hint)];
  if (dataGap.kind === 'no-volume')
    return [warning('volume', `${data.dataDir} is on no volume, so its data ends with its container`, hint)];
  const check = { ...unread(dataGap.kind === 'settings' ? 'settings' : 'data', message), fix: hint };
  // A server that runs has been able to read what this tool cannot.
  return [dataGap.kind === 'settings' && !isRunning ? causedBy(BAD_SETTINGS, check) : check];
}

async function checkServerAndVolume(
  { server, member, data, fileSystem, unloaded = [] }: ContainerFacts,
  dataDir: string,
): Promise<DoctorCheck[]> {
  if (member === null) return [...judgeServer(server), ...unloaded];
  const own = await unlessFailed(checkMember(member, data, undefined));
  const checks = [
    judgeServer(server),
    own?.content ?? [],
    own?.settings.map(withContainerAdvice) ?? [],
    fileSystem === null ? [] : judgeFileSystem(fileSystem, dataDir),
    own?.certificates.filter(({ isUnread }) => isUnread !== true) ?? [],
  ];
  // A command that changes files cannot be run in a container that is stopped, or has no shell.
  return checks.flat().map(({ fixCommand: _command, ...check }) => check);
}

/** The advice for a host is about units, manifests and new settings, and a container has none of those to change. */
function withContainerAdvice(check: DoctorCheck): DoctorCheck {
  if (check.ok !== false) return check;
  if (check.name === 'membership')
    return { ...check, fix: `This sets its data aside, and adds it again: ${RECOVER_ON_HOSTS}` };
  if (check.cause !== DATA_LOST) return check;
  return { ...check, fix: `If it has the wrong volume, give it its own. If that is lost: ${RECOVER_ON_HOSTS}` };
}

/** Finds the faults that one command of Docker or Podman repairs. Returns nothing for a pod. */
async function checkEngineContainer(server: HostServer, observed: ServerFacts): Promise<DoctorCheck[]> {
  const { controls } = server.host;
  if (controls === undefined) return [];
  const unpause = await controls.findUnpauseCommand();
  if (unpause !== null) return [wrong('process', `the container ${controls.containerName} is paused`, unpause)];
  // Images often give a user its rights through a group, so another owner counts only if the server fails.
  return failsToStart(observed) ? checkOwner(server, controls) : [];
}

async function checkOwner({ data }: HostServer, controls: Controls): Promise<DoctorCheck[]> {
  const { owner, dataDir, only } = data;
  if (owner === null) return [];
  const [uid] = owner.split(':');
  const listing = await unlessFailed(listOwners(data.host, dataDir, only));
  if (listing?.top == null || listing.state === 'denied') return [];
  const entries = [listing.top, ...listing.entries];
  // The group of a file is not listed, so one that any group may write is taken as usable.
  const foreign = entries.find((entry) => entry.uid !== Number(uid) && (entry.mode & 0o022) === 0);
  if (foreign === undefined) return [];
  const shown = path.relative(dataDir, foreign.file) || 'the data directory';
  const fix = await controls.volumeCommand(['chown', '-R', owner, dataDir]);
  return [wrong('owner', `${shown} belongs to user ${foreign.uid}, and the container runs as user ${uid}`, fix)];
}

/** Absent for any other server, and for a container whose start `recover run` would refuse. */
export async function containerStart(server: HostServer): Promise<Command | undefined> {
  const { controls } = server.host;
  if (controls === undefined) return undefined;
  const forecast = await unlessFailed(forecastServer(server, 'restart', {}));
  return forecast?.obstacles.length === 0 ? controls.startCommand() : undefined;
}
