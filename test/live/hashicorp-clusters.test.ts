import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { LeaderView, MemberList } from '../../src/engine/live/member-list.ts';
import { ensureBuilt, type Envelope, type Ran, runJson } from '../helpers/cli.ts';
import { hashicorpBinary, type HashicorpProduct, HashicorpServers } from '../helpers/hashicorp-servers.ts';
import { pause } from '../helpers/pause.ts';
import { skipSaying } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const TOKEN = { consul: 'CONSUL_HTTP_TOKEN', nomad: 'NOMAD_TOKEN', vault: 'VAULT_TOKEN' };

for (const product of ['consul', 'nomad', 'vault'] as HashicorpProduct[]) {
  describe(`live: three real servers of ${product}`, function () {
    this.timeout(180_000);
    const scratch = temporaryDirectory('raft-inspector-live-');
    let servers: HashicorpServers;

    before(async function () {
      const found = hashicorpBinary(product);
      if ('missing' in found) return skipSaying(this, found.missing);
      ensureBuilt();
      servers = await HashicorpServers.start(product, found.binary);
    });
    after(async () => {
      await servers?.end();
      fs.rmSync(scratch, { recursive: true, force: true });
    });

    function run<T>(...words: string[]): Ran & { envelope: Envelope<T> } {
      const env = servers.token === null ? {} : { [TOKEN[product]]: servers.token };
      return runJson<T>([...words, '--endpoint', servers.endpoints.join(',')], { env, members: 'own' });
    }

    const listed = (): Envelope<MemberList> => run<MemberList>('member', 'list').envelope;

    it('lists them with leader, versions and lag, and says who leads', () => {
      const { data, exit } = listed();
      assert.equal(exit.code, 0, JSON.stringify(data));
      assert.equal(data.members.filter(({ role, healthy }) => role === 'voter' && healthy).length, 3);
      assert.equal(data.members.filter(({ isLeader }) => isLeader).length, 1);
      assert.ok(data.members.every(({ version, lag }) => version !== null && lag !== null && lag < 100));
      assert.equal(data.failuresTolerated, 1);
      assert.equal(run<LeaderView>('leader', 'show').envelope.data.leader, data.leader);
    });

    it('saves a snapshot that verifies', () => {
      const file = path.join(scratch, 'backup.snap');
      const { code, stderr } = run('snapshot', 'save', '-o', file);
      assert.equal(code, 0, stderr);
      assert.ok(fs.statSync(file).size > 0);
    });

    it('moves the leader where the product can, and says what to do where not', () => {
      const before = listed().data.leader;
      const { code, envelope } = run('leader', 'stepdown', '--execute');
      if (product === 'consul') {
        assert.equal(code, 4);
        assert.match(envelope.error?.message ?? '', /1\.8\.\d+ cannot hand over the leadership; 1\.15 and newer can/);
        return;
      }
      assert.equal(code, 0, JSON.stringify(envelope));
      assert.notEqual(listed().data.leader, before);
    });

    it('refuses to remove a server that would join again, and removes one that is gone', async () => {
      const { data } = listed();
      const at = data.members.findIndex(({ isLeader }) => !isLeader);
      const member = data.members[at];
      const name = member?.name ?? '';
      const remove = ['member', 'remove', name, '--execute', '--confirm', data.clusterId.slice(0, 8)];
      if (product !== 'vault') {
        const refused = run(...remove).envelope;
        assert.match(refused.error?.message ?? '', /still-running/);
      }
      await servers.stop(Number(/^s(\d)/.exec(name)?.[1]) - 1);
      const endsAt = performance.now() + 150_000;
      // A new leader has to hear of the others first. Consul and Nomad may take out a dead server by themselves.
      for (;;) {
        const members = listed().data?.members ?? data.members;
        const down = members.filter(({ healthy }) => !healthy);
        if (members.length < data.members.length) return;
        if (down.length === 1 && down[0]?.id === member?.id) break;
        assert.ok(performance.now() < endsAt, 'the dead server is never seen as the one that is down');
        // Without a pause here the servers would block: nobody would read what they log.
        await pause(300);
      }
      const { code, envelope } = run(...remove);
      assert.ok(code === 0 || /unknown-member/.test(envelope.error?.message ?? ''), JSON.stringify(envelope));
      assert.deepEqual(
        listed().data.members.map(({ id }) => id),
        data.members.filter(({ id }) => id !== member?.id).map(({ id }) => id),
      );
    });
  });
}

describe('live: a Vault that wants a token', function () {
  this.timeout(180_000);
  let servers: HashicorpServers;
  before(async function () {
    const found = hashicorpBinary('vault');
    if ('missing' in found) return skipSaying(this, found.missing);
    servers = await HashicorpServers.start('vault', found.binary);
  });
  after(() => servers?.end());

  it('without one, or with a wrong one: refused, and says where to give it', () => {
    for (const env of [{}, { VAULT_TOKEN: 'wrong' }]) {
      const words = ['member', 'list', '--endpoint', servers.endpoints[0] ?? ''];
      const { code, envelope } = runJson(words, { env, members: 'own' });
      assert.equal(code, 4);
      assert.match(envelope.error?.message ?? '', /^not-authorized: member list: .*permission denied/);
      assert.match(envelope.error?.hint ?? '', /--token-file <file>, or VAULT_TOKEN/);
    }
  });
});
