import fs from 'node:fs';
import path from 'node:path';
import { Args } from '@oclif/core';
import type { Answer } from '../frame/base-command.ts';
import { InspectorError, UsageError } from '../../engine/errors.ts';
import { type RecoveryPlan, shortPlanId } from '../../engine/model/plan.ts';
import { parsePlan } from '../../engine/operations/install/plan/plan-file.ts';
import { isDirectory, isFile } from '../../engine/system/file-source.ts';
import { caseDirectory, refuseInsideData, writeNewFile } from '../../engine/operations/install/case/case-directory.ts';
import {
  appendTranscript,
  caseDirectories,
  casePlan,
  findCase,
  isCaseDirectory,
  mayKeepIn,
  newPlanFile,
  planFiles,
  planIn,
  readPlanText,
} from '../../engine/operations/install/case/case-files.ts';
import { planAt } from '../../engine/operations/install/plan/copies.ts';
import { operatorName } from '../../engine/operations/steps/operator.ts';
import { ChangeCommand } from '../frame/change-command.ts';
import { escapeControl } from '../frame/escape.ts';
import { writeError } from '../frame/output.ts';
import { withoutSecrets } from '../frame/hide-secrets.ts';
import type { PlanName } from '../../engine/operations/install/plan/commands.ts';
import { formatCommand, PROGRAM, shellCommand } from '../../engine/model/command.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';
import { textFlag } from '../flags/common.ts';
import { loadReaders, type Readers } from '../../engine/products/index.ts';
import { unlessThrown } from '../../engine/system/or-else.ts';
import { pathExists, readPermitted } from '../../engine/system/permission.ts';

/** `--case`, of every command that belongs to a recovery. */
export const caseFlags = {
  case: textFlag('<dir>', 'Case directory, for plans and results (default: ./case-<first 8 characters of cluster id>)'),
};

/** The optional plan of `recover show`, `apply` and the like. */
export const planArg = Args.string({
  description: "Plan file, or the start of a plan's id (default: the only plan in the case directory)",
});

/** `--backup-dir`, of every command that applies a plan. */
export const backupFlags = {
  'backup-dir': textFlag(
    '<dir>',
    'Where the backup goes (default: <data directory>.ri, or .raft-inspector inside a mount point)',
  ),
};

/** An opened plan and its case. */
export interface OpenedPlan {
  readonly plan: RecoveryPlan;
  readonly file: string;
  /** Relative, as given or found; it may not exist if the plan was written elsewhere. */
  readonly caseDir: string;
  /** The plan as the operator named it, for suggested commands. */
  readonly name: PlanName;
}

/** A command that belongs to a recovery. It opens the requested plan, and records each run in the case's transcript. */
export abstract class CaseCommand<T> extends ChangeCommand<T> {
  /** Loaded before the command runs, because the transcript is also written on exit, where nothing can be awaited. */
  protected readers!: Readers;
  private caseDir: string | null = null;
  private data: readonly string[] = [];
  private isGiven = false;
  private opened: OpenedPlan | null = null;

  /** Sets the case in which this run is recorded. Nothing is ever written to the data directories in `data`. */
  protected keepIn(caseDir: string | null, data: readonly string[] = []): void {
    this.caseDir = caseDir;
    this.data = data;
  }

  /**
   * The plan that `word` names, a file or the first characters of an id; without it, the only plan of the case. A plan
   * for several disks is opened for the disk at `dataDir`, or for the source.
   * @throws {UsageError} When none or several match. @throws {CorruptDataError} @throws {RefusedError} As `parsePlan`
   * does.
   */
  protected async openPlan(word: string | undefined, given: string | undefined, dataDir?: string): Promise<OpenedPlan> {
    const file = word === undefined ? casePlan(findCase(given)) : findPlanFile(word, given);
    // A directory that may not be entered must not pass for one that is gone.
    if (dataDir !== undefined) pathExists(dataDir);
    const home = path.dirname(file);
    // Before the plan is read: the transcript of its case records a refused plan too.
    if (given !== undefined || isCaseDirectory(home)) this.keepIn(given ?? home);
    const plan = planAt(await parsePlan(readPlanText(file), file), dataDir);
    const caseDir = this.caseDir ?? caseDirectory(undefined, plan.cluster.clusterId, plan.source);
    this.keepIn(
      caseDir,
      [plan, ...(plan.copies ?? [])].flatMap((copy) => copy.dataDir ?? []),
    );
    this.isGiven = given !== undefined;
    this.opened = { plan, file, caseDir, name: { plan: word, case: given } };
    return this.opened;
  }

  /**
   * Makes sure that the opened plan is in a case directory before results are written. A plan from elsewhere is copied
   * to its cluster's case, so that its results, its transcript and a plain `recover undo` find it. A failure must not
   * stop a recovery, so this returns the reason why nothing can be stored, or null on success.
   * @param dataDir The data directory, if it differs from the one in the plan.
   * @throws {UsageError} When `--case` names a place inside the data.
   */
  protected async beginCase(dataDir?: string): Promise<string | null> {
    if (this.opened === null) return null;
    const { plan, file, caseDir } = this.opened;
    const data = [...this.data, ...(dataDir === undefined ? [] : [dataDir])];
    this.keepIn(caseDir, data);
    try {
      refuseInsideData(this.readers, caseDir, data);
      if (mayKeepIn(this.readers, caseDir, data) && (await planInCase(caseDir, plan.planId)) !== null) return null;
      const copy = newPlanFile(caseDir);
      writeNewFile(copy, readPlanText(file));
      this.clearProgress();
      const [from, to] = [escapeControl(file), escapeControl(copy)];
      if (!this.globals.quiet)
        writeError(`${from} is not in a case directory: copied to ${to}, where the recovery is recorded\n`);
      return null;
    } catch (error) {
      if (this.isGiven || !(error instanceof InspectorError)) throw error;
      return error.message;
    }
  }

  override async run(): Promise<void> {
    const startedAt = new Date();
    this.readers = await loadReaders();
    // An interrupt exits the process directly: the line is written then.
    const note = (exit: number): void => {
      if (this.caseDir === null) return;
      appendTranscript(
        this.readers,
        this.caseDir,
        {
          at: startedAt.toISOString(),
          command: formatCommand(shellCommand(PROGRAM, ...(this.id ?? '').split(':'), ...withoutSecrets(this.argv))),
          exit,
          durationMs: Date.now() - startedAt.getTime(),
          by: operatorName(),
        },
        this.data,
      );
    };
    process.once('exit', note);
    await super.run();
    process.off('exit', note);
    note(Number(process.exitCode ?? 0));
  }
}

/**
 * Names the plan by its id, for a text that is kept. Later, another plan may get the same file name or be added to the
 * case.
 */
export function stablePlanName({ plan, file, name }: OpenedPlan): PlanName {
  const id = shortPlanId(plan);
  const isThisFile = (): boolean => fs.realpathSync(planOfId(id, name.case)) === fs.realpathSync(file);
  // The plan may be in no case directory here, or in several.
  return unlessThrown(UsageError, isThisFile, false) ? { ...name, plan: id } : name;
}

/** The plan with this id, if the case has a readable one. */
export async function planInCase(
  caseDir: string,
  planId: string,
): Promise<{ plan: RecoveryPlan; file: string } | null> {
  for (const file of planFiles(caseDir)) {
    const plan = await planIn(file);
    if (plan?.planId === planId) return { plan, file };
  }
  return null;
}

/** The shortest way to name a plan that was just written. */
export function shortestPlanName(file: string, caseDir: string, given: string | undefined): PlanName {
  const isOnly = path.dirname(file) === path.normalize(caseDir) && planFiles(caseDir).length === 1;
  if (!isOnly) return { plan: file };
  const cases = caseDirectories().filter((caseDirectory) => planFiles(caseDirectory).length > 0);
  return given === undefined && cases.length === 1 ? {} : { case: caseDir };
}

function findPlanFile(word: string, given: string | undefined): string {
  if (readPermitted(() => isFile(word))) return word;
  // A case that may not be read matters only if no other one has the plan.
  const findById = (): string => planOfId(word, given);
  return unlessThrown(UsageError, findById, null) ?? readPermitted(findById);
}

/** The plan whose id begins with `word`, in the given case or in any case here. */
function planOfId(word: string, given: string | undefined): string {
  const files = (given === undefined ? caseDirectories() : [findCase(given)]).flatMap(planFiles);
  const found = /^[0-9a-f-]{4,36}$/.test(word) ? files.filter((file) => readPlanId(file).startsWith(word)) : [];
  if (found.length > 1)
    throw new UsageError(`${word} matches several plans: ${found.join(', ')}`, 'Name the plan file');
  if (found[0] !== undefined) return found[0];
  const nameIt = 'Name the plan file, or the case directory with --case';
  if (isDirectory(word))
    throw new UsageError(
      `${word} is a directory, not a plan file`,
      isCaseDirectory(word) ? `To name a case, use --case ${shellQuote(word)}` : nameIt,
    );
  throw new UsageError(
    `${word} is neither a plan file nor the id of a plan here`,
    files.length === 0 ? nameIt : `Plans here: ${files.join(', ')}`,
  );
}

/** The id in the text; empty if there is none. Opening the plan checks the rest. */
function readPlanId(file: string): string {
  return unlessThrown(InspectorError, () => /"planId"\s*:\s*"([0-9a-f-]{36})"/.exec(readPlanText(file))?.[1] ?? '', '');
}

/** A command that only reads plans: one for each argument, or the only plan of the case. */
export abstract class PlanCommand<T> extends CaseCommand<T> {
  /** Returns the answer for these plans. `data` is the value of `--data`. */
  protected abstract about(plans: readonly OpenedPlan[], data: string | undefined): Answer<T> | Promise<Answer<T>>;

  protected override async execute(): Promise<Answer<T>> {
    // These are passed separately, because inherited static fields are lost when oclif copies the class.
    const { args: known, flags: knownFlags, baseFlags } = this.ctor;
    const { args, flags } = await this.parse({ args: known, flags: knownFlags, baseFlags });
    const { case: given, data } = flags as { case?: string; data?: string };
    const plans: OpenedPlan[] = [];
    for (const name of Object.keys(known))
      plans.push(await this.openPlan(args[name] as string | undefined, given, data));
    return this.about(plans, data);
  }
}
