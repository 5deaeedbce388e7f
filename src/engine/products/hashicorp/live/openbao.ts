// OpenBao has Vault's API. From 2.5 on, its standbys answer most reads themselves, even without an active node.
import { z } from 'zod';
import { UnreachableError } from '../../../errors.ts';
import type { HttpAnswer } from '../../../system/http.ts';
import { APIS, parseAnswer, parseAs } from './api.ts';

const HEALTH = z.object({ version: z.string(), standby: z.boolean(), enterprise: z.boolean().optional() });
const ORIGIN = z.url({ protocol: /^https?$/ }).transform((url) => new URL(url).origin);

/** OpenBao's versions begin at 2.0, and Vault has told its edition since 1.16. @param health A parsed `sys/health`. */
export function isOpenBao(health: unknown): boolean {
  const { data } = HEALTH.safeParse(health);
  return data !== undefined && data.enterprise === undefined && Number.parseInt(data.version, 10) >= 2;
}

/**
 * A standby of Vault redirects the request for a snapshot. One of OpenBao sends its own state, however old that is, so
 * the active node has to be found first. Returns its origin, or null if the endpoint may be asked itself.
 * @throws {UnreachableError} If a standby knows no active node.
 */
export async function findActiveNode(get: (path: string) => Promise<HttpAnswer>): Promise<string | null> {
  const health = await get(APIS.vault.identity[0].path);
  if (!isOpenBao(parseAnswer(health.body)) || parseAs(HEALTH, health)?.standby !== true) return null;
  const { path, read } = APIS.vault.leader;
  const origin = ORIGIN.safeParse(read(parseAnswer((await get(path)).body))).data;
  if (origin !== undefined) return origin;
  throw new UnreachableError(
    'download a snapshot: this member is a standby, and knows no active node',
    'Start and unseal the other nodes',
  );
}
