// A lock is a directory on the host, kept by a script that runs for as long as the operator's process sends it a line
// every few seconds. Every other script of that process enters its pid there before it starts. To end a lock, the
// directory is renamed: no script of its holder can start after that, and the next holder waits for those that still run.
// The host also keeps the generation of the last lock, which shows a holder that comes back whether it was overtaken.
import { randomBytes } from 'node:crypto';
import path from 'node:path';
import { PassThrough, Writable } from 'node:stream';
import { CheckFailedError, RefusedError } from '../errors.ts';
import { singleQuoted } from '../model/shell-quote.ts';
import { Heartbeat } from '../system/heartbeat.ts';
import { shellScript } from '../system/shell-script.ts';
import { sleep } from '../system/wait.ts';
import { type Host, HostError } from './host.ts';
import { hasEnded, type Held, type Holder, lockEach, LockLostError, lockRefusal, parseHolder } from './lock-holder.ts';
import type { HostLock, LockOptions } from './transport.ts';

const LEASE_SECONDS = 15;
const GRACE_SECONDS = 10;
const BEATS_PER_LEASE = 8;
/** Time for a host to notice that a holder was killed, and for two operators who came at once to take turns. */
const PATIENCE_MS = 1500;
const RELEASE_MS = 3000;
const CALL_MS = 8000;

/** @param isHeld False once the lock in this directory is given up, so that only its generation is checked. */
function guardScript(directory: string, { call, generation }: Holder, isHeld: boolean): string {
  const values = { lock: isHeld ? directory : '', base: path.posix.dirname(directory), call, generation };
  const settings = Object.entries(values).map(([name, value]) => `${name}=${singleQuoted(String(value))}`);
  return [...settings, shellScript('sites/shell/lock-enter.sh')].join('\n');
}

/** `Transport.lock` for hosts whose shell outlives the server. */
export function lockWithScripts(hosts: readonly Host[], holder: Holder, options: LockOptions = {}): Promise<HostLock> {
  return lockEach(hosts, holder, (host, me) => acquire(host, me, options));
}

async function acquire(host: Host, me: Holder, options: LockOptions): Promise<Held> {
  let firstRefusalAt: number | undefined;
  for (let isAnnounced = false; ;) {
    const answer = await tryToHold(host, me, options);
    if (answer !== null && 'release' in answer) return answer;
    firstRefusalAt ??= performance.now();
    const waitedMs = performance.now() - firstRefusalAt;
    if (waitedMs > PATIENCE_MS) {
      const leaseMs = ((options.leaseSeconds ?? LEASE_SECONDS) + 3) * 1000;
      if (answer === null || !hasEnded(answer) || waitedMs > leaseMs)
        throw lockRefusal(host.name, answer, LEASE_SECONDS);
      if (!isAnnounced) options.progress?.(`waiting until the lock of an interrupted run on ${host.name} expires`);
      isAnnounced = true;
    }
    await sleep(100 + 400 * Math.random());
  }
}

/** Returns the lock, or else its holder, which is null if it has just left. */
async function tryToHold(host: Host, me: Holder, options: LockOptions): Promise<Held | Holder | null> {
  const { leaseSeconds = LEASE_SECONDS, graceSeconds = GRACE_SECONDS } = options;
  const beats = new PassThrough();
  const leaseMs = leaseSeconds * 1000;
  const heartbeat = new Heartbeat(() => beats.write('\n'), leaseMs, leaseMs / BEATS_PER_LEASE);
  const abandon = new AbortController();
  let printed = '';
  let onHeld: (directory: string) => void;
  const isHeld = new Promise<string>((resolve) => (onHeld = resolve));
  const output = new Writable({
    write(chunk: Buffer, _encoding, done): void {
      printed += chunk.toString();
      if (printed === 'waiting\n') options.progress?.(`waiting for a command of an interrupted run on ${host.name}`);
      const directory = /^held (.+)\n/m.exec(printed)?.[1];
      if (directory !== undefined) onHeld(directory);
      done();
    },
  });
  const id = `${me.call}-${randomBytes(4).toString('hex')}`;
  const args = [id, me.call, JSON.stringify(me), String(leaseSeconds), String(graceSeconds)];
  const keeper = host
    .run(shellScript('sites/shell/lock-hold.sh'), args, { input: beats, output, signal: abandon.signal })
    .finally(() => {
      heartbeat.stop();
      beats.end();
    });

  const first = await Promise.race([isHeld, keeper]);
  if (typeof first === 'string') {
    const guard = (isHeld: boolean): void => host.guard?.(guardScript(first, me, isHeld), isHeld);
    guard(true);
    let isLost = false;
    const ended = keeper.catch(() => undefined).then(() => void (isLost = true));
    const prove = async (): Promise<boolean> => {
      await host.run(':', [], { timeoutMs: CALL_MS }).catch((error: unknown) => {
        if (!(error instanceof HostError)) throw error;
        isLost = true;
      });
      return !isLost;
    };
    return {
      last: [...printed.matchAll(/^last (.+)$/gm)].flatMap(([, text = '']) => parseHolder(text) ?? []),
      async stamp(): Promise<void> {
        guard(true);
        const line = `${me.generation} ${me.call} ${JSON.stringify(me)}`;
        // A disk that is full or hangs must not keep a recovery from the host.
        await host.run(shellScript('sites/shell/lock-stamp.sh'), [line], { timeoutMs: CALL_MS }).catch(unlessLate);
      },
      async confirm(): Promise<void> {
        if (!isLost) await heartbeat.afterPause(prove);
        if (isLost) throw new LockLostError(host.name);
      },
      async release(isFenced = false): Promise<void> {
        if (isFenced) guard(false);
        else host.guard?.(null);
        heartbeat.stop();
        beats.end();
        const limit = setTimeout(() => abandon.abort(), RELEASE_MS);
        await ended;
        clearTimeout(limit);
      },
    };
  }
  const [, word, rest = ''] = /^(busy|stuck) (.*)$/m.exec(printed) ?? [];
  if (word === 'busy') return parseHolder(rest);
  if (word === 'stuck')
    throw new RefusedError(
      'hosts-locked',
      `process ${rest} of an interrupted run is still running on ${host.name}, and cannot be killed`,
      'It probably waits for a disk. Check the kernel log of that host',
    );
  throw new CheckFailedError(
    `${host.name} cannot be locked: ${first.stderr.trim().split('\n')[0] || `exit ${first.code}`}`,
    'Make sure that /run on that host is writable and not full',
  );
}

function unlessLate(error: unknown): void {
  if (!(error instanceof HostError && error.fault === 'timeout')) throw error;
}
