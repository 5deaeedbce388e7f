// No package has a Consul or Nomad that is new enough for raft-wal. Vault has the same library, so it judges what is written.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { StartedServer } from '../../src/engine/live/servers/child-server.ts';
import { rehearseSnapshot } from '../../src/engine/operations/rehearse/rehearse-snapshot.ts';
import { restoreSnapshot } from '../../src/engine/operations/restore/restore.ts';
import { VAULT_WAL } from '../../src/engine/products/hashicorp/log-store-setting.ts';
import { raftAppendTarget } from '../../src/engine/products/hashicorp/recover/raft-append.ts';
import { listRestoredEntries } from '../../src/engine/products/hashicorp/recover/restore.ts';
import { withoutLeaderRecords } from '../../src/engine/products/hashicorp/recover/vault-leader.ts';
import { startVault } from '../../src/engine/products/hashicorp/vault-server.ts';
import { writeWalStore } from '../../src/engine/products/hashicorp/write/wal-store.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { retry } from '../../src/engine/system/wait.ts';
import {
  decisionFor,
  failed,
  recover,
  removeAll,
  scratch,
  sourceAt,
} from '../engine/products/hashicorp/recover/recover-directory.ts';
import { hashicorpBinary, newerVault } from '../helpers/hashicorp-servers.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { WholeLog } from '../helpers/vault-logs.ts';

const storeSettings = new Map([[VAULT_WAL, 'true']]);

for (const [title, findBinary] of [
  ['Vault 1', () => hashicorpBinary('vault')],
  ['Vault 2', newerVault],
] as const)
  describe(`live: a log in raft-wal, with a real ${title}`, function () {
    this.timeout(180_000);
    let server: StartedServer | undefined;
    let [binary, token, key] = ['', '', ''];
    let [client, peer, moved] = [0, 0, 0];
    before(async function () {
      const found = findBinary();
      if ('missing' in found) return skipWithout(this, found.missing);
      ({ binary } = found);
      [client, peer, moved] = await freePorts(3);
    });
    afterEach(async () => {
      await server?.kill();
      removeAll();
    });

    async function ask(route: string, body?: object): Promise<Response> {
      const request = body && { method: 'PUT', body: JSON.stringify(body) };
      const answer = await fetch(`http://127.0.0.1:${client}/v1/${route}`, {
        ...request,
        headers: { 'X-Vault-Token': token },
      });
      assert.ok(answer.ok, `${route}: HTTP ${answer.status}`);
      return answer;
    }
    const call = async (route: string, body?: object) => JSON.parse((await (await ask(route, body)).text()) || '{}');

    async function start(dataDir: string, { port = peer, name = 'v1', isWal = true } = {}): Promise<void> {
      const isNew = !fs.existsSync(dataDir);
      const storageSettings = [`raft_wal = "${isWal}"`, 'performance_multiplier = 1'];
      server = await startVault({ binary, name, dataDir, ports: { client, peer: port, gossip: 0 }, storageSettings });
      if (isNew) {
        const made = await call('sys/init', { secret_shares: 1, secret_threshold: 1 });
        [token, key] = [made.root_token, made.keys[0]];
      }
      await call('sys/unseal', { key });
      await retry(() => call('sys/health'), { timeoutMs: 60_000, retryOn: () => true });
    }

    async function assertGoesOn(directory: string): Promise<void> {
      assert.deepEqual((await call('cubbyhole/before')).data, { value: 'kept' });
      await call('cubbyhole/after', { value: 'new' });
      await server!.kill();
      const { health, store } = sourceAt(directory).reading.report;
      assert.deepEqual([health, store], ['ok', 'raft-wal']);
    }

    it('is opened again after a configuration entry was appended, and has every write', async () => {
      const dataDir = path.join(scratch(), 'v1');
      await start(dataDir);
      await call('cubbyhole/before', { value: 'kept' });
      await server!.kill();

      const source = sourceAt(dataDir);
      assert.equal(source.reading.report.store, 'raft-wal');
      const selfAddress = `127.0.0.1:${moved}`;
      const result = await recover(source, decisionFor(source, { serverId: 'v1', selfAddress }), raftAppendTarget);
      assert.deepEqual([result.draft.kind, failed(result.checks)], ['raft-append', []]);

      await start(result.directory, { port: moved });
      const { servers } = (await call('sys/storage/raft/configuration')).data.config;
      assert.deepEqual(
        servers.map(({ address }: { address: string }) => address),
        [selfAddress],
      );
      await assertGoesOn(result.directory);
    });

    it('is what a restore and its rehearsal write for a server with that setting', async () => {
      await start(path.join(scratch(), 'v1'));
      await call('cubbyhole/before', { value: 'kept' });
      const [file, into, rehearsals] = [path.join(scratch(), 'night.snap'), path.join(scratch(), 'new'), scratch()];
      fs.writeFileSync(file, Buffer.from(await (await ask('sys/storage/raft/snapshot')).arrayBuffer()));
      await server!.kill();

      let rehearsed = '';
      const { verdict, detail } = await rehearseSnapshot({
        file,
        storeSettings,
        binary,
        program: { name: 'raft-inspector', version: '0' },
        scratch: rehearsals,
        token: () => token,
        unsealCommand: `${binary} operator unseal ${key}`,
        async whileServing() {
          rehearsed = sourceAt(path.join(rehearsals, fs.readdirSync(rehearsals)[0], 'data')).reading.report.store;
        },
      });
      assert.deepEqual([verdict, rehearsed], ['pass', 'raft-wal'], detail);

      const member = { name: undefined, id: 'v1', addresses: [`127.0.0.1:${peer}`], bumpRevision: null };
      await restoreSnapshot({ file, into, ...member, storeSettings, overrides: [], now: new Date(), act: true });
      await start(into);
      await assertGoesOn(into);
    });

    it('is applied from sealed segments that were written here', async () => {
      const [source, into] = [path.join(scratch(), 'v1'), path.join(scratch(), 'new')];
      await start(source, { isWal: false });
      const after = (await call('sys/leader')).raft_applied_index;
      for (let at = 0; at < 40; at++) await call(`cubbyhole/${at}`, { value: 'x'.repeat(500) });
      await call('cubbyhole/before', { value: 'kept' });
      await server!.kill();

      const whole = new WholeLog(source);
      const log = withoutLeaderRecords(whole.between(after));
      await whole.restore(after, undefined, into);
      fs.rmSync(path.join(into, 'raft/raft.db'));
      const entries = listRestoredEntries(log);
      writeWalStore(path.join(into, 'raft/wal'), { currentTerm: log.last.term, after, entries }, new Date(), 4096);
      assert.ok(fs.readdirSync(path.join(into, 'raft/wal')).length > 5);
      await start(into, { name: 'bao-1' });
      assert.equal((await call('cubbyhole?list=true')).data.keys.length, 41);
      await assertGoesOn(into);
    });
  });
