import { RaftClient } from '../../src/engine/raft/client/raft-client.ts';
import type { Timing } from '../../src/engine/raft/client/retry.ts';
import type { Cluster } from './cluster.ts';
import type { Prng } from './prng.ts';
import { wireTo } from './wire.ts';
import type { World } from './world.ts';

/** Virtual time and the chance of the seed, as the shipped client asks for them. */
export function timingOf(world: World, prng: Prng): Timing {
  const after = (ms: number, run: () => void): (() => void) => {
    const event = world.after(ms * 1000, null, run);
    return () => void (event.run = null);
  };
  return {
    nowMs: () => world.nowUs / 1000,
    random: () => prng.unit(),
    sleep: (ms) => new Promise((resolve) => void after(ms, resolve)),
    deadline: (ms) => world.nowUs / 1000 + ms,
    after,
    every: (ms, run) => {
      let isOver = false;
      const next = (): void =>
        void after(ms, () => {
          if (isOver) return;
          run();
          next();
        });
      next();
      return () => void (isOver = true);
    },
    soon: (run) => world.soon(null, run),
  };
}

/** The client that users get, over a wire of this run. It knows the members there are now, and learns of others. */
export function shippedClient(cluster: Cluster, name: string, timing: Timing, exactlyOnce = false): RaftClient {
  return new RaftClient({
    endpoints: [...cluster.hosts.values()].map((host) => host.address),
    insecureLoopback: true,
    name,
    exactlyOnce,
    pace: timing,
    connect: (address) => wireTo(cluster, address),
  });
}
