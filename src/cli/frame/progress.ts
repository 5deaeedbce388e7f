import { UnreachableError } from '../../engine/errors.ts';
import type { Progress } from '../../engine/model/reading.ts';
import { escapeControl } from './escape.ts';
import { isTerminal, writeError } from './output.ts';
import { isPromptOpen } from '../sudo/prompt.ts';
import { showDuration } from '../../engine/model/measure-words.ts';

export type StepStatus = 'started' | 'done' | 'failed';

interface Row {
  readonly name: string;
  startedAt: number | null;
  tookMs: number | null;
  isFailed: boolean;
}

const NAME_WIDTH = 9;

/**
 * The steps of a change while they run: finished ones with their duration, the running one, and those still to come.
 */
class StepRows {
  private readonly rows: Row[];

  constructor(names: readonly string[]) {
    this.rows = names.map((name) => ({ name, startedAt: null, tookMs: null, isFailed: false }));
  }

  /** The step that runs. */
  get running(): string | undefined {
    return this.rows.find((row) => row.startedAt !== null && row.tookMs === null)?.name;
  }

  note(name: string, status: StepStatus, at: number): void {
    const row = this.rows.find((row) => row.name === name);
    if (row === undefined) return;
    if (status === 'started') row.startedAt = at;
    else [row.tookMs, row.isFailed] = [at - (row.startedAt ?? at), status === 'failed'];
  }

  /** One line per step. `bar` is shown in the line of the running step. */
  lines(bar: string): string[] {
    return this.rows.map(({ name, startedAt, tookMs, isFailed }, at) => {
      const state =
        startedAt === null
          ? ''
          : tookMs === null
            ? bar
            : `${isFailed ? 'FAIL' : 'done'}   ${(tookMs / 1000).toFixed(1)} s`;
      return `  ${at + 1} ${escapeControl(name).padEnd(NAME_WIDTH)} ${state}`.trimEnd();
    });
  }
}

const PATIENCE_MS = 1000;
const REPAINT_MS = 200;
const LINE_EVERY_MS = 10_000;
const BAR_CELLS = 20;
const FALLBACK_COLUMNS = 80;

/** After a pause of this length, a report that does not continue the last one begins a new piece of work. */
const PAUSE_MS = 1000;

/** Tells how long the present piece of work has been reporting its progress. */
class WorkClock {
  private last = { done: 0, total: 0, at: -Infinity };
  private beganAt = 0;

  note(done: number, total: number, at: number): number {
    const continues = total === this.last.total && done > this.last.done;
    if (!continues && at - this.last.at > PAUSE_MS) this.beganAt = at;
    this.last = { done, total, at };
    return at - this.beganAt;
  }
}

export interface ProgressOptions {
  /** Shows nothing, still watches the deadline. */
  quiet?: boolean;
  timeoutMs?: number;
  /** The flag that gave `timeoutMs`. The default is `--timeout`. */
  timeoutFlag?: string;
  terminal?: boolean;
  /** The width of the terminal. Rows are cut to it, because a wrapped row cannot be repainted. */
  columns?: number;
  now?: () => number;
  write?: (text: string) => void;
}

export interface ProgressDisplay {
  report: Progress;
  /**
   * Shows the steps of a change as rows, with the bar in the row of the running step. Call the returned function when a
   * step starts or ends.
   */
  steps(names: readonly string[]): (id: string, status: StepStatus) => void;
  /** What was reported last, or null. */
  current(): string | null;
  /** Takes a painted bar off the screen, before anything else is printed. */
  clear(): void;
}

/**
 * Progress on stderr: on a terminal a bar that appears after a second, otherwise a line every ten seconds of one
 * piece of work. Painting is synchronous, because readers are synchronous and no timer fires while they work.
 * `--timeout` is checked here for the same reason.
 * @throws {UnreachableError} From `report`, once the time is up.
 */
export function createProgressDisplay(options: ProgressOptions = {}): ProgressDisplay {
  const now = options.now ?? Date.now;
  const write = options.write ?? writeError;
  const terminal = options.terminal ?? isTerminal(2);
  const startedAt = now();
  let paintedAt = terminal ? startedAt + PATIENCE_MS - REPAINT_MS : startedAt;
  const columns = options.columns ?? process.stderr.columns ?? FALLBACK_COLUMNS;
  let painted = 0;
  let rows: StepRows | null = null;
  let barAt = startedAt;
  let last: string | null = null;
  const work = new WorkClock();

  function clear(): void {
    if (painted > 0) write(over(painted > 1 ? '\u001b[J' : '\u001b[K'));
    painted = 0;
  }

  /** Moves the cursor to the first painted row, and writes the text there. */
  function over(text: string): string {
    return `\r${painted > 1 ? `\u001b[${painted - 1}A` : ''}${text}`;
  }

  function paint(bar: string): void {
    if (isPromptOpen()) return;
    const lines = rows === null ? [`  ${bar}`] : rows.lines(bar);
    write(over(`${lines.map((line) => `${line.slice(0, columns - 1)}\u001b[K`).join('\n')}`));
    painted = lines.length;
  }

  function steps(names: readonly string[]): (id: string, status: StepStatus) => void {
    clear();
    rows = new StepRows(names);
    return (id, status) => {
      barAt = now();
      rows?.note(id, status, barAt);
      if (!options.quiet && terminal && (painted > 0 || barAt - startedAt > PATIENCE_MS)) paint('');
    };
  }

  function report(done: number, total: number, what: string): void {
    const at = now();
    last = what;
    if (options.timeoutMs !== undefined && at - startedAt > options.timeoutMs) {
      throw new UnreachableError(
        `not done within ${showDuration(options.timeoutMs)}: ${escapeControl(what)}`,
        `Allow more time: ${options.timeoutFlag ?? '--timeout'} 10m`,
      );
    }
    const busyMs = Math.max(work.note(done, total, at), rows?.running === undefined ? 0 : at - barAt);
    // A line cannot be taken back, so a short piece of work gets none, however long the command has been running.
    if (!terminal && total > 0 && busyMs < LINE_EVERY_MS) return;
    if (options.quiet || at - paintedAt < (terminal ? REPAINT_MS : LINE_EVERY_MS)) return;
    paintedAt = at;
    const bar = progressBar(done, total, what, at - barAt);
    if (terminal) paint(bar);
    else write(`  ${rows?.running === undefined ? '' : `${rows.running}  `}${bar}\n`);
  }

  return { report, steps, clear, current: () => last };
}

function progressBar(done: number, total: number, what: string, elapsedMs: number): string {
  if (total <= 0) return escapeControl(what); // the total is unknown
  const share = Math.min(1, Math.max(0, done / total));
  const full = Math.floor(share * BAR_CELLS);
  const left = share > 0.02 && share < 1 ? `, ${showDuration((elapsedMs / share) * (1 - share))} left` : '';
  const bar = '#'.repeat(full).padEnd(BAR_CELLS, '.');
  return `${String(Math.floor(share * 100)).padStart(3)}%  [${bar}]  ${escapeControl(what)}${left}`;
}
