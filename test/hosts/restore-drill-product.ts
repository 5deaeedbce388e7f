// Restore drills on three spares, beside a production cluster that takes writes and has the same template of settings.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import type { Context } from 'mocha';
import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import { pause } from '../helpers/pause.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { readEvents, readLedger, startClient } from './backup-helpers.ts';
import { type Bed, LAPTOP, type Running, useBed, waitFor } from './bed/bed.ts';
import { BOOT_DIRECTORY } from './bed/disk.ts';
import { callApi } from './bed/products/hashicorp.ts';
import { connects, countPackets, firewallMissing } from './cut-helpers.ts';
import { ownFlags } from './recover-product.ts';
import { previewAndExecute } from './run-helpers.ts';

type Product = 'etcd' | 'consul' | 'nomad' | 'vault' | 'native';

const SPARES = [4, 5, 6];
/** Each key of production begins with this. Vault and Nomad encrypt their values, but not their keys. */
const MARKER = `production-${randomBytes(6).toString('hex')}-`;
/** A second address of the laptop, at which the stand-in for the backend of Vault's leases listens. */
const BACKEND = '10.77.0.50';
const LEASE_SECONDS = 25;

/** Each reads the first key with the product's own client, at the address that the drill gives it. */
const CHECKS: Record<Product, string> = {
  etcd: `etcdctl get ${MARKER}0 | grep -q ${MARKER}`,
  consul: `consul kv get ${MARKER}0`,
  nomad: `nomad var get ${MARKER}0`,
  vault: `vault read secret/${MARKER}0`,
  native: 'raft-inspector member list --endpoint "$RAFT_INSPECTOR_ENDPOINTS" --profile staging',
};
/** Keeps the copy until the test has looked at it. */
const HOLD = 'touch checking; until [ -e seen ]; do sleep 0.05; done';

/** @param depth `short` runs one drill. */
export function describeRestoreDrill(product: Product, depth: 'short' | 'full'): void {
  describe(`drill run restore beside production, on ${product}`, function () {
    this.timeout(400_000);
    this.bail(true);
    before(function (this: Context) {
      skipWithout(this, firewallMissing());
    });
    const theBed = useBed({ product, spares: 3 });
    const source = ['--repo', 'repo'];
    const counters: (() => Promise<number>)[] = [];
    const filesBefore: string[] = [];
    let bed: Bed;
    let writer: Running;
    let shipper: Running | null = null;
    let backend: Running;
    let command: string[];

    // The certificate that --ca-key issues for a member of a new generation stays on its host.
    const listFiles = (n: number): Promise<string> =>
      bed.root(n, 'find "$1" /etc -type f ! -name "*-g[0-9].crt" -exec cksum {} + | sort', bed.installer.dataDir);
    const readCounters = (): Promise<number[]> => Promise.all(counters.map((read) => read()));

    /** Brings the repository up to date. The log of the embedded engine is not shipped, so it gets a snapshot. */
    async function ship(): Promise<void> {
      if (product === 'native') {
        const { code, stderr } = await bed.cli(['snapshot', 'save', ...bed.hostFlags(), '--repo', 'repo']);
        return assert.equal(code, 0, stderr);
      }
      shipper ??= bed.spawnCli(['snapshot', 'follow', ...bed.hostFlags(), '--repo', 'repo', '--timeout', '30m']);
      const sinceMs = Date.now();
      await waitFor('a backup that is up to date', async () => {
        assert.ok(!shipper!.hasEnded && readEvents(shipper!).length > 0, shipper!.stdout + shipper!.stderr);
        const startedMs = Date.now();
        const { stdout } = await bed.cli(['doctor', '--repo', 'repo', '--json']);
        return startedMs - (JSON.parse(stdout).data.protection.lossMs ?? Infinity) > sinceMs;
      });
    }

    async function stopShipping(): Promise<void> {
      await shipper?.kill('SIGTERM');
      shipper = null;
    }

    async function listCopy(): Promise<Set<string>> {
      if (product === 'native') return new Set(Object.keys(await bed.readAll(4)));
      return waitFor('the keys of the copy', async () => {
        const endpoints = [bed.endpoint(await findActive())];
        return new Set<string>(
          JSON.parse((await startClient(bed, 'list', { endpoints, prefix: MARKER }).ended).stdout),
        );
      });
    }

    /** A standby of Vault redirects. */
    async function findActive(): Promise<number> {
      if (product !== 'vault') return 4;
      const { leader_address: leader } = await callApi<{ leader_address: string }>(bed, 4, 'sys/leader');
      return SPARES.find((n) => bed.endpoint(n) === leader)!;
    }

    /** Returns once the first check has passed. The client's clock starts when the drill announces the download. */
    async function startDrill(): Promise<{ running: Running; startedAtMs: number; healthyAtMs: number }> {
      for (const name of ['checking', 'seen']) fs.rmSync(bed.laptopPath(name), { force: true });
      const running = bed.spawnCli(command);
      const until = async (what: string, holds: () => boolean | Promise<boolean>, everyMs: number): Promise<void> => {
        const waiting = waitFor(what, async () => running.hasEnded || holds(), 120_000, everyMs);
        const failure = await waiting.then(() => '', String);
        assert.ok(failure === '' && !running.hasEnded, `${what}: ${failure}\n${running.stderr}${running.stdout}`);
      };
      await until('the download', () => / download$/m.test(running.stderr), 10);
      const startedAtMs = Date.now();
      const port = Number(bed.endpoint(6).split(':').at(-1));
      // A client that began before all servers listen would spend seconds on its own retries.
      for (const n of SPARES) await until('the servers', () => connects(bed, LAPTOP, bed.address(n), port), 200);
      await until('three healthy voters', () => bed.installer.checkHealth(bed, SPARES).then(() => true), 200);
      const healthyAtMs = Date.now();
      await until('the checks', () => fs.existsSync(bed.laptopPath('checking')), 20);
      return { running, startedAtMs, healthyAtMs };
    }

    /** @param meanwhile Runs while the drill waits in its last check. */
    async function drill(meanwhile?: () => Promise<void>): Promise<DrillRecord> {
      const { running, startedAtMs, healthyAtMs } = await startDrill();
      const served = await listCopy();
      await meanwhile?.();
      const seenAtMs = Date.now();
      fs.writeFileSync(bed.laptopPath('seen'), '');
      const { code, stdout, stderr } = await running.ended;
      assert.equal(code, 0, stderr + stdout);
      const record = JSON.parse(stdout).data as DrillRecord;
      assert.deepEqual([record.verdict, record.restore?.cut?.isProven], ['pass', true], stdout);

      const ledger = readLedger(writer);
      const lastAtMs = Math.max(...ledger.filter(({ key }) => served.has(key)).map(({ atMs }) => atMs));
      const client = { rtoMs: seenAtMs - startedAtMs, rpoMs: Math.max(0, startedAtMs - lastAtMs) };
      const cutMs = record.phases.find(({ name }) => name === 'cut off')?.durationMs;
      console.log(
        `      RTO ${record.rtoMs} ms, by the client ${client.rtoMs} ms (three voters after ${healthyAtMs - startedAtMs} ms); ` +
          `RPO ${record.rpoMs} ms, by the client ${client.rpoMs} ms; the cut took ${cutMs} ms`,
      );
      assert.ok(Math.abs(record.rtoMs! - client.rtoMs) <= client.rtoMs / 10);
      assert.ok(Math.abs(record.rpoMs! - client.rpoMs) <= 2000);
      const missing = ledger.filter(({ key, atMs }) => atMs < startedAtMs - record.rpoMs! - 1000 && !served.has(key));
      assert.deepEqual(missing, []);
      assert.ok(ledger.at(-1)!.atMs > seenAtMs, 'production has taken writes throughout');

      assert.deepEqual(await readCounters(), Array(counters.length).fill(0));
      for (const [at, n] of SPARES.entries()) {
        assert.deepEqual(await bed.findText(n, MARKER), []);
        assert.equal(await listFiles(n), filesBefore[at]);
        assert.equal(await bed.root(n, 'nft list ruleset'), '');
        assert.equal((await bed.tryRoot(n, `systemctl is-enabled ${bed.installer.service}`)).stdout, 'disabled\n');
      }
      return record;
    }

    async function startBackend(): Promise<void> {
      await bed.root(LAPTOP, `ip address add ${BACKEND}/24 dev eth0`);
      backend = bed.spawnOnLaptop(['node', path.join(import.meta.dirname, 'lease-backend.mjs'), BACKEND, '8500']);
      await backend.waitForOutput(/listening/);
      await callApi(bed, 1, 'sys/mounts/stand-in', { type: 'consul' });
      await callApi(bed, 1, 'stand-in/config/access', { address: `${BACKEND}:8500`, token: 'stand-in' });
      await callApi(bed, 1, 'stand-in/roles/app', { consul_policies: ['app'], ttl: `${LEASE_SECONDS}s` });
    }

    /** Leaves a backup with a lease that is still valid. */
    async function shipLease(): Promise<void> {
      await ship();
      const endsAtMs = Date.now() + LEASE_SECONDS * 1000;
      await callApi(bed, 1, 'stand-in/creds/app');
      await ship();
      await stopShipping();
      assert.ok(Date.now() < endsAtMs - 5000);
    }

    const listCallers = (): string[] => [...new Set(backend.stdout.match(/^[\d.]+(?= DELETE)/gm))];
    const isProduction = (address: string): boolean => bed.members.some((n) => bed.address(n) === address);

    before(async () => {
      bed = theBed();
      const nativeClient = path.join(import.meta.dirname, 'bed/products/native-client.mjs');
      writer =
        product === 'native'
          ? bed.spawnOnLaptop(['node', nativeClient, bed.endpoint(1), 'write', MARKER])
          : startClient(bed, 'write', { prefix: MARKER, perSecond: 10, clients: 1 });
      await writer.waitForOutput(new RegExp(`^${MARKER}0 `));
      if (product === 'vault') await startBackend();
      const spares = SPARES.map((n) => bed.address(n));
      for (const n of bed.members) counters.push(await countPackets(bed, n, spares));
      if (product === 'vault') counters.push(await countPackets(bed, LAPTOP, spares, BACKEND));
      for (const n of SPARES) filesBefore.push(await listFiles(n));
      await ship();
      source.push(...ownFlags(bed));
      const checks = ['--check', CHECKS[product], '--check', HOLD];
      command = ['drill', 'run', 'restore', ...source, ...bed.hostFlags(SPARES), ...checks, '--json'];
      const { code, stdout, stderr } = await bed.cli(command);
      assert.equal(code, 0, stderr + stdout);
      command.push('--execute', '--confirm', JSON.parse(stdout).data.confirm);
    });

    it('passes while the repository is being fed, reaches nothing, and leaves nothing', async () => {
      await drill();
    });

    if (depth === 'short') return;

    it('measures the age of a backup that is no longer fed', async () => {
      await (product === 'vault' ? shipLease() : ship().then(stopShipping));
      await pause(3000);
      const { rpoMs } = await drill(async () => {
        for (const n of SPARES) assert.notDeepEqual(await bed.findText(n, MARKER), [], 'the search finds a copy');
        if (product !== 'vault') return;
        for (const n of SPARES) assert.equal((await callApi<any>(bed, n, 'sys/seal-status')).sealed, false);
        const active = await findActive();
        const failure = new RegExp(`failed to revoke lease.*${BACKEND}:8500`);
        await waitFor('the copy to try to revoke the lease', async () => failure.test(await bed.log(active, 500)));
      });
      assert.ok(rpoMs! > 3000);
      if (product === 'vault') assert.ok(listCallers().every(isProduction), backend.stdout);
    });

    it('keeps the cut when it is killed and a spare reboots, and then cleans up and passes', async () => {
      const { running } = await startDrill();
      await running.killGroup('SIGKILL');
      fs.writeFileSync(bed.laptopPath('seen'), '');
      const unit = `${bed.installer.service}.service`;
      const link = `${BOOT_DIRECTORY.systemd}/${unit}`;
      await bed.root(4, 'ln -s "$1" "$2"', `/usr/lib/systemd/system/${unit}`, link);
      await bed.powerOff(4);
      await bed.powerOn(4);
      await bed.installer.afterStart?.(bed, 4);
      await bed.waitHealthy(SPARES);
      await bed.root(4, 'rm "$1"', link);
      const user = (await bed.root(4, 'systemctl show --value -p User "$1"', unit)).trim();
      for (const n of SPARES) assert.ok(!(await connects(bed, n, bed.address(1), 22, user)), bed.name(n));
      assert.deepEqual(await readCounters(), Array(counters.length).fill(0));
      await drill();
      await bed.waitHealthy();
    });

    if (product !== 'vault') return;

    it('has a control: without the cut, the same backup reaches production and revokes the lease', async () => {
      const result = await previewAndExecute(
        bed,
        'restore',
        [...source, '--override', 'joins-other-cluster', '--override', 'original-serves'],
        SPARES,
      );
      await waitFor(`a call of the copy\n${result.said}`, () => listCallers().some((each) => !isProduction(each)));
      const counts = await readCounters();
      console.log(`      packets at production and at the backend: ${counts.join(', ')}`);
      assert.ok(counts.at(-1)! > 0 && counts.slice(0, -1).some((count) => count > 0));
    });
  });
}
