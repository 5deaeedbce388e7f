import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { openStatusReader } from '../../src/engine/products/hashicorp/live/status-reader.ts';

const ANSWERS: Record<string, unknown> = {
  '/v1/sys/health': { initialized: true, sealed: false, standby: false, cluster_id: 'c' },
  '/v1/sys/leader': { is_self: true, leader_cluster_address: 'https://a:8201', raft_applied_index: 9 },
  '/v1/status/leader': 'a:4647',
  '/v1/agent/self': {
    member: { Name: 'a', Tags: { id: 'a', region: 'global' } },
    stats: { raft: { state: 'Leader', term: '2', applied_index: '9', last_log_index: '9' } },
  },
};

describe('the witnesses of a leader, on stand-ins for the servers', () => {
  const servers: http.Server[] = [];
  afterEach(() => {
    for (const server of servers.splice(0)) server.close().closeAllConnections();
  });

  async function listen(): Promise<string> {
    const server = http.createServer(({ url = '' }, response) => {
      const answer = ANSWERS[url.split('?')[0]!];
      response.writeHead(answer === undefined ? 403 : 200).end(JSON.stringify(answer ?? {}));
    });
    servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  for (const kind of ['vault', 'nomad'] as const)
    for (const [reached, absentMembers, isProven] of [
      [1, 0, true],
      [1, 2, false],
      [2, 1, true],
      [2, 3, false],
      [3, 2, true],
    ] as const)
      it(`${kind}: ${reached} of ${reached + absentMembers} hosts prove ${isProven ? 'it' : 'nothing'}`, async () => {
        const endpoints = await Promise.all(Array.from({ length: reached }, listen));
        const reader = openStatusReader(kind, { endpoints, absentMembers, clusterId: null, tls: null });
        const { state, proof } = await reader.askCommit(endpoints[0]!, 10_000);
        assert.deepEqual([state.index, proof?.index], [9, isProven ? 9 : undefined]);
      });
});
