import crypto from 'node:crypto';
import { findOddMember } from '../../engine/live/cluster-checks.ts';
import { parseHost } from '../../engine/system/route.ts';
import { namesHosts } from './live-flags.ts';
import path from 'node:path';
import { type Interfaces } from '@oclif/core';
import { EXIT, InspectorError, RefusedError, UsageError } from '../../engine/errors.ts';
import { isLoopback } from '../../engine/workflows/doctor/cluster/host-commands.ts';
import { waitForMember, type MembershipReport, type StepReport } from '../../engine/operations/members/run.ts';
import type { ClusterKind, LiveCluster } from '../../engine/live/cluster.ts';
import { productNamed } from '../../engine/products/index.ts';
import type { Reached } from '../../engine/live/membership-rules.ts';
import { fitChanges, joinSettings, startCommand } from '../../engine/operations/members/join-settings.ts';
import { memberNamed, type MemberList } from '../../engine/live/member-list.ts';
import {
  type MemberDiff,
  type MembershipPlan,
  type MembershipRequest,
  planMembership,
} from '../../engine/operations/members/plan.ts';
import { NO_JOURNAL, StepJournalFile } from '../../engine/operations/members/step-journal.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import type { Forecast } from '../../engine/model/forecast.ts';
import { caseDirectory } from '../../engine/operations/install/case/case-directory.ts';
import type { Answer } from '../frame/base-command.ts';
import { ChangeCommand, changeFlags, consentTo, executeFlags } from '../frame/change-command.ts';
import { withCluster, liveFlags, type OpenedCluster } from './live-command.ts';
import { escapeControl } from '../frame/escape.ts';
import { writeError } from '../frame/output.ts';
import { manner } from '../frame/output-options.ts';
import type { Values } from '../flags/common.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { type joinFlags, joinOptions, unsealWaitMs } from '../flags/join.ts';
import { type ChangeState, membershipChangeLines } from '../render/cluster.ts';
import {
  command,
  type Command,
  commandText,
  commandWords,
  type ConnectionFlags,
  placeholder,
  type ToolCommand,
  withFlags,
} from '../../engine/model/command.ts';
import { planFiles } from '../../engine/operations/install/case/case-files.ts';
import { REAL_CLOCK } from '../../engine/system/wait.ts';
import { warnOfFailedVoters } from '../../engine/workflows/membership/failed-voters.ts';
import { withRecordedRemoval } from '../../engine/cluster/changes.ts';
import type { ChangeRecord } from '../../engine/model/change-record.ts';
import type { Intent } from '../../engine/operations/change/change.ts';
import type { Gate } from '../../engine/operations/change/gate.ts';
import { findChanges, recordsOf, whileLocked, withChanges } from './changes.ts';
import { planRetiring, takeWithoutJoiner, warnOfRejoin, withRetired } from './retiring.ts';
import type { Retired, Retiring } from '../../engine/workflows/membership/leaving.ts';
import { hang } from '../render/screen.ts';
import type { MemberChangeOnHosts, HostOutcome, NamedMember } from '../../engine/workflows/membership/on-hosts.ts';
import {
  hostChangeLines,
  retireAdviceLines,
  retiringLines,
  showInstruction,
  type StartAdvice,
  startAdviceLines,
} from '../render/new-member.ts';
import { listAfterElection } from '../../engine/cluster/election.ts';
import { confirmOtherVoters, markSilent } from '../../engine/live/confirm-voters.ts';
import { showDuration } from '../../engine/model/measure-words.ts';

/**
 * A cluster with two voters survives no failure, so a third comes next. Where the case of its recovery is here,
 * `recover verify` knows the name and the address.
 */
function thirdVoterCommands({ before, after, clusterId }: MembershipPlan, connection: ConnectionFlags): Command[] {
  if (after.voters.length !== 2 || before.voters.length > 2) return [];
  return planFiles(caseDirectory(undefined, clusterId, clusterId)).length === 1
    ? [command('recover verify', [], connection)]
    : [command('member add', ['<name>', '<address>'], connection)];
}

/** The report that `member add|promote|remove|replace` return.  In a preview, `after` is the expected result. */
export interface MembershipChangeReport extends Omit<MembershipPlan, 'steps' | 'configurationIndex'> {
  state: ChangeState;
  /** Whether this run changed anything. */
  changed: boolean;
  steps: readonly StepReport[];
  /**
   * What the joining member is started with, one setting a line; empty where none joins, or a practice cluster does
   * it.
   */
  settings: readonly string[];
  /** Where the steps are written down; null for a preview, and for a change of one step. */
  journal: string | null;
  /** What was done on the host of the member that has left. */
  retired?: Retired;
  /** What the preview has found out about the hosts. Absent if nothing is done on hosts. */
  forecast?: Pick<Forecast, 'warnings' | 'edits'>;
}

/** The time for each step on a host. A new member has to receive all the data. */
const HOST_TIMEOUT_MS = 10 * 60_000;

export const membershipFlags = { ...changeFlags, ...liveFlags };

type FlagValues = Interfaces.InferredFlags<typeof membershipFlags> &
  Values<typeof joinFlags> & { case?: string | undefined; override?: string[] | undefined };

/** What a command passes to `MembershipCommand.change`. */
export interface MembershipUse {
  readonly request: (kind: ClusterKind) => MembershipRequest;
  /** The member that joins. With hosts, this and `leaving` take the place of `request`. */
  readonly joining?: NamedMember;
  /** The member that is removed or replaced. */
  readonly leaving?: string;
  /** Lets the command adjust the member list, or throw a refusal because of it. */
  readonly look?: (list: MemberList) => MemberList;
  /** The command as it was given, without the flags for the connection and the confirmation. */
  readonly command: ToolCommand<`member ${MembershipRequest['kind']}`>;
  readonly timeoutMs: number;
  /** Whether the run ends only when this member is healthy and caught up. */
  readonly awaits?: string;
  readonly returnsAtCommit?: boolean;
  readonly keepsJournal?: boolean;
}

/** A change as it is about to be made. */
interface Planned {
  readonly opened: OpenedCluster;
  readonly plan: MembershipPlan;
  readonly settings: readonly string[];
  /** Null if the operator starts no member. */
  readonly start: StartAdvice | null;
  /** Null if nothing is done on hosts. */
  readonly onHosts: MemberChangeOnHosts | null;
  /** Null if no member leaves, or its host is left to the operator. */
  readonly retiring: Retiring | null;
  /** The command that makes it. */
  readonly again: Command;
  /** Whether a prompt asks for the cluster id, so that no flag has to. */
  readonly isAsked: boolean;
}

/**
 * The base class of the commands that change the membership. It reads the members, plans the change and shows it. With
 * consent, it makes the change, waits for the effect and reports the result.
 */
export abstract class MembershipCommand extends ChangeCommand<MembershipChangeReport> {
  protected async change(flags: FlagValues, use: MembershipUse): Promise<Answer<MembershipChangeReport>> {
    // Every other refusal is the cluster's own and protects its data.
    this.checkOverrides(use.joining === undefined ? [] : OVERRIDES['member add']);
    return withCluster(flags, async (opened) => {
      const list = await readMembers(opened, use, flags.execute === true);
      const planned = await planChange(use, opened, list, flags);
      const { plan, onHosts, retiring } = planned;
      if (retiring === null && plan.steps.every((step) => step.isDone)) return alreadyAnswer(planned, use);
      refuseObstacles([onHosts, retiring].flatMap((part) => part?.forecast.obstacles ?? []));
      const preview = previewAnswer(planned, list);
      const consent = await consentTo({
        ...flags,
        clusterId: list.clusterId,
        isLab: opened.isLab,
        severe: plan.severe,
        preview: preview.screen,
      });
      const isOwn = (record: ChangeRecord): boolean => isSameChange(record, use);
      if (consent === 'preview') return withChanges(preview, await findChanges(opened, list, isOwn));
      const lock = onHosts === null ? 'optional' : 'required';
      const progress = (text: string): void => this.progress(0, 0, text);
      const request = { command: use.command.id, kind: 'member', lock, progress, isOwn } as const;
      return whileLocked(opened, list, request, async ({ change, records }) => {
        const last = records.found.member;
        const intent = describeIntent(planned, use, list, last);
        const record = change.record(records, intent);
        // A refusal does not finish the change that this command was to continue.
        let isOpen = last?.id === intent.id && last.isOpen;
        try {
          const answer = await (onHosts === null
            ? this.execution(planned, use, change.gate, flags.case)
            : this.executionOnHosts(planned, { ...onHosts, gate: change.gate }, use, flags));
          isOpen = answer.data.state === 'partial';
          return answer;
        } finally {
          await record.end(isOpen);
        }
      });
    });
  }

  private async executionOnHosts(
    planned: Planned,
    { gate, ...onHosts }: MemberChangeOnHosts & { readonly gate: Gate },
    use: MembershipUse,
    flags: FlagValues,
  ): Promise<Answer<MembershipChangeReport>> {
    const { opened, plan, again } = planned;
    const { runOnHosts } = await import('../../engine/workflows/membership/on-hosts.ts');
    const journal = use.keepsJournal ? openJournal(plan, use.command, flags.case) : null;
    this.changing(again);
    const timeoutMs = this.globals.timeout ?? HOST_TIMEOUT_MS;
    const taken = await runOnHosts(opened.cluster, plan, onHosts, {
      ...joinOptions(flags),
      overrides: this.globals.override,
      timeoutMs,
      unsealTimeoutMs: unsealWaitMs(this.globals.timeout),
      journal: journal ?? NO_JOURNAL,
      gate,
      progress: (text) => this.progress(0, 0, text),
      instruct: (step) => {
        this.clearProgress();
        showInstruction(step);
      },
    }).finally(() => journal?.close());
    const run = await withRetired(taken, planned, opened.cluster, { gate, timeoutMs });
    this.clearProgress();
    const failed = await warnOfFailedVoters(opened.cluster, plan, run.failure === null);
    const whole = { ...run, warnings: [...run.warnings, ...failed] };
    if (run.failure !== null)
      return withFailure(buildAnswer(planned, 'partial', [again], whole, journal?.file), run.failure);
    return buildAnswer(planned, 'done', nextCommands({}, opened, run.given), whole, journal?.file);
  }

  private async execution(
    planned: Planned,
    use: MembershipUse,
    gate: Gate,
    caseDir: string | undefined,
  ): Promise<Answer<MembershipChangeReport>> {
    const { opened, plan, again } = planned;
    const { cluster } = opened;
    const { timeoutMs } = use;
    const startedAt = REAL_CLOCK.nowMs();
    const journal = use.keepsJournal ? openJournal(plan, use.command, caseDir) : null;
    this.changing(again);
    const shown = announceStart(planned, timeoutMs);
    const options = { timeoutMs, journal: journal ?? NO_JOURNAL, gate, ...REAL_CLOCK };
    const taken = await takeWithoutJoiner(cluster, planned, options).finally(() => journal?.close());
    const run = await withRetired(taken, planned, cluster, options);
    if (run.failure !== null) {
      const saysItAll = changedNothing(run.failure) || plan.steps.length === 1;
      if (saysItAll && taken.failure !== null && !hasChanged(plan, run.steps)) throw run.failure;
      return withFailure(buildAnswer(shown, 'partial', [again], run, journal?.file), run.failure);
    }
    const { awaits } = use;
    const third = awaits === undefined && !opened.isLab ? thirdVoterCommands(plan, opened.connection) : [];
    const next = [...nextCommands(use, opened, run.given), ...third];
    if (awaits === undefined || use.returnsAtCommit === true || productNamed(cluster.kind).membership.assignsIds)
      return buildAnswer(shown, 'done', next, run, journal?.file);
    const { steps, failure } = await caughtUp(cluster, awaits, timeoutMs - (REAL_CLOCK.nowMs() - startedAt));
    const whole = { ...run, steps: [...run.steps, ...steps], failure };
    if (failure === null) return buildAnswer(shown, 'done', next, whole, journal?.file);
    const resume = command('member wait', [awaits], opened.connection);
    return withFailure(buildAnswer(shown, 'partial', [resume], whole, journal?.file), failure);
  }
}

function argumentsOf({ command: { args } }: MembershipUse): string[] {
  return args.filter((arg) => typeof arg === 'string');
}

function isSameChange(record: ChangeRecord, use: MembershipUse): boolean {
  return record.command === use.command.id && record.args.join('\n') === argumentsOf(use).join('\n');
}

function describeIntent(
  { plan }: Planned,
  use: MembershipUse,
  list: MemberList,
  last: ChangeRecord | undefined,
): Intent {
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

/** Most products forget a member that was removed, so only the record tells it from a mistyped name. */
async function withRemoved(opened: OpenedCluster, list: MemberList, { leaving, joining }: MembershipUse) {
  if (leaving === undefined || leaving === joining?.id || memberNamed(list, leaving) !== undefined) return list;
  return withRecordedRemoval(list, leaving, (await recordsOf(opened, list)).found.member ?? null);
}

/** @throws {RefusedError} `no-leader`. */
async function readMembers(opened: OpenedCluster, use: MembershipUse, mayWrite: boolean): Promise<MemberList> {
  const { cluster } = opened;
  const { timeoutMs, leaving, joining, look } = use;
  const listed = await withRemoved(opened, await listAfterElection(cluster, { timeoutMs }), use);
  // The order of a replacement depends on whether the old member works, so it is confirmed too.
  // It may be named by its host, which the list does not show.
  const isReplaced = joining !== undefined && leaving !== undefined && memberNamed(listed, leaving)?.healthy !== false;
  const found = await confirmOtherVoters(cluster, listed, isReplaced ? listed.leader : (leaving ?? null), {
    timeoutMs,
    mayWrite,
  });
  const list = look?.(found) ?? (await markIfOdd(cluster, found, use));
  if (list.leader !== null) return list;
  throw new RefusedError(
    'no-leader',
    'the cluster has no leader, so its members cannot be changed',
    `See which members are up: ${commandText('member list')}`,
  );
}

/** A running member that is to be rebuilt counts as down if its state differs from that of the majority. */
async function markIfOdd(cluster: LiveCluster, list: MemberList, use: MembershipUse): Promise<MemberList> {
  if (!isRebuild(use) || !list.members.every(({ healthy }) => healthy)) return list;
  const id = await findOddMember(cluster, list, use.timeoutMs);
  const isMeant = id !== undefined && memberNamed(list, use.leaving ?? '')?.id === id;
  return isMeant ? markSilent(list, [{ id, problem: 'its state differs from that of the others' }]) : list;
}

function isRebuild({ joining, leaving }: MembershipUse): boolean {
  return leaving !== undefined && leaving === joining?.id;
}

async function planChange(
  use: MembershipUse,
  opened: OpenedCluster,
  list: MemberList,
  flags: FlagValues,
): Promise<Planned> {
  const { cluster, isLab } = opened;
  const onHosts = await findHostChange(use, opened, list, flags);
  const request = onHosts?.request ?? use.request(cluster.kind);
  const own = planMembership(request, list, cluster.kind);
  const retiring = await planRetiring(opened, list, own, onHosts?.server ?? null, (each) => isSameChange(each, use));
  // An interrupted command may have left nothing but the host of the old member.
  const isOnlyRetiring = retiring !== null && own.steps.every(({ isDone }) => isDone);
  const plan = { ...own, severe: isOnlyRetiring ? null : (own.severe ?? onHosts?.severe ?? null) };
  const again = withFlags(use.command, {
    override: flags.override,
    ...opened.connection,
    ...executeFlags(list.clusterId, plan.severe !== null && !isLab),
  });
  const settings = isLab || onHosts !== null ? [] : settingsFor(request, list, cluster.kind, opened);
  const from = opened.hosts === null ? flags.from : undefined;
  const start = settings.length === 0 ? null : await adviseStart(request, list, settings, opened, from);
  return {
    opened,
    plan,
    settings,
    start,
    onHosts: isOnlyRetiring ? null : onHosts,
    retiring,
    again,
    isAsked: flags.execute,
  };
}

/** Throws the first obstacle. Its hint lists the others, so that all can be corrected at once. */
function refuseObstacles([first, ...others]: readonly InspectorError[]): void {
  if (first === undefined) return;
  const hint = [first.hint, ...others.map((other) => `Also, ${other.message}. ${other.hint}`)].join('. ');
  throw Object.assign(first, { hint: `${hint}. Nothing was changed` });
}

function alreadyAnswer(planned: Planned, use: MembershipUse): Answer<MembershipChangeReport> {
  const [first] = planned.plan.steps;
  const given = new Map(first === undefined || use.awaits === undefined ? [] : [[use.awaits, first.target]]);
  const { onHosts, opened } = planned;
  const answer = buildAnswer(planned, 'already', nextCommands(onHosts === null ? use : {}, opened, given));
  if (!isRebuild(use)) return answer;
  const { lab: _lab, endpoint: _endpoint, ...named } = opened.connection;
  const rebuild =
    onHosts === null
      ? commandText('recover run', [], { host: placeholder('hosts'), replace: placeholder('host') })
      : commandText('recover run', [], { ...named, replace: onHosts.server.host.name });
  const advice = `No fault is seen in this member. To rebuild it anyway: ${rebuild}`;
  return opened.isLab
    ? answer
    : { ...answer, screen: (style) => [...answer.screen(style), ...hang(style, '  ', advice)] };
}

function previewAnswer(planned: Planned, { pendingChange }: MemberList): Answer<MembershipChangeReport> {
  // The change that follows a prompt prints the settings itself.
  const preview = buildAnswer(planned.isAsked ? { ...planned, start: null } : planned, 'preview', [planned.again]);
  if (pendingChange === null) return preview;
  const what = `another membership change (entry ${pendingChange.index}) is not committed yet`;
  const fix = 'Wait for it: only one change can run at a time';
  return { ...preview, findings: [...(preview.findings ?? []), finding('change-pending', 'warn', what, { fix })] };
}

/** Tells the operator to start the new member, if the change waits for it. Returns what the result has yet to show. */
function announceStart(planned: Planned, timeoutMs: number): Planned {
  const { opened, plan, start } = planned;
  if (start === null || !plan.steps.some((step) => step.kind === 'wait' && !step.isDone)) return planned;
  const what = `Start ${start.name} now; this command waits up to ${showDuration(timeoutMs)} until it has caught up.`;
  const advice = startAdviceLines(start, productNamed(opened.cluster.kind), manner().errorStyle);
  writeError([what, ...advice, '', ''].map(escapeControl).join('\n'));
  return { ...planned, start: null };
}

function withFailure<T>(answer: Answer<T>, failure: Error): Answer<T> {
  const fix = failure instanceof InspectorError ? failure.hint : '';
  const found = finding(findingRule(failure), 'error', failure.message, { fix });
  return {
    ...answer,
    findings: [...(answer.findings ?? []), found],
    *screen(style) {
      yield* answer.screen(style);
      if (fix !== '') yield* hang(style, '  ', fix);
    },
  };
}

/**
 * Returns null if the operator starts the new member. That is also so if it is on none of the hosts of a profile, which
 * may be older than the new member.
 * @throws {InspectorError} When it is on none of the hosts that `--host` names.
 */
async function findHostChange(
  { joining, leaving }: MembershipUse,
  { hosts }: OpenedCluster,
  list: MemberList,
  flags: FlagValues,
): Promise<MemberChangeOnHosts | null> {
  if (joining === undefined || hosts === null) return null;
  const { planOnHosts } = await import('../../engine/workflows/membership/on-hosts.ts');
  const options = { ...hosts, ...joinOptions(flags), overrides: flags.override, isPreview: flags.execute !== true };
  const change = await planOnHosts(joining, leaving ?? null, list, options);
  if (change !== null || (!namesHosts(flags) && joining.address !== undefined)) return change;
  const unusable = hosts.unusable.find(({ host }) => host.name === joining.id);
  if (unusable !== undefined) throw unusable.error;
  throw new UsageError(
    `${joining.id} is not the name of a usable host, nor of the server on one`,
    'Add the host of the new member to --host. Its server must be installed and configured there',
  );
}

function openJournal({ clusterId, steps }: MembershipPlan, change: ToolCommand, caseDir: string | undefined) {
  const words = commandWords(change);
  const name = words
    .slice(0, 4)
    .join('-')
    .replaceAll(/[^A-Za-z0-9._-]/g, '-');
  const file = path.join(caseDirectory(caseDir, clusterId, clusterId), `${name}.journal.ndjson`);
  return StepJournalFile.open(file, { command: words.join(' '), clusterId, steps: steps.map((step) => step.id) });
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

function beforeRun({ id, isDone }: MembershipPlan['steps'][number]): StepReport {
  return { id, status: isDone ? 'already' : 'not-started', index: null, durationMs: 0 };
}

/** @param run Null where nothing was run. */
function buildAnswer(
  { opened, plan, settings, start, onHosts, retiring, isAsked }: Planned,
  state: ChangeState,
  next: Command[],
  run: (MembershipReport & { outcome?: HostOutcome; retired?: Retired }) | null = null,
  journal: string | null = null,
): Answer<MembershipChangeReport> {
  const { kind } = opened.cluster;
  const { configurationIndex: _index, steps: planned, ...shown } = plan;
  const steps = run?.steps ?? planned.map(beforeRun);
  // A member that caught up during this run is started already.
  const hasStarted =
    (state === 'already' && productNamed(kind).membership.joinsByItself) ||
    steps.some((step, at) => step.status === 'done' && planned[at]?.kind === 'wait');
  const needsConfirm = state === 'preview' && plan.severe !== null && !opened.isLab && !isAsked;
  const { warnings = [], retired } = run ?? {};
  const findings = [...warnings, ...(hasStarted ? [] : unreachedFrom(plan, kind))];
  if (state === 'preview' && (onHosts ?? retiring) === null) findings.push(...warnOfRejoin(plan, kind));
  // On hosts, the step that waits for a server also prepares and starts it.
  const hasActed = onHosts === null ? hasChanged(plan, steps) : steps.some(({ status }) => status === 'done');
  const changed = hasActed || retired !== undefined;
  return {
    data: { state, changed, ...shown, steps, settings, journal, ...hostData(onHosts, retired) },
    findings,
    findingsDecide: state !== 'partial',
    exits: state === 'partial' ? [EXIT.partial] : [],
    next,
    *screen(style) {
      yield* membershipChangeLines({ plan, state, kind, run, needsConfirm, findings }, style);
      const product = productNamed(kind);
      if (onHosts !== null && state !== 'already') {
        const leaving = retiring === null ? onHosts.leaving : null;
        yield* hostChangeLines({ ...onHosts, leaving }, run?.outcome ?? null, style);
      }
      if (retiring !== null) yield* retiringLines(retiring, retired, style);
      else if (!opened.isLab && onHosts?.isInPlace !== true) yield* retireAdviceLines(plan, product, style);
      if (start !== null && !hasStarted) yield* startAdviceLines(start, product, style);
    },
  };
}

function hostData(onHosts: MemberChangeOnHosts | null, retired: Retired | undefined) {
  const forecast = onHosts && { warnings: onHosts.forecast.warnings, edits: onHosts.forecast.edits };
  return { ...(forecast && { forecast }), ...(retired && { retired }) };
}

/**
 * Warns if a member has a loopback address, as after a restore, because a new member on another host cannot reach it.
 */
function unreachedFrom({ members }: MembershipPlan, kind: string): Finding[] {
  const isLocal = ({ addresses }: MemberDiff): boolean => addresses.some((address) => isLoopback(parseHost(address)));
  const joining = members.find(({ sign }) => sign === '+');
  const local = members.find((member) => member.sign === ' ' && isLocal(member));
  if (joining === undefined || local === undefined || isLocal(joining)) return [];
  const isAlone = members.filter(({ sign }) => sign !== '+').length === 1;
  const fix =
    productNamed(kind).membership.addressAdvice?.({ name: local.name, isAlone }) ??
    `Give ${local.name} its real address first: ${commandText('member update', [local.name, placeholder('address')])}`;
  const what = `${joining.name} cannot reach ${local.name} at ${local.addresses.join(', ')}: that is its own host`;
  return [finding('local-address', 'warn', what, { fix })];
}

/** Whether any change of the plan was made. Waiting does not count as a change. */
function hasChanged(plan: MembershipPlan, steps: readonly StepReport[]): boolean {
  return steps.some((step, at) => step.status === 'done' && (plan.steps[at]?.change ?? null) !== null);
}

/** The settings for starting the new member. Empty if no member joins. */
export function settingsFor(
  request: MembershipRequest,
  list: MemberList,
  kind: ClusterKind,
  reached?: Reached,
): string[] {
  if (request.kind !== 'add' && request.kind !== 'replace') return [];
  const { id, name, address } = request;
  return joinSettings(kind, listAtStart(request, list), { id, name, address }, reached);
}

/** A member that is down leaves before the newcomer starts: then it is no longer in the list that etcd compares. */
function listAtStart(request: MembershipRequest, list: MemberList): MemberList {
  const old = request.kind === 'replace' ? memberNamed(list, request.old) : undefined;
  return old === undefined || old.healthy ? list : { ...list, members: list.members.filter(({ id }) => id !== old.id) };
}

/** @param from A file with the settings of a server, in whose form the changes are written. */
async function adviseStart(
  request: MembershipRequest,
  list: MemberList,
  settings: readonly string[],
  { cluster: { kind }, tls }: OpenedCluster,
  from: string | undefined,
): Promise<StartAdvice | null> {
  if (request.kind !== 'add' && request.kind !== 'replace') return null;
  const { membership } = productNamed(kind);
  const { id, name } = request;
  const others = listAtStart(request, list);
  const fitted = from === undefined ? [] : await fitChanges(kind, from, membership.joinChanges(others, request));
  const changes = fitted.length > 0 ? fitted : membership.joinSteps(others, request);
  // With TLS, a whole command would have to invent the files, and a server is installed anyway.
  const isInstalled = fitted.length > 0 || (changes.length > 0 && tls !== null);
  return { name, changes, command: isInstalled ? [] : startCommand(kind, settings, id, list.machine) };
}

/**
 * If the cluster assigns ids, the operator starts the new member and then waits for it. Commands name it by its id,
 * because the cluster learns its name only when it starts.
 */
function nextCommands(
  { awaits }: Pick<MembershipUse, 'awaits'>,
  { cluster, connection }: OpenedCluster,
  given: MembershipReport['given'],
): Command[] {
  const { joinsByItself, assignsIds } = productNamed(cluster.kind).membership;
  if (awaits === undefined || joinsByItself) return [command('member list', [], connection)];
  const member = given.get(awaits) ?? awaits;
  const promote = command('member promote', [member], connection);
  return assignsIds ? [command('member wait', [member], connection), promote] : [promote];
}

function findingRule(error: Error): string {
  if (error instanceof RefusedError) return error.rule;
  return error instanceof InspectorError ? error.code.toLowerCase().replaceAll('_', '-') : 'failed';
}

/** Whether an error means that nothing was changed, for sure. */
function changedNothing(error: Error): boolean {
  return (
    error instanceof InspectorError &&
    (error.exitCode === EXIT.refused || error.exitCode === EXIT.usage || error.code === 'UNREACHABLE')
  );
}
