import fs from 'node:fs';
import path from 'node:path';
import { InspectorError, UsageError } from '../engine/errors.ts';
import { type RecoveryPlan, shortPlanId } from '../engine/model/plan.ts';
import { parsePlan } from '../engine/workflows/recover/plan/plan-file.ts';
import { isDirectory, isFile } from '../engine/system/file-source.ts';
import { caseDirectory, refuseInsideData, writeNewFile } from '../engine/workflows/recover/case/case-directory.ts';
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
} from '../engine/workflows/recover/case/case-files.ts';
import { planAt } from '../engine/workflows/recover/plan/copies.ts';
import { operatorName } from '../engine/workflows/recover/plan/operator.ts';
import { ChangeCommand } from './change-command.ts';
import { escapeControl } from './escape.ts';
import { writeError } from './output.ts';
import { quote } from './quote.ts';
import { withoutSecrets } from './recorded-words.ts';

/** An opened plan and its case. */
export interface OpenedPlan {
  readonly plan: RecoveryPlan;
  readonly file: string;
  /** Relative, as given or found; it may not exist if the plan was written elsewhere. */
  readonly caseDir: string;
  /** Arguments that name the plan in the next command; empty if the default finds it. */
  readonly words: readonly string[];
}

/** A command on a case: it opens the requested plan, and each run adds a line to the transcript of the case. */
export abstract class CaseCommand<T> extends ChangeCommand<T> {
  private caseDir: string | null = null;
  private data: readonly string[] = [];
  private isGiven = false;
  private opened: OpenedPlan | null = null;

  /** From now on the run belongs to this case, or to none; nothing is ever written to `data`, the directories read. */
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
    const file = word === undefined ? casePlan(findCase(given)) : isFile(word) ? word : planOfId(word, given);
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
    this.opened = { plan, file, caseDir, words: [word ?? [], given === undefined ? [] : ['--case', given]].flat() };
    return this.opened;
  }

  /**
   * Makes sure that the opened plan lies in a case before results are written: one from elsewhere is copied to the case
   * of its cluster, where its results, its transcript and a plain `recover undo` find it. Failure does not stop a
   * recovery: returns null, or why nothing can be kept.
   * @param dataDir Where the data lies, if not where the plan says.
   * @throws {UsageError} When `--case` names a place inside the data.
   */
  protected async beginCase(dataDir?: string): Promise<string | null> {
    if (this.opened === null) return null;
    const { plan, file, caseDir } = this.opened;
    const data = [...this.data, ...(dataDir === undefined ? [] : [dataDir])];
    this.keepIn(caseDir, data);
    try {
      refuseInsideData(caseDir, data);
      if (mayKeepIn(caseDir, data) && (await planInCase(caseDir, plan.planId)) !== null) return null;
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
    // An interrupt exits the process directly: the line is written then.
    const note = (exit: number): void => {
      if (this.caseDir === null) return;
      appendTranscript(
        this.caseDir,
        {
          at: startedAt.toISOString(),
          command: ['raft-inspector', ...(this.id ?? '').split(':'), ...withoutSecrets(this.argv)].map(quote).join(' '),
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
 * Arguments that name this very plan in a text that outlives it: by its id, since another plan may take the name of the
 * file, or come beside the only one of the case.
 */
export function lastingWords({ plan, file, words }: OpenedPlan, given: string | undefined): readonly string[] {
  const id = shortPlanId(plan);
  try {
    if (fs.realpathSync(planOfId(id, given)) !== fs.realpathSync(file)) return words;
  } catch (error) {
    if (error instanceof UsageError) return words; // it lies in no case here, or in several
    throw error;
  }
  return [id, ...(given === undefined ? [] : ['--case', given])];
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

/** Arguments with which the next command finds a plan that was just written; empty if it is the only one. */
export function namingWords(file: string, caseDir: string, given: string | undefined): string[] {
  const isOnly = path.dirname(file) === path.normalize(caseDir) && planFiles(caseDir).length === 1;
  if (!isOnly) return [file];
  const cases = caseDirectories().filter((caseDirectory) => planFiles(caseDirectory).length > 0);
  return given === undefined && cases.length === 1 ? [] : ['--case', caseDir];
}

/** The plan whose id begins with `word`, in the given case or in any case here. */
function planOfId(word: string, given: string | undefined): string {
  const files = (given === undefined ? caseDirectories() : [findCase(given)]).flatMap(planFiles);
  const found = /^[0-9a-f-]{4,36}$/.test(word) ? files.filter((file) => idOf(file).startsWith(word)) : [];
  if (found.length > 1)
    throw new UsageError(`${word} matches several plans: ${found.join(', ')}`, 'Name the plan file');
  if (found[0] !== undefined) return found[0];
  const nameIt = 'Name the plan file, or the case directory with --case';
  if (isDirectory(word))
    throw new UsageError(
      `${word} is a directory, not a plan file`,
      isCaseDirectory(word) ? `To name a case, use --case ${quote(word)}` : nameIt,
    );
  throw new UsageError(
    `${word} is neither a plan file nor the id of a plan here`,
    files.length === 0 ? nameIt : `Plans here: ${files.join(', ')}`,
  );
}

/** The id in the text; empty if there is none. Opening the plan checks the rest. */
function idOf(file: string): string {
  try {
    return /"planId"\s*:\s*"([0-9a-f-]{36})"/.exec(readPlanText(file))?.[1] ?? '';
  } catch (error) {
    if (error instanceof InspectorError) return '';
    throw error;
  }
}
