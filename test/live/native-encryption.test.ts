import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import type { SnapshotRehearsal } from '../../src/engine/model/verify-report.ts';
import { startNativeMember } from '../../src/engine/products/embedded/server.ts';
import { KvClient } from '../../src/engine/raft/client/kv-client.ts';
import { RaftClient } from '../../src/engine/raft/client/raft-client.ts';
import { BIN, BUILT_PROGRAM, ensureBuilt, runJson, runProcess } from '../helpers/cli.ts';
import { until } from '../helpers/lab.ts';
import { NativeTrio } from '../helpers/native-trio.ts';
import { keyText } from '../helpers/sample-keys.ts';
import { treeFingerprint } from '../helpers/tree-fingerprint.ts';

const TIME = { timeoutMs: 60_000 };

describe('live: members that encrypt their data', function () {
  this.timeout(300_000);
  let trio: NativeTrio;
  let client: RaftClient;
  let written = 0;

  const inRoot = (name: string): string => path.join(trio.root, name);
  const json = <T>(...words: string[]) => runJson<T>(words, { cwd: trio.root, members: 'own' }).envelope;
  const configure = (id: string, encryption: object | undefined): void => {
    const config = JSON.parse(fs.readFileSync(trio.config(id), 'utf8'));
    fs.writeFileSync(trio.config(id), JSON.stringify({ ...config, encryption }));
  };
  const useKeys = (id: string, ...numbers: number[]): void => {
    fs.writeFileSync(inRoot(`${id}.keys`), keyText(...numbers));
    configure(id, { keyFile: `${id}.keys` });
  };
  const write = async (count: number): Promise<void> => {
    for (const end = written + count; written < end; written++)
      await new KvClient(client).put(Buffer.from(`key/${written}`), Buffer.from(`swordfish ${written}`), TIME);
  };
  const settled = () =>
    until('equal states', async () => {
      const answers = await client.statuses({ timeoutMs: 5000 });
      const hashes = answers.map((answer) => ('status' in answer ? answer.status?.stateHash : undefined));
      return hashes.length === 3 && hashes.every((hash) => hash !== undefined && hash === hashes[0]);
    });

  /** A start that is refused leaves one line that says why, and the data as it was. */
  function assertRefused(id: string, rule: string): void {
    const data = (): string[] =>
      treeFingerprint(inRoot(`${id}.data`), 'bytes').filter((line) => /data\.mdb|\.snap/.test(line));
    const before = data();
    const ran = runProcess(['node', 'start', '--config', trio.config(id)]);
    const fatal = (ran.stdout + ran.stderr).split('\n').filter((line) => line.includes('"fatal"'));
    assert.deepEqual([ran.code, fatal.map((line) => JSON.parse(line).rule), data()], [4, [rule], before]);
    for (const number of [1, 2, 3]) assert.equal((ran.stdout + ran.stderr).includes(keyText(number).trim()), false);
  }

  /** Starts a recovered or restored directory with a key, and reads every acknowledged write. */
  async function assertServes(dataDir: string, id: string, keyFile: string): Promise<void> {
    const server = await startNativeMember({
      ...{ program: BUILT_PROGRAM, dataDir: inRoot(dataDir), scratch: trio.root, clusterId: 'shop', generation: 2 },
      ...{ member: { id }, encryption: { keyCommand: `cat '${inRoot(keyFile)}'` } },
    });
    const [endpoint = ''] = server.endpoints;
    const alone = new RaftClient({ endpoints: [endpoint], insecureLoopback: true, dial: () => endpoint });
    try {
      const values: string[] = [];
      for await (const { value } of new KvClient(alone).range(Buffer.from('key/'), {
        ...TIME,
        level: { kind: 'linearizable' },
      }))
        values.push(Buffer.from(value).toString());
      assert.deepEqual(values.toSorted(), Array.from({ length: written }, (_, at) => `swordfish ${at}`).toSorted());
    } finally {
      alone.close();
      await server.stop();
    }
  }

  before(async () => {
    ensureBuilt();
    const settings = () => ({
      timing: 'calm',
      snapshot: { entries: 10, increments: 8 },
      limits: { compactionMargin: 0 },
    });
    trio = await NativeTrio.start(BIN, { settings });
    client = new RaftClient({ endpoints: trio.endpoints, tls: trio.tls, exactlyOnce: true });
    await write(25);
  });
  after(async () => {
    client?.close();
    await trio?.end();
  });

  it('are encrypted one by one while the others serve, each with a key of its own, and catch up by snapshot', async () => {
    for (const [at, id] of trio.names.entries()) {
      await trio.server(id)?.stop();
      useKeys(id, at + 1);
      assertRefused(id, 'not-encrypted');
      assert.equal(json('node', 'rekey', '--config', trio.config(id)).exit.code, 0);
      await write(45);
      await trio.run(id, BIN);
      await settled();
    }
    assert.equal(json('node', 'rekey', '--config', trio.config('n1')).exit.code, 4, 'not while it runs');
    assert.equal(json('snapshot', 'save', '-o', 'backup.snap', ...trio.words).exit.code, 0);
  });

  it('refuse a wrong key and no key, and take a new one beside the old', async () => {
    await trio.server('n1')?.kill();
    useKeys('n1', 2);
    assertRefused('n1', 'wrong-key');
    configure('n1', undefined);
    assertRefused('n1', 'wrong-key');
    useKeys('n1', 2, 1);
    await trio.run('n1', BIN);
    await settled();
  });

  it('give a backup that is restored with the key', async () => {
    fs.writeFileSync(inRoot('all.keys'), keyText(1, 2, 3));
    const restore = ['snapshot', 'restore', 'backup.snap', '--into', 'restored', '--id', 'r1', '--execute'];
    assert.equal(json(...restore).exit.code, 4);
    assert.equal(json(...restore, '--encryption-key-file', 'all.keys').exit.code, 0);
    await assertServes('restored', 'r1', 'all.keys');
  });

  it('give a backup that is proven only with the key', () => {
    const rehearse = (...words: string[]) => json<SnapshotRehearsal>('snapshot', 'rehearse', 'backup.snap', ...words);
    const locked = rehearse();
    assert.deepEqual([locked.exit.code, locked.data.server], [11, null]);
    const own = ['--check', `${process.execPath} ${BIN} kv put smoke done`];
    const { exit, data } = rehearse('--encryption-key-file', 'all.keys', ...own);
    const checks = data.checks.map(({ name, ok }) => `${name} ${ok}`);
    assert.deepEqual([exit.code, checks], [0, ['state true', 'write true', 'check true']], data.detail);
  });

  it('are recovered without any key, and serve every acknowledged write with it', async () => {
    await write(15);
    await Promise.all(trio.names.map((id) => trio.server(id)?.kill()));
    const planned = json<RecoveryPlan>(
      'recover',
      'plan',
      'n1.data',
      'n2.data',
      '-o',
      'plan.json',
      '--override',
      'quorum-present',
    );
    assert.equal(planned.exit.code, 0, planned.error?.message);
    const { source, outcome } = JSON.parse(fs.readFileSync(inRoot('plan.json'), 'utf8')) as RecoveryPlan;
    assert.equal(json('recover', 'rehearse', 'plan.json').exit.code, 11);
    assert.equal(json('recover', 'rehearse', 'plan.json', '--encryption-key-file', `${source}.keys`).exit.code, 0);
    const applied = json('recover', 'apply', 'plan.json', '--execute', '--confirm', 'shop');
    assert.equal(applied.exit.code, 0, applied.error?.message);
    await assertServes(`${source}.data`, outcome.memberId ?? '', `${source}.keys`);
    for (const entry of fs.readdirSync(trio.root, { recursive: true, withFileTypes: true }))
      if (entry.isFile())
        assert.equal(fs.readFileSync(path.join(entry.parentPath, entry.name)).includes('swordfish'), false, entry.name);
  });
});
