import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { objectiveValue } from '../../../src/engine/report/words.ts';
import { openRepository } from '../../../src/engine/workflows/repository/open.ts';
import { DrillRuns } from '../../helpers/drill-runs.ts';
import { Minio, minioMissing } from '../../helpers/minio.ts';
import { programMissing, skipWithout } from '../../helpers/skip-without.ts';

describe('live: a drill restores etcd from a repository alone', function () {
  this.timeout(300_000);
  let drills: DrillRuns;
  beforeEach(function () {
    drills = new DrillRuns();
    drills.start();
    skipWithout(this, programMissing('etcd', '--version'));
  });
  afterEach(() => drills.end());

  /** Returns the text of all result files. */
  async function runPassing(fields: Record<string, unknown>): Promise<string> {
    const { code, record, results } = await drills.run('continuous-backup', { engine: 'etcd', ...fields });
    assert.deepEqual([code, record.verdict, record.problem], [0, 'pass', null]);
    const { rpoMs = 0, rpo, objectives, checks } = record;
    assert.ok(rpoMs > 0 && rpo.lost !== null && rpo.lost > 0, 'the last upload is lost');
    assert.equal(objectives.find(({ name }) => name === 'rpoMs')?.measured, rpoMs);
    for (const name of [
      'all that was shipped is restored',
      'only the newest writes are lost',
      'all 3 members hold the same state',
    ])
      assert.equal(checks.find((check) => check.name === name)?.ok, true, name);
    const read = (file: string): string => fs.readFileSync(path.join(results, file), 'utf8');
    assert.ok(read('report.html').includes(`the last ${objectiveValue('rpoMs', rpoMs)} before`));
    assert.deepEqual(drills.left(), [], 'nothing is left behind');
    return fs.readdirSync(results).map(read).join('\n');
  }

  it('from a directory, whose other files stay', async () => {
    const repo = path.join(drills.root, 'backups');
    fs.mkdirSync(repo);
    fs.writeFileSync(path.join(repo, 'shipper.json'), '{}');
    await runPassing({ repo: 'backups' });
    assert.deepEqual(fs.readdirSync(repo), ['shipper.json']);
  });

  it('from MinIO with encryption, whose other objects stay', async function () {
    skipWithout(this, minioMissing());
    const minio = await Minio.start();
    try {
      Object.assign(drills.env, minio.env);
      const bucket = await openRepository('s3://backups', minio.env);
      await bucket.put('etcd/shipper.json', [Buffer.from('{}')]);
      const text = await runPassing({ repo: 's3://backups/etcd', encrypt: true });
      assert.ok(text.includes('--recipient age1'));
      for (const secret of ['AGE-SECRET-KEY', minio.env['AWS_SECRET_ACCESS_KEY'] ?? ''])
        assert.ok(!text.includes(secret), 'the results hold no secret');
      const left: string[] = [];
      for await (const { name } of bucket.list('etcd')) left.push(name);
      assert.deepEqual(left, ['etcd/shipper.json']);
    } finally {
      await minio.end();
    }
  });

  for (const phase of ['rebuild', 'grow'])
    it(`leaves nothing behind after Ctrl-C in the phase ${phase}`, async () => {
      const text = 'scenario: continuous-backup\nengine: etcd\nrepo: backups\nload: {minRate: 1}\n';
      fs.writeFileSync(path.join(drills.root, 'drill.yaml'), text);
      const { code, stderr } = await drills.cli(['drill', 'run', 'drill.yaml'], phase);
      assert.equal(code, 5, stderr);
      assert.deepEqual([...drills.left(), ...fs.readdirSync(path.join(drills.root, 'backups'))], []);
    });
});
