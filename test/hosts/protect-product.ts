// One `snapshot follow` on the laptop goes through every fault in turn, while a client writes.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { issueClient } from '../../src/engine/raft/adapters/certificates.ts';
import { pause } from '../helpers/pause.ts';
import { METRICS, readCompleteMs, readEvents, readLedger, startClient } from './backup-helpers.ts';
import { type Bed, type Running, useBed, waitFor } from './bed/bed.ts';
import { callApi, keepFailedServers } from './bed/products/hashicorp.ts';
import { UNSEAL_KEY_FILE } from './bed/products/vault.ts';
import { previewAndExecute } from './run-helpers.ts';

type Product = 'etcd' | 'consul' | 'nomad' | 'vault';

const REPO = ['--repo', 'volume/repo'];
const KEY = ['--identity', 'key.txt'];

/** Each returns a new token with the rights that the guide names, and the function that revokes it. */
const TOKENS: Record<string, (bed: Bed, name: string) => Promise<[string, () => Promise<unknown>]>> = {
  async consul(bed, Name) {
    await callApi(bed, 1, 'acl/policy', { Name, Rules: 'acl = "write"\nagent_prefix "" { policy = "read" }' });
    const made = await callApi<any>(bed, 1, 'acl/token', { Policies: [{ Name }] });
    return [made.SecretID, () => callApi(bed, 1, `acl/token/${made.AccessorID}`, { Policies: [] })];
  },
  async nomad(bed, Name) {
    const setRules = (Rules: string) => callApi(bed, 1, `acl/policy/${Name}`, { Name, Rules });
    await setRules('agent { policy = "read" }\noperator { capabilities = ["snapshot-save"] }');
    const made = await callApi<any>(bed, 1, 'acl/token', { Type: 'client', Policies: [Name] });
    return [made.SecretID, () => setRules('agent { policy = "deny" }')];
  },
  async vault(bed, name) {
    await callApi(bed, 1, `sys/policies/acl/${name}`, {
      policy: 'path "sys/storage/raft/snapshot" { capabilities = ["read"] }',
    });
    const token = (await callApi<any>(bed, 1, 'auth/token/create', { policies: [name], period: '1h' })).auth
      .client_token;
    return [token, () => callApi(bed, 1, 'auth/token/revoke', { token })];
  },
};

export function describeProtection(product: Product): void {
  describe(`snapshot follow --host, on ${product}`, function () {
    this.timeout(400_000);
    this.bail(true);
    const theBed = useBed({ product });
    const unseal = product === 'vault' ? ['--unseal-command', `vault write sys/unseal key=- <${UNSEAL_KEY_FILE}`] : [];
    let bed: Bed;
    let shipper: Running;
    let writer: Running;
    let recipient: string;
    let issued = 0;
    let revoke: () => Promise<unknown>;

    /** Returns the function that ends the new credentials. A certificate can only run out. */
    async function issueCredentials(seconds = 86_400): Promise<() => Promise<unknown>> {
      if (product !== 'etcd') {
        const [token, end] = await TOKENS[product]!(bed, `backup-${++issued}`);
        fs.writeFileSync(bed.laptopPath('token'), token);
        return end;
      }
      const endsAtMs = Date.now() + seconds * 1000;
      const made = await issueClient(
        JSON.parse(bed.secret('authority')),
        { clusterId: 'staging', name: 'backup' },
        { days: seconds / 86_400 },
      );
      fs.writeFileSync(bed.laptopPath('backup.crt'), made.certificatePem);
      fs.writeFileSync(bed.laptopPath('backup.key'), made.privateKeyPem);
      return () => pause(endsAtMs + 1000 - Date.now());
    }

    function start(): void {
      const credentials =
        product === 'etcd' ? ['--cert', 'backup.crt', '--key', 'backup.key'] : ['--token-file', 'token'];
      const tasks = ['--snapshot-every', '20s', '--keep', '2', '--rehearse-every', '1h', ...KEY, ...unseal];
      const rest = ['--recipient', recipient, '--metrics', METRICS, '--timeout', '30m', ...credentials];
      if (product === 'vault') rest.push('--rehearse-token-file', 'root.token');
      shipper = bed.spawnCli(['snapshot', 'follow', ...bed.hostFlags(), ...REPO, ...tasks, ...rest]);
    }

    async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
      const failure = await waitFor(what, async () => shipper.hasEnded || holds(), 150_000, 300).then(() => '', String);
      assert.ok(failure === '' && !shipper.hasEnded, `${what}: ${failure}\n${shipper.stdout}${shipper.stderr}`);
    }

    function untilEvent(name: string, sinceMs = 0): Promise<void> {
      return until(name, () =>
        readEvents(shipper).some(({ event, time }) => event === name && Date.parse(time) >= sinceMs),
      );
    }

    /** Waits for a new write, and then until the backup is called complete beyond it. */
    async function untilComplete(): Promise<void> {
      const sinceMs = Date.now();
      await until('a write', () => (readLedger(writer).at(-1)?.atMs ?? 0) > sinceMs + 500);
      const { atMs } = readLedger(writer).at(-1)!;
      await until('a complete backup', async () => (await readCompleteMs(bed)) > atMs);
    }

    function findReadHost(): number {
      return Number(/-(\d):/.exec(readEvents(shipper).findLast(({ event }) => event === 'reading').member)![1]);
    }

    before(async () => {
      bed = theBed();
      const identity = await generateX25519Identity();
      recipient = await identityToRecipient(identity);
      fs.writeFileSync(bed.laptopPath('key.txt'), identity);
      fs.writeFileSync(bed.laptopPath('root.token'), bed.secret('token'));
      // A small value lies in one page, and a large one continues in further pages.
      writer = startClient(bed, 'write', { perSecond: 20, valueBytes: product === 'consul' ? 5000 : 200 });
      revoke = await issueCredentials(30);
      start();
    });

    it('reads renewed credentials', async () => {
      await untilComplete();
      await issueCredentials();
      await revoke();
      for (const n of bed.members) await bed.dropSsh(n);
      await untilEvent('snapshot', Date.now());
      await untilComplete();
    });

    it('prunes, proves a restore, and lets doctor say so', async () => {
      await untilEvent('pruned');
      await untilEvent('rehearsed');
      await waitFor('a good verdict', async () => {
        const { code, stdout } = await bed.cli(['doctor', ...REPO, '--json']);
        const { protection } = JSON.parse(stdout).data;
        assert.equal(code, 0, stdout);
        assert.ok(protection.provenAt !== null && protection.lossMs < 60_000, stdout);
        assert.match(protection.needs[0], /private age key/);
      });
    });

    it('leaves a member that is cut off from its peers', async () => {
      // Autopilot can remove the member after it is back. The cluster would then not survive the loss of a host.
      await keepFailedServers(bed);
      const n = findReadHost();
      const peers = bed.members.filter((other) => other !== n).map((other) => bed.address(other));
      await bed.root(n, 'for peer; do ip route replace blackhole "$peer"; done', ...peers);
      await untilComplete();
      assert.notEqual(findReadHost(), n, 'it has called the backup complete on the word of that member');
      await bed.root(n, 'ip route flush type blackhole');
      await bed.waitHealthy();
    });

    it('goes on after its ssh connection is dropped', async () => {
      await bed.dropSsh(findReadHost());
      await untilComplete();
      await until('the sockets of earlier connections to be removed', async () => {
        const sockets = await bed.client(['sh', '-c', 'ls "${TMPDIR:-/tmp}"/raft-ssh-*']);
        return sockets.trim().split('\n').length <= bed.members.length;
      });
    });

    it('waits for a repository that has vanished, and begins no other', async () => {
      await bed.client(['sh', '-c', 'mv volume away && mkdir -p volume']);
      const goneAtMs = Date.now();
      await until('a warning', () => shipper.stdout.includes('has vanished'));
      await pause(6000);
      assert.ok((await readCompleteMs(bed)) <= goneAtMs);
      assert.equal(await bed.client(['find', 'volume', '-type', 'f']), '');
      await bed.client(['sh', '-c', 'rm -r volume && mv away volume']);
      await untilComplete();
    });

    it('changes the member when a host is lost', async () => {
      const n = findReadHost();
      await bed.powerOff(n);
      await untilComplete();
      assert.notEqual(findReadHost(), n);
    });

    it('continues after it is killed, while that host is still off', async () => {
      await shipper.kill();
      start();
      await untilEvent('resumed');
      await untilComplete();
    });

    it('gives back every write that was acknowledged before the time that it called complete', async () => {
      await Promise.all(bed.members.map((n) => bed.powerOff(n)));
      const completeMs = await readCompleteMs(bed);
      await Promise.all([shipper.kill(), writer.kill()]);
      await Promise.all(bed.members.map((n) => bed.wipe(n)));
      const result = await previewAndExecute(bed, 'restore', [...REPO, ...KEY, ...unseal]);
      assert.equal(result.code, 0, result.said);
      const served = new Set(JSON.parse((await startClient(bed, 'list', { timeoutMs: 60_000 }).ended).stdout));
      const ledger = readLedger(writer);
      const promised = ledger.filter(({ atMs }) => atMs < completeMs);
      assert.ok(promised.length > 100);
      assert.deepEqual(
        promised.filter(({ key }) => !served.has(key)),
        [],
      );
      console.log(`      ${ledger.length} acknowledged, ${promised.length} called complete, ${served.size} restored`);
    });
  });
}
