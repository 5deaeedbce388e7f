import type { Connection } from '../../../live/connection.ts';
import type { StatusReader } from '../../../live/status-reader.ts';
import { readDateHeader } from '../../../system/http.ts';
import { AgentCommits } from './agent-commits.ts';
import { APIS, type HashicorpKind, openApi } from './api.ts';
import { FrequentApi } from './frequent-api.ts';
import { VaultCommits } from './vault-commits.ts';
import { renewToken } from './vault-token.ts';

export function openStatusReader(kind: HashicorpKind, connection: Connection): StatusReader {
  const api = new FrequentApi(kind, connection);
  const commits = kind === 'vault' ? new VaultCommits(api) : new AgentCommits(kind, api);
  return {
    ask: async (endpoint, timeoutMs) => (await commits.examine(endpoint, timeoutMs)).state,
    askCommit: (endpoint, timeoutMs) => commits.ask(endpoint, timeoutMs),
    ...(kind === 'vault' && { renewToken: () => renewToken(connection) }),
    close() {},
  };
}

/** The question about the leader needs no right, and leaves nothing in an audit log. */
export function readClock(kind: HashicorpKind, connection: Connection, endpoint: string, timeoutMs: number) {
  const { client, urls } = openApi(kind, { ...connection, endpoints: [endpoint] });
  return readDateHeader(client, `${urls[0]}${APIS[kind].leader.path}`, timeoutMs);
}
