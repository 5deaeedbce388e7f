import { assessMember } from '../../inspect/verdict.ts';
import { openHostData } from '../apply/on-host.ts';
import { type SurveyedDisk, surveyDisks } from '../pick/open-survey.ts';
import type { RunOptions } from './options.ts';
import type { RunCase } from './run-case.ts';
import type { SurveyedHost } from './survey.ts';

/** A copy of a running server's files may be torn by a write. Copying again fetches only what changed. */
const ATTEMPTS_WHILE_RUNNING = 3;

/** The data of a host, read from its copy in the case. */
export interface HostDisk extends SurveyedDisk {
  readonly host: SurveyedHost;
  /** Why a server could not start on it, or null if one could. */
  readonly fault: string | null;
  /** Whether it is a cluster of one that holds only what the programs beside it create in any empty cluster. */
  readonly hasOnlyDefaults: boolean;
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

/** Copies the data of these hosts into the case, all at once, and reads it. */
export function readDisks(hosts: readonly SurveyedHost[], runCase: RunCase, options: RunOptions): Promise<HostDisk[]> {
  return settleAll(hosts.map((host) => readEarly.get(host) ?? readDisk(host, runCase, options)));
}

/** Like `Promise.all`, but it fails only when everything has ended, so that no work on a host goes on unnoticed. */
export async function settleAll<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return Promise.all(work);
}

async function readDisk(host: SurveyedHost, runCase: RunCase, options: RunOptions): Promise<HostDisk> {
  const { keys, progress, tool } = options;
  for (let attempt = 1; ; attempt += 1) {
    const opened = await openHostData(host.server.data, runCase.open(), {
      label: host.name,
      ...(keys && { keys }),
      ...(progress && { progress }),
    });
    const [disk] = (await surveyDisks([opened], { tool })) as [SurveyedDisk];
    const fault =
      opened.kind === 'unreadable'
        ? opened.error.message
        : assessMember(disk.evidence.report, disk.evidence.findings).whyNotWhole;
    if (fault === null || !host.isRunning || attempt === ATTEMPTS_WHILE_RUNNING)
      return { ...disk, host, fault, hasOnlyDefaults: await hasOnlyDefaults(disk, host) };
  }
}

async function hasOnlyDefaults({ evidence, place }: SurveyedDisk, { server }: SurveyedHost): Promise<boolean> {
  if (place == null || evidence.report.confState?.members.length !== 1) return false;
  return (await server.product.recovery.holdsOnlyDefaults?.(place.directory)) === true;
}
