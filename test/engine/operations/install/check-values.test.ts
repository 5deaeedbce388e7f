import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { checkValues, type Pace, shareOfSecond } from '../../../../src/engine/operations/install/check-values.ts';
import { etcdReader } from '../../../../src/engine/products/etcd/disk/reader.ts';
import { productNamed } from '../../../../src/engine/products/index.ts';
import { listData } from '../../../../src/engine/sites/data/listing.ts';
import { PartialCopy } from '../../../../src/engine/sites/data/partial-copy.ts';
import { unpackMember } from '../../../helpers/corpus.ts';
import { layLoggedMember, type MadePut, noisePut, overwriteIn } from '../../../helpers/etcd-logged-member.ts';
import { dataOn, metered } from '../../../helpers/host-data.ts';
import { localHost } from '../../../helpers/local-host.ts';
import { copyWithoutReserve, SMALL_LIMITS } from '../../../helpers/partial-copy.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../../helpers/linux-only.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';
import { layVaultDisk, sealedValue } from '../../../helpers/vault-disks.ts';

const fill = (prefix: string, count: number, bytes = 3000): MadePut[] =>
  Array.from({ length: count }, (_, at) => noisePut(`${prefix}/${at}`, bytes));
const put = (key: string, text: string, more: Partial<MadePut> = {}): MadePut => ({
  key,
  value: Buffer.from(text),
  ...more,
});

describe('the comparison of stored values with the log, over a link', function () {
  onlyOnLinux(HOST_SCRIPTS);
  this.timeout(60_000);
  let root = '';
  beforeEach(() => void (root = temporaryDirectory('raft-inspector-values-')));
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  async function check(product: string, dataDir: string, pace?: Pace) {
    const link = metered(localHost('db-1'));
    const place = fs.mkdtempSync(path.join(root, 'copy-'));
    const first = new PartialCopy(path.join(place, 'first'), SMALL_LIMITS);
    await first.update(await listData(dataOn(dataDir, { host: link.host })));
    const copy = await first.fork(path.join(place, 'second'));
    const found = await checkValues(copy, productNamed(product).recovery.valueCheck!, pace);
    return { ...found, fetched: link.take().fetched };
  }

  function damagedEtcd(older: MadePut[], logged: MadePut[], right: string, wrong: string): string {
    const dataDir = layLoggedMember(path.join(root, 'data'), older, logged);
    overwriteIn(path.join(dataDir, 'member/snap/db'), right, wrong);
    return dataDir;
  }

  async function repairsOf(dataDir: string) {
    const repairs = await (await check('etcd', dataDir)).findRepairs?.();
    return repairs?.map(({ key, revision, value }) => [key, revision, value && Buffer.from(value).toString()]);
  }

  it('fetches the same amount from a database of etcd that is ten times as large', async () => {
    const measure = (older: number) =>
      check('etcd', layLoggedMember(path.join(root, `data-${older}`), fill('old', older), fill('new', 100)));
    const [small, large] = [await measure(400), await measure(4900)];
    assert.deepEqual([small.damage, small.entries], [null, { from: 401, to: 500 }]);
    assert.deepEqual([large.damage, large.entries], [null, { from: 4901, to: 5000 }]);
    assert.ok(
      large.fetched < 1.1 * small.fetched && large.fetched < 1e6,
      `${small.fetched} and ${large.fetched} bytes`,
    );
  });

  it('fetches the same amount from a vault.db that is ten times as large', async () => {
    const measure = (older: number) => {
      const edit = (pairs: Map<string, Buffer>): void => {
        for (let at = 0; at < older; at++) pairs.set(`old/${at}`, sealedValue(String(at), 3000));
      };
      return check('vault', layVaultDisk(path.join(root, `data-${older}`), { last: 100, valueBytes: 3000, edit }));
    };
    const [small, large] = [await measure(400), await measure(4900)];
    assert.deepEqual([small.damage, large.damage, large.entries], [null, null, { from: 3, to: 100 }]);
    assert.ok(
      large.fetched < 1.2 * small.fetched && large.fetched < 1.5e6,
      `${small.fetched} and ${large.fetched} bytes`,
    );
  });

  it('compares the newest values within an allowance, and all of them without one', async () => {
    const logged = [put('early', 'LIMIT=1000'), ...fill('new', 2000), put('late', 'PRICE=1000'), ...fill('last', 5)];
    const dataDir = damagedEtcd(fill('old', 10), logged, 'LIMIT=1', 'LIMIT=9');
    overwriteIn(path.join(dataDir, 'member/snap/db'), 'PRICE=1', 'PRICE=9');
    const limited = await check('etcd', dataDir, { spend: ({ linkBytes }) => linkBytes / 1e6 });
    assert.deepEqual(limited.keys, ['late']);
    assert.ok(limited.fetched < 4e6, `${limited.fetched} bytes`);
    assert.deepEqual((await check('etcd', dataDir)).keys, ['early', 'late']);
  });

  it('finds the same damage as a reader of a full copy, more than 10,000 entries back', async () => {
    const dataDir = damagedEtcd(
      fill('old', 10),
      [put('a', 'LIMIT=1000'), ...fill('new', 10_100, 8)],
      'LIMIT=1',
      'LIMIT=9',
    );
    assert.deepEqual(await repairsOf(dataDir), [['a', 12, 'LIMIT=1000']]);
    assert.ok(etcdReader.read(dataDir, {}).findings.some(({ rule }) => rule === 'db-differs-from-log'));
  });

  it('takes the true value from the transaction that wrote the row, among older and failed ones', async () => {
    const logged = [
      ...fill('new', 3),
      put('k', 'LIMIT=3000', { expected: 0, fate: 'compacted' }),
      put('k', 'LIMIT=1000', { expected: 15 }),
      put('k', 'LIMIT=4000', { expected: 0, fate: 'failed' }),
      ...fill('last', 3),
    ];
    assert.deepEqual(await repairsOf(damagedEtcd(fill('old', 10), logged, 'LIMIT=1', 'LIMIT=9')), [
      ['k', 16, 'LIMIT=1000'],
    ]);
  });

  it('offers no repair if two transactions can have written the row', async () => {
    const rivals = [put('k', 'LIMIT=1000', { expected: 0 }), put('k', 'LIMIT=4000', { expected: 0, fate: 'failed' })];
    const found = await check('etcd', damagedEtcd([], [...fill('new', 3), ...rivals], 'LIMIT=1', 'LIMIT=9'));
    assert.deepEqual([found.keys, found.findRepairs], [['k'], null]);
  });

  it('repairs nothing for an old version of a key', async () =>
    assert.deepEqual(
      await repairsOf(damagedEtcd([], [put('k', 'LIMIT=1000'), put('k', 'LIMIT=2')], 'LIMIT=1', 'LIMIT=9')),
      [],
    ));

  it('gives a row with a false name back to its key, and the hidden key its own value', async () => {
    const older = [put('shop/b', 'of b'), ...fill('old', 50)];
    const dataDir = damagedEtcd(
      older,
      [...fill('new', 3), put('shop/a', 'of a'), put('shop/c', 'of c')],
      'shop/a',
      'shop/b',
    );
    overwriteIn(path.join(dataDir, 'member/snap/db'), 'shop/c', 'shop/x');
    assert.deepEqual(await repairsOf(dataDir), [
      ['shop/b', 56, 'of b'],
      ['shop/a', 0, 'of a'],
      ['shop/x', 57, null],
      ['shop/c', 0, 'of c'],
    ]);
  });

  it('accepts keys that a client has tried to create again, one of them with another value', async () => {
    const seeds = ['a', 'b', 'c', 'd'].map((key) => put(key, `default ${key}`));
    const again = [...seeds.slice(0, 3), put('d', 'default x'), ...fill('never', 2)];
    const logged = [...again.map((each): MadePut => ({ ...each, expected: 0, fate: 'failed' })), ...fill('new', 3)];
    const dataDir = layLoggedMember(path.join(root, 'data'), [...seeds, put('e', 'older')], logged);
    assert.equal((await check('etcd', dataDir)).damage, null);
  });

  it('names the key of Vault whose value differs from the log', async () => {
    const edit = (pairs: Map<string, Buffer>) => pairs.get('logical/key-7')!.fill(1, 100, 101);
    const found = await check('vault', layVaultDisk(path.join(root, 'data'), { valueBytes: 3000, edit }));
    assert.deepEqual([found.keys, found.damage], [['logical/key-7'], 'vault.db and the log differ in 1 key']);
  });

  it('verifies the checksum of a snapshot of Consul', async () => {
    const dataDir = copyWithoutReserve(unpackMember('consul/quorum-loss-187', 'consul-2'), path.join(root, 'data'));
    assert.equal((await check('consul', dataDir)).damage, null);
    const states = fs
      .readdirSync(dataDir, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('state.bin'));
    for (const state of states.map((name) => path.join(dataDir, name)))
      fs.writeFileSync(state, fs.readFileSync(state).fill(0xff, 100, 110));
    assert.equal((await check('consul', dataDir)).damage, 'a snapshot does not have its checksum');
  });

  it('spends its second by the clock on a fast link, by the bytes on a busy machine, and never takes more than four', () => {
    const share = (elapsedMs: number, linkBytes: number) =>
      shareOfSecond({ elapsedMs, linkBytes, contentBytes: linkBytes });
    assert.deepEqual([share(500, 50e6), share(1000, 1.25e6), share(4000, 1000)], [0.5, 0.5, 1]);
  });
});
