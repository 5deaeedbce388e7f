import assert from 'node:assert/strict';
import { Client, InterceptingCall, type Interceptor, status } from '@grpc/grpc-js';
import { METHODS } from '../../../../src/engine/raft/adapters/grpc/client-methods.ts';
import { KvClient } from '../../../../src/engine/raft/client/kv-client.ts';
import type { RaftClient } from '../../../../src/engine/raft/client/raft-client.ts';
import { encodeKvEvent } from '../../../../src/engine/raft/native/kv-messages.ts';
import { clientOfFakes, isCallError } from '../../../helpers/fake-cluster-client.ts';
import { FakeCluster, FakeNode, indexOfEvent } from '../../../helpers/fake-node.ts';
import { until } from '../../../helpers/until.ts';

const X = Buffer.from('x');

describe('a client whose stream is of no more use', () => {
  let node: FakeNode;
  let client: RaftClient;
  let stop: AbortController;

  beforeEach(async () => {
    node = await FakeNode.open(new FakeCluster(), 'a');
    node.cluster.leader = 'a';
    stop = new AbortController();
  });

  afterEach(async () => {
    stop.abort();
    client.close();
    await node.stop();
  });

  it('reports a write as unknown when only its stream is reset, and does not send it again', async () => {
    const streams: InterceptingCall[] = [];
    const keepStreams: Interceptor = (options, next) => {
      const call = new InterceptingCall(next(options));
      if (options.method_definition.path === METHODS.proposeStream.path) streams.push(call);
      return call;
    };
    client = clientOfFakes([node], {
      connect: (address, credentials) => new Client(address, credentials, { interceptors: [keepStreams] }),
    });
    node.outcomes = ['applied-then-silent'];
    const write = client.propose(X, { timeoutMs: 20_000 });
    await until('the write is applied', () => node.cluster.log.length === 1, 20_000);
    streams[0]?.cancelWithStatus(status.INTERNAL, 'the stream was reset');
    await assert.rejects(write, isCallError('unknown', 'unreachable'));
    assert.equal(node.cluster.log.length, 1);
  });

  const troubles = {
    'was removed': { isRemoved: true },
    'hears no leader': { leader: null },
    'is stuck': { isBehind: true },
  };
  for (const [trouble, facts] of Object.entries(troubles))
    it(`ends its watch at a member that ${trouble}`, async () => {
      client = clientOfFakes([node]);
      const reasons: string[] = [];
      const watching = client
        .watch({
          request: () => new Uint8Array(0),
          indexOf: indexOfEvent,
          from: 1,
          signal: stop.signal,
          onResume: (reason) => void reasons.push(reason),
        })
        .next();
      await until('the watch stands', () => node.watchers.size > 0, 20_000);
      const troubled = { ...node.status(), ...facts };
      let asked = 0;
      node.status = () => ((asked += 1), troubled);
      const hasLeft = (): boolean => reasons.some((reason) => reason.includes(trouble));
      await until('the client has decided', () => hasLeft() || asked > 8, 25_000);
      stop.abort();
      await watching;
      assert.ok(hasLeft(), reasons.join('; '));
    });

  it('passes on that the state was replaced, even by one from before the start of its watch', async () => {
    client = clientOfFakes([node]);
    const first = new KvClient(client).watch({ prefix: X, fromRevision: 10, signal: stop.signal }).next();
    await until('the watch stands', () => node.watchers.size > 0, 20_000);
    for (const emit of node.watchers) {
      emit(encodeKvEvent({ kind: 'lost', revision: 5 }));
      emit(encodeKvEvent({ kind: 'delete', key: X, revision: 10 }));
    }
    assert.deepEqual((await first).value, { kind: 'lost', revision: 5 });
  });
});
