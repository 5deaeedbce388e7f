import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import { DrillRuns } from '../helpers/drill-runs.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { programMissing, skipWithout } from '../helpers/skip-without.ts';

const ENGINES = ['etcd', 'consul', 'nomad', 'vault'] as const;
/** A Vault token, or an unseal key in base64. A report also holds the hash of its own style. */
const VAULT_SECRET = /\bhvs\.|(?<!sha256-)[\w+/]{43}=/;

/** Each needs the address of the practice cluster, and that of Vault needs its token too. */
const OWN_CHECKS = {
  etcd: { address: 'ETCDCTL_ENDPOINTS', check: 'ETCDCTL_API=3 etcdctl member list' },
  consul: { address: 'CONSUL_HTTP_ADDR', check: '"$CONSUL_BINARY" operator raft list-peers' },
  nomad: { address: 'NOMAD_ADDR', check: '"$NOMAD_BINARY" operator raft list-peers' },
  vault: { address: 'VAULT_ADDR', check: '"$VAULT_BINARY" operator raft list-peers' },
};

describe('live: practice drills on real servers', function () {
  this.timeout(300_000);
  const drills = new DrillRuns();
  before(() => drills.start());
  after(() => drills.end());

  async function runPassing(context: Mocha.Context, scenario: string, engine: (typeof ENGINES)[number]) {
    if (engine === 'etcd') skipWithout(context, programMissing('etcd', '--version'));
    else {
      const found = hashicorpBinary(engine);
      if ('missing' in found) skipWithout(context, found.missing);
      else drills.env[`${engine.toUpperCase()}_BINARY`] = found.binary;
    }
    const { address, check } = OWN_CHECKS[engine];
    // Nothing listens there, so a check that inherited this address would fail.
    drills.env[address] = 'http://127.0.0.1:1';
    const { code, record, results } = await drills.run(scenario, { engine, checks: [check] });
    assert.deepEqual([code, record.verdict, record.problem, record.engine], [0, 'pass', null, engine]);
    assert.ok(record.rpo.acknowledged > 0 && record.rtoMs !== null && record.rtoMs > 0);
    // Vault shows neither the index of a write nor the state of a standby, and the drill must not claim otherwise.
    const isShown = engine !== 'vault';
    assert.equal(record.rpo.duplicated, isShown ? 0 : null);
    for (const name of ['all 3 members hold the same state', 'the order of the log is the order clients saw'])
      assert.equal(checkNamed(record, name), isShown ? true : null, name);
    for (const file of engine === 'vault' ? fs.readdirSync(results) : [])
      assert.doesNotMatch(fs.readFileSync(path.join(results, file), 'utf8'), VAULT_SECRET, file);
    assert.deepEqual(drills.left(), [], 'nothing is left behind');
    return record;
  }

  for (const engine of ENGINES) {
    it(`${engine}: the loss of the majority loses no acknowledged write`, async function () {
      const record = await runPassing(this, 'quorum-loss-3', engine);
      assert.equal(record.rpo.lost, 0);
      assert.notEqual(record.electionMs, null);
      for (const name of [
        'the verdict on the loss agrees with the truth',
        'with every disk the pick proves that nothing is lost, and it is so',
        'the rebuilt cluster is verified',
        'the history is linearizable',
      ])
        assert.equal(checkNamed(record, name), true, name);
    });

    it(`${engine}: the loss of every disk loses only what is newer than the backup`, async function () {
      const record = await runPassing(this, 'backup-only', engine);
      const { lost, acknowledged } = record.rpo;
      assert.ok(lost !== null && lost > 0 && lost < acknowledged, `lost ${lost} of ${acknowledged}`);
      for (const name of [
        'the restored cluster is as made',
        'the backup holds what was acknowledged before it was made',
        'nothing but the backup was restored',
        'every acknowledged write is read back',
      ])
        assert.equal(checkNamed(record, name), true, name);
    });
  }
});

function checkNamed({ checks }: DrillRecord, name: string): boolean | null | undefined {
  return checks.find((check) => check.name === name)?.ok;
}
