import path from 'node:path';
import { UsageError } from '../../engine/errors.ts';
import { type HostNames, openNamedHosts } from '../../engine/sites/named-hosts.ts';
import { type Command, command, withFlags } from '../../engine/model/command.ts';
import { caseDirectories, planFiles } from '../../engine/operations/install/case/case-files.ts';
import { RUN_JOURNAL, RunJournal } from '../../engine/workflows/recover/run/journal.ts';
import { findRunCases, hostFlagsOfRun } from '../../engine/workflows/recover/run/run-case.ts';
import { adoptRecordedRun, openRecord } from '../../engine/workflows/recover/run/shared-case.ts';
import {
  hostsOfRun,
  movedOnError,
  previewRunUndo,
  type RunUndoReport,
  undoRun,
} from '../../engine/workflows/recover/run/undo.ts';
import type { Answer } from '../frame/base-command.ts';
import { consentTo, executeFlags } from '../frame/change-command.ts';
import { showWarning } from '../frame/output-options.ts';
import { runUndoLines } from '../render/run.ts';
import { pathExists } from '../../engine/system/permission.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';

/**
 * The journal of the run in the given case, or of the only run below the working directory that has not been undone.
 * @throws {UsageError} If there are several.
 */
export function findRunToUndo(caseDir: string | undefined): RunJournal | null {
  if (caseDir !== undefined) {
    const journal = pathExists(path.join(caseDir, RUN_JOURNAL)) ? new RunJournal(caseDir) : null;
    return journal?.lines.length === 0 ? null : journal;
  }
  const runs = findRunCases();
  const rebuilds = runs.filter((journal) => journal.all('confirmed').some(({ preview }) => preview.source !== null));
  // A run that only started or replaced members has nothing to undo, and must not hide a plan that has.
  const hasPlans = caseDirectories().some((directory) => planFiles(directory).length > 0);
  const all = rebuilds.length > 0 || hasPlans ? rebuilds : runs.slice(0, 1);
  const [newest, ...older] = all.filter((journal) => journal.all('undone').length === 0);
  if (newest === undefined || older.length === 0) return newest ?? all[0] ?? null;
  throw new UsageError(
    `there are several runs here: ${[newest, ...older].map((journal) => journal.caseDir).join(', ')}`,
    `Choose one. The newest is --case ${shellQuote(newest.caseDir)}`,
  );
}

/**
 * The journal of the last run that is recorded beside these hosts, which another operator may have made or continued.
 * @throws {UsageError} If no run is recorded there, or another one than that in `caseDir`.
 */
async function fetchRunToUndo(given: HostNames, caseDir: string | undefined): Promise<RunJournal> {
  const named = await openNamedHosts(given);
  try {
    const record = await openRecord(named.hosts);
    const directory = record && (await adoptRecordedRun(record, named, caseDir, 'any'));
    if (directory !== null) return new RunJournal(directory);
    if (caseDir !== undefined && pathExists(path.join(caseDir, RUN_JOURNAL))) return new RunJournal(caseDir);
    throw new UsageError(
      `no run is recorded for ${named.names.statefulset}`,
      'Name the directory of the run with --case',
    );
  } finally {
    await Promise.allSettled(named.hosts.map((host) => host.close()));
  }
}

/** The run that the flags mean. The record beside a StatefulSet may know more of it than the case on this machine. */
export async function findRun(flags: HostNames & { readonly case?: string | undefined }): Promise<RunJournal | null> {
  const { statefulset, context, kubeconfig, 'helper-image': image } = flags;
  const given = { statefulset, context, kubeconfig: kubeconfig && path.resolve(kubeconfig), 'helper-image': image };
  if (statefulset !== undefined) return fetchRunToUndo(given, flags.case);
  const local = findRunToUndo(flags.case);
  const names = local && hostsOfRun(local).names;
  return names?.statefulset === undefined ? local : fetchRunToUndo(names, local?.caseDir);
}

/** Previews or carries out the undo of a whole `recover run`. */
export async function undoRunAnswer(
  journal: RunJournal,
  flags: { readonly execute: boolean; readonly confirm: string | undefined },
  isOverridden: boolean,
  changing: (resume: Command) => void,
): Promise<Answer<RunUndoReport>> {
  const preview = previewRunUndo(journal);
  const { caseDir, confirm, mayHaveWrites } = preview;
  const answer = (data: RunUndoReport, next: Command[]): Answer<RunUndoReport> => ({
    data,
    next,
    screen: (style) => runUndoLines(data, style),
  });
  if (preview.state === 'already-undone') return answer(preview, []);
  const given = command('recover undo', [], { case: caseDir, override: mayHaveWrites ? ['data-moved-on'] : [] });
  const again = withFlags(given, executeFlags(confirm, mayHaveWrites));
  if (flags.execute && mayHaveWrites && !isOverridden) throw movedOnError(preview, [again]);
  const consent = await consentTo({
    ...flags,
    clusterId: confirm,
    isLab: false,
    severe: mayHaveWrites ? 'writes that the new cluster has accepted are taken back' : null,
    preview: (style) => runUndoLines(preview, style),
  });
  if (consent === 'preview') return answer(preview, [again]);

  changing(again);
  const { targets, hints, names } = hostsOfRun(journal);
  const { hosts } = await openNamedHosts({ ...names, host: targets });
  try {
    const survey = command('recover run', [], hostFlagsOfRun(journal, targets));
    return answer(await undoRun({ caseDir, hosts, hints: { ...hints, onKill: showWarning } }), [survey]);
  } finally {
    await Promise.allSettled(hosts.map((host) => host.close()));
  }
}
