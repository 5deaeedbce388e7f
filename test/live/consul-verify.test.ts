import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { VerifyReport } from '../../src/engine/model/verify-report.ts';
import { ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { hashicorpBinary, HashicorpServers } from '../helpers/hashicorp-servers.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('live: a Consul cluster that lost its majority', function () {
  this.timeout(180_000);
  const caseDir = temporaryDirectory('raft-inspector-case-');
  let servers: HashicorpServers;

  before(async function () {
    const found = hashicorpBinary('consul');
    if ('missing' in found) return skipWithout(this, found.missing);
    ensureBuilt();
    servers = await HashicorpServers.start('consul', found.binary);
  });
  after(async () => {
    await servers?.end();
    fs.rmSync(caseDir, { recursive: true, force: true });
  });

  it('is recovered from one disk, verified, and reported as recovered', async () => {
    for (let at = 0; at < 20; at += 1)
      assert.equal(runCli(['kv', 'put', `k${at}`, `v${at}`, '--endpoint', servers.endpoints[0] ?? '']).code, 0);
    for (const at of [0, 1, 2]) await servers.stop(at);
    const inCase = ['--case', caseDir];
    const disk = servers.directory(0);
    const planned = runJson<{ planId: string }>(['recover', 'plan', disk, ...inCase], { members: 'own' });
    assert.equal(planned.code, 0, planned.stderr);
    const applied = runCli(
      ['recover', 'apply', ...inCase, '--execute', '--confirm', planned.envelope.data.planId.slice(0, 8)],
      { members: 'own' },
    );
    assert.equal(applied.code, 0, applied.stderr);
    assert.match(applied.stderr, /recover verify .*--endpoint http:\/\/127\.0\.0\.1:8500/);
    await servers.run(0);
    const verified = runJson<VerifyReport>(['recover', 'verify', ...inCase, '--endpoint', servers.endpoints[0] ?? ''], {
      members: 'own',
    });
    assert.equal(verified.code, 0, verified.stdout);
    assert.deepEqual([verified.envelope.data.verdict, verified.envelope.data.voters], ['verified', 1]);
    assert.equal(runCli(['kv', 'get', 'k19', '--endpoint', servers.endpoints[0] ?? '']).stdout, 'v19\n');
    assert.match(runCli(['recover', 'report', ...inCase]).stdout, /^#* *RECOVERED/m);
  });
});
