import assert from 'node:assert/strict';
import type { DoctorReport } from '../../../src/engine/workflows/doctor/cluster/examine.ts';
import { startClient } from '../backup-helpers.ts';
import { useBed, waitFor } from '../bed/bed.ts';
import {
  bedWithReleases,
  FLAWS,
  listLocalSnapshots,
  listPids,
  planFlaw,
  previewAndExecute,
  REASONS,
  type,
  type Typed,
  typedFlags,
  versionIn,
  whileWriting,
} from '../releases.ts';

for (const product of ['etcd', 'vault', 'nomad', 'consul'] as const)
  describe(`hosts: releases of ${product}`, function () {
    this.timeout(600_000);
    const bed = useBed(bedWithReleases(product));
    let plans = 0;
    afterEach(async function () {
      if (this.currentTest?.state === 'failed') await bed().reset();
    });

    /** Consul gets new settings in the same version, which takes a plan. */
    async function upgradeLine(more = '--soak 0s'): Promise<string> {
      const to = await versionIn(bed(), 'new');
      const turn = `--to ${to} --hook-prepare ./install.sh --check ./smoke-test.sh ${more}`;
      // Nomad may take in a server that has returned at once only at its next reconciliation, which comes every minute.
      const run = `--restart-timeout ${product === 'nomad' ? 90 : 40}s --execute`;
      if (product !== 'consul') return `raft-inspector upgrade run ${turn} ${typedFlags(bed())} ${run}`;
      const file = `restart-${(plans += 1)}.yaml`;
      const planned = await type(bed(), `raft-inspector upgrade plan ${turn} ${typedFlags(bed())} -o ${file}`);
      assert.equal(planned.code, 0, planned.said);
      return `raft-inspector upgrade run ${file} ${run}`;
    }

    async function assertAllRun(release: 'old' | 'new'): Promise<void> {
      await bed().waitHealthy();
      const read = `readlink /proc/$(systemctl show -p MainPID --value ${product})/exe /usr/bin/${product}`;
      for (const n of bed().members)
        assert.equal((await bed().root(n, read)).trim(), `/opt/${release}/${product}\n/opt/${release}/${product}`);
    }

    /** The tests leave more than ten thousand keys, and `readAll` asks Vault and Nomad for each one separately. */
    async function listMarks(): Promise<string[]> {
      const list = async (): Promise<string[]> =>
        JSON.parse((await startClient(bed(), 'list', { prefix: 'mark-' }).ended).stdout);
      return (await waitFor('the keys', list)).filter((key) => key.startsWith('mark-'));
    }

    for (const flaw of FLAWS)
      it(`stops a release that ${flaw}, and takes it back`, async () => {
        await planFlaw(bed(), flaw);
        // The default soak has to outlast the crash.
        const line = await upgradeLine(flaw === 'crashes later' ? '' : undefined);
        const before = await listPids(bed());
        let stopped!: Typed;
        const written = await whileWriting(bed(), async () => {
          stopped = await type(bed(), line);
          assert.match(stopped.problem, REASONS[flaw], stopped.said);
          if (flaw === 'listens in the wrong place' || flaw === 'fails the check') {
            const again = await type(bed(), line);
            assert.match(again.problem, REASONS[flaw], again.said);
          }
          await previewAndExecute(
            bed(),
            stopped.next.find((each) => each.includes('--roll-back')),
          );
        });
        const restarted = (await listPids(bed())).filter((pid, at) => pid !== before[at]).length;
        console.log(`      exit ${stopped.code}, ${restarted} restarted, ${JSON.stringify(written)}`);
        assert.ok([4, 8].includes(stopped.code!) && restarted <= 1, stopped.said);
        assert.equal(written.lost, 0);
        await assertAllRun('old');
      });

    it('installs a good release once, and then goes back only through the printed restore', async () => {
      await planFlaw(bed(), null);
      await bed().put('mark-before', 'kept');
      const line = await upgradeLine();
      let done!: Typed;
      const written = await whileWriting(bed(), async () => void (done = await type(bed(), line)));
      assert.deepEqual([done.code, done.data.changed, written.lost], [0, true, 0], done.said);
      await assertAllRun('new');
      const pids = await listPids(bed());
      await bed().laptop('rm -rf .local/state');
      const again = await type(bed(), line);
      assert.deepEqual([again.code, again.data.changed, await listPids(bed())], [0, false, pids], again.said);
      if (product === 'consul') return;

      const [host = '', file] = done.data.snapshot!.file.split(':');
      assert.equal((await bed().root(Number(host.at(-1)), 'stat -c %a "$1"', file!)).trim(), '600');
      assert.deepEqual(listLocalSnapshots(bed()), []);
      const refused = await type(bed(), `raft-inspector upgrade abort --roll-back ${typedFlags(bed())}`);
      assert.match(refused.problem, /^no-way-back/, refused.said);
      await bed().put('mark-after', 'lost');
      await Promise.all(bed().members.map((n) => bed().root(n, 'install-release old')));
      await previewAndExecute(bed(), refused.next[0]);
      await assertAllRun('old');
      assert.deepEqual(await listMarks(), ['mark-before']);
    });
  });

for (const product of ['etcd', 'vault'] as const)
  describe(`hosts: five servers of ${product} after a failed check`, function () {
    this.timeout(600_000);
    const bed = useBed({ ...bedWithReleases(product), hosts: 5 });

    it('are rolled back as doctor advises, although another host has died', async () => {
      await planFlaw(bed(), 'fails the check');
      const [from, to] = [await versionIn(bed(), 'old'), await versionIn(bed(), 'new')];
      const turn = `--to ${to} --hook-prepare ./install.sh --check ./smoke-test.sh --soak 0s`;
      const stopped = await type(bed(), `raft-inspector upgrade run ${turn} ${typedFlags(bed())} --execute`);
      assert.match(stopped.problem, REASONS['fails the check'], stopped.said);
      // The members are restarted in this order, so the second is untouched, and does not lead.
      const { name } = stopped.data.members[1]!;
      const dead = Number(name.at(-1));
      await bed().powerOff(dead);

      const hosts = bed().hostFlags().join(' ');
      const advice = await waitFor(
        'the advice',
        async () => {
          const { data, next, said } = await type<DoctorReport>(bed(), `raft-inspector doctor ${hosts}`);
          assert.equal(data.checks.find((check) => check.name === 'members')?.ok, false, said);
          return next.filter((line) => line.startsWith('raft-inspector upgrade '));
        },
        120_000,
      );
      assert.match(
        advice.join('\n'),
        /^raft-inspector upgrade abort --roll-back .*\nraft-inspector upgrade run .*--check <command>.*$/,
      );
      const back = advice[0]!.replace('<command>', './install.sh').replace(hosts, () => typedFlags(bed()));
      const done = await previewAndExecute(bed(), back);
      assert.match(done.problem, new RegExp(`${name} is down, so the rollback leaves it out`), done.said);
      const versions = done.data.members.flatMap(({ isLeftOut, version }) => (isLeftOut ? [] : [version]));
      assert.deepEqual([done.data.state, versions], ['done', [from, from, from, from]], done.said);
      await bed().powerOn(dead);
      await bed().startService(dead);
      await bed().waitHealthy();
    });
  });
