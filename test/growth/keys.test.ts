import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { PartialError, RefusedError, UnreachableError } from '../../src/engine/errors.ts';
import { RecordTable } from '../../src/engine/operations/snapshot/record-table.ts';
import { ValueStore } from '../../src/engine/sites/paths/value-store.ts';
import { findCandidates, findDeletedEarlier } from '../../src/engine/workflows/keys/candidates.ts';
import { HistoryReader } from '../../src/engine/workflows/keys/history.ts';
import { PutBackJournal } from '../../src/engine/workflows/keys/journal.ts';
import { markGone, planPutBack, putBack } from '../../src/engine/workflows/keys/put-back.ts';
import { SortedKeys } from '../../src/engine/workflows/keys/sorted-keys.ts';
import { undoPutBack } from '../../src/engine/workflows/keys/undo.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { ALL, deleteFolder, KeyWorld, makeRandomSources } from './key-worlds.ts';

/** A stand-in for a cluster that counts its calls. live/data/many-keys has the real ones. */
function makeCluster() {
  const keys = new Map<string, { value: Uint8Array; revision: number }>();
  const calls = { get: 0, getMany: 0, changeIf: 0, mostBytes: 0 };
  const read = (key: Buffer) => ({ found: keys.get(key.toString()) ?? null });
  const kv = {
    get: async (key: Buffer) => (calls.get++, read(key)),
    async getMany(some: Buffer[]) {
      calls.getMany++;
      const held = some.map(read);
      const bytes = held.reduce((sum, { found }) => sum + (found?.value.length ?? 0), 0);
      calls.mostBytes = Math.max(calls.mostBytes, bytes);
      return held;
    },
    async changeIf(changes: any[]) {
      const revision = ++calls.changeIf;
      return changes.map(({ key, revision: expected, value }) => {
        if ((read(key).found?.revision ?? 0) !== expected) return null;
        if (value === null) keys.delete(key.toString());
        else keys.set(key.toString(), { value, revision });
        return revision;
      });
    },
  };
  return { keys, calls, kv, target: { kv, objects: null, product: 'etcd', clusterId: 'c1', memberIds: [] } as any };
}

describe('growth with the number of keys', () => {
  let root: string;
  before(() => (root = temporaryDirectory('raft-inspector-growth-')));
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  async function prepare(count: number, value = 'value', cluster = makeCluster()) {
    const world = new KeyWorld();
    for (let n = 0; n < count; n++) world.put(`/app/${n}`, value);
    world.snapshot();
    const sources = world.sources(count + 1);
    const { candidates } = await findCandidates(sources, ALL, {});
    const choices = { overwrite: false, include: [], overrides: [], hasRecipient: false };
    const plan = await planPutBack({ rules: sources.rules, candidates, places: [] }, cluster.target, choices);
    const file = path.join(root, crypto.randomUUID());
    async function write(): Promise<void> {
      await putBack(plan.keys, cluster.target, new PutBackJournal(file, cluster.target, null));
      await markGone(plan.keys, cluster.target, sources.rules);
    }
    const undo = () => undoPutBack(new PutBackJournal(file, cluster.target, null), cluster.target, true, null as any);
    return { ...cluster, write, undo };
  }

  async function restore(count: number, value?: string, cluster = makeCluster()) {
    const prepared = await prepare(count, value, cluster);
    await prepared.write();
    assert.equal(cluster.keys.size, count);
    return prepared;
  }

  for (const count of [100, 1000])
    it(`restores ${count} keys and undoes that with a few calls for each hundred`, async () => {
      const { keys, calls, undo } = await restore(count);
      await undo();
      assert.deepEqual([keys.size, calls.get, calls.changeIf], [0, 0, (2 * count) / 100]);
      assert.ok(calls.getMany <= 3 * (count / 100 + 4), String(calls.getMany));
    });

  it('reads fewer keys in a call if their values are large', async () => {
    const { calls, undo } = await restore(200, 'v'.repeat(20_000));
    await undo();
    assert.ok(calls.mostBytes <= 16 * 20_000, String(calls.mostBytes));
  });

  it('reads key by key if the cluster rejects the read of several', async () => {
    const cluster = makeCluster();
    cluster.kv.getMany = () => Promise.reject(new UnreachableError('the answer is too large', ''));
    assert.equal((await restore(30, 'value', cluster)).calls.get, 60);
  });

  it('calls an undo partial only if its failed batch has changed a key', async () => {
    const { keys, kv, undo } = await restore(5);
    const denied = new RefusedError('not-authorized', 'denied', '');
    kv.changeIf = () => Promise.reject(denied);
    await assert.rejects(undo(), denied);
    kv.changeIf = () => (keys.delete('/app/2'), Promise.reject(denied));
    await assert.rejects(undo(), PartialError);
  });

  it('undoes only what a rejected batch has written, and leaves the keys that a colleague has restored since', async () => {
    const cluster = makeCluster();
    const { keys, kv, write, undo } = await prepare(4, 'value', cluster);
    const { changeIf } = kv;
    const denied = new RefusedError('not-authorized', 'denied', '');
    kv.changeIf = (changes) => changeIf(changes.slice(0, 1)).then(() => Promise.reject(denied));
    await assert.rejects(write(), denied);
    kv.changeIf = changeIf;
    await restore(4, 'value', cluster);
    await undo();
    assert.deepEqual([...keys.keys()], ['/app/1', '/app/2', '/app/3']);
  });

  it('lists a write of a rejected batch that the cluster has stored in other words', async () => {
    const { keys, kv, write, undo } = await prepare(2);
    const denied = new RefusedError('not-authorized', 'denied', '');
    kv.changeIf = () => (keys.set('/app/0', { value: Buffer.from('VALUE'), revision: 1 }), Promise.reject(denied));
    await assert.rejects(write(), denied);
    assert.deepEqual((await undo()).keys, [{ key: '/app/0', action: 'changed' }]);
  });

  it('undoes a batch that has taken effect only after its call has failed', async () => {
    const { keys, kv, write, undo } = await prepare(4);
    const { changeIf } = kv;
    let delayed: any[] = [];
    kv.changeIf = (changes) => ((delayed = changes), Promise.reject(new UnreachableError('no answer', '')));
    await assert.rejects(write(), UnreachableError);
    await (kv.changeIf = changeIf)(delayed);
    assert.equal(keys.size, 4);
    await undo();
    assert.equal(keys.size, 0);
  });

  it('does not take the batches of an undo for the deletion of a folder', async () => {
    async function listEarlier(isUndo: boolean): Promise<string[]> {
      const world = new KeyWorld();
      for (const key of 'abcd') world.put(`/app/${key}`, key);
      const remove = (...keys: string[]) => keys.map((key) => ({ kind: 'delete', key: `/app/${key}` }) as const);
      world.apply(remove('d', 'c'), isUndo);
      world.apply(isUndo ? remove('b', 'a') : [deleteFolder('/app/')], isUndo);
      world.snapshot();
      const { candidates } = await findCandidates(world.sources(), ALL, {});
      return Array.from(findDeletedEarlier(candidates, new Set(candidates), { objects: null }), (c) => c.change.key);
    }
    assert.deepEqual([await listEarlier(false), await listEarlier(true)], [['/app/c', '/app/d'], []]);
  });

  it('shows the same last changes and the same count if it leaves out older rows', async () => {
    let omitted = 0;
    for (let seed = 1; seed <= Number(process.env['RAFT_INSPECTOR_TAIL_SEEDS'] ?? 100); seed++) {
      const tail = 1 + (seed % 9);
      const [whole, short] = await Promise.all(
        [{}, { tail, uncounted: 3 }].map(async (options) => {
          const history = (await HistoryReader.open(makeRandomSources(seed), ALL, options)).combine();
          omitted += history.omitted;
          const last = history.changes.slice(-tail).map((each) => ({ ...each, content: each.content?.value?.digest }));
          return { count: history.changes.length + history.omitted, last };
        }),
      );
      assert.deepEqual(short, whole, `seed ${seed}`);
    }
    assert.ok(omitted > 500, String(omitted));
  });

  it('holds no more changes for --tail if there are ten times the keys', async () => {
    for (const count of [100, 1000]) {
      const world = new KeyWorld();
      for (let n = 0; n < count; n++) world.put(`/app/${n}`, 'value');
      world.snapshot();
      world.apply([{ kind: 'delete', key: '/app/7' }]);
      const history = (await HistoryReader.open(world.sources(count + 1), ALL, { tail: 5, uncounted: 10 })).combine();
      assert.deepEqual([history.changes.length, history.omitted], [7, count - 6]);
    }
  });

  it('refuses too many changes without keeping them', async () => {
    let kept = 0;
    const row = { key: 'k', revision: 2, bytes: 1, isLive: false, content: () => (kept++, null) };
    const sources: any = new KeyWorld().sources();
    sources.states[0].read = (_: string, visit: (row: object) => void) => {
      for (let n = 0; n <= 1_000_000; n++) visit(row);
    };
    await assert.rejects(HistoryReader.open(sources, ALL, { uncounted: 10 }), /more than 1000000 changes/);
    assert.equal(kept, 10);
  });

  it('takes ranges out of a sorted set of several blocks', () => {
    const names = Array.from({ length: 2000 }, (_, n) => String((n * 7919) % 2000));
    const keys = new SortedKeys();
    for (const name of [...names, ...names]) keys.add(name);
    const middle = names.filter((name) => name >= '105' && name < '7').sort();
    assert.deepEqual([keys.take('5', '3'), keys.take('105', '7'), keys.take('2', '3')], [[], middle, []]);
    assert.equal(keys.take('', '\u0100').length, 2000 - middle.length);
  });

  it('reads values back from memory and from its file', () => {
    const store = new ValueStore();
    store.keep(Buffer.alloc(33 << 20));
    const values = [0, 1, 17, 100_001, 33, 300_000, 5, 200_000, 7].map((bytes) => crypto.randomBytes(bytes));
    const kept = values.map((value) => store.keep(value));
    assert.ok(kept.every((each, at) => each.read().equals(values[at]!)));
  });

  it('compares more records than one page of the table holds', () => {
    const table = new RecordTable();
    const [older, newer, value] = [table.sinkFor('older'), table.sinkFor('newer'), Buffer.from('v')];
    for (const sink of [older, newer]) for (let n = 0; n < 17_000; n++) sink.put('key', `/a/longer/key/${n}`, value);
    newer.delete('key', '/a/longer/key/3');
    newer.put('key', '/a/longer/key/16999', Buffer.from('w'));
    newer.put('other', '/a/longer/key/5\0é', value);
    newer.delete('key', 'never there');
    const found: string[] = [];
    let same = 0;
    table.compare((type, change, readKey) =>
      change === 'same' ? same++ : found.push(`${change} ${type} ${readKey()}`),
    );
    assert.deepEqual(
      [same, found],
      [16_998, ['removed key /a/longer/key/3', 'changed key /a/longer/key/16999', 'added other /a/longer/key/5\0é']],
    );
  });
});
