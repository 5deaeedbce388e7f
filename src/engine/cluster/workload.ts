// Relates what an orchestrator reports to the members of the cluster.
import { showList } from '../model/measure-words.ts';
import type { LeftClaim, PodState, WorkloadState } from '../model/workload.ts';
import { hostOf } from '../system/route.ts';
import { type Clock, waitUntil } from '../system/wait.ts';
import type { ListedMember } from './identify.ts';

/** The kubelet reports the result of a probe a little later. */
const REPORT_MS = 5000;
const POLL_MS = 300;

export interface Shortfall {
  /** The claims that may hold the data of voters. It is empty if they are gone, or may not be read. */
  readonly claims: readonly LeftClaim[];
  /** The scale that has a pod for each voter. */
  readonly replicas: number;
}

/**
 * Finds the voters that the scale of a workload leaves without a pod. Null if it has one for each.
 * @param voters Empty if nothing shows them. Every claim may then be that of a voter.
 */
export function findShortfall({ pods, leftClaims }: WorkloadState, voters: readonly ListedMember[]): Shortfall | null {
  const left = leftClaims ?? [];
  const named = left.filter(({ pod }) => voters.some((voter) => isInPod(voter, pod)));
  // Some products know their members only by IP addresses, which the pods have lost.
  const counted = voters.length === 0 ? left : left.filter(({ replicas }) => replicas <= voters.length);
  const claims = left.filter((claim) => named.includes(claim) || counted.includes(claim));
  if (claims.length === 0 && voters.length <= pods.length) return null;
  return { claims, replicas: Math.max(voters.length, ...claims.map(({ replicas }) => replicas)) };
}

function isInPod({ id, name, addresses }: ListedMember, pod: string): boolean {
  return [id, name, ...addresses.map((address) => hostOf(address).split('.')[0])].includes(pod);
}

export function describeShortfall({ title, pods }: WorkloadState, { claims, replicas }: Shortfall): string {
  const names = showList(claims.map(({ claim }) => claim));
  const left = claims.length === 1 ? `, and the claim ${names} is` : `, and the claims ${names} are`;
  return `${title} is scaled to ${pods.length} of ${replicas} pods${claims.length === 0 ? '' : `${left} not in use`}`;
}

/** The pods that last ran on a node from which nothing is heard. @param missing The hosts that cannot be reached. */
export function findUnseenRunners({ pods }: WorkloadState, missing: readonly string[]): PodState[] {
  return pods.filter(
    ({ name, standing, wasRunning, strandedOn = [] }) =>
      strandedOn?.length !== 0 || (wasRunning && (standing === 'node-lost' || missing.includes(name))),
  );
}

export function describeUnready(pods: readonly PodState[]): string {
  const reasons = [...new Set(pods.map(({ reason }) => reason))];
  const namesFor = (reason: string) => showList(pods.filter((pod) => pod.reason === reason).map(({ name }) => name));
  return reasons.map((reason) => `${namesFor(reason)}: ${reason}`).join('; ');
}

export function hasReadyPod({ pods }: WorkloadState): boolean {
  return pods.some(({ standing }) => standing === 'ready');
}

/** Reads a workload again until `isEnough`, for as long as the probes of its running pods may still be catching up. */
export async function awaitProbes(
  first: WorkloadState,
  read: () => Promise<WorkloadState>,
  isEnough: (state: WorkloadState) => boolean,
  clock: Clock,
): Promise<WorkloadState> {
  let state = first;
  const waiting = (): PodState[] => state.pods.filter(({ standing }) => standing === 'unready');
  if (isEnough(state) || waiting().length === 0) return state;
  const timeoutMs = REPORT_MS + Math.max(...waiting().map(({ probeMs }) => probeMs));
  const isSettled = async (): Promise<boolean> => isEnough((state = await read())) || waiting().length === 0;
  await waitUntil(isSettled, { timeoutMs, intervalMs: POLL_MS, maxIntervalMs: 4 * POLL_MS, clock });
  return state;
}
