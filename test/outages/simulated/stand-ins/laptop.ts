// Stand-ins for what a command knows about the machine on which it runs.
import realCrypto from 'node:crypto';
import realOs from 'node:os';
import { current, stage } from '../current.ts';

const user = (): string => current.scheduler.running?.laptop.user ?? 'nobody';

export const os = { ...realOs, hostname: () => `laptop-of-${user()}`, userInfo: () => ({ username: user() }) };

export const thisHost = {
  get host(): string {
    return os.hostname();
  },
  /** No other process of a laptop runs beside the one that asks. */
  startTicksOf: () => null,
};

/** An operator runs one command at a time. */
export const lockRunDirectory = () => ({ release: () => {} });

/** No stored value reaches a simulated laptop. */
export const watchForKill = (): void => {};
export const removeAtEnd = (): void => {};

export function randomBytes(count: number): Buffer {
  return Buffer.from(Array.from({ length: count }, () => stage().chance.nextU32()));
}

export function randomUUID(): string {
  return randomBytes(15)
    .toString('hex')
    .replace(/(.{8})(.{4})(.{3})(.{3})/, '$1-$2-4$3-8$4-');
}

export const crypto = { createHash: realCrypto.createHash, hash: realCrypto.hash, randomBytes, randomUUID };

export function pause<T>(ms: number, value: T, { signal }: { signal?: AbortSignal } = {}): Promise<T> {
  const { scheduler } = current;
  return new Promise((resolve, reject) => {
    const timer = scheduler.after(scheduler.stretch(ms), () => {
      signal?.removeEventListener('abort', abort);
      resolve(value);
    });
    const abort = (): void => {
      timer.isCleared = true;
      reject(signal?.reason as Error);
    };
    if (signal?.aborted === true) abort();
    signal?.addEventListener('abort', abort, { once: true });
  });
}

export function nextTurn(): Promise<void> {
  return new Promise((resolve) => current.scheduler.after(0, resolve));
}
