// Kills and starts the servers of a cluster that may be broken, so no wait here insists on success.
import { isServing, unseal } from './clients.ts';
import { filterHosts, holdsWithin, listReachable, type Stage } from './stage.ts';

const ELECTION_LIMIT_MS = 12_000;
/** How long a server gets to find a leader that others already follow. */
const FOLLOW_LIMIT_MS = 2000;

async function isRunning({ bed, product }: Stage, n: number): Promise<boolean> {
  return Number(await bed.root(n, 'systemctl show --value -p MainPID "$1"', product)) > 0;
}

export async function killServer({ bed, product }: Stage, n: number): Promise<void> {
  await bed.root(n, 'systemctl kill -s KILL "$1" || :; systemctl stop "$1"', product);
}

/** Waits for the elections that the running servers can win, and returns the hosts that serve. */
export async function waitForService(stage: Stage): Promise<number[]> {
  let serving: number[] = [];
  let electedAtMs = Infinity;
  await holdsWithin(ELECTION_LIMIT_MS, async () => {
    const running = await filterHosts(listReachable(stage), (n) => isRunning(stage, n));
    const alone = running.filter((n) => stage.forced.has(n));
    const connected = running.filter((n) => !stage.forced.has(n) && !stage.cut.has(n));
    // Two of five are still asked once, because autopilot may have removed the others.
    const mayServe = alone.length > 0 || connected.length >= Math.min(2, stage.bed.members.length);
    serving = mayServe ? await filterHosts([...alone, ...connected], (n) => isServing(stage, n)) : [];
    if (!alone.every((n) => serving.includes(n))) return false;
    if (connected.length <= stage.bed.members.length / 2) return true;
    if (connected.some((n) => serving.includes(n))) electedAtMs = Math.min(electedAtMs, performance.now());
    return connected.every((n) => serving.includes(n)) || performance.now() > electedAtMs + FOLLOW_LIMIT_MS;
  });
  return serving;
}

/** Resolves once the server has failed, or has had its chance to find a leader. */
export async function startServer(stage: Stage, n: number): Promise<void> {
  const { bed, product } = stage;
  await bed.root(n, 'systemctl reset-failed; systemctl start --no-block "$1"', product);
  const hasFailed = async (): Promise<boolean> => !(await isRunning(stage, n));
  const { port } = new URL(bed.endpoint(n));
  await holdsWithin(15_000, async () => (await bed.root(n, 'ss -Hltn sport = ":$1"', port)) !== '' || hasFailed());
  if (product === 'vault') await holdsWithin(6000, async () => (await hasFailed()) || unseal(stage, n));
  await waitForService(stage);
}
