import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { hashicorpBinary, HashicorpServers } from '../helpers/hashicorp-servers.ts';
import { cli, until } from '../helpers/lab.ts';
import { skipWithout } from '../helpers/skip-without.ts';

for (const product of ['vault', 'nomad'] as const)
  describe(`live: a voter of ${product} that has just frozen`, function () {
    this.timeout(240_000);
    let servers: HashicorpServers;

    before(async function () {
      const found = hashicorpBinary(product);
      if ('missing' in found) return skipWithout(this, found.missing);
      ensureBuilt();
      servers = await HashicorpServers.start(product, found.binary, null, 0, 'tls', { isQuick: true });
    });
    after(() => servers?.end());

    it('keeps another voter from being removed until it runs again', async () => {
      const tokenFile = path.join(servers.root, 'operator.token');
      fs.writeFileSync(tokenFile, servers.token ?? '', { mode: 0o600 });
      const access = [...servers.tlsWords, ...(servers.token === null ? [] : ['--token-file', tokenFile])];
      const run = (at: number, ...words: string[]) =>
        cli(...words, '--endpoint', servers.endpoints[at] ?? '', '--timeout', '30s', ...access);
      const healthyList = () =>
        until('three healthy voters', async () => {
          const list: MemberList = JSON.parse((await run(0, 'member', 'list', '--json')).stdout).data;
          return list.failuresTolerated === 1 && list;
        });
      const { clusterId, members } = await healthyList();
      const [leader, frozen, other] = members
        .toSorted((a, b) => Number(b.isLeader) - Number(a.isLeader))
        .map(({ name }) => ({ name, at: Number(name[1]) - 1 }));
      assert.ok(leader && frozen && other);
      const pid = servers.server(frozen.at)?.pid ?? assert.fail('the server has no process');

      process.kill(pid, 'SIGSTOP');
      const refused = await run(leader.at, 'member', 'remove', other.name, '--execute', '--confirm', clusterId).finally(
        () => process.kill(pid, 'SIGCONT'),
      );
      assert.equal(refused.code, 4, refused.stdout + refused.stderr);
      assert.match(refused.stderr, new RegExp(`margin-lost[^]*down first: ${frozen.name}`));

      await healthyList();
      await until('a preview', async () => (await run(leader.at, 'member', 'remove', other.name)).code === 0);
    });
  });
