// Real clusters go through ordinary events and repaired outages, and `doctor --log` reads their logs after each.
//
// RAFT_INSPECTOR_KEEP_LOGS=fixtures/logs/stories records the logs for the quick tests again.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { ensureBuilt } from '../../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing, type EtcdMinor, unpackagedEtcd } from '../../helpers/etcd-binaries.ts';
import { hashicorpBinary } from '../../helpers/hashicorp-servers.ts';
import { findWrongAnswers } from '../../helpers/log-stories.ts';
import { skipSaying } from '../../helpers/skip-without.ts';
import { LoggingCluster, type LoggingProduct } from './logging-cluster.ts';
import { playStory } from './story.ts';

type Found = { binary: string } | { missing: string };

function etcd(minor: EtcdMinor): Found {
  const found = minor === '3.6' || minor === '3.7' ? unpackagedEtcd(minor) : { missing: etcdBinariesMissing() };
  if ('missing' in found && found.missing !== null) return { missing: found.missing };
  return { binary: path.join(etcdBinaries(minor), 'etcd') };
}

function openbao(): Found {
  const binary = process.env['RAFT_INSPECTOR_OPENBAO'];
  return binary ? { binary } : { missing: 'no package has OpenBao, and RAFT_INSPECTOR_OPENBAO does not name it' };
}

const SERVERS: Record<string, [LoggingProduct, () => Found]> = {
  'etcd-3.4': ['etcd', () => etcd('3.4')],
  'etcd-3.5': ['etcd', () => etcd('3.5')],
  'etcd-3.6': ['etcd', () => etcd('3.6')],
  'etcd-3.7': ['etcd', () => etcd('3.7')],
  consul: ['consul', () => hashicorpBinary('consul')],
  nomad: ['nomad', () => hashicorpBinary('nomad')],
  vault: ['vault', () => hashicorpBinary('vault')],
  openbao: ['vault', openbao],
  native: ['native', () => ({ binary: process.execPath })],
};

describe('doctor --log on the logs of real clusters', function () {
  this.timeout(900_000);
  before(ensureBuilt);

  for (const [name, [product, find]] of Object.entries(SERVERS))
    it(`finds a fault of ${name} during each outage, and none before or after it`, async function () {
      const found = find();
      if ('missing' in found) return skipSaying(this, found.missing);
      const cluster = await LoggingCluster.create(product, found.binary);
      const story = await playStory(cluster).finally(() => cluster.end());
      const kept = process.env['RAFT_INSPECTOR_KEEP_LOGS'];
      if (kept)
        fs.writeFileSync(path.join(kept, `${name}.json.gz`), zlib.gzipSync(JSON.stringify(story), { level: 9 }));
      assert.deepEqual(await findWrongAnswers(story), []);
    });
});
