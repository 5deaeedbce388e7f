// Recognises a backup repository where a snapshot or a data directory is expected. Read as a folder of snapshots, it
// would silently lose its log. This goes by names alone, so that no code of the repository has to be loaded.
import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../errors.ts';
import { command } from '../../model/command.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { findObjectStoreScheme } from '../../model/repository-location.ts';
import { orElse } from '../../system/or-else.ts';

const SNAPSHOTS = 'snapshots';
const LOG = 'log';
const FOLDERS = [SNAPSHOTS, LOG, 'recent'];
/** The names of snapshots, of their records and of histories begin like this. */
const STORED_NAME = /^\d{8}T\d{9}Z-[0-9a-f]{8}[.-]/;

export class RepositoryAsSourceError extends UsageError {
  /** @param repo The value that `--repo` needs. */
  constructor(
    readonly given: string,
    readonly repo: string,
  ) {
    super(
      `${given} is ${given === repo ? 'a' : 'a folder of a'} backup repository, not a snapshot or a data directory`,
      'Name the repository with --repo, so that its log is read too',
      { next: [command('snapshot list', [], { repo })] },
    );
  }

  get isEncrypted(): boolean {
    return listStored(path.join(this.repo, SNAPSHOTS)).some((name) => name.endsWith('.age'));
  }
}

function listStored(folder: string): string[] {
  return orElse(() => fs.readdirSync(folder), []).filter((name) => STORED_NAME.test(name));
}

function isRepository(directory: string): boolean {
  return FOLDERS.some((folder) => listStored(path.join(directory, folder)).length > 0);
}

/** @throws {RepositoryAsSourceError} For a repository, and for its folder of snapshots or of logs. */
export function refuseRepository(given: string): void {
  if (findObjectStoreScheme(given) !== null || isRepository(given)) throw new RepositoryAsSourceError(given, given);
  if (FOLDERS.includes(path.basename(path.resolve(given))) && listStored(given).length > 0)
    throw new RepositoryAsSourceError(given, path.join(given, '..'));
}

/** A restore of such a folder would drop the log. Without a log, it is just a folder with a snapshot. */
export function refuseRepositoryWithLog(given: string | undefined): void {
  if (given !== undefined && hasLog(given)) throw new RepositoryAsSourceError(given, given);
}

export const LOG_NOT_READ = 'repository-log-not-read';

/** For the commands that check each snapshot in a folder. */
export function warnOfRepositories(given: readonly string[]): Finding[] {
  return given
    .filter(hasLog)
    .map((repo) => finding(LOG_NOT_READ, 'warn', `${repo} is a backup repository, whose log is read only with --repo`));
}

function hasLog(directory: string): boolean {
  return listStored(path.join(directory, LOG)).length > 0;
}

/** @param copy The local copy of what `given` names on another host. */
export function refuseRemoteRepository(given: string, copy: string): void {
  if (isRepository(copy))
    throw new UsageError(
      `${given} is a backup repository on another host`,
      'Copy it to this machine, and name the copy with --repo',
    );
}
