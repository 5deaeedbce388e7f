// What the operators set out to do, and how they go on when a command is lost. Alice begins, Bob takes over, and Carol
// steps in at any moment.
import { EXIT } from '../../../src/engine/errors.ts';
import type { Prng } from '../../sim/prng.ts';
import type { EventKind, PodEventKind, Story } from '../story.ts';
import { BadRelease } from './bad-release.ts';
import { checkStops, demand } from './checks.ts';
import { playStory } from './events.ts';
import { NoNotes } from './no-notes.ts';
import { Operator } from './operator.ts';
import { bringBack } from './pods.ts';
import { OUTAGE_DRILL } from './referee.ts';
import { Repair, type Tally } from './repair.ts';
import type { Stage } from './stage.ts';
import { type Ended, idOf } from './terminal.ts';
import { Unrest } from './unrest.ts';
import { type Machine, membersOf, VERSIONS } from './world.ts';

export const JOBS = ['recovery', 'member', 'upgrade', 'release', 'drill', 'no-notes'] as const;
export type Job = (typeof JOBS)[number];

const ATTEMPTS = 8;
const HOOK = ['--hook-restart', 'install-and-restart'];
/** Only these can make a second history. */
const FORKING: readonly (EventKind | PodEventKind)[] = ['force', 'restore', 'rollback', 'clone', 'nolog', 'wipe'];
/** One of these alone leaves nothing in doubt. */
const HARMLESS: readonly (EventKind | PodEventKind)[] = [
  'lag',
  'cut',
  'off',
  'wipe',
  'slow',
  'rename',
  'remove',
  'halfadd',
];

export class Team {
  private readonly unrest: Unrest;
  private readonly alice: Operator;
  private readonly bob: Operator;
  private readonly carol: Operator;
  private carolsWork: Promise<void> | null = null;
  /** The commands from which Carol chooses. */
  private readonly rivals: (() => Promise<unknown>)[] = [];

  /** @param events How many may happen while the tool works. */
  constructor(
    private readonly stage: Stage,
    private readonly tally: Tally,
    private readonly chance: Prng,
    private readonly events: number,
  ) {
    this.unrest = new Unrest(stage, chance.split('unrest'), events);
    const hire = (name: string): Operator => new Operator(name, stage, this.unrest);
    [this.alice, this.bob, this.carol] = [hire('alice'), hire('bob'), hire('carol')];
    this.unrest.callColleague = async () => {
      if (this.carolsWork !== null) return;
      this.carolsWork = stage.inBackground(chance.pick(this.rivals)).then(() => void (this.carolsWork = null));
      await this.carolsWork;
    };
  }

  /** Returns false if only a backup can help. */
  async recovery(story: Story<PodEventKind>): Promise<boolean> {
    const { stage, chance, alice, bob, carol, tally } = this;
    const { world } = stage;
    const { isCompacted } = playStory(world, story);
    stage.tell(`after the story: ${world.describe()}`);
    await checkStops(world);
    if (this.events > 0 && !world.isEtcd && chance.chance(0.3)) this.unrest.misconfigure();
    const mayBeForked = world.inPods || story.events.some(({ kind }) => FORKING.includes(kind));
    const repairBy = (operator: Operator): Repair => new Repair(operator, tally, mayBeForked);
    const recover = () => carol.previewAndExecute(['recover', 'run', ...carol.hosts]);
    this.rivals.push(
      recover,
      recover,
      () => this.rebuildMember(carol),
      () => repairBy(carol).undo(carol.hosts),
    );

    let end = await repairBy(alice).run();
    for (let round = 0; round < 2 && this.events > 0 && (end === 'killed' || chance.chance(0.25)); round++)
      end = await this.goOn(repairBy);
    await this.calmDown();
    if (stage.hadUnrest) end = await repairBy(chance.pick([alice, bob])).run();
    // What was out of reach comes back after the repair, and must not split the cluster.
    if (world.machines.some(({ pod }) => pod !== 'reported')) {
      stage.disturb('the nodes and the scale come back', () => bringBack(world));
      demand(world.leaders.length <= 1, 'serving-majority', 'the pods that have returned serve a second cluster');
      end = await repairBy(alice).run();
    }
    if (!stage.hadUnrest) this.checkSingleFault(story, isCompacted);
    return end === 'repaired';
  }

  async member(): Promise<boolean> {
    const { stage, chance, alice, carol } = this;
    const { world } = stage;
    const old = chance.pick(world.machines);
    const kind = chance.pick(['move', 'move', 'move-dead', 'rebuild', 'add', 'remove'] as const);
    const added = kind === 'rebuild' ? old : kind === 'remove' ? null : world.addMachine();
    world.write(2);
    if (kind === 'rebuild' || kind === 'move-dead') stage.disturb(`${old.name} loses its disk`, () => this.wipe(old));
    const names = [...(kind === 'add' ? [] : [old.name]), ...(added === null ? [] : [added.name])];
    const words = ['member', kind === 'add' || kind === 'remove' ? kind : 'replace', ...names, ...alice.hosts];
    this.rivals.push(
      () => carol.previewAndExecute(words),
      () => this.rebuildMember(carol),
      () => this.planAndUpgrade(carol),
    );
    if (!(await this.persist((operator) => operator.previewAndExecute(words)))) return this.isServing();
    const listed = world.leaders.flatMap(({ disk }) => membersOf(disk!));
    const hasVote = ({ address }: Machine) =>
      listed.some((each) => each.address === address && each.isLearner !== true);
    const isDone = (added === null || hasVote(added)) && (kind === 'add' || kind === 'rebuild' || !hasVote(old));
    demand(isDone || this.hasRivalActed, 'ends', 'the command has ended with 0, and the members are not as wanted');
    return this.isServing();
  }

  async upgrade(): Promise<boolean> {
    const { stage, carol } = this;
    const { world } = stage;
    const [, to] = VERSIONS[world.product];
    const hook = this.chance.chance(0.4) ? HOOK : [];
    for (const machine of world.machines) machine.installed = to;
    world.write(2);
    this.rivals.push(
      () => this.planAndUpgrade(carol),
      () => this.planAndUpgrade(carol, HOOK),
      () => carol.previewAndExecute(['upgrade', 'run', ...carol.hosts]),
      () => carol.previewAndExecute(['recover', 'run', ...carol.hosts]),
      () => carol.previewAndExecute(['member', 'remove', this.chance.pick(world.machines).name, ...carol.hosts]),
    );
    // The record does not hold a restart command, so only its plan continues such an upgrade.
    const isRecorded = (): boolean =>
      hook.length === 0 && world.machines.some(({ records }) => records.has('upgrade.json'));
    const attempt = (operator: Operator): Promise<Ended> =>
      isRecorded() && !this.hasRivalActed
        ? operator.previewAndExecute(['upgrade', 'run', ...operator.hosts])
        : this.planAndUpgrade(operator, hook);
    const isUpgraded = (): boolean => world.machines.every(({ version }) => version === to);
    if (await this.persist(attempt, isUpgraded))
      demand(
        isUpgraded() || this.hasRivalActed,
        'ends',
        'the upgrade has ended with 0, and a member has the old version',
      );
    return this.isServing();
  }

  async release(): Promise<boolean> {
    const { stage, chance, alice, bob, carol } = this;
    this.rivals.push(() => carol.type(['upgrade', 'run', ...carol.hosts]));
    await new BadRelease(stage, chance, [alice, alice, bob], () => this.calmDown()).play();
    await this.calmDown();
    return stage.world.hasFlawedLed || this.isServing();
  }

  'no-notes'(): Promise<boolean> {
    const { stage, chance, alice, bob, carol } = this;
    const story = new NoNotes(stage, chance, [alice, bob], () => this.calmDown());
    return story.play((retype) => this.rivals.push(() => retype(carol)));
  }

  async drill(): Promise<boolean> {
    const { stage, chance, alice, bob, carol } = this;
    const { world } = stage;
    world.write(2);
    const words = ['drill', 'run', chance.pick([OUTAGE_DRILL, OUTAGE_DRILL, 'failover'])];
    this.rivals.push(
      () => carol.previewAndExecute([...words, ...carol.hosts]),
      () => carol.previewAndExecute(['recover', 'run', ...carol.hosts]),
    );
    const drill = async (operator: Operator): Promise<Ended> => {
      const preview = await operator.type([...words, ...operator.hosts]);
      return preview.next[0] === undefined ? preview : operator.follow(preview, preview.next[0]);
    };
    const colleague = chance.split('colleague');
    for (let round = 0; round < 3; round++) {
      const ended = await drill(round > 0 && colleague.chance(0.5) ? bob : alice);
      if (ended.exit === EXIT.ok) break;
      bob.usesAliases = colleague.chance(0.5);
      if (chance.chance(0.5)) alice.mend(ended);
      if (chance.chance(0.3)) await this.repairAndWrite(new Repair(bob, this.tally, true));
    }
    await this.calmDown();
    demand((await new Repair(bob, this.tally, true).run()) === 'repaired', 'ends', 'the drill has cost the cluster');
    return true;
  }

  /** One of the ways in which an incident goes on after a command was killed, or after it seemed to be over. */
  private async goOn(repairBy: (operator: Operator) => Repair) {
    const { stage, chance, alice, bob } = this;
    stage.hadUnrest = true;
    for (const operator of [alice, bob]) operator.usesAliases = chance.chance(0.3);
    const stale = alice.history.filter(({ words }) => idOf(words) === 'recover run');
    if (chance.chance(0.2)) await this.rebuildMember(bob);
    if (chance.chance(0.6)) await this.repairAndWrite(repairBy(bob));
    const way = chance.pick(['repeat', 'repeat', 'undo', 'undo', 'undo-elsewhere', 'preview'] as const);
    if (way === 'repeat' && stale.length > 0) await repairBy(alice).repeat(chance.pick(stale));
    if (way === 'undo') await repairBy(alice).undo([]);
    if (way === 'undo-elsewhere') await repairBy(bob).undo(bob.hosts);
    return repairBy(chance.pick([alice, bob])).run();
  }

  private async repairAndWrite(repair: Repair): Promise<void> {
    this.stage.hadUnrest = true;
    await repair.run();
    this.stage.disturb('clients write', () => this.stage.world.write(2));
  }

  /**
   * Repeats a planned change until it exits with 0, from either laptop. Returns false if Carol's has got in its way.
   * @param isReached Whether there may be nothing left to continue.
   */
  private async persist(attempt: (operator: Operator) => Promise<Ended>, isReached = () => false): Promise<boolean> {
    const { chance, alice, bob } = this;
    let operator = alice;
    let ended = await attempt(operator);
    for (let round = 0; round < ATTEMPTS && ended.exit !== EXIT.ok; round++) {
      if (round > 2) await this.calmDown();
      else if (chance.chance(0.5)) operator.mend(ended);
      const [next] = ended.next;
      if (next !== undefined && chance.chance(0.7)) ended = await operator.follow(ended, next);
      else if (ended.exit === null && chance.chance(0.5)) ended = await operator.type(ended.words);
      else ended = await attempt((operator = chance.pick([alice, bob])));
      if (!ended.words.includes('--execute') && ended.next[0]?.includes('--execute') === true)
        ended = await operator.follow(ended, ended.next[0]);
    }
    await this.calmDown();
    demand(
      ended.exit === EXIT.ok || this.hasRivalActed || isReached(),
      'ends',
      `there is no way past: ${ended.problem?.message}`,
    );
    return ended.exit === EXIT.ok;
  }

  private get hasRivalActed(): boolean {
    return this.carol.history.some(({ steps }) => steps > 0);
  }

  private async calmDown(): Promise<void> {
    this.unrest.end();
    await this.carolsWork;
    this.unrest.mend();
  }

  private isServing(): true {
    const { world } = this.stage;
    demand(world.leaders.length === 1, 'ends', 'every failed host is back, and the cluster does not serve');
    return true;
  }

  private wipe(machine: Machine): void {
    this.stage.world.stop(machine);
    machine.disk = null;
  }

  /** Prefers a member that does not serve. */
  private rebuildMember(operator: Operator): Promise<Ended> {
    const { machines } = this.stage.world;
    const down = machines.filter(({ leader }) => leader === null);
    const { name } = this.chance.pick(down.length > 0 ? down : machines);
    return operator.previewAndExecute(['member', 'replace', name, operator.spell(name), ...operator.hosts]);
  }

  private async planAndUpgrade(operator: Operator, flags: readonly string[] = []): Promise<Ended> {
    const { world, trail } = this.stage;
    const { installed } = world.machines[0]!;
    const file = `plan-${trail.length}.json`;
    return operator.previewAndExecute([
      'upgrade',
      'plan',
      '--to',
      installed,
      '--soak',
      '0s',
      '--output',
      file,
      ...flags,
      ...operator.hosts,
    ]);
  }

  private checkSingleFault({ events, size, inPods }: Story<PodEventKind>, isCompacted: boolean): void {
    const { questions, needlessWarnings, needlessNotes } = this.tally;
    const faults = events.filter(({ kind, host }) => host > 0 && kind !== 'start');
    if (faults.length !== 1 || size === 1 || inPods === true) return;
    demand(questions.length === 0, 'no-needless-alarm', 'a single fault has led to a question');
    const isPlain = HARMLESS.includes(faults[0]!.kind) && !isCompacted;
    demand(
      !isPlain || needlessWarnings + needlessNotes === 0,
      'no-needless-alarm',
      'a single fault has led to a warning',
    );
  }
}
