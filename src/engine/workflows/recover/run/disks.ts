import fs from 'node:fs';
import path from 'node:path';
import { type DiskOn, DiskReader, type DiskRequest } from '../../../cluster/disks/reader.ts';
import { mayHaveFiles } from '../../../cluster/view.ts';
import { UnreadableError } from '../../../errors.ts';
import type { HostData } from '../../../sites/data.ts';
import type { PartialCopy } from '../../../sites/data/partial-copy.ts';
import { type CopyOptions, readHostDisk } from '../../../operations/install/read-disk.ts';
import { checkValues, shareOfSecond } from '../../../operations/install/check-values.ts';
import { findPartialCopy, newPlaceForCopy } from '../../../operations/install/partial-copies.ts';
import { systemFailure } from '../../../operations/install/run-steps.ts';
import { settleAll } from '../../../system/parallel.ts';
import type { RunOptions } from './options.ts';
import type { RunCase } from './run-case.ts';
import type { SurveyedHost } from './survey.ts';

/** The data of a host, read from its copy in the case. */
export type HostDisk = DiskOn<SurveyedHost>;

const readers = new WeakMap<RunCase, DiskReader<SurveyedHost>>();
/** While `besideFirstChecks` runs, the checks that it awaits. Each says whether it has found damage. */
const deferredChecks = new WeakMap<RunCase, Promise<boolean>[]>();

/** The reader that copies the data of hosts into this case. With `dataOnHosts`, the copies are partial and temporary. */
export function disksOf(runCase: RunCase, options: RunOptions): DiskReader<SurveyedHost> {
  const [compared, damaged] = [new Set<string>(), new Set<string>()];
  const fetch = async (host: SurveyedHost, request: DiskRequest): Promise<HostDisk> => {
    const read = (copy: CopyOptions['copy']) =>
      readHostDisk(host, request, { ...options, directory: runCase.open(), copy });
    const disk = await read(damaged.has(host.name) ? 'whole' : chooseCopy(host, runCase, options));
    if (request.part === 'log' || disk.isPartlyRead !== true || compared.has(host.name)) return disk;
    compared.add(host.name);
    const { fails } = await beginFirstCheck(host, runCase, () => damaged.add(host.name));
    const deferred = deferredChecks.get(runCase);
    deferred?.push(fails);
    return deferred === undefined && (await fails) ? read('whole') : disk;
  };
  const reader = readers.get(runCase) ?? new DiskReader(fetch);
  readers.set(runCase, reader);
  return reader;
}

/**
 * Makes a decision while the values of the disks that it reads are still being compared. If one of them is damaged, the
 * result is thrown away, and the decision is made again from all of that disk.
 */
export async function besideFirstChecks<T>(runCase: RunCase, decide: () => Promise<T>): Promise<T> {
  const checks: Promise<boolean>[] = [];
  deferredChecks.set(runCase, checks);
  const decided = decide();
  await Promise.allSettled([decided]);
  deferredChecks.delete(runCase);
  return (await settleAll(checks)).includes(true) ? decide() : decided;
}

/**
 * Compares as many of the newest values with the log as the link carries in about a second. It returns as soon as
 * the comparison has a copy of its own.
 */
async function beginFirstCheck(
  { server }: SurveyedHost,
  { directory }: RunCase,
  onDamage: () => void,
): Promise<{ fails: Promise<boolean> }> {
  const [check, copy] = [server.product.recovery.valueCheck, findPartialCopy(server.data, directory)];
  if (check === null || copy === null) return { fails: Promise.resolve(false) };
  const place = newPlaceForCopy(directory);
  const forked = copy.fork(path.join(place, 'data'));
  const compare = async (): Promise<boolean> => {
    try {
      const { damage, doubt } = await checkValues(await forked, check, { spend: shareOfSecond });
      if (damage === null && doubt === null) return false;
    } catch (error) {
      if (!(error instanceof UnreadableError)) throw systemFailure(error, 'before');
    } finally {
      fs.rmSync(place, { recursive: true, force: true });
    }
    onDamage();
    return true;
  };
  const fails = compare();
  await Promise.allSettled([forked]);
  fails.catch(() => {});
  return { fails };
}

function chooseCopy(host: SurveyedHost, runCase: RunCase, options: RunOptions): CopyOptions['copy'] {
  // The data of an installer is never changed, so it needs no backup here.
  if (options.dataOnHosts !== true && host.server.owner === undefined) return 'mirror';
  // A backup is compared with the database, and the log may be replayed on it.
  const hasBackup = options.snapshot !== undefined || (options.repo !== undefined && options.isRepoUnfetched !== true);
  return hasBackup || options.salvage === true || hasFailedOnData(host, runCase, options)
    ? 'whole'
    : 'whole-if-damaged';
}

/** Reads a disk that is sure to be needed, before the survey has ended. */
export async function readAhead(host: SurveyedHost, runCase: RunCase, options: RunOptions): Promise<void> {
  // The disks of hosts that are replaced, or that an earlier run has begun to change, may not be needed.
  if (!mayHaveFiles(host) || (options.replace ?? []).length > 0 || runCase.journal.lines.length > 0) return;
  await disksOf(runCase, options).readAhead(host);
}

/** The data of a host, with the way in which this run transfers it. */
export function dataOf({ server }: SurveyedHost, { dataOnHosts }: RunOptions): HostData {
  return dataOnHosts === true ? { ...server.data, prefersCompression: true } : server.data;
}

/** The partial copy from which this run has read a host's data; null if it keeps full copies. */
export function partialCopyFor(host: SurveyedHost, runCase: RunCase, options: RunOptions): PartialCopy | null {
  return options.dataOnHosts === true ? findPartialCopy(host.server.data, runCase.directory) : null;
}

/** A server that failed on the data in this incident may have met damage in a part that was not read. */
function hasFailedOnData({ name }: SurveyedHost, { journal }: RunCase, { rehearsal }: RunOptions): boolean {
  if (!journal.isOpen || journal.rebuild !== null) return false;
  return journal.events.some(
    ({ step, host, status }) =>
      status === 'failed' && host === name && (step === 'start' || (step === 'rehearse' && rehearsal !== undefined)),
  );
}
