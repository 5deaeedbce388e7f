import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { hashicorpBinary, HashicorpServers, olderBinary } from '../helpers/hashicorp-servers.ts';
import { runKilled, toolIn } from '../helpers/killed-runbook.ts';
import { RestartAgent } from '../helpers/restart-agent.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

for (const product of ['nomad', 'vault'] as const)
  describe(`live: runbooks of ${product}, killed in every step and resumed`, function () {
    this.timeout(900_000);
    let root: string;
    let servers: HashicorpServers | undefined;
    let agent: RestartAgent | undefined;
    let [binary, older] = ['', ''];
    const variable = `${product.toUpperCase()}_BINARY`;
    before(function () {
      const [old, recent] = [olderBinary(product), hashicorpBinary(product)];
      if ('missing' in old) return skipWithout(this, old.missing);
      if ('missing' in recent) return skipWithout(this, recent.missing);
      [binary, older] = [recent.binary, old.binary];
      process.env[variable] = binary; // for the rehearsal
      ensureBuilt();
    });
    after(() => delete process.env[variable]);
    beforeEach(() => (root = fs.realpathSync(temporaryDirectory('raft-inspector-runbooks-'))));
    afterEach(async () => {
      agent?.end();
      await servers?.end();
      fs.rmSync(root, { recursive: true, force: true });
    });

    const nameOf = (at: number): string => `s${at + 1}${product === 'nomad' ? '.global' : ''}`;
    const tool = <T = unknown>(...words: string[]): Promise<T> => toolIn<T>(root, ...words);

    /** Three servers and the place for a fourth; `hook` starts one in the recent version. */
    async function start(first: string) {
      const trio = (servers = await HashicorpServers.start(product, first, null, 1));
      // A log may know a server by its address alone.
      const placeOf = (name: string): number =>
        [0, 1, 2, 3].findIndex((at) => name.startsWith(`s${at + 1}`) || name === trio.address(at));
      agent = await RestartAgent.start((name) => trio.restart(placeOf(name), binary));
      fs.writeFileSync(path.join(root, 'token'), trio.token ?? '');
      const token = trio.token === null ? [] : ['--token-file', path.join(root, 'token')];
      const cluster = ['--endpoint', trio.endpoints.slice(0, 3).join(','), '--cluster-kind', product, ...token];
      return { trio, cluster, hook: agent.hook() };
    }

    async function renderAndRun(words: readonly string[], byHand = {}): Promise<void> {
      await tool('runbook', 'render', ...words, '-o', 'runbook.yaml');
      await runKilled(path.join(root, 'runbook.yaml'), byHand);
    }

    async function assertVoters(
      cluster: readonly string[],
      places: readonly number[],
      starts: number,
    ): Promise<MemberList> {
      const list = await tool<MemberList>('member', 'list', ...cluster);
      assert.deepEqual(
        list.members.map(({ name, role, healthy }) => `${name} ${role} ${healthy}`).toSorted(),
        places.map((at) => `${nameOf(at)} voter true`),
      );
      assert.equal(agent?.restarts.length, starts, 'no server was started twice');
      return list;
    }

    it('an upgrade', async () => {
      const { cluster, hook } = await start(older);
      const to = /v(\d+\.\d+\.\d+)/.exec(execFileSync(binary, ['version'], { encoding: 'utf8' }))?.[1] ?? '';
      const lock = product === 'vault' ? ['--override', 'no-lock'] : [];
      await tool(
        'upgrade',
        'plan',
        '--to',
        to,
        '--soak',
        '0s',
        ...lock,
        ...cluster,
        '--hook-restart',
        hook,
        '-o',
        'up.yaml',
      );
      await renderAndRun(['up.yaml']);
      const { members } = await assertVoters(cluster, [0, 1, 2], 3);
      assert.deepEqual(
        members.map(({ version }) => version),
        [to, to, to],
      );
    });

    it('the replacement of a server that lost its disk', async () => {
      const { trio, cluster, hook } = await start(binary);
      await trio.lose(2);
      await renderAndRun(['--replace', nameOf(2), ...cluster, '--hook-start', hook]);
      await assertVoters(cluster, [0, 1, 2], 1);
    });

    it('the replacement of a server that is up: it leaves last', async () => {
      const { trio, cluster, hook } = await start(binary);
      const by = ['--by', nameOf(3), '--address', trio.address(3)];
      await renderAndRun(['--replace', nameOf(0), ...by, ...cluster, '--hook-start', hook], {
        'stop-old': () => trio.stop(0),
      });
      await assertVoters(cluster.with(1, trio.endpoints.slice(1).join(',')), [1, 2, 3], 1);
    });

    it('a recovery, from the last survivor back to three servers', async () => {
      const { trio, cluster, hook } = await start(binary);
      await assertVoters(cluster, [0, 1, 2], 0);
      for (const at of [0, 1, 2]) await trio.stop(at);
      for (const at of [0, 1]) fs.rmSync(trio.directory(at), { recursive: true });
      await tool('recover', 'plan', `s3=${trio.directory(2)}`, '-o', 'plan.json');
      await renderAndRun(['plan.json', ...cluster, '--hook-start', hook]);
      await assertVoters(cluster, [0, 1, 2], 3);
    });
  });
