import assert from 'node:assert/strict';
import { missingCounters, renderReport } from '../campaign.ts';
import { runInWorkers } from '../campaign-workers.ts';

const SEEDS = Number(process.env['RAFT_INSPECTOR_SIM_SEEDS'] ?? '400');
const FROM = Number(process.env['RAFT_INSPECTOR_SIM_FROM'] ?? '1');
/** At least so many events in the 400 seeds of a push. */
const EVENTS_PER_SEED = 5_000_000 / 400;

describe('simulator campaign', () => {
  it(`${SEEDS} seeds keep I1 to I24, meet every fault, and recovery tells the truth`, async function () {
    this.timeout(Math.max(600_000, SEEDS * 10_000));
    const report = await runInWorkers({ from: FROM, seeds: SEEDS, bugs: [] }, 2);
    const text = renderReport(report);
    assert.deepEqual(report.failures, [], text);
    assert.ok(report.events >= SEEDS * EVENTS_PER_SEED, text);
    if (SEEDS >= 400) assert.deepEqual(missingCounters(report), [], text);
    console.log(`      ${text.split('\n')[0]}`);
  });
});
