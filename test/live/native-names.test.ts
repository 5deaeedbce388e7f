import assert from 'node:assert/strict';
import path from 'node:path';
import type { PickData } from '../corpus/pick-truth.ts';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { BIN, ensureBuilt, type Envelope, type Ran, runJson } from '../helpers/cli.ts';
import { NativeTrio } from '../helpers/native-trio.ts';
import { until } from '../helpers/until.ts';

describe('live: members of the embedded engine whose configurations differ', function () {
  this.timeout(120_000);
  let trio: NativeTrio;

  before(ensureBuilt);
  afterEach(() => trio?.end());

  it('in names: they are one cluster, and may be the source of a recovery', async () => {
    trio = await NativeTrio.start(BIN, {
      asSeen: (members, by) => members.map((member) => ({ ...member, name: `${member.id} as ${by} has it` })),
    });
    for (let at = 0; at < 5; at += 1) assert.equal(runJson(['kv', 'put', `k${at}`, 'x', ...trio.words]).code, 0);
    await Promise.all(trio.names.map((id) => trio.server(id)?.kill()));
    const data = trio.names.map((id) => `${id}=${path.join(trio.root, `${id}.data`)}`);
    const whole = runJson<PickData>(['recover', 'pick', ...data]).envelope;
    assert.deepEqual([whole.error, whole.data.loss.verdict], [undefined, 'none'], JSON.stringify(whole.findings));
    const files = data.map((place, at) => {
      const file = path.join(trio.root, `${at}.json`);
      assert.equal(runJson(['recover', 'collect', place, '-o', file]).code, 0);
      return file;
    });
    const rules = runJson(['inspect', 'member', ...files]).envelope.findings.map(({ rule }) => rule);
    assert.ok(!rules.includes('cluster-conflict'), rules.join());
    const two = runJson<PickData>(['recover', 'pick', ...data.slice(0, 2)]).envelope;
    assert.deepEqual([two.data.loss.verdict, two.data.loss.proof], ['none', 'proven'], JSON.stringify(two.findings));
  });

  it('in members: they are two clusters of one name, and never meet', async () => {
    trio = await NativeTrio.start(BIN, { asSeen: (members, by) => (by === 'n1' ? members.slice(0, 1) : members) });
    const [first, second] = trio.endpoints;
    const tls = trio.words.slice(2);
    const ask = <T>(...words: string[]): Ran & { envelope: Envelope<T> } => runJson<T>([...words, ...tls]);
    const only = (endpoint = ''): string[] => ['--endpoint', endpoint];
    assert.equal(ask('kv', 'put', 'ghost', 'x', ...only(first)).code, 0);
    const healthy = (): string[] =>
      ask<MemberList>('member', 'list', ...only(second)).envelope.data.members.flatMap((member) =>
        member.healthy ? [member.id] : [],
      );
    await until('n2 and n3 to be a cluster without n1', () => healthy().join() === 'n2,n3', 30_000);
    const refusal = /set up with other initialMembers/;
    await until('a refusal in the log', () => refusal.test(trio.server('n2')?.outputTail() ?? ''));
    await trio.restart('n1', BIN);
    const both = ask('member', 'list', '--endpoint', `${first},${second}`);
    assert.equal(both.code, 4);
    assert.match(both.stderr, /of another cluster.* named shop too/);
    assert.equal(ask<{ value: unknown }>('kv', 'get', 'ghost', ...only(second)).envelope.data.value, null);
  });
});
