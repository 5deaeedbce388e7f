import assert from 'node:assert/strict';
import type { LiveCluster } from '../../../../../src/engine/live/cluster.ts';
import { UnreachableError } from '../../../../../src/engine/errors.ts';
import { chooseRevision } from '../../../../../src/engine/model/revision.ts';
import { probePort, removeKeys, StagingKeys } from '../../../../../src/engine/workflows/drill/staging/staging-keys.ts';
import { FakeCluster, listOf, member } from '../../../../helpers/fake-live-cluster.ts';

/** Keys in memory; `isDown` refuses everything. */
class Keys extends FakeCluster {
  isDown = false;
  constructor(
    readonly held: Map<string, { value: Uint8Array; revision: number }>,
    private revision = 0,
  ) {
    super(listOf([member('n1')]));
  }

  override kv(): ReturnType<LiveCluster['kv']> {
    const check = (): void => {
      if (this.isDown) throw new UnreachableError('down', '');
    };
    return {
      put: async (key: Uint8Array, value: Uint8Array) => {
        check();
        this.held.set(String(key), { value, revision: (this.revision += 1) });
        return { revision: this.revision, existed: false };
      },
      get: async (key: Uint8Array) => {
        check();
        return { found: this.held.get(String(key)) ?? null, index: this.revision, leaderContactMs: null };
      },
      delete: async (key: Uint8Array) => {
        check();
        return { revision: this.revision, existed: this.held.delete(String(key)) };
      },
    } as unknown as ReturnType<LiveCluster['kv']>;
  }
}

describe('drill: keys in a running cluster', () => {
  const of = { kind: 'native', clusterId: 'c1', runId: 'drill-1', prefix: 'mine/' } as const;
  const write = (port: ReturnType<StagingKeys['port']>, mark: number): Promise<number> =>
    port.append(`drill/0/${mark}`, String(mark), Buffer.from(`${mark}...;`), 1000);

  it('are noted before they are written, lie below the prefix, and are all removed', async () => {
    const cluster = new Keys(new Map([['yours', { value: Buffer.from('x'), revision: 1 }]]));
    const noted: number[] = [];
    const keys = new StagingKeys([cluster], { noteKeys: ({ upTo }) => noted.push(upTo) }, of);
    const port = keys.port();
    for (const mark of [1, 2, 3]) await write(port, mark);
    assert.deepEqual([noted, [...cluster.held.keys()]], [[1000], ['yours', 'mine/1', 'mine/2', 'mine/3']]);
    assert.deepEqual((await port.read('drill/0/2', 1000)).marks, ['2']);
    assert.deepEqual(
      [...(await port.readAll(1000))].sort(),
      [1, 2, 3].map((mark) => [`drill/0/${mark}`, [`${mark}`]]),
    );
    await removeKeys(cluster, { prefix: of.prefix, upTo: keys.count });
    assert.deepEqual([...cluster.held.keys()], ['yours']);
  });

  it('one that took effect again after it was acknowledged counts twice, and one that is gone is missing', async () => {
    const cluster = new Keys(new Map());
    const port = new StagingKeys([cluster], { noteKeys: () => undefined }, of).port();
    for (const mark of [1, 2]) await write(port, mark);
    await cluster.kv().put(Buffer.from('mine/1'), Buffer.from('1...;'), { timeoutMs: 1 });
    cluster.held.delete('mine/2');
    assert.deepEqual([...(await port.readAll(1000))], [['drill/0/1', ['1', '1']]]);
  });

  it('one whose revision a recovery has raised counts once', async () => {
    const cluster = new Keys(new Map());
    const port = new StagingKeys([cluster], { noteKeys: () => undefined }, of).port();
    await write(port, 1);
    cluster.held.get('mine/1')!.revision = chooseRevision({ own: 0, known: [], nowMs: Date.now(), by: null }) + 1;
    assert.deepEqual([...(await port.readAll(1000))], [['drill/0/1', ['1']]]);
  });

  it('a client goes on at another member when its own is gone', async () => {
    const held = new Map<string, { value: Uint8Array; revision: number }>();
    const [first, second] = [new Keys(held), new Keys(held)];
    const port = new StagingKeys([first, second], { noteKeys: () => undefined }, of).port();
    await write(port, 1);
    first.isDown = true;
    await assert.rejects(write(port, 2), /down/);
    await write(port, 3);
    assert.deepEqual([...held.keys()], ['mine/1', 'mine/3']);
  });

  it('without keys clients only ask, and go on at another member as well', async () => {
    const [first, second] = [new FakeCluster(listOf([member('n1')])), new FakeCluster(listOf([member('n1')]))];
    const asked: string[] = [];
    first.onProbe = () => Promise.reject(new UnreachableError('down', ''));
    second.onProbe = async () => void asked.push('second');
    const port = probePort([first, second]);
    await assert.rejects(port.probe(1000), /down/);
    await port.probe(1000);
    assert.deepEqual(asked, ['second']);
  });
});
