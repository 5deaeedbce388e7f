import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { chance } from '../../crash/recorded.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { ensureBuilt, runCli } from '../../helpers/cli.ts';
import { until } from '../../helpers/lab.ts';
import { pause } from '../../helpers/pause.ts';
import { hashicorpBinary } from '../../helpers/hashicorp-servers.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { shiftClock } from './faults.ts';
import { RunningShipper } from './shipper.ts';
import { type Keys, startStore, type Store, tool } from './stores.ts';

const [FIRST = 1, LAST = FIRST] = (process.env['RAFT_INSPECTOR_REPLAY_SEEDS'] ?? '1').split('-').map(Number);

for (let seed = FIRST; seed <= LAST; seed++)
  for (const product of ['etcd', 'nomad', 'consul', 'vault', 'native'] as const)
    describe(`live: getting data of ${product} back, seed ${seed}`, function () {
      this.timeout(240_000);
      const random = chance(seed);
      const below = (limit: number): number => Math.floor(random() * limit);
      const at = (name: string): string => path.join(store.root, name);
      let store: Store;
      let shipper: RunningShipper;
      let saved: Keys;
      let middle: { keys: Keys; index: number; time: string };

      async function work(steps: number): Promise<void> {
        for (let step = 0; step < steps; step++) {
          const [key, value, kind] = [`app/k${below(15)}`, `secret-${random()}`, below(5)];
          await (kind === 0
            ? store.delete(key)
            : kind < 3
              ? store.put(key, value)
              : store.swap(key, value, kind === 3));
        }
      }

      before(async function () {
        ensureBuilt();
        const started = await startStore(product);
        if ('missing' in started) return skipWithout(this, started.missing);
        store = started;
        await work(20);
        saved = await store.readAll();
        tool(['snapshot', 'save', '-o', at('night.snap'), ...store.words]);
        shipper = new RunningShipper(store, at('repo'));
        await shipper.event('snapshot');
        await work(5 + below(30));
        await store.restart();
        await until('a leader', () =>
          store.put('app/restarted', 'yes').then(
            () => true,
            () => false,
          ),
        );
        await work(5 + below(30));
        await shipper.catchUp();
        middle = { keys: await store.readAll(), index: await store.appliedIndex(), time: new Date().toISOString() };
        await pause(100);
        await work(30);
      });
      after(async () => {
        await shipper?.end();
        await store?.end();
      });

      if (product === 'consul')
        it('does not claim to have compared the state after the server has applied a log', () => {
          const { binary } = hashicorpBinary(product) as { binary: string };
          assert.match(
            tool(['snapshot', 'rehearse', '--repo', at('repo'), '--history', at('drills'), '--binary', binary]).data
              .detail,
            /runs on the snapshot and the log after it/,
          );
        });

      if (product !== 'nomad' && product !== 'vault') {
        it('lists the keys of a snapshot, and shows a value only when asked', () => {
          const listing = tool(['inspect', 'keys', at('night.snap'), '--prefix', 'app/']);
          assert.deepEqual(
            listing.data.keys.map(({ key }: Keys) => key),
            Object.keys(saved).sort(),
          );
          assert.doesNotMatch(JSON.stringify(listing), /secret-/);
          const [key, value] = Object.entries(saved)[0]!;
          assert.equal(runCli(['inspect', 'keys', at('night.snap'), '--value', key]).stdout, value);
        });

        it('shows a wrong delete, puts the keys back around a newer write, and undoes that', async () => {
          const [keys, index] = [await store.readAll(), await store.appliedIndex()];
          const [rewritten = '', changed = ''] = Object.keys(keys);
          for (const key of Object.keys(keys)) await store.delete(key);
          await store.put(rewritten, 'newer');
          await shipper.catchUp();
          const sources = [at('night.snap'), store.directories[0]!];
          const history = tool(['inspect', 'history', ...sources, '--key', changed]);
          const last = history.data.changes.at(-1);
          assert.deepEqual([last.op, last.index > index], ['delete', true]);
          assert.doesNotMatch(JSON.stringify(history), /secret-/);
          const latest = tool(['kv', 'restore', '--prefix', 'app/', '--source', ...sources, ...store.words]);
          assert.equal(latest.data.keys.find(({ key }: Keys) => key === rewritten).isRecreated, true);

          const words = [
            'kv',
            'restore',
            '--prefix',
            'app/',
            '--source',
            ...sources,
            '--until',
            String(index),
            ...store.words,
          ];
          const preview = tool([...words, '--journal', at('journal')]);
          assert.equal(preview.data.keys.find(({ key }: Keys) => key === rewritten).action, 'conflict');
          assert.deepEqual(await store.readAll(), { [rewritten]: 'newer' });
          const done = tool(preview.next[0]!.split(' ').slice(1));
          assert.deepEqual(await store.readAll(), { ...keys, [rewritten]: 'newer' });
          assert.equal(fs.statSync(at('journal')).mode & 0o077, 0);

          await store.put(changed, 'since');
          tool([...done.next[0]!.split(' ').slice(1), '--execute']);
          const undone = { [rewritten]: 'newer', [changed]: 'since' };
          assert.deepEqual(await store.readAll(), undone);

          const overwrite = [...words, '--overwrite', '--journal', at('second'), '--execute'];
          tool(overwrite, 2);
          tool([...overwrite, '--confirm', preview.data.clusterId]);
          assert.deepEqual(await store.readAll(), keys);
          tool(['kv', 'restore', '--undo', at('second'), ...store.words, '--execute']);
          assert.deepEqual(await store.readAll(), undone);
        });

        it('lists the keys in the repository: the newest, and those of an entry and of a time', async () => {
          await work(20);
          await shipper.catchUp();
          const list = (...words: string[]) =>
            tool(['inspect', 'keys', '--repo', at('repo'), '--prefix', 'app/', '--redact', 'none', ...words]).data;
          const toKeys = ({ keys }: { keys: Keys[] }): Keys =>
            Object.fromEntries(keys.map(({ key, value }) => [key, value]));
          assert.deepEqual(toKeys(list()), await store.readAll());
          const earlier = list('--until', String(middle.index));
          assert.deepEqual([toKeys(earlier), earlier.asOf.index], [middle.keys, middle.index]);
          assert.deepEqual(toKeys(list('--before', middle.time)), middle.keys);
          const unreached = ['inspect', 'keys', '--repo', at('repo'), '--until'];
          assert.equal(tool([...unreached, '1'], 4).error?.rule, 'snapshot-too-late');
          assert.equal(tool([...unreached, '99999'], 4).error?.rule, 'log-gap');
        });

        it('shows and puts back a delete that lies before the newest snapshot, from the repository alone', async () => {
          const repo = ['--repo', at('repo')];
          const save = () => shipper.catchUp().then(() => tool(['snapshot', 'save', ...repo, ...store.words]));
          await store.put('app/gone-old', 'secret-old');
          await save();
          await store.put('app/gone-brief', 'secret-first');
          await store.swap('app/gone-brief', 'secret-second', true);
          await store.swap('app/gone-brief', 'secret-never', false);
          await shipper.catchUp();
          const [keys, time] = [await store.readAll(), new Date().toISOString()];
          await pause(100);
          for (const key of ['app/gone-old', 'app/gone-brief']) await store.delete(key);
          await save();

          const history = tool(['inspect', 'history', ...repo, '--prefix', 'app/gone-']);
          const { changes } = history.data;
          assert.deepEqual(
            [changes[0], ...changes.slice(-2)].map(({ op, key }: Keys) => `${op} ${key}`),
            ['put app/gone-old', 'delete app/gone-old', 'delete app/gone-brief'],
          );
          assert.ok(changes.at(-1).time.before.at > time);
          assert.deepEqual(history.findings, []);
          assert.doesNotMatch(JSON.stringify(history), /secret-/);

          const words = [...history.next[0]!.split(' ').slice(1, -2), ...store.words];
          const before = tool([...words, '--before', time, '--source', store.directories[0]!]);
          assert.deepEqual(
            before.data.keys.map(({ action }: Keys) => action),
            ['create', 'create'],
          );
          assert.deepEqual(
            before.findings.filter(({ rule }) => rule !== 'time-imprecise'),
            [],
          );
          const preview = tool([...words, '--journal', at('third')]);
          assert.deepEqual(preview.findings, []);
          tool(preview.next[0]!.split(' ').slice(1));
          assert.deepEqual(await store.readAll(), keys);
        });
      }

      it('compares the clock of a backup with that of the servers', async () => {
        const save = ['snapshot', 'save', '--repo', at('clocks'), ...store.words];
        assert.deepEqual(tool(save).findings, []);
        const shifted = new RunningCli([...save, '--json'], shiftClock(40_000));
        assert.equal(await shifted.ended, 0);
        assert.match(shifted.stdout, /ahead of that of the servers/);
      });

      it('restores every key: the newest and those of a time from the repository, those of an entry from a disk', async () => {
        await work(20);
        const newest = await store.readAll();
        await shipper.catchUp();
        await Promise.all([shipper.end(), store.kill()]);
        fs.renameSync(store.directories[0]!, at('disk'));
        assert.deepEqual(await store.readRestored(['--repo', at('repo')]), newest);
        const replay = [at('night.snap'), '--replay', at('disk'), '--until', String(middle.index)];
        assert.deepEqual(await store.readRestored(replay), middle.keys);
        assert.deepEqual(await store.readRestored(['--repo', at('repo'), '--before', middle.time]), middle.keys);
        tool(['snapshot', 'verify', '--repo', at('repo')]);
      });
    });
