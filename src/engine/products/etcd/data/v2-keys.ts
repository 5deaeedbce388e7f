// The keys and users of the v2 API. They are not in the database, so no snapshot holds them.
import { z } from 'zod';
import type { OmittedWrite } from '../../../disk/replay.ts';
import type { Connection } from '../../../live/connection.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import type { ReplicatedEntry } from '../../../model/reading.ts';
import { HttpClient } from '../../../system/http.ts';
import { isV2 } from '../disk/member-writes.ts';
import { decodeEtcdEntry } from '../disk/requests.ts';
import { toUrl } from '../live/etcd-client.ts';

const LISTING = z.object({ action: z.literal('get'), node: z.object({ nodes: z.array(z.unknown()).default([]) }) });
/** The v2 API has users of its own, and one of them is needed. */
const NEEDS_USER = z.object({ errorCode: z.literal(110) });

/** Null if the servers do not say. */
export async function servesV2Keys(connection: Connection, timeoutMs: number): Promise<boolean | null> {
  const answers = await Promise.all(connection.endpoints.map((each) => listTop(each, connection, timeoutMs)));
  if (answers.includes('keys')) return true;
  return answers.includes('empty') || answers.every((answer) => answer === 'not served') ? false : null;
}

/** The cluster's own data is below /0, the keys are below /1, and the users below /2. No listing shows a `_name`. */
export function findV2Write(entry: ReplicatedEntry): OmittedWrite | null {
  if (entry.kind !== 'command' || !isV2(entry.data, 0, entry.data.length)) return null;
  const { op, key } = decodeEtcdEntry(entry);
  if (!['v2 PUT', 'v2 POST'].includes(op) || key === null || !/^\/[12]\//.test(key)) return null;
  return /^\/1\/[^_]/.test(key) ? 'listed' : 'hidden';
}

async function listTop(endpoint: string, { tls, route, serverName = null }: Connection, timeoutMs: number) {
  const client = new HttpClient({ tls, route, serverName });
  const answer = await client.ask(`${toUrl(endpoint, tls)}/v2/keys/`, { timeoutMs }).catch(() => null);
  if (answer?.status === 404) return 'not served';
  const json = tryParseJson(answer?.body ?? '');
  const keys = NEEDS_USER.safeParse(json).success ? 1 : LISTING.safeParse(json).data?.node.nodes.length;
  return keys === undefined ? 'unknown' : keys === 0 ? 'empty' : 'keys';
}
