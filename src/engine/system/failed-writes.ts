// Node's error for a failed write names no file, so a full disk could not be told from another one.
import fs from 'node:fs';
import { isDiskFull } from './full-disk.ts';
import { orElse } from './or-else.ts';

/** Adds the file to the error of a write, which has none, and returns the error. Only Linux names that of a descriptor. */
export function withWrittenFile(error: unknown, target: unknown): unknown {
  if (!isDiskFull(error) || error.path !== undefined) return error;
  const file = typeof target === 'number' ? orElse(() => fs.readlinkSync(`/proc/self/fd/${target}`), null) : target;
  return typeof file === 'string' ? Object.assign(error, { path: file }) : error;
}

type Call = (target: unknown, ...rest: unknown[]) => unknown;

const BLOCKING = ['writeSync', 'writeFileSync', 'appendFileSync', 'ftruncateSync', 'fsyncSync', 'fdatasyncSync'];
/** Streams write with these. */
const WITH_CALLBACK = ['write', 'writev', 'fsync'];
const WITH_PROMISE = ['writeFile', 'appendFile'];
let areWritesNamed = false;

/**
 * Makes each failed write of this thread name its file. By the time that its error is shown, the file has been closed
 * and removed, and the disk has room again, so nothing else could tell which disk it was.
 */
export function nameFailedWrites(): void {
  if (areWritesNamed) return;
  areWritesNamed = true;
  wrap(fs, BLOCKING, (call, target, rest) => {
    try {
      return call(target, ...rest);
    } catch (error) {
      throw withWrittenFile(error, target);
    }
  });
  wrap(fs, WITH_CALLBACK, (call, target, rest) => {
    const done = rest.pop() as Call;
    return call(target, ...rest, (error: unknown, ...results: unknown[]) =>
      done(withWrittenFile(error, target), ...results),
    );
  });
  wrap(fs.promises, WITH_PROMISE, (call, target, rest) =>
    (call(target, ...rest) as Promise<unknown>).catch((error: unknown) =>
      Promise.reject(withWrittenFile(error, target)),
    ),
  );
}

function wrap(
  owner: object,
  names: readonly string[],
  around: (call: Call, target: unknown, rest: unknown[]) => unknown,
): void {
  const calls = owner as Record<string, Call>;
  for (const name of names)
    calls[name] = new Proxy(calls[name] as Call, {
      apply: (call, _this, [target, ...rest]) => around(call, target, rest),
    });
}
