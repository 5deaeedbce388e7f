import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { etcdReader } from '../../src/engine/products/etcd/disk/reader.ts';
import { restoreSnapshot } from '../../src/engine/operations/restore/restore.ts';
import type { Decision } from '../../src/engine/disk/recovery-target.ts';
import { RECOVER_CASES, unpackRecoverCase } from '../engine/products/etcd/recover/cases.ts';
import { failures, stage } from '../engine/products/etcd/recover/staged.ts';
import {
  etcdBinaries,
  etcdBinariesMissing,
  type EtcdMinor,
  isUnpackaged,
  unpackagedEtcd,
} from '../helpers/etcd-binaries.ts';
import { base64, etcdctl, hashKv, LoneEtcd } from '../helpers/etcd-server.ts';
import { skipSaying, skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const FAST = ['--heartbeat-interval', '10', '--election-timeout', '100'];
const PUTS = 120;

interface Kept {
  keys: number;
  revision: number;
  hash: number;
  compactRevision: number;
}

/** The v2 API is gone from 3.6. */
const hasV2 = (minor: EtcdMinor): boolean => !isUnpackaged(minor);
/** 3.4 and 3.5 serve it on demand. */
const v2Flags = (minor: EtcdMinor): string[] => (['3.4', '3.5'].includes(minor) ? ['--enable-v2'] : []);

/** v2 keys are asked for by HTTP. */
async function v2(on: LoneEtcd, key: string, value?: string): Promise<string | null> {
  const body = value === undefined ? {} : { method: 'PUT', body: new URLSearchParams({ value }) };
  const response = await fetch(`${on.clientUrl}/v2/keys/${key}`, { ...body, signal: AbortSignal.timeout(10_000) });
  const answer = (await response.json()) as { node?: { value?: string } };
  return answer.node?.value ?? null;
}

/** Switches users on, writes as one, and switches them off again: the log then holds an entry that is checked when it is applied. */
async function putAsRoot(on: LoneEtcd, minor: EtcdMinor): Promise<void> {
  const root = { name: 'root', password: 'pw' };
  await on.call('auth/user/add', root);
  await on.call('auth/role/add', { name: 'root' });
  await on.call('auth/user/grant', { user: 'root', role: 'root' });
  await on.call('auth/enable');
  const { token } = (await on.call('auth/authenticate', root)) as { token: string };
  const api = minor === '3.3' ? 'v3beta' : 'v3';
  const asRoot = async (method: string, body: object): Promise<void> => {
    const init = { method: 'POST', headers: { authorization: token }, body: JSON.stringify(body) };
    const answer = await fetch(`${on.clientUrl}/${api}/${method}`, { ...init, signal: AbortSignal.timeout(10_000) });
    assert.ok(answer.ok, `${method}: ${answer.status} ${await answer.text()}`);
  };
  await asRoot('kv/put', { key: base64('guarded'), value: base64('yes') });
  await asRoot('auth/disable', {});
}

describe('live: what is lost of a member, and what etcd makes of the rest', function () {
  this.timeout(120_000);
  const roots: string[] = [];
  const servers: LoneEtcd[] = [];

  before(function () {
    skipWithout(this, etcdBinariesMissing());
  });
  afterEach(async () => {
    for (const server of servers.splice(0)) await server.stop();
  });
  after(() => {
    for (const root of roots.splice(0)) fs.rmSync(root, { recursive: true, force: true });
  });

  async function start(directory: string, minor: EtcdMinor): Promise<LoneEtcd> {
    const server = await LoneEtcd.start(directory, {
      name: 'n1',
      binaries: etcdBinaries(minor),
      api: minor === '3.3' ? 'v3beta' : 'v3',
      flags: [...FAST, ...v2Flags(minor)],
    });
    servers.push(server);
    return server;
  }

  /** A member that has seen most of what etcd can do: leases, transactions, deletions, a compaction, users, keys of both APIs. */
  async function live(minor: EtcdMinor): Promise<{ directory: string; kept: Kept }> {
    const root = temporaryDirectory('raft-inspector-ways-');
    roots.push(root);
    const directory = path.join(root, 'n1');
    const peer = 'http://127.0.0.1:1';
    const server = await LoneEtcd.start(directory, {
      name: 'n1',
      binaries: etcdBinaries(minor),
      api: minor === '3.3' ? 'v3beta' : 'v3',
      flags: [
        ...FAST,
        ...v2Flags(minor),
        ...['--snapshot-count', '50', '--initial-advertise-peer-urls', peer, '--initial-cluster', `n1=${peer}`],
      ],
    });
    servers.push(server);
    if (hasV2(minor)) await v2(server, 'app/first', 'one');
    const { ID: lease } = await server.call('lease/grant', { TTL: 3600 });
    await server.call('kv/put', { key: base64('leased'), value: base64('yes'), lease });
    for (let i = 0; i < PUTS; i++) await server.put(`key-${i % 50}`, `value-${i}`);
    await server.call('kv/deleterange', { key: base64('key-7') });
    await server.call('auth/user/add', { name: 'somebody', password: 'secret' });
    await putAsRoot(server, minor);
    const { revision: middle } = await server.count();
    await server.call('kv/compaction', { revision: String(middle - 20), physical: true });
    if (hasV2(minor)) await v2(server, 'app/last', 'two');
    await server.put('last', 'written');
    const { keys, revision } = await server.count();
    const [hash] = hashKv([server.clientUrl], revision, etcdBinaries(minor));
    etcdctl([server.clientUrl], ['snapshot', 'save', path.join(root, 'saved.db')], etcdBinaries(minor));
    await server.stop();
    return { directory, kept: { keys, revision, ...(hash as { hash: number; compactRevision: number }) } };
  }

  async function comesBack(directory: string, minor: EtcdMinor, kept: Kept, changes: Partial<Decision> = {}) {
    const { directory: result, parent, checks, draft } = await stage(directory, changes);
    roots.push(parent);
    assert.deepEqual(failures(checks), []);
    const server = await start(result, minor);
    assert.deepEqual(await server.count(), { keys: kept.keys, revision: kept.revision });
    const { hash, compactRevision } = kept;
    assert.deepEqual(hashKv([server.clientUrl], kept.revision, etcdBinaries(minor)), [{ hash, compactRevision }]);
    for (const [key, value] of [
      ['last', 'written'],
      ['leased', 'yes'],
      ['guarded', 'yes'],
    ] as const)
      assert.equal(await server.get(key), value);
    assert.deepEqual((await server.call('auth/user/list')).users, ['root', 'somebody']);
    assert.equal((await server.call('kv/lease/leases')).leases?.length, 1);
    await server.put('recovered', 'yes');
    assert.equal(await server.get('recovered'), 'yes');
    if (hasV2(minor)) {
      assert.deepEqual([await v2(server, 'app/first'), await v2(server, 'app/last')], ['one', 'two']);
      await v2(server, 'app/recovered', 'too');
      assert.equal(await v2(server, 'app/recovered'), 'too');
    }
    await server.stop();
    return { draft, result };
  }

  for (const minor of ['3.3', '3.4', '3.5', '3.6', '3.7'] as const) {
    describe(`etcd ${minor}`, () => {
      let directory: string;
      let kept: Kept;
      before(async function () {
        const newest = isUnpackaged(minor) ? unpackagedEtcd(minor) : null;
        if (newest !== null && 'missing' in newest) return skipSaying(this, newest.missing);
        ({ directory, kept } = await live(minor));
      });

      function damaged(damage: (db: string) => void): string {
        const copy = temporaryDirectory('raft-inspector-ways-');
        roots.push(copy);
        fs.cpSync(directory, path.join(copy, 'n1'), { recursive: true });
        damage(path.join(copy, 'n1/member/snap/db'));
        return path.join(copy, 'n1');
      }

      it('a db whose pages are damaged is made anew from the log', async () => {
        const copy = damaged((db) => {
          const bytes = fs.readFileSync(db);
          fs.writeFileSync(db, bytes.fill(0x55, 8192));
        });
        const { draft, result } = await comesBack(copy, minor, kept);
        assert.match(draft.notes.join(' '), /The db is rebuilt as well/);
        // It lives on as any other member does.
        await (await start(result, minor)).stop();
        assert.equal(etcdReader.read(result, {}).report.health, 'ok');
      });

      it('a db that is gone is made anew from the log', async () => {
        await comesBack(
          damaged((db) => fs.rmSync(db)),
          minor,
          kept,
        );
      });

      it('a snapshot file of its own is restored into an empty directory', async () => {
        const into = temporaryDirectory('raft-inspector-ways-');
        roots.push(into);
        const report = await restoreSnapshot({
          ...{ file: path.join(path.dirname(directory), 'saved.db'), into, name: 'n1', id: undefined, addresses: [] },
          ...{ bumpRevision: null, overrides: [], now: new Date(), act: true },
        });
        assert.equal(report.state, 'restored');
        const server = await start(into, minor);
        assert.deepEqual(await server.count(), { keys: kept.keys, revision: kept.revision });
        assert.deepEqual([await server.get('last'), await server.get('leased')], ['written', 'yes']);
        await server.put('restored', 'yes');
        assert.equal(await server.get('restored'), 'yes');
        await server.stop();
        await (await start(into, minor)).stop();
      });

      it('a log behind a restored snapshot does not hold its keys: the db is not made anew from it', async () => {
        const root = temporaryDirectory('raft-inspector-ways-');
        roots.push(root);
        const restored = path.join(root, 'n1');
        const saved = path.join(path.dirname(directory), 'saved.db');
        const words = ['snapshot', 'restore', saved, '--data-dir', restored, '--name', 'n1'];
        words.push('--initial-cluster', 'n1=http://localhost:2380');
        // 3.6 took the command out of etcdctl.
        if (isUnpackaged(minor)) execFileSync(path.join(etcdBinaries(minor), 'etcdutl'), words, { stdio: 'ignore' });
        else etcdctl(['http://127.0.0.1:1'], words, etcdBinaries(minor));
        const server = await start(restored, minor);
        await server.put('behind', 'the snapshot');
        await server.stop();
        const db = path.join(restored, 'member/snap/db');
        fs.writeFileSync(db, fs.readFileSync(db).fill(0x55, 8192));
        await assert.rejects(stage(restored), /db-unusable.*begun from a snapshot file/);
      });

      it('around the db, with a new cluster id, keys of both APIs are there', async () => {
        const { draft } = await comesBack(directory, minor, kept, { newClusterId: 'new' });
        if (hasV2(minor)) assert.match(draft.notes.join(' '), /Keys of the v2 API are taken over\./);
      });
    });
  }

  it('etcd 3.3: keys of the v2 API that fill a .snap of 20 MB are all there', async () => {
    const root = temporaryDirectory('raft-inspector-ways-');
    roots.push(root);
    const directory = path.join(root, 'n1');
    const server = await LoneEtcd.start(directory, {
      name: 'n1',
      binaries: etcdBinaries('3.3'),
      api: 'v3beta',
      flags: [...FAST, '--snapshot-count', '20'],
    });
    servers.push(server);
    const valueOf = (key: number): string => `${key}-${'x'.repeat(900_000)}`;
    for (let key = 0; key < 24; key++) await v2(server, `app/k${key}`, valueOf(key));
    // Small ones make the server take another snapshot, behind the last large one; it does so beside its work.
    const snaps = path.join(directory, 'member/snap');
    const isLarge = (name: string): boolean =>
      name.endsWith('.snap') && fs.statSync(path.join(snaps, name)).size > 20 << 20;
    let last = 0;
    for (const deadline = Date.now() + 60_000; last < 45 || !fs.readdirSync(snaps).some(isLarge); last++) {
      assert.ok(Date.now() < deadline, 'a large snapshot is taken');
      await v2(server, 'app/small', String(last + 1));
    }
    await server.put('v3', 'too');
    await server.stop();
    const { directory: result, parent, checks } = await stage(directory, { newClusterId: 'new' });
    roots.push(parent);
    assert.deepEqual(failures(checks), []);
    const again = await start(result, '3.3');
    for (let key = 0; key < 24; key++) assert.ok((await v2(again, `app/k${key}`)) === valueOf(key), `key ${key}`);
    assert.deepEqual([await v2(again, 'app/small'), await again.get('v3')], [String(last), 'too']);
  });

  for (const recovered of RECOVER_CASES) {
    it(`${recovered.folder}, ${recovered.member}: etcd ${recovered.minor} starts with all ${recovered.keys} keys`, async () => {
      const source = unpackRecoverCase(recovered);
      const { directory, parent, checks } = await stage(source, {}, 'log');
      roots.push(path.dirname(source), parent);
      assert.deepEqual(failures(checks), []);
      const server = await start(directory, recovered.minor);
      assert.equal((await server.count()).keys, recovered.keys);
      await server.put('recovered', 'yes');
      assert.equal(await server.get('recovered'), 'yes');
    });
  }
});
