// How a history is judged, on attempts that the test builds itself in a repository in memory.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { Mode } from '../../src/engine/model/proof.ts';
import { type Ending, newAttempt, withEnding } from '../../src/engine/workflows/repository/attempts/attempt.ts';
import { findBasis } from '../../src/engine/workflows/repository/attempts/basis.ts';
import {
  readFailedChecks,
  recordChecks,
  retireChecks,
} from '../../src/engine/workflows/repository/attempts/failed-checks.ts';
import { writeAttempt } from '../../src/engine/workflows/repository/attempts/objects.ts';
import { readCatalog } from '../../src/engine/workflows/repository/catalog.ts';
import { consultHistory, readScheduledVerdict } from '../../src/engine/workflows/repository/protection/proofs.ts';
import { readProtection } from '../../src/engine/workflows/repository/protection/status.ts';
import { readTask, writeTask } from '../../src/engine/workflows/repository/protection/tasks.ts';
import { nameByTime, nameHistory, writeJson } from '../../src/engine/workflows/repository/record.ts';
import { ensureBuilt, ROOT, runJson } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { MemoryStore } from './model/memory-store.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const TIMING = { everyMs: 7 * DAY_MS, retryMs: 15 * MINUTE_MS };

describe('the history of a repository, on built attempts', () => {
  let store: MemoryStore;
  let nowMs: number;
  beforeEach(async () => {
    store = new MemoryStore();
    nowMs = Date.now();
    await storeSnapshot(30 * DAY_MS);
  });

  async function storeSnapshot(ageMs: number, facts: object = {}): Promise<string> {
    const name = nameByTime(nowMs - ageMs);
    const cluster = { product: 'etcd', clusterId: null, members: [], addresses: [], index: 5, term: 1, revision: 1 };
    const stored = { format: 2, object: `snapshots/${name}.snap`, bytes: 0, sha256: '', recipients: [], timeline: 1 };
    const takenAt = new Date(nowMs - ageMs);
    await store.put(stored.object, []);
    await writeJson(store, `snapshots/${name}.json`, { ...stored, ...cluster, takenAt, history: null, ...facts });
    return name;
  }

  /** Without an outcome, it has only its beginning, and ran on another machine. */
  async function add(ageMs: number, outcome?: Ending['outcome'], mode: Mode = 'scheduled'): Promise<void> {
    const own = newAttempt('rehearsal', mode, '1', nameByTime(nowMs - ageMs));
    const begun = { ...own, content: { ...own.content!, host: 'elsewhere', pidSpace: null } };
    await writeAttempt(store, begun);
    if (outcome === undefined) return;
    const basis = (await findBasis(await readCatalog(store)))!;
    await writeAttempt(store, withEnding(begun, { outcome, detail: outcome, basis }, nowMs - ageMs));
  }

  const judge = async () => readProtection(store, await readCatalog(store));
  const verdict = async () => (await judge()).checks.find(({ name }) => name === 'restore')!;

  async function findWaitMs(): Promise<number> {
    const stored = await readTask(store, 'rehearsal');
    return (await consultHistory(store, await readCatalog(store), TIMING, { stored, mayWrite: true })).dueAtMs - nowMs;
  }

  it('needs no more requests after five years of daily rehearsals than after one day', async () => {
    const count = async (): Promise<number> => {
      const before = store.requests;
      assert.equal((await verdict()).ok, true);
      return store.requests - before;
    };
    await add(HOUR_MS, 'passed');
    const atFirst = await count();
    for (let day = 1; day < 5 * 365; day++) await add(day * DAY_MS, day % 9 === 0 ? 'failed' : 'passed');
    assert.equal(await count(), atFirst);
  });

  const LATER: [outcome: Ending['outcome'] | undefined, mode: Mode, ok: boolean | null, isDue: boolean][] = [
    ['failed', 'manual', false, true],
    ['failed', 'point', true, false],
    ['check-failed', 'manual', null, true],
    ['damaged', 'manual', null, true],
    ['incomplete', 'manual', true, false],
    ['incomplete', 'scheduled', null, true],
    ['interrupted', 'scheduled', true, false],
    ['killed', 'manual', null, true],
    [undefined, 'manual', true, false],
  ];
  for (const [outcome, mode, ok, isDue] of LATER)
    it(`judges a proof that is followed by an attempt: ${mode}, ${outcome ?? 'running'}`, async () => {
      await add(DAY_MS, 'passed');
      await add(HOUR_MS, outcome, mode);
      assert.deepEqual([(await verdict()).ok, (await findWaitMs()) <= 0], [ok, isDue]);
    });

  it('lets only a rehearsal of the newest state, at a possible time, end a failure', async () => {
    await add(DAY_MS, 'failed');
    await add(3 * HOUR_MS, 'passed', 'point');
    await add(2 * HOUR_MS, 'incomplete');
    await add(-DAY_MS, 'passed');
    assert.equal((await verdict()).ok, false);
    await add(HOUR_MS, 'passed', 'manual');
    assert.equal((await verdict()).ok, true);
  });

  it('takes no proof from an object that cannot be read', async () => {
    await add(HOUR_MS, 'passed');
    for (const name of store.objects.keys()) if (name.includes('passed')) store.objects.set(name, Buffer.from('{'));
    assert.deepEqual([(await judge()).provenAt, (await findWaitMs()) <= 0], [null, true]);
  });

  it('waits for an attempt that may be running, and longer after each one that was killed', async () => {
    await add(2 * DAY_MS, 'killed');
    await add(DAY_MS);
    assert.equal(Math.round((await findWaitMs()) / MINUTE_MS), 30);
    await add(HOUR_MS);
    assert.equal(await findWaitMs(), 5 * HOUR_MS);
  });

  it('drops a proof of Vault when a shipper has begun a new history, as it does after a rekey', async () => {
    store.objects.clear();
    const begin = (ageMs: number, index: number) =>
      storeSnapshot(ageMs, { product: 'vault', index, history: nameHistory(nameByTime(nowMs - ageMs), 1, '00000000') });
    await begin(DAY_MS, 5);
    await add(2 * HOUR_MS, 'passed');
    await storeSnapshot(90 * MINUTE_MS, { product: 'vault', index: 7 });
    assert.equal((await verdict()).ok, true);
    await begin(HOUR_MS, 9);
    assert.match((await verdict()).detail, /keys of the seal/);
  });

  describe('a check that has failed', () => {
    const run = async (results: Record<string, boolean>, mode: Mode = 'scheduled') => {
      const checks = Object.entries(results).map(([command, ok]) => ({ command, ok }));
      await recordChecks(store, newAttempt('rehearsal', mode, '1'), checks, await readFailedChecks(store));
    };
    async function retireAsAdvised(): Promise<void> {
      const ids = Array.from((await verdict()).fix!.matchAll(/--retire-check (\w+)/g), ([, id]) => id!);
      await retireChecks(store, ids, newAttempt('rehearsal', 'manual', '1'), await readScheduledVerdict(store, nowMs));
    }

    it('is ended by no pass without it, of other checks, or of an earlier point', async () => {
      await run({ './a.sh hunter2': false, './b.sh': false, './c.sh': true });
      await add(HOUR_MS, 'passed');
      await run({ './b.sh': true, './c.sh': true });
      await run({ './a.sh hunter2': true }, 'point');
      const { ok, detail } = await verdict();
      assert.deepEqual([ok, detail.match(/own check \d: \S+sh/g)], [false, ['own check 1: a.sh']]);
      assert.doesNotMatch([...store.objects].join(), /hunter2/);
      await run({ './a.sh hunter2': true }, 'manual');
      assert.equal((await verdict()).ok, true);
    });

    it('keeps the task of a shipper failed, until it is retired, and counts again if it fails again', async () => {
      await writeTask(store, 'rehearsal', {
        ...TIMING,
        outcome: 'done',
        detail: '',
        endedAt: new Date().toISOString(),
        succeededAt: null,
        isInHistory: true,
      });
      for (const _ of [1, 2]) await run({ false: false });
      await add(HOUR_MS, 'passed');
      assert.equal((await judge()).tasks.rehearsal?.outcome, 'failed');
      const attempt = newAttempt('rehearsal', 'manual', '1');
      await assert.rejects(retireChecks(store, ['true'], attempt, null), /names no check that has failed/);
      await retireAsAdvised();
      assert.equal((await verdict()).ok, true);
      await run({ false: false });
      assert.equal((await verdict()).ok, false);
    });

    it('stays a warning if it was typed', async () => {
      await run({ false: false }, 'manual');
      await add(HOUR_MS, 'passed');
      assert.equal((await verdict()).ok, null);
    });

    it('also stays if an earlier version has not recorded which it was', async () => {
      await writeTask(store, 'rehearsal', {
        ...TIMING,
        outcome: 'failed',
        detail: '',
        endedAt: new Date().toISOString(),
        succeededAt: null,
        isInHistory: true,
      });
      const begun = newAttempt('rehearsal', 'scheduled', '0.5.0', nameByTime(nowMs - DAY_MS));
      await writeAttempt(
        store,
        withEnding(begun, { outcome: 'failed', detail: '', checks: [{ name: 'check', ok: false }] }),
      );
      await add(HOUR_MS, 'passed', 'manual');
      assert.equal((await verdict()).ok, false);
      await retireAsAdvised();
      assert.equal((await verdict()).ok, true);
    });
  });

  describe('the record of an earlier version', () => {
    const ago = (ageMs: number): string => new Date(nowMs - ageMs).toISOString();
    const write = (outcome: 'done' | 'failed') =>
      writeTask(store, 'rehearsal', {
        ...TIMING,
        outcome,
        detail: 'why',
        endedAt: ago(DAY_MS),
        succeededAt: ago(2 * DAY_MS),
      });

    it('still proves a restore, also once a shipper has moved it into the history', async () => {
      await write('done');
      assert.equal((await judge()).provenAt, ago(2 * DAY_MS));
      for (const _ of [1, 2]) assert.equal(await findWaitMs(), 5 * DAY_MS);
      store.objects.delete('tasks/rehearsal.json');
      assert.equal((await judge()).provenAt, ago(2 * DAY_MS));
      assert.equal([...store.objects.keys()].filter((name) => name.startsWith('history/')).length, 1);
    });

    it('still reports a failure, until a later rehearsal passes', async () => {
      await write('failed');
      assert.match((await verdict()).detail, /failed: why; a restore was last proven/);
      await add(HOUR_MS, 'passed', 'manual');
      assert.deepEqual([(await verdict()).ok, (await judge()).tasks.rehearsal?.outcome], [true, 'done']);
    });

    it('does not count after a new timeline', async () => {
      await write('done');
      await storeSnapshot(HOUR_MS, { timeline: 2 });
      assert.equal((await judge()).provenAt, null);
    });
  });

  for (const [ageMs, ok] of [
    [MINUTE_MS, true],
    [HOUR_MS, false],
  ] as const)
    it(`holds a running shipper to its limit for reading back: ${ok}`, async () => {
      const holder = { id: 'a', host: 'h', pid: 1, pidSpace: null, expiresAtMs: nowMs + MINUTE_MS, format: 2 };
      const readBack = { atMs: nowMs - ageMs, nextAtMs: nowMs, limitMs: 12 * MINUTE_MS };
      await writeJson(store, 'shipper.json', { ...holder, shipped: null, readBack });
      assert.equal((await judge()).checks.find(({ name }) => name === 'read-back')?.ok, ok);
    });
});

describe('the history in fixtures/repository', () => {
  it('is still read', () => {
    ensureBuilt();
    const cwd = temporaryDirectory('raft-inspector-history-');
    try {
      spawnSync('tar', ['xzf', path.join(ROOT, 'fixtures/repository/history.tar.gz')], { cwd });
      const { runs } = runJson<any>(['drill', 'history', '--repo', 'repo'], { cwd }).envelope.data;
      assert.deepEqual(
        runs.map(({ scenario, verdict }: any) => `${scenario} ${verdict}`),
        [
          'snapshot-rehearsal pass',
          'snapshot-verification pass',
          'snapshot-rehearsal could-not-run',
          'snapshot-verification fail',
          'snapshot-rehearsal fail',
          'snapshot-rehearsal pass',
        ],
      );
      const { findings } = runJson(['snapshot', 'list', '--repo', 'repo'], { cwd }).envelope;
      assert.match(findings[0]!.message, /checksum/);
    } finally {
      fs.rmSync(cwd, { recursive: true });
    }
  });
});
