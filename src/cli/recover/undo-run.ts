import fs from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../engine/errors.ts';
import { openHost } from '../../engine/hosts/transports.ts';
import { type Command, command, withFlags } from '../../engine/model/command.ts';
import { caseDirectories, planFiles } from '../../engine/workflows/recover/case/case-files.ts';
import { RUN_JOURNAL, RunJournal } from '../../engine/workflows/recover/run/journal.ts';
import { findRunCases } from '../../engine/workflows/recover/run/run-case.ts';
import {
  hostsOfRun,
  movedOnError,
  previewRunUndo,
  type RunUndoReport,
  undoRun,
} from '../../engine/workflows/recover/run/undo.ts';
import type { Answer } from '../frame/base-command.ts';
import { warnOfKill } from '../flags/hosts.ts';
import { consentTo, executeFlags } from '../frame/change-command.ts';
import { runUndoLines } from '../render/run.ts';

/**
 * The journal of the run in the given case, or of the only run below the working directory that has not been undone.
 * @throws {UsageError} If there are several.
 */
export function findRunToUndo(caseDir: string | undefined): RunJournal | null {
  if (caseDir !== undefined) {
    const journal = fs.existsSync(path.join(caseDir, RUN_JOURNAL)) ? new RunJournal(caseDir) : null;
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
    `Choose one. The newest is --case ${newest.caseDir}`,
  );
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
  const { targets, hints } = hostsOfRun(journal);
  const hosts = targets.map((target) => openHost(target));
  try {
    const { from, serviceStop, serviceStart, kind } = hints;
    const survey = command('recover run', [], {
      host: targets.join(','),
      from,
      'service-stop': serviceStop,
      'service-start': serviceStart,
      'cluster-kind': kind,
    });
    return answer(await undoRun({ caseDir, hosts, hints: { ...hints, onKill: warnOfKill } }), [survey]);
  } finally {
    await Promise.allSettled(hosts.map((host) => host.close()));
  }
}
