// Holds the targets of a restore drill against what their product says that a copy does, starts and needs.
import { RefusedError } from '../../../errors.ts';
import { printable } from '../../../model/control-characters.ts';
import type { KeyService } from '../../../model/copy-conduct.ts';
import type { Forecast } from '../../../model/forecast.ts';
import { asSentence, showList } from '../../../model/measure-words.ts';
import { findDependents } from '../../../operations/restart/dependents.ts';
import type { AllowedAddress, CutForecast, CutRequest } from '../../../sites/cut/cut.ts';
import { type HostProcess, listProcesses } from '../../../sites/processes.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { installedServer } from '../../../sites/servers/installed-server.ts';
import { splitAddress } from '../../../system/route.ts';
import { type RestoreRequest, showAllowed } from './request.ts';

function listKeyServices(servers: readonly HostServer[]): KeyService[] {
  return servers.flatMap((server) => server.product.recovery.copy.findKeyServices(installedServer(server).settings));
}

/** An address for the host is also one for the server if its settings name it as their key service. */
export function openKeyServices(allowed: readonly AllowedAddress[], services: readonly KeyService[]): AllowedAddress[] {
  return allowed.flatMap((each) => {
    const ports = services
      .filter((service) => each.isForServer !== true && service.isAt(each.host))
      .map(({ address }) => splitAddress(address ?? ''))
      .map(({ host, port }) => (host === each.host.toLowerCase() ? port : each.port))
      .filter((port) => each.port === null || port === each.port);
    if (ports.length === 0) return each;
    const opened = [...new Set(ports)].map((port) => ({ host: each.host, port, isForServer: true }));
    return ports.includes(each.port) ? opened : [each, ...opened];
  });
}

export function requestCut(request: RestoreRequest, servers: readonly HostServer[]): CutRequest {
  return { ...request, allowed: openKeyServices(request.allowed, listKeyServices(servers)) };
}

/** Returns the refusal for a copy that would act on the outside world, or null. */
export function refuseOpenCut(
  servers: readonly HostServer[],
  { overrides = [] }: RestoreRequest,
  why: string,
): RefusedError | null {
  const { product } = servers[0] as HostServer;
  const { effects } = product.recovery.copy;
  if (effects.length === 0 || overrides.includes('cut-unproven')) return null;
  return new RefusedError(
    'cut-unproven',
    `it is not proven that the copy would be cut off: ${why}`,
    `A restored ${product.title} affects other systems. ${effects.map((each) => asSentence(each)).join(' ')} If you have isolated the targets in another way, add --override cut-unproven`,
  );
}

/** Says what the copy can do at the addresses that are open to it, and refuses a cut in which it could not start. */
export function judgeOpenings(
  servers: readonly HostServer[],
  { allowed }: CutRequest,
  { open, gap }: Pick<CutForecast, 'open' | 'gap'>,
): Partial<Forecast> {
  const { effects } = (servers[0] as HostServer).product.recovery.copy;
  const [needed] = listKeyServices(servers);
  const reached = showAllowed({ allowed: open });
  const barred = gap === null ? showAllowed({ allowed }).filter((each) => !reached.includes(each)) : [];
  const warnings = [
    reached.length > 0 &&
      effects.length > 0 &&
      `The copy can use ${showList(reached)}, and whatever a proxy there leads to, with the credentials in the backup. ${effects.map((each) => asSentence(each)).join(' ')}`,
    barred.length > 0 && `The copy cannot reach ${showList(barred)}, which --allow-address opens only for the hosts.`,
  ].filter((warning) => warning !== false);
  const isStranded = needed !== undefined && open.length === 0 && gap === null;
  return { warnings, obstacles: isStranded ? [refuseWithoutKeys(needed)] : [] };
}

function refuseWithoutKeys({ type, address }: KeyService): RefusedError {
  const value = address === null ? 'for that service, and for what hands out its credentials' : printable(address);
  return new RefusedError(
    'copy-needs-address',
    `the server needs its key service (${type}), which the cut would bar`,
    `Nothing was changed. Add --allow-server-address ${value}`,
  );
}

/** Refuses a target on which the work that the copy schedules would run. */
export async function refuseWork(server: HostServer): Promise<Partial<Forecast>> {
  const { host, product, service } = server;
  const { work } = product.recovery.copy;
  if (work === null) return {};
  const refuse = (reason: string, remedy: string): Partial<Forecast> => ({
    obstacles: [
      new RefusedError(
        'copy-runs-work',
        `${reason}. It would start ${work.what}, which go on running after the drill`,
        `Nothing was changed. Do this on ${host.name} for the time of the drill: ${remedy}`,
      ),
    ],
  });
  const own = [installedServer(server).settings, server.settings].map((each) => work.findInServer(each));
  const found = own.find((each) => each !== null);
  if (found != null) return refuse(`the server on ${host.name} ${found.reason}`, found.remedy);
  if (!host.abilities.showsMachine) return {};
  const processes = await listProcesses(host, work.programs);
  // The server's own processes are asked for later, so that one that keeps failing is among them.
  const [pids = [], dependents] = await Promise.all([server.findPids?.(), findDependents(server)]);
  const isOwn = ({ pid, unit }: HostProcess): boolean =>
    service.kind === 'systemd' ? unit === service.title : pids.includes(pid);
  const isThere =
    work.programs.some((name) => dependents.names.includes(name)) ||
    processes.some((each) => work.isWorker(each.words) && !isOwn(each));
  return isThere ? refuse(`${host.name} also has ${work.worker}`, work.remedy) : {};
}
