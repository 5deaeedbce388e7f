import fs from 'node:fs';
import path from 'node:path';
import { RefusedError, UsageError } from '../../../errors.ts';
import { measureData } from '../../../sites/data.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import { isDenied } from '../../../live/failures.ts';
import type { Issuing } from '../../../live/join-rules.ts';
import { CLEAR_FORECAST, type Forecast } from '../../../model/forecast.ts';
import { FREE_SPACE_ON_HOST } from '../../../model/free-space.ts';
import { showSize } from '../../../model/measure-words.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { forecastServer, type ServerChange } from '../../../operations/rejoin/forecast.ts';
import { refuseStops } from '../../../operations/observe/lost-files.ts';
import { checkNewIdentity } from '../../../operations/rejoin/join.ts';
import { checkCommand } from '../../../operations/steps/check-command.ts';
import { forecastUnsealing, runChecks, type Unsealer } from '../../../operations/steps/forecasts.ts';
import { checkLeftClaim } from '../../../operations/change/claim.ts';
import { drillKeyStore, STAGING_PREFIX } from './staging-keys.ts';

const ASK_MS = 10_000;

export interface ClusterNeeds {
  readonly runId: string;
  readonly writesKeys: boolean;
  readonly unsealer: Unsealer;
  /** The operator's commands that check the cluster at the end. */
  readonly checks: readonly string[];
}

/** Finds what a drill needs from a running cluster and does not get. It only reads. */
export function forecastCluster(cluster: LiveCluster, needs: ClusterNeeds): Promise<Forecast> {
  return runChecks([
    () => checkLeftClaim(cluster, { kind: 'drill', run: needs.runId }),
    async () => (needs.writesKeys ? checkKeys(cluster) : undefined),
    () => forecastUnsealing(cluster, needs.unsealer),
    // The rest of the drill is of use even if such a check fails.
    ...needs.checks.map((command, at) => async () => {
      const { obstacles, warnings } = await checkCommand(command, { what: `the drill file's check ${at + 1}` });
      const failing = obstacles.filter((obstacle) => obstacle instanceof RefusedError);
      return { warnings: [...warnings, ...failing.map(({ reason }) => `The drill will fail, because ${reason}.`)] };
    }),
  ]);
}

/** The right to write can only be tried by writing, which `tryKey` does after the confirmation. */
async function checkKeys(cluster: LiveCluster): Promise<void> {
  const key = Buffer.from(`${STAGING_PREFIX}preview/0`);
  try {
    await drillKeyStore(cluster).get(key, { level: { kind: 'linearizable' }, timeoutMs: ASK_MS });
  } catch (cause) {
    if (!isDenied(cause)) throw cause;
    const hint = `Use credentials that may read, write and delete the keys under ${STAGING_PREFIX}`;
    throw new RefusedError('not-authorized', `the keys of the drill cannot be read: ${cause.reason}`, hint, { cause });
  }
}

/** Asks the product what the recovery would ask it. The killed members vanish with the old configuration. */
async function checkCredentials(server: HostServer, access: ClusterAccess): Promise<Partial<Forecast>> {
  const check = await server.product.client.loadCredentialCheck?.();
  const facts = { settings: server.settings, isServing: true, removesMembers: false, dataDir: null };
  const missing = (await check?.({ ...facts, connection: await access.connection([server]) })) ?? null;
  if (missing === null) return CLEAR_FORECAST;
  const { reason, hint, isCertain } = missing;
  if (isCertain) throw new RefusedError('not-authorized', reason, hint);
  return { warnings: [`The recovery may stop halfway, because ${reason}. ${hint}.`] };
}

/** Finds what would keep the servers from being stopped and started. */
export function forecastRestarts(servers: readonly HostServer[], issuing: Issuing): Promise<Forecast> {
  const checkRuns = async ({ host, service }: HostServer): Promise<void> => {
    if (service.kind !== 'unknown' && !(await service.isRunning()))
      throw new UsageError(
        `the server on ${host.name} answers, but ${service.title} does not run there, so the drill could not stop it`,
        'Name the settings of the running server with --from',
      );
  };
  return runChecks([
    () => refuseStops(servers),
    ...servers.flatMap((server) => [() => forecastServer(server, 'restart', issuing), () => checkRuns(server)]),
  ]);
}

/**
 * Finds what would keep the cluster from being rebuilt from the survivors.
 * @param history The directory on this machine into which their data is copied.
 */
export async function forecastRecovery(
  servers: readonly HostServer[],
  survivors: readonly HostServer[],
  { history, access, ...issuing }: Issuing & { readonly history: string; readonly access: ClusterAccess },
): Promise<Forecast> {
  // It is not known yet which of several survivors becomes the source.
  const changesOf = (server: HostServer): ServerChange[] =>
    !survivors.includes(server) ? ['join'] : survivors.length === 1 ? ['first'] : ['first', 'join'];
  const sizes = new Map<HostServer, number>();
  const risks = new Set<string>();
  const checkRoom = async (server: HostServer): Promise<void> => {
    const { bytes, freeBytes } = await measureData(server.data);
    sizes.set(server, bytes);
    if (freeBytes >= bytes) return;
    throw new RefusedError(
      'no-space',
      `${server.data.dataDir} on ${server.host.name} has ${showSize(freeBytes)} free, and a second copy of its data needs ${showSize(bytes)}`,
      FREE_SPACE_ON_HOST,
    );
  };
  // What is a risk in an outage is a reason not to begin a drill.
  const checkIdentity = async (server: HostServer): Promise<void> => {
    const risk = await checkNewIdentity(server, issuing);
    if (risk === null) return;
    risks.add(risk);
    throw new UsageError('the recovery of this cluster would stop halfway, so the drill would fail', risk);
  };
  const onHosts = await runChecks([
    ...servers.map((server) => () => checkRoom(server)),
    ...servers.map((server) => () => checkIdentity(server)),
    () => checkCredentials(servers[0] as HostServer, access),
    () => forecastRehearsal(servers[0] as HostServer),
    ...servers.flatMap((server) => changesOf(server).map((change) => () => forecastServer(server, change, issuing))),
  ]);
  const here = forecastCopies(
    survivors.map((server) => sizes.get(server) ?? 0),
    history,
    REAL_FILES.freeBytes(nearestDirectory(history)) ?? Infinity,
  );
  return {
    ...onHosts,
    obstacles: [...onHosts.obstacles, ...here.obstacles],
    warnings: [...onHosts.warnings.filter((warning) => !risks.has(warning)), ...here.warnings],
  };
}

/** The recovery is rehearsed on this machine, with the program that a drill on a practice cluster would start. */
async function forecastRehearsal({ product: { server, title } }: HostServer): Promise<Partial<Forecast>> {
  if (server?.openDrill == null || (await server.openDrill()) !== null) return CLEAR_FORECAST;
  const remedy = `Put it in PATH, or name it in ${server.binaryVariable}.`;
  return { warnings: [`The rehearsal will be skipped, because ${title} is not installed on this machine. ${remedy}`] };
}

/**
 * The recovery copies the data of each survivor to this machine. It needs up to two more copies of one of them, for the
 * rehearsal and for the result, unless their files can be linked.
 */
export function forecastCopies(sizes: readonly number[], history: string, freeBytes: number): Forecast {
  const least = sizes.reduce((sum, bytes) => sum + bytes, 0);
  const most = least + 2 * Math.max(0, ...sizes);
  if (freeBytes >= most) return CLEAR_FORECAST;
  const free = `${history} on this machine has ${showSize(freeBytes)} free`;
  if (freeBytes >= least)
    return { ...CLEAR_FORECAST, warnings: [`${free}, and the recovery may need up to ${showSize(most)}.`] };
  const problem = `${free}, and the copy of the surviving data needs ${showSize(least)}`;
  const hint = 'Free some space, or name a directory on a larger disk with --history';
  return { ...CLEAR_FORECAST, obstacles: [new RefusedError('no-space', problem, hint)] };
}

function nearestDirectory(directory: string): string {
  const absolute = path.resolve(directory);
  return fs.existsSync(absolute) ? absolute : nearestDirectory(path.dirname(absolute));
}
