import path from 'node:path';
import type { Rebuild, RejoinStage } from '../../../cluster/situation/facts.ts';
import type { HostNames } from '../../../sites/named-hosts.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import { isRecord } from '../../../model/is-record.ts';
import type { RestoreTarget, RunEvent, RunReport, RunStep } from '../../../model/run-report.ts';
import { StepRecorder } from '../../../operations/steps/recorder.ts';
import { unwritableError } from '../../../operations/steps/unwritable.ts';
import type { ServerHints } from '../../../sites/servers/find-server.ts';

export const RUN_JOURNAL = 'run.ndjson';

/** A change of a host's data and settings, which the host keeps under this id. */
export interface HostChange {
  readonly host: string;
  readonly changeId: string;
}

export interface Ending extends Pick<RunReport, 'risks' | 'missingPods'> {
  /** The number of healthy voters. */
  readonly healthy: number;
}

/** A line that announces a change is written before that change is made. */
export type JournalEntry =
  | {
      readonly event: 'confirmed';
      readonly runId: string;
      readonly by: string;
      /** See `Change.generationAfter`. Releases up to 0.5.0 have none. */
      readonly generation?: number;
      readonly preview: RunReport;
      readonly targets: readonly string[];
      readonly hints: ServerHints;
      /** The flags that named the hosts. Without them, `targets` were given to `--host`. */
      readonly names?: HostNames | undefined;
      /** The host that was given to `--keep`. */
      readonly keep?: string | undefined;
      /** The words that were given to `--replace`. */
      readonly replace?: readonly string[];
      /** What was given to `--snapshot`. The digest tells it from another one under the same name. */
      readonly snapshot?: { readonly path: string; readonly digest: string } | null;
      /** What was given to `--repo`. */
      readonly repo?: string | undefined;
      readonly hasIdentity?: boolean;
      readonly target?: RestoreTarget | undefined;
      /** The change ids of earlier rebuilds and rejoins that their hosts do not show, and that no longer count. */
      readonly dropped?: readonly string[];
      /** What an earlier run, which this one does not continue, may have lost. */
      readonly earlierLoss?: RunReport['loss'] | undefined;
      /** The hosts on which the server was running. */
      readonly running: readonly string[];
    }
  | { readonly event: 'step'; readonly step: RunStep; readonly host: string | null }
  | {
      readonly event: 'step-ended';
      readonly step: RunStep;
      readonly host: string | null;
      readonly status: RunEvent['status'];
      readonly detail: string;
    }
  | {
      readonly event: 'rebuild';
      readonly rebuild: Rebuild;
      readonly loss: RunReport['loss'];
      /** Set if the plan was made from all of the source's data, whose values were then compared with its log. */
      readonly isReadWhole?: boolean;
      /** Set if no copy was tried before the swap, so that a failed start is taken back. */
      readonly isRehearsedByStart?: boolean | undefined;
    }
  /** The server has ended on the rebuilt data without having served, and the original files go back. */
  | { readonly event: 'taking-back' }
  /** What a command has seen at its end. Releases up to 0.5.0 have that only in `run.json`. */
  | ({ readonly event: 'ended' } & Ending)
  /** It precedes `done` by as long as the check of the source still takes. */
  | { readonly event: 'full-strength' }
  /** The checks of a restore. Those of a recovery are in the case beside its plan. */
  | { readonly event: 'checked'; readonly step: 'rehearse' | 'verify'; readonly checks: readonly CheckLine[] }
  /** Where the earlier data of a host is, after it was copied or set aside. */
  | { readonly event: 'kept'; readonly host: string; readonly place: string }
  /** The unit of this host was disabled, and is being enabled. */
  | { readonly event: 'enabling'; readonly host: string }
  | ({ readonly event: 'change' } & HostChange)
  | { readonly event: 'rebuilt' | 'starting' | 'serving' | 'verified' | 'undone' | 'done' }
  /** `found` lists the changes of any command that were in effect on the hosts at that moment. */
  | { readonly event: 'undoing'; readonly found?: readonly HostChange[]; readonly isDataBack?: boolean }
  | { readonly event: 'set-aside' | 'joined' | 'join-failed' | 'clients-restarted'; readonly host: string };

export type JournalLine = JournalEntry & { readonly at: string };
type Line<Event extends JournalEntry['event']> = JournalLine & { readonly event: Event };

/** How far the last attempt to bring a host into the cluster has got. */
export interface RejoinAttempt extends HostChange {
  readonly stage: RejoinStage;
}

/**
 * What `recover run` has decided and done for one incident. The hosts are surveyed again by every run, so the journal
 * only has to supply what they cannot show: which cluster the operator chose, and how to undo each change.
 */
export class RunJournal {
  private readonly recorder: StepRecorder<JournalLine>;
  private abandoned: JournalLine | undefined;

  /** @param dropped The rebuilds and rejoins that this run has dropped. They are recorded only when it is confirmed. */
  constructor(
    readonly caseDir: string,
    private readonly dropped: ReadonlySet<string> = new Set(),
  ) {
    const file = path.join(caseDir, RUN_JOURNAL);
    this.recorder = StepRecorder.open(file, {
      parse: (value) => (isJournalLine(value) ? value : null),
      otherLines: {
        problem: 'this is not a line of a journal',
        hint: 'Keep this case as it is, and begin another one with --case <new directory>',
      },
      unwritable: (cause) =>
        unwritableError(
          file,
          cause,
          'Make room there and run it again. Keep the case, because it records what is done',
        ),
    });
  }

  /** @throws {UsageError} When the journal can no longer be written, for example because the disk is full. */
  note(entry: JournalEntry): void {
    this.recorder.record(entry);
  }

  /** See {@link StepRecorder.recordFailure}. */
  noteFailure(entry: JournalEntry): void {
    this.recorder.recordFailure(entry);
  }

  /** See {@link StepRecorder.replace}. */
  replace(lines: readonly JournalLine[]): void {
    this.recorder.replace(lines);
  }

  /** The lines of the last incident, whether it has ended or not, without the rebuilds and rejoins that were dropped. */
  get lines(): JournalLine[] {
    const lines = this.recorded;
    const dropped = [...this.dropped, ...this.all('confirmed', lines).flatMap((line) => line.dropped ?? [])];
    let isOfDropped = false;
    return lines.filter((line) => {
      const isDropped = listChanges(line).some(({ changeId }) => dropped.includes(changeId));
      if (line.event === 'rebuild') isOfDropped = isDropped;
      // A rebuild that was taken back has got this far.
      return !isDropped && !(isOfDropped && ['rebuilt', 'starting', 'taking-back'].includes(line.event));
    });
  }

  /** The lines of the incidents before the last. */
  get earlier(): JournalLine[] {
    return this.recorder.lines.slice(0, this.recorder.lines.length - this.recorded.length);
  }

  /** The lines of the last incident as they were written. */
  get recorded(): JournalLine[] {
    const { lines } = this.recorder;
    const confirmed = lines.filter((line) => line.event === 'confirmed');
    const first = confirmed.find(({ runId }) => runId === confirmed.at(-1)?.runId);
    return first === undefined ? [] : lines.slice(lines.indexOf(first));
  }

  /** The generation of the last command that has worked on the last incident. */
  get generation(): number {
    return this.all('confirmed', this.recorded).at(-1)?.generation ?? 0;
  }

  /** Whether the last incident has neither reached full strength nor been undone. */
  get isOpen(): boolean {
    const [first] = this.recorded;
    return first !== undefined && first !== this.abandoned && this.all('done').length + this.all('undone').length === 0;
  }

  /** Takes the last incident for ended, because the cluster has overtaken it. The next confirmed line begins another. */
  abandon(): void {
    [this.abandoned] = this.recorded;
  }

  /** Whether an undo has begun and not ended. The run itself may have been finished. */
  get isUndoing(): boolean {
    return this.all('undoing').length > 0 && this.all('undone').length === 0;
  }

  /** Whether the run or its undo has to be continued. */
  get isUnfinished(): boolean {
    return this.isOpen || this.isUndoing;
  }

  all<Event extends JournalEntry['event']>(event: Event, lines = this.lines): Line<Event>[] {
    return lines.filter((line): line is Line<Event> => line.event === event);
  }

  /** The rebuild of the open incident, and how far it has got. */
  get rebuild(): (Rebuild & { readonly stage: 'decided' | 'rebuilt' | 'verified' }) | null {
    const rebuild = this.isOpen ? this.all('rebuild').at(-1)?.rebuild : undefined;
    if (rebuild === undefined) return null;
    const stage = (['verified', 'rebuilt'] as const).find((event) => this.sinceRebuild(event).length > 0);
    return { ...rebuild, stage: stage ?? 'decided' };
  }

  /** The lines of this kind since the last rebuild of the open incident, or since its beginning. */
  sinceRebuild<Event extends JournalEntry['event']>(event: Event): Line<Event>[] {
    return this.all(event, this.currentLines);
  }

  private get currentLines(): JournalLine[] {
    const lines = this.isOpen ? this.lines : [];
    return lines.slice(lines.findLastIndex(({ event }) => event === 'rebuild') + 1);
  }

  rejoin(host: string): RejoinAttempt | null {
    const own = this.currentLines.filter((line) => 'host' in line && line.host === host);
    const change = this.all('change', own).at(-1);
    if (change === undefined) return null;
    const after = new Set(own.slice(own.indexOf(change)).map(({ event }) => event));
    const { changeId } = change;
    if (after.has('joined') || after.has('join-failed')) return { host, changeId, stage: 'ended' };
    return { host, changeId, stage: after.has('set-aside') ? 'joining' : 'setting-aside' };
  }

  /** Why the last step on a host has failed, if it was this one. */
  failureOf(step: RunStep, host: string): string | null {
    const last = this.sinceRebuild('step-ended').findLast((line) => line.host === host);
    return last?.step === step && last.status === 'failed' ? last.detail : null;
  }

  /** Whether this host has not been added since the rebuild, so that it may hold the data of the old cluster. */
  mayHoldOldData(host: string): boolean {
    const { rebuild } = this;
    if (rebuild === null || rebuild.host === host) return false;
    return !this.sinceRebuild('set-aside').some((line) => line.host === host);
  }

  /** Whether this host was missing, or was not named, when the rebuild was decided. */
  wasUnseen(host: string): boolean {
    const rows = this.rebuild === null ? undefined : this.previews.deciding?.hosts;
    return rows !== undefined && !rows.some((row) => row.host === host && row.action !== 'missing');
  }

  /** The preview that led to the last rebuild, and those that were confirmed after it. */
  get previews(): { deciding: RunReport | undefined; later: RunReport[] } {
    const { lines } = this;
    const at = lines.findLastIndex(({ event }) => event === 'rebuild');
    if (at === -1) return { deciding: undefined, later: [] };
    return {
      deciding: this.all('confirmed', lines.slice(0, at)).at(-1)?.preview,
      later: this.all('confirmed', lines.slice(at)).map(({ preview }) => preview),
    };
  }

  /** The command that has chosen the data of the open incident: the one that led to its rebuild, or else the last one. */
  get binding(): Line<'confirmed'> | undefined {
    const lines = this.isOpen ? this.lines : [];
    const at = lines.findLastIndex(({ event }) => event === 'rebuild');
    return this.all('confirmed', at === -1 ? lines : lines.slice(0, at)).at(-1);
  }

  /** Every change to a host in the last incident, in the order in which they were begun. */
  get changes(): HostChange[] {
    return this.recorded.flatMap(listChanges);
  }

  nextChangeId(): string {
    return `${this.all('confirmed')[0]?.runId}-${this.changes.length + 1}`;
  }

  get events(): RunEvent[] {
    const events: RunEvent[] = [];
    for (const line of this.lines) {
      if (line.event === 'step') {
        const { step, host, at } = line;
        events.push({ step, host, startedAt: at, endedAt: null, status: 'interrupted', detail: '' });
      } else if (line.event === 'step-ended') {
        const at = events.findLastIndex(({ step, host }) => step === line.step && host === line.host);
        const begun = events[at];
        if (begun !== undefined) events[at] = { ...begun, endedAt: line.at, status: line.status, detail: line.detail };
      }
    }
    return events;
  }
}

function listChanges(line: JournalLine): HostChange[] {
  if (line.event === 'rebuild') return [line.rebuild];
  return line.event === 'change' ? [line] : [];
}

function isJournalLine(value: unknown): value is JournalLine {
  return isRecord(value) && typeof value['event'] === 'string' && typeof value['at'] === 'string';
}
