import fs from 'node:fs';
import { pickAgain, verifyCommand, isLabMember } from '../../cli/recover/after-apply.ts';
import type { Answer } from '../../cli/frame/base-command.ts';
import { type OpenedPlan, caseFlags, planArg, PlanCommand } from '../../cli/recover/case-command.ts';
import { answerFor, locateDisks, elsewhereLines } from '../../cli/recover/disk-changes.ts';
import { siteOf } from '../../cli/recover/data-site.ts';
import { statusLines } from '../../cli/render/apply.ts';
import { executeFlags } from '../../cli/frame/change-command.ts';
import { withChanges } from '../../cli/cluster/changes.ts';
import { hostFlags, namesHosts } from '../../cli/cluster/live-flags.ts';
import { meansRunOnHosts, openRun } from '../../cli/recover/undo-run.ts';
import { findOtherChanges, type OtherChanges } from '../../engine/operations/change/notices.ts';
import { readRecords } from '../../engine/operations/change/records.ts';
import { placesBeside } from '../../engine/sites/record-places.ts';
import { EXIT, InspectorError, PartialError, UsageError } from '../../engine/errors.ts';
import type { RecoveryStatus } from '../../engine/model/apply-report.ts';
import {
  memberDirectory,
  journalLost,
  lostDirectory,
  recoveryStatus,
  statusReport,
} from '../../engine/operations/install/status.ts';
import { warningLines } from '../../cli/render/screen.ts';
import { HostError } from '../../engine/sites/host.ts';
import { finding } from '../../engine/model/finding.ts';
import { orElse } from '../../engine/system/or-else.ts';
import { hasMadePlan } from '../../engine/workflows/recover/report/read-case.ts';
import { readLatestReport } from '../../engine/workflows/recover/run/report.ts';
import { findWorkArea } from '../../engine/operations/install/work-area.ts';
import { readResult, VERIFICATION_FILE } from '../../engine/operations/install/case/case-results.ts';
import { planCommand, undoCommand } from '../../engine/operations/install/plan/commands.ts';
import { withFlags } from '../../engine/model/command.ts';
import { profileFlag, textFlag } from '../../cli/flags/common.ts';
import { isOnHost } from '../../engine/operations/install/plan/source-place.ts';
import type { RecoveryPlan } from '../../engine/model/plan.ts';
import { storedValueLines } from '../../cli/render/run.ts';
import { RunJournal } from '../../engine/workflows/recover/run/journal.ts';
import { checkRunJournal, continueRunCommand, findRunCases } from '../../engine/workflows/recover/run/run-case.ts';
import { describeStoredValues } from '../../engine/workflows/recover/run/stored-values.ts';
import { planFiles } from '../../engine/operations/install/case/case-files.ts';

/** The most urgent first. */
const ORDER: readonly RecoveryStatus['state'][] = ['undoing', 'applying', 'planned', 'applied', 'undone'];

const SEE_PREVIEW = 'Its preview shows what is left to do';

export default class RecoverStatus extends PlanCommand<RecoveryStatus> {
  static override summary = 'Show the progress of a recovery and the next step';
  static override description = `Reads the journal, which is stored with the data and written before and after each
step. Exits 8 if a step was started but not finished. If the host of a finished recover run cannot be reached, it shows
what the case directory has recorded. If you name the hosts, it shows their last run, even if someone else started it.`;
  static override examples = ['', '--host etcd-1,etcd-2,etcd-3', '5c2e91 --json'];
  static override commonFlags = ['case', 'host', 'json'];
  static override args = { plan: planArg };
  static override flags = {
    data: textFlag('<[host:]dir>', 'Data directory, if it differs from the one in the plan'),
    ...caseFlags,
    ...hostFlags,
    profile: profileFlag,
  };

  /** With hosts, the run is the one that is recorded there, which anybody may have begun. */
  protected override async execute(): Promise<Answer<RecoveryStatus>> {
    const { args, flags } = await this.parse(RecoverStatus);
    const isOfPlan = (args.plan ?? flags.data) !== undefined && !namesHosts(flags);
    const run = !isOfPlan && (await meansRunOnHosts(flags)) ? await openRun(flags) : null;
    if (run === null) return super.execute();
    const look = async (): Promise<OtherChanges> => {
      const found = await run.findServers();
      const records = await readRecords(found instanceof InspectorError ? [] : await placesBeside(found.servers));
      return findOtherChanges(records, {
        cluster: null,
        list: null,
        connection: {},
        isOwn: ({ kind }) => kind === 'recovery',
      });
    };
    const others = await look().finally(() => run.opened?.close());
    const [running] = others.isRunning ? others.findings : [];
    if (running !== undefined) throw new PartialError(running.message, running.fix);
    const plan = await this.openPlan(args.plan, run.journal.caseDir, flags.data);
    return withChanges(await this.about([plan], flags.data), others);
  }

  /** A run has no plan before its servers are stopped, and none at all if it restores or replaces members. */
  protected override async openPlan(word: string | undefined, given: string | undefined, dataDir?: string) {
    return super.openPlan(word, given, dataDir).catch((error: unknown) => {
      if (word !== undefined || !(error instanceof UsageError)) throw error;
      const runs = orElse(() => (given === undefined ? findRunCases() : [new RunJournal(given)]), []);
      const run = runs.find(({ isUnfinished, caseDir }) => isUnfinished && planFiles(caseDir).length === 0);
      if (run === undefined) throw error;
      throw new PartialError(describeUnfinished(run), SEE_PREVIEW, { next: [continueRunCommand(run)] });
    });
  }

  protected async about([opened]: [OpenedPlan], dataDir: string | undefined): Promise<Answer<RecoveryStatus>> {
    const { plan, file, caseDir, name } = opened;
    const { here, elsewhere } = locateDisks(opened, 'status', dataDir !== undefined);
    if (dataDir !== undefined) checkExists(dataDir);
    const lost = dataDir === undefined ? lostDirectory(plan, caseDir) : null;
    if (lost !== null) throw journalLost(plan, lost);
    const verified = readResult(caseDir, VERIFICATION_FILE, plan);
    const incident = orElse(() => readLatestReport(caseDir), null);
    const isRunDone = incident?.state === 'done' && hasMadePlan(incident, file);
    const findings = checkRunJournal(caseDir);
    const look = async (recoveryPlan: RecoveryPlan) => {
      const place = dataDir ?? memberDirectory(recoveryPlan, plan, caseDir);
      const status = await statusAt(recoveryPlan, place, caseDir).catch((error: unknown) => {
        if (!(error instanceof HostError) || !isRunDone || place === undefined) throw error;
        const message = `${error.message}. This is what the case directory has recorded`;
        findings.push(finding('host-not-asked', 'warn', message, { fix: error.hint }));
        return recoveryStatus(recoveryPlan, { dataDir: place, caseDir });
      });
      const since = status.events.at(-1)?.at ?? '';
      const isVerified =
        status.state === 'applied' && verified?.report.verdict === 'verified' && verified.at.toISOString() > since;
      return { plan: recoveryPlan, status: isVerified ? { ...status, verifiedAt: verified.at.toISOString() } : status };
    };
    const disks = await Promise.all(here.map(look));
    // Unfinished work comes first.
    disks.sort((a, b) => ORDER.indexOf(a.status.state) - ORDER.indexOf(b.status.state));
    const status = answerFor(
      disks.map((disk) => disk.status),
      elsewhere,
    );
    const apply = withFlags(planCommand('recover apply', name), { data: dataDir });
    const undo = withFlags(undoCommand(plan, name), { data: dataDir });
    const execute = executeFlags(plan.cluster.clusterId ?? plan.planId, !isLabMember(status.dataDir));
    const verify = await verifyCommand(plan, name, status.dataDir);
    const next = {
      planned: [apply],
      applying: [withFlags(apply, execute), undo],
      applied:
        status.verifiedAt === undefined && !isRunDone ? [verify ?? []].flat() : [planCommand('recover report', name)],
      undoing: [withFlags(undo, { execute: true })],
      undone: pickAgain(status.dataDir),
    }[status.state];
    const run = orElse(() => new RunJournal(caseDir), null);
    const storedValues = run?.lines.length ? describeStoredValues(caseDir) : null;
    if (run?.isUnfinished === true)
      findings.push(finding('run-unfinished', 'warn', describeUnfinished(run), { fix: SEE_PREVIEW }));
    const isPartial = status.state === 'applying' || status.state === 'undoing' || run?.isUndoing === true;
    return {
      data: status,
      findings,
      exits: isPartial ? [EXIT.partial] : [],
      next: run?.isUnfinished === true ? [continueRunCommand(run)] : next,
      *screen(style) {
        for (const disk of disks) yield* statusLines(disk.status, disk.plan, style);
        yield* elsewhereLines(elsewhere, style);
        yield* storedValueLines({ storedValues }, style);
        yield* warningLines(findings, style);
      },
    };
  }
}

/** A mistyped name must not look like an untouched directory. One that was moved away leaves its journal. */
function checkExists(dataDir: string): void {
  if (isOnHost(dataDir) || [dataDir, findWorkArea(dataDir).journal].some((text) => fs.existsSync(text))) return;
  throw new UsageError(
    `${dataDir} does not exist, and there is no journal beside it`,
    'Name the directory as it was given to recover apply',
  );
}

function describeUnfinished({ isUndoing, caseDir }: RunJournal): string {
  return `${isUndoing ? 'the undo of the run' : 'the run'} in ${caseDir} is not finished`;
}

async function statusAt(plan: RecoveryPlan, dataDir: string | undefined, caseDir: string): Promise<RecoveryStatus> {
  const site = await siteOf(dataDir, { plan, caseDir });
  return statusReport(plan, await site.readProgress(plan, { dataDir, caseDir }));
}
