import assert from 'node:assert/strict';
import { findUnequalStates } from '../../../../../src/engine/products/etcd/live/unequal-states.ts';

const at = (memberId: string, appliedIndex: number | null, revision: number, commitIndex = appliedIndex ?? 0) => ({
  memberId,
  appliedIndex,
  revision,
  commitIndex,
});
const find = (first: ReturnType<typeof at>[], second = first) => findUnequalStates(first, async () => second, String);

describe('made statuses of etcd members at different revisions', () => {
  it('are reported if they have applied the same entries', async () =>
    assert.match((await find([at('a', 59, 558), at('b', 59, 858)])) ?? '', /a is at 558 and b is at 858$/));

  it('are not reported while one lags or applies, or if the applied index is unknown', async () => {
    assert.equal(await find([at('a', 58, 557), at('b', 59, 558)]), null);
    assert.equal(await find([at('a', 59, 559, 60), at('b', 59, 558)]), null);
    assert.equal(await find([at('a', null, 557, 59), at('b', null, 558, 59)]), null);
  });

  it('are not reported if a write came between the two numbers', async () =>
    assert.equal(await find([at('a', 59, 557), at('b', 59, 558)], [at('a', 60, 558), at('b', 60, 559)]), null));
});
