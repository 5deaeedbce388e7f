import assert from 'node:assert/strict';
import { Contacts, findSilent, isRunning } from '../../../../../src/engine/products/hashicorp/live/contacts.ts';
import type { ServerHealth } from '../../../../../src/engine/products/hashicorp/live/api.ts';

describe('contacts of Consul, Nomad and Vault', () => {
  it('a server whose figures stand still is silent, whatever autopilot calls it', () => {
    let now = 0;
    const contacts = new Contacts(() => now);
    const look = (at: number, ...figures: (string | null)[]): (number | null)[] => {
      now = at;
      return figures.map((contact, id) => contacts.silentMs({ id: `s${id}`, contact }));
    };
    assert.deepEqual(look(0, '0s', '7.613528ms', '18.4ms', null), [null, null, null, null]);
    assert.deepEqual(look(4000, '0s', '7.613528ms', '11.9ms', null), [null, null, null, null]);
    assert.deepEqual(look(6000, '0s', '7.613528ms', '2.8ms', null), [null, 6000, null, null]);
    assert.deepEqual(look(8000, '0s', '9.1ms', '2.8ms', null), [null, null, null, null]);
  });

  describe('waiting for a new sign of life', () => {
    /** A stand-in for autopilot, which reports every 2 s how long ago it heard from a server. */
    async function watch(
      contactMs: (reportAt: number) => number,
      timeoutMs = 15_000,
      indexAt = (_ms: number) => 100,
    ): Promise<string[]> {
      let now = 1000;
      const read = async () => {
        const lastContactMs = contactMs(now - (now % 2000));
        return new Map([
          [
            's1',
            { healthy: true, lastIndex: indexAt(now), lastContactMs, contact: `${lastContactMs}ms` } as ServerHealth,
          ],
        ]);
      };
      const clock = { nowMs: () => now, pause: async (ms: number) => void (now += ms) };
      return (await findSilent(new Map([['s1', 100]]), read, timeoutMs, clock)).map(({ id }) => id);
    }

    it('accepts a server that reports every five seconds, whenever it does', async () => {
      for (let phase = 0; phase < 5000; phase += 50) assert.deepEqual(await watch((at) => (at + phase) % 5000), []);
    });

    it('accepts neither a report that stands still nor a contact from before the wait', async () => {
      assert.deepEqual(await watch(() => 40), ['s1']);
      assert.deepEqual(await watch((at) => (at === 0 ? 4100 : at - 900)), ['s1']);
    });

    it('accepts a server that is catching up, and none that stays one entry behind', async () => {
      const heartbeat = (at: number): number => at % 5000;
      assert.deepEqual(await watch(heartbeat, 15_000, (ms) => Math.floor(ms / 1000)), []);
      assert.deepEqual(await watch(heartbeat, 15_000, () => 99), ['s1']);
    });

    it('gives no verdict if the timeout is too short', async () => {
      await assert.rejects(
        watch(() => 40, 3000),
        { code: 'UNREACHABLE', hint: /--timeout/ },
      );
    });
  });

  it('a new leader calls every server unhealthy: one that runs is told from one that is gone', async () => {
    const told = async (...looks: (Partial<ServerHealth> | undefined)[]): Promise<boolean> => {
      let [now, at] = [0, 0];
      const look = async (): Promise<ServerHealth | undefined> => {
        const health = looks[Math.min(at++, looks.length - 1)];
        const rest = { id: 's1', healthy: false, version: null, term: 3, lastIndex: 9, lastContactMs: 7 };
        return health && { isInGossip: true, isAlive: true, contact: '7.6ms', ...rest, ...health };
      };
      return isRunning(look, { nowMs: () => now, pause: async (ms) => void (now += ms) });
    };
    const unasked = { isAlive: false, contact: '0s' };
    assert.equal(await told(unasked, unasked, { healthy: true }, { healthy: true, contact: '3ms' }), true);
    assert.equal(await told({ healthy: true, contact: '0s' }), true, 'it leads');
    assert.equal(await told({ healthy: true }), false, 'gossip has not noticed its end yet');
    assert.equal(await told(unasked, {}, { contact: '2.8ms' }), true);
    assert.equal(await told(unasked, {}), false, 'its figures stand still');
    assert.equal(await told({}, { isInGossip: false }), false);
    assert.equal(await told(unasked), false);
    assert.equal(await told(undefined), false);
  });
});
