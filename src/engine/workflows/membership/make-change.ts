// Makes a planned change of the members under the lock, and waits for its effect.
import crypto from 'node:crypto';
import path from 'node:path';
import { EXIT, InspectorError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import type { ChangeRecord } from '../../model/change-record.ts';
import { commandWords } from '../../model/command.ts';
import type { Intent } from '../../operations/change/change.ts';
import { whileLocked } from '../../operations/change/connected-cluster.ts';
import { caseDirectory } from '../../operations/install/case/case-directory.ts';
import type { MembershipPlan } from '../../operations/members/plan.ts';
import { type MembershipReport, type StepReport, waitForMember } from '../../operations/members/run.ts';
import { MemberJournal } from '../../operations/members/step-journal.ts';
import { productNamed } from '../../products/index.ts';
import { REAL_CLOCK } from '../../system/wait.ts';
import { warnOfFailedVoters } from './failed-voters.ts';
import type { Retired } from './leaving.ts';
import type { HostRunOptions, HostOutcome, MemberChangeOnHosts } from './on-hosts.ts';
import { argumentsOf, isSameChange, type PlannedChange } from './plan-change.ts';
import { takeWithoutJoiner, withRetired } from './retiring.ts';

/** The time for each step on a host. A new member has to receive all the data. */
const HOST_TIMEOUT_MS = 10 * 60_000;

export interface ChangeOptions extends Omit<HostRunOptions, 'journal' | 'gate' | 'timeoutMs'> {
  /** For each step on a host. */
  readonly timeoutMs: number | undefined;
  readonly caseDir: string | undefined;
  /** Is called under the lock, before the first step. */
  readonly onBegin: () => void;
}

/** What a change has done. It is unfinished if it has a failure. */
export interface MadeChange extends MembershipReport {
  readonly outcome?: HostOutcome;
  readonly retired?: Retired;
  /** Set if all steps are committed, and the new member was then waited for. */
  readonly wasAwaited?: true;
  /** The file in which the steps are written down. */
  readonly journal?: string | undefined;
}

/** @throws {InspectorError} If the lock is refused, or a failure has changed nothing. */
export function makeChange(
  planned: PlannedChange,
  { caseDir, onBegin, ...options }: ChangeOptions,
): Promise<MadeChange> {
  const { opened, use, list, plan, onHosts } = planned;
  const lock = onHosts === null ? 'optional' : 'required';
  const isOwn = (record: ChangeRecord): boolean => isSameChange(record, use);
  const request = { command: use.command.id, kind: 'member', lock, progress: options.progress, isOwn } as const;
  return whileLocked(opened, list, request, async ({ change, records }) => {
    const last = records.found.member;
    const intent = describeIntent(planned, last);
    const journal = new MemberJournal(records, intent.id);
    const record = change.record(records, { ...intent, journal: () => journal.shared });
    // A refusal does not finish the change that this command was to continue.
    let isOpen = last?.id === intent.id && last.isOpen;
    try {
      const [words, { clusterId, steps }] = [commandWords(use.command), plan];
      const file = use.keepsJournal ? journalFile(words, caseDirectory(caseDir, clusterId, clusterId)) : undefined;
      if (file !== undefined) journal.keepIn(file);
      journal.begin({ command: words.join(' '), clusterId, steps: steps.map(({ id }) => id) });
      onBegin();
      const means = { journal, gate: change.gate };
      const made = await (onHosts === null
        ? changeWithoutJoiner(planned, means)
        : changeOnHosts(planned, onHosts, { ...options, ...means, timeoutMs: options.timeoutMs ?? HOST_TIMEOUT_MS }));
      isOpen = made.failure !== null;
      return { ...made, journal: file };
    } finally {
      journal.close();
      await record.end(isOpen);
    }
  });
}

async function changeOnHosts(
  planned: PlannedChange,
  onHosts: MemberChangeOnHosts,
  options: HostRunOptions,
): Promise<MadeChange> {
  const [{ cluster }, { plan }, { gate, timeoutMs }] = [planned.opened, planned, options];
  const taken = await (await import('./on-hosts.ts')).runOnHosts(cluster, plan, onHosts, options);
  const run = await withRetired(taken, planned, cluster, { gate, timeoutMs });
  return { ...run, warnings: [...run.warnings, ...(await warnOfFailedVoters(cluster, plan, run.failure === null))] };
}

async function changeWithoutJoiner(
  planned: PlannedChange,
  means: Pick<HostRunOptions, 'journal' | 'gate'>,
): Promise<MadeChange> {
  const { opened, use, plan } = planned;
  const [{ cluster }, { timeoutMs, awaits }] = [opened, use];
  const startedAt = REAL_CLOCK.nowMs();
  const options = { timeoutMs, ...means, ...REAL_CLOCK };
  const taken = await takeWithoutJoiner(cluster, planned, options);
  const run = await withRetired(taken, planned, cluster, options);
  if (run.failure !== null) {
    const saysItAll = changedNothing(run.failure) || plan.steps.length === 1;
    if (saysItAll && taken.failure !== null && !hasChanged(plan, run.steps)) throw run.failure;
    return run;
  }
  if (awaits === undefined || use.returnsAtCommit === true || productNamed(cluster.kind).membership.assignsIds)
    return run;
  const { steps, failure } = await caughtUp(cluster, awaits, timeoutMs - (REAL_CLOCK.nowMs() - startedAt));
  return { ...run, steps: [...run.steps, ...steps], failure, wasAwaited: true };
}

function describeIntent({ plan, use, list }: PlannedChange, last: ChangeRecord | undefined): Intent {
  const removed = plan.steps.find(({ kind, isDone }) => kind === 'remove' && !isDone)?.target;
  const name = list.members.find(({ id }) => id === removed)?.name;
  return {
    id: last?.isOpen === true && isSameChange(last, use) ? last.id : crypto.randomUUID(),
    args: argumentsOf(use),
    intent: plan.title,
    members: list.members.map(({ id }) => id),
    voters: plan.after.voters.length,
    ...(removed !== undefined && { leaving: [removed, name ?? '', use.leaving ?? ''].filter((word) => word !== '') }),
  };
}

function journalFile(words: readonly string[], caseDir: string): string {
  const name = words.slice(0, 4).join('-');
  return path.join(caseDir, `${name.replaceAll(/[^A-Za-z0-9._-]/g, '-')}.journal.ndjson`);
}

/** Waiting for a member as a step of its own. */
async function caughtUp(
  cluster: LiveCluster,
  id: string,
  timeoutMs: number,
): Promise<Pick<MembershipReport, 'steps' | 'failure'>> {
  const step = { id: `wait ${id}`, index: null };
  try {
    const { waitedMs } = await waitForMember(cluster, id, { timeoutMs: Math.max(1, timeoutMs), ...REAL_CLOCK });
    return { steps: [{ ...step, status: 'done', durationMs: waitedMs }], failure: null };
  } catch (error) {
    const failure = error instanceof Error ? error : new Error(String(error));
    return { steps: [{ ...step, status: 'failed', durationMs: Math.round(timeoutMs) }], failure };
  }
}

/** Whether any change of the plan was made. Waiting does not count as a change. */
export function hasChanged(plan: MembershipPlan, steps: readonly StepReport[]): boolean {
  return steps.some((step, at) => step.status === 'done' && (plan.steps[at]?.change ?? null) !== null);
}

/** Whether an error means that nothing was changed, for sure. */
function changedNothing(error: Error): boolean {
  return (
    error instanceof InspectorError &&
    (error.exitCode === EXIT.refused || error.exitCode === EXIT.usage || error.code === 'UNREACHABLE')
  );
}
