import assert from 'node:assert/strict';
import { KvClient } from '../../../src/engine/raft/client/kv-client.ts';
import { CALL, EmbeddedMembers, type MemberConfig } from '../../helpers/embedded-members.ts';
import { httpAt } from '../../helpers/plain-gateway.ts';
import { until } from '../../helpers/lab.ts';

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
        // On a busy machine, a client also moves on from a member that is slow to answer.
        for (const reason of reasons) assert.match(reason, /n2 has not caught up|no answer in time/);
      }
    });

  async function twoFounders(machine: 'kv' | 'registry'): Promise<[MemberConfig, MemberConfig]> {
    const first = { id: 'n1', address: await members.address() };
    const second = { id: 'n2', address: await members.address() };
    const configure = ({ id, address: listen }: typeof first) =>
      members.config(id, { listen, initialMembers: [first, second], machine });
    return [await configure(first), await configure(second)];
  }

  it('does not answer over HTTP that a service has no instances', async () => {
    const [first, second] = await twoFounders('registry');
    const http = { listen: await members.address(), insecureLoopback: true };
    const ask = () => httpAt(http.listen)('GET health/service/web?stale');

    await members.start({ ...first, http });
    const { status, text } = await ask();
    assert.equal(status, 503);
    assert.match(text, /n1 has no data yet/);

    assert.equal((await httpAt(http.listen)('GET health/service/web?stale&index=1&wait=1ms')).status, 503);

    await members.start(second);
    await until('an answer', async () => (await ask()).status === 200);
  });

  it('takes a watch before the first election, so that the first write is not missed', async () => {
    const [first, second] = await twoFounders('kv');
    await members.start(first);
    const kv = new KvClient(await members.client('watcher', [first]));
    const reasons: string[] = [];
    const onResume = (reason: string) => void reasons.push(reason);
    const events = kv.watch({ prefix: KEY, fromRevision: null, signal: AbortSignal.timeout(30_000), onResume });
    const next = events.next();
    await until('the watch to look for a leader', () => reasons.some((reason) => /hears no leader/.test(reason)));

    await members.start(second);
    await kv.put(KEY, KEY, CALL);
    assert.equal((await next).value?.kind, 'put');
    await events.return(undefined);
  });
});
