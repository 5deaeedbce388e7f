// Runs on the laptop of the test bed: `ssh-probe.ts <action> <target>…`. It prints the outcome for each target as JSON.
import { randomBytes } from 'node:crypto';
import net from 'node:net';
import { PassThrough } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { chooseSudoPassword } from '../../src/cli/sudo/source.ts';
import { type Host, HostError } from '../../src/engine/sites/host.ts';
import { lockHosts } from '../../src/engine/sites/lock.ts';
import { sshHost } from '../../src/engine/sites/ssh/ssh.ts';

const { HOLDER = 'alice', SCRIPT = 'true', LEASE = '15' } = process.env;

const ACTIONS: Record<string, (host: Host) => Promise<unknown>> = {
  run: (host) => host.run(SCRIPT),
  async copy(host) {
    const [data, output] = [randomBytes(2_000_000), new PassThrough()];
    const [copy] = await Promise.all([buffer(output), host.run('cat', [], { input: [data], output })]);
    return copy.equals(data);
  },
  /** Sends more than a call keeps for another attempt. */
  async upload(host) {
    const input = Array.from({ length: 400 }, () => Buffer.alloc(65_536, 'exit 9\n'));
    return (await host.run('wc -c', [], { input })).stdout;
  },
  /** Each call gives up before sudo can refuse a password. */
  async impatient(host) {
    for (let count = 0; count < 8; count += 1) await host.run(':', [], { timeoutMs: 700 }).catch(() => undefined);
    return host.run(':');
  },
  /** Each of these calls needs a shell of its own, and prints all its input. */
  async echo(host) {
    const ends = await Promise.all(
      [1, 2, 3, 4, 5, 6].map(() => host.run('cat; id -u', [], { input: [Buffer.from('in ')] })),
    );
    return [...new Set(ends.map(({ stdout }) => stdout))];
  },
  /** Runs the script, and then needs six more shells at once. */
  async 'run-then-echo'(host) {
    await host.run(SCRIPT);
    const ends = await Promise.allSettled(
      [1, 2, 3, 4, 5, 6].map(() => host.run('sleep 1; cat', [], { input: [Buffer.from('in')] })),
    );
    return [...new Set(ends.flatMap((end) => (end.status === 'rejected' ? end.reason.message : [])))];
  },
  async many(host) {
    const script = 'sleep 0.1; echo "$SSH_CONNECTION"';
    const ends = await Promise.all(Array.from({ length: 20 }, () => host.run(script, [], { asLoginUser: true })));
    return { connections: new Set(ends.map(({ stdout }) => stdout)).size };
  },
  async forward(host) {
    const [, port] = (await host.forward('10.77.0.12:22')).split(':');
    const greeting = await text(net.connect(Number(port), '127.0.0.1').end('bye\n'));
    const reached = await Promise.all(
      ['10.77.0.12:22', '10.77.0.12:9'].map((at) => host.reach(at, 20_000, { toForward: true })),
    );
    return [greeting.slice(0, 7), ...reached];
  },
  reach: (host) => Promise.all(['10.77.0.12:22', '10.77.0.12:9', '10.77.0.99:22'].map((at) => host.reach(at, 5000))),
  async crowd(host) {
    const asked = Array.from({ length: 16 }, () => host.reach('10.77.0.12:22', 20_000, { toForward: true }));
    return [...new Set(await Promise.all(asked))];
  },
  /** Runs the script under the lock, and then tries to run another. */
  async lock(host) {
    const options = { leaseSeconds: Number(LEASE), graceSeconds: 1, progress: console.error };
    const lock = await lockHosts([host], HOLDER, options);
    try {
      console.error('locked');
      const { stdout } = await host.run(SCRIPT);
      await lock.confirm();
      return stdout;
    } finally {
      await lock.release();
    }
  },
};

await chooseSudoPassword({}, () => undefined);
const [action = '', ...targets] = process.argv.slice(2);
const outcomes = targets.map(async (target) => {
  const outcome = await ACTIONS[action]!(sshHost(target)).catch((error: HostError) => ({
    fault: error instanceof HostError ? error.fault : null,
    message: error.message,
    hint: error.hint,
  }));
  return [target, outcome];
});
console.log(JSON.stringify(Object.fromEntries(await Promise.all(outcomes))));
