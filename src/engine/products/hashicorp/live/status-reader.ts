import type { Connection } from '../../../live/connection.ts';
import type { StatusReader } from '../../../live/status-reader.ts';
import { AgentCommits } from './agent-commits.ts';
import type { HashicorpKind } from './api.ts';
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
