// Kubernetes accepts a NetworkPolicy whether or not its network plugin enforces it. So each server connects to two ports
// of one witness pod. Both listen and have the same route, and the policies allow only one: if that one answers and the
// other does not, the policies are at work. No other address is tried.
import { unlessFailed } from '../../live/failures.ts';
import { showList } from '../../model/measure-words.ts';
import { joinAddress } from '../../system/route.ts';
import { waitUntil } from '../../system/wait.ts';
import type { Host } from '../host.ts';
import { tryConnection } from '../try-connection.ts';
import { WITNESS_PORTS } from './helper-spec.ts';
import { addressesOf } from './objects.ts';
import type { PodHost } from './pod-host.ts';

/** A plugin needs some time to apply a policy, and to learn of a new pod. */
const EFFECT_MS = 15_000;
const CONNECT_MS = 1000;

interface Probed {
  readonly name: string;
  openNetworkPlace(): Promise<Pick<Host, 'run'>>;
}

/** Returns why the connections prove no cut, as a clause, or null if they prove one. */
export function probePods(hosts: readonly PodHost[]): Promise<string | null> {
  return probePlaces(hosts[0] as PodHost, hosts);
}

/** The same for any containers, with the witness of one pod. */
export async function probePlaces(first: PodHost, hosts: readonly Probed[]): Promise<string | null> {
  const [witness, { api }] = await Promise.all([first.openWitness(), first.session.workload()]);
  try {
    const [{ name }] = await Promise.all([witness.open(), ...hosts.map((host) => host.openNetworkPlace())]);
    const addresses = addressesOf(await api.get('pods', name));
    if (addresses.length === 0) return 'the witness pod has no address';
    let doubt: string | null = null;
    // A single connection can fail by chance, so two rounds in a row have to agree.
    const isProven = async (): Promise<boolean> =>
      (doubt = (await tryRound(hosts, addresses)) ?? (await tryRound(hosts, addresses))) === null;
    await waitUntil(isProven, { timeoutMs: EFFECT_MS });
    return doubt;
  } finally {
    // The drill need not wait for the end of the pod. Closing the host does.
    void unlessFailed(witness.remove());
  }
}

async function tryRound(hosts: readonly Probed[], addresses: readonly string[]) {
  const findDoubt = async (address: string): Promise<string | null> => {
    const [control, barred] = [joinAddress(address, WITNESS_PORTS.control), joinAddress(address, WITNESS_PORTS.barred)];
    const tryBoth = async (host: Probed) => {
      const place = await host.openNetworkPlace();
      const allowed = await tryConnection(place, control, CONNECT_MS);
      return { name: host.name, allowed, other: await tryConnection(place, barred, CONNECT_MS) };
    };
    const tries = await Promise.all(hosts.map(tryBoth));
    const through = tries.filter(({ other }) => other === 'open').map(({ name }) => name);
    if (through.length > 0)
      return (
        `${showList(through)} still reached a pod outside the cut ${EFFECT_MS / 1000} s after the NetworkPolicies ` +
        'were made, so the network plugin does not enforce them'
      );
    const unclear = tries.filter(({ allowed, other }) => allowed !== 'open' || other === null).map(({ name }) => name);
    if (unclear.length === 0) return null;
    return `${showList(unclear)} did not reach even the allowed port of the witness pod, so a failed connection proves nothing`;
  };
  return (await Promise.all(addresses.map(findDoubt))).find((doubt) => doubt !== null) ?? null;
}
