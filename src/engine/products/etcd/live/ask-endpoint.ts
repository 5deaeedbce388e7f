import type { Connection } from '../../../live/connection.ts';
import { type AskEndpoint, type EndpointFacts, mismatchState, NO_LEADER } from '../../../live/endpoint-state.ts';
import { probeHttp } from '../../../live/probes.ts';
import { EtcdCallError, EtcdClient, toUrl } from './etcd-client.ts';
import { denialCause } from './etcd-failures.ts';
import { toEtcdMember, toEtcdStatus } from './merge-members.ts';
import { METHODS } from './methods.ts';

export const askEtcdEndpoint: AskEndpoint = async (connection, timeoutMs, learn) => {
  const endpoint = connection.endpoints[0] ?? '';
  const endsAt = performance.now() + timeoutMs;
  const leftMs = (): number => Math.max(1, Math.ceil(endsAt - performance.now()));
  const client = new EtcdClient(connection);
  // Until a member notices that its leader is gone, it holds a login. Its metrics still answer.
  const statusMs = connection.user == null ? timeoutMs : timeoutMs * 0.75;
  try {
    const status = await readStatus(client, endpoint, statusMs);
    learn(status);
    // A learner does not answer this.
    const list = await client.call(endpoint, METHODS.memberList, { linearizable: false }, leftMs()).catch(() => null);
    learn({ name: list?.members.map(toEtcdMember).find(({ id }) => id === status.memberId)?.name || null });
  } catch (error) {
    if (!(error instanceof EtcdCallError)) throw error;
    learn(await explainFailedCall(error, connection, endpoint, leftMs()));
  } finally {
    client.close();
  }
};

/** What the error shows about the endpoint. If the call has reached etcd, its metrics may show more. */
async function explainFailedCall(
  error: EtcdCallError,
  connection: Connection,
  endpoint: string,
  timeoutMs: number,
): Promise<EndpointFacts> {
  if (error.trouble?.isMismatch === true) return mismatchState(`it ${error.trouble.says}`, error.trouble.flaw);
  if (!error.wasSent) return { problem: `it ${error.trouble?.says}` };
  if (error.isUnknownCall) return { state: 'denied', problem: 'it does not answer like etcd' };
  const metrics = await readMetrics(connection, endpoint, timeoutMs);
  const shown = metrics?.facts ?? null;
  const cause = denialCause(error);
  // A learner takes no login, and the newer releases give their status only to a user.
  const isUnchecked = connection.user != null && metrics?.isLearner === true;
  const isDenied = (cause === 'login' && !isUnchecked) || (shown === null && cause === 'rights');
  if (cause === 'no-leader') return { ...shown, ...NO_LEADER };
  if (isDenied && shown?.state !== 'no-leader')
    return { ...shown, state: 'denied', problem: `it does not accept the user (${error.message})` };
  return shown ?? {};
}

export async function readStatus(client: EtcdClient, endpoint: string, timeoutMs: number): Promise<EndpointFacts> {
  const status = toEtcdStatus(await client.call(endpoint, METHODS.status, {}, timeoutMs), endpoint);
  const { memberId, clusterId, version, revision, leader } = status;
  return {
    ...(leader === null ? NO_LEADER : { state: 'serving' }),
    memberId,
    clusterId,
    version,
    revision,
    term: status.term,
    isLeader: leader === memberId,
    index: status.appliedIndex ?? status.commitIndex,
    dataBytes: status.dbBytes,
  };
}

interface Metrics {
  readonly facts: EndpointFacts;
  readonly isLearner: boolean;
}

/** The metrics need neither a user nor a leader. They hold most of the status, but not the cluster id. */
async function readMetrics({ tls, route }: Connection, endpoint: string, ms: number): Promise<Metrics | null> {
  const page = await probeHttp(`${toUrl(endpoint, tls)}/metrics`, { tls, route, signal: AbortSignal.timeout(ms) });
  if (page.kind !== 'answer') return null;
  const find = (pattern: string): string | null => new RegExp(`^etcd_${pattern}`, 'm').exec(page.body)?.[1] ?? null;
  const number = (name: string): number | null => {
    const value = Number(find(`${name} (\\S+)$`) ?? Number.NaN);
    return Number.isFinite(value) ? value : null;
  };
  const hasLeader = number('server_has_leader');
  if (hasLeader === null) return null;
  const facts: EndpointFacts = {
    ...(hasLeader === 1 ? { state: 'serving' } : NO_LEADER),
    memberId: find('server_id\\{server_id="([0-9a-f]+)"'),
    version: find('server_version\\{server_version="([^"]+)"'),
    isLeader: number('server_is_leader') === 1,
    index: number('server_proposals_applied_total'),
    revision: number('debugging_mvcc_current_revision'),
    dataBytes: number('mvcc_db_total_size_in_bytes'),
  };
  return { facts, isLearner: number('server_is_learner') === 1 };
}
