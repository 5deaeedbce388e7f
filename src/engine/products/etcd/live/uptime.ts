import type { PemTexts } from '../../../live/connection.ts';
import type { LiveMember } from '../../../live/member-list.ts';
import { hear } from '../../../live/others/hear.ts';

/**
 * How long the process of a member has been running, from its metrics and by its own clock, to about a second. An
 * address may lead to a load balancer, so only an answer with the id of the member counts. Null: there was none.
 */
export async function readUptimeMs(
  { id, clientUrls = [] }: LiveMember,
  endpoints: readonly string[],
  tls: PemTexts | null,
  timeoutMs: number,
): Promise<number | null> {
  const scheme = tls === null ? 'http' : 'https';
  const named = endpoints.map((endpoint) => (endpoint.includes('://') ? endpoint : `${scheme}://${endpoint}`));
  for (const urls of [clientUrls, named.filter((url) => !clientUrls.includes(url))]) {
    const found = await Promise.all(urls.map((url) => uptimeAt(url, id, tls, timeoutMs)));
    const uptimeMs = found.find((value) => value !== null);
    if (uptimeMs !== undefined) return uptimeMs;
  }
  return null;
}

async function uptimeAt(url: string, id: string, tls: PemTexts | null, timeoutMs: number): Promise<number | null> {
  const heard = await hear(`${url.replace(/\/$/, '')}/metrics`, { tls, signal: AbortSignal.timeout(timeoutMs) });
  if (heard.kind !== 'answer' || !heard.body.includes(`\netcd_server_id{server_id="${id}"}`)) return null;
  const startedMs = Number(/^process_start_time_seconds (\S+)$/m.exec(heard.body)?.[1]) * 1000;
  const uptimeMs = Date.parse(heard.headers.date ?? '') - startedMs;
  return Number.isFinite(uptimeMs) ? Math.max(0, uptimeMs) : null;
}
