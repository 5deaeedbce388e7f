import assert from 'node:assert/strict';
import { enforceLimits } from '../../src/cli/frame/time-limit.ts';

describe('a command that is suspended beyond its time limit', () => {
  it('is not ended at the moment at which it wakes', () => {
    const { setTimeout: real } = globalThis;
    const timers: (() => void)[] = [];
    let isEnded = false;
    globalThis.setTimeout = (fire) => void timers.push(fire);
    const lift = enforceLimits(1000, 1000, () => (isEnded = true));
    try {
      for (const fire of timers.splice(0)) fire();
      assert.equal(isEnded, false);
      for (const fire of timers.splice(0)) fire();
      assert.equal(isEnded, true);
    } finally {
      globalThis.setTimeout = real;
      lift();
    }
  });
});
