import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { findIsolationObstacle } from '../../../src/engine/live/servers/isolation.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { ensureBuilt } from '../../helpers/cli.ts';
import { hashicorpBinary, HashicorpServers } from '../../helpers/hashicorp-servers.ts';
import { until } from '../../helpers/lab.ts';
import { skipSaying, skipWithout } from '../../helpers/skip-without.ts';
import { tool } from './stores.ts';

describe('live: the proof of a backup of Vault', function () {
  this.timeout(240_000);
  const cleanups: (() => unknown)[] = [];
  const at = (name: string): string => path.join(vault.root, name);
  let binary: string;
  let vault: HashicorpServers;
  let key: string;
  let words: string[];

  function rehearse(code: number, unsealKey: string): void {
    const request = `{ method: "PUT", body: JSON.stringify({ key: "${unsealKey}" }) }`;
    const unseal = `'${process.execPath}' -e 'fetch(process.env.VAULT_ADDR + "/v1/sys/unseal", ${request}).then((r) => process.exit(r.ok ? 0 : 2))'`;
    const flags = ['--binary', binary, '--unseal-command', unseal, '--token-file', at('token')];
    tool(['snapshot', 'rehearse', '--repo', at('repo'), '--history', at('drills'), ...flags], code);
  }

  function readProof(): { ok: boolean | null; detail: string } {
    const { checks } = tool(['snapshot', 'list', '--repo', at('repo')]).data.protection;
    return checks.find(({ name }: any) => name === 'restore');
  }

  async function rekey(): Promise<string> {
    const { nonce } = await vault.call(0, '/v1/sys/rekey/init', { secret_shares: 1, secret_threshold: 1 });
    return ((await vault.call(0, '/v1/sys/rekey/update', { key, nonce }))['keys'] as string[])[0]!;
  }

  beforeEach(async function () {
    const found = hashicorpBinary('vault');
    if ('missing' in found) return skipWithout(this, found.missing);
    const obstacle = await findIsolationObstacle();
    if (obstacle !== null) return skipSaying(this, obstacle);
    ensureBuilt();
    ({ binary } = found);
    vault = await HashicorpServers.start('vault', binary, null, 0, 'plain', { size: 1, isQuick: true });
    cleanups.push(() => vault.end());
    key = vault['unsealKey'];
    fs.writeFileSync(at('token'), vault.token!);
    words = ['--repo', at('repo'), '--endpoint', vault.endpoints[0]!, '--token-file', at('token')];
  });
  afterEach(async () => {
    for (const cleanUp of cleanups.splice(0).toReversed()) await cleanUp();
  });

  it('ends with a rekey also where only snapshots are stored', async () => {
    tool(['snapshot', 'save', ...words]);
    rehearse(0, key);
    await vault.stop(0);
    await vault.restart(0);
    await until('an active Vault', async () => (await vault.call(0, '/v1/sys/leader'))['is_self'] === true, 60_000);
    tool(['snapshot', 'save', ...words]);
    assert.equal(readProof().ok, true);
    await rekey();
    tool(['snapshot', 'save', ...words]);
    assert.match(readProof().detail, /keys of the seal/);
  });

  it('outlasts a later snapshot, ends with a rekey, and stores no key', async () => {
    const shipper = new RunningCli(['snapshot', 'follow', vault.directory(0), ...words, '--timeout', '5m']);
    cleanups.push(() => (shipper.kill(), shipper.ended));
    await until('a snapshot', async () => shipper.stdout.includes('"snapshot"'), 60_000);
    rehearse(0, key);
    tool(['snapshot', 'save', ...words]);
    assert.equal(readProof().ok, true);

    const newKey = await rekey();
    await until('the end of the proof', async () => readProof().detail.includes('keys of the seal'), 60_000);
    rehearse(3, key);
    assert.equal(readProof().ok, null);
    rehearse(0, newKey);
    assert.equal(readProof().ok, true);
    for (const name of fs.readdirSync(at('repo/history/rehearsal'))) {
      const text = fs.readFileSync(at(`repo/history/rehearsal/${name}`), 'utf8');
      assert.ok(![key, newKey, vault.token!].some((secret) => text.includes(secret)), name);
    }
  });
});
