import { EXIT, InspectorError } from '../../errors.ts';

/**
 * A member's own data is damaged, and it must not run until it is repaired or replaced. `rule` is the id under which
 * `inspect fsck` reports such damage.
 */
export class StorageDamagedError extends InspectorError {
  readonly code = 'STORAGE_DAMAGED';
  readonly exitCode = EXIT.findings;

  constructor(
    readonly rule: string,
    readonly where: string,
    problem: string,
    options?: ErrorOptions,
  ) {
    super(
      `${where}: ${problem}`,
      'This member does not join the cluster. raft-inspector inspect fsck shows the damage. Keep its data. If the other ' +
        'voters are healthy, replace it under a new id; otherwise see raft-inspector recover pick',
      options,
    );
  }
}

/** This member lacks entries that it acknowledged to the leader, so its disk was rolled back. */
export class DiskRolledBackError extends StorageDamagedError {
  constructor(memberId: string, leader: string) {
    super(
      'older-disk',
      'raft',
      `entries that ${memberId} acknowledged to ${leader} are gone: the disk was rolled back or restored from an older copy`,
    );
  }
}

/** A write or fsync failed, so the contents of the disk are unknown until it is read again. */
export class StorageFailedError extends InspectorError {
  readonly code = 'STORAGE_FAILED';
  readonly exitCode = EXIT.findings;

  constructor(
    readonly reason: 'full' | 'io',
    problem: string,
    options?: ErrorOptions,
  ) {
    super(
      problem,
      reason === 'full'
        ? 'Free space on the disk of the data directory, then start the member again'
        : 'Check the disk, then start the member again; it then rereads its data',
      options,
    );
  }
}

/** A write would have broken the invariant that `rule` names, which is a bug. Nothing was written. */
export class StorageMisuseError extends InspectorError {
  readonly code = 'STORAGE_MISUSE';
  readonly exitCode = EXIT.bug;

  constructor(
    readonly rule: string,
    problem: string,
  ) {
    super(
      `${rule}: ${problem}`,
      'This is a bug: please report it with the log of this member. Its data is unchanged',
      undefined,
    );
  }
}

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
