/** Returns `otherwise` if `read` throws, for example because a process has ended or a file belongs to another user. */
export function orElse<T, Other>(read: () => T, otherwise: Other): T | Other {
  try {
    return read();
  } catch {
    return otherwise;
  }
}

/** Like `orElse`, but only for errors of the system. The checks that follow report such errors. */
export function unlessDenied<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch (error) {
    if (typeof (error as NodeJS.ErrnoException).code !== 'string') throw error;
    return otherwise;
  }
}

type ErrorClass = abstract new (...args: never[]) => Error;

/** Like `orElse`, but only for errors of one class. Any other error is passed on. */
export function unlessThrown<T, Other>(kind: ErrorClass, read: () => T, otherwise: Other): T | Other {
  try {
    return read();
  } catch (error) {
    if (error instanceof kind) return otherwise;
    throw error;
  }
}
