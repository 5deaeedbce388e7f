import type { Interfaces } from '@oclif/core';
import { refuseExisting } from '../../cli/flags/output-file.ts';
import { resultFindings } from '../../cli/recover/after-apply.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { CaseCommand, shortestPlanName, caseFlags } from '../../cli/recover/case-command.ts';
import { type SalvagedPick, withSalvage, withSalvageAdvice } from '../../cli/recover/salvage.ts';
import { escapeJson, hashKey } from '../../cli/frame/escape.ts';
import { factFlags, planBasis, refuseWithoutSource, surveyAndPick } from '../../cli/recover/survey-pick.ts';
import { flagsIn, givenFlags, outputFlag, placeArg } from '../../cli/flags/common.ts';
import { originals, placeFlags } from '../../cli/flags/places.ts';
import {
  addressFindings,
  connectionFlags,
  readPlanChoices,
  planFlags,
  SALVAGE_SUMMARY,
} from '../../cli/recover/plan-flags.ts';
import { warningLines } from '../../cli/render/screen.ts';
import { planScreen } from '../../cli/render/plan.ts';
import { UsageError } from '../../engine/errors.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import type { RecoveryPlan } from '../../engine/model/plan.ts';
import { planText } from '../../engine/operations/install/plan/plan-file.ts';
import { predictRefusals } from '../../engine/operations/install/local/checks.ts';
import {
  caseDirectory,
  refuseFileInsideData,
  refuseInsideData,
  writeNewFile,
} from '../../engine/operations/install/case/case-directory.ts';
import { listPlannedRevisions, newPlanFile } from '../../engine/operations/install/case/case-files.ts';
import { keepLossTimes } from '../../engine/operations/install/case/case-results.ts';
import { keepEvidence } from '../../engine/operations/install/case/keep-evidence.ts';
import { plansPerMember } from '../../engine/operations/install/plan/copies.ts';
import { makePlan } from '../../engine/workflows/recover/plan/make-plan.ts';
import { encryptionFlags, type EncryptionFlagValues } from '../../cli/flags/encryption.ts';
import { OVERRIDES } from '../../engine/rules/overrides.ts';
import { planCommand, type PlanName, undoCommand } from '../../engine/operations/install/plan/commands.ts';
import { command, type Command, formatCommand, withFlags } from '../../engine/model/command.ts';
import { sourceOnHost, sourcePlace } from '../../engine/operations/install/plan/source-place.ts';

type PlanFlags = Interfaces.InferredFlags<typeof RecoverPlan.flags & typeof RecoverPlan.baseFlags>;

export default class RecoverPlan extends CaseCommand<RecoveryPlan> {
  static override summary = 'Write a recovery plan, without changing any data';
  static override description = `Picks the source in the same way as recover pick, and works out every change to its
files. Do not edit the plan, because recover apply rejects a modified file. Create a new plan instead.

Entries that may or may not have been committed ("in doubt") are kept unless you add --in-doubt drop. Entries that are
known to be committed are never dropped.

etcd's revision is raised if any write may have been lost. Use --bump-revision 0 to turn that off.

If no member has a usable database, the plan repairs the best one where that is exact. --salvage also allows a result
that may lack records, and the plan then lists them. A snapshot file among the places helps to complete it.

A refusal (exit 4) names its rule. You can override certain-loss (committed writes will be lost), other-source (the
source is not the best member) and quorum-present (a majority is intact), each with its own --override.`;
  static override examples = [
    'etcd-1:/var/lib/etcd etcd-2:/var/lib/etcd',
    'etcd-1.tgz etcd-2.evidence.json --dead etcd-3',
    '--from /etc/kubernetes/manifests/etcd.yaml',
  ];
  static override commonFlags = ['from', 'dead', 'self-address', 'output'];
  static override strict = false;
  static override args = { place: placeArg() };
  static override flags = {
    ...planFlags,
    salvage: flagsIn('PLAN').toggle(SALVAGE_SUMMARY),
    output: outputFlag('<file>', 'Where to write the plan (default: the case directory); - for stdout'),
    ...caseFlags,
    ...placeFlags,
    ...connectionFlags,
    ...factFlags,
  };

  protected async execute(): Promise<Answer<RecoveryPlan>> {
    const { argv, flags } = await this.parse(RecoverPlan);
    const places = argv as string[];
    this.checkOverrides(OVERRIDES['recover plan']);
    this.checkOutput(flags.output);
    const reading = {
      need: 'records',
      progress: this.progress,
      tool: this.config.version,
      takesBackups: 'donor',
    } as const;
    const surveyed = await withSalvage(await surveyAndPick(places, flags, reading), flags, this.progress);
    try {
      return await this.plan(surveyed, places, flags);
    } catch (error) {
      const given = { ...givenFlags(RecoverPlan.flags, flags), salvage: true, override: this.globals.override };
      throw withSalvageAdvice(error, surveyed, command('recover plan', places, given));
    }
  }

  private async plan(surveyed: SalvagedPick, places: string[], flags: PlanFlags): Promise<Answer<RecoveryPlan>> {
    const { opened, disks, evidences, outcome } = surveyed;
    const caseDir = caseDirectory(flags.case, outcome.clusterId, flags.source ?? outcome.report.source ?? 'unknown');
    const directories = originals(opened);
    this.keepIn(caseDir, directories);
    refuseWithoutSource(outcome, places, flags);
    if (flags.output === undefined || flags.case !== undefined) refuseInsideData(this.readers, caseDir, directories);
    if (flags.output !== undefined && flags.output !== '-') refuseFileInsideData(flags.output, directories);
    const plan = await makePlan({
      ...(await readPlanChoices(flags)),
      ...planBasis(surveyed),
      knownRevisions: await listPlannedRevisions(caseDir),
      salvaged: surveyed.salvaged,
      acceptsLoss: flags.salvage === true,
      showKey: this.globals.redact === 'all' ? hashKey : undefined,
      overrides: this.globals.override,
      tool: this.config.version,
      progress: this.progress,
    });
    for (const place of plansPerMember(plan).flatMap((disk) => sourceOnHost(disk) ?? [])) {
      const { adoptSource } = await import('../../cli/recover/on-host.ts');
      const known = { ...flags, plan, caseDir: flags.output === undefined ? caseDir : null };
      for (const member of opened.filter(({ path }) => path === place)) await adoptSource(member, known);
    }
    if (flags.output === '-')
      return { data: plan, findingsDecide: false, screen: () => escapeJson(planText(plan)).trimEnd().split('\n') };
    const offered =
      surveyed.offer === null
        ? []
        : [finding('salvage-possible', 'warn', 'a salvage may keep more than this plan', { fix: surveyed.offer })];
    const warnings = [
      ...offered,
      ...resultFindings(plan),
      ...(await addressFindings(plan, flags)),
      ...(await applyFindings(plan)),
    ];
    if (flags.output === undefined) keepEvidence(caseDir, evidences);
    const file = flags.output ?? newPlanFile(caseDir);
    writeNewFile(file, planText(plan));
    if (flags.output === undefined) keepLossTimes(this.readers, caseDir, plan, disks);
    // A screen says where the plan was written; for scripts the commands to type do.
    const { redact } = this.globals;
    const isForPeople = !this.globals.json && ['table', 'md'].includes(this.globals.format ?? 'table');
    const name = isForPeople ? shortestPlanName(file, caseDir, flags.case) : { plan: file };
    return {
      data: plan,
      findings: [...outcome.findings, ...warnings],
      // The loss is part of the plan, and was accepted with it.
      findingsDecide: false,
      // A plan of a copy does not know where the data is, and rehearse and apply have to be told.
      next: nextAfter(plan, name, givenFlags(encryptionFlags, flags)),
      *screen(style) {
        yield* planScreen(plan, style, new Date(), formatCommand(undoCommand(plan, name)), redact);
        yield* warningLines(warnings, style);
        yield `  ${'Written'.padEnd(12)}${file}`;
      },
    };
  }

  private checkOutput(output: string | undefined): void {
    if (output !== undefined && output !== '-') refuseExisting(output);
    if (output === '-' && (this.globals.json || this.globals.format !== undefined))
      throw new UsageError('-o - prints the plan itself, which is JSON already', 'Leave --json and --format out');
  }
}

/** What would stop the apply, while there is still time to fix it. */
async function applyFindings(plan: RecoveryPlan): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (const disk of plansPerMember(plan).filter(({ dataDir }) => dataDir !== null))
    for (const { rule, message, hint } of await predictRefusals(disk))
      findings.push(
        finding(rule, 'warn', `recover apply would refuse this plan now (${message})`, {
          member: disk.source,
          fix: hint,
        }),
      );
  return findings;
}

/** One apply changes every disk that lies here; a rehearsal is about one alone. */
function nextAfter(plan: RecoveryPlan, name: PlanName, keys: EncryptionFlagValues): Command[] {
  if (sourcePlace(plan) === null) return [planCommand('recover show', name)];
  const apply = planCommand('recover apply', name);
  return plan.copies === undefined ? [withFlags(planCommand('recover rehearse', name), keys), apply] : [apply];
}
