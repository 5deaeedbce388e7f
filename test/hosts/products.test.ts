// The main journeys on each real server. A product's tests share one bed, and each begins with a healthy cluster.
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { describeStoredValues } from '../../src/engine/workflows/recover/run/stored-values.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { type Bed, bedMissing, type BedOptions, LAPTOP, type ProductName, startBed, waitFor } from './bed/bed.ts';
import { UNSEAL_KEY_FILE } from './bed/products/vault.ts';
import { assertNotOnLaptop, SECRET } from './data-on-hosts-helpers.ts';
import { assertAtFullStrength, assertPassed, envelopeOf, previewDrill } from './drill-on-bed.ts';
import { ownFlags, recover, run } from './recover-product.ts';
import { bedWithReleases, listPids, type, typedFlags, versionIn } from './releases.ts';
import { recoverRun } from './run-helpers.ts';

const UPGRADE = 'is upgraded one member at a time';

for (const product of ['etcd', 'consul', 'nomad', 'vault', 'native'] satisfies ProductName[])
  describe(`${product} on three hosts`, function () {
    this.timeout(300_000);
    let started: Bed | undefined;
    const bed = (): Bed => started!;
    const written: Record<string, string> = {};

    // The cluster is founded with an older release only if it is upgraded first. New machines get the current one.
    beforeEach(async function () {
      if (started !== undefined) return;
      let options: BedOptions = { product };
      let isOld = this.currentTest?.title === UPGRADE;
      if (isOld && product !== 'native') {
        const releases = bedWithReleases(product);
        options = {
          ...releases,
          customize(disk, n) {
            releases.customize?.(disk, n);
            if (!isOld && n !== LAPTOP) disk.link(`/usr/bin/${product}`, `/opt/new/${product}`);
          },
        };
      }
      skipWithout(this, bedMissing(options));
      started = await startBed(options);
      isOld = false;
    });
    after(() => started?.stop());

    async function write(key: string, via: number, value = `value of ${key}`): Promise<void> {
      await bed().put(key, (written[key] = value), via);
    }

    async function assertWhole(): Promise<void> {
      await bed().waitHealthy();
      for (const n of bed().members) assert.deepEqual(await bed().readAll(n), written);
    }

    async function assertSurvivesRestart(hosts: readonly number[]): Promise<void> {
      await Promise.all(hosts.map((n) => bed().stopService(n)));
      await Promise.all(hosts.map((n) => bed().startService(n)));
      await assertWhole();
    }

    // No package has a second release of Consul or of the embedded engine, so these are only restarted.
    it(UPGRADE, async () => {
      await write('old', 1);
      const [to, hook] =
        product === 'native'
          ? [(await type(bed(), 'raft-inspector version')).data.version, '']
          : [await versionIn(bed(), 'new'), '--hook-prepare ./install.sh'];
      const before = await listPids(bed());
      const plan = `raft-inspector upgrade plan --soak 0s --to ${to} ${hook} -o up.yaml ${bed().hostFlags().join(' ')}`;
      const planned = await type(bed(), plan);
      assert.equal(planned.code, 0, planned.said);
      const { code, data, said } = await type(
        bed(),
        `raft-inspector upgrade run up.yaml ${typedFlags(bed())} --execute`,
      );
      assert.deepEqual([code, data?.state], [0, 'done'], said);
      for (const { version } of data.members) assert.ok(version.startsWith(to), said);
      for (const pid of await listPids(bed())) assert.ok(pid !== before.shift(), said);
      await write('new', 2);
      await assertWhole();
    });

    it('is recovered from the only survivor, with every write and no data on the laptop, and survives a restart', async () => {
      await write('secret', 1, SECRET);
      // A recovery reads only a part of so much data.
      for (let at = 0; at < 16; at++) await write(`filler-${at}`, 3, crypto.randomBytes(25_000).toString('hex'));
      // The last write is acknowledged by a majority, which need not include the survivor.
      await bed().waitHealthy();
      await Promise.all([bed().wipe(1), bed().wipe(2)]);
      if (product === 'vault') assert.match((await recoverRun(bed())).said, /of vault\.db were not read/);
      const { source, clusterId, caseDir } = await recover(bed(), 'recover');
      assert.equal(source, bed().name(3));
      // Vault encrypts the id of its cluster, and the id of a node must not be shown in its place.
      if (product === 'vault') assert.equal(clusterId, null);
      assert.equal(describeStoredValues(bed().laptopPath(caseDir)), null);
      await assertNotOnLaptop(bed(), SECRET);
      await write('third', 1);
      await assertSurvivesRestart(bed().members);
    });

    it('has a member replaced whose disk is lost, while the others serve', async () => {
      await bed().wipe(3);
      await write('fourth', 1);
      await recover(bed(), 'replace');
      await assertSurvivesRestart([3]);
    });

    it('is restored from a snapshot after all hosts have lost their data, with the old tokens', async () => {
      await write('saved', 1);
      const saved = await bed().cli(['snapshot', 'save', '-o', 'night.snap', ...bed().hostFlags()]);
      assert.equal(saved.code, 0, saved.stdout + saved.stderr);
      await bed().put('lost', 'with the disks', 1);
      await Promise.all(bed().members.map((n) => bed().wipe(n)));
      // A new Vault runs as soon as it is installed, and waits to be initialized.
      if (product === 'vault') await Promise.all(bed().members.map((n) => bed().root(n, 'systemctl start vault')));

      const flags = [...ownFlags(bed()), '--snapshot', 'night.snap'];
      const { situation, summary, risks, confirm } = await run(bed(), ...flags);
      assert.equal(situation, 'restore', summary);
      const count = (pattern: RegExp): number => risks.filter((risk) => pattern.test(risk)).length;
      assert.equal(count(/^The snapshot needs/), product === 'vault' ? 1 : 0);
      assert.equal(count(/revokes the leases|stop the allocations/), ['vault', 'nomad'].includes(product) ? 1 : 0);
      const { code, data, said } = await recoverRun(bed(), [...flags, '--execute', '--confirm', confirm]);
      assert.deepEqual([code, data?.voters], [0, { healthy: 3, wanted: 3 }], said);
      if (product === 'etcd') assert.doesNotMatch(said, /notes of the restore|start command|peer-auto-tls/);
      const isSkipped = data.events.some(({ step, status }) => step === 'rehearse' && status === 'skipped');
      assert.equal(count(/The rehearsal will/) > 0, isSkipped, risks.join('\n'));

      // Without the restored server, the two that joined must hold everything.
      await bed().stopService(1);
      await write('later', 3);
      await bed().startService(1);
      await assertWhole();
    });

    it('is drilled, and recovers every write that the survivor held', async () => {
      await write('own', 1, 'kept');
      const { execute } = await previewDrill(bed(), 'quorum-loss-3', ownFlags(bed()));
      const answer = envelopeOf(await bed().cli(execute));
      assertPassed(answer);
      assert.ok(answer.data.rpo.acknowledged > 0);
      await assertAtFullStrength(bed(), 'own');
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
