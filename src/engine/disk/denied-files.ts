/** Files that could not be looked at for want of permission, while a caller watches. */
let watched: Set<string> | null = null;

export interface Watched<T> {
  /** What may not be read, in the order it was met. */
  readonly denied: readonly string[];
  /** What the work gave. Throws what it threw. */
  readonly result: () => T;
}

/**
 * Runs `work` and tells which files it wanted and was not allowed to. Readers take a file that cannot be opened for a
 * lost one and go on, which is right for damage: only here is it known that the data may be whole and merely belongs to
 * another user.
 */
export function watchDenied<T>(work: () => T): Watched<T> {
  const before = watched;
  const own = new Set<string>();
  watched = own;
  try {
    const value = work();
    return { denied: [...own], result: () => value };
  } catch (error) {
    return {
      denied: [...own],
      result: () => {
        throw error;
      },
    };
  } finally {
    watched = before;
  }
}

/** Called wherever a file, a directory or a name in one is looked at and the system refuses. */
export function noteDenied(file: string, cause: unknown): void {
  const { code } = cause as NodeJS.ErrnoException;
  if (code === 'EACCES' || code === 'EPERM') watched?.add(file);
}
