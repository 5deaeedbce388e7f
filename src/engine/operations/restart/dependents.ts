import path from 'node:path';
import { activeManifestPath, listPods, MANIFESTS, parkingDirectory } from '../../sites/services/pod-manifest.ts';
import type { Service } from '../../sites/services/service.ts';
import { staticPodService } from '../../sites/services/static-pod.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';

/** Programs on a host that cache the cluster's data, and must be restarted after that data has gone back in time. */
export interface Dependents {
  /** Such as `kube-apiserver`. Empty if the host has none that can be restarted from here. */
  readonly names: readonly string[];
  /** Resolves once new processes run. An interrupted call can be repeated, and never leaves them stopped then. */
  restart(): Promise<void>;
}

/** Finds them among the static pods of the host, including those that an interrupted restart has left parked. */
export async function findDependents(server: HostServer): Promise<Dependents> {
  const { host, product, service, foundIn } = server;
  const { cachingPrograms } = product.recovery;
  if (cachingPrograms.length === 0 || !host.abilities.showsMachine)
    return { names: [], restart: () => Promise.resolve() };

  const manifests = service.kind === 'static-pod' ? path.posix.dirname(activeManifestPath(foundIn)) : MANIFESTS;
  const pods = [
    ...new Map([...(await listPods(host, parkingDirectory(manifests))), ...(await listPods(host, manifests))]),
  ];
  const found = cachingPrograms.flatMap((name) => pods.filter(([, pod]) => pod.program === name));
  const services = found.map(([file]) =>
    staticPodService(host, path.posix.join(manifests, file), { isStateless: true }),
  );
  return { names: [...new Set(found.map(([, pod]) => pod.program))], restart: () => restartTogether(services) };
}

/** All of them stop before any starts, so that no new process fills its cache from an old one. */
async function restartTogether(services: readonly Service[]): Promise<void> {
  const stops = await Promise.allSettled(services.map((service) => service.stop()));
  const starts = await Promise.allSettled(services.map((service) => service.start()));
  for (const result of [...stops, ...starts]) if (result.status === 'rejected') throw result.reason;
}
