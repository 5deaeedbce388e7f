import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../../errors.ts';
import type { Host } from '../../host.ts';
import { type ContainerSpec, type Pod, statusOf } from '../../kubernetes/objects.ts';
import { PodHost } from '../../kubernetes/pod-host.ts';
import { isMarkedStopped } from '../../kubernetes/stop-mark.ts';
import { commandText } from '../../../model/command.ts';
import { showList } from '../../../model/measure-words.ts';
import { expandVariables } from '../../settings/containers.ts';
import { readLocalBytes } from '../../settings/files.ts';
import { unresolved } from '../../settings/launch.ts';
import { productNamed } from '../../../products/index.ts';
import { type HostServer, NoServerError, type ServerHints } from '../find-server.ts';
import { kindInContainer, readContainedServer, type StartedContainer } from './contained.ts';
import type { ServerKind } from './kinds.ts';
import { onlyAsked } from './only-asked.ts';
import { forecastPodScripts, withoutHook } from './pod-hazard.ts';
import { findStartDirectory } from './start-directory.ts';

/** Stands in for the address of a pod, where that must not be taken for a part of the server's identity. */
const ANY_ADDRESS = '0.0.0.0';

/** An address from the range for documentation, by which the pod's address is recognised in the settings. */
const TRACER = '192.0.2.99';
const DEFAULT_CONTAINER = 'kubectl.kubernetes.io/default-container';

/** `Platform.findServer` for the pod of a StatefulSet. It needs no helper pod unless the settings are on a volume. */
export async function findServerInPod(host: Host, hints: ServerHints): Promise<HostServer> {
  if (!(host instanceof PodHost)) throw new Error(`${host.target} is not a pod`);
  const pod = await host.look();
  const { spec, kind } = await chooseContainer(host, pod, hints);
  const { learnsNewAddresses } = productNamed(kind.profile.kind).membership;
  const service = await host.serveFrom(spec.name, learnsNewAddresses);
  await host.checkNodes();
  const { runAsUser, runAsGroup, fsGroup } = { ...pod.spec.securityContext, ...spec.securityContext };
  const owner = runAsUser ? `${runAsUser}:${fsGroup ?? runAsGroup ?? 0}` : null;
  const from = await supplySettings(host, hints.from);
  const readIn = async (podIP: string, workingDir: string): Promise<HostServer> => {
    const started = await readStart(host, { ...pod, status: { ...pod.status, podIP } }, { ...spec, workingDir });
    return readContainedServer(started, kind, {
      host,
      service,
      from,
      mayLack: hints.mayLack,
      findData: async (dataDir, walDir) => ({ host, dataDir, walDir, owner }),
    });
  };
  const start = await findStartDirectory(host, spec.workingDir, (directory) => readIn(TRACER, directory));
  refusePodAddress(start.server, pod.status?.podIP);
  // Another pod may have this address tomorrow. Servers that find each other anew are known by their names alone.
  const podIP = learnsNewAddresses ? ANY_ADDRESS : (pod.status?.podIP ?? ANY_ADDRESS);
  const server = { ...(await readIn(podIP, start.directory)), ...start.remarks };
  if (host.session.options.avoidsHelpers === true || server.dataGap !== undefined) return server;
  return withHazards(server, { host, pod, spec, kind });
}

/** Adds what a stop and a start of its pod would do to the data of a server. */
async function withHazards(
  server: HostServer,
  { host, pod, spec, kind }: { host: PodHost; pod: Pod; spec: ContainerSpec; kind: ServerKind },
): Promise<HostServer> {
  const { dataDir, walDir } = server.data;
  for (const directory of [dataDir, walDir ?? dataDir])
    if (!(await host.isLasting(directory))) return withoutVolume(server, directory);
  const preStop = spec.lifecycle?.preStop?.exec?.command ?? [];
  const { nextStart, hook } = await forecastPodScripts(host, kind.installation, server.settings, preStop);
  return {
    ...server,
    nextStart: server.nextStart ?? nextStart,
    ...(hook !== undefined && { service: withoutHook(server.service, host, hook) }),
    ...(isMarkedStopped(pod) && { notice: describeStopped(host) }),
  };
}

/** A stopped pod no longer has the settings that a script has written, so `--from` may name a copy on this machine. */
async function supplySettings(host: PodHost, from: string | undefined): Promise<string | undefined> {
  if (from === undefined || !fs.existsSync(from) || (await host.readFile(from)).kind !== 'missing') return from;
  host.supplyFile(path.resolve(from), readLocalBytes(from));
  return path.resolve(from);
}

/** A sidecar often has the image and the variables of the server. Stopping it would leave the server running. */
async function chooseContainer(host: PodHost, pod: Pod, hints: ServerHints) {
  const all = await Promise.all(pod.spec.containers.map((spec) => readStart(host, pod, spec)));
  const found = pod.spec.containers.flatMap((spec, at) => {
    const kind = kindInContainer(all[at] as StartedContainer, hints);
    return kind === null ? [] : [{ spec, kind }];
  });
  const named =
    found.find(({ spec }) => spec.name === pod.metadata.annotations?.[DEFAULT_CONTAINER]) ??
    found.find(({ spec, kind }) => spec.name === kind.program.name && found.every((other) => other.kind === kind));
  const chosen = found.length === 1 ? found[0] : named;
  if (chosen !== undefined) return chosen;
  if (found.length === 0)
    throw new NoServerError(
      `no server was found in the pod ${host.name}, which runs ${showList(all.map(({ image }) => image))}`,
      'Name the StatefulSet of the servers. If a script starts the server, the image or the container must have its name',
    );
  throw new UsageError(
    `in the pod ${host.name}, any of the containers ${showList(found.map(({ spec }) => spec.name))} may be the server`,
    `Choose a product with --cluster-kind, or give each pod the annotation ${DEFAULT_CONTAINER}=<container>`,
  );
}

/** A port-forward leads to the loopback address, so such a server would look like one that does not answer. */
function refusePodAddress({ host, product, settings }: HostServer, podIP = TRACER): void {
  const listener = product.client.readListener(settings);
  const address = [TRACER, podIP].find((each) => each === listener?.host);
  if (listener === null || address === undefined) return;
  const hasLoopback = (value: string): boolean => value.includes(address) && /127\.0\.0\.1|localhost/.test(value);
  if ([...settings.values()].some(hasLoopback)) return;
  throw new UsageError(
    `the server in ${host.name} takes clients only at the address of its pod, which a port-forward cannot reach`,
    `Let it listen on 127.0.0.1:${listener.port} too, or on all addresses`,
  );
}

function describeStopped({ name, session }: PodHost): string {
  const flags = { statefulset: `${session.namespace}/${session.name}`, context: session.options.context };
  return `${name} was stopped by a command of this tool. Unless that is still running, go on with: ${commandText('recover run', [], flags)}`;
}

async function readStart(host: PodHost, pod: Pod, spec: ContainerSpec): Promise<StartedContainer> {
  const environment = new Map<string, string>();
  for (const { name, value, isTemplate } of await (await host.session.content()).readVariables(pod, spec))
    environment.set(
      name,
      value === null ? unresolved(`$(${name})`) : isTemplate ? expandVariables(value, environment) : value,
    );
  const words = [...(spec.command ?? []), ...(spec.args ?? [])].map((word) => expandVariables(word, environment));
  const isStarted = statusOf(pod, spec.name)?.state?.running !== undefined;
  return {
    name: spec.name,
    image: spec.image,
    words,
    environment,
    workingDirectory: spec.workingDir ?? '/',
    isStarted,
  };
}

/** A helper would see no data, and a stop might destroy it. */
function withoutVolume(server: HostServer, directory: string): HostServer {
  const error = new UsageError(
    `${directory} in the pod ${server.host.name} is not on a claim, so its data ends with the pod`,
    'Do not delete the pod. Take a snapshot from it, and restore that into a StatefulSet with volumeClaimTemplates',
  );
  return onlyAsked(server, { kind: 'no-volume', error });
}
