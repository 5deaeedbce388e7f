import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { ApplyReport } from '../../src/engine/model/apply-report.ts';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import { BIN, ensureBuilt, runJson } from '../helpers/cli.ts';
import { etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { hashicorpBinary, HashicorpServers } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { NativeTrio } from '../helpers/native-trio.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { treeFingerprint } from '../helpers/tree-fingerprint.ts';

/** Three real members under TLS. Two serve, and the third is stopped. */
interface TwoServing {
  readonly root: string;
  readonly third: string;
  /** Flags that let the tool identify the two. */
  readonly identify: readonly string[];
  /** Flags that reach the two. */
  readonly live: readonly string[];
}

function run<T>(root: string, ...words: string[]) {
  return runJson<T>(words, { cwd: root, members: 'own' });
}

async function untilServing({ root, live }: TwoServing): Promise<void> {
  const hasTwo = async (): Promise<true | null> => {
    const { data } = run<{ leader: string | null; members: { healthy: boolean }[] } | null>(
      root,
      ...['member', 'list', ...live],
    ).envelope;
    return (data?.leader != null && data.members.filter(({ healthy }) => healthy).length >= 2) || null;
  };
  await until('a leader and two healthy members', hasTwo, 120_000);
}

async function assertRefused(cluster: TwoServing): Promise<void> {
  const { root, third, identify } = cluster;
  await untilServing(cluster);
  const before = treeFingerprint(third, 'bytes');
  const refusal = (...words: string[]): string => {
    const { code, envelope, stdout } = run(root, 'recover', ...words);
    assert.equal(code, 4, stdout);
    return `${envelope.error?.message ?? ''}\n${envelope.error?.hint ?? ''}`;
  };

  // The shortest commands: no certificate, no endpoint.
  assert.match(refusal('bootstrap', third, '--execute'), /^others-unidentified: [^]*--cacert.*--override others-unid/);
  const planned = run<RecoveryPlan>(root, 'recover', 'plan', third);
  assert.equal(planned.code, 0, planned.stdout);
  assert.match(refusal('apply', '--execute'), /^others-unidentified: a majority of the 3 voters may be running/);

  // The flags that the refusal names identify the members, and then no override helps.
  const lifted = ['--override', 'others-unidentified'];
  assert.match(refusal('apply', '--execute', ...identify, ...lifted), /^others-alive: .* are alive, a majority/);
  assert.match(refusal('bootstrap', third, '--execute', ...identify, ...lifted), /^others-alive/);

  const preview = run<ApplyReport>(root, 'recover', 'apply', ...lifted);
  assert.deepEqual([preview.code, preview.envelope.data.refusals], [0, []]);
  assert.deepEqual(treeFingerprint(third, 'bytes'), before);
  assert.ok(!fs.existsSync(`${third}.ri`), 'nothing was begun');
  await untilServing(cluster);
}

describe('a recovery in place while two of three members serve under TLS', function () {
  this.timeout(300_000);
  before(() => ensureBuilt());

  it('etcd with peer certificates: it is refused', async function () {
    skipWithout(this, etcdBinariesMissing());
    const trio = await EtcdTrio.startSecured('3.5');
    try {
      await trio.kill('n3');
      const { root, words } = trio;
      await assertRefused({ root, third: path.join(root, 'n3'), identify: words.slice(2), live: words });
      // A key that does not belong to the certificate must not make the two look silent.
      const mismatched = [...words.slice(2, -1), path.join(root, 'server.key')];
      assert.match(run(root, 'recover', 'apply', '--execute', ...mismatched).stdout, /others-unidentified/);
    } finally {
      await trio.end();
    }
  });

  it('embedded engine: it is refused', async () => {
    const trio = await NativeTrio.start(BIN);
    try {
      const { root, words } = trio;
      const put = async (): Promise<true | null> => run(root, 'kv', 'put', 'key', 'value', ...words).code === 0 || null;
      await until('a write', put);
      await until('three healthy members', async () => run(root, 'member', 'list', ...words).code === 0 || null);
      await trio.server('n3')?.kill();
      await assertRefused({ root, third: path.join(root, 'n3.data'), identify: words.slice(2), live: words });
    } finally {
      await trio.end();
    }
  });

  for (const product of ['consul', 'nomad', 'vault'] as const)
    it(`${product}: it is refused`, async function () {
      const found = hashicorpBinary(product);
      if ('missing' in found) return skipWithout(this, found.missing);
      const servers = await HashicorpServers.start(product, found.binary, null, 0, 'tls');
      try {
        await servers.stop(2);
        const { root, token } = servers;
        if (token !== null) fs.writeFileSync(path.join(root, 'token'), token);
        const identify = [
          ...['--endpoint', servers.endpoints.slice(0, 2).join(','), ...servers.tlsWords],
          ...(token === null ? [] : ['--token-file', 'token']),
        ];
        await assertRefused({
          root,
          third: servers.directory(2),
          identify,
          live: [...identify, '--cluster-kind', product],
        });
      } finally {
        await servers.end();
      }
    });
});
