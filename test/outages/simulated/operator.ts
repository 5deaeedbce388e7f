// A person at a laptop, who types what the tool prints. Each command is also checked as a `Next` and as a repetition.
import { EXIT } from '../../../src/engine/errors.ts';
import type { ForecastReport } from '../../../src/engine/operations/steps/forecasts.ts';
import { demand } from './checks.ts';
import { typeDrill } from './drill.ts';
import { Laptop } from './scheduler.ts';
import type { Stage } from './stage.ts';
import { type Ended, flagIn, idOf, type } from './terminal.ts';
import type { Unrest } from './unrest.ts';
import { ALIAS, JOINS_THROUGH, withoutAlias } from './world.ts';

const REFUSALS: readonly (number | null)[] = [EXIT.usage, EXIT.refused, EXIT.drift];
const LOCKS = ['hosts-locked', 'upgrade-running', 'change-running'];
/** The time limit of a hook. */
const HOOK_MS = 600_000;
const LASTING_CAUSES = [
  'margin-lost',
  'no-leader',
  'not-settled',
  'member-down',
  'peers-unreachable',
  'nodes-unreachable',
  'joins-other-cluster',
  'name-in-use',
  'ran-before',
];

/** Whether another command, or a hook that a killed one has left, may still be at work. */
function mustWait({ problem }: Ended): boolean {
  return LOCKS.includes(problem?.rule ?? '') || problem?.message.includes('may still be running') === true;
}

/** A preview also prints its command if it says what has to be done first: the network, or an upgrade's obstacles. */
function isAnnounced(preview: Ended, { problem }: Ended): boolean {
  const { risks = [], forecast } = preview.data as { risks?: readonly string[]; forecast?: Partial<ForecastReport> };
  if ((forecast?.obstacles ?? []).length > 0) return true;
  return problem?.rule === 'peers-unreachable' && risks.some((risk) => risk.endsWith('Check the network first.'));
}

export class Operator {
  /** The commands that it has executed. */
  readonly history: Ended[] = [];
  /** Whether it calls the hosts by their second names. */
  usesAliases = false;
  private readonly laptop: Laptop;

  constructor(
    name: string,
    readonly stage: Stage,
    readonly unrest: Unrest,
  ) {
    this.laptop = new Laptop(name);
  }

  /** The flag that names the hosts. */
  get hosts(): string[] {
    const { inPods, machines } = this.stage.world;
    return inPods
      ? ['--statefulset', 'simulated/host']
      : ['--host', machines.map(({ name }) => this.spell(name)).join()];
  }

  spell(name: string): string {
    return withoutAlias(name) + (this.usesAliases && !this.stage.world.inPods ? ALIAS : '');
  }

  /** @param work Takes the place of a shipped command. */
  run(words: readonly string[], work?: Parameters<typeof type>[3]): Promise<Ended> {
    return type(this.stage, this.laptop, words, work ?? (idOf(words) === 'drill run' ? typeDrill : undefined));
  }

  async type(words: readonly string[]): Promise<Ended> {
    const ended = await this.run(words);
    if (!words.includes('--execute')) {
      if (ended.problem?.rule === 'change-running') await this.awaitOthers();
      return ended;
    }
    this.history.push(ended);
    if (mustWait(ended)) await this.awaitOthers();
    // A drill acts again. So does --replace, which is the way to rebuild a member that is sound.
    const isDone =
      ended.exit === EXIT.ok && ended.isCalm && idOf(words) !== 'drill run' && !words.includes('--replace');
    if (isDone && this.stage.chance.chance(0.3)) await this.repeat(ended);
    return ended;
  }

  /** Types one of the commands that were printed. */
  async follow(printed: Ended, words: readonly string[]): Promise<Ended> {
    await this.unrest.whileReading();
    const { changes, failures, running } = this.stage;
    const isSameState = printed.changes === changes && printed.failures === failures && running.size === 0;
    const ended = await this.type(words);
    const { exit, steps, problem, decided, isCalm } = ended;
    const hasReachedGoal = steps === 0 && decided?.decision.situation === 'healthy';
    demand(!hasReachedGoal || problem?.rule !== 'hosts-changed', 'repeatable', 'a healthy cluster counts as drift');
    if (!isSameState || !isCalm || steps > 0 || !REFUSALS.includes(exit)) return ended;
    const hasFailed = printed.exit !== EXIT.ok && printed.words.includes('--execute');
    // A preview has done its work if it asks a question or shows an obstacle.
    const isShown = decided !== undefined && !words.includes('--execute');
    const isQuestion = isShown || (hasFailed && decided?.decision.conflict != null);
    // The command that puts an interrupted drill right goes on to ask for the confirmation of a new one.
    const isNewDrill = idOf(words) === 'drill run' && exit === EXIT.usage && printed.exit === EXIT.partial;
    const isExplained = hasFailed ? this.isStillBroken(ended) : !printed.isCalm || isAnnounced(printed, ended);
    demand(
      isQuestion || isExplained || mustWait(ended) || isNewDrill,
      'next-accepted',
      `the printed command is refused: ${problem?.message}`,
    );
    return ended;
  }

  /** Executes a command as its preview says. */
  async previewAndExecute(words: readonly string[]): Promise<Ended> {
    const preview = await this.type(words);
    const next = preview.next.find((each) => each.includes('--execute'));
    return preview.exit === EXIT.ok && next !== undefined ? this.follow(preview, next) : preview;
  }

  /** Puts right what a command has complained of, or else what has failed. Returns false if there is nothing. */
  mend({ problem }: Ended): boolean {
    const { stage } = this;
    if (problem?.rule === 'peers-unreachable') return this.reconnect();
    if (problem?.rule === 'start-cannot-help' && this.restartStalled()) return true;
    if (problem?.rule !== 'joins-other-cluster' && problem?.rule !== 'name-in-use') return this.unrest.mend();
    stage.disturb('the settings are corrected', () => {
      for (const machine of stage.world.machines) {
        machine.settings.delete(JOINS_THROUGH);
        machine.configuredName = machine.name;
      }
    });
    return true;
  }

  reconnect(): boolean {
    const cut = this.stage.world.machines.filter(({ isCut }) => isCut);
    if (cut.length === 0) return false;
    this.stage.disturb('the network is repaired', () => {
      for (const machine of cut) machine.isCut = false;
    });
    return true;
  }

  /** Such a server can also be replaced, unless the majority needs it. */
  private restartStalled(): boolean {
    const { world } = this.stage;
    const stalled = world.machines.find(({ isStalled }) => isStalled);
    if (stalled === undefined || world.machines.every(({ leader }) => leader !== null)) return false;
    this.stage.disturb(`${stalled.name} is restarted`, () => {
      world.stop(stalled);
      world.start(stalled);
    });
    return true;
  }

  private async awaitOthers(): Promise<void> {
    const { running, scheduler } = this.stage;
    if (running.size === 0) await scheduler.sleep(HOOK_MS);
    while (running.size > 0) await scheduler.sleep(scheduler.stretch(5000));
  }

  /**
   * A command that has failed prints itself, for when the cause is put right. Until then it may be refused, but only
   * for that cause. While a member is still down or cut off, that includes a repair which needs a new confirmation.
   */
  private isStillBroken({ problem, words, exit }: Ended): boolean {
    const rule = problem?.rule ?? '';
    const isKeptAway = this.stage.world.machines.some(
      ({ name, isOn }) => !isOn && name === withoutAlias(flagIn(words, '--keep') ?? ''),
    );
    const needsConsent = rule === 'hosts-changed' || (exit === EXIT.usage && !words.includes('--confirm'));
    const lasts = this.unrest.lasts || this.stage.world.machines.some(({ isCut }) => isCut);
    return LASTING_CAUSES.includes(rule) || (lasts && (needsConsent || isKeptAway));
  }

  /** A command whose goal holds exits with 0, changes nothing, and says so. */
  private async repeat({ words }: Ended): Promise<void> {
    const wasAlone = this.stage.running.size === 0;
    const { exit, steps, data, screen, isCalm, problem } = await this.run(words);
    if (!isCalm || !wasAlone || exit === null || this.stage.running.size > 0) return;
    demand(exit === EXIT.ok, 'repeatable', `the repeated command exits with ${exit}: ${problem?.message}`);
    const { changed } = data as { changed: boolean };
    demand(steps === 0 && !changed, 'repeatable', 'the repeated command changes something');
    demand(screen().includes('ALREADY'), 'repeatable', `the repeated command says ${screen().split('\n')[0]}`);
  }
}
