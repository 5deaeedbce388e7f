import { StorageDamagedError, StorageFailedError, StorageMisuseError } from '../ports/damage.ts';

const FULL = new Set(['ENOSPC', 'EDQUOT', 'EFBIG']);

/** Converts an error of a store or disk to the error that ends the process. More specific errors are kept. */
export function toStorageFailure(error: unknown, what: string): Error {
  if (
    error instanceof StorageFailedError ||
    error instanceof StorageDamagedError ||
    error instanceof StorageMisuseError
  )
    return error;
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  const message = error instanceof Error ? error.message : String(error);
  return new StorageFailedError(FULL.has(code) ? 'full' : 'io', `${what}: ${message}`, { cause: error });
}
