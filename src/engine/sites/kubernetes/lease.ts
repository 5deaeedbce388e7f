// A Lease keeps a second operator away from a StatefulSet. No clocks are compared: a holder counts as gone only after
// its lease was watched for the whole duration, and was not renewed.
import { OvertakenError, RefusedError } from '../../errors.ts';
import { printable } from '../../model/control-characters.ts';
import { startWatch } from '../../system/heartbeat.ts';
import { waitUntil } from '../../system/wait.ts';
import {
  describeHolder,
  hasEnded,
  type Holder,
  isCaller,
  lockRefusal,
  parseHolder,
  SHARED_LOCK,
} from '../lock-holder.ts';
import type { HostLock, LockOptions } from '../transport.ts';
import { hasStatus, unless } from './api.ts';
import { SESSION_LABEL } from './helper-spec.ts';
import { removeHelpersOf } from './helper.ts';
import { type Lease, STATE } from './objects.ts';
import { NUDGED } from './stop-mark.ts';
import type { Workload } from './workload.ts';

const LEASE_SECONDS = 15;
const BEATS_PER_LEASE = 8;
const HOLDER = 'raft-inspector/holder';

/** Kubernetes wants microseconds. */
const now = (): string => new Date().toISOString().replace('Z', '000Z');

/** `Transport.lock` for the pods of a StatefulSet. */
export async function takeLease(workload: Workload, me: Holder, options: LockOptions): Promise<HostLock> {
  const { api, ownName, session } = workload;
  const { leaseSeconds = LEASE_SECONDS } = options;
  const content = (resourceVersion?: string): object => ({
    metadata: {
      name: ownName,
      resourceVersion,
      labels: { [SESSION_LABEL]: session },
      annotations: { [HOLDER]: JSON.stringify(me) },
    },
    spec: { holderIdentity: me.name, leaseDurationSeconds: leaseSeconds, acquireTime: now(), renewTime: now() },
  });
  for (;;) {
    const old = await api.get('leases', ownName);
    if (old !== null) {
      const other = parseHolder(old.metadata.annotations?.[HOLDER] ?? '');
      if (other !== null && isCaller(other)) return SHARED_LOCK;
      const isOver = other !== null && hasEnded(other);
      if (!isOver && (await isRenewed(workload, old, leaseSeconds, options)))
        throw lockRefusal(`the StatefulSet ${workload.name}`, other, leaseSeconds);
      await endScriptsOf(workload, old);
    }
    const taken = await (
      old === null
        ? api.create('leases', content())
        : api.patch('leases', ownName, content(old.metadata.resourceVersion))
    ).catch(unless([404, 409], null));
    if (taken === null) continue;
    const lock = hold(workload, taken, leaseSeconds * 1000);
    await removeNudges(workload);
    return lock;
  }
}

/** The holder of the Lease, if it is seen to renew it within a few beats. */
export async function readLeaseHolder(workload: Workload): Promise<Holder | null> {
  const lease = await workload.api.get('leases', workload.ownName);
  const holder = parseHolder(lease?.metadata.annotations?.[HOLDER] ?? '');
  if (lease === null || holder === null || hasEnded(holder)) return null;
  return (await isRenewed(workload, lease, (2 * LEASE_SECONDS) / BEATS_PER_LEASE, {})) ? holder : null;
}

async function isRenewed({ api, ownName }: Workload, old: Lease, seconds: number, { progress }: LockOptions) {
  progress?.(
    `waiting to see whether ${printable(old.spec.holderIdentity ?? 'another operator')} still holds the lease`,
  );
  const findChange = async (): Promise<'renewed' | 'released' | null> => {
    const lease = await api.get('leases', ownName);
    if (lease === null) return 'released';
    return lease.metadata.resourceVersion === old.metadata.resourceVersion ? null : 'renewed';
  };
  return (await waitUntil(findChange, { timeoutMs: seconds * 1000 })) === 'renewed';
}

/** A swap of files goes on in its helper pod when the connection is lost. */
async function endScriptsOf(workload: Workload, { metadata }: Lease): Promise<void> {
  const session = metadata.labels?.[SESSION_LABEL];
  if (session === undefined || session === workload.session || (await removeHelpersOf(workload, session))) return;
  throw new RefusedError(
    'hosts-locked',
    `a helper pod of an interrupted run still runs beside ${workload.name}, and does not end`,
    `Find it by the label ${SESSION_LABEL}=${session}. If its node is off, delete it with --force`,
  );
}

/** A command that was interrupted during a start may have left its nudge on a pod. One that stays does no harm. */
async function removeNudges({ api, podNames }: Workload): Promise<void> {
  const remove = async (name: string): Promise<void> => {
    const { uid, annotations } = (await api.get('pods', name))?.metadata ?? {};
    if (annotations?.[STATE] === NUDGED)
      await api.patch('pods', name, { metadata: { uid, annotations: { [STATE]: null } } });
  };
  await Promise.allSettled(podNames.map(remove));
}

function hold(workload: Workload, taken: Lease, leaseMs: number): HostLock {
  const { api, ownName, session } = workload;
  const held = { version: taken.metadata.resourceVersion, sinceRenewalMs: startWatch(), isLost: false };
  let successor: Holder | null = null;
  let renewing: Promise<void> | null = null;
  const renewOnce = async (): Promise<void> => {
    const sinceAskingMs = startWatch();
    try {
      const changes = { metadata: { resourceVersion: held.version }, spec: { renewTime: now() } };
      held.version = (await api.patch('leases', ownName, changes)).metadata.resourceVersion;
      held.sinceRenewalMs = sinceAskingMs;
    } catch (error) {
      if (!hasStatus(error, 404, 409)) throw error;
      // The answer to an earlier renewal may have been lost.
      const { metadata } = (await api.get('leases', ownName)) ?? {};
      held.isLost ||= metadata?.labels?.[SESSION_LABEL] !== session;
      held.version = metadata?.resourceVersion;
      if (held.isLost) successor = parseHolder(metadata?.annotations?.[HOLDER] ?? '');
      else await renewOnce();
    }
  };
  const renew = async (): Promise<void> => {
    if (!held.isLost) await (renewing ??= renewOnce().finally(() => (renewing = null)));
  };
  const confirm = async (): Promise<void> => {
    if (held.sinceRenewalMs() > leaseMs / 3) await renew();
    // A Lease outlasts connections and reboots, so it is lost only to another command.
    if (held.isLost) throw new OvertakenError(workload.name, successor && describeHolder(successor));
  };
  const timer = setInterval(() => void renew().catch(() => undefined), leaseMs / BEATS_PER_LEASE).unref();
  api.isPatient = true;
  workload.isLeased = true;
  workload.confirmLease = confirm;
  return {
    confirm,
    async release() {
      clearInterval(timer);
      api.isPatient = false;
      workload.isLeased = false;
      workload.confirmLease = () => Promise.resolve();
      await renewing?.catch(() => undefined);
      const options = { preconditions: { resourceVersion: held.version } };
      // A lease that cannot be deleted expires.
      if (!held.isLost) await api.delete('leases', ownName, options).catch(() => undefined);
      held.isLost = true;
    },
  };
}
