import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { mock } from 'node:test';
import { findAbandoned, newPlaceForCopy } from '../../../src/engine/operations/install/partial-copies.ts';
import { hasEnded, newHolder } from '../../../src/engine/sites/lock-holder.ts';
import { hasProcessEnded, processStanding } from '../../../src/engine/system/process-end.ts';
import { thisHost } from '../../../src/engine/system/this-host.ts';
import { waitUntil } from '../../../src/engine/system/wait.ts';
import { withWorkDirectory } from '../../../src/engine/workflows/drill/restore/work-directory.ts';
import { isGone } from '../../../src/engine/workflows/repository/process-mark.ts';
import { skipUnlessLinux } from '../../helpers/linux-only.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

describe('whether a process has ended', () => {
  const real = { ...thisHost };
  let [ended, root] = [0, ''];
  beforeEach(() => {
    [ended, root] = [spawnSync('true').pid, temporaryDirectory('raft-inspector-ended-')];
    Object.assign(thisHost, { bootId: 'boot-1', pidSpace: '4026531836' });
  });
  afterEach(() => {
    mock.restoreAll();
    Object.assign(thisHost, real);
    fs.rmSync(root, { recursive: true });
  });

  /** What the reader of each stored form, as 0.5.0 wrote it outside a container, says about a process. */
  async function verdicts(pid) {
    const drill = path.join(root, `raft-inspector-restore-${hash('sha256', os.hostname()).slice(0, 6)}-${pid}-aB3dE9`);
    for (const made of [drill, path.join(root, `.raft-inspector-partial-${pid}-aB3dE9`)])
      fs.mkdirSync(made, { recursive: true });
    await withWorkDirectory(root, async () => {});
    return [
      hasEnded({ origin: `${process.getuid()}@${os.hostname()}`, pid }),
      isGone({ pid, pidSpace: 'boot-1 pid:[4026531836]' }),
      !fs.existsSync(drill),
      findAbandoned(root).some(({ directory }) => directory.includes(`-${pid}-`)),
    ];
  }

  it('is the same for every stored form', async () => {
    assert.deepEqual(await verdicts(ended), [true, true, true, true]);
    assert.deepEqual(await verdicts(process.ppid), [false, false, false, false]);
  });

  it('is no for a process that this user may not see', async () => {
    mock.method(process, 'kill', () => assert.fail(Object.assign(new Error('denied'), { code: 'EPERM' })));
    assert.deepEqual(await verdicts(ended), [false, false, false, false]);
  });

  it('is no for another container or machine', async () => {
    const holder = { ...newHolder('ann'), pid: ended };
    const copy = newPlaceForCopy(root).replace(`partial-${process.pid}-`, `partial-${ended}-`);
    fs.mkdirSync(copy);
    Object.assign(thisHost, { pidSpace: '4026532000' });
    newPlaceForCopy(root);
    assert.deepEqual([hasEnded(holder), fs.existsSync(copy)], [false, true]);
    assert.deepEqual((await verdicts(ended)).slice(0, 3), [false, false, false]);
    assert.equal(processStanding({ pid: ended, host: `not-${os.hostname()}` }), 'elsewhere');
    assert.equal(isGone({ pid: ended, pidSpace: 'boot-2 pid:[4026532000]' }), false);
  });

  it('is no without /proc, unless the id is free', () => {
    Object.assign(thisHost, { bootId: '', pidSpace: undefined });
    mock.method(fs, 'readFileSync', () => assert.fail('no /proc'));
    assert.equal(hasProcessEnded({ pid: process.pid, startTicks: 1, bootId: 'boot-0' }), false);
    assert.equal(isGone({ pid: ended, pidSpace: null }), false);
    assert.equal(hasProcessEnded({ pid: ended }), true);
  });

  it('is yes for a zombie, a reused id and an earlier boot', async function () {
    skipUnlessLinux(this, '/proc');
    const startTicks = thisHost.startTicksOf(process.pid);
    const asked = [{ startTicks }, { startTicks: startTicks - 1 }, { bootId: 'boot-0' }];
    assert.deepEqual(
      asked.map((each) => hasProcessEnded({ pid: process.pid, ...each })),
      [false, true, true],
    );
    const parent = spawn('sh', ['-c', 'sleep 60 & echo $!; exec sleep 60']);
    try {
      const pid = Number((await once(parent.stdout, 'data'))[0]);
      const patience = { timeoutMs: 10_000, intervalMs: 5 };
      await waitUntil(() => fs.readFileSync(`/proc/${parent.pid}/comm`, 'utf8') === 'sleep\n', patience);
      process.kill(pid);
      await waitUntil(() => hasProcessEnded({ pid }), patience);
      assert.deepEqual([process.kill(pid, 0), await verdicts(pid)], [true, [true, true, true, true]]);
    } finally {
      parent.kill();
    }
  });
});
