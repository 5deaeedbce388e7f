import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { METHODS } from '../../../src/engine/raft/adapters/grpc/client-methods.ts';
import { contextOf } from '../../../src/engine/raft/adapters/grpc/credentials.ts';
import { KvClient } from '../../../src/engine/raft/client/kv-client.ts';
import { Link } from '../../../src/engine/raft/client/link.ts';
import { realTiming } from '../../../src/engine/raft/client/retry.ts';
import type { Machine } from '../../../src/engine/raft/machines/memory/machine.ts';
import { encodeKvCommand } from '../../../src/engine/raft/native/kv-messages.ts';
import { openEnvironment } from '../../../src/engine/raft/node/environment.ts';
import { initialise } from '../../../src/engine/raft/storage/bootstrap.ts';
import { addLearner, CALL, EmbeddedMembers, LINEARIZABLE, type MemberConfig } from '../../helpers/embedded-members.ts';
import { ISSUER, tokenIssuer } from '../../helpers/token-issuer.ts';
import { until } from '../../helpers/until.ts';

const EXPIRED = { outcome: 'failed', rule: 'session-expired' };
const append = encodeKvCommand({ op: 'append', key: Buffer.from('a'), value: Buffer.from('x') });

/** Answers each command with the number of commands so far. */
function counter(): Machine {
  let count = 0;
  const state = (): Uint8Array => Buffer.from(String(count));
  const restore = (snapshot: Uint8Array): void => void (count = Number(Buffer.from(snapshot).toString()));
  return { name: 'counter', apply: () => (count++, state()), query: state, snapshot: state, restore };
}

describe('library: a session belongs to the caller that opened it', () => {
  let members: EmbeddedMembers;
  beforeEach(async () => (members = await EmbeddedMembers.create()));
  afterEach(() => members.end());

  /** Names a session as a client in another language can, with a new certificate for `name`. */
  async function callIn(
    { listen }: MemberConfig,
    name: string,
    [index, sequence]: readonly [number, number],
    { way = 'stream', token }: { way?: 'stream' | 'single'; token?: string } = {},
  ) {
    const material = await members.certificates.client(name);
    const link = new Link(listen, {
      security: { kind: 'mtls', material },
      context: contextOf(material),
      pace: realTiming,
      name,
      token: () => token,
      lineage: () => ({ clusterId: 'shop', generation: 1, founders: '' }),
      clusterId: () => 'shop',
    });
    const session = { generation: 1, index, sequence, lowestOpen: 1 };
    const done =
      way === 'stream'
        ? link.propose(append, CALL.timeoutMs, session)
        : link.unary(METHODS.propose, (header) => ({ header, command: append, session }), CALL.timeoutMs, 'possible');
    return await done.finally(() => link.close());
  }

  for (const [name, create] of [
    ['a built-in machine', () => undefined],
    ["a service's machine", counter],
  ] as const)
    it(`with ${name}, also after a restart from a snapshot and on a member that joined`, async () => {
      const config = await members.founder({ limits: { compactionMargin: 0 } });
      const member = await members.start(config, { machine: create() });
      const alice = await members.client('alice', [config], { exactlyOnce: true });
      const first = await alice.propose(append, CALL);
      const session = first.index - 1;
      const assertOwned = async (): Promise<void> => {
        await alice.query(new Uint8Array(0), LINEARIZABLE);
        for (const way of ['stream', 'single'] as const) {
          for (const sequence of [1, 2])
            await assert.rejects(callIn(config, 'guest', [session, sequence], { way }), EXPIRED);
          assert.deepEqual([...(await callIn(config, 'alice', [session, 1], { way })).result], [...first.result]);
        }
      };
      await assertOwned();
      await alice.takeSnapshot(CALL);
      await assertOwned();
      await alice.takeSnapshot(CALL);
      assert.ok((await alice.compact(CALL)).firstIndex > first.index);
      await members.stop(member);
      fs.rmSync(path.join(config.dataDir, 'state', 'data.mdb'));
      const restarted = await members.start(config, { machine: create() });
      await assertOwned();

      const other = await members.config('n2', { join: true });
      const learner = await members.start(other, { machine: create() });
      await addLearner(alice, other);
      const before = restarted.status().lastEntry.index;
      const second = await alice.propose(append, CALL);
      assert.equal(second.index, before + 1, 'her next number was not used up');
      await until('the learner has caught up', () => learner.status().appliedIndex >= second.index, 30_000);
      assert.equal(learner.status().stateHash, restarted.status().stateHash);
      // A follower answers a repeated call from its own table.
      assert.equal((await callIn(other, 'alice', [session, 2])).index, second.index);
      await assert.rejects(callIn(other, 'guest', [session, 2]), { outcome: 'failed', rule: 'not-leader' });
    });

  it('tells apart token subjects that share a certificate', async () => {
    const { keySet, sign } = await tokenIssuer();
    fs.writeFileSync(members.path('keys.json'), keySet);
    const config = await members.founder({ auth: { keys: members.path('keys.json'), issuer: ISSUER } });
    await members.start(config);
    const client = await members.client('proxy', [config], { exactlyOnce: true, token: await sign('write') });
    const { index } = await client.propose(append, CALL);
    const other = await sign('write', { sub: 'shipping' });
    await assert.rejects(callIn(config, 'proxy', [index - 1, 1], { token: other }), EXPIRED);
    assert.equal((await callIn(config, 'proxy', [index - 1, 1], { token: await sign('write') })).index, index);
  });

  it("does not read a service's commands as those of the built-in machine whose name it has", async () => {
    const { keySet, sign } = await tokenIssuer();
    fs.writeFileSync(members.path('keys.json'), keySet);
    const config = await members.founder({ auth: { keys: members.path('keys.json'), issuer: ISSUER } });
    await members.start(config, { machine: { ...counter(), name: 'kv' } });
    const propose = async (role: string) =>
      (await members.client('proxy', [config], { token: await sign(role) })).propose(append, CALL);
    await propose('write');
    await assert.rejects(propose('write:a'), { outcome: 'failed', rule: 'not-authorized' });
  });

  it('ends the sessions without an owner when the feature level is raised, and their clients go on', async () => {
    const config = await members.founder();
    const store = await openEnvironment(path.join(config.dataDir, 'raft'));
    const identity = { clusterId: 'shop', generation: 1, memberId: 'n1', name: 'n1', machine: 'kv' };
    const voter = { id: 'n1', name: 'n1', address: config.listen, role: 'voter' } as const;
    await initialise(store, identity, { members: [voter], tombstones: [], changes: [], featureLevel: 4 });
    await store.close();
    await members.start(config);
    const alice = await members.client('alice', [config], { exactlyOnce: true });
    const { index } = await alice.propose(append, CALL);
    // Members of the previous version could not apply an entry that names an owner.
    assert.equal((await callIn(config, 'guest', [index - 1, 1])).index, index);

    await alice.changeMembership(
      { kind: 'raise-features', level: 5 },
      { ...CALL, changeId: 'up', expectedIndex: null },
    );
    await assert.rejects(callIn(config, 'guest', [index - 1, 1]), EXPIRED);
    await alice.propose(append, CALL);
    const { found } = await new KvClient(alice).get(Buffer.from('a'), LINEARIZABLE);
    assert.equal(Buffer.from(found?.value ?? []).toString(), 'xx');
  });
});
