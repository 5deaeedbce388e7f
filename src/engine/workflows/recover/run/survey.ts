import { observeCluster } from '../../../cluster/observe.ts';
import { mayBeLost } from '../../../cluster/view.ts';
import { UnreachableError, UsageError } from '../../../errors.ts';
import { type Host, HostError } from '../../../sites/host.ts';
import { showList } from '../../../model/measure-words.ts';
import type { WorkloadState } from '../../../model/workload.ts';
import type { HostServer } from '../../../sites/servers/find-server.ts';
import { findServer } from '../../../sites/platforms.ts';
import type { Move } from '../../../cluster/situation/decision.ts';
import { hostProbes, type SeenHost } from '../../../operations/observe/probes.ts';
import type { RunOptions } from './options.ts';
import { findObstacleToRun } from './refused-restore.ts';
import { explainBlindSpots } from './unseen-hosts.ts';

/** A host that is this far behind another is probably off the network, and takes seconds to time out. */
const PATIENCE_MS = 500;

/** A host that could be reached, and its server. */
export interface SurveyedHost extends SeenHost {
  /** Set by the decision if the address in its data does not lead to it. */
  readonly move?: Move | undefined;
}

export interface Survey {
  readonly hosts: readonly SurveyedHost[];
  /** The hosts that do not answer at all. */
  readonly missing: readonly HostError[];
  readonly workload?: WorkloadState | undefined;
}

/**
 * Does the same on all hosts at once, and leaves out those that do not answer.
 * @throws {UnreachableError} If a host cannot be used and may not be lost. It may hold the best data.
 */
export async function onReachable<T>(
  hosts: readonly Host[],
  work: (host: Host) => Promise<T>,
): Promise<{ found: T[]; missing: HostError[] }> {
  const results = await Promise.allSettled(hosts.map(work));
  const failures = results.flatMap((result): unknown[] => (result.status === 'rejected' ? [result.reason] : []));
  const answering = hosts.filter((_, at) => results[at]?.status === 'fulfilled');
  await refuseBlindSpots(failures, hosts, answering);
  const found = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  return { found, missing: failures.filter(mayBeLost) };
}

async function refuseBlindSpots(failures: readonly unknown[], named: readonly Host[], answering: readonly Host[]) {
  const blindSpots = failures.filter((error) => !mayBeLost(error));
  if (blindSpots.length > 0) throw await explainBlindSpots(blindSpots, named, answering);
}

interface SurveyCalls {
  /** Is given each host whose server does not serve, if other hosts keep the survey waiting. */
  readonly meanwhile: (host: SurveyedHost) => Promise<unknown>;
  /** Whether an unfinished run has made a cluster of its own on these hosts. */
  readonly isRebuilt: (hosts: readonly SurveyedHost[]) => Promise<boolean>;
}

/**
 * Observes the hosts, and refuses to go on if one of them answers and cannot be used.
 * @param missing Hosts that are already known not to answer.
 */
export async function surveyHosts(
  options: RunOptions,
  missing: readonly HostError[],
  { meanwhile, isRebuilt }: SurveyCalls,
): Promise<Survey> {
  const timers: NodeJS.Timeout[] = [];
  const begun: Promise<unknown>[] = [];
  const onHost = (host: SurveyedHost): void => {
    // The data of a healthy server must not be copied because of a time-out.
    if (host.cluster.isKnown && host.cluster.value === null)
      timers.push(setTimeout(() => begun.push(Promise.allSettled([meanwhile(host)])), PATIENCE_MS));
  };
  const servers = options.hosts.map(
    (host) => missing.find((error) => error.host === host.name) ?? findServer(host, options.hints),
  );
  const { hosts, failures, workload } = await observeCluster<HostServer>(servers, hostProbes(options.access), {
    depth: 'repair',
    onHost,
  }).finally(() => {
    for (const timer of timers) clearTimeout(timer);
    return Promise.all(begun);
  });
  const answering = hosts.map(({ server }) => server.host);
  await refuseBlindSpots(failures, options.hosts, answering);
  const obstacle = findObstacleToRun({ hosts, failures }, { ...options, isRebuilt: await isRebuilt(hosts) });
  if (obstacle !== undefined) throw obstacle;
  const allMissing = failures.filter(mayBeLost);
  const [first] = allMissing;
  if (hosts.length === 0 && first !== undefined)
    throw new UnreachableError(`none of the hosts can be reached: ${first.message}`, first.hint);
  refuseMixedProducts(hosts);
  refuseRepeatedServer(hosts);
  return { hosts, missing: allMissing, workload };
}

function refuseMixedProducts(hosts: readonly SurveyedHost[]): void {
  const title = ({ product, owner }: HostServer): string => owner?.title ?? product.title;
  if (new Set(hosts.map(({ server }) => title(server))).size <= 1) return;
  throw new UsageError(
    `the hosts run different products: ${showList(hosts.map(({ name, server }) => `${title(server)} on ${name}`))}`,
    'Name the hosts of one cluster, or choose the product with --cluster-kind',
  );
}

/** One machine under two names would be recovered under the first, and set aside under the second. */
function refuseRepeatedServer(hosts: readonly SurveyedHost[]): void {
  for (const host of hosts) {
    const { address } = host.identity;
    const first = hosts.find((other) => other.identity.address === address);
    if (address !== null && first !== undefined && first !== host)
      throw new UsageError(
        `${first.name} and ${host.name} are both configured with the peer address ${address}`,
        'Name each machine once, and give each server its own address',
      );
  }
}
