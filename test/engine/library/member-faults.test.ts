import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { initMember, startMember } from '../../../src/engine/library/member.ts';
import { LmdbKvStore } from '../../../src/engine/raft/adapters/lmdb-kv-store.ts';
import type { MayCall } from '../../../src/engine/raft/ports/caller.ts';
import { askGateway, CALL, EmbeddedMembers, LINEARIZABLE } from '../../helpers/embedded-members.ts';
import { until } from '../../helpers/until.ts';

const X = Buffer.from('{}');
const REFUSED = { outcome: 'failed', rule: 'not-authorized' };

describe('library: faults around a member', () => {
  let members: EmbeddedMembers;

  beforeEach(async () => void (members = await EmbeddedMembers.create()));
  afterEach(async () => {
    mock.restoreAll();
    await members.end();
  });

  it('refuses a call on which mayCall throws, and logs the error once', async () => {
    const config = await members.founder();
    const errors: unknown[] = [];
    await initMember({ config });
    const member = await startMember({
      config,
      mayCall: (_caller, _method, request) => (JSON.parse(Buffer.from(request).toString()) ? null : 'no'),
      log: (level, _message, fields) => void (level === 'error' && errors.push(fields)),
    });
    try {
      const [once, plain] = [
        await members.client('app', [config], { exactlyOnce: true }),
        await members.client('app', [config]),
      ];
      await assert.rejects(once.propose(X, CALL), { ...REFUSED, message: /empty command.*exactlyOnce/ });
      await Promise.all([assert.rejects(plain.propose(Buffer.from('{'), CALL), REFUSED), plain.propose(X, CALL)]);
      assert.equal(errors.length, 1);
      assert.match(JSON.stringify(errors), /SyntaxError/);
    } finally {
      await member.abandon();
    }
  });

  it('refuses over gRPC and HTTP whatever odd verdict mayCall gives', async () => {
    const listen = await members.address();
    const config = await members.founder({ machine: 'config', http: { listen } });
    let verdict = (): unknown => null;
    await members.start(config, { mayCall: (() => verdict()) as MayCall });
    const [client, tls] = [await members.client('app', [config]), await members.certificates.client('app')];
    const odd = [
      () => assert.fail('thrown'),
      () => Promise.reject(new Error('async')),
      () => true,
      () => '\ud800',
      () => 'ä'.repeat(5_000_000),
    ];
    for (verdict of odd) {
      await assert.rejects(client.propose(X, CALL), REFUSED);
      await assert.rejects(client.takeSnapshot(CALL), REFUSED);
      assert.equal((await askGateway(listen, tls, 'GET /v1/config/a')).status, 403);
    }
  });

  it('stops serving when a checkpoint fails, and reports that once', async () => {
    const config = await members.founder();
    const machine = { name: 'echo', apply: () => X, query: () => X, snapshot: () => X, restore: () => undefined };
    await members.start(config, { machine });
    const client = await members.client('app', [config]);
    // A commit that does not reach LMDB went to the write-ahead file, so a checkpoint is due.
    const transact = mock.method(LmdbKvStore.prototype, 'transact');
    do {
      transact.mock.resetCalls();
      await client.propose(X, CALL);
    } while (transact.mock.callCount() > 0);
    transact.mock.mockImplementation(() => Promise.reject(new Error('the disk is full')));
    await until('the checkpoint has failed', () => members.failures.length > 0, CALL.timeoutMs);
    const brief = { ...LINEARIZABLE, timeoutMs: 1000 };
    const calls = [client.query(X, brief), client.status(brief), client.propose(X, brief)];
    await Promise.all(calls.map((call) => assert.rejects(call, { outcome: 'failed', rule: 'stopping' })));
    assert.equal(members.failures.length, 1);
  });

  it('tells a client of an earlier generation to create a new RaftClient', async () => {
    const config = await members.founder();
    const first = await members.start(config);
    const client = await members.client('app', [config]);
    await client.status(CALL);
    await members.stop(first);
    await members.start(await members.config('n2', { listen: config.listen, generation: 2, join: true }));
    const advice = { rule: 'wrong-lineage', message: /new RaftClient/ };
    await assert.rejects(client.status(CALL), advice);
    await assert.rejects(client.propose(X, CALL), advice);
  });
});
