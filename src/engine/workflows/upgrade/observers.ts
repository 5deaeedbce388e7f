// Looks at the process and the listener of a member: through its host if that shows them, and else from this machine.
import type { LiveCluster } from '../../live/cluster.ts';
import { probePort } from '../../live/probes.ts';
import type { Gate } from '../../operations/change/gate.ts';
import { listClientAddresses, reachAsClient } from '../../operations/observe/client-addresses.ts';
import { addressesToWatch, watchOnHost, watchPresence } from '../../operations/restart/watch-presence.ts';
import { joinAddress } from '../../system/route.ts';
import type { MemberHosts } from './member-hosts.ts';
import type { UpgradeRun } from './upgrade-run.ts';

const REACH_MS = 3000;
/** A server rounds its uptime, which must not make a young process look like its successor. */
const UPTIME_SLACK_MS = 3000;

interface Observed {
  readonly cluster: LiveCluster;
  readonly endpoints: readonly string[];
  readonly hosts: MemberHosts | undefined;
  readonly gate: Gate;
}

export function observeMembers({ cluster, endpoints, hosts, gate }: Observed) {
  const watchOwn: (...call: Parameters<UpgradeRun['watchPresence']>) => ReturnType<typeof watchOnHost> = async (
    { id },
    _list,
    earlier,
  ) => {
    const service = hosts?.find(id)?.service;
    // A reboot ends the lock on a host, which then runs no script until it is locked again.
    return service === undefined ? null : watchOnHost(service, earlier, () => gate.confirmLock());
  };
  return {
    watchPresence: async (member, list, earlier) =>
      (await watchOwn(member, list, earlier)) ?? watchPresence({ cluster, list, endpoints }, member, earlier),
    watchUpgraded: async (member, list, earlier) =>
      (await watchOwn(member, list, earlier?.process === undefined ? null : earlier)) ??
      watchPresence({ cluster, list, endpoints }, member, {
        agoMs: (earlier?.agoMs ?? 0) - UPTIME_SLACK_MS,
        uptimeMs: 0,
      }),
    clients: {
      list(member, list) {
        if (hosts === undefined)
          return addressesToWatch(member, list, endpoints).map(({ host, port }) => joinAddress(host, port));
        const server = hosts.find(member.id);
        return server === null ? [] : listClientAddresses(member, server);
      },
      async reach(id, address) {
        if (hosts === undefined) return probePort(address, AbortSignal.timeout(REACH_MS));
        const server = hosts.find(id);
        return server && reachAsClient(server, address);
      },
    },
  } satisfies Pick<UpgradeRun, 'watchPresence' | 'watchUpgraded' | 'clients'>;
}
