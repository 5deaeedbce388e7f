import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import path from 'node:path';
import { splitKey, UsageCounter } from '../../../../src/engine/disk/snapshots/usage.ts';
import type { UsageRow } from '../../../../src/engine/model/snapshot-file.ts';
import { verifyOne } from '../../../../src/engine/operations/snapshot/one-snapshot.ts';
import { KeyUsage } from '../../../../src/engine/products/etcd/snapshot/usage.ts';
import { countVaultEntry } from '../../../../src/engine/products/hashicorp/snapshot/usage.ts';
import { CORPUS } from '../../../helpers/corpus.ts';

const HASH = crypto.createHash('sha256').update('token').digest('hex');
const MOUNT = '7a29ad68-dcce-ccfc-12e2-d9dc53286629';

const show = (rows: readonly UsageRow[]) => rows.map(({ type, prefix, count }) => `${type} ${prefix} ${count}`).sort();
const read = async (file: string) => (await verifyOne(path.join(CORPUS, file), { countsUsage: true })).report;

describe('what fills a snapshot', () => {
  it('counts the dispatched jobs of a real Nomad by their parent', async () => {
    const rows = show((await read('../snapshots/nomad-dispatched.snap')).usage!);
    for (const row of [
      'Job report/dispatch-* 120',
      'Job data: resize/dispatch-* 30',
      'Job report 1',
      'Variables app/db/ 1',
    ])
      assert.ok(rows.includes(row), row);
  });

  it('adds up to the parts of a real etcd and a real Consul', async () => {
    for (const [file, part, type] of [
      ['etcd/snapshot-files-34/good.snap.db.gz', 'key', 'revisions'],
      ['consul/snapshot-archives-187/good.snap', 'KVS', 'KVS'],
    ] as const) {
      const { parts, usage } = await read(file);
      const [whole, top] = [parts.find((each) => each.type === part)!, usage!.find((each) => each.type === type)!];
      assert.deepEqual([top.count, top.bytes], [whole.count, whole.bytes]);
      assert.ok(usage!.some((each) => each.type === type && each.prefix.endsWith('/')));
    }
  });

  it("names Vault's leases by the path that created them, and stops above every id", () => {
    const counter = new UsageCounter();
    for (const key of [
      `sys/expire/id/auth/ci/login/h${HASH}`,
      `sys/expire/id/auth/ci/login/h${HASH.slice(1)}.ns`,
      `namespaces/${MOUNT}/sys/expire/id/database/creds/ro/QxGnKsPbXuLtEwMzRcVyHdJa`,
      `sys/expire/token/h${HASH}/h${HASH}`,
      `sys/token/id/h${HASH}`,
      `sys/token/parent/h${HASH}/h${HASH}`,
      `auth/${MOUNT}/secret_id/${HASH}/${HASH}`,
      `logical/${MOUNT}/QxGnKsPbXuLtEwMzRcVyHdJa/response`,
    ])
      countVaultEntry(counter, Buffer.from(key), 100);
    assert.deepEqual(show(counter.end()), [
      `auth method auth/${MOUNT}/secret_id/ 1`,
      'child tokens sys/token/parent/ 1',
      'leases  3',
      'leases auth/ci/login/ 2',
      `leases namespaces/${MOUNT}/database/creds/ro/ 1`,
      'leases of tokens sys/expire/token/ 1',
      `secrets engine logical/${MOUNT}/ 1`,
      'tokens sys/token/id/ 1',
    ]);
  });

  it('shows of any other key neither its end nor a part that may be a secret', () => {
    for (const [key, prefix] of Object.entries({
      [`vault/sys/token/parent/${HASH.slice(0, 40)}/x`]: 'vault/sys/token/parent/',
      [`sessions/${MOUNT}/data`]: 'sessions/',
      'tokens/hvs.CAESIJ-k_a1B/owner': 'tokens/',
      'config/payments-service-eu-west-1/url': 'config/payments-service-eu-west-1/',
      'user:17:password': 'user:17:',
      'key-000017': 'key-',
      hunter2: '',
    }))
      assert.equal(splitKey(key).join(''), prefix);
  });

  it("counts Kubernetes' resources by kind", () => {
    const usage = new KeyUsage();
    for (const key of ['pods/a/x', 'pods/b/y', 'services/endpoints/a/x', 'cert-manager.io/orders/a/x'])
      usage.add(Buffer.from(`/registry/${key}`), 0, key.length + 10, 1);
    assert.deepEqual(show(usage.end()), [
      'revisions /registry/ 4',
      'revisions /registry/cert-manager.io/orders/ 1',
      'revisions /registry/pods/ 2',
      'revisions /registry/services/endpoints/ 1',
    ]);
  });

  it('finds a large prefix that begins after more names than it can hold, and keeps the totals exact', () => {
    const counter = new UsageCounter();
    for (let at = 0; at < 30_000; at++) counter.add('keys', [at < 20_000 ? `${at}/` : 'late/'], 10);
    const rows = counter.end();
    assert.ok(rows.length <= 200);
    assert.deepEqual(rows.slice(0, 2), [
      { type: 'keys', prefix: '', depth: 0, count: 30_000, bytes: 300_000 },
      { type: 'keys', prefix: 'late/', depth: 1, count: 10_000, bytes: 100_000, isLowerBound: true },
    ]);
  });
});
