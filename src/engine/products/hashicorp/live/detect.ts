import { DETECT_MS } from '../../../live/client-conventions.ts';
import type { Connection } from '../../../live/connection.ts';
import { openApi } from './open-api.ts';
import type { HashicorpKind } from './products.ts';

/** Calls that each product answers without a token, and that no other product answers in the same way. */
const SIGNATURES: Readonly<Record<HashicorpKind, readonly [path: string, answer: RegExp]>> = {
  consul: ['/v1/agent/health/service/name/raft-inspector', /^(?:\[|Permission denied|ACL not found)/],
  nomad: ['/v1/agent/health', /"(?:server|client)":/],
  vault: ['/v1/sys/health', /"sealed":/],
};

/** Returns `kind` if one of the endpoints runs that product. */
export function detectOverHttp(kind: HashicorpKind, connection: Connection): Promise<HashicorpKind | null> {
  const { client, urls } = openApi(kind, { ...connection, token: null });
  const [path, answer] = SIGNATURES[kind];
  const probes = urls.map(async (url) => {
    const { body } = await client.ask(`${url}${path}`, { timeoutMs: DETECT_MS });
    if (!answer.test(body)) throw new Error(`not ${kind}`);
    return kind;
  });
  return Promise.any(probes).catch(() => null);
}
