import assert from 'node:assert/strict';
import path from 'node:path';
import { makeDirectories, removeTree, replaceDurably, syncPath } from '../../src/engine/system/durable.ts';
import type { RecoveryPlan, Swap } from '../../src/engine/model/plan.ts';
import { applyPlan } from '../../src/engine/operations/install/apply.ts';
import { fence } from '../../src/engine/operations/install/fence.ts';
import { MOVED_ON } from '../../src/engine/operations/install/work-area.ts';
import { FAKE_CHANGES, FAKE_DATA, FAKE_FILES, FAKE_OPTIONS, fakePlan, plantFake } from '../helpers/fake-recovery.ts';
import { mountedWorld } from '../helpers/mounts.ts';
import { SimulatedFiles } from '../helpers/simulated-files.ts';
import { undoPlan } from '../helpers/undo-plan.ts';
import { crashEverywhere } from './recorded.ts';

const LONG = process.env['RAFT_INSPECTOR_CRASH'] === 'long';
const DEPTH = LONG ? { subsets: 8, everySecond: 1 } : { subsets: 0, everySecond: 200 };
const MEMBER: Swap = { kind: 'directory', path: 'member' };
const DB = 'member/snap/db';

/** `mounts` and `work` are paths below the data directory. Only the long campaign tries more than the first swap. */
const LAYOUTS: readonly { name: string; mounts: string[]; work: string; swaps: Swap[] }[] = [
  { name: 'the data directory', mounts: [''], work: '.raft-inspector', swaps: [MEMBER, { kind: 'files' }] },
  {
    name: 'a directory in it',
    mounts: ['member'],
    work: 'member/.raft-inspector-member',
    swaps: [{ kind: 'files' }, MEMBER],
  },
  {
    name: 'the data directory, and the log on another one',
    mounts: ['', 'member/wal'],
    work: '.raft-inspector',
    swaps: [{ kind: 'directory', path: '' }],
  },
];

type Files = Record<string, string>;

/** Content by path, as a server finds it. */
function contents(ops: SimulatedFiles, root = FAKE_DATA): Files {
  const files = ops.dump(root).map((line) => /^(\S*) file \d+ \S+ \d+ (.*)$/s.exec(line));
  const seen = files.filter((found) => found !== null && !found[1]?.includes('.raft-inspector'));
  return Object.fromEntries(seen.map((found) => [found?.[1] ?? '', found?.[2] ?? '']));
}

/** The files before the plan, and after each of its changes. */
const STATES = [FAKE_FILES];
for (const change of FAKE_CHANGES) {
  const { [change.path]: _before, ...others } = STATES.at(-1) ?? {};
  STATES.push(change.kind === 'remove' ? others : { ...others, [change.path]: change.content });
}
const [OLD, NEW] = [FAKE_FILES, STATES.at(-1) ?? {}];

/** A server finds one of the `whole` states, or a database that it cannot open. */
function assertSafe(ops: SimulatedFiles, whole: readonly Files[], where: string): void {
  const found = contents(ops);
  const text = (files: Files): string => JSON.stringify(Object.entries(files).sort(([a], [b]) => (a < b ? -1 : 1)));
  const isBlocked = found[DB]?.startsWith('raft-inspector is replacing') === true;
  assert.ok(isBlocked || whole.some((files) => text(files) === text(found)), `${where}: ${text(found)}`);
}

for (const layout of LAYOUTS) {
  const mounts = layout.mounts.map((mount) => path.join(FAKE_DATA, mount));
  const work = path.join(FAKE_DATA, layout.work);
  const world = (ops: SimulatedFiles) => mountedWorld(ops, mounts);
  const planted = (): SimulatedFiles => {
    const disk = new SimulatedFiles();
    plantFake(disk);
    for (const mount of mounts) makeDirectories(disk, path.join(mount, 'lost+found'), 0o700);
    return disk;
  };
  /** All but the work directory, and the time of the directory that it was created in. */
  const dump = (ops: SimulatedFiles): string[] =>
    ops
      .dump(FAKE_DATA)
      .filter((line) => !line.startsWith(layout.work))
      .map((line) =>
        path.join(FAKE_DATA, line.split(' ')[0] ?? '') === path.dirname(work) ? line.slice(0, -20) : line,
      );
  const assertTidy = (ops: SimulatedFiles, where: string, ...more: string[]): void => {
    assert.deepEqual(ops.list(path.dirname(FAKE_DATA)), ['data'], where);
    assert.deepEqual(ops.list(work), ['5c2e91', 'journal.ndjson', ...more], where);
  };

  for (const swap of layout.swaps.slice(0, LONG ? undefined : 1))
    describe(`crash consistency, recorded: a mount point at ${layout.name}, swap of ${swap.kind}`, function () {
      this.timeout(LONG ? 3_600_000 : 240_000);
      const whole = swap.kind === 'files' ? STATES : [OLD, NEW];
      let disk: SimulatedFiles;
      let applied: SimulatedFiles;
      let plan: RecoveryPlan;
      const copy = (of: SimulatedFiles): SimulatedFiles => of.afterPowerLoss({ kind: 'all' });
      before(async () => {
        disk = planted();
        plan = await fakePlan(disk, swap);
        applied = copy(disk);
        await applyPlan(plan, FAKE_OPTIONS, world(applied));
      });

      it('apply: no server can start on a mixture, and the next run finishes', async () => {
        const count = await crashEverywhere(
          {
            start: () => copy(disk),
            run: (ops) => applyPlan(plan, FAKE_OPTIONS, world(ops)),
            afterCrash: (ops, where) => assertSafe(ops, whole, where),
            afterRerun(ops, where) {
              assert.deepEqual(contents(ops), NEW, where);
              assertTidy(ops, where);
            },
          },
          { ...DEPTH, seed: 11 },
        );
        assert.ok(count.calls > 90, JSON.stringify(count));
      });

      it('undo: the next run gives the original back, to the byte', async () => {
        const count = await crashEverywhere(
          {
            start: () => copy(applied),
            run: (ops) => undoPlan(plan, FAKE_OPTIONS, world(ops)),
            afterCrash: (ops, where) => assertSafe(ops, whole, where),
            afterRerun(ops, where) {
              assert.deepEqual(dump(ops), dump(disk), where);
              assertTidy(ops, where);
            },
          },
          { ...DEPTH, seed: 12 },
        );
        assert.ok(count.calls > 60, JSON.stringify(count));
      });

      it('undo of an apply that was cut off gives the original back', async () => {
        let undone = 0;
        for (let stop = 0; stop <= applied.count; stop += 1) {
          const ops = copy(disk);
          ops.stopAfter(stop);
          await applyPlan(plan, FAKE_OPTIONS, world(ops)).catch(() => undefined);
          const found = ops.afterPowerLoss({ kind: 'none' });
          if ((found.facts(path.join(work, 'journal.ndjson'))?.bytes ?? 0) === 0) continue;
          await undoPlan(plan, FAKE_OPTIONS, world(found));
          assert.deepEqual(contents(found), OLD, `cut before call ${stop}`);
          undone += 1;
        }
        assert.ok(undone > 80, String(undone));
      });

      it('undo after a server has written: its data is set aside whole', async () => {
        const used = copy(applied);
        // With one kind of plan the database stays as it was, and must keep a server from starting anyway.
        if (swap.kind === 'files') replaceDurably(used, path.join(FAKE_DATA, DB), 'a newer database', 0o600);
        replaceDurably(used, path.join(FAKE_DATA, 'member/wal/2.wal'), 'a later log', 0o600);
        removeTree(used, path.join(FAKE_DATA, 'member/snap/1.snap'));
        makeDirectories(used, path.join(FAKE_DATA, 'member/snap/empty'), 0o700);
        syncPath(used, path.join(FAKE_DATA, 'member/snap'));
        const present = contents(used);
        await crashEverywhere(
          {
            start: () => copy(used),
            run: (ops) => undoPlan(plan, { ...FAKE_OPTIONS, overrides: [MOVED_ON] }, world(ops)),
            afterCrash: (ops, where) => assertSafe(ops, [present, OLD], where),
            afterRerun(ops, where) {
              assert.deepEqual(dump(ops), dump(disk), where);
              assert.deepEqual(contents(ops, path.join(work, 'set-aside-5c2e91')), present, where);
              assertTidy(ops, where, 'set-aside-5c2e91');
            },
          },
          { ...DEPTH, seed: 13 },
        );
      });
    });

  describe(`crash consistency, recorded: recover fence with a mount point at ${layout.name}`, function () {
    this.timeout(LONG ? 3_600_000 : 240_000);
    const fenced = path.join(work, 'fenced');
    const run = (ops: SimulatedFiles, lift: boolean) => {
      const identify = () => Promise.resolve({ store: 'etcd', clusterId: '8c6d', memberId: 'b2' } as const);
      return fence({ dataDir: FAKE_DATA, plan: null, lift, act: true }, mountedWorld(ops, mounts, { identify }));
    };

    for (const lift of [false, true])
      it(`${lift ? 'lift' : 'fence'}: a server finds all of the data or none, and the next run finishes`, async () => {
        const start = planted();
        if (lift) await run(start, false);
        await crashEverywhere(
          {
            start: () => start.afterPowerLoss({ kind: 'all' }),
            run: (ops) => run(ops, lift),
            async afterCrash(ops, where) {
              assertSafe(ops, [OLD, {}], where);
              // The operator may also decide to go the other way.
              const other = ops.afterPowerLoss({ kind: 'all' });
              await run(other, !lift);
              assert.deepEqual([contents(other), contents(other, fenced)], lift ? [{}, OLD] : [OLD, {}], where);
            },
            afterRerun: (ops, where) =>
              assert.deepEqual([contents(ops), contents(ops, fenced)], lift ? [OLD, {}] : [{}, OLD], where),
          },
          { ...DEPTH, seed: 14 },
        );
      });
  });
}
