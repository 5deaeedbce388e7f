// The promises about single steps and whole commands. Like those in `checks.ts`, they look at the world itself.
import type { MembershipChangeReport } from '../../../src/cli/cluster/membership-command.ts';
import { hostsWith } from '../../../src/engine/cluster/situation/decision.ts';
import { EXIT } from '../../../src/engine/errors.ts';
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { acknowledgedOn, demand, restartsOnlySource, watchRun } from './checks.ts';
import type { Stage, Typed } from './stage.ts';
import { type Ended, flagIn, idOf } from './terminal.ts';
import { JOINS_THROUGH, lastOf, type Machine, membersOf, withoutAlias } from './world.ts';

/**
 * No tool can see what happens between its last look and its step. That takes a few calls of at most 10 ms here, and
 * every step, login and copy takes a second or more.
 */
const UNSEEN_MS = 500;

export const OUTAGE_DRILL = 'quorum-loss-3';

/** To attest that silent machines are off is no consent to anything else. */
function overridesGuard(words: readonly string[]): boolean {
  return words.some((word, at) => words[at - 1] === '--override' && word !== 'nodes-unreachable');
}

const goesBack = (words: readonly string[]): boolean => words.includes('--snapshot') && words.includes('--replace');

export class Referee {
  private lastToStep: Typed | null = null;
  private readonly endChecks = new Map<Typed, (ended: Ended) => void>();
  /** The acknowledged writes that an unfinished recovery has left behind. */
  private leftBehind: readonly string[] = [];

  constructor(private readonly stage: Stage) {}

  /** Takes note of the world before a step. The returned function checks it afterwards. */
  watchStep(command: Typed, what: string): () => void {
    const checkMajority = this.watchMajority(command, what, this.couldSee(command));
    if (command.steps === 0) this.watchCommand(command);
    return () => {
      checkMajority();
      const isInTurn = command.steps === 1 || this.lastToStep === command;
      demand(isInTurn, 'one-change', `${idOf(command.words)} goes on after a step of another command`);
      this.lastToStep = command;
    };
  }

  /**
   * A hook stops its member long after the gate. The tool cannot know what fails in that time, but its other commands
   * have to count the member as down. The returned function is called before the stop, and its result after it.
   */
  watchHook(command: Typed): () => () => void {
    const accidents = this.couldSee(command) ? this.stage.accidents : null;
    return () => this.watchMajority(command, 'the hook', accidents === this.stage.accidents);
  }

  /** Is called after a command has started a server. */
  judgeStart({ disk, settings, isRunning, name }: Machine): void {
    const { command, neighbour } = this.stage;
    const joins = isRunning && lastOf(disk!).index === 0 && settings.has(JOINS_THROUGH) && neighbour.leaders.length > 0;
    // The commands for members look at the join settings only before their first step.
    const isBarred = idOf(command.words) === 'recover run' && this.couldSee(command);
    this.stage.check(() => demand(!joins || !isBarred, 'own-cluster', `${name} joins the neighbouring cluster`));
  }

  /** Is called before the data of a source is rebuilt. */
  noteRebuild(source: Machine, disk = source.disk): void {
    const { world, command } = this.stage;
    const hidden = world.leaders.find(({ isIsolated, pod }) => isIsolated && pod !== 'reported');
    this.stage.check(() =>
      demand(hidden === undefined, 'serving-majority', `it is rebuilt while ${hidden?.name} leads`),
    );
    const held = world.keysOn(disk);
    const isStated = command.decided?.decision.loss.verdict !== 'none';
    this.leftBehind = isStated ? world.ledger.filter((key) => !held.includes(key)) : [];
  }

  judgeEnd(command: Typed, ended: Ended): void {
    const { words, exit, data, steps } = ended;
    this.endChecks.get(command)?.(ended);
    if (exit === EXIT.ok && words.includes('--execute')) {
      const { changed } = data as { changed?: boolean };
      demand(changed !== undefined && (changed || steps === 0), 'repeatable', `it says changed: ${changed}`);
    }
    if (idOf(words) === 'recover run' && exit === EXIT.ok && steps > 0)
      demand(
        (data as RunReport).loss.verdict !== 'none' || this.leftBehind.length === 0,
        'stated-loss',
        `the report says that nothing is lost, and the recovery has left ${this.leftBehind.join()} behind`,
      );
    if (this.isWhole() || (idOf(words) === 'recover undo' && steps > 0)) this.leftBehind = [];
  }

  private watchMajority(command: Typed, what: string, isVisible: boolean): () => void {
    const { world } = this.stage;
    const needed = world.leaders
      .filter((leader) => isVisible && acknowledgedOn(world, [leader]).length > 0)
      .map((leader) => world.machines.filter((machine) => machine.leader === leader))
      .filter((members) => !this.mayEnd(command, what, members));
    const isServed = (members: readonly Machine[]): boolean => members.some(({ leader }) => leader !== null);
    return () => demand(needed.every(isServed), 'serving-majority', `"${what}" has taken the majority away`);
  }

  /** An incident is over once a cluster has all its members, whoever has added them. */
  private isWhole(): boolean {
    const { leaders, machines, founders } = this.stage.world;
    const isFull = (leader: Machine): boolean =>
      machines.filter((machine) => machine.leader === leader).length >= founders.length ||
      membersOf(leader.disk!).length >= founders.length;
    return leaders.some(isFull);
  }

  private couldSee({ disturbedAtMs, process }: Typed): boolean {
    return disturbedAtMs === null || this.stage.scheduler.nowMs - Math.max(disturbedAtMs, process.wokeAtMs) > UNSEEN_MS;
  }

  /** Whether the operator has confirmed that the cluster of these machines stops serving. */
  private mayEnd({ words, decided }: Typed, what: string, members: readonly Machine[]): boolean {
    const { world } = this.stage;
    if (overridesGuard(words) || goesBack(words)) return true;
    // A drill may kill a majority, and may stop its own rebuilt cluster to put the original members back.
    if (idOf(words) === 'drill run')
      return words.includes(OUTAGE_DRILL) && (what.startsWith('kill') || members.some(({ swaps }) => swaps.length > 0));
    if (idOf(words) === 'upgrade run') return words.includes('--confirm');
    // The preview has said that the named host serves another cluster.
    const isReplaced =
      idOf(words) === 'member replace' && members.some(({ name }) => name === withoutAlias(words[3] ?? ''));
    if (isReplaced && words.includes('--confirm') && world.leaders.length > 1) return true;
    if (decided === undefined) return false;
    const { decision } = decided;
    const isChosen = flagIn(words, '--keep') !== undefined;
    if (restartsOnlySource(decision, members) || (isChosen && words.includes('--replace'))) return true;
    const staying = world.machines.filter(({ name }) => hostsWith(decision, 'keep', 'start', 'recover').includes(name));
    // To choose a host is no consent to stop the cluster in which that host serves.
    if (members.some((member) => staying.includes(member))) return false;
    const held = acknowledgedOn(world, staying);
    return isChosen || acknowledgedOn(world, members).every((key) => held.includes(key));
  }

  private watchCommand(command: Typed): void {
    const { world } = this.stage;
    const { words, decided } = command;
    if (idOf(words) === 'recover run' && command.disturbedAtMs === null) {
      const check = watchRun(
        world,
        decided!.decision,
        words.includes('--keep') || overridesGuard(words) || goesBack(words),
      );
      this.endChecks.set(command, ({ isCalm, exit, problem }) => {
        if (isCalm && exit !== null) check(problem !== null ? 'failed' : exit === EXIT.ok ? 'done' : 'partial');
      });
    } else if (!words.includes('--override') && !['recover run', 'drill run'].includes(idOf(words))) {
      const served = acknowledgedOn(world, world.leaders);
      const held =
        idOf(words) === 'recover undo' && this.couldSee(command) ? acknowledgedOn(world, world.machines) : served;
      this.endChecks.set(command, ({ exit, data }) => {
        // The preview of a replacement warns of the writes that are only in the data which it sets aside.
        const isWarned = ((data as MembershipChangeReport | null)?.forecast?.warnings ?? []).length > 0;
        const kept = isWarned ? world.machines.flatMap((each) => each.kept.flatMap((disk) => world.keysOn(disk))) : [];
        const left = exit === null ? held : acknowledgedOn(world, world.machines);
        const gone = held.filter((key) => !left.includes(key) && !kept.includes(key));
        demand(gone.length === 0, 'stated-loss', `${idOf(words)} has taken ${gone.join()} back without a warning`);
      });
    }
  }
}
