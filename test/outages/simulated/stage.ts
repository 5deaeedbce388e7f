// One simulation. Every stand-in reaches the world through `look`, `note` or `step`, so anything can happen in between.
import type { Decided } from '../../../src/engine/cluster/situation/decide.ts';
import { HostError } from '../../../src/engine/sites/host.ts';
import type { Prng } from '../../sim/prng.ts';
import { demand, Violation } from './checks.ts';
import { current } from './current.ts';
import { type Process, Scheduler } from './scheduler.ts';
import { Referee } from './referee.ts';
import type { World } from './world.ts';

/** A `look` changes nothing, a `note` only a lock or a record, and a `step` a server, its data or the members. */
export type CallKind = 'look' | 'note' | 'step';

const LATENCY_MS = 10;
const STEP_MS = 1500;
/** How long it takes to notice that a host does not answer. */
const SILENCE_MS = 3000;
const AUTOPILOT_MS = 2500;

/** A command that an operator has typed. */
export interface Typed {
  readonly words: readonly string[];
  readonly process: Process;
  readonly kill: () => void;
  /** What `recover run` has decided last. */
  decided?: Decided;
  steps: number;
  /** When anything other than this command has last changed the world, if it has since the start of the command. */
  disturbedAtMs: number | null;
}

export class Stage {
  readonly scheduler = new Scheduler();
  readonly referee = new Referee(this);
  readonly running = new Set<Typed>();
  readonly trail: string[] = [];
  /** Counts the changes of the world. */
  changes = 0;
  /** Counts the commands that have failed halfway. Their record changes what the next run of any operator decides. */
  failures = 0;
  /** Counts those of them that no command has caused. */
  accidents = 0;
  /** Whether anything has happened beyond the story and its repair. */
  hadUnrest = false;
  /** Is called before and after each call of a stand-in. */
  onCall: (kind: CallKind, command: Typed) => void = () => {};
  private failure: Error | null = null;
  private autopilotAtMs = 0;

  constructor(
    readonly world: World,
    readonly neighbour: World,
    readonly chance: Prng,
  ) {}

  /** Returns the first promise that was broken. */
  async play(script: () => Promise<void>, planted: string | undefined): Promise<Violation | null> {
    Object.assign(current, { scheduler: this.scheduler, stage: this, planted });
    const hasEnded = await this.scheduler.run(() => script().catch((error: unknown) => this.abort(error)));
    this.check(() => demand(hasEnded, 'ends', 'a command never ends'));
    if (this.failure === null || this.failure instanceof Violation) return this.failure;
    throw this.failure;
  }

  /** The command whose code is running. */
  get command(): Typed {
    return [...this.running].find(({ process }) => process === this.scheduler.running)!;
  }

  tell(line: string): void {
    this.trail.push(`${(this.scheduler.nowMs / 1000).toFixed(1).padStart(6)}  ${line}`);
  }

  /** Ends the simulation if a check fails. The shipped code must not be able to catch that. */
  check<T>(work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      this.abort(error);
      return undefined;
    }
  }

  /** For an operator whom the script does not wait for. */
  inBackground(work: () => Promise<unknown>): Promise<unknown> {
    return work().catch((error: unknown) => this.abort(error));
  }

  /** Ends the simulation with a broken promise, or with a fault of the simulator itself. */
  abort(error: unknown): void {
    this.failure ??= error as Error;
    this.scheduler.end();
  }

  /** Changes the world behind the back of every command. @param by The command that has caused it. */
  disturb(what: string, change: () => void, by: Typed | null = null): void {
    change();
    if (by === null) this.accidents += 1;
    this.noteChange(by, `* ${what}`);
  }

  look<T>(read: () => T | Promise<T>, tookMs = 0): Promise<T> {
    return this.call('look', read, tookMs);
  }

  note<T>(write: () => T, tookMs = 0): Promise<T> {
    return this.call('note', write, tookMs);
  }

  /** @param isGuarded Whether its host checks the lock, so that it may also arrive after a sleep. */
  step<T>(what: string, change: () => T, isGuarded = false): Promise<T> {
    const { command } = this;
    const take = (): T => {
      const judge = this.check(() => this.referee.watchStep(command, what));
      const result = change();
      command.steps += 1;
      this.noteChange(command, `  ${command.process.laptop.user}: ${what}`);
      this.check(() => judge?.());
      return result;
    };
    return this.call('step', take, STEP_MS, isGuarded);
  }

  private call<T>(kind: CallKind, effect: () => T | Promise<T>, tookMs: number, isGuarded = false): Promise<T> {
    const { scheduler, command } = this;
    const arrive = (resolve: (result: T | Promise<T>) => void): void => {
      if (scheduler.nowMs >= this.autopilotAtMs) this.runAutopilot();
      this.onCall(kind, command);
      if (!command.process.isAlive) return;
      const result = effect();
      this.onCall(kind, command);
      if (tookMs > 0 || command.process.sleep) scheduler.after(tookMs, () => resolve(result));
      else if (command.process.isAlive) resolve(result);
    };
    return new Promise((resolve, reject) => {
      const timer = scheduler.after(LATENCY_MS * this.chance.unit(), () => {
        try {
          arrive(resolve);
        } catch (error) {
          scheduler.after(error instanceof HostError ? SILENCE_MS : 0, () => reject(error as Error));
        }
      });
      timer.isSent = !isGuarded;
    });
  }

  private runAutopilot(): void {
    this.autopilotAtMs = Infinity;
    this.world.runAutopilot();
  }

  private noteChange(by: Typed | null, line: string): void {
    const { scheduler, world } = this;
    world.settle();
    scheduler.noteChange();
    this.changes += 1;
    this.autopilotAtMs = scheduler.nowMs + AUTOPILOT_MS;
    for (const command of this.running) if (command !== by) command.disturbedAtMs = scheduler.nowMs;
    this.tell(`${line.padEnd(52)} ${world.describe()}`);
  }
}
