import { HttpClient } from '../../../system/http.ts';
import { toDecimalId } from './methods.ts';

/**
 * Asks the peer port of a member for the stream that a fellow member of this id would ask for. The server looks the id
 * up before anything else: a removed one is gone (410), an unknown one not found (404), one of another cluster fails
 * the precondition (412).
 * @returns Whether it was turned away; null when there was no answer, or only TLS is spoken there.
 * @throws {RangeError} When an id is none.
 */
export async function isTurnedAway(
  peerUrl: string,
  from: string,
  to: string,
  clusterId: string,
  timeoutMs: number,
): Promise<boolean | null> {
  toDecimalId(from);
  if (!peerUrl.startsWith('http://')) return null;
  const headers = {
    'X-Server-From': from,
    'X-Raft-To': to,
    'X-Etcd-Cluster-Id': clusterId,
    'X-Server-Version': '3.4.0',
    'X-Min-Cluster-Version': '3.0.0',
  };
  try {
    const response = await new HttpClient({ headers }).open(`${peerUrl}/raft/stream/msgapp/${from}`, { timeoutMs });
    response.destroy(); // A stream that was granted never ends by itself.
    return [404, 410, 412].includes(response.statusCode ?? 0);
  } catch {
    return null;
  }
}
