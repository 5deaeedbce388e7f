import assert from 'node:assert/strict';
import { KvClient } from '../../../src/engine/raft/client/kv-client.ts';
import { CALL, EmbeddedMembers, type MemberConfig } from '../../helpers/embedded-members.ts';
import { httpAt } from '../../helpers/plain-gateway.ts';

const KEY = Buffer.from('key');
const STALE = { ...CALL, level: { kind: 'stale' } } as const;

describe('a member that has received nothing from its cluster', () => {
  let members: EmbeddedMembers;
  beforeEach(async () => (members = await EmbeddedMembers.create()));
  afterEach(() => members.end());

  /** A client begins with a random member, so many of them are needed to meet the empty one. */
  async function newClients(configs: MemberConfig[]): Promise<KvClient[]> {
    const clients = [];
    for (let n = 0; n < 12; n++) clients.push(new KvClient(await members.client(`reader-${n}`, configs)));
    return clients;
  }

  for (const machine of ['kv', 'config'] as const)
    it(`leaves stale reads and watches to the others if it runs ${machine}`, async () => {
      const configs = [await members.founder(), await members.config('n2', { join: true, machine })];
      for (const config of configs) await members.start(config);
      await new KvClient(await members.client('writer', configs)).put(KEY, KEY, CALL);

      for (const kv of await newClients(configs)) assert.ok((await kv.get(KEY, STALE)).found);

      for (const kv of await newClients(configs)) {
        const reasons: string[] = [];
        const onResume = (reason: string) => void reasons.push(reason);
        const events = kv.watch({ prefix: KEY, fromRevision: 2, signal: AbortSignal.timeout(20_000), onResume });
        assert.equal((await events.next()).value?.kind, 'put');
        await events.return(undefined);
        for (const reason of reasons) assert.match(reason, /has no data yet/);
      }
    });

  it('does not answer over HTTP that a service has no instances', async () => {
    const first = { id: 'n1', address: await members.address() };
    const second = { id: 'n2', address: await members.address() };
    const initialMembers = [first, second];
    const http = { listen: await members.address(), insecureLoopback: true };
    const start = async ({ id, address: listen }: typeof first, more = {}) => {
      await members.start(await members.config(id, { listen, initialMembers, machine: 'registry', ...more }));
    };
    const ask = () => httpAt(http.listen)('GET health/service/web?stale');

    await start(first, { http });
    const { status, text } = await ask();
    assert.equal(status, 503);
    assert.match(text, /has no data yet/);

    await start(second);
    assert.deepEqual((await ask()).body, []);
  });
});
