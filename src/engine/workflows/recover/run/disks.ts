import type { RecoveryPlan } from '../../../model/plan.ts';
import type { RunReport } from '../../../model/run-report.ts';
import { assessMember } from '../../inspect/verdict.ts';
import { openHostData } from '../apply/on-host.ts';
import { describeLossTime } from '../pick/loss-time.ts';
import type { OperatorFacts } from '../pick/facts.ts';
import { compareDisks, type SurveyedDisk, surveyDisks } from '../pick/open-survey.ts';
import type { PickOutcome } from '../pick/pick-outcome.ts';
import { examine } from '../pick/pick.ts';
import { makePlan } from '../plan/make-plan.ts';
import type { RunOptions } from './options.ts';
import type { RunCase } from './run-case.ts';
import { isConfiguredAs, type SurveyedHost } from './survey.ts';

/** A copy of a running server's files may be torn by a write. Copying again fetches only what changed. */
const ATTEMPTS_WHILE_RUNNING = 3;
/** A cluster that no client has written to has only the entries that made it, and one for each election. */
const BLANK_ENTRIES = 32;

/** The data of a host, read from its copy in the case. */
export interface HostDisk extends SurveyedDisk {
  readonly host: SurveyedHost;
  /** Why a server could not start on it, or null if one could. */
  readonly fault: string | null;
  /** Whether it is a cluster of one that holds only what the programs beside it create in any empty cluster. */
  readonly hasOnlyDefaults: boolean;
}

export interface HostsPick {
  readonly disks: readonly HostDisk[];
  readonly facts: OperatorFacts;
  readonly outcome: PickOutcome;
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

/** Whether a server created this data when it was started on an empty directory, and no client has written since. */
export function isBlank({ evidence: { report }, fault, hasOnlyDefaults }: HostDisk): boolean {
  if (report.health === 'unreadable') return false;
  if (hasOnlyDefaults) return true;
  if (report.lastEntry.index === 0) return report.damage.length === 0 && (report.appliedIndex ?? 0) === 0;
  const revision = report.state?.revision ?? null;
  return fault === null && revision !== null && revision <= 1 && report.lastEntry.index <= BLANK_ENTRIES;
}

/** Ranks the disks. A store that does not record its server's id gets it from the host's settings. */
export function pickAmong(disks: readonly HostDisk[]): HostsPick {
  const ids = disks.flatMap(({ host, evidence: { report } }) => {
    const id = report.confState?.members.find((member) => isConfiguredAs(host, member))?.id;
    return report.memberId === null && id !== undefined ? [[host.name, id] as const] : [];
  });
  const facts = { ids: Object.fromEntries(ids) };
  const evidences = disks.map(({ evidence }) => evidence);
  return { disks, facts, outcome: examine(evidences, facts, { pairs: compareDisks(disks) }) };
}

export function planRecovery(
  { disks, facts, outcome }: HostsPick,
  options: RunOptions,
  onUntested?: (server: string) => void,
): Promise<RecoveryPlan> {
  const source = disks.find(({ host }) => host.name === outcome.report.source);
  return makePlan({
    disks: [...disks],
    report: outcome.report,
    facts,
    factWords: [],
    inDoubt: 'keep',
    newClusterId: 'auto',
    bumpRevision: options.bumpRevision ?? null,
    selfAddress: null,
    targetMembers: outcome.report.quorum.voters > 3 ? 5 : 3,
    overrides: [...(options.overrides ?? [])],
    tool: options.tool,
    dead: [],
    connection: null,
    onUntested,
    quotaBytes: source?.host.server.facts.quotaBytes ?? null,
    ...(options.progress && { progress: options.progress }),
  });
}

/** What a recovery from the source of this pick may lose. */
export function describeLoss({ disks, outcome }: HostsPick): RunReport['loss'] {
  const { loss, source } = outcome.report;
  const { verdict, safeTo } = loss;
  const statement =
    verdict === 'unknown' && loss.inDoubt === null && safeTo > 0
      ? `Entries up to ${safeTo} are safe. Whether the lost members committed more without ${source} is unknown.`
      : loss.statement;
  const reading = disks.find(({ host }) => host.name === source)?.reading ?? null;
  const time = reading === null || source === null ? null : describeLossTime(source, loss, reading);
  return {
    verdict: verdict === 'unknown' ? 'possible' : verdict,
    lines: time === null ? [statement] : [statement, time],
  };
}
