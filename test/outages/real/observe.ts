// The state of the cluster, as its clients and its files show it.
import { formatPeer, listMembers, readServedKeys } from './clients.ts';
import { readDiskKeys } from './disks.ts';
import { holdsWithin, listReachable, type Stage } from './stage.ts';

export interface HostState {
  readonly host: number;
  readonly isServing: boolean;
  /** From its state if it serves, and otherwise from its files. */
  readonly keys: readonly string[];
  /** Peer addresses. */
  readonly voters: readonly string[];
}

export interface Observation {
  /** The hosts that are on. */
  readonly hosts: readonly HostState[];
  readonly isServing: boolean;
  /** Whether members that serve hold different keys. */
  readonly differs: boolean;
  /** Whether all of these hosts serve the same keys, as voters of one cluster. */
  readonly isWhole: boolean;
}

async function observeHost(stage: Stage, host: number): Promise<HostState> {
  try {
    const keys = await readServedKeys(stage, host);
    const voters = (await listMembers(stage, host)).filter(({ isVoter }) => isVoter).map(({ address }) => address);
    return { host, isServing: true, keys, voters };
  } catch {
    return { host, isServing: false, keys: readDiskKeys(stage, host), voters: [] };
  }
}

export async function observe(stage: Stage): Promise<Observation> {
  const hosts = await Promise.all(listReachable(stage).map((n) => observeHost(stage, n)));
  const serving = hosts.filter(({ isServing }) => isServing);
  const differs = new Set(serving.map(({ keys }) => keys.join())).size > 1;
  const allVote = hosts.every(({ voters }) => hosts.every(({ host }) => voters.includes(formatPeer(stage, host))));
  return { hosts, isServing: serving.length > 0, differs, isWhole: allVote && !differs };
}

/** Returns the first observation that meets the condition, or the last one when the time is up. */
export async function observeUntil(
  stage: Stage,
  withinMs: number,
  condition: (seen: Observation) => boolean,
): Promise<Observation> {
  let seen: Observation | undefined;
  await holdsWithin(withinMs, async () => {
    seen = await observe(stage);
    return condition(seen);
  });
  return seen ?? observe(stage);
}

export function renderObservation({ hosts }: Observation): string {
  const lines = hosts.map(({ host, isServing, keys, voters }) =>
    isServing
      ? `${host} serves ${keys.length} keys with ${voters.length} voters`
      : `${host} stores ${keys.length} keys`,
  );
  return lines.join(', ');
}
