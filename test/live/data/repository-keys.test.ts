import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { KvClient } from '../../../src/engine/raft/client/kv-client.ts';
import { RaftClient } from '../../../src/engine/raft/client/raft-client.ts';
import { BIN, ensureBuilt } from '../../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { base64 } from '../../helpers/etcd-server.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { Minio, minioMissing } from '../../helpers/minio.ts';
import { NativeTrio } from '../../helpers/native-trio.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { EtcdApi } from './etcd-api.ts';
import { listLogFiles, RunningShipper } from './shipper.ts';
import { ETCD, etcdStore, type Keys, type Store, tool } from './stores.ts';

const listRules = ({ findings }: { findings: readonly { rule: string }[] }): string[] =>
  [...new Set(findings.map(({ rule }) => rule))].sort();

describe('live: keys from a repository of etcd', function () {
  this.timeout(180_000);
  const at = (name: string): string => path.join(trio.root, name);
  let trio: EtcdTrio;
  let store: Store;
  let api: EtcdApi;
  let shipper: RunningShipper;

  async function start(minor: '3.4' | '3.5'): Promise<void> {
    trio = await EtcdTrio.start(minor, [], ['n1']);
    [store, api] = [etcdStore(trio), new EtcdApi(trio.endpoints[0]!)];
    await store.put('other', 'x');
  }

  async function follow(repo = at('repo'), options = {}): Promise<void> {
    shipper = new RunningShipper(store, repo, options);
    await shipper.event('snapshot', 'resumed');
  }

  /** Only a server can tell that the second write counts and the third does not. */
  async function writeAndDelete(key: string): Promise<void> {
    await store.put(key, 'first');
    await store.swap(key, 'good', true);
    await store.swap(key, 'never', false);
    await store.delete(key);
  }

  async function save(...words: string[]): Promise<void> {
    await store.put('other', 'x');
    await api.compact();
    if (shipper.child.signalCode === null) await shipper.catchUp();
    tool(['snapshot', 'save', '--repo', at('repo'), ...store.words, ...words]);
  }

  function listObjects(folder: string, suffix: string): string[] {
    const names = fs.readdirSync(at(`repo/${folder}`), { recursive: true, encoding: 'utf8' });
    return names.flatMap((name) => (name.endsWith(suffix) ? [at(`repo/${folder}/${name}`)] : [])).sort();
  }

  const damage = (file: string): void => fs.writeFileSync(file, Buffer.alloc(fs.statSync(file).size));
  const restore = (...words: string[]) =>
    tool(['kv', 'restore', '--repo', at('repo'), '--prefix', 'app/', ...store.words, ...words]);
  const putBack = (...words: string[]) => restore(...words, '--journal', at('journal'), '--execute');

  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });
  afterEach(async () => {
    await shipper?.end();
    await trio?.end();
  });

  it('puts back keys from both sides of a hole, and from the snapshot that ends it', async () => {
    await start('3.5');
    await follow();
    await writeAndDelete('app/before');
    await store.put('app/across', 'kept');
    await shipper.catchUp();
    const kept = listLogFiles(at('repo'));
    await store.put('app/inside', 'hidden');
    const inside = String(await store.appliedIndex());
    await save();
    const lost = listLogFiles(at('repo')).filter((file) => !kept.includes(file));
    await writeAndDelete('app/after');
    for (const key of ['app/inside', 'app/across']) await store.delete(key);
    await save();
    await shipper.end();
    for (const file of lost) fs.rmSync(file);

    const history = tool(['inspect', 'history', '--repo', at('repo'), '--key', 'app/across']);
    assert.deepEqual(
      history.data.changes.map(({ op }: Keys) => op),
      ['put', 'delete'],
    );
    assert.deepEqual(listRules(history), ['history-gap', 'repository-damaged']);
    const refused = tool(
      ['kv', 'restore', '--repo', at('repo'), '--prefix', 'app/', '--until', inside, ...store.words],
      4,
    );
    assert.equal(refused.error?.rule, 'log-gap');
    assert.deepEqual(listRules(restore('--source', store.directories[0]!)), ['repository-damaged']);
    assert.deepEqual(listRules(putBack()), ['history-gap', 'repository-damaged']);
    const expected = { 'app/before': 'good', 'app/across': 'kept', 'app/inside': 'hidden', 'app/after': 'good' };
    assert.deepEqual(await store.readAll(), { ...expected, other: 'x' });
  });

  it('reads only the snapshots that it needs, and does without a damaged one', async () => {
    await start('3.5');
    await follow();
    await save();
    await save();
    await writeAndDelete('app/a');
    await save();
    await writeAndDelete('app/b');
    await save();
    const [oldest = '', ...later] = listObjects('snapshots', '.snap');
    for (const file of later.toSpliced(1, 1)) damage(file);
    assert.deepEqual(restore().findings, []);
    damage(oldest);
    assert.deepEqual(listRules(putBack()), ['repository-damaged']);
    assert.deepEqual(await store.readAll(), { 'app/a': 'good', 'app/b': 'good', other: 'x' });
  });

  it('finds the last good value when a failed write follows it after a later snapshot', async () => {
    await start('3.5');
    await follow();
    await writeAndDelete('app/a');
    await save();
    await store.swap('app/a', 'never', false);
    await shipper.catchUp();
    assert.deepEqual(putBack().findings, []);
    assert.deepEqual(await store.readAll(), { 'app/a': 'good', other: 'x' });
  });

  it('confirms values before a compaction that the scratch server has to apply', async () => {
    await start('3.5');
    await follow();
    for (const key of ['app/a', 'app/b', 'app/c']) {
      await writeAndDelete(key);
      const { revision } = (await api.call('kv/range', { key: base64('other') })).header;
      const read = { request_range: { key: base64('other'), revision } };
      await api.call('kv/txn', { success: [read, { request_put: { key: base64('other'), value: base64('x') } }] });
      await api.compact();
    }
    await save();
    assert.deepEqual(putBack().findings, []);
    assert.deepEqual(await store.readAll(), { 'app/a': 'good', 'app/b': 'good', 'app/c': 'good', other: 'x' });
  });

  it('confirms values from before and after an upgrade, each with its own version of etcd', async () => {
    await start('3.4');
    await follow();
    await writeAndDelete('app/old');
    await store.put('other', 'x');
    await api.compact();
    await shipper.catchUp();
    await trio.kill('n1');
    await trio.run('n1', '3.5');
    await until(
      'a snapshot after the upgrade',
      async () => shipper.stdout.split('"event":"snapshot"').length > 2,
      60_000,
    );
    await writeAndDelete('app/new');
    await save();
    const preview = restore();
    assert.deepEqual(
      [listRules(preview), preview.data.keys.map(({ action }: Keys) => action)],
      [['not-replayed'], ['create', 'unproven']],
    );
    assert.deepEqual(putBack('--binary', ETCD, '--binary', path.join(etcdBinaries('3.4'), 'etcd')).findings, []);
    assert.deepEqual(await store.readAll(), { 'app/old': 'good', 'app/new': 'good', other: 'x' });
  });

  it('takes a value from the next snapshot when no server can confirm it', async () => {
    await start('3.5');
    await follow();
    await writeAndDelete('app/a');
    await shipper.catchUp();
    tool(['snapshot', 'save', '--repo', at('repo'), ...store.words]);
    putBack('--binary', at('no-etcd'));
    assert.deepEqual(await store.readAll(), { 'app/a': 'good', other: 'x' });
  });

  it('says that it has not read an earlier timeline, and reads it when asked', async () => {
    await start('3.5');
    await follow();
    await writeAndDelete('app/a');
    await shipper.catchUp();
    await shipper.end();
    await trio.kill('n1', { wipe: true });
    await trio.run('n1', '3.5');
    await save('--override', 'other-cluster');
    const words = ['inspect', 'history', '--repo', at('repo'), '--prefix', 'app/'];
    const newest = tool(words);
    assert.deepEqual([newest.data.changes, listRules(newest)], [[], ['history-replaced']]);
    const { timeline } = tool(['snapshot', 'list', '--repo', at('repo')]).data.ranges.at(-1);
    const next = tool([...words, '--timeline', String(timeline)])
      .next[0]!.split(' ')
      .slice(1, -2);
    tool(
      tool([...next, ...store.words, '--journal', at('journal')])
        .next[0]!.split(' ')
        .slice(1),
    );
    assert.deepEqual(await store.readAll(), { 'app/a': 'good', other: 'x' });
  });

  it('works from an encrypted repository in S3, with the commands that it suggests', async function () {
    skipWithout(this, minioMissing());
    await start('3.5');
    const minio = await Minio.start();
    try {
      const [{ env }, repo, identity] = [minio, 's3://backups/etcd', await generateX25519Identity()];
      fs.writeFileSync(at('key.txt'), identity);
      await follow(repo, { env, words: ['--recipient', await identityToRecipient(identity)] });
      await writeAndDelete('app/a');
      await api.compact();
      await shipper.catchUp();
      tool(['snapshot', 'save', '--repo', repo, ...store.words], 0, env);
      const words = ['inspect', 'history', '--repo', repo, '--prefix', 'app/'];
      assert.equal(tool(words, 4, env).error?.rule, 'wrong-key');
      const next = tool([...words, '--identity', at('key.txt')], 0, env)
        .next[0]!.split(' ')
        .slice(1, -2);
      const preview = tool([...next, ...store.words, '--journal', at('journal')], 0, env);
      tool(preview.next[0]!.split(' ').slice(1), 0, env);
      assert.deepEqual(await store.readAll(), { 'app/a': 'good', other: 'x' });
    } finally {
      await minio.end();
    }
  });
});

describe('live: keys from a repository of an embedded cluster that encrypts its data', function () {
  this.timeout(120_000);

  it('reads the log with the key of the cluster, and refuses without it', async () => {
    ensureBuilt();
    const root = temporaryDirectory('raft-inspector-keys-');
    const [keyFile, repo] = [path.join(root, 'key'), path.join(root, 'repo')];
    fs.writeFileSync(keyFile, crypto.randomBytes(32).toString('hex'), { mode: 0o600 });
    const trio = await NativeTrio.start(BIN, { names: ['n1'], settings: () => ({ encryption: { keyFile } }) });
    const client = new RaftClient({ endpoints: trio.endpoints, tls: trio.tls, exactlyOnce: true });
    const [kv, key] = [new KvClient(client), Buffer.from('app/a')];
    const options = { timeoutMs: 30_000, level: { kind: 'linearizable' } } as const;
    const appliedIndex = async () => (await kv.get(key, options)).index;
    const directories = [path.join(trio.root, 'n1.data')];
    const shipper = new RunningShipper({ directories, words: trio.words, appliedIndex }, repo);
    try {
      await shipper.event('snapshot');
      await kv.put(key, Buffer.from('good'), options);
      await kv.delete(key, options);
      await shipper.catchUp();
      const words = ['kv', 'restore', '--repo', repo, '--prefix', 'app/', ...trio.words];
      tool(words, 2);
      tool([...words, '--encryption-key-file', keyFile, '--journal', path.join(root, 'journal'), '--execute']);
      assert.equal(Buffer.from((await kv.get(key, options)).found?.value ?? []).toString(), 'good');
    } finally {
      client.close();
      await shipper.end();
      await trio.end();
      fs.rmSync(root, { recursive: true });
    }
  });
});
