// What a rewind has to do with earlier runs: it keeps its target until it is finished, and is confirmed only once.
import crypto from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { UsageError } from '../../../errors.ts';
import { formatCommand, placeholder, type ToolCommand, withFlags } from '../../../model/command.ts';
import { showTime } from '../../../model/measure-words.ts';
import type { RestoreTarget, RunReport } from '../../../model/run-report.ts';
import type { Records } from '../../../operations/change/records.ts';
import { orElse } from '../../../system/or-else.ts';
import type { RunJournal } from './journal.ts';
import type { RunOptions } from './options.ts';
import { continueRunCommand, findRunCases, isRunOn, undoRunCommand } from './run-case.ts';
import { readRecordedRun, runIdOf } from './shared-case.ts';
import { describePoint, targetOf } from './target.ts';

const WORD_CHARS = 8;

/** The unfinished run goes back to another point than the command names. */
export class OtherTargetError extends UsageError {
  constructor(
    readonly target: RestoreTarget | undefined,
    journal: RunJournal,
  ) {
    const { caseDir } = journal;
    const point = describePoint(target) ?? (target && `at the end of timeline ${target.timeline}`);
    super(
      `the unfinished run in ${caseDir} ${point === undefined ? 'was begun without this target' : `takes the cluster back to its state ${point}`}`,
      'Continue it with the first command. For another target, take it back with recover undo first',
      { next: [undoRunCommand(caseDir)] },
    );
  }
}

/**
 * Until the data of a host is replaced, the operator may name another point. Leaving the point out must not turn a
 * rewind into a restore of the newest state, which holds the mistake.
 * @throws {OtherTargetError}
 */
export function refuseOtherTarget(journal: RunJournal, options: RunOptions): void {
  const { binding, rebuild } = journal;
  if (binding === undefined || options.repo === undefined) return;
  const given = targetOf(options);
  const isOther =
    rebuild === null
      ? describePoint(binding.target) !== null && describePoint(given) === null
      : given !== undefined && !isDeepStrictEqual(given, binding.target);
  if (isOther) throw new OtherTargetError(binding.target, journal);
}

/** A rewind that has replaced no data yet binds no command without a repository. Returns the notice for such a command. */
export function describeLeftRewind(journal: RunJournal, { repo }: RunOptions): string | null {
  const point = describePoint(journal.binding?.target);
  if (point === null || repo !== undefined || journal.rebuild !== null) return null;
  // The notice goes into the record, which must hold no command of the operator.
  const { serviceStop, serviceStart } = journal.all('confirmed').at(-1)?.hints ?? {};
  const rewind = withFlags(continueRunCommand(journal) as ToolCommand<'recover run'>, {
    'service-stop': serviceStop && placeholder('command'),
    'service-start': serviceStart && placeholder('command'),
  });
  return (
    `The run in ${journal.caseDir} was to take the cluster back to its state ${point}, and has replaced no data. ` +
    `This command does not rewind it. This one does: ${formatCommand(rewind)}`
  );
}

/**
 * Some clusters keep their id through a restore, so the command that has rewound one would also confirm the loss of all
 * that was written since. After any run, a rewind therefore has a word of its own. `discarded` adds to its loss.
 */
export function judgeRepetition(
  preview: RunReport,
  journal: RunJournal,
  records: Records,
): { confirm: string; discarded: string[] } {
  const first = { confirm: preview.confirm, discarded: [] };
  const isContinued = journal.isOpen && describePoint(journal.binding?.target) !== null;
  if (preview.rewind === undefined || isContinued) return first;
  // The cases on this machine count only where nothing could be recorded beside the servers.
  const hosts = preview.hosts.map(({ host }) => host);
  const findCase = () => [journal, ...orElse(findRunCases, [])].find(({ recorded }) => isRunOn(recorded, hosts));
  const lines = readRecordedRun(records).run?.lines ?? findCase()?.recorded ?? [];
  const runId = runIdOf(lines);
  if (runId === undefined) return first;
  const rebuiltAt = lines.findLast(({ event }) => event === 'rebuilt')?.at;
  const isDiscarded =
    rebuiltAt !== undefined &&
    rebuiltAt > (preview.rewind.time ?? '') &&
    !lines.some(({ event }) => event === 'undone');
  const discarded = isDiscarded
    ? [`The cluster was already rebuilt at ${showTime(rebuiltAt)}. Every write since then is discarded as well.`]
    : [];
  return { confirm: crypto.hash('sha256', runId).slice(0, WORD_CHARS), discarded };
}
