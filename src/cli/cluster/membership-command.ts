import { parseHost } from '../../engine/system/route.ts';
import { namesHosts } from './live-flags.ts';
import { type Interfaces } from '@oclif/core';
import { EXIT, InspectorError, RefusedError } from '../../engine/errors.ts';
import { isLoopback } from '../../engine/workflows/doctor/cluster/host-commands.ts';
import type { MembershipReport, StepReport } from '../../engine/operations/members/run.ts';
import { productNamed } from '../../engine/products/index.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import type { MemberDiff, MembershipPlan } from '../../engine/operations/members/plan.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import type { Forecast } from '../../engine/model/forecast.ts';
import { caseDirectory } from '../../engine/operations/install/case/case-directory.ts';
import type { Answer } from '../frame/base-command.ts';
import { ChangeCommand, changeFlags, consentTo, executeFlags } from '../frame/change-command.ts';
import { liveFlags, type LiveFlagValues, type OpenedCluster, withCluster } from './live-command.ts';
import { ListedServers, profileLines } from './profile-line.ts';
import type { ProfileLine } from '../../engine/model/profile-line.ts';
import { escapeControl } from '../frame/escape.ts';
import { writeError } from '../frame/output.ts';
import { manner } from '../frame/output-options.ts';
import type { Values } from '../flags/common.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { type joinFlags, joinOptions, unsealWaitMs } from '../flags/join.ts';
import { type ChangeState, membershipChangeLines } from '../render/cluster.ts';
import {
  type Command,
  command,
  commandText,
  type ConnectionFlags,
  placeholder,
  withFlags,
} from '../../engine/model/command.ts';
import { planFiles } from '../../engine/operations/install/case/case-files.ts';
import { withChanges } from './changes.ts';
import type { Retired } from '../../engine/workflows/membership/leaving.ts';
import { hang } from '../render/screen.ts';
import type { MemberChangeOnHosts } from '../../engine/workflows/membership/on-hosts.ts';
import {
  hostChangeLines,
  listAdviceLines,
  retireAdviceLines,
  retiringLines,
  showInstruction,
  startAdviceLines,
} from '../render/new-member.ts';
import { showDuration } from '../../engine/model/measure-words.ts';
import { type ConnectedCluster, findChanges } from '../../engine/operations/change/connected-cluster.ts';
import { hasChanged, type MadeChange, makeChange } from '../../engine/workflows/membership/make-change.ts';
import {
  isRebuild,
  isSameChange,
  type MembershipUse,
  planChange,
  type PlannedChange,
  UnknownJoinerError,
} from '../../engine/workflows/membership/plan-change.ts';
import { warnOfRejoin } from '../../engine/workflows/membership/retiring.ts';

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
  /** Set after a change that has outdated the profile. */
  profile?: ProfileLine;
  /** What the preview has found out about the hosts. Absent if nothing is done on hosts. */
  forecast?: Pick<Forecast, 'warnings' | 'edits'>;
}

export const membershipFlags = { ...changeFlags, ...liveFlags };

type FlagValues = Interfaces.InferredFlags<typeof membershipFlags> &
  Values<typeof joinFlags> & { case?: string | undefined; override?: string[] | undefined };

interface Planned extends PlannedChange {
  /** The command that makes it. */
  readonly again: Command;
  /** Whether a prompt asks for the cluster id, so that no flag has to. */
  readonly isAsked: boolean;
  /** The servers in the profile, if there is one. */
  readonly listed: ListedServers | null;
}

/**
 * The base class of the commands that change the membership. It shows the planned change, and with consent its result.
 */
export abstract class MembershipCommand extends ChangeCommand<MembershipChangeReport> {
  protected async change(flags: FlagValues, use: MembershipUse): Promise<Answer<MembershipChangeReport>> {
    // Every other refusal is the cluster's own and protects its data.
    this.checkOverrides(use.joining === undefined ? [] : OVERRIDES['member add']);
    const listed = await ListedServers.of(flags);
    const { joining } = use;
    const added = joining && listed?.addedHost;
    const named = (added && listed?.flagsWith(added)) || flags;
    return this.changeOn(named, flags, use, listed).catch((error: unknown) => {
      // The name may have been that of a server on a host of the profile, so it is taken for a host only now.
      const isHost = error instanceof UnknownJoinerError && added === undefined && joining !== undefined;
      const more = isHost ? listed?.flagsWith(joining.id) : null;
      if (more == null) throw error;
      return this.changeOn(more, flags, use, listed);
    });
  }

  private changeOn(named: LiveFlagValues, flags: FlagValues, use: MembershipUse, listed: ListedServers | null) {
    const work = async (opened: OpenedCluster): Promise<Answer<MembershipChangeReport>> => {
      const { override: overrides, timeout } = this.globals;
      const join = opened.hosts === null ? {} : joinOptions(flags);
      const options = { join, overrides, isPreview: !flags.execute, namesHosts: namesHosts(named), from: flags.from };
      const found = await planChange(opened, use, options);
      const [{ list, plan }, { isLab, connection }] = [found, opened];
      await opened.compareHosts(list);
      const [{ clusterId }, { severe }] = [list, plan];
      const execute = executeFlags(clusterId, severe !== null && !isLab);
      const again = withFlags(use.command, { override: flags.override, ...connection, ...execute });
      let planned: Planned = { ...found, again, listed, isAsked: flags.execute };
      if (found.isDone) return alreadyAnswer(planned, use);
      const preview = previewAnswer(planned, list);
      if ((await consentTo({ ...flags, clusterId, isLab, severe, preview: preview.screen })) === 'preview')
        return withChanges(preview, await findChanges(opened, list, (record) => isSameChange(record, use)));
      const made = await makeChange(found, {
        ...join,
        overrides,
        caseDir: flags.case,
        timeoutMs: timeout,
        unsealTimeoutMs: unsealWaitMs(timeout),
        progress: (text) => this.progress(0, 0, text),
        instruct: (step) => {
          this.clearProgress();
          showInstruction(step);
        },
        onBegin: () => {
          this.changing(again);
          planned = announceStart(planned, use.timeoutMs);
        },
      });
      this.clearProgress();
      return resultAnswer(planned, made);
    };
    return withCluster(named, work, { typed: flags });
  }
}

function resultAnswer(planned: Planned, made: MadeChange): Answer<MembershipChangeReport> {
  const { opened, use, plan, onHosts, again } = planned;
  const { awaits } = use;
  if (made.failure !== null) {
    const resume =
      made.wasAwaited && awaits !== undefined ? command('member wait', [awaits], opened.connection) : again;
    return withFailure(buildAnswer(planned, 'partial', [resume], made), made.failure);
  }
  if (onHosts !== null) return buildAnswer(planned, 'done', nextCommands({}, opened, made.given), made);
  const third = awaits === undefined && !opened.isLab ? thirdVoterCommands(plan, opened.connection) : [];
  return buildAnswer(planned, 'done', [...nextCommands(use, opened, made.given), ...third], made);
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

function beforeRun({ id, isDone }: MembershipPlan['steps'][number]): StepReport {
  return { id, status: isDone ? 'already' : 'not-started', index: null, durationMs: 0 };
}

/** @param run Null where nothing was run. */
function buildAnswer(
  { opened, plan, settings, start, onHosts, retiring, isAsked, listed }: Planned,
  state: ChangeState,
  next: Command[],
  run: MadeChange | null = null,
): Answer<MembershipChangeReport> {
  const { kind } = opened.cluster;
  const { configurationIndex: _index, steps: planned, ...shown } = plan;
  const steps = run?.steps ?? planned.map(beforeRun);
  // A member that caught up during this run is started already.
  const hasStarted =
    (state === 'already' && productNamed(kind).membership.joinsByItself) ||
    steps.some((step, at) => step.status === 'done' && planned[at]?.kind === 'wait');
  const needsConfirm = state === 'preview' && plan.severe !== null && !opened.isLab && !isAsked;
  const { warnings = [], retired, journal = null } = run ?? {};
  const findings = [...warnings, ...(hasStarted ? [] : unreachedFrom(plan, kind))];
  if (state === 'preview' && (onHosts ?? retiring) === null) findings.push(...warnOfRejoin(plan, kind));
  // On hosts, the step that waits for a server also prepares and starts it.
  const hasActed = onHosts === null ? hasChanged(plan, steps) : steps.some(({ status }) => status === 'done');
  const changed = hasActed || retired !== undefined;
  const hosts = { joined: onHosts?.server.host.name, left: (retiring?.server ?? onHosts?.leaving)?.host.name };
  const movesMembers = plan.members.some(({ sign }) => sign === '+' || sign === '-') || onHosts !== null;
  const profile = state !== 'preview' && movesMembers ? (listed?.afterChange(plan, hosts) ?? null) : null;
  return {
    data: {
      state,
      changed,
      ...shown,
      steps,
      settings,
      journal,
      ...hostData(onHosts, retired),
      ...(profile && { profile }),
    },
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
      if (profile !== null) yield* profileLines(profile, style);
      else if (
        state === 'done' &&
        !opened.isLab &&
        onHosts?.isInPlace !== true &&
        opened.connection.statefulset === undefined
      )
        yield* listAdviceLines(plan, style);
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

/**
 * If the cluster assigns ids, the operator starts the new member and then waits for it. Commands name it by its id,
 * because the cluster learns its name only when it starts.
 */
function nextCommands(
  { awaits }: Pick<MembershipUse, 'awaits'>,
  { cluster, connection }: ConnectedCluster,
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
