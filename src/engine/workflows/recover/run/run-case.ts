import fs from 'node:fs';
import path from 'node:path';
import { flagsOfTargets } from '../../../sites/containers/transport.ts';
import type { Host } from '../../../sites/host.ts';
import { type Command, command, placeholder } from '../../../model/command.ts';
import { makeDirectories } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { unwritableError } from '../../../operations/steps/unwritable.ts';
import { REAL_WORLD } from '../../../operations/install/world.ts';
import { caseDirectories, planFiles, readPlanText } from '../../../operations/install/case/case-files.ts';
import { parsePlan } from '../../../operations/install/plan/plan-file.ts';
import type { Rebuild } from '../../../cluster/situation/facts.ts';
import { names } from './course.ts';
import { type JournalLine, RUN_JOURNAL, RunJournal } from './journal.ts';
import { InspectorError } from '../../../errors.ts';
import { type Finding, finding } from '../../../model/finding.ts';
import { orElse } from '../../../system/or-else.ts';
import { pathExists } from '../../../system/permission.ts';

const NO_LOSS_FILE = 'previewed-without-loss';

/** The case directory of `recover run`. It is created, and locked, only when something has to be written to it. */
export class RunCase {
  journal: RunJournal;
  /** The change ids of the rebuilds and rejoins that this run has not found on their hosts. */
  readonly dropped = new Set<string>();
  /** Whether the source shows that it has the data of the rebuild. A journal that could not be written may not say so. */
  isSwapped = false;
  private abandonedAt: string | undefined;
  private lock: { release(): void } | null = null;

  constructor(readonly directory: string) {
    this.journal = new RunJournal(directory, this.dropped);
  }

  /** @throws {RefusedError} `apply-running`, if another command is using the case. */
  open(): string {
    if (this.lock !== null) return this.directory;
    try {
      makeDirectories(REAL_FILES, path.resolve(this.directory), 0o700);
      fs.accessSync(this.directory, fs.constants.W_OK);
    } catch (cause) {
      const hint = 'Go to another directory, or name one with --case';
      throw unwritableError(`the case directory ${this.directory}`, cause, hint);
    }
    this.lock = REAL_WORLD.lock(this.directory);
    this.reload();
    return this.directory;
  }

  /**
   * Whether the last preview in this case promised that nothing would be lost. The word that confirms it is the same as
   * for a rebuild, so it must not be taken as consent to one.
   */
  get promisesNoLoss(): boolean {
    return pathExists(path.join(this.directory, NO_LOSS_FILE));
  }

  set promisesNoLoss(isPromised: boolean) {
    if (isPromised === this.promisesNoLoss) return;
    const file = path.join(this.open(), NO_LOSS_FILE);
    if (isPromised) fs.writeFileSync(file, '', { mode: 0o600 });
    else fs.rmSync(file);
  }

  /** The plan of a rebuild, or null if it has restored a snapshot. */
  async readPlan({ from }: Rebuild) {
    const file = 'plan' in from ? path.join(this.directory, from.plan) : null;
    return file === null ? null : parsePlan(readPlanText(file), file);
  }

  /** Reads what another command may have written before this one held a lock. */
  reload(): void {
    this.journal = new RunJournal(this.directory, this.dropped);
    if (this.abandonedAt !== undefined && this.journal.recorded[0]?.at === this.abandonedAt) this.journal.abandon();
  }

  /** See `RunJournal.abandon`. */
  abandon(): void {
    this.abandonedAt = this.journal.recorded[0]?.at;
    this.journal.abandon();
  }

  close(): void {
    this.lock?.release();
    this.lock = null;
  }
}

export function undoRunCommand(caseDir: string): Command {
  return command('recover undo', [], { case: caseDir });
}

/** The flags that name the hosts of the last command of a run, or those of all its commands. */
export function hostFlagsOfRun(journal: RunJournal, commands: 'last' | 'all' = 'last') {
  const confirmed = journal.all('confirmed').slice(commands === 'last' ? -1 : 0);
  const { hints = {}, names: named = {} } = confirmed.at(-1) ?? {};
  const rows = confirmed.flatMap(({ preview, targets }) =>
    preview.hosts.map(({ host }, at) => [host, targets[at] ?? host] as const),
  );
  const targets = new Map(rows.filter(([, target]) => target !== '')).values();
  return {
    ...named,
    host: undefined,
    ...(named.statefulset === undefined && flagsOfTargets([...targets])),
    from: hints.from,
    'service-stop': hints.serviceStop,
    'service-start': hints.serviceStart,
    'cluster-kind': hints.kind,
  };
}

/** The command that previews the rest of an unfinished run, or finishes its undo. */
export function continueRunCommand(journal: RunJournal): Command {
  if (journal.isUndoing) return undoRunCommand(journal.caseDir);
  const { repo, hasIdentity, target, replace = [] } = journal.binding ?? {};
  // Once a host has the restored data, the run needs the repository no more.
  const isNeeded = target !== undefined && journal.sinceRebuild('rebuilt').length === 0;
  const identity = hasIdentity === true ? placeholder('file') : undefined;
  const rewind = isNeeded
    ? { repo, identity, ...target, replace: replace.length === 0 ? [] : [replace.join(',')] }
    : {};
  return command('recover run', [], { ...hostFlagsOfRun(journal), ...rewind, case: journal.caseDir });
}

/**
 * The cases in the working directory that hold a run, the newest first.
 * @param skipsDamaged Set by a caller that can do without a case, because the hosts record its run too.
 */
export function findRunCases({ skipsDamaged = false } = {}): RunJournal[] {
  const beganAt = (journal: RunJournal): string => journal.lines[0]?.at ?? '';
  return caseDirectories()
    .filter((directory) => pathExists(path.join(directory, RUN_JOURNAL)))
    .flatMap((directory) => (skipsDamaged ? orElse(() => [new RunJournal(directory)], []) : new RunJournal(directory)))
    .filter((journal) => journal.lines.length > 0)
    .sort((a, b) => beganAt(b).localeCompare(beganAt(a)));
}

export function isRunOn(lines: readonly JournalLine[], hosts: readonly string[]): boolean {
  return lines.some(
    (line) => line.event === 'confirmed' && line.preview.hosts.some(({ host }) => hosts.includes(host)),
  );
}

/**
 * Returns the case of an unfinished run on one of these hosts, or else one that holds no earlier incident. It is named
 * after a host, because the cluster id is known only after data has been copied into it.
 */
export function chooseCase(hosts: readonly Host[]): string {
  const last = findRunCases({ skipsDamaged: true }).find(({ recorded }) => isRunOn(recorded, names(hosts)));
  return last?.isUnfinished === true ? last.caseDir : unusedCase(hosts);
}

export function unusedCase(hosts: readonly Host[]): string {
  const [first] = names(hosts).sort();
  const stem = `case-${first?.replaceAll(/[^A-Za-z0-9._-]/g, '-')}`;
  for (let number = 1; ; number += 1) {
    const directory = number === 1 ? stem : `${stem}.${number}`;
    if (!pathExists(path.join(directory, RUN_JOURNAL)) && planFiles(directory).length === 0) return directory;
  }
}

/** Returns a warning if the journal of a case cannot be read, for a command that goes on without it. */
export function checkRunJournal(caseDir: string): Finding[] {
  try {
    if (pathExists(path.join(caseDir, RUN_JOURNAL))) void new RunJournal(caseDir);
    return [];
  } catch (error) {
    const message = `${(error as Error).message}. It is not known whether that run was finished or undone`;
    return [
      finding('run-journal-unreadable', 'warn', message, error instanceof InspectorError ? { fix: error.hint } : {}),
    ];
  }
}
