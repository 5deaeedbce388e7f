import type { CheckLine } from '../../model/check-line.ts';
import type { DrillStep, LaneState } from '../../model/drill-record.ts';

/** A named period. `toMs` is null until it has ended. */
export interface Stretch {
  readonly name: string;
  readonly fromMs: number;
  toMs: number | null;
  ok: boolean;
}

export interface Bracket {
  readonly name: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly fromEvent: string;
  readonly toEvent: string;
}

export interface Tick {
  readonly atMs: number;
  readonly kind: 'command' | 'fault';
  readonly label: string;
  readonly step: number | null;
}

/** The state of the members at one moment. */
export interface Sample {
  readonly atMs: number;
  /** How long the members took to answer. */
  readonly tookMs: number;
  readonly lanes: ReadonlyMap<string, LaneState>;
  /** Whether one more member could be lost. */
  readonly hasMargin: boolean;
}

/** Records what a run does, in milliseconds on one monotonic clock. */
export class Recorder {
  readonly startedAt = new Date();
  readonly phases: Stretch[] = [];
  readonly steps: DrillStep[] = [];
  readonly ticks: Tick[] = [];
  readonly samples: Sample[] = [];
  /** Periods in which no service was expected. Failures in them count towards the RTO, but not the failure rate. */
  readonly brackets: Bracket[] = [];
  readonly checks: CheckLine[] = [];
  zero: { atMs: number; what: string } | null = null;
  private readonly originMs: number;

  constructor(
    private readonly clock: () => number = () => performance.now(),
    private readonly onPhase: (name: string) => void = () => undefined,
  ) {
    this.originMs = clock();
  }

  /** Milliseconds since the run began. */
  readonly nowMs = (): number => this.clock() - this.originMs;

  async phase<T>(name: string, run: () => Promise<T>): Promise<T> {
    const phase: Stretch = { name, fromMs: this.nowMs(), toMs: null, ok: false };
    this.phases.push(phase);
    this.onPhase(name);
    try {
      const result = await run();
      phase.ok = true;
      return result;
    } finally {
      phase.toMs = this.nowMs();
    }
  }

  /** Runs and times an action. `command` is what an operator would type to do the same. */
  async step<T>(command: string, run: () => Promise<T>, toExitCode: (result: T) => number = () => 0): Promise<T> {
    const atMs = this.nowMs();
    const n = this.steps.length + 1;
    const step: DrillStep = { n, command, atMs, durationMs: 0, exit: 1, by: 'automatic', ok: false };
    this.steps.push(step);
    this.ticks.push({ atMs, kind: 'command', label: command, step: n });
    try {
      const result = await run();
      step.exit = toExitCode(result);
      step.ok = step.exit === 0;
      return result;
    } catch (error) {
      step.exit = errorExitCode(error);
      throw error;
    } finally {
      step.durationMs = this.nowMs() - atMs;
    }
  }

  /** Records that a fault begins or ends, and returns the time. */
  fault(label: string): number {
    const atMs = this.nowMs();
    this.ticks.push({ atMs, kind: 'fault', label, step: null });
    return atMs;
  }

  check(name: string, ok: boolean | null, detail: string): void {
    this.checks.push({ name, ok, detail });
  }

  /** Sets the origin of the timeline, and returns `atMs`. */
  setZero(atMs: number, what: string): number {
    this.zero = { atMs, what };
    return atMs;
  }
}

/** The exit code that a command would have for this error. */
function errorExitCode(error: unknown): number {
  const code = (error as { exitCode?: unknown } | null)?.exitCode;
  return typeof code === 'number' ? code : 1;
}
