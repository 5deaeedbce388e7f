import type { EmbeddedMembers, MemberConfig } from './embedded-members.ts';
import type { MayCall } from '../../src/engine/raft/ports/caller.ts';
import { until } from './until.ts';

export type Ask = ReturnType<typeof httpAt>;

/** Returns a function that sends requests such as `GET config/a` to a server on loopback. */
export function httpAt(address: string) {
  return async (line: string, body?: unknown, headers: Record<string, string> = {}) => {
    const [method = '', route] = line.split(' ');
    const sent = body === undefined ? null : JSON.stringify(body);
    const response = await fetch(`http://${address}/v1/${route}`, { method, body: sent, headers });
    const text = await response.text();
    const isJson = response.headers.get('content-type') === 'application/json';
    return { status: response.status, headers: response.headers, text, body: isJson ? JSON.parse(text) : null };
  };
}

/** Starts the only member of a new cluster, with a gateway in plain HTTP. */
export async function startPlainGateway(members: EmbeddedMembers, more: Partial<MemberConfig>, mayCall?: MayCall) {
  const listen = await members.address();
  const config = await members.founder({ http: { listen, insecureLoopback: true }, ...more });
  const member = await members.start(config, mayCall === undefined ? {} : { mayCall });
  await until('a leader', () => member.status().commitIndex > 1, 30_000);
  return { config, member, listen, ask: httpAt(listen) };
}
