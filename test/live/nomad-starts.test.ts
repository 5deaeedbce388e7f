import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { MemberReport } from '../../src/engine/model/member-report.ts';
import { ChildServer } from '../../src/engine/live/servers/child-server.ts';
import { ensureBuilt, runCli, runJson } from '../helpers/cli.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { startLone } from '../helpers/lone-server.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const FILES = {
  'gossip-files-refused': ['server/serf.keyring', ''],
  'keystore-refused': ['server/keystore/11111111-2222-4333-8444-555555555555.aead.nks.json', ''],
  'not-startable': ['server/raft/version', '7'],
} as const;

describe('live: files beside the log that keep a Nomad server from starting', function () {
  this.timeout(180_000);
  let [root, binary, directory, url] = ['', '', '', ''];

  before(async function () {
    const found = hashicorpBinary('nomad');
    if ('missing' in found) return skipWithout(this, found.missing);
    ensureBuilt();
    root = temporaryDirectory('raft-inspector-nomad-starts-');
    const lone = await startLone('nomad', found.binary, path.join(root, 's1'));
    await lone.server.kill();
    [binary, directory, url] = [found.binary, lone.directory, lone.url];
  });
  after(() => root !== '' && fs.rmSync(root, { recursive: true, force: true }));

  async function serverStarts(): Promise<boolean> {
    const server = ChildServer.start('nomad', binary, ['agent', `-config=${directory}.hcl`], { env: { HOME: root } });
    try {
      await until('an answer or an end', async () => server.hasEnded || (await fetch(`${url}/v1/status/leader`)).ok);
      return !server.hasEnded;
    } finally {
      await server.kill();
    }
  }
  const saysItStarts = (): MemberReport['serverStarts'] =>
    runJson<{ members: MemberReport[] }>(['inspect', 'member', directory]).envelope.data.members[0]?.serverStarts;

  for (const [rule, [name, content]] of Object.entries(FILES)) {
    it(`a damaged ${path.basename(name).split('.').at(-1)} file, until it is moved away as advised`, async () => {
      const file = path.join(directory, name);
      fs.mkdirSync(path.dirname(file), { recursive: true });
      fs.writeFileSync(file, content);
      assert.deepEqual([saysItStarts(), await serverStarts()], [false, false]);
      assert.doesNotMatch(runCli(['recover', 'pick', directory]).stdout, /NOTHING TO RECOVER/);
      assert.match(runCli(['recover', 'plan', directory], { cwd: root }).stderr, new RegExp(rule));
      fs.renameSync(file, path.join(root, 'aside'));
      assert.deepEqual([saysItStarts(), await serverStarts()], [true, true]);
    });
  }
});
