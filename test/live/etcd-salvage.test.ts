import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import type { Salvage } from '../../src/engine/model/salvage.ts';
import { findEtcd, type StartedEtcd, startEtcd } from '../../src/engine/products/etcd/server.ts';
import { overwrite } from '../helpers/bolt-damage.ts';
import { ensureBuilt, runCli, runJson, runNode } from '../helpers/cli.ts';
import { skipSaying, skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { until } from '../helpers/until.ts';
import { PAGE_BYTES, readBytes, readTree, readUsed, type TreePage, walkTree } from '../salvage/bolt-pages.ts';
import { rotateLog } from '../salvage/etcd.ts';
import { copyData } from '../salvage/subject.ts';

const DB = 'member/snap/db';
const SECTOR_BYTES = 512;
const FLAGS = [
  '--snapshot-count=20',
  '--max-wals=1',
  '--bcrypt-cost=4',
  '--heartbeat-interval=20',
  '--election-timeout=100',
];
const PASSWORD = 'of a throwaway server';

const encode = (text: string): string => Buffer.from(text).toString('base64');
const decode = (text = ''): string => Buffer.from(text, 'base64').toString();
const valueOf = (key: string): string => `the value of ${key};`.repeat(12);
const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, number) => `/${prefix}/${String(number).padStart(3, '0')}`);

describe('live: the salvage of the only etcd member, whose first log entries are gone', function () {
  this.timeout(240_000);
  let root: string;
  let server: StartedEtcd | undefined;
  let token: string | undefined;
  /** The keys as the server has acknowledged them. */
  const written = new Map<string, string>();
  /** The db before /old/051 was deleted and compacted. */
  let olderDb: Buffer;
  const place = (...names: string[]): string => path.join(root, ...names);

  async function post<T>(route: string, body: object = {}): Promise<T & { error?: string }> {
    const headers = token === undefined ? {} : { authorization: token };
    const answer = await fetch(`${server?.clientUrl}/v3/${route}`, {
      method: 'POST',
      body: JSON.stringify(body),
      headers,
    });
    // Newer gateways give the text of an error only as its message.
    const parsed = (await answer.json()) as T & { message?: string };
    return answer.ok ? parsed : { ...parsed, error: parsed.message ?? answer.statusText };
  }

  async function put(key: string, value = valueOf(key)): Promise<number> {
    const { header } = await post<{ header: { revision: string } }>('kv/put', {
      key: encode(key),
      value: encode(value),
    });
    written.set(key, value);
    return Number(header.revision);
  }

  async function remove(key: string): Promise<void> {
    await post('kv/deleterange', { key: encode(key) });
    written.delete(key);
  }

  async function readKeys(): Promise<Map<string, string>> {
    const { kvs } = await post<{ kvs: Record<string, string>[] }>('kv/range', { key: 'AA==', range_end: 'AA==' });
    return new Map(kvs.map(({ key, value }) => [decode(key), decode(value)]));
  }

  async function start(name: string, flags: readonly string[] = []): Promise<void> {
    await server?.kill();
    token = undefined;
    server = await startEtcd({ dataDir: place(name), name: 'm1', ports: server?.ports, extra: [...FLAGS, ...flags] });
  }

  /** Waits until the db has everything, so that no test depends on how much the log has to add. */
  async function stopAfter(name: string, text: string): Promise<void> {
    await until('the db has the last write', () => readUsed(place(name, DB)).includes(text));
    await server?.stop();
  }

  before(async function () {
    skipWithout(this, (await findEtcd()) === null ? 'etcd is not installed' : null);
    ensureBuilt();
    root = temporaryDirectory('etcd-salvage-');
    await start('original');
    for (const key of numbered('old', 100)) await put(key);
    await stopAfter('original', valueOf('/old/099'));
    olderDb = readUsed(place('original', DB));
    await start('original');
    await remove('/old/051');
    await post('kv/compaction', { revision: await put('/compacted'), physical: true });
    for (const key of numbered('middle', 60)) await put(key);
    assert.equal(tool('snapshot', 'save', '-o', 'backup.db', '--endpoint', server?.clientUrl ?? '').code, 0);
    for (const key of numbered('unsaved', 40)) await put(key);
    await rotateLog(place('original'), server?.clientUrl ?? '', {});
    for (const key of numbered('new', 80)) {
      await put(key);
      if (key === '/new/040') await remove('/old/090').then(() => put('/old/091', 'changed later'));
    }
    await start('original');
    await until(
      'the log is purged',
      () => !fs.readdirSync(place('original/member/wal')).some((name) => /^0{16}-/.test(name)),
    );
    await put('/last');
    await stopAfter('original', valueOf('/last'));
  });

  afterEach(() => server?.kill());
  after(() => fs.rmSync(root ?? '', { recursive: true, force: true }));

  function tool(...words: string[]) {
    return runJson<RecoveryPlan>(words, { cwd: root, members: 'own' });
  }

  function leafWith(db: Buffer, text: string): TreePage {
    const holds = ({ id, usedBytes }: TreePage): boolean =>
      db.subarray(id * PAGE_BYTES, id * PAGE_BYTES + usedBytes).includes(text);
    return walkTree(db).pages.find((page) => page.isLeaf && holds(page)) ?? assert.fail(`no leaf has ${text}`);
  }

  /** Zeroes the leaf with this text, and every freed page that has a copy of one of its rows. */
  function loseLeaf(db: Buffer, text: string): void {
    const { id, usedBytes } = leafWith(db, text);
    const inUse = new Set(walkTree(db).pages.map((page) => page.id));
    const values = db.toString('latin1', id * PAGE_BYTES, id * PAGE_BYTES + usedBytes).match(/value of [^;]+;/g) ?? [];
    for (let page = 2; page * PAGE_BYTES < db.length; page++) {
      const bytes = db.subarray(page * PAGE_BYTES, (page + 1) * PAGE_BYTES);
      if (page === id || (!inUse.has(page) && values.some((value) => bytes.includes(value)))) bytes.fill(0);
    }
  }

  function damage(change: (db: Buffer) => Buffer | void, { name = 'damaged', from = 'original' } = {}): void {
    const file = path.join(copyData(place(from), place(name)), DB);
    const db = readUsed(file);
    fs.writeFileSync(file, change(db) ?? db);
  }

  /** Plans and applies a salvage, and starts etcd on the result. */
  async function salvage(words: readonly string[], env: Record<string, string> = {}): Promise<Salvage> {
    for (const name of ['plan.json', 'result']) fs.rmSync(place(name), { recursive: true, force: true });
    const options = { cwd: root, members: 'own', env } as const;
    const planned = runJson<RecoveryPlan>(['recover', 'plan', ...words, '-o', 'plan.json'], options);
    assert.equal(planned.code, 0, planned.stdout);
    const { cluster, salvage: found, why } = planned.envelope.data;
    assert.notEqual(why.loss.verdict, 'none');
    const applied = tool(
      'recover',
      'apply',
      'plan.json',
      '--into',
      'result',
      '--execute',
      '--confirm',
      cluster.clusterId ?? '',
    );
    assert.equal(applied.code, 0, applied.stdout);
    await start('result');
    return found ?? assert.fail('the plan has no salvage');
  }

  async function assertExact(words: readonly string[], source: RegExp): Promise<void> {
    const { result, method } = await salvage(words);
    assert.equal(result, 'exact');
    assert.match(method.join(' '), source);
    assert.deepEqual(await readKeys(), written);
  }

  it('rebuilds a lost leaf from the log without a flag, with its deletion and its later value', async () => {
    damage((db) => loseLeaf(db, 'changed later'));
    await assertExact(['damaged'], /The log gives \d+ lost rows/);
  });

  it('rehearses and applies a repair in place, and the undo brings the damaged file back', async () => {
    damage((db) => loseLeaf(db, valueOf('/last')));
    const before = fs.readFileSync(place('damaged', DB));
    const { cluster } = tool('recover', 'plan', 'damaged', '--case', 'case').envelope.data;
    const consent = ['--case', 'case', '--execute', '--confirm', cluster.clusterId ?? ''];
    for (const words of [
      ['rehearse', '--case', 'case'],
      ['apply', ...consent],
    ]) {
      const { code, stdout } = tool('recover', ...words);
      assert.equal(code, 0, stdout);
    }
    await start(path.basename(copyData(place('damaged'), place('started'))));
    assert.deepEqual(await readKeys(), written);
    assert.equal(tool('recover', 'undo', ...consent).code, 0);
    assert.ok(fs.readFileSync(place('damaged', DB)).equals(before));
  });

  it('offers a partial result only with --salvage, and its range covers the keys that are missing', async () => {
    damage((db) => loseLeaf(db, valueOf('/old/020')));
    const { envelope } = tool('recover', 'plan', 'damaged', '-o', 'refused.json');
    assert.equal(envelope.exit.code, 9);
    assert.match(envelope.next[0] ?? '', /^raft-inspector recover plan damaged .*--salvage/);
    const { result, ranges } = await salvage(['damaged', '--salvage']);
    const served = await readKeys();
    // The key /old/000 was written at revision 2.
    const lost = [...written.keys()].filter((key) => !served.has(key)).map((key) => Number(key.slice(-3)) + 2);
    assert.equal(result, 'partial');
    assert.deepEqual(ranges, [{ by: 'revision', from: lost[0], to: lost.at(-1), risk: 'missing' }]);
    assert.ok(lost.includes(22) && lost.length < 20);
    for (const [key, value] of served) assert.equal(value, written.get(key));
  });

  it('names a deleted key that a freed page brings back, and hides it with --redact all', async () => {
    damage((db) => {
      const { id } = leafWith(olderDb, valueOf('/old/051'));
      const freed = Buffer.from(olderDb.subarray(id * PAGE_BYTES, (id + 1) * PAGE_BYTES));
      freed.writeBigUInt64LE(BigInt(db.length / PAGE_BYTES));
      for (const key of ['/old/050', '/old/052']) if (walkTree(db).broken.length === 0) loseLeaf(db, valueOf(key));
      return Buffer.concat([db, freed]);
    });
    const { keys } = await salvage(['damaged', '--salvage']);
    assert.ok((await readKeys()).has('/old/051'));
    assert.deepEqual(
      keys.find(({ key }) => key === '/old/051'),
      { key: '/old/051', risk: 'old' },
    );
    const screen = (...more: string[]): string =>
      runCli(['recover', 'plan', 'damaged', '--salvage', '--verbose', '-o', `screen-${more.length}.json`, ...more], {
        cwd: root,
      }).stdout;
    assert.match(screen(), /\/old\/051 may be missing, old or back from deletion/);
    assert.doesNotMatch(screen('--redact', 'all') + fs.readFileSync(place('screen-2.json'), 'utf8'), /\/old\//);

    await start('unfilled');
    const restore = [
      'kv',
      'restore',
      '--source',
      'damaged',
      '--prefix',
      '/old/',
      '--endpoint',
      server?.clientUrl ?? '',
    ];
    tool(...restore, '--execute');
    assert.deepEqual([(await readKeys()).has('/old/001'), (await readKeys()).has('/old/051')], [true, false]);
    tool(...restore, '--execute', '--include', 'unproven');
    assert.ok((await readKeys()).has('/old/051'));
  });

  it('takes a lost leaf from a backup that is older than the log', async () => {
    damage((db) => loseLeaf(db, valueOf('/middle/020')));
    await assertExact(['damaged', 'backup.db'], /taken from backup/);
  });

  it('says that it takes nothing from a compressed backup', () => {
    damage((db) => loseLeaf(db, valueOf('/middle/020')));
    fs.writeFileSync(place('backup.db.gz'), zlib.gzipSync(fs.readFileSync(place('backup.db'))));
    const { data } = tool('recover', 'plan', 'damaged', 'backup.db.gz', '--salvage', '-o', 'packed.json').envelope;
    assert.match(data.salvage?.method.join(' ') ?? '', /Nothing is taken from backup.* unpack it/);
  });

  it('says how to name a member whose log is elsewhere, and salvages it then', () => {
    damage((db) => loseLeaf(db, 'changed later'));
    fs.mkdirSync(place('both'));
    fs.renameSync(place('damaged/member/wal'), place('both/wal'));
    const { error } = tool('recover', 'plan', 'damaged', '--wal-dir', 'both/wal', '-o', 'apart.json').envelope;
    assert.match(error?.hint ?? '', /one directory that has both, as data\/ and wal\//);
    fs.renameSync(place('damaged'), place('both/data'));
    assert.equal(tool('recover', 'plan', 'both', '-o', 'both.json').envelope.data.salvage?.result, 'exact');
  });

  it('takes a lost leaf from another damaged copy', async () => {
    damage((db) => loseLeaf(db, valueOf('/old/020')));
    damage((db) => loseLeaf(db, valueOf('/unsaved/020')), { name: 'other' });
    execFileSync('tar', ['cSf', 'same.tar', 'damaged'], { cwd: root });
    const { error } = tool('recover', 'plan', 'a=damaged', 'b=same.tar', '-o', 'archive.json').envelope;
    assert.match(error?.hint ?? '', /To fill its gaps from b, name a directory/);
    await assertExact(['a=damaged', 'b=other'], /taken from the db of [ab]/);
  });

  it('finds the last root page if both meta pages are lost', async () => {
    damage((db) => db.fill(0, 0, 2 * PAGE_BYTES));
    const { result, keys, ranges } = await salvage(['damaged', '--salvage']);
    assert.deepEqual([result, keys, ranges], ['partial', [], []]);
    assert.deepEqual(await readKeys(), written);
  });

  it('is not exact if the log ends before the db, because later entries may be lost with it', async () => {
    damage((db) => loseLeaf(db, valueOf('/middle/020')));
    const [segment = ''] = fs.readdirSync(place('damaged/member/wal')).filter((name) => name.endsWith('.wal'));
    const file = place('damaged/member/wal', segment);
    fs.truncateSync(file, readBytes(file, 4 << 20).indexOf(valueOf('/new/070')));
    const { result, ranges } = await salvage(['damaged', 'backup.db', '--salvage']);
    assert.deepEqual([result, ranges.map(({ by, to }) => [by, to])], ['partial', [['entry', null]]]);
    assert.deepEqual(await readKeys(), written);
  });

  it('joins a backup and the log across their gap if the db is gone, and announces that gap', async () => {
    fs.rmSync(path.join(copyData(place('original'), place('damaged')), DB));
    const { ranges, losses } = await salvage(['damaged', 'backup.db', '--salvage']);
    assert.match(losses.join(' '), /No row proves that backup\S* is of this cluster/);
    assert.match(losses.join(' '), /The setting for authentication is lost.* It is off/);
    assert.deepEqual(
      ranges.map(({ by, to, risk }) => [by, to, risk]),
      [['revision', null, 'old']],
    );
    assert.deepEqual(await readKeys(), new Map([...written].filter(([key]) => !key.startsWith('/unsaved/'))));
  });

  it('lists the keys that are left in a damaged member and snapshot, and puts them into another cluster', async () => {
    damage((db) => loseLeaf(db, valueOf('/old/020')));
    const snapshot = fs.readFileSync(place('backup.db'));
    loseLeaf(snapshot, valueOf('/old/020'));
    fs.writeFileSync(place('damaged.db'), snapshot);
    for (const source of ['damaged', 'damaged.db']) {
      const { envelope } = runJson<{ total: { keys: number } }>(['inspect', 'keys', source, '--prefix', '/middle/'], {
        cwd: root,
      });
      assert.equal(envelope.data.total.keys, 60, source);
      assert.ok(
        envelope.findings.some(({ rule }) => rule === 'source-salvaged'),
        source,
      );
    }
    await start('empty');
    const words = [
      'kv',
      'restore',
      '--source',
      'damaged',
      '--prefix',
      '/middle/',
      '--endpoint',
      server?.clientUrl ?? '',
    ];
    const { clusterId } = runJson<{ clusterId: string }>(words, { cwd: root }).envelope.data;
    const restored = tool(...words, '--execute', '--confirm', clusterId);
    assert.equal(restored.code, 0, restored.stdout);
    assert.deepEqual(await readKeys(), new Map([...written].filter(([key]) => key.startsWith('/middle/'))));
  });

  /** Zeroes the first sector of the log after a text that begins inside a value. etcd cuts its log at such damage. */
  function loseSector(name: string, text: string): void {
    const directory = place(name, 'member/wal');
    const file = path.join(directory, fs.readdirSync(directory).findLast((each) => each.endsWith('.wal')) ?? '');
    const log = readBytes(file, 4 << 20);
    let at = Math.ceil(log.indexOf(text) / SECTOR_BYTES) * SECTOR_BYTES;
    while (at < log.length && !/^[ -~]+$/.test(log.toString('latin1', at - 4, at + 4))) at += SECTOR_BYTES;
    assert.ok(at > 0 && at < log.length, `no value follows ${text} in the log`);
    overwrite(file, at, Buffer.alloc(SECTOR_BYTES));
  }

  it('rebuilds a lost leaf from the entries before a hole in the log', async () => {
    damage((db) => loseLeaf(db, valueOf('/new/020')));
    loseSector('damaged', 'value of /new/050');
    await assertExact(['damaged'], /The log gives \d+ lost rows/);
  });

  it('does not replace a damaged db by a log from the first entry that has a hole', async () => {
    await start('young');
    const keys = numbered('young', 90);
    for (const key of keys) await post('kv/put', { key: encode(key), value: encode(valueOf(key)) });
    await stopAfter('young', valueOf('/young/089'));
    damage((db) => loseLeaf(db, valueOf('/young/020')), { from: 'young' });
    loseSector('damaged', 'value of /young/050');
    assert.equal((await salvage(['damaged'])).result, 'exact');
    assert.deepEqual([...(await readKeys()).keys()], keys);
  });

  /** Kills a server whose db lacks the keys that this returns, because it commits only once an hour. */
  async function writeOnlyToLog(): Promise<string[]> {
    copyData(place('original'), place('damaged'));
    await start('damaged', ['--backend-batch-interval=1h', '--snapshot-count=1000']);
    const keys = numbered('logged', 20);
    for (const key of keys) await post('kv/put', { key: encode(key), value: encode(valueOf(key)) });
    await server?.kill();
    assert.ok(!readUsed(place('damaged', DB)).includes('/logged/'));
    return keys;
  }

  it('applies the writes behind a hole that its db does not cover', async () => {
    const keys = await writeOnlyToLog();
    loseSector('damaged', 'value of /logged/003');
    const { result, ranges } = await salvage(['damaged', '--salvage']);
    assert.deepEqual([result, ranges.map(({ by }) => by)], ['partial', ['entry']]);
    const served = await readKeys();
    const missing = keys.filter((key) => !served.delete(key));
    assert.ok(missing.length <= 4 && !missing.includes('/logged/019'), missing.join());
    assert.deepEqual(served, written);
  });

  it('takes the writes that etcd has cut from its log from the copy that it has kept', async () => {
    const keys = await writeOnlyToLog();
    loseSector('damaged', 'value of /new/040');
    await start('damaged').catch(() => undefined);
    await server?.kill();
    assert.ok(fs.readdirSync(place('damaged/member/wal')).some((name) => name.endsWith('.broken')));
    const { losses } = await salvage(['damaged', '--salvage']);
    assert.match(losses.join(' '), /taken from \S+\.wal\.broken/);
    assert.deepEqual(await readKeys(), new Map([...written, ...keys.map((key) => [key, valueOf(key)] as const)]));
  });

  async function loseUsers(...more: string[]): Promise<void> {
    await start(path.basename(copyData(place('original'), place('guarded'))));
    // With this many, the users and the roles no longer fit into the root page.
    for (const name of ['root', ...numbered('user', 20), ...more])
      await post('auth/user/add', { name, password: PASSWORD });
    await post('auth/user/delete', { name: '/user/002' });
    await post('auth/user/changepw', { name: '/user/003', password: 'changed' });
    await post('auth/user/add', { name: 'certificate', options: { no_password: true } });
    for (const name of numbered('role', 30)) {
      await post('auth/role/add', { name });
      for (const key of ['/b', '/a', '/c'])
        await post('auth/role/grant', {
          name,
          perm: { permType: 'WRITE', key: encode(key), range_end: encode(`${key}z`) },
        });
      await post('auth/user/grant', { user: '/user/004', role: name });
    }
    await post('auth/role/grant', { name: '/role/000', perm: { key: encode('/a'), range_end: encode('/az') } });
    await post('auth/role/revoke', { role: '/role/001', key: encode('/b'), range_end: encode('/bz') });
    await post('auth/user/revoke', { name: '/user/004', role: '/role/002' });
    await post('auth/role/delete', { role: '/role/003' });
    await post('auth/user/grant', { user: 'root', role: 'root' });
    assert.equal((await post('auth/enable')).error, undefined);
    await server?.stop();
    damage(
      (db) => {
        for (const { id } of walkTree(db).pages.filter(({ bucket }) => ['authUsers', 'authRoles'].includes(bucket)))
          db.fill(0, id * PAGE_BYTES, (id + 1) * PAGE_BYTES);
      },
      { from: 'guarded' },
    );
  }

  /** The rows of users and roles. etcd 3.4 logs no hash of a password, so the result has one with another salt. */
  function readAccounts(name: string): string[] {
    const { buckets } = readTree(place(name, DB));
    const rows = ['authUsers', 'authRoles'].flatMap((bucket) => [...(buckets.get(bucket) ?? [])]);
    return rows.map(([, row]) => row.toString('latin1').replace(/\$2[ab]\$.{56}/, 'hash'));
  }

  it('takes lost users and roles from the log, as etcd had stored them', async () => {
    await loseUsers();
    const { losses } = await salvage(['damaged', '--salvage']);
    assert.match(losses.join(' '), /The log gives 21 users and 29 roles/);
    assert.deepEqual(readAccounts('result'), readAccounts('guarded'));
    assert.match((await post('kv/range', { key: encode('/last') })).error ?? '', /user name is empty/);
    assert.equal((await post('auth/authenticate', { name: '/user/001', password: PASSWORD })).error, undefined);
    assert.notEqual((await post('auth/authenticate', { name: '/user/002', password: PASSWORD })).error, undefined);
    ({ token } = await post<{ token: string }>('auth/authenticate', { name: 'root', password: PASSWORD }));
    assert.deepEqual(await readKeys(), written);
  });

  it('keeps a cluster closed that has lost its users and their entries, and lets the operator in', async () => {
    // A sector begins inside this name, wherever the record lies.
    const long = 'a-long-name-'.repeat(100);
    await loseUsers(long);
    loseSector('damaged', long);
    const { envelope } = tool('recover', 'plan', 'damaged', '--salvage', '-o', 'refused.json');
    assert.equal(envelope.exit.code, 4);
    assert.match(envelope.error?.hint ?? '', /ETCDCTL_USER=root:<new password>/);

    const { losses } = await salvage(['damaged', '--salvage'], { ETCDCTL_USER: 'root:another one' });
    assert.match(losses.join(' '), /Authentication stays on/);
    assert.match((await post('kv/range', { key: encode('/last') })).error ?? '', /user name is empty/);
    assert.notEqual((await post('auth/authenticate', { name: '/user/001', password: PASSWORD })).error, undefined);
    ({ token } = await post<{ token: string }>('auth/authenticate', { name: 'root', password: 'another one' }));
    assert.deepEqual(await readKeys(), written);
  });
});
