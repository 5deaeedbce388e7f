import { UsageError } from '../../errors.ts';
import type { Host } from '../host.ts';
import type { Transport, TransportOptions } from '../transport.ts';
import { unless } from './api.ts';
import { findContext, formatKubectl } from './kubectl.ts';
import { takeLease } from './lease.ts';
import { PodHost } from './pod-host.ts';
import { recordOf } from './record.ts';
import { PodSession } from './session.ts';
import type { Workload } from './workload.ts';

const NAME = '[a-z\\d](?:[a-z\\d.-]*[a-z\\d])?';
const TARGET = new RegExp(`^k8s://(${NAME})/((${NAME})-\\d+)$`);
const STATEFUL_SET = new RegExp(`^(?:(${NAME})/)?(${NAME})$`);

/** The sessions of pods that were named one by one. */
const sessions = new Map<string, PodSession>();

/** The pods of StatefulSets, which the operator's `kubectl` reaches. */
export const KUBERNETES: Transport = {
  scheme: 'k8s',
  restartsServers: true,
  open(target, options = {}) {
    const [, namespace, pod, set] = TARGET.exec(target) ?? [];
    if (namespace === undefined || pod === undefined || set === undefined)
      throw new UsageError(
        `"${target}" is not the name of a pod of a StatefulSet`,
        'Write k8s://<namespace>/<pod>, such as k8s://vault/vault-0',
      );
    const key = JSON.stringify([namespace, set, options]);
    const session = sessions.get(key) ?? new PodSession(namespace, set, options);
    sessions.set(key, session);
    return new PodHost(session, pod);
  },
  splitPlace(place) {
    const [, host, path] = /^(k8s:\/\/[^/]+\/[^/]+)(\/.*)$/s.exec(place) ?? [];
    return host === undefined || path === undefined ? null : { host, path };
  },
  lock: async (hosts, holder, options) => takeLease(await sessionOf(hosts).workload(), holder, options),
  record: async (hosts) => recordOf(await sessionOf(hosts).workload()),
  formatCommand(target, line) {
    const [, namespace = '', pod] = TARGET.exec(target) ?? [];
    return `${formatKubectl({}, namespace)} exec ${pod} -- ${line}`;
  },
};

export function sessionOf(hosts: readonly Host[]): PodSession {
  const [session, other] = new Set(hosts.flatMap((host) => (host instanceof PodHost ? [host.session] : [])));
  if (session !== undefined && other === undefined) return session;
  throw new UsageError('the pods belong to different StatefulSets', 'Name one with --statefulset');
}

/**
 * Returns a host for each replica of a StatefulSet, and the name of the context in which it was found.
 * @param word `[namespace/]name`.
 * @throws {UsageError} If there is no kubectl, no such context or no such StatefulSet.
 */
export async function openStatefulSet(
  word: string,
  options: TransportOptions,
): Promise<{ hosts: Host[]; statefulSet: string; context: string | undefined }> {
  const [, given, name] = STATEFUL_SET.exec(word) ?? [];
  if (name === undefined)
    throw new UsageError(`"${word}" is not the name of a StatefulSet`, 'Write [namespace/]name, such as vault/vault');
  const context = await findContext(options);
  const session = new PodSession(
    given ?? context.namespace,
    name,
    { ...options, context: context.name ?? undefined },
    context,
  );
  try {
    const workload = await session.workload();
    const { podNames } = workload;
    if (podNames.length === 0) throw await scaledToZero(workload);
    const hosts = podNames.map((pod) => new PodHost(session, pod));
    return { hosts, statefulSet: `${session.namespace}/${name}`, context: context.name ?? undefined };
  } catch (error) {
    await session.close();
    throw error;
  }
}

async function scaledToZero(workload: Workload): Promise<UsageError> {
  const { replicas } = (await workload.findLeftClaims().catch(unless([403], []))).at(-1) ?? {};
  return new UsageError(
    `the StatefulSet ${workload.name} is scaled to zero`,
    'Scale it back to its usual size, then run the same command again. Its pods need not become ready',
    { next: replicas === undefined ? [] : [workload.scaleCommand(replicas)] },
  );
}
