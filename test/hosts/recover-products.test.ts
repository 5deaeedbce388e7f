import assert from 'node:assert/strict';
import { type ProductName, useBed, waitFor } from './bed/bed.ts';
import { UNSEAL_KEY_FILE } from './bed/products/vault.ts';
import { recover, run } from './recover-product.ts';

for (const product of ['consul', 'nomad', 'vault', 'native'] satisfies ProductName[])
  describe(`recover run on three hosts of ${product}`, function () {
    this.timeout(300_000);
    const bed = useBed({ product });
    const written: Record<string, string> = {};

    async function write(key: string, via: number): Promise<void> {
      await bed().put(key, (written[key] = `value of ${key}`), via);
    }

    async function assertSurvivesRestart(hosts: readonly number[]): Promise<void> {
      await Promise.all(hosts.map((n) => bed().stopService(n)));
      await Promise.all(hosts.map((n) => bed().startService(n)));
      await bed().waitHealthy();
      for (const n of bed().members) assert.deepEqual(await bed().readAll(n), written);
    }

    it('recovers from the only survivor, with every write, and all members survive a restart', async () => {
      await write('first', 1);
      await write('second', 3);
      // The second write is acknowledged by a majority, which need not include the survivor.
      await bed().waitHealthy();
      await Promise.all([bed().wipe(1), bed().wipe(2)]);
      const { source, clusterId } = await recover(bed(), 'recover');
      assert.equal(source, bed().name(3));
      // Vault encrypts the id of its cluster, and the id of a node must not be shown in its place.
      if (product === 'vault') assert.equal(clusterId, null);
      await write('third', 1);
      await assertSurvivesRestart(bed().members);
    });

    it('replaces a member whose disk is lost, while the others serve', async () => {
      await bed().wipe(3);
      await write('fourth', 1);
      await recover(bed(), 'replace');
      await assertSurvivesRestart([3]);
    });

    if (product === 'native')
      it('asks for the certificate of a new id before it removes the old member, and only once', async () => {
        await bed().wipe(2);
        await write('fifth', 1);
        const { confirm, risks, edits } = await run(bed());
        assert.ok(edits?.[0]?.settings.includes('tls.cert'));
        const [, id] = /gets the id (\S+), and has no certificate for it/.exec(risks.join(' ')) ?? [];
        const refused = await bed().cli(['recover', 'run', ...bed().hostFlags(), '--execute', '--confirm', confirm]);
        assert.equal(refused.code, 2, refused.stderr);
        assert.ok(refused.stderr.includes(`raft-inspector://staging/member/${id}`), refused.stderr);
        assert.match((await run(bed())).summary, /with 2 of 3 voters/);

        const { caseDir, events } = await recover(bed(), 'replace');
        assert.ok(events.some(({ detail }) => detail?.startsWith(`voter ${id};`)));
        // This is the journal of a run that was killed just before it noted the end of the join.
        assert.equal((await bed().laptop(`sed -i '/"event":"joined"/,$d' ${caseDir}/run.ndjson`)).code, 0);
        // The record on the hosts would show that the run has ended.
        await Promise.all(bed().members.map((n) => bed().root(n, 'rm -r /var/lib/raft-inspector/changes')));
        const continued = await run(bed());
        assert.deepEqual([continued.situation, continued.risks], ['replace', []]);
        assert.equal((await run(bed(), '--execute', '--confirm', continued.confirm)).state, 'done');
        await assertSurvivesRestart([2]);
      });

    if (product === 'consul' || product === 'nomad')
      it('without hosts, member add prints a command that joins another datacenter or region', async () => {
        await Promise.all(bed().members.map((n) => bed().stopService(n)));
        const [place, port] = product === 'consul' ? ['-datacenter fra -client 0.0.0.0', 8500] : ['-region fra', 4646];
        const paste = (n: number, command: string) =>
          bed().spawn(n, 'root', ['sh', '-c', `cd /tmp\n${command}`], { env: { CHECKPOINT_DISABLE: '1' } });
        paste(
          1,
          `${product} agent -server -bootstrap-expect 1 -data-dir /tmp/first -bind ${bed().address(1)} ${place}`,
        );
        const endpoint = ['--endpoint', `http://${bed().address(1)}:${port}`, '--cluster-kind', product];
        const ask = (...words: string[]) => bed().cli(['member', ...words, ...endpoint], { credentials: false });
        await waitFor('the first server', async () => (await ask('list')).code === 0, undefined, 1000);

        const address = `${bed().address(2)}:9300`;
        const { stdout } = await ask('add', 'second', address);
        const [, command = ''] = /These are guesses:[^]*?\.\n([^]*)/.exec(stdout) ?? [];
        const second = paste(2, command);
        const hasJoined = async (): Promise<boolean> =>
          second.hasEnded || (await ask('list', '--json')).stdout.includes(address);
        await waitFor('the second server', hasJoined, undefined, 1000);
        assert.equal(second.hasEnded, false, stdout + second.stdout + second.stderr);
      });

    if (product === 'vault')
      it('tells the operator what to type for each sealed node, and keeps no key', async () => {
        await Promise.all([1, 2].map((n) => bed().root(n, 'systemctl reset-failed; systemctl restart vault')));
        const preview = await run(bed());
        assert.equal(preview.situation, 'start', preview.summary);
        const running = bed().spawnCli([
          'recover',
          'run',
          ...bed().hostFlags(),
          '--execute',
          '--confirm',
          preview.confirm,
        ]);
        for (const n of [1, 2]) {
          const typed = `vault operator unseal -address=${bed().endpoint(n)}`;
          await running.waitForOutput(new RegExp(typed));
          assert.equal((await bed().laptop(`${typed} "$(cat ${UNSEAL_KEY_FILE})"`)).code, 0);
        }
        const { code, stdout, stderr } = await running.ended;
        assert.equal(code, 0, stdout + stderr);
        assert.deepEqual(await bed().readAll(1), written);
        const search = await bed().laptop(`grep -rlF -e "$(cat ${UNSEAL_KEY_FILE})" -e 'operator unseal "' ~`);
        assert.equal(search.stdout.trim(), UNSEAL_KEY_FILE);
      });
  });
