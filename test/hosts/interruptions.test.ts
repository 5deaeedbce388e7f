import assert from 'node:assert/strict';
import { useBed } from './bed/bed.ts';
import { type Fault, Incident } from './interruptions.ts';

const FAULTS: readonly Fault[] = ['kill', 'drop', 'reboot'];

// The soak tries every point, in campaigns/interruptions.test.ts.
describe('recover run on etcd, interrupted', function () {
  this.timeout(600_000);
  const theBed = useBed({ product: 'etcd' });

  it('gets a step further each time it is killed, loses its connection or sees a host reboot', async () => {
    const incident = await Incident.begin(theBed(), 'recover');
    assert.ok(await incident.interrupt('drop', { moment: 'during', step: 'backup', number: 2 }));
    // The server starts on its old data again, so the plan no longer fits.
    assert.ok(await incident.interrupt('reboot', { moment: 'during', step: 'apply', number: 1 }));
    assert.ok(await incident.interrupt('drop', { moment: 'during', step: 'verify', number: 2 }));
    assert.ok(await incident.interrupt('kill', { moment: 'during', step: 'set-aside', number: 3 }));
    await incident.finish();
  });

  for (const [at, scenario] of (['recover', 'replace', 'restore'] as const).entries())
    it(`finishes a ${scenario} although each step is interrupted once`, async () => {
      await theBed().reset();
      const incident = await Incident.begin(theBed(), scenario);
      const point = { moment: 'during', step: 'next', number: 2 } as const;
      let count = 0;
      while (await incident.interrupt(FAULTS[(at + count) % FAULTS.length]!, point)) count++;
      assert.ok(count >= 2, `only ${count} steps were interrupted`);
      await incident.finish();
    });

  it('is undone after a kill, even if the undo is killed too', async () => {
    await theBed().reset();
    const incident = await Incident.begin(theBed(), 'recover');
    const point = { moment: 'during', step: 'join', number: 6 } as const;
    assert.ok(await incident.interruptAndUndo('kill', point, { moment: 'during', number: 30 }));
  });
});
