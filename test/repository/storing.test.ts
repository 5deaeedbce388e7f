// What is checked before a backup is stored, and what doctor says about it, on a repository in memory.
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { checkStatus } from '../../src/engine/model/doctor-check.ts';
import { readCatalog } from '../../src/engine/workflows/repository/catalog.ts';
import { KnownPlace } from '../../src/engine/workflows/repository/known-place.ts';
import { PinnedStore } from '../../src/engine/workflows/repository/pinned-store.ts';
import { readProtection } from '../../src/engine/workflows/repository/protection/status.ts';
import { nameByTime, writeJson } from '../../src/engine/workflows/repository/record.ts';
import { saveOnce } from '../../src/engine/workflows/repository/save-once.ts';
import { saveToRepository } from '../../src/engine/workflows/repository/save.ts';
import { MemoryStore } from './model/memory-store.ts';
import { makeCluster } from './stand-in-cluster.ts';

const HOUR_MS = 3_600_000;

describe('storing backups', () => {
  let store: MemoryStore;
  let key: string;
  const open = (kind: MemoryStore['kind']) =>
    (store = Object.assign(new MemoryStore(kind), { location: `/${crypto.randomUUID()}` }));
  const save = async (recipients?: string[], kind = 'etcd', overrides: string[] = []) =>
    (await saveOnce(store, Object.assign(makeCluster('own'), { kind }), { recipients, overrides })).record;
  async function judge(name: string, maxAgeMs?: number): Promise<string> {
    const { checks } = await readProtection(store, await readCatalog(store), maxAgeMs);
    const check = checks.find((each) => each.name === name)!;
    return `${checkStatus(check)}: ${check.detail}`;
  }
  before(async () => (key = await identityToRecipient(await generateX25519Identity())));

  describe('in the clear', () => {
    beforeEach(() => open('bucket'));

    for (const product of ['etcd', 'consul', 'nomad', 'native'])
      it(`begins in a bucket only by choice: ${product}`, async () => {
        await assert.rejects(save(undefined, product), { rule: 'unencrypted-bucket' });
        await assert.rejects(save([''], product), /not a public key/);
        assert.equal(store.objects.size, 0);
        await save([], product);
        await save(undefined, product);
        assert.match(await judge('encryption'), /^unknown: the backups are not encrypted, as --no-encryption/);
      });

    it('needs no choice for Vault or in a directory, and doctor says so', async () => {
      await save(undefined, 'vault');
      assert.match(await judge('encryption'), /^unknown: the backups are not encrypted by this tool/);
      open('directory');
      assert.match(await judge('encryption'), /no backup is stored/);
      await save();
      assert.equal(await judge('encryption'), 'unknown: the backups are not encrypted');
    });

    it('goes on in a bucket that an earlier version has begun, with a warning until the last plain one is gone', async () => {
      await saveToRepository(store, { ...makeCluster('own'), kind: 'etcd' }, { recipients: undefined, overrides: [] });
      await save();
      assert.match(await judge('encryption'), /^warning: the backups are not encrypted/);
      const plain = [...store.objects.keys()];
      await save([key]);
      assert.match(await judge('encryption'), /^warning: .* 2 other snapshots are not encrypted/);
      await store.remove(plain);
      assert.equal(await judge('encryption'), 'good: the backups are encrypted with age');
    });

    for (const kind of ['bucket', 'directory'] as const)
      it(`never follows encrypted ones in a ${kind}`, async () => {
        open(kind);
        await save([key]);
        assert.deepEqual((await save()).recipients, [key]);
        await assert.rejects(save([]), { rule: 'repository-encrypted' });
        await store.remove([...store.objects.keys()].filter((name) => name.endsWith('.json')));
        await assert.rejects(save(), /no record names its keys/);
        store.objects.clear();
        await store.put('log/a/1.gz.age', []);
        await assert.rejects(save(undefined, 'etcd', ['repository-missing']), /no record names its keys/);
      });
  });

  describe('in a place that this machine knows', () => {
    const start = async (...overrides: string[]): Promise<PinnedStore> => {
      const pinned = new PinnedStore(store, await KnownPlace.of(`${store.location}/`, overrides));
      await pinned.check();
      return pinned;
    };
    beforeEach(() => open('directory'));

    it('is refused while that is empty, and goes on when the repository is back', async () => {
      await (await start()).put('snapshots/1.snap', []);
      const volume = new Map(store.objects);
      store.objects.clear();
      for (const begin of [start, save]) await assert.rejects(begin(), { rule: 'repository-missing' });
      assert.equal(store.objects.size, 0);
      for (const [name, content] of volume) store.objects.set(name, content);
      await start();
    });

    it('is refused in another repository, until that was accepted once', async () => {
      await (await start()).put('snapshots/1.snap', []);
      store.objects.clear();
      await new PinnedStore(store).put('snapshots/2.snap', []);
      await assert.rejects(start(), /another repository is there now/);
      await start('repository-missing');
      await start();
    });

    it('is refused after snapshot save alone too, and one override serves all later commands', async () => {
      await save();
      store.objects.clear();
      for (const begin of [start, save]) await assert.rejects(begin(), { rule: 'repository-missing' });
      await save(undefined, 'etcd', ['repository-missing']);
      await start();
      await save();
    });
  });

  describe('from a job', () => {
    for (const [title, agesH, status, maxAgeH] of [
      ['one snapshot of last night', [25], 'warning'],
      ['one that is older than 26 hours', [27], 'wrong'],
      ['an hourly job that has missed one run', [1.9, 2.9, 3.9], 'warning'],
      ['an hourly job that has missed two', [2.1, 3.1, 4.1], 'wrong'],
      ['a weekly job', [300, 468, 636], 'warning'],
      ['a weekly job that has stopped', [340, 508, 676], 'wrong'],
      ['a nightly job, and a snapshot by hand', [30, 30.1, 54, 78, 102], 'warning'],
      ['snapshots at no usual interval', [20, 20.1, 21, 300], 'warning'],
      ['a long pause that does not set the interval', [27, 2000], 'wrong'],
      ['a pause within the given limit', [60, 84, 108], 'warning', 72],
      ['a snapshot outside the given limit', [2], 'wrong', 1],
    ] as const)
      it(`is judged by its age: ${title}`, async () => {
        open('directory');
        for (const ageH of agesH) {
          const takenAt = new Date(Date.now() - ageH * HOUR_MS);
          const name = `snapshots/${nameByTime(takenAt.getTime())}`;
          const cluster = { product: 'etcd', clusterId: null, members: [], addresses: [], index: 5, term: 1 };
          const stored = { format: 2, object: `${name}.snap`, bytes: 0, sha256: '', recipients: [], timeline: 1 };
          await store.put(stored.object, []);
          await writeJson(store, `${name}.json`, { ...stored, ...cluster, takenAt, revision: 1, history: null });
        }
        assert.match(await judge('backup', maxAgeH && maxAgeH * HOUR_MS), new RegExp(`^${status}: a disaster now`));
      });
  });
});
