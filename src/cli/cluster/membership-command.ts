import path from 'node:path';
import { type Interfaces } from '@oclif/core';
import { EXIT, InspectorError, RefusedError } from '../../engine/errors.ts';
import { parseHost, isLoopback } from '../../engine/workflows/doctor/cluster/host-commands.ts';
import {
  waitForMember,
  runMembership,
  type RunReport,
  type StepReport,
} from '../../engine/workflows/membership/run.ts';
import type { ClusterKind, LiveCluster } from '../../engine/live/cluster.ts';
import { productNamed } from '../../engine/products/index.ts';
import type { Reached } from '../../engine/live/membership-rules.ts';
import { joinSettings, startCommand } from '../../engine/workflows/membership/join-settings.ts';
import { memberNamed, type MemberList } from '../../engine/live/member-list.ts';
import {
  type MemberDiff,
  type MembershipPlan,
  type MembershipRequest,
  planMembership,
} from '../../engine/workflows/membership/plan.ts';
import { NO_JOURNAL, StepJournalFile } from '../../engine/workflows/membership/step-journal.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { caseDirectory } from '../../engine/workflows/recover/case/case-directory.ts';
import type { Answer } from '../frame/base-command.ts';
import { ChangeCommand, changeFlags, consentTo, executeFlags } from '../frame/change-command.ts';
import { withCluster, liveFlags, type OpenedCluster } from './live-command.ts';
import { escapeControl } from '../frame/escape.ts';
import { writeError } from '../frame/output.ts';
import { manner } from '../frame/output-options.ts';
import { showDuration } from '../flags/measure.ts';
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
import { joinCaution, type ManualStep, retireWords } from '../../engine/model/old-members.ts';
import { planFiles } from '../../engine/workflows/recover/case/case-files.ts';
import { REAL_CLOCK } from '../../engine/system/wait.ts';
import { manualLines } from '../render/screen.ts';
import type { Lines, Style } from '../render/style.ts';

/** The only settings of an etcd member that have to change when its host joins again. */
const INITIAL_CLUSTER = /^--initial-cluster(-state)? /;

/**
 * What to do on the hosts of the members that a change adds and removes.
 * @param settings What the new member is started with; empty if no member has to be started.
 */
function* hostAdviceLines(
  { members }: MembershipPlan,
  kind: ClusterKind,
  settings: readonly string[],
  style: Style,
): Lines {
  const [joining, leaving] = ['+', '-'].map((sign) => members.find((member) => member.sign === sign));
  if (leaving !== undefined) {
    const when = leaving.healthy ? ', once it is removed' : '';
    const text = `${retireWords(productNamed(kind).recovery.hostAdvice, 'it')}. With its old settings, a server without data may found a new cluster.`;
    yield* manualLines(`On the old host of ${leaving.name}${when}:`, [{ text }], style);
  }
  if (settings.length === 0) return;
  const host = joining === undefined ? 'the new member' : joining.name;
  yield* manualLines(`Start it on the host of ${host}:`, startSteps(kind, settings), style);
}

function startSteps(kind: ClusterKind, settings: readonly string[]): ManualStep[] {
  const changes = settings.filter((setting) => INITIAL_CLUSTER.test(setting)).map((flag) => flag.replace(' ', '='));
  return [
    { text: `${retireWords(productNamed(kind).recovery.hostAdvice, 'any earlier member there')}.` },
    changes.length === 0
      ? { text: `${joinCaution(productNamed(kind).recovery.hostAdvice)}.` }
      : {
          text:
            'If it has a static pod manifest or a unit, keep that and change only these two settings before you ' +
            'put it back. With the old ones, it may found a new, empty cluster:',
          command: changes.join('\n'),
        },
    { text: 'Otherwise use the command above. Its paths, file names and client ports are guesses.' },
  ];
}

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
}

export const membershipFlags = { ...changeFlags, ...liveFlags };

type FlagValues = Interfaces.InferredFlags<typeof membershipFlags> & { case?: string | undefined };

/** What a command passes to `MembershipCommand.change`. */
export interface MembershipUse {
  readonly request: (kind: ClusterKind) => MembershipRequest;
  /** Lets the command adjust the member list, or throw a refusal because of it. */
  readonly look?: (list: MemberList) => MemberList;
  /** The command as it was given, without the flags for the connection and the confirmation. */
  readonly command: ToolCommand<`member ${MembershipRequest['kind']}`>;
  readonly timeoutMs: number;
  /** Whether the run ends only when this member is healthy and caught up. */
  readonly awaits?: string;
  readonly keepsJournal?: boolean;
}

/** A change as it is about to be made. */
interface Planned {
  readonly opened: OpenedCluster;
  readonly plan: MembershipPlan;
  readonly settings: readonly string[];
  /** Embedded engine: the cluster's state machine, where that is not `kv`. */
  readonly machine: string | undefined;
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
    // Every refusal here is the cluster's own and protects its data: none can be lifted.
    this.checkOverrides([]);
    return withCluster(flags, async (opened) => {
      const { cluster, isLab } = opened;
      const found = await cluster.memberList({ timeoutMs: use.timeoutMs });
      const list = use.look?.(found) ?? found;
      const { clusterId, pendingChange } = list;
      if (list.leader === null)
        throw new RefusedError(
          'no-leader',
          'the cluster has no leader, so its members cannot be changed',
          `See which members are up: ${commandText('member list')}`,
        );
      const request = use.request(cluster.kind);
      const plan = planMembership(request, list, cluster.kind);
      const { severe } = plan;
      const again = withFlags(use.command, {
        ...opened.connection,
        ...executeFlags(clusterId, severe !== null && !isLab),
      });
      const settings = isLab ? [] : settingsFor(request, list, cluster.kind, opened);
      const planned = { opened, plan, settings, machine: list.machine, again, isAsked: flags.execute };
      if (plan.steps.every((step) => step.isDone)) {
        const [first] = plan.steps;
        const given = new Map(first === undefined || use.awaits === undefined ? [] : [[use.awaits, first.target]]);
        return buildAnswer(planned, 'already', nextCommands(use, opened, given));
      }
      const preview = buildAnswer(planned, 'preview', [again]);
      if (pendingChange !== null) {
        const what = `another membership change (entry ${pendingChange.index}) is not committed yet`;
        const fix = 'Wait for it: only one change can run at a time';
        preview.findings = [...(preview.findings ?? []), finding('change-pending', 'warn', what, { fix })];
      }
      const consent = await consentTo({
        ...flags,
        clusterId,
        isLab,
        severe,
        preview: (style) => preview.screen(style),
      });
      return consent === 'preview' ? preview : this.execution(planned, use, flags.case);
    });
  }

  private async execution(
    planned: Planned,
    use: MembershipUse,
    caseDir: string | undefined,
  ): Promise<Answer<MembershipChangeReport>> {
    const { opened, plan, settings, again } = planned;
    const { cluster } = opened;
    const { timeoutMs } = use;
    const startedAt = REAL_CLOCK.nowMs();
    const journal = use.keepsJournal ? openJournal(plan, use.command, caseDir) : null;
    this.changing(again);
    const newcomer = plan.steps.find((step) => step.kind === 'wait' && !step.isDone)?.target ?? '';
    const start = newcomer === '' ? [] : startCommand(cluster.kind, settings, newcomer, planned.machine);
    if (start.length > 0) {
      const what = `Start ${newcomer} now; this command waits up to ${showDuration(timeoutMs)} until it has caught up:`;
      const advice = hostAdviceLines(plan, cluster.kind, settings, manner().errorStyle);
      writeError([what, '', ...start.map((line) => `  ${line}`), '', ...advice, '', ''].map(escapeControl).join('\n'));
    }
    const options = { timeoutMs, journal: journal ?? NO_JOURNAL, ...REAL_CLOCK };
    const run = await runMembership(cluster, plan, options).finally(() => journal?.close());
    const saysItAll = run.failure !== null && (changedNothing(run.failure) || plan.steps.length === 1);
    if (saysItAll && !hasChanged(plan, run.steps)) throw run.failure;
    const isAwaited =
      run.failure === null && !this.globals['no-wait'] && !productNamed(cluster.kind).membership.assignsIds;
    const leftMs = timeoutMs - (REAL_CLOCK.nowMs() - startedAt);
    const wait = isAwaited && use.awaits !== undefined ? await caughtUp(cluster, use.awaits, leftMs) : null;
    const failure = run.failure ?? wait?.failure ?? null;
    const whole = { ...run, steps: [...run.steps, ...(wait?.steps ?? [])], failure };
    if (failure === null) {
      const third = use.awaits === undefined && !opened.isLab ? thirdVoterCommands(plan, opened.connection) : [];
      return buildAnswer(planned, 'done', [...nextCommands(use, opened, run.given), ...third], whole, journal?.file);
    }
    const resume = run.failure === null ? command('member wait', [use.awaits ?? ''], opened.connection) : again;
    const answer = buildAnswer(planned, 'partial', [resume], whole, journal?.file);
    const fix = failure instanceof InspectorError ? failure.hint : '';
    return {
      ...answer,
      findings: [...(answer.findings ?? []), finding(findingRule(failure), 'error', failure.message, { fix })],
    };
  }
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
): Promise<Pick<RunReport, 'steps' | 'failure'>> {
  const step = { id: `wait ${id}`, index: null };
  try {
    const { waitedMs } = await waitForMember(cluster, id, { timeoutMs: Math.max(1, timeoutMs), ...REAL_CLOCK });
    return { steps: [{ ...step, status: 'done', durationMs: waitedMs }], failure: null };
  } catch (error) {
    const failure = error instanceof Error ? error : new Error(String(error));
    return { steps: [{ ...step, status: 'failed', durationMs: Math.round(timeoutMs) }], failure };
  }
}

/** @param run Null where nothing was run. */
function buildAnswer(
  { opened, plan, settings, machine, isAsked }: Planned,
  state: ChangeState,
  next: Command[],
  run: RunReport | null = null,
  journal: string | null = null,
): Answer<MembershipChangeReport> {
  const { kind } = opened.cluster;
  const { configurationIndex: _index, steps: planned, ...shown } = plan;
  const steps =
    run?.steps ??
    planned.map(({ id, isDone }): StepReport => ({
      id,
      status: isDone ? 'already' : 'not-started',
      index: null,
      durationMs: 0,
    }));
  // A member that caught up during this run is started already.
  const hasStarted =
    (state === 'already' && productNamed(kind).membership.joinsByItself) ||
    (run?.steps.some((step, at) => step.status === 'done' && planned[at]?.kind === 'wait') ?? false);
  // The new member has the name that the operator gave. Its start command uses that for its file names.
  const newcomer = planned.find((step) => step.kind === 'add-learner')?.target ?? 'new';
  const start = hasStarted ? [] : startCommand(kind, settings, newcomer, machine);
  const needsConfirm = state === 'preview' && plan.severe !== null && !opened.isLab && !isAsked;
  const findings = [...(run?.warnings ?? []), ...(hasStarted ? [] : unreachedFrom(plan))];
  return {
    data: { state, changed: hasChanged(plan, steps), ...shown, steps, settings, journal },
    findings,
    findingsDecide: state !== 'partial',
    exits: state === 'partial' ? [EXIT.partial] : [],
    next,
    *screen(style) {
      yield* membershipChangeLines({ plan, state, kind, run, needsConfirm, start, findings }, style);
      if (!opened.isLab) yield* hostAdviceLines(plan, kind, start.length === 0 ? [] : settings, style);
    },
  };
}

/**
 * Warns if a member has a loopback address, as after a restore, because a new member on another host cannot reach it.
 */
function unreachedFrom({ members }: MembershipPlan): Finding[] {
  const isLocal = ({ addresses }: MemberDiff): boolean => addresses.some((address) => isLoopback(parseHost(address)));
  const joining = members.find(({ sign }) => sign === '+');
  const local = members.find((member) => member.sign === ' ' && isLocal(member));
  if (joining === undefined || local === undefined || isLocal(joining)) return [];
  const fix = `Give ${local.name} its real address first: ${commandText('member update', [local.name, placeholder('address')])}`;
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
  const old = request.kind === 'replace' ? memberNamed(list, request.old) : undefined;
  // A member that is down leaves before the newcomer starts: then it is no longer in the list that etcd compares.
  const members =
    old !== undefined && !old.healthy ? list.members.filter((member) => member.id !== old.id) : list.members;
  return joinSettings(kind, { ...list, members }, { id, name, address }, reached);
}

/**
 * If the cluster assigns ids, the operator starts the new member and then waits for it. Commands name it by its id,
 * because the cluster learns its name only when it starts.
 */
function nextCommands(
  { awaits }: MembershipUse,
  { cluster, connection }: OpenedCluster,
  given: RunReport['given'],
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
