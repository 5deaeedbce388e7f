// What happens while the tool works: members fail and return, clients write, the tool is killed or sleeps, a colleague steps in.
import type { Prng } from '../../sim/prng.ts';
import type { CallKind, Stage, Typed } from './stage.ts';
import { JOINS_THROUGH, LEASE_MS, type Machine } from './world.ts';

/** The chance of an event just before, and again just after, a call of a command that changes something. */
const CHANCES: Readonly<Record<CallKind, number>> = { look: 0.001, note: 0.004, step: 0.07 };
const BETWEEN_COMMANDS = 0.15;

export class Unrest {
  /** Lets a colleague work. It does nothing while that one is busy. */
  callColleague: () => Promise<void> = async () => {};
  private readonly struck = new Set<Machine>();

  /** @param left How many events may still happen. */
  constructor(
    private readonly stage: Stage,
    private readonly chance: Prng,
    private left: number,
  ) {
    stage.onCall = (kind, command) => {
      if (this.left > 0 && command.words.includes('--execute') && chance.chance(CHANCES[kind]))
        void this.strike(command);
    };
  }

  /** An operator reads a screen, and may take long enough for a colleague to make a whole change. */
  async whileReading(): Promise<void> {
    if (this.left > 0 && this.chance.chance(BETWEEN_COMMANDS)) await this.strike(null);
    await this.stage.scheduler.sleep(1000);
  }

  /** Whether a member that has failed meanwhile is still down. */
  get lasts(): boolean {
    return [...this.struck].some(({ isRunning }) => !isRunning);
  }

  end(): void {
    this.left = 0;
  }

  /** The operator brings back what these events have taken away. Returns false if there is nothing. */
  mend(): boolean {
    const down = [...this.struck].filter(({ isRunning, pod }) => !isRunning && pod === 'reported');
    this.struck.clear();
    for (const machine of down) this.bringBack(machine);
    return down.length > 0;
  }

  /** Gives some hosts settings from the template of the neighbouring cluster, which may be down for now. */
  misconfigure(): void {
    const { world, neighbour } = this.stage;
    const [other] = neighbour.machines as [Machine];
    if (this.chance.chance(0.4)) neighbour.stop(other);
    for (const { settings } of world.machines) if (this.chance.chance(0.5)) settings.set(JOINS_THROUGH, other.address);
    this.stage.tell(`* some settings lead to the neighbour, which is ${other.isRunning ? 'up' : 'down'}`);
  }

  private async strike(command: Typed | null): Promise<void> {
    const { stage, chance } = this;
    const { world, neighbour } = stage;
    const running = world.reachable.filter(({ isRunning }) => isRunning);
    const down = world.machines.filter(({ isRunning, pod, disk }) => !isRunning && pod === 'reported' && disk !== null);
    const events: [weight: number, happen: () => unknown][] = [
      [command === null ? 0 : 5, () => command?.kill()],
      [command === null || command.process.sleep ? 0 : 4, () => this.suspend(command!)],
      [3, () => this.callColleague()],
      [running.length > 0 ? 4 : 0, () => this.fail(chance.pick(running))],
      [down.length > 0 ? 2 : 0, () => this.bringBack(chance.pick(down))],
      [world.leaders.length > 0 ? 1 : 0, () => stage.disturb('clients write', () => world.write(2))],
      [
        neighbour.leaders.length === 0 ? 6 : 0,
        () => stage.disturb('the neighbour starts', () => neighbour.start(...neighbour.machines)),
      ],
    ];
    this.left -= 1;
    stage.hadUnrest = true;
    await chance.pick(events.flatMap(([weight, happen]) => Array.from({ length: weight }, () => happen)))();
  }

  /** The lid of the laptop is closed. It is opened again before the lease ends, during a colleague's work, or after it. */
  private suspend({ process }: Typed): void {
    const { stage, chance } = this;
    const { scheduler } = stage;
    process.sleep = { sinceMs: scheduler.nowMs, timers: [] };
    stage.disturb(`the laptop of ${process.laptop.user} sleeps`, () => {});
    const sleepMs = chance.pick([5000, 25_000, 45_000, 300_000, 300_000]);
    if (sleepMs > LEASE_MS && chance.chance(0.8))
      scheduler.after(LEASE_MS + 1000, () => void this.callColleague(), null);
    const wake = (): void => stage.disturb(`the laptop of ${process.laptop.user} wakes`, () => scheduler.wake(process));
    scheduler.after(sleepMs, wake, null);
  }

  private fail(machine: Machine): void {
    const { stage, chance } = this;
    const losesPower = !stage.world.inPods && chance.chance(0.4);
    this.struck.add(machine);
    stage.disturb(`${machine.name} ${losesPower ? 'loses its power' : 'crashes'}`, () => {
      stage.world.stop(machine);
      if (losesPower) Object.assign(machine, { isOn: false, lock: null });
    });
    const comeBack = (): void =>
      void (this.struck.delete(machine) && !machine.isRunning && machine.pod === 'reported' && this.bringBack(machine));
    if (chance.chance(0.4)) stage.scheduler.after(chance.between(1000, 30_000), comeBack, null);
  }

  private bringBack(machine: Machine): void {
    this.stage.disturb(`${machine.name} ${machine.isOn ? 'is started' : 'boots'}`, () => {
      machine.isOn = true;
      this.stage.world.start(machine);
    });
  }
}
