// `drill run restore`: turns the flags into a request, and the result into an answer.
import os from 'node:os';
import {
  DeclinedError,
  EXIT,
  InspectorError,
  RefusedError,
  UnreachableError,
  UsageError,
} from '../../engine/errors.ts';
import { formatCommand, type ToolCommand, withFlags } from '../../engine/model/command.ts';
import { RESTORE_DRILL } from '../../engine/model/drill-names.ts';
import type { DrillRecord } from '../../engine/model/drill-record.ts';
import { finding } from '../../engine/model/finding.ts';
import type { Progress } from '../../engine/model/reading.ts';
import type { RestorePlan } from '../../engine/model/restore-plan.ts';
import { untilAborted } from '../../engine/system/wait.ts';
import * as history from '../../engine/workflows/drill/history.ts';
import type { RestoreResult } from '../../engine/workflows/drill/restore/attempt.ts';
import { restoreOnTargets } from '../../engine/workflows/drill/restore/on-targets.ts';
import { restoreOnThisMachine } from '../../engine/workflows/drill/restore/on-this-machine.ts';
import { previewRestore } from '../../engine/workflows/drill/restore/plan.ts';
import type { RestoreRequest } from '../../engine/workflows/drill/restore/request.ts';
import { needsBackupError } from '../../engine/workflows/drill/restore/scenario.ts';
import { withWorkDirectory } from '../../engine/workflows/drill/restore/work-directory.ts';
import { prepareResults, writeResults } from '../../engine/workflows/drill/run.ts';
import { type DrillSource, openDrill } from '../../engine/workflows/drill/source.ts';
import type { LiveFlagValues } from '../cluster/live-flags.ts';
import { parseTime } from '../flags/time.ts';
import { splitCommas, type Values } from '../flags/common.ts';
import { keysFrom } from '../flags/encryption.ts';
import type { OpenedHosts } from '../flags/hosts.ts';
import { type joinFlags, joinOptions } from '../flags/join.ts';
import { type rehearsalFlags, rehearsalOptions, serverOptions } from '../flags/rehearsal.ts';
import { parseAllowedAddress, type restoreDrillFlags } from '../flags/restore-drill.ts';
import type { Answer } from '../frame/base-command.ts';
import { type changeFlags, checkConfirmation, consentTo, executeFlags } from '../frame/change-command.ts';
import { withPartialResult } from '../frame/failure.ts';
import { showOnStderr, showWarning } from '../frame/output-options.ts';
import { RunProgress } from '../recover/run-progress.ts';
import { drillScreen } from '../render/drill.ts';
import { showInstruction } from '../render/new-member.ts';
import { restorePlanScreen } from '../render/restore-plan.ts';
import { findingLines } from '../render/screen.ts';
import { type DrillSession, openReportCommand, warnOfRegressions } from './drill-session.ts';
import { phaseLines } from './lab-frame.ts';

type RestoreFlags = LiveFlagValues &
  Values<typeof restoreDrillFlags & typeof joinFlags & typeof rehearsalFlags & typeof changeFlags> & {
    readonly history: string;
    readonly output: string | undefined;
    readonly seed: string | undefined;
  };

export interface RestoreCall {
  /** `restore`, or a drill file. */
  readonly scenario: string;
  readonly flags: RestoreFlags;
  /** Null for a drill on this machine. */
  readonly targets: OpenedHosts | null;
  /** The command as it was given, without `--execute`. */
  readonly shown: ToolCommand<'drill run'>;
  readonly session: DrillSession;
  readonly tool: { readonly root: string; readonly version: string };
  readonly overrides: readonly string[];
  readonly isQuiet: boolean;
  readonly timeoutMs: number | undefined;
  readonly progress: Progress | undefined;
  readonly clearProgress: () => void;
}

export async function answerRestoreDrill(call: RestoreCall): Promise<Answer<DrillRecord | RestorePlan>> {
  const { flags, targets, session } = call;
  const steps = new RunProgress(call.clearProgress);
  session.noteRemains(null);
  session.begin(call.timeoutMs);
  try {
    return await withWorkDirectory<Answer<DrillRecord | RestorePlan>>(flags.scratch ?? os.tmpdir(), (scratch) => {
      const request = readRequest(call, steps, scratch);
      return targets === null || flags.execute === true ? run(call, request, steps) : preview(call, request, targets);
    });
  } catch (error) {
    throw session.signal.aborted && !(error instanceof InspectorError)
      ? endedEarly(session, 'no data was restored')
      : error;
  } finally {
    session.end();
    steps.end();
  }
}

async function preview(call: RestoreCall, request: RestoreRequest, targets: OpenedHosts): Promise<Answer<RestorePlan>> {
  const { plan, obstacles } = await untilAborted(previewRestore(request, targets), request.signal);
  call.clearProgress();
  if (obstacles[0] !== undefined) {
    if (!call.isQuiet) showOnStderr((style) => [...restorePlanScreen(plan, style), '']);
    throw withPartialResult(obstacles[0], { data: plan, next: obstacles[0].next });
  }
  if (call.flags.confirm !== undefined) checkConfirmation(call.flags.confirm, plan.confirm);
  return {
    data: plan,
    next: [withFlags(call.shown, executeFlags(plan.confirm, true))],
    screen: (style) => restorePlanScreen(plan, style),
  };
}

/** The flags add to the checks of the drill file, and replace its limits. */
function readSource({ scenario, flags }: RestoreCall): DrillSource {
  if ((flags.repo ?? flags.snapshot) === undefined) throw needsBackupError();
  const source = openDrill(scenario, flags.seed);
  const { file } = source;
  if (file.scenario !== RESTORE_DRILL)
    throw new UsageError(
      `--${flags.repo === undefined ? 'snapshot' : 'repo'} is for the drill restore, and ${scenario} is another one`,
      'Leave it out, or run drill run restore',
    );
  if (file.seed !== undefined && (flags.snapshot ?? flags.before ?? flags.until) !== undefined)
    throw new UsageError(
      'a seed draws the point to restore, so it cannot be combined with --snapshot, --before or --until',
      'Leave out one of them',
    );
  const objectives = { rtoMs: flags.rto ?? file.objectives?.rtoMs, rpoMs: flags.rpo ?? file.objectives?.rpoMs };
  return { ...source, file: { ...file, objectives, checks: [...file.checks, ...(flags.check ?? [])] } };
}

function readRequest(call: RestoreCall, steps: RunProgress, scratch: string): RestoreRequest {
  const { flags, targets, tool, isQuiet, clearProgress } = call;
  const source = readSource(call);
  const readAddresses = (flag: 'allow-address' | 'allow-server-address') =>
    splitCommas(flags[flag] ?? []).map((word) => parseAllowedAddress(word, flag));
  const forServer = readAddresses('allow-server-address').map((each) => ({ ...each, isForServer: true }));
  const allowed = [...readAddresses('allow-address'), ...forServer];
  const beforeMs = flags.before === undefined ? undefined : parseTime(flags.before);
  if (targets === null && allowed.length > 0)
    throw new UsageError(
      `--allow${forServer.length > 0 ? '-server' : ''}-address needs targets, because the server on this machine has no network`,
      'Name spares with --host, --statefulset or --container',
    );
  const showPhase = phaseLines(isQuiet);
  return {
    ...joinOptions(flags),
    ...keysFrom(flags),
    source,
    command: formatCommand(call.shown),
    tool: tool.version,
    repo: flags.repo,
    snapshot: flags.snapshot,
    identity: flags.identity,
    timeline: flags.timeline,
    until: flags.until,
    beforeMs,
    binary: flags.binary,
    overrides: call.overrides,
    server:
      targets === null
        ? rehearsalOptions(flags, { root: tool.root, timeoutMs: undefined, clearProgress })
        : serverOptions(flags, tool.root),
    isRehearsed: flags['skip-rehearsal'] !== true,
    scratch,
    allowed,
    signal: call.session.signal,
    progress: call.progress,
    onWarning: showWarning,
    onPhase: (name) => (clearProgress(), showPhase(name)),
    instruct: (step) => (clearProgress(), showInstruction(step)),
    ...(!isQuiet && { onEvent: (event) => steps.show(event), onWait: (text) => steps.wait(text) }),
  };
}

async function run(call: RestoreCall, request: RestoreRequest, steps: RunProgress): Promise<Answer<DrillRecord>> {
  const { flags, targets, session, shown } = call;
  const past = history.readHistory(flags.history);
  history.makeDirectory(flags.history, '--history');
  if (flags.output !== undefined) prepareResults(flags.output);
  const lastFollowUps = past.records.findLast(({ scenario }) => scenario === RESTORE_DRILL)?.followUps ?? [];
  let again = shown;
  const result = await (targets === null
    ? restoreOnThisMachine(request, lastFollowUps)
    : restoreOnTargets(request, targets, {
        lastFollowUps,
        onRemains: (areLeft) => session.noteRemains(areLeft ? again : null),
        confirm: async (plan) => {
          await consentToPlan(plan, flags.confirm);
          again = withFlags(shown, executeFlags(plan.confirm, true));
          steps.begin(plan);
          return flags.confirm === undefined;
        },
      }));
  return answer(call, result, past, again);
}

function answer(
  { flags, session }: RestoreCall,
  result: RestoreResult,
  past: ReturnType<typeof history.readHistory>,
  again: ToolCommand<'drill run'>,
): Answer<DrillRecord> {
  const { record, error } = result;
  const recordFile = history.keepRecord(flags.history, record);
  if (flags.output !== undefined) writeResults(flags.output, record, past.records, null);
  const isClean = record.restore?.cleanUp.isDone !== false;
  if (isClean && record.verdict === 'could-not-run') throwUnlessVerdict(error, record, session);

  const repeat = withFlags(again, { output: undefined });
  const hint = error instanceof InspectorError && error.hint !== '' ? error.hint : null;
  const left = 'Remove the cause, and run the same command again, which cleans up first';
  const findings = [
    ...past.findings,
    ...result.findings,
    ...(hint === null ? [] : [finding('drill-ended', 'error', record.problem ?? '', { fix: hint })]),
    ...(isClean ? [] : [finding('copy-left', 'error', record.restore?.cleanUp.detail ?? '', { fix: left })]),
  ];
  return {
    data: record,
    findings: [...findings, ...warnOfRegressions(record, past.records, flags.history)],
    findingsDecide: false,
    exits: [history.drillExitCode(record), ...(isClean ? [] : [EXIT.partial])],
    next: [isClean ? openReportCommand(record, recordFile, flags.output) : repeat],
    screen: (style) => [
      ...drillScreen(record, history.runsBefore(record, past.records), style),
      ...findingLines(findings, style),
    ],
  };
}

function consentToPlan(plan: RestorePlan, confirm: string | undefined): Promise<unknown> {
  return consentTo({
    execute: true,
    confirm,
    clusterId: plan.confirm,
    isStandIn: true,
    isLab: false,
    severe: 'the drill cuts its targets off from the network, and puts a copy of the backup there',
    preview: (style) => restorePlanScreen(plan, style),
  });
}

function endedEarly({ isLate }: DrillSession, state: string): InspectorError {
  if (isLate) return new UnreachableError(`the drill did not finish in time; ${state}`, 'Allow more with --timeout');
  return new DeclinedError(`interrupted; ${state}`, '');
}

/** An interruption, a refusal and a fault of the tool end the command as they end any other. */
function throwUnlessVerdict(error: unknown, record: DrillRecord, session: DrillSession): void {
  if (session.signal.aborted) throw endedEarly(session, record.restore?.cleanUp.detail ?? '');
  if (error instanceof RefusedError) throw withPartialResult(error, { data: record, next: error.next });
  if (!(error instanceof InspectorError)) throw error;
}
