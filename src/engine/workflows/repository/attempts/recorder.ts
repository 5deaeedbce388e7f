// Adds to the history for a command that otherwise only reads, and that has to work without the right to write.
import fs from 'node:fs';
import path from 'node:path';
import {
  DeclinedError,
  InspectorError,
  RefusedError,
  UnreachableError,
  UnreadableError,
  UsageError,
} from '../../../errors.ts';
import { resultOrError, unlessFailed } from '../../../live/failures.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import { orElse } from '../../../system/or-else.ts';
import { recordDamage } from '../damage.ts';
import type { ObjectStore } from '../object-store.ts';
import { SNAPSHOTS } from '../record.ts';
import { LOG } from '../segment.ts';
import { type Attempt, type Ending, withEnding } from './attempt.ts';
import { type FailedCheck, identifyCheck, readFailedChecks, recordChecks } from './failed-checks.ts';
import { writeAttempt } from './objects.ts';
import { findFullDisk } from '../../../system/full-disk.ts';

export class Recorder {
  /** Why something could not be written. */
  private failure: InspectorError | null = null;
  private hasWritten = false;
  private failedChecks: readonly FailedCheck[] = [];
  private ending: Promise<Attempt> | null = null;

  constructor(
    private readonly store: ObjectStore,
    readonly attempt: Attempt,
  ) {}

  /** Says what is not in the history. */
  get findings(): Finding[] {
    if (this.failure === null) return [];
    const what = this.hasWritten ? 'not everything was' : 'nothing was';
    const message = `${what} recorded in the repository: ${this.failure.message}`;
    const fix = 'To let doctor and the shipper know the result, run it as a user who may write below history/';
    return [finding('not-recorded', 'warn', message, { fix })];
  }

  begin(): Promise<void> {
    return this.write(() => writeAttempt(this.store, this.attempt));
  }

  async noteDamage(found: Parameters<typeof recordDamage>[1]): Promise<void> {
    if (found.damaged.length + (found.intact?.length ?? 0) > 0) await this.write(() => recordDamage(this.store, found));
  }

  /** Call it before the download, so that a pass is never credited to a later failure. */
  async readFailedChecks(): Promise<void> {
    this.failedChecks = (await unlessFailed(readFailedChecks(this.store))) ?? [];
  }

  /** Only the first ending counts. */
  end(ending: Ending): Promise<Attempt> {
    return (this.ending ??= this.writeEnding(ending));
  }

  private async writeEnding(ending: Ending): Promise<Attempt> {
    const checks = ending.checks?.map((check) =>
      check.command === undefined ? check : { ...check, id: identifyCheck(check.command) },
    );
    const ended = withEnding(this.attempt, { ...ending, checks });
    const own = (checks ?? []).flatMap(({ command, ok }) => (command === undefined ? [] : { command, ok }));
    if (own.length > 0) await this.write(() => recordChecks(this.store, this.attempt, own, this.failedChecks));
    await this.write(() => writeAttempt(this.store, ended));
    return ended;
  }

  private async write(work: () => Promise<unknown>): Promise<void> {
    const result = await resultOrError(requireRepository(this.store).then(work));
    if (result instanceof InspectorError) this.failure ??= result;
    else this.hasWritten = true;
  }
}

/**
 * The ending of an attempt whose error says nothing about the backup. The message is left out, because it can repeat what
 * was typed, such as a private key in the place of its file.
 */
export function toEnding(error: unknown): Ending {
  return { outcome: error instanceof DeclinedError ? 'interrupted' : 'incomplete', detail: classify(error) };
}

function classify(error: unknown): string {
  if (findFullDisk(error) !== null) return 'a disk of the machine that ran it had no room';
  if (error instanceof RefusedError) return `it was refused by the rule ${error.rule}`;
  if (error instanceof UnreachableError) return 'the repository could not be used, or the time ran out';
  if (error instanceof UnreadableError) return 'a file could not be read';
  return error instanceof InspectorError ? `it ended with the error ${error.code}` : 'the tool has failed';
}

/** It is asked before each write, because a volume can be unmounted meanwhile. */
export async function requireRepository(store: ObjectStore): Promise<void> {
  for (const folder of [SNAPSHOTS, LOG])
    for await (const _ of store.list(folder, '', { pageSize: 1 })) return requireOwner(store, folder);
  throw new UsageError(`${store.location} holds no backup`, '');
}

/** Only their owner can read the files of a repository, so those that root adds would lock its shipper out. */
function requireOwner({ location, isBucket }: ObjectStore, folder: string): void {
  if (isBucket === true) return;
  const owner = fs.statSync(path.join(location, folder), { throwIfNoEntry: false })?.uid;
  if (owner === undefined || owner === process.geteuid?.()) return;
  // A network filesystem may give the files of this user to that owner.
  if (orElse(() => findOwnerOfNewFiles(location), owner) === owner) return;
  throw new UsageError(`${location} belongs to the user ${owner}, who could not read what this user adds`, '');
}

function findOwnerOfNewFiles(directory: string): number {
  const trial = fs.mkdtempSync(path.join(directory, '.owner-'));
  const { uid } = fs.statSync(trial);
  fs.rmdirSync(trial);
  return uid;
}
