// A real OpenBao judges what a replay does with a rejected transaction that began before the snapshot.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { VaultCommands } from '../../src/engine/products/hashicorp/disk/vault-replay.ts';
import { listRestoredEntries } from '../../src/engine/products/hashicorp/recover/restore.ts';
import { withoutLeaderRecords } from '../../src/engine/products/hashicorp/recover/vault-leader.ts';
import { startVault } from '../../src/engine/products/hashicorp/vault-server.ts';
import { writeBoltStore } from '../../src/engine/products/hashicorp/write/bolt-store.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { until } from '../helpers/lab.ts';
import { skipSaying } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { readStored, WholeLog } from '../helpers/vault-logs.ts';

type Call = (route: string, body?: object) => Promise<any>;

describe('a rejected transaction of OpenBao that spans a snapshot', function () {
  this.timeout(200_000);
  const binary = process.env['RAFT_INSPECTOR_OPENBAO'] ?? '';
  let root: string;
  let made: { keys: string[]; root_token: string } | undefined;

  before(function () {
    root = temporaryDirectory('raft-inspector-conflicts-');
    if (binary === '') skipSaying(this, 'no package has OpenBao, and RAFT_INSPECTOR_OPENBAO names no program');
  });
  after(() => fs.rmSync(root, { recursive: true }));

  /** Starts a server, initialises it the first time, and waits until it is active. */
  async function withServer(dataDir: string, work: (call: Call) => Promise<void> = async () => {}): Promise<void> {
    const [client = 0, peer = 0] = await freePorts(2);
    const server = await startVault({
      binary,
      name: 'bao-1',
      dataDir,
      ports: { client, peer, gossip: 0 },
      configFile: `${dataDir}.hcl`,
      storageSettings: ['performance_multiplier = 1'],
      readyMs: 60_000,
    });
    const call: Call = async (route, body) => {
      const request = body && { method: 'POST', body: JSON.stringify(body) };
      const headers = { 'x-vault-token': made?.root_token ?? '' };
      const answer = await fetch(`${server.endpoints[0]}/v1/${route}`, { ...request, headers });
      const text = await answer.text();
      return answer.ok ? JSON.parse(text || '{}') : null;
    };
    try {
      made ??= await call('sys/init', { secret_shares: 1, secret_threshold: 1 });
      await call('sys/unseal', { key: made!.keys[0] });
      await until('an active node', () => call('sys/health'), 60_000);
      await work(call);
    } finally {
      await server.stop();
    }
  }

  it('stays rejected in a restore, although the server alone would apply it', async () => {
    const original = path.join(root, 'original');
    fs.mkdirSync(original);
    await withServer(original, async (call) => {
      await call('sys/mounts/secret', { type: 'kv', options: { version: '2' } });
      await until('the engine', () => call('secret/data/first', { data: { a: 1 } }), 60_000);
      for (let round = 0; round < 20; round++)
        await Promise.all([2, 3, 4, 5].map((count) => call('secret/config', { max_versions: count })));
    });
    const whole = new WholeLog(original);
    const secrets = (state: Map<string, Buffer>) => new Map([...state].filter(([key]) => key.startsWith('logical/')));
    assert.deepEqual(secrets(whole.stateAt(whole.entries.length)), secrets(readStored(original)));
    const rejected = whole.rejected.at(-1);
    assert.ok(rejected !== undefined, 'no transaction was rejected');
    const keys = new VaultCommands().writesOf(whole.entries[rejected - 1]!)!.map(({ key }) => key);
    const valuesIn = (state: Map<string, Buffer>) => keys.map((key) => state.get(key));
    const log = whole.between(rejected - 1, rejected);

    const restored = path.join(root, 'restored');
    assert.deepEqual(await whole.restore(rejected - 1, log, restored), []);
    await withServer(restored);
    assert.deepEqual(valuesIn(readStored(restored)), valuesIn(whole.stateAt(rejected)));

    const alone = path.join(root, 'alone');
    await whole.restore(rejected - 1, undefined, alone);
    fs.rmSync(path.join(alone, 'raft/raft.db'));
    writeBoltStore(path.join(alone, 'raft/raft.db'), log.last.term, listRestoredEntries(withoutLeaderRecords(log)));
    await withServer(alone);
    assert.notDeepEqual(valuesIn(readStored(alone)), valuesIn(whole.stateAt(rejected)));
  });
});
