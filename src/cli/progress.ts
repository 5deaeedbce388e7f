import { UnreachableError } from '../engine/errors.ts';
import type { Progress } from '../engine/model/reading.ts';
import { escapeControl } from './escape.ts';
import { showDuration } from './measure.ts';
import { isTerminal, writeError } from './output.ts';

export type StepStatus = 'started' | 'done' | 'failed';

interface Row {
  readonly name: string;
  startedAt: number | null;
  tookMs: number | null;
  isFailed: boolean;
}

const NAME_WIDTH = 9;

/** The steps of a change while they run: what is done and how long it took, what runs, what is still to come. */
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

  /** One line a step; `bar` stands in that of the one that runs. */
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

export interface ProgressOptions {
  /** Shows nothing, still watches the deadline. */
  quiet?: boolean;
  timeoutMs?: number;
  terminal?: boolean;
  /** Of the terminal: a row that wrapped could not be painted over. */
  columns?: number;
  now?: () => number;
  write?: (text: string) => void;
}

export interface ProgressDisplay {
  report: Progress;
  /**
   * From now on the steps of a change stand as rows, with the bar in the row of the one that runs. The function is told
   * of each.
   */
  steps(names: readonly string[]): (id: string, status: StepStatus) => void;
  /** Takes a painted bar off the screen, before anything else is printed. */
  clear(): void;
}

/**
 * Progress on stderr: a bar that repaints after a second on a terminal, a line every ten seconds off it. Painting is
 * synchronous because readers are: while they work, no timer of ours would ever fire. For the same reason `--timeout`
 * is watched here.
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

  function clear(): void {
    if (painted > 0) write(over(painted > 1 ? '\u001b[J' : '\u001b[K'));
    painted = 0;
  }

  /** To the first of the painted rows, and from there. */
  function over(text: string): string {
    return `\r${painted > 1 ? `\u001b[${painted - 1}A` : ''}${text}`;
  }

  function paint(bar: string): void {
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
    if (options.timeoutMs !== undefined && at - startedAt > options.timeoutMs) {
      throw new UnreachableError(
        `not done within ${showDuration(options.timeoutMs)}: ${escapeControl(what)}`,
        'Give it longer: --timeout 10m',
      );
    }
    if (options.quiet || at - paintedAt < (terminal ? REPAINT_MS : LINE_EVERY_MS)) return;
    paintedAt = at;
    const bar = progressBar(done, total, what, at - barAt);
    if (terminal) paint(bar);
    else write(`  ${rows?.running === undefined ? '' : `${rows.running}  `}${bar}\n`);
  }

  return { report, steps, clear };
}

function progressBar(done: number, total: number, what: string, elapsedMs: number): string {
  if (total <= 0) return escapeControl(what); // the total is unknown
  const share = Math.min(1, Math.max(0, done / total));
  const full = Math.floor(share * BAR_CELLS);
  const left = share > 0.02 && share < 1 ? `, ${showDuration((elapsedMs / share) * (1 - share))} left` : '';
  const bar = '#'.repeat(full).padEnd(BAR_CELLS, '.');
  return `${String(Math.floor(share * 100)).padStart(3)}%  [${bar}]  ${escapeControl(what)}${left}`;
}
