// A wrong delete is undone by time, from a laptop on which the tool finds no server program.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { RunReport } from '../../src/engine/model/run-report.ts';
import type { Envelope } from '../helpers/cli.ts';
import { pause } from '../helpers/pause.ts';
import { type Bed, type Running, useBed, waitFor } from './bed/bed.ts';
import { UNSEAL_KEY_FILE } from './bed/products/vault.ts';
import { writeKeys } from './run-helpers.ts';

type Product = 'etcd' | 'consul' | 'nomad' | 'vault';
type Answer = Envelope<RunReport> & { readonly said: string };

const DELETES: Record<Product, string> = {
  etcd: 'ETCDCTL_API=3 etcdctl --endpoints "$at" del kept-1',
  consul: 'CONSUL_HTTP_ADDR="$at" consul kv delete kept-1',
  nomad: 'NOMAD_ADDR="$at" nomad var purge kept-1',
  vault: 'VAULT_ADDR="$at" vault delete secret/kept-1',
};

/** The test itself needs the clients, so the tool gets a PATH without them. */
const HIDE_SERVERS = `mkdir plain colleague && ln -s /usr/bin/* plain && ln -sfn /usr/local/bin/* plain &&
  ln -s "$(command -v vault || echo /nowhere)" client && rm -f plain/etcd* plain/consul plain/nomad plain/vault`;

export function describeRewind(product: Product): void {
  describe(`recover run --before, on ${product}`, function () {
    this.timeout(600_000);
    this.bail(true);
    const theBed = useBed({ product });
    const unseal = product === 'vault' ? ` --unseal-command '~/client write sys/unseal key=- <${UNSEAL_KEY_FILE}'` : '';
    let bed: Bed;
    let shipper: Running;
    let [atPoint, now]: Record<string, string>[] = [];
    let [bare, rewind, confirmed] = ['', '', ''];

    function spawn(line: string, directory = '.'): Running {
      // A printed command leaves out what unseals, because that may hold keys.
      const whole =
        line.replace(/ --unseal-command (?:<[^>]*>|'[^']*'|\S+)/, '') + (line.includes('recover run') ? unseal : '');
      return bed.spawnOnLaptop(['sh', '-c', `cd ${directory} && PATH=~/plain exec ${whole}`]);
    }

    async function type(line: string, code: number, directory?: string): Promise<Answer> {
      const result = await spawn(`${line} --json`, directory).ended;
      const said = `${line}\n${result.stderr}\n${result.stdout}`;
      assert.equal(result.code, code, said);
      return { ...(JSON.parse(result.stdout) as Envelope<RunReport>), said };
    }

    async function untilShipped(): Promise<void> {
      const sinceMs = Date.now();
      const isComplete = async (): Promise<boolean> => {
        const { stdout } = await bed.cli(['doctor', '--repo', 'repo', '--json']);
        return Date.parse(JSON.parse(stdout).data.protection.completeAt) > sinceMs;
      };
      await waitFor('a complete backup', isComplete, 120_000, 500);
    }

    /** The running shipper has begun this timeline by itself, and a restore would use it. */
    async function assertFollowed(timeline: number): Promise<void> {
      await untilShipped();
      const { data, findings } = JSON.parse((await bed.cli(['snapshot', 'list', '--repo', 'repo', '--json'])).stdout);
      assert.deepEqual([data.ranges[0].timeline, findings], [timeline, []], shipper.stdout);
    }

    async function assertServes(keys: Record<string, string> | undefined): Promise<void> {
      await bed.waitHealthy();
      for (const n of bed.members) assert.deepEqual(await bed.readAll(n), keys, bed.name(n));
    }

    before(async () => {
      bed = theBed();
      await bed.client(['sh', '-c', HIDE_SERVERS]);
      shipper = bed.spawnCli(['snapshot', 'follow', ...bed.hostFlags(), '--repo', 'repo', '--timeout', '30m']);
      await shipper.waitForOutput(/"snapshot"/);
      atPoint = await writeKeys(bed, 'kept', 1);
      await untilShipped();
      await pause(1000);
      const time = new Date().toISOString();
      await bed.client(['sh', '-c', `at=${bed.endpoint(1)}; ${DELETES[product]}`]);
      await writeKeys(bed, 'later', 1);
      now = await bed.readAll(1);
      assert.ok(!('kept-1' in now));
      await untilShipped();
      bare = `raft-inspector recover run ${bed.hostFlags().join(' ')}`;
      rewind = `${bare} --repo /home/sre/repo --before ${time}`;
    });

    after(() => shipper?.kill());

    it('prints the command with --replace, and kv restore', async () => {
      const { next, findings, said } = await type(rewind, 4);
      assert.equal(findings[0]?.rule, 'cluster-serves', said);
      assert.equal(next.length, 2, said);
      // For etcd, only a server on this machine can confirm the values in a log.
      if (product === 'etcd' || product === 'consul')
        assert.match(await bed.client(['sh', '-c', next[1].replace('<prefix>', 'kept-')]), /create[^]*kept-1/);
      rewind = next[0]!;
    });

    it('previews the loss', async () => {
      const { data, next, said } = await type(rewind, 0);
      assert.deepEqual([data.situation, data.loss.verdict], ['restore', 'certain'], said);
      assert.notEqual(data.rewind?.missing, null);
      assert.equal(/etcd \S+ of etcd-\d applies the log/.test(said), product === 'etcd', said);
      assert.match((await spawn(rewind).ended).stdout, /dropped/);
      confirmed = next[0]!;
      await assertServes(now);
    });

    it('undoes the delete', async () => {
      const { data, said } = await type(confirmed, 0);
      assert.deepEqual([data.state, data.loss.verdict], ['done', 'certain'], said);
      await assertServes(atPoint);
      for (const n of bed.members)
        assert.equal(await bed.root(n, 'ls -A "$1" | grep -e -replay || :', bed.installer.dataDir), '');
      await assertFollowed(2);
    });

    it('does not rewind again without a new confirmation, from any directory', async () => {
      await bed.put('since', 'the rewind');
      for (const directory of ['.', 'colleague']) {
        const { error, said } = await type(confirmed, 4, directory);
        assert.match(error?.message ?? '', /Every write since then is discarded/, said);
      }
      assert.doesNotMatch((await type(rewind, 0)).said, /another cluster/);
      await assertServes({ ...atPoint, since: 'the rewind' });
    });

    it('is taken back by recover undo', async () => {
      const undo = 'raft-inspector recover undo --override data-moved-on';
      const { data } = await type(undo, 0);
      await type(`${undo} --execute --confirm ${data.confirm}`, 0);
      for (const n of bed.members) await bed.installer.afterStart?.(bed, n);
      await assertServes(now);
      await assertFollowed(3);
    });

    if (product === 'etcd')
      it('keeps its target when a colleague continues after an interruption', async () => {
        const killAfter = async (line: string, directory: string, entry: RegExp): Promise<void> => {
          const running = spawn(line, directory);
          const journal = bed.laptopPath(`${directory}/case-etcd-1/run.ndjson`);
          const isThere = () => fs.existsSync(journal) && entry.test(fs.readFileSync(journal, 'utf8'));
          await waitFor(`the journal to have ${entry}`, isThere, 200_000, 20);
          await running.killGroup('SIGKILL');
        };
        await bed.client(['mkdir', 'first']);
        const begun = (await type(rewind, 0, 'first')).next[0]!;
        await killAfter(begun, 'first', /(?:"step-ended","step":"stop"[^]*){3}/);
        const doctor = await type(`raft-inspector doctor ${bed.hostFlags().join(' ')}`, 6);
        assert.match(doctor.said, /The same command continues it/);

        const refused = await type(rewind.replace(/ --before \S+/, ''), 2, 'colleague');
        assert.deepEqual(refused.next[0]?.split(' ').sort(), rewind.split(' ').sort(), refused.said);
        assert.match((await type(bare, 0, 'colleague')).said, /does not rewind it. This one does: .* --before /);
        await killAfter(begun, 'colleague', /"verified"/);

        const other = await type(
          rewind.replace(/--before \S+/, `--until ${(await type(bare, 0, 'first')).data.rewind?.index}`),
          2,
          'first',
        );
        assert.match(other.error?.message ?? '', /takes the cluster back to its state before/, other.said);
        const { data } = await type((await type(bare, 0, 'first')).next[0]!, 0, 'first');
        assert.deepEqual([data.state, data.loss.verdict], ['done', 'certain']);
        await assertServes(atPoint);
      });
  });
}
