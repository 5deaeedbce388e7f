import { setImmediate } from 'node:timers/promises';
import type { HostData } from '../../../hosts/data.ts';
import type { PartialCopy } from '../../../hosts/data/partial-copy.ts';
import type { OpenedMember } from '../../../places/open.ts';
import type { Product } from '../../../products/product.ts';
import { settleAll } from '../../../system/parallel.ts';
import { assessMember } from '../../../cluster/disks/verdict.ts';
import { examineHostData } from '../apply/on-host.ts';
import { findPartialCopy, partialCopyOf } from '../apply/partial-copies.ts';
import { compareDisks, type SurveyedDisk, surveyDisks } from '../../../cluster/pick/open-survey.ts';
import type { DiskFacts } from '../../../cluster/situation/facts.ts';
import type { RunOptions } from './options.ts';
import type { RunCase } from './run-case.ts';
import type { SurveyedHost } from './survey.ts';

/** A copy of a running server's files may be torn by a write. Copying again fetches only what changed. */
const ATTEMPTS_WHILE_RUNNING = 3;
/** Partly fetched logs are compared on at least this many entries that all of them have committed. */
const SHARED_ENTRIES = 8;

/** The data of a host, read from its copy in the case. */
export interface HostDisk extends Readonly<SurveyedDisk>, DiskFacts {
  readonly host: SurveyedHost;
}

const readEarly = new WeakMap<SurveyedHost, Promise<HostDisk>>();

/** Reads a disk that is sure to be needed, before the survey has ended. `readDisks` returns the result or the error. */
export async function readAhead(host: SurveyedHost, runCase: RunCase, options: RunOptions): Promise<void> {
  // The disks of hosts that are replaced, or that an earlier run has begun to change, may not be needed.
  if (!host.hasFiles || (options.replace ?? []).length > 0 || runCase.journal.lines.length > 0) return;
  const disk = readDisk(host, runCase, options);
  readEarly.set(host, disk);
  await disk;
}

/**
 * Copies the data of these hosts into the case, all at once, and reads it. With `dataOnHosts`, the copies are partial and
 * temporary. The logs of all disks that are asked for at the same time reach back far enough to be compared.
 */
export async function readDisks(
  hosts: readonly SurveyedHost[],
  runCase: RunCase,
  options: RunOptions,
): Promise<HostDisk[]> {
  const batch = batches.get(runCase) ?? beginBatch(runCase, options);
  const first = batch.hosts.length;
  batch.hosts.push(...hosts);
  return (await batch.disks).slice(first, first + hosts.length);
}

/** The hosts that have been asked for in this turn of the event loop. */
const batches = new WeakMap<RunCase, { readonly hosts: SurveyedHost[]; readonly disks: Promise<HostDisk[]> }>();

function beginBatch(runCase: RunCase, options: RunOptions) {
  const hosts: SurveyedHost[] = [];
  const disks = setImmediate().then(() => {
    batches.delete(runCase);
    return readTogether(hosts, runCase, options);
  });
  batches.set(runCase, { hosts, disks });
  return { hosts, disks };
}

async function readTogether(
  hosts: readonly SurveyedHost[],
  runCase: RunCase,
  options: RunOptions,
): Promise<HostDisk[]> {
  let disks = await settleAll(hosts.map((host) => readEarly.get(host) ?? readDisk(host, runCase, options)));
  for (let reached = Infinity; ;) {
    const logFrom = disks.some(({ reading }) => reading?.wantLogFrom !== undefined) ? neededLog(disks) : reached;
    if (logFrom >= reached) return disks;
    reached = logFrom;
    const isShort = ({ reading }: HostDisk): boolean =>
      reading?.wantLogFrom !== undefined && reading.report.log.firstIndex > logFrom;
    disks = await settleAll(
      disks.map((disk) => (isShort(disk) ? readDisk(disk.host, runCase, options, logFrom) : Promise.resolve(disk))),
    );
  }
}

/** The index from which all logs are needed. */
function neededLog(disks: readonly HostDisk[]): number {
  const used = disks.filter(
    ({ evidence: { report }, hasOnlyDefaults }) =>
      report.lastEntry.index > 0 && !hasOnlyDefaults && (report.state?.revision ?? Infinity) > 1,
  );
  if (used.length < 2) return Infinity;
  const committed = Math.min(...used.map(({ evidence }) => evidence.report.commitFloor));
  // Only whole logs show where two histories have parted, and whether a restored member began a new one.
  const isDoubtful =
    used.some(({ evidence }) => evidence.report.restored === true) ||
    compareDisks(used).some(({ conflict, splitsAt }) => conflict !== null || (splitsAt ?? Infinity) <= committed);
  return isDoubtful ? 0 : Math.max(0, committed - SHARED_ENTRIES);
}

/** The data of a host, with the way in which this run transfers it. */
export function dataOf({ server }: SurveyedHost, { dataOnHosts }: RunOptions): HostData {
  return dataOnHosts === true ? { ...server.data, prefersCompression: true } : server.data;
}

/** The partial copy from which this run has read a host's data; null if it keeps full copies. */
export function partialCopyFor(host: SurveyedHost, runCase: RunCase, options: RunOptions): PartialCopy | null {
  return options.dataOnHosts === true ? findPartialCopy(host.server.data, runCase.directory) : null;
}

async function readDisk(host: SurveyedHost, runCase: RunCase, options: RunOptions, logFrom = Infinity) {
  const { keys, progress } = options;
  const [data, caseDir] = [dataOf(host, options), runCase.open()];
  // The data of an installer is never changed, so it needs no backup here.
  const isPartial = options.dataOnHosts === true || host.server.owner !== undefined;
  const partial = isPartial ? partialCopyOf(data, caseDir) : null;
  // A backup is compared with the database, and the log may be replayed on it.
  const hasBackup = options.snapshot !== undefined || options.repo !== undefined;
  if (hasBackup || hasFailedOnData(host, runCase, options)) partial?.wantEverything();
  for (let attempt = 1; ; attempt += 1) {
    const how = { label: host.name, partial, ...(keys && { keys }), ...(progress && { progress }) };
    const disk = await examineHostData(data, caseDir, how, async (opened) => ({
      ...(await examineDisk(opened, host.server.product, options.tool, logFrom)),
      host,
    }));
    const isSound = disk.fault === null && disk.evidence.report.health !== 'damaged';
    if (disk.fault !== null && host.isRunning && attempt < ATTEMPTS_WHILE_RUNNING) continue;
    // Damage is judged only on the whole data.
    if (isSound || partial === null || !partial.wantEverything()) return disk;
  }
}

/** A server that failed on the data in this incident may have met damage in a part that was not read. */
function hasFailedOnData({ name }: SurveyedHost, { journal }: RunCase, { rehearsal }: RunOptions): boolean {
  if (!journal.isOpen || journal.rebuild !== null) return false;
  return journal.events.some(
    ({ step, host, status }) =>
      status === 'failed' && host === name && (step === 'start' || (step === 'rehearse' && rehearsal !== undefined)),
  );
}

/** Reduces a member's data to the facts that a decision needs. */
export async function examineDisk(opened: OpenedMember, product: Product, tool: string, logFrom = Infinity) {
  const [disk] = (await surveyDisks([opened], { tool })) as [SurveyedDisk];
  disk.reading?.wantLogFrom?.(logFrom);
  const fault =
    opened.kind === 'unreadable'
      ? opened.error.message
      : assessMember(disk.evidence.report, disk.evidence.findings).whyNotWhole;
  return { ...disk, fault, hasOnlyDefaults: await hasOnlyDefaults(disk, product) };
}

async function hasOnlyDefaults({ evidence, place }: SurveyedDisk, product: Product): Promise<boolean> {
  if (place == null || evidence.report.confState?.members.length !== 1) return false;
  return (await product.recovery.holdsOnlyDefaults?.(place.directory)) === true;
}
