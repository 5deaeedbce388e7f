import {
  afterApplyLines,
  resultFindings,
  verifyCommand,
  isLabMember,
  refusalFindings,
  severeReason,
} from '../../cli/recover/after-apply.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { CaseCommand, shortestPlanName, planInCase, backupFlags, caseFlags } from '../../cli/recover/case-command.ts';
import { othersFlags } from '../../cli/recover/asking-others.ts';
import { changeFlags, consentTo, executeFlags, type Executed } from '../../cli/frame/change-command.ts';
import { factFlags, planBasis, refuseWithoutSource, surveyAndPick } from '../../cli/recover/survey-pick.ts';
import { givenFlags, placeArg } from '../../cli/flags/common.ts';
import { originals, placeFlags } from '../../cli/flags/places.ts';
import { connectionFlags, readPlanChoices, planFlags } from '../../cli/recover/plan-flags.ts';
import { applyLines } from '../../cli/render/apply.ts';
import { warningLines, paragraphs } from '../../cli/render/screen.ts';
import { planScreen } from '../../cli/render/plan.ts';
import type { Style } from '../../cli/render/style.ts';
import { type ExitCode, UsageError } from '../../engine/errors.ts';
import type { ApplyReport } from '../../engine/model/apply-report.ts';
import { type RecoveryPlan, startHints } from '../../engine/model/plan.ts';
import { planText } from '../../engine/operations/install/plan/plan-file.ts';
import { prepareApplyAsGiven } from '../../cli/recover/prepare-apply.ts';
import { refuse } from '../../engine/operations/install/run-steps.ts';
import { caseDirectory, refuseInsideData, writeNewFile } from '../../engine/operations/install/case/case-directory.ts';
import { listPlannedRevisions, newPlanFile } from '../../engine/operations/install/case/case-files.ts';
import { keepLossTimes } from '../../engine/operations/install/case/case-results.ts';
import { keepEvidence } from '../../engine/operations/install/case/keep-evidence.ts';
import { makePlan } from '../../engine/workflows/recover/plan/make-plan.ts';
import { repeatableHex } from '../../engine/workflows/recover/plan/repeatable-chance.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { command } from '../../engine/model/command.ts';
import { isOnHost } from '../../engine/operations/install/plan/source-place.ts';

/** The answer of `recover bootstrap`. */
export interface BootstrapReport {
  plan: RecoveryPlan;
  /** Null in a preview: --execute makes the same plan again, with the same ids, and writes it. */
  planFile: string | null;
  apply: ApplyReport;
}

export default class RecoverBootstrap extends CaseCommand<Executed<BootstrapReport>> {
  static override summary = 'Pick, plan and apply in one command';
  static override description = `Use this command when only one data directory is left. Without --execute, it previews
the plan and shows anything that blocks it. With --execute, you must confirm with the cluster id.

If you have more than one data directory, use recover pick and recover plan instead. A second data directory can often
prove that no write is lost.

After an interruption, run recover apply to continue with the plan that was written. recover undo restores the original
data.`;
  static override examples = [
    '/var/lib/etcd',
    '/var/lib/etcd --execute --confirm 8c6d8b45',
    '--from /etc/systemd/system/etcd.service',
  ];
  static override commonFlags = ['execute', 'confirm', 'from', 'self-address'];
  static override args = { place: placeArg() };
  static override flags = {
    ...planFlags,
    ...backupFlags,
    ...caseFlags,
    ...placeFlags,
    ...changeFlags,
    ...connectionFlags,
    'token-file': othersFlags['token-file'],
    ...factFlags,
  };

  protected async execute(): Promise<Answer<Executed<BootstrapReport>>> {
    const { args, flags } = await this.parse(RecoverBootstrap);
    const lifted = this.checkOverrides(OVERRIDES['recover bootstrap']);
    const places = listPlaces(args.place, flags.from);
    const reading = { need: 'records', progress: this.progress, tool: this.config.version } as const;
    const surveyed = await surveyAndPick(places, flags, reading);
    const { opened, disks, evidences, outcome } = surveyed;
    const caseDir = caseDirectory(flags.case, outcome.clusterId, outcome.report.source ?? 'unknown');
    this.keepIn(caseDir, originals(opened));
    refuseWithoutSource(outcome, places, flags);
    const only = requireDataDirectory(opened, args.place ?? `--from ${flags.from}`);
    refuseInsideData(this.readers, caseDir, [only.directory]);
    const onHost = only.isOriginal ? null : await import('../../cli/recover/on-host.ts');
    // The copy in the case stays the same between a preview and its run, as the directory itself would.
    const directory = (await onHost?.adoptSource(only, { ...flags, caseDir })) ?? only.directory;
    const decided = { ...(await readPlanChoices(flags)), overrides: [...lifted], tool: this.config.version };
    const randomHex = await repeatableHex(directory, decided);
    const knownRevisions = await listPlannedRevisions(caseDir);
    const made = await makePlan({
      ...decided,
      ...planBasis(surveyed),
      knownRevisions,
      randomHex,
      progress: this.progress,
    });
    // A run that was cut off before it changed the data has written and begun this same plan.
    const begun = await planInCase(caseDir, made.planId);
    const plan = begun?.plan ?? made;
    const options = { backupDir: flags['backup-dir'], caseDir, overrides: [...lifted], progress: this.progress };
    const dataDir = only.isOriginal ? undefined : only.path;
    const prepared = await prepareApplyAsGiven(plan, { ...options, dataDir }, flags);
    const { preview } = prepared;
    const clusterId = idToConfirm(plan);
    const isLab = isLabMember(preview.dataDir);
    const again = command('recover bootstrap', [args.place], {
      override: [...lifted],
      ...givenFlags(RecoverBootstrap.flags, { ...flags, ...executeFlags(clusterId, !isLab) }),
    });
    if (flags.execute) refuse(prepared);
    const screen = (style: Style) => bothScreens(plan, preview, style);
    const consent = await consentTo({ ...flags, clusterId, isLab, severe: severeReason(plan), preview: screen });
    if (consent === 'preview') {
      return {
        data: { plan, planFile: null, apply: preview },
        findings: [...outcome.findings, ...resultFindings(plan), ...refusalFindings(preview.refusals, plan.source)],
        findingsDecide: false,
        exits: preview.refusals.map((refusal) => refusal.exit as ExitCode),
        next: preview.refusals.length > 0 ? [] : [again],
        screen,
      };
    }
    keepEvidence(caseDir, evidences);
    const planFile = begun?.file ?? newPlanFile(caseDir);
    if (begun === null) writeNewFile(planFile, planText(plan));
    keepLossTimes(this.readers, caseDir, plan, disks);
    this.changing(
      command('recover apply', [planFile], {
        ...givenFlags(backupFlags, flags),
        override: OVERRIDES['recover apply'].filter((rule) => lifted.has(rule)),
        ...executeFlags(plan.cluster.clusterId ?? plan.planId, !isLab),
      }),
    );
    const apply = await prepared.run(this.showSteps(['backup', 'build', 'check', 'swap']));
    const verify = await verifyCommand(plan, shortestPlanName(planFile, caseDir, flags.case));
    return {
      data: { plan, planFile, apply, changed: apply.state !== 'already-applied' },
      findings: [...outcome.findings, ...resultFindings(plan)],
      findingsDecide: false,
      next: verify === null ? [] : [verify],
      *screen(style) {
        yield* bothScreens(plan, apply, style);
        yield* afterApplyLines(plan, style);
        yield* paragraphs(style, [[onHost === null ? 'Start here' : 'Start there', startHints(plan)]]);
      },
    };
  }
}

function listPlaces(place: string | undefined, from: string | undefined): string[] {
  if (place === undefined) return [];
  if (from !== undefined) throw new UsageError('both a data directory and --from were given', 'Give one of them');
  return [place];
}

/** @param named How the operator named the place. */
function requireDataDirectory(opened: Awaited<ReturnType<typeof surveyAndPick>>['opened'], named: string) {
  const [only] = opened;
  if (only?.kind !== 'reading' || !(only.isOriginal || isOnHost(only.path)))
    throw new UsageError(
      `${named} is not a data directory`,
      'Name the data directory itself; plans of archives are made with recover plan and applied with --into',
    );
  return only;
}

/** Without a cluster id, the server's id is confirmed, because that of the plan would differ in the next run. */
function idToConfirm(plan: RecoveryPlan): string {
  return plan.cluster.clusterId ?? plan.outcome.memberId ?? plan.source;
}

function* bothScreens(plan: RecoveryPlan, report: ApplyReport, style: Style): Generator<string> {
  yield* planScreen(plan, style);
  if (report.state === 'preview') yield* warningLines(resultFindings(plan), style);
  yield* applyLines(report, plan, style);
}
