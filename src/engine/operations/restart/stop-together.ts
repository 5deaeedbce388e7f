// A leader that is stopped hands over to a follower first. If that one is stopping too, etcd waits 7 s for it.
import type { EndpointState } from '../../live/endpoint-state.ts';
import { unlessFailed } from '../../live/failures.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { settleAll } from '../../system/parallel.ts';
import { sleep } from '../../system/wait.ts';
import type { Gate, Pass, Permit } from '../change/gate.ts';

const ASK_MS = 2000;
/** A follower that takes longer to end has left its leader by then, or hangs. */
const HEAD_START_MS = 3000;

type Role = Pick<EndpointState, 'state' | 'isLeader'> | null;

/** Whether each server waits for the others. One that has not told its role does not. */
export function markLast(roles: readonly Role[]): boolean[] {
  const leads = roles.map((role) => role?.state === 'serving' && role.isLeader);
  return leads.map((isLeader) => isLeader && leads.includes(false));
}

/** Stops all servers that were admitted, also if one of the stops fails. `stop` is given the position of its server. */
export type StopAll = (stop?: (pass: Pass, at: number) => Promise<void>) => Promise<void>;

/**
 * Lets the gate look at servers that are about to be stopped together, and finds their leader, which goes last.
 * @throws {InspectorError} If the gate refuses one. None may be stopped then.
 */
export async function admitTogether(
  stops: readonly { readonly server: HostServer; readonly permit: Permit }[],
  gate: Gate,
  access: ClusterAccess,
): Promise<StopAll> {
  const askRole = async ({ server, permit }: (typeof stops)[number]): Promise<Role> =>
    stops.length < 2 || permit.kind === 'idle' ? null : unlessFailed(access.ask(server, ASK_MS));
  const [passes, roles] = await Promise.all([
    gate.admit(stops.map(({ server, permit }) => ({ name: server.host.name, service: server.service, permit }))),
    Promise.all(stops.map(askRole)),
  ]);
  const isLast = markLast(roles);
  return async (stop = (pass) => pass.stop()) => {
    const begin = (last: boolean) => passes.flatMap((pass, at) => (isLast[at] === last ? [stop(pass, at)] : []));
    const first = begin(false);
    const waiting = new AbortController();
    await Promise.race([Promise.allSettled(first), sleep(HEAD_START_MS, waiting.signal)]);
    waiting.abort();
    await settleAll([...first, ...begin(true)]);
  };
}

/** Stops servers whose outage the operator has confirmed. */
export async function stopTogether(servers: readonly HostServer[], gate: Gate, access: ClusterAccess): Promise<void> {
  const stops = servers.map((server) => ({ server, permit: { kind: 'confirmed-outage' } as const }));
  const stopAll = await admitTogether(stops, gate, access);
  await stopAll();
}
