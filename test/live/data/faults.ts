import type { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { EtcdApi } from './etcd-api.ts';

/** The environment in which the clock of the tool is wrong by this much. */
export function shiftClock(errorMs: number): Record<string, string> {
  const script = `const Real = Date;
    globalThis.Date = class extends Real {
      constructor(...given) { given.length === 0 ? super(Real.now() + ${errorMs}) : super(...given); }
      static now() { return Real.now() + ${errorMs}; }
    };`;
  return errorMs === 0 ? {} : { NODE_OPTIONS: `--import=data:text/javascript;base64,${btoa(script)}` };
}

/**
 * Freezes n3 during `work`, and then calls `alone` while n3 is the only member that runs. Afterwards the cluster is
 * whole again.
 */
export async function whileCutOff<T>(trio: EtcdTrio, work: () => Promise<void>, alone: () => Promise<T>): Promise<T> {
  const [first, , last] = trio.endpoints.map((endpoint) => new EtcdApi(endpoint));
  const index = await first!.appliedIndex();
  await until('n3 has caught up', async () => (await last!.appliedIndex()) >= index, 60_000);
  const others = ['n1', 'n2'];
  const stop = () => Promise.all(others.map((name) => trio.kill(name)));
  const start = () => Promise.all(others.map((name) => trio.run(name, '3.5')));
  process.kill(trio.server('n3')!.pid, 'SIGSTOP');
  // A restart drops the connections, so that no entry waits in a socket of the frozen member.
  await stop();
  await start();
  await work();
  await stop();
  process.kill(trio.server('n3')!.pid, 'SIGCONT');
  const result = await alone();
  await start();
  return result;
}
