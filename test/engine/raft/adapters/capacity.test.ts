import assert from 'node:assert/strict';
import type { GrpcTransportOptions } from '../../../../src/engine/raft/adapters/grpc-transport.ts';
import { LIMITS } from '../../../../src/engine/raft/adapters/grpc/limits.ts';
import { RaftClient, type RaftClientOptions } from '../../../../src/engine/raft/client/raft-client.ts';
import { ClusterCertificates } from '../../../helpers/cluster-certificates.ts';
import { CALL, LINEARIZABLE } from '../../../helpers/embedded-members.ts';
import { FakeCluster, FakeNode, indexOfEvent } from '../../../helpers/fake-node.ts';
import { CLUSTER } from '../../../helpers/transport-pair.ts';
import { until } from '../../../helpers/until.ts';

const X = Buffer.from('x');

describe('client service: each kind of call has its own limit', () => {
  let node: FakeNode;
  const closers: (() => void)[] = [];

  async function open(options: Partial<GrpcTransportOptions> = {}): Promise<void> {
    node = await FakeNode.open(new FakeCluster(), 'a', options);
    node.cluster.leader = 'a';
  }

  function connect(options: Partial<RaftClientOptions> = { insecureLoopback: true }): RaftClient {
    const client = new RaftClient({ endpoints: [node.address], ...options });
    closers.push(() => client.close());
    return client;
  }

  function watch(client: RaftClient) {
    const ending = new AbortController();
    closers.unshift(() => ending.abort());
    const options = { request: () => Buffer.alloc(0), indexOf: indexOfEvent, from: null, signal: ending.signal };
    return { first: client.watch(options).next(), ending };
  }

  const refusal = (rule: string) => until(rule, () => rule in node.transport.counters.refused, CALL.timeoutMs);
  const watching = () => until('a watch is open', () => node.watchers.size === 1, CALL.timeoutMs);

  afterEach(async () => {
    for (const close of closers.splice(0)) close();
    await node.stop();
  });

  it('makes only the watch wait that is one too many', async () => {
    await open({ capacity: { calls: 1, watches: 1 } });
    const client = connect();
    const standing = watch(client);
    await watching();
    watch(client);
    await refusal('client:too-many-watches');
    assert.equal((await client.propose(X, CALL)).index, 1);
    standing.ending.abort();
    await until(
      'the other watch is open',
      () => node.calls.filter((call) => call === 'watch').length === 2,
      CALL.timeoutMs,
    );
  });

  it('does not count the idle streams of clients as calls', async () => {
    await open({ capacity: { calls: 1 } });
    for (const client of [connect(), connect(), connect()]) {
      await client.propose(X, CALL);
      for (let count = 0; count < 3; count++) await client.query(X, LINEARIZABLE);
    }
    assert.deepEqual(node.transport.counters.refused, {});
  });

  it('serves the status and operators while commands are refused', async () => {
    await open({ capacity: { calls: 1 } });
    node.outcomes = ['never'];
    const client = connect();
    const ended = Promise.allSettled([1, 2].map(() => client.propose(X, { timeoutMs: 3000 })));
    await refusal('client:too-many-calls');
    assert.equal((await connect().takeSnapshot(CALL)).member, 'a');
    assert.equal(node.calls.filter((call) => call === 'propose').length, 1);
    await ended;
  });

  it('serves commands while downloads and operations are refused', async () => {
    await open({ capacity: { downloads: 0, operations: 0 } });
    const client = connect();
    await assert.rejects(client.downloadSnapshot(null, CALL).next(), { rule: 'overloaded' });
    await assert.rejects(client.compact({ timeoutMs: 1000 }), { rule: 'overloaded' });
    assert.equal((await client.propose(X, CALL)).index, 1);
  });

  it('accepts a member when clients hold all their connections', async () => {
    const certificates = await ClusterCertificates.make(CLUSTER);
    await open({ tls: await certificates.member('a'), capacity: { connections: 1 } });
    const tls = await certificates.client('fleet');
    const first = connect({ tls });
    await first.status(CALL);
    const waiting = connect({ tls }).propose(X, CALL);
    await refusal('too-many-connections');
    assert.equal((await connect({ tls: await certificates.member('b') }).propose(X, CALL)).index, 1);
    first.close();
    assert.equal((await waiting).index, 2);
  });

  it('ends a watch whose event fits in no message', async () => {
    await open();
    const { first } = watch(connect());
    await watching();
    for (const emit of node.watchers) emit(new Uint8Array(LIMITS.frameBytes));
    await assert.rejects(first, { rule: 'too-large' });
  });

  it('reports an unexpected error, since the client is told to look in the log', async () => {
    const [bug, reported] = [new Error('a bug'), [] as unknown[]];
    await open({ onBug: (error) => reported.push(error) });
    node.propose = node.query = (): Promise<never> => Promise.reject(bug);
    await assert.rejects(connect().propose(X, CALL), { rule: 'storage-failed' });
    await assert.rejects(connect().query(X, LINEARIZABLE), { rule: 'storage-failed' });
    assert.deepEqual(reported, [bug, bug]);
  });
});
