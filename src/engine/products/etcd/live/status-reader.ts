import type { Connection } from '../../../live/connection.ts';
import { endpointState } from '../../../live/endpoint-state.ts';
import { isDenied } from '../../../live/failures.ts';
import type { CommitAnswer, StatusReader } from '../../../live/status-reader.ts';
import { readStatus } from './ask-endpoint.ts';
import { EtcdCallError, EtcdClient } from './etcd-client.ts';
import { isRefusedRead, toEtcdFailure } from './etcd-failures.ts';
import { METHODS, PROBE } from './methods.ts';

/** Keeps its connections open, because each login costs the server a password hash and a log entry. */
export function openStatusReader(connection: Connection): StatusReader {
  const client = new EtcdClient(connection);

  async function askStatus(endpoint: string, timeoutMs: number): Promise<CommitAnswer> {
    try {
      return { state: endpointState(endpoint, await readStatus(client, endpoint, timeoutMs)), proof: null };
    } catch (error) {
      if (!(error instanceof EtcdCallError)) throw error;
      const state = endpointState(endpoint, { problem: error.trouble ? `it ${error.trouble.says}` : error.message });
      const failure = toEtcdFailure(error, 'read the status', 'none', '');
      return { state, proof: null, ...(isDenied(failure) && { denial: failure }) };
    }
  }

  return {
    ask: async (endpoint, timeoutMs) => (await askStatus(endpoint, timeoutMs)).state,
    async askCommit(endpoint, timeoutMs) {
      // A member answers a linearizable read only after it has applied all that its leader had committed.
      const isConfirmed = await client.call(endpoint, METHODS.range, PROBE, timeoutMs).then(() => true, isRefusedRead);
      const answer = await askStatus(endpoint, timeoutMs);
      const { index } = answer.state;
      return isConfirmed && index !== null ? { ...answer, proof: { index, ageMs: 0 } } : answer;
    },
    close: () => client.close(),
  };
}
