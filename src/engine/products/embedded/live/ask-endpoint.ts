import { Client } from '@grpc/grpc-js';
import type { PemTexts } from '../../../live/connection.ts';
import { type AskEndpoint, type EndpointFacts, mismatchState, NO_LEADER } from '../../../live/endpoint-state.ts';
import { unusableCertificates } from '../../../live/failures.ts';
import { routedChannel } from '../../../live/grpc-route.ts';
import { CallError } from '../../../model/calls.ts';
import { contextOf, type Security } from '../../../raft/adapters/grpc/credentials.ts';
import { CHANNEL_OPTIONS } from '../../../raft/adapters/grpc/limits.ts';
import { type Connect, Link } from '../../../raft/client/link.ts';
import { realTiming } from '../../../raft/client/retry.ts';
import type { NodeStatus } from '../../../raft/ports/node-api.ts';
import { hasExpired } from '../../../system/http.ts';
import type { Route } from '../../../system/route.ts';

export const askNativeEndpoint: AskEndpoint = async ({ endpoints, tls, route }, timeoutMs, learn) => {
  try {
    const status = await readStatus(endpoints[0] ?? '', { tls, route }, timeoutMs);
    const { memberId, name, clusterId, version, term, appliedIndex: index } = status;
    learn({ ...stateOf(status), memberId, name, clusterId, version, term, index, isLeader: status.role === 'leader' });
  } catch (error) {
    if (!(error instanceof CallError)) throw error;
    const isDenied = error.isMismatch || (error.rule !== 'unreachable' && error.rule !== 'timeout');
    if (error.isMismatch && hasExpired(tls?.certificate)) learn({ state: 'denied', problem: OWN_CERTIFICATE_OVER });
    else if (isDenied) learn(mismatchState(error.isMismatch ? `it ${error.problem}` : error.problem, error.flaw));
  }
};

/** A member closes the connection without giving this reason. */
export const OWN_CERTIFICATE_OVER = 'the client certificate has expired';

function stateOf({ isRemoved, leader, term, members }: NodeStatus): EndpointFacts {
  if (isRemoved) return { state: 'removed', problem: 'it was removed from its cluster' };
  if (leader !== null) return { state: 'serving' };
  return term === 0 && members.length === 0 ? { state: 'empty', problem: 'it waits to be added' } : NO_LEADER;
}

/** Reads the status of the member at one address, whichever cluster it belongs to. @throws {CallError} */
export async function readStatus(
  address: string,
  { tls, route }: { tls: PemTexts | null; route?: Route | undefined },
  timeoutMs: number,
  connect = connectBy(route),
): Promise<NodeStatus> {
  const security = securityWith(tls);
  let context = null;
  try {
    if (security.kind === 'mtls') context = contextOf(security.material);
  } catch (cause) {
    throw unusableCertificates(cause);
  }
  const anyCluster = { lineage: () => null, clusterId: () => null };
  const link = new Link(address, { security, context, connect, pace: realTiming, name: 'recovery', ...anyCluster });
  return link.status(timeoutMs).finally(() => link.close());
}

export function connectBy(route: Route | undefined): Connect | undefined {
  if (route === undefined) return undefined;
  return (address, credentials, own) => {
    const { target, options } = routedChannel(address, route);
    return new Client(target, credentials, { ...CHANNEL_OPTIONS, ...own, ...options });
  };
}

/** TLS is always mutual. Without certificates, only loopback addresses are contacted. */
export function securityWith(tls: PemTexts | null): Security {
  return tls !== null && tls.ca !== null && tls.certificate !== null && tls.key !== null
    ? { kind: 'mtls', material: { ca: tls.ca, certificate: tls.certificate, key: tls.key } }
    : { kind: 'insecure-loopback' };
}
