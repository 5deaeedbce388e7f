// Finds what would make `member add` or `member replace` fail on the hosts, before anything is changed.
import { refuseLastCopies } from '../../cluster/may-stop.ts';
import { RefusedError } from '../../errors.ts';
import { unknownServiceError } from '../../sites/services/command-service.ts';
import { measureData } from '../../sites/data.ts';
import type { MemberList } from '../../live/member-list.ts';
import type { NewMember } from '../../live/membership-rules.ts';
import { type Forecast, mergeForecasts } from '../../model/forecast.ts';
import { FREE_SPACE_ON_HOST } from '../../model/free-space.ts';
import { showSize } from '../../model/measure-words.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { type ForecastOptions, forecastServer } from '../../operations/rejoin/forecast.ts';
import { forecastOlderProgram } from '../../operations/rejoin/older-program.ts';
import { readLostFiles } from '../../operations/observe/lost-files.ts';
import { findOutsideJoins } from '../../operations/observe/outside-joins.ts';
import type { SeenHost } from '../../operations/observe/probes.ts';

/** The servers that a change concerns. */
export interface ChangedServers {
  readonly member: NewMember;
  readonly access: ClusterAccess;
  readonly server: HostServer;
  /** The servers of the healthy members. */
  readonly members: readonly HostServer[];
  /** The server of the replaced member, if it runs on another of the hosts. */
  readonly leaving: HostServer | null;
  /** Whether an earlier run has already added the member, so that the data on its host is its own. */
  readonly isUnderWay: boolean;
  /** Whether the replaced member was on the same host. */
  readonly isInPlace: boolean;
}

/** What a host holds. */
export interface HeldData {
  readonly host: string;
  readonly dataDir: string;
  readonly bytes: number;
  readonly freeBytes: number;
  /** Whether its server answers as a member although its data directory has no files. */
  readonly runsWithoutData: boolean;
  /** Whether the operator has named its member as the one to replace. */
  readonly isReplaced: boolean;
}

/** @param list The members that the new one is going to find. */
export async function forecastHosts(
  servers: ChangedServers,
  list: MemberList,
  options: ForecastOptions & { readonly overrides?: readonly string[] | undefined },
  hosts: readonly SeenHost[],
): Promise<Forecast> {
  const { server, leaving, member, isUnderWay } = servers;
  const look = async (each: HostServer): Promise<HeldData> => {
    const { files, bytes, freeBytes } = await measureData(each.data);
    const state = files === 0 ? hosts.find((host) => host.server === each)?.state?.state : null;
    const runsWithoutData = state === 'serving' || state === 'no-leader' || state === 'sealed';
    const isReplaced = each === leaving || (each === server && servers.isInPlace);
    return { host: each.host.name, dataDir: each.data.dataDir, bytes, freeBytes, runsWithoutData, isReplaced };
  };
  const isOverridden = options.overrides?.includes('joins-other-cluster') === true;
  const wanted = { id: member.id, name: member.name };
  const [joining, stopping, own, others, outside, older] = await Promise.all([
    forecastServer(server, isUnderWay ? 'restart' : 'join', options, { list, wanted }),
    leaving === null ? null : forecastLeaving(leaving),
    look(server),
    Promise.all(servers.members.map(look)),
    findOutsideJoins(server, { hosts: hosts.map((host) => host.server), list }, servers.access, { isOverridden }),
    forecastOlderProgram(
      server,
      list.members.map(({ version }) => version),
    ),
  ]);
  return mergeForecasts([
    judgeMissingData(server.product.title, [own, ...others]),
    joining,
    outside,
    older,
    stopping ?? {},
    isUnderWay ? {} : judgeSpace(own, others),
  ]);
}

/** A server that runs on deleted or replaced files is stopped only if another voter has its own in place. */
export async function forecastStops(
  { server, leaving, isUnderWay }: Pick<ChangedServers, 'server' | 'leaving' | 'isUnderWay'>,
  list: MemberList,
  seen: readonly SeenHost[],
): Promise<Partial<Forecast>> {
  const hosts = await Promise.all(
    seen.map(async (host) => ({ ...host, lostFiles: host.isRunning ? await readLostFiles(host.server) : undefined })),
  );
  const stopped = hosts.filter((host) => host.server === leaving || (host.server === server && !isUnderWay));
  const refusal = refuseLastCopies(stopped, { peers: { list, hosts } });
  return { obstacles: refusal === null ? [] : [refusal] };
}

/** The old server is only stopped, so what would keep it from starting again does not matter. */
export async function forecastLeaving({ host, service, owner }: HostServer): Promise<Partial<Forecast>> {
  if (owner !== undefined) return { obstacles: [owner.refuse()] };
  if (service.kind === 'unknown') return { obstacles: [unknownServiceError(host, service.title)] };
  const { warnings = [] } = (await service.forecast?.()) ?? {};
  return { warnings };
}

/**
 * Every server creates files before it answers. Without them, its data is elsewhere or lives only as long as its
 * process. Such members can be replaced one after the other, and no other change is made before that.
 */
export function judgeMissingData(title: string, held: readonly HeldData[]): Partial<Forecast> {
  const without = held.filter(({ runsWithoutData }) => runsWithoutData);
  const describe = ({ host, dataDir }: HeldData): string =>
    `${title} runs on ${host}, but there is no data in ${dataDir}`;
  if (without.some(({ isReplaced }) => isReplaced)) return { warnings: without.map((each) => `${describe(each)}.`) };
  const hint = ({ host }: HeldData): string =>
    'If it uses another directory, name its settings with --from. If its files were deleted, ' +
    `replace the member on ${host} first`;
  return { obstacles: without.map((each) => new RefusedError('server-without-data', describe(each), hint(each))) };
}

/** A new member receives all the data, and for a while holds a snapshot beside it. Its earlier data stays on the disk. */
export function judgeSpace({ host, dataDir, freeBytes }: HeldData, members: readonly HeldData[]): Partial<Forecast> {
  const sizes = members.map(({ bytes }) => bytes).filter((bytes) => bytes > 0);
  const needed = sizes.length === 0 ? 0 : Math.min(...sizes);
  if (freeBytes >= 2 * needed) return {};
  const problem = `${dataDir} on ${host} has ${showSize(freeBytes)} free, and the data of a member takes ${showSize(needed)}`;
  if (freeBytes >= needed) return { warnings: [`${problem}. It may need twice as much while it catches up.`] };
  return {
    obstacles: [new RefusedError('no-space', problem, `${FREE_SPACE_ON_HOST}. Then run the same command again`)],
  };
}
