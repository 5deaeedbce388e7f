// Where a recovery is rehearsed. A copy on the source's host would prove only that the server serves, as its real start
// does. So that start is the rehearsal, and is taken back if it fails. A salvage is still tried on a copy first.
import path from 'node:path';
import { CheckFailedError } from '../../../errors.ts';
import type { StagedChange } from '../../../sites/data/change.ts';
import { listData } from '../../../sites/data/listing.ts';
import { isSpareFile } from '../../../sites/data/shape.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import type { RehearsalReport } from '../../../model/verify-report.ts';
import { loadReaders } from '../../../products/index.ts';
import { removeTree } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { canRehearseOnHost, rehearseOnHost, whyNotOnHost } from '../../../operations/rehearse/on-host.ts';
import { rehearse } from '../../../operations/rehearse/rehearse.ts';
import { buildAhead, type BuiltResult, resultOf, stageResult } from '../../../operations/install/on-host.ts';
import { keepResult, REHEARSAL_FILE } from '../../../operations/install/case/case-results.ts';
import { dataOf, type HostDisk, partialCopyFor } from './disks.ts';
import type { RunOptions } from './options.ts';
import type { RunCase } from './run-case.ts';
import type { Steps } from './steps.ts';
import type { SurveyedHost } from './survey.ts';

export type RehearsalPlace =
  | { readonly kind: 'start' | 'host' }
  /** `whyNotOnHost` is null if the host was not considered. */
  | { readonly kind: 'here'; readonly whyNotOnHost: string | null };

/** What a rehearsal has prepared for the apply. */
export interface Prepared {
  built?: BuiltResult | undefined;
  staged?: StagedChange | undefined;
}

export async function chooseRehearsalPlace(
  source: SurveyedHost,
  isSalvage: boolean,
  runCase: RunCase,
  options: RunOptions,
): Promise<RehearsalPlace> {
  const partial = partialCopyFor(source, runCase, options);
  if (partial === null) return { kind: 'here', whyNotOnHost: null };
  if (partial.unread.length > 0 || (!isSalvage && canRehearseOnHost(source.server))) return { kind: 'start' };
  if (!isSalvage) return { kind: 'here', whyNotOnHost: null };
  const why = await whyNotOnHost(source.server, await listData(dataOf(source, options)));
  return why === null ? { kind: 'host' } : { kind: 'here', whyNotOnHost: why };
}

/** Takes the step `rehearse`. */
export async function rehearseRecovery(
  steps: Steps,
  { plan, built }: { readonly plan: RecoveryPlan; readonly built: BuiltResult | undefined },
  disk: HostDisk,
  isSalvage: boolean,
): Promise<Prepared & { isRehearsedByStart?: boolean }> {
  const { runCase, options, journal } = steps;
  const { rehearsal, overrides, progress } = options;
  const [source, caseDir] = [disk.host, runCase.directory];
  const [data, partial] = [dataOf(source, options), partialCopyFor(source, runCase, options)];
  const prepared: Prepared = { built };
  const kind = rehearsal && (await chooseRehearsalPlace(source, isSalvage, runCase, options)).kind;
  await steps.take('rehearse', kind === 'host' ? source : null, async () => {
    if (rehearsal === undefined) return { skipped: 'it was turned off' };
    if (kind === 'start') return { skipped: 'the real start takes its place, and is taken back if it fails' };
    try {
      const result = (prepared.built ??= await buildAhead(plan, data, { caseDir, progress, partial }));
      if (kind === 'here') {
        const places = { dataDir: disk.place?.directory, result: result.directory, scratch: caseDir };
        const report = await rehearse(plan, { ...rehearsal, ...places, overrides, progress });
        return await conclude(report, caseDir, null);
      }
      const listing = await listData(data);
      const staging = { caseDir, changeId: journal.nextChangeId(), progress, partial };
      prepared.staged = await stageResult(plan, listing, result, staging);
      const report = await rehearseOnHost(plan, source.server, listing, prepared.staged.files, rehearsal.startMs);
      return await conclude(report, caseDir, source.name);
    } catch (error) {
      removeTree(REAL_FILES, resultOf(data, caseDir, partial));
      await prepared.staged?.discard().catch(() => {});
      throw error;
    }
  });
  return { ...prepared, isRehearsedByStart: kind === 'start' };
}

/**
 * Tries a copy of the data on which the real start has failed, with none of the server's settings. Returns whether it
 * serves there, so that the data is not the cause.
 */
export async function servesOnCopy(steps: Steps, source: SurveyedHost, plan: RecoveryPlan): Promise<boolean> {
  const { server } = source;
  const listing = await listData(server.data);
  if ((await whyNotOnHost(server, listing)) !== null) return false;
  const files = new Map(listing.files.flatMap((file) => (isSpareFile(file.path) ? [] : [[file.path, file.source]])));
  let isServing = false;
  const step = steps.take('rehearse', source, async () => {
    const report = await rehearseOnHost(plan, server, listing, files, steps.options.rehearsal?.startMs);
    isServing = report.verdict === 'pass';
    return conclude(report, steps.runCase.directory, source.name);
  });
  await step.catch((error: unknown) => {
    if (!(error instanceof CheckFailedError)) throw error;
  });
  return isServing;
}

/** Keeps the report, and returns the result of the step. @param host Null for this machine. */
async function conclude(report: RehearsalReport, caseDir: string, host: string | null) {
  keepResult(await loadReaders(), caseDir, REHEARSAL_FILE, report);
  if (report.verdict === 'unverifiable') return { skipped: report.detail };
  if (report.verdict === 'pass')
    return host === null ? `${report.server ?? 'a server'} serves on a copy` : report.detail;
  const advice =
    host === null
      ? 'If the cause is on this machine, add --skip-rehearsal'
      : `Run the command again: it then fetches and checks all data of ${host}, and chooses anew. If the data is not the cause, add --skip-rehearsal`;
  throw new CheckFailedError(
    `the rehearsal on ${host ?? 'this machine'} failed: ${report.detail}`,
    `The servers are stopped, and no data was changed. The details are in ${path.join(caseDir, REHEARSAL_FILE)}. ${advice}`,
  );
}
