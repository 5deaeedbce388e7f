import assert from 'node:assert/strict';
import { changeIf } from '../../../../src/engine/products/embedded/live/key-changes.ts';

/** A stand-in for the engine with the keys a, b and c. Another client may write to one just before its delete. */
function makeStore(overtaken?: string) {
  const keys = new Map(['a', 'b', 'c'].map((key, at) => [key, { value: 'ours', revision: at + 1 }]));
  const events: { kind: string; key: Buffer; value?: Buffer; revision: number }[] = [];
  const calls = { watch: 0 };
  const record = (kind: string, key: Buffer, value?: Buffer): number =>
    3 + events.push({ kind, key, value, revision: 4 + events.length });
  const kv: any = {
    get: async (key: Buffer) => ({ found: keys.get(String(key)) ?? null, index: 3 + events.length }),
    async delete(key: Buffer) {
      if (String(key) === overtaken) record('put', key, Buffer.from('theirs'));
      return { existed: keys.delete(String(key)), revision: record('delete', key) };
    },
    cas: async (key: Buffer, _: unknown, value: Buffer) => keys.set(String(key), { value: String(value), revision: 0 }),
    async *watch({ prefix, fromRevision }: any) {
      calls.watch++;
      yield* events.filter(({ key, revision }) => revision >= fromRevision && key.equals(prefix));
    },
  };
  const deletes = Array.from(keys, ([key, { revision }]) => ({ key: Buffer.from(key), revision, value: null }));
  return { keys, calls, deleteAll: () => changeIf(kv, deletes, { timeoutMs: 1000 }) };
}

describe('several deletes of the embedded engine', () => {
  it('need no watch if nothing but they has entered the log', async () => {
    const { keys, calls, deleteAll } = makeStore();
    assert.deepEqual([await deleteAll(), keys.size, calls.watch], [[4, 5, 6], 0, 0]);
  });

  it('put back a value that was written between the check and the delete', async () => {
    const { keys, deleteAll } = makeStore('b');
    assert.deepEqual(await deleteAll(), [4, null, 7]);
    assert.deepEqual([[...keys.keys()], keys.get('b')?.value], [['b'], 'theirs']);
  });
});
