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
import type { RunOptions } from './options.ts';
import type { RunCase } from './run-case.ts';
import type { SurveyedHost } from './survey.ts';

/** The data of a host, read from its copy in the case. */
export type HostDisk = DiskOn<SurveyedHost>;

const readers = new WeakMap<RunCase, DiskReader<SurveyedHost>>();

/** The reader that copies the data of hosts into this case. With `dataOnHosts`, the copies are partial and temporary. */
export function disksOf(runCase: RunCase, options: RunOptions): DiskReader<SurveyedHost> {
  const compared = new Set<string>();
  const fetch = async (host: SurveyedHost, request: DiskRequest): Promise<HostDisk> => {
    const read = (copy: CopyOptions['copy']) =>
      readHostDisk(host, request, { ...options, directory: runCase.open(), copy });
    const disk = await read(chooseCopy(host, runCase, options));
    if (request.part === 'log' || disk.isPartlyRead !== true || compared.has(host.name)) return disk;
    compared.add(host.name);
    return (await failsFirstCheck(host, runCase)) ? read('whole') : disk;
  };
  const reader = readers.get(runCase) ?? new DiskReader(fetch);
  readers.set(runCase, reader);
  return reader;
}

/** Compares as many of the newest values with the log as the link carries in about a second. */
async function failsFirstCheck({ server }: SurveyedHost, { directory }: RunCase): Promise<boolean> {
  const [check, copy] = [server.product.recovery.valueCheck, findPartialCopy(server.data, directory)];
  if (check === null || copy === null) return false;
  const place = newPlaceForCopy(directory);
  try {
    const { damage, doubt } = await checkValues(await copy.fork(path.join(place, 'data')), check, {
      spend: shareOfSecond,
    });
    return damage !== null || doubt !== null;
  } catch (error) {
    if (error instanceof UnreadableError) return true;
    throw systemFailure(error, 'before');
  } finally {
    fs.rmSync(place, { recursive: true, force: true });
  }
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
