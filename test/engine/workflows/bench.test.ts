import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { type BenchSettings, judgeBench } from '../../../src/engine/model/bench-record.ts';
import { baselineLimits, thisMachine } from '../../../src/engine/workflows/bench/run-bench.ts';
import { drive, percentile } from '../../../src/engine/workflows/bench/measures.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

describe('benchmark: load and judgement', () => {
  it('charges a stall to the calls that it kept from being made', async () => {
    let calls = 0;
    const stallsOnce = async (): Promise<void> => void (calls++ === 0 && (await setTimeout(600)));
    const driven = await drive(stallsOnce, { clients: 1, rate: 100, durationMs: 2000 });
    // A quarter of the calls were due during the first 500 ms of it; a slow machine only adds to that.
    assert.ok(driven.percentileMs(100) >= 590 && driven.percentileMs(90) >= 100, `${driven.percentileMs(90)}`);
    assert.ok(driven.done <= 200);
  });

  it('counts calls that fail apart', async () => {
    const { done, failed } = await drive(() => Promise.reject(new Error('no')), {
      clients: 4,
      rate: 100,
      durationMs: 500,
    });
    assert.deepEqual([done, failed > 0], [0, true]);
  });

  it('takes percentiles by nearest rank', () => {
    const values = Array.from({ length: 100 }, (_, at) => 100 - at);
    assert.deepEqual(
      [50, 98, 100].map((share) => percentile(values, share)),
      [50, 98, 100],
    );
  });

  describe('against a baseline', () => {
    const settings: BenchSettings = {
      kind: 'write',
      nodes: 3,
      runs: 5,
      sizeBytes: 256,
      clients: 64,
      rate: null,
      durationMs: 5000,
    };
    const machine = thisMachine();
    const runWith = (perSecond: number, p99Ms: number) => ({
      ...{ settings, machine },
      results: [{ engine: 'native' as const, software: '', figures: { perSecond, p99Ms }, rounds: [] }],
    });
    let file: string;
    before(() => {
      file = path.join(temporaryDirectory('raft-inspector-baseline-'), 'before.json');
      fs.writeFileSync(file, `\ufeff${JSON.stringify(judgeBench(runWith(1000, 10), []))}`);
    });
    after(() => fs.rmSync(path.dirname(file), { recursive: true }));

    it('fails a run that is worse by more than the tolerance', () => {
      const limits = baselineLimits(file, { ...settings, runs: 1 }, machine, 20);
      const verdicts = [runWith(801, 11.9), runWith(799, 10), runWith(1000, 12.1)].map(
        (run) => judgeBench(run, limits).verdict,
      );
      assert.deepEqual(verdicts, ['pass', 'fail', 'fail']);
    });

    it('compares only like with like', () => {
      assert.throws(() => baselineLimits(file, { ...settings, nodes: 5 }, machine, 20), /nodes was 3, and is 5/);
      assert.throws(
        () => baselineLimits(file, { kind: 'election', nodes: 3, runs: 5 }, machine, 20),
        /kind was "write"/,
      );
      assert.throws(() => baselineLimits(file, settings, { ...machine, cores: 999 }, 20), /cores was/);
      assert.throws(() => baselineLimits(import.meta.filename, settings, machine, 20), /not the record of a benchmark/);
    });
  });
});
