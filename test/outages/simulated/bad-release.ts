// An upgrade to a release that has a flaw. It has to stop while the old version can come back, and its printed commands
// have to bring that back.
import { EXIT } from '../../../src/engine/errors.ts';
import type { Prng } from '../../sim/prng.ts';
import { demand } from './checks.ts';
import type { Operator } from './operator.ts';
import type { Stage } from './stage.ts';
import { type Ended, idOf } from './terminal.ts';
import { FLAWS, type Machine, VERSIONS } from './world.ts';

const CRASH_MS = 12_000;
const SUPERVISOR_MS = 1000;
const SETTLE_MS = 60_000;
const ATTEMPTS = 8;

export class BadRelease {
  private readonly old: string;
  private readonly to: string;
  private readonly means: string[];
  private readonly hasRunIt = new Set<Machine>();

  constructor(
    private readonly stage: Stage,
    private readonly chance: Prng,
    private readonly operators: readonly [Operator, ...Operator[]],
    private readonly calmDown: () => Promise<void>,
  ) {
    const { world } = stage;
    [this.old, this.to] = VERSIONS[world.product];
    this.means = chance.pick([
      ['--hook-prepare', 'install'],
      ['--hook-prepare', 'install'],
      ['--hook-restart', 'install-and-restart'],
    ]);
    world.flaw = chance.pick(FLAWS);
    world.onFlawedStart = (machine) => this.noteStart(machine);
    stage.tell(`* ${this.to} ${world.flaw}`);
  }

  async play(): Promise<void> {
    const { world } = this.stage;
    world.write(2);
    const stopped = await this.upgrade();
    if (this.hasRunIt.size > 0) {
      const hasSnapshot = world.machines.some(({ snapshots }) => snapshots > 0);
      demand(hasSnapshot || this.stage.hadUnrest, 'way-back', 'a member was upgraded without a snapshot');
    }
    const printed = stopped.next.find((words) => idOf(words) === 'upgrade abort');
    const isBegun = world.machines.some(({ installed }) => installed === this.to);
    demand(printed !== undefined || !isBegun || this.stage.hadUnrest, 'way-back', 'no rollback is printed');
    if (isBegun && printed !== undefined && (await this.rollBackWithoutHost(printed))) return;
    if (!isBegun || !(await this.rollBack(printed))) return;
    await this.calmDown();
    const left = world.machines.filter(({ version, installed }) => version !== this.old || installed !== this.old);
    demand(left.length === 0, 'way-back', `${left[0]?.name} is not back in ${this.old}`);
    const serving = world.machines.filter(({ leader }) => leader !== null);
    demand(serving.length === world.machines.length, 'way-back', 'a member does not serve after the rollback');
  }

  /** The command is repeated without a correction, which must not get it past the flaw. */
  private async upgrade(): Promise<Ended> {
    const { stage, chance, operators } = this;
    const { world } = stage;
    const soak = chance.chance(0.5) ? ['--soak', '30s'] : [];
    const words = ['upgrade', 'run', '--to', this.to, ...this.means, '--check', 'smoke-test', ...soak];
    let ended!: Ended;
    for (let left = chance.pick([1, 2, 3]); left > 0; left--) {
      const operator = chance.pick(operators);
      ended = await operator.type([...words, ...operator.hosts, '--execute']);
      demand(ended.exit !== EXIT.ok, 'bad-release', 'the upgrade has ended with 0');
      demand(this.hasRunIt.size < world.machines.length, 'bad-release', 'every member has run the bad release');
      const isUnwatched = world.flaw === 'crashes later' && this.hasRunIt.size > 1 && !stage.hadUnrest;
      demand(!isUnwatched, 'bad-release', 'a second member has run the release that crashes');
      if (chance.chance(0.3)) stage.disturb('clients write', () => world.write(2));
    }
    return ended;
  }

  /** One host of five dies after the upgrade has stopped. Returns true if its member is removed, which ends the story. */
  private async rollBackWithoutHost(printed: readonly string[]): Promise<boolean> {
    const {
      stage,
      operators: [operator],
    } = this;
    const [{ world }, chance] = [stage, this.chance.split('dead host')];
    if (world.machines.length < 5 || chance.chance(0.3)) return false;
    await this.calmDown();
    if (stage.hadUnrest || world.hasFlawedLed) return false;
    const dead = chance.pick(world.machines.filter((machine) => machine.leader !== machine));
    const [isDue, isRemoved] = [dead.installed === this.to, chance.chance(0.4)];
    stage.disturb(`${dead.name} dies before the rollback`, () => {
      world.stop(dead);
      Object.assign(dead, { isOn: false, lock: null, isSupervised: false });
    });
    await stage.scheduler.sleep(SETTLE_MS);
    if (isRemoved) await operator.previewAndExecute(['member', 'remove', dead.name, ...operator.hosts]);
    const { exit, screen, problem } = await operator.previewAndExecute(printed);
    const others = world.machines.filter((machine) => machine !== dead);
    demand(exit === (isDue && !isRemoved ? EXIT.partial : EXIT.ok), 'way-back', `exit ${exit}: ${problem?.message}`);
    demand(
      others.every(({ version, leader }) => version === this.old && leader !== null),
      'way-back',
      'it is left half done',
    );
    demand(
      new RegExp(`${dead.name} (?:is down|was removed|has to be)`).test(screen()),
      'way-back',
      `${dead.name} is not named`,
    );
    if (isRemoved) return true;
    stage.disturb(`${dead.name} boots`, () => world.start(Object.assign(dead, { isOn: true })));
    return false;
  }

  /** Returns false if the tool refuses for a good reason. */
  private async rollBack(printed: readonly string[] | undefined): Promise<boolean> {
    const { stage, chance, operators } = this;
    const words = printed ?? ['upgrade', 'abort', '--roll-back', ...this.means, ...operators[0].hosts];
    let ended: Ended | undefined;
    for (let round = 0; round < ATTEMPTS && ended?.exit !== EXIT.ok; round++) {
      if (round > 2) await this.calmDown();
      const operator = chance.pick(operators);
      ended = await operator.previewAndExecute(words);
      demand(
        ended.exit === EXIT.ok || stage.hadUnrest,
        'way-back',
        `the rollback has failed: ${ended.problem?.message}`,
      );
      if (ended.problem?.rule === 'no-way-back') {
        demand(stage.world.hasFlawedLed, 'way-back', `the rollback is refused: ${ended.problem.message}`);
        return false;
      }
      if (ended.exit !== EXIT.ok) operator.unrest.mend();
    }
    await this.calmDown();
    demand(ended?.exit === EXIT.ok, 'way-back', `there is no way past: ${ended?.problem?.message}`);
    return true;
  }

  private noteStart(machine: Machine): void {
    const { stage } = this;
    const { world, scheduler } = stage;
    this.hasRunIt.add(machine);
    if (world.flaw !== 'crashes later') return;
    const { starts } = machine;
    const crash = (): void => {
      if (machine.starts !== starts || !machine.isRunning) return;
      stage.disturb(`${machine.name} crashes`, () => world.stop(machine));
      machine.isSupervised = true;
      scheduler.after(SUPERVISOR_MS, startAgain, null);
    };
    const startAgain = (): void => {
      if (machine.isSupervised && machine.isOn)
        stage.disturb(`${machine.name} is started again`, () => world.start(machine));
    };
    scheduler.after(CRASH_MS, crash, null);
  }
}
