import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { Suite } from 'mocha';
import { REAL_FILES } from '../../src/engine/system/file-ops.ts';
import type { RecoveryPlan, Swap } from '../../src/engine/model/plan.ts';
import { applyPlan } from '../../src/engine/operations/install/apply.ts';
import { type ApplyWorld, OFFLINE_WORLD } from '../../src/engine/operations/install/world.ts';
import { FAKE_CHANGES, FAKE_FILES, FAKE_OPTIONS, fakePlan, fakeTarget, plantFake } from '../helpers/fake-recovery.ts';
import { describeWithMounts, Mounts } from '../helpers/mounts.ts';
import { KilledChildren, LONG, tree } from './killed.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { undoPlan } from '../helpers/undo-plan.ts';

const SWAPS: Record<string, Swap> = {
  files: { kind: 'files' },
  'a directory in it': { kind: 'directory', path: 'member' },
  'the data directory': { kind: 'directory', path: '' },
};
const WORLD: ApplyWorld = {
  ...OFFLINE_WORLD,
  loadTarget: () => fakeTarget(REAL_FILES),
  useOf: () => ({ users: [], hidden: 0 }),
};

function contents(root: string): Record<string, string> {
  const files = fs.readdirSync(root, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return Object.fromEntries(
    files
      .map((file) => path.join(file.parentPath, file.name))
      .filter((file) => !file.includes('/.raft-inspector/'))
      .map((file) => [path.relative(root, file), fs.readFileSync(file, 'latin1')]),
  );
}

const NEW: Record<string, string> = { ...FAKE_FILES };
for (const change of FAKE_CHANGES) {
  if (change.kind === 'remove') delete NEW[change.path];
  else NEW[change.path] = change.content;
}

describe('crash consistency, real files and SIGKILL', function () {
  killEverywhere(this, null);
});

describeWithMounts('crash consistency, a mount point and SIGKILL', import.meta.filename, function () {
  killEverywhere(this, new Mounts());
});

/** @param mounts Makes each data directory a mount point; null leaves it an ordinary directory. */
function killEverywhere(suite: Suite, mounts: Mounts | null): void {
  suite.timeout(LONG ? 3_600_000 : 180_000);
  const isMountPoint = mounts !== null;
  const stride = LONG ? 1 : isMountPoint ? 70 : 35;
  const workOf = (dataDir: string): string => (isMountPoint ? path.join(dataDir, '.raft-inspector') : `${dataDir}.ri`);
  let scratch: string;
  let children: KilledChildren;
  before(async () => {
    scratch = temporaryDirectory('raft-inspector-killed-');
    children = await KilledChildren.make();
  });
  after(() => {
    mounts?.unmountAll();
    fs.rmSync(scratch, { recursive: true, force: true });
    children.remove();
  });

  function run(
    verb: 'apply' | 'undo',
    plan: string,
    kill: number,
    moment: 'before' | 'after',
  ): { killed: boolean; calls: number } {
    return children.run({ verb, plan, isFake: true, kill, moment });
  }

  async function planted(
    name: string,
    swap: Swap,
  ): Promise<{ root: string; dataDir: string; plan: RecoveryPlan; file: string; original: string[] }> {
    const root = path.join(scratch, name);
    const dataDir = path.join(root, 'data');
    fs.mkdirSync(root);
    plantFake(REAL_FILES, dataDir);
    // A Kubernetes volume is a bind mount, which has the device number of the directory above it.
    if (swap.kind === 'directory' && swap.path === '') mounts?.bind(dataDir);
    else mounts?.disk(dataDir);
    const plan = await fakePlan(REAL_FILES, swap, {}, dataDir);
    const file = path.join(root, 'plan.json');
    fs.writeFileSync(file, JSON.stringify(plan));
    return { root, dataDir, plan, file, original: tree(dataDir, isMountPoint) };
  }

  // Outside the soak, there is one exchange in each layout.
  const swaps = Object.entries(SWAPS).filter((_, at) => LONG || at === (isMountPoint ? 2 : 0));
  for (const [name, swap] of swaps) {
    it(`apply, exchanging ${name}: a re-run finishes, undo gives the original back`, async () => {
      const trial = await planted(`trial-${Object.keys(SWAPS).indexOf(name)}`, swap);
      const { calls } = run('apply', trial.file, 0, 'before');
      assert.ok(calls > 80, String(calls));
      let kills = 0;
      for (let ordinal = 1; ordinal <= calls; ordinal += stride) {
        for (const moment of ['before', 'after'] as const) {
          const { root, dataDir, plan, file, original } = await planted(
            `${Object.keys(SWAPS).indexOf(name)}-${ordinal}-${moment}`,
            swap,
          );
          assert.ok(run('apply', file, ordinal, moment).killed, `${ordinal} ${moment}`);
          kills += 1;
          const report = await applyPlan(plan, FAKE_OPTIONS, WORLD);
          assert.ok(['applied', 'resumed', 'already-applied'].includes(report.state));
          assert.deepEqual(contents(dataDir), NEW, `${ordinal} ${moment}`);
          assert.deepEqual(fs.readdirSync(root).sort(), ['data', ...(isMountPoint ? [] : ['data.ri']), 'plan.json']);
          assert.deepEqual(
            fs.readdirSync(workOf(dataDir)).sort(),
            ['5c2e91', 'journal.ndjson'],
            `${ordinal} ${moment}`,
          );
          // The undo is killed as well, somewhere else each time.
          run('undo', file, 1 + ((ordinal * 7) % 60), moment);
          await undoPlan(plan, FAKE_OPTIONS, WORLD);
          assert.deepEqual(tree(dataDir, isMountPoint), original, `${ordinal} ${moment}: undone`);
          assert.deepEqual(
            fs.readdirSync(workOf(dataDir)).sort(),
            ['5c2e91', 'journal.ndjson'],
            `${ordinal} ${moment}: undone`,
          );
          mounts?.unmountAll();
          fs.rmSync(root, { recursive: true });
        }
      }
      assert.ok(kills >= (2 * calls) / stride - 2);
    });
  }
}
