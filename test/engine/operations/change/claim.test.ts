// The key is in a stand-in for the store of a cluster, and the clock of the laptop jumps as it does after a sleep.
import assert from 'node:assert/strict';
import { UnreachableError } from '../../../../src/engine/errors.ts';
import { Change } from '../../../../src/engine/operations/change/change.ts';
import { removeRebuiltClaim } from '../../../../src/engine/operations/change/claim.ts';

describe('a change that holds only the key of its cluster', () => {
  const { now } = Date;
  let value: Buffer | null;
  let isReachable: boolean;
  let change: Change;

  const found = () => (value === null ? null : { value });
  const kv = {
    get: async () => ({ found: found() }),
    delete: async () => void (value = null),
    async cas(_key, expected, next: Buffer) {
      if (!isReachable) throw new UnreachableError('the network is not up yet', '');
      const swapped = expected.kind === 'value' ? value?.equals(expected.value) === true : value === null;
      if (swapped) value = next;
      return { swapped, found: found() };
    },
  };
  const cluster = { kv: () => kv };
  const sleep = () => void (Date.now = () => now() + 60_000);
  const start = () => change.gate.start('n1', { start: async () => undefined });

  async function assertOvertaken(message: RegExp): Promise<void> {
    await assert.rejects(start(), { code: 'OVERTAKEN', message });
    await assert.rejects(change.release(), { code: 'OVERTAKEN' });
  }

  beforeEach(async () => {
    [value, isReachable] = [null, true];
    change = await Change.begin({ command: 'upgrade run', kind: 'upgrade', hosts: [], lock: 'optional' });
    await change.claim(cluster);
  });
  afterEach(() => void (Date.now = now));

  it('goes on after a sleep in which nobody has touched the key', async () => {
    sleep();
    await start();
    await change.release();
    assert.equal(value, null);
  });

  it('ends if another command has the key, and leaves it to that one', async () => {
    value = Buffer.from(JSON.stringify({ ...JSON.parse(String(value)), name: 'bob, member add', call: 'other' }));
    sleep();
    await assertOvertaken(/taken over by bob, member add since/);
    assert.match(String(value), /bob/);
  });

  it('ends if a recovery has deleted the key, also if the network returns only after the first look', async () => {
    await removeRebuiltClaim(cluster);
    isReachable = false;
    sleep();
    await change.gate.confirmLock();
    isReachable = true;
    await assertOvertaken(/taken over by another command/);
  });

  it('takes the key again if it has replaced the data itself', async () => {
    await change.gate.overwrite('n1', async () => void (value = null));
    sleep();
    await start();
    assert.match(String(value), /upgrade run/);
    await change.release();
  });
});
