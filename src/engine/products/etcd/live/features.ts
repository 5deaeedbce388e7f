import { z } from 'zod';
import type { FeatureLevel } from '../../../live/cluster.ts';
import type { PemTexts } from '../../../live/connection.ts';
import { HttpClient } from '../../../system/http.ts';
import { parseEtcdEndpoint } from './endpoint.ts';
import type { EtcdStatus } from './merge-members.ts';

/** `GET /version`: the members agree on `etcdcluster`; from 3.6 on `storage` is the layout of the database. */
const VERSIONS = z.object({ etcdcluster: z.string(), storage: z.string().optional() });

/** Which version each member works as. One that does not say, as behind a socket, is left out. */
export async function featuresOf(
  statuses: readonly EtcdStatus[],
  tls: PemTexts | null,
  timeoutMs: number,
): Promise<FeatureLevel[]> {
  const client = new HttpClient({ tls, serverName: null, headers: {} });
  const levels = await Promise.all(
    statuses.map(async ({ endpoint, memberId }): Promise<FeatureLevel[]> => {
      const { authority, isSecure } = parseEtcdEndpoint(endpoint);
      const scheme = (isSecure ?? tls !== null) ? 'https' : 'http';
      try {
        const { body } = await client.ask(`${scheme}://${authority}/version`, { timeoutMs });
        const { etcdcluster, storage } = VERSIONS.parse(JSON.parse(body));
        return [{ member: memberId, versions: [etcdcluster, ...(storage === undefined ? [] : [storage])] }];
      } catch {
        return [];
      }
    }),
  );
  return levels.flat();
}
