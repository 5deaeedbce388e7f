// Plays a story, and then follows what the tool says, round after round, as an operator who knows where the data is.
import type { Decided } from '../../../src/engine/cluster/situation/decide.ts';
import { type Decision, hostsWith } from '../../../src/engine/cluster/situation/decision.ts';
import type { CourseFacts } from '../../../src/engine/cluster/situation/facts.ts';
import { InspectorError, RefusedError } from '../../../src/engine/errors.ts';
import { formatCommand } from '../../../src/engine/model/command.ts';
import { Prng } from '../../sim/prng.ts';
import { drawStory, type EventKind, formatStory, type PodEventKind, type Story } from '../story.ts';
import {
  acknowledgedOn,
  areEqual,
  checkAgreement,
  checkStops,
  demand,
  type Promised,
  Violation,
  watchRun,
} from './checks.ts';
import { executeRun, previewRun, runDoctor } from './commands.ts';
import { playStory } from './events.ts';
import { bringBack, switchOffLostNodes } from './pods.ts';
import { listMembers } from './present.ts';
import { type Machine, type ProductName, World } from './world.ts';

const PRODUCTS: readonly ProductName[] = ['etcd', 'consul', 'vault', 'nomad'];
const ROUNDS = 8;
const NO_FLAGS: Flags = { keep: null, replace: [], selfAddress: null, overrides: [] };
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

type Flags = CourseFacts['flags'];

export interface Outcome {
  readonly title: string;
  readonly trail: string[];
  /** What a person had to decide. Repairing a network is not counted. */
  readonly questions: string[];
  /** Choices between histories, one of which held every acknowledged write. */
  needlessQuestions: number;
  /** Starts and replacements that named writes at risk, although every acknowledged write survived. */
  needlessWarnings: number;
  /** The same for the note that a log could not be compared. */
  needlessNotes: number;
  isRepaired: boolean;
  violation: { promise: Promised; message: string } | null;
}

export async function simulate(
  seed: number,
  story: Story<PodEventKind> = drawStory(seed),
  product = PRODUCTS[seed % 4]!,
): Promise<Outcome> {
  const world = new World(product, story.size, Prng.fromSeed(String(seed)).split('world'), story.inPods);
  const { isCompacted } = playStory(world, story);
  const operator = new Operator(world, story, `${product} ${seed} ${formatStory(story)}`);
  const { outcome } = operator;
  try {
    await operator.repair();
    // What was out of reach comes back after the repair, and must not split the cluster.
    if (bringBack(world)) await operator.repairAfterReturn();
    const faults = story.events.filter(({ kind, host }) => host > 0 && kind !== 'start');
    if (faults.length === 1 && story.size > 1 && story.inPods !== true) {
      demand(outcome.questions.length === 0, 'no-needless-alarm', 'a single fault has led to a question');
      const isPlain = HARMLESS.includes(faults[0]!.kind) && !isCompacted;
      demand(
        !isPlain || outcome.needlessWarnings + outcome.needlessNotes === 0,
        'no-needless-alarm',
        'a single fault has led to a warning',
      );
    }
  } catch (error) {
    if (!(error instanceof Violation)) throw new Error(`${outcome.title} has failed`, { cause: error });
    outcome.violation = { promise: error.promise, message: error.message };
  }
  return outcome;
}

class Operator {
  readonly outcome: Outcome;
  private failedStarts: readonly string[] = [];

  constructor(
    private readonly world: World,
    private readonly story: Story<PodEventKind>,
    title: string,
  ) {
    this.outcome = {
      title,
      trail: [],
      questions: [],
      needlessQuestions: 0,
      needlessWarnings: 0,
      needlessNotes: 0,
      isRepaired: false,
      violation: null,
    };
  }

  async repair(): Promise<void> {
    const { world, outcome } = this;
    const slow = world.machines.filter(({ misses }) => misses > 0);
    const slowly = <T>(command: () => Promise<T>): Promise<T> => {
      for (const machine of slow) machine.misses = 1;
      return command();
    };
    await checkStops(world);
    for (let round = 0; round < ROUNDS; round++) {
      const { diagnosis, next } = await slowly(() => runDoctor(world));
      outcome.trail.push(`doctor: ${diagnosis?.cause ?? 'well'} ${diagnosis?.servers.join() ?? ''}`);
      const preview = await slowly(() => this.preview(NO_FLAGS));
      slow.length = 0;
      checkAgreement(diagnosis, preview.decision);
      if (preview.decision.conflict === null && preview.decision.hosts.every(({ action }) => action === 'keep'))
        return this.finish();
      // Half of the operators try the run before they look at the network.
      if (
        diagnosis?.cause === 'cut-off' &&
        (round > 0 || preview.decision.conflict !== null || world.chance.chance(0.5)) &&
        this.reconnect()
      )
        continue;
      demand(next.length > 0, 'ends', 'doctor prints no command');
      const replace = /--replace (\S+)/.exec(formatCommand(next.at(-1)!))?.[1]?.split(',');
      const flags = replace === undefined ? NO_FLAGS : { ...NO_FLAGS, replace };
      if (!(await this.follow(flags === NO_FLAGS ? preview : await this.preview(flags), flags))) return;
    }
    demand(false, 'ends', `it is not repaired after ${ROUNDS} rounds`);
  }

  async repairAfterReturn(): Promise<void> {
    demand(this.world.leaders.length <= 1, 'serving-majority', 'the pods that have returned serve a second cluster');
    this.outcome.isRepaired = false;
    await this.repair();
  }

  private reconnect(): boolean {
    const cut = this.world.machines.filter(({ isCut }) => isCut);
    for (const machine of cut) machine.isCut = false;
    this.world.settle();
    return cut.length > 0;
  }

  private finish(): void {
    const { reachable, leaders, isEtcd } = this.world;
    demand(
      leaders.length === 1 && reachable.every(({ leader }) => leader !== null),
      'ends',
      'nothing is left to do, and not all hosts serve',
    );
    demand(!isEtcd || areEqual(reachable), 'equal-members', 'nothing is left to do, and the members differ');
    this.outcome.isRepaired = true;
  }

  private async preview(flags: Flags): Promise<Decided> {
    const decided = await previewRun(this.world, flags, this.failedStarts);
    const { situation, summary, hosts, loss } = decided.decision;
    this.outcome.trail.push(
      `${situation}${flags === NO_FLAGS ? '' : ` with ${JSON.stringify(flags)}`}: ${summary}`,
      `  ${hosts.map(({ host, action, found }) => `${host} ${action} (${found})`).join('; ')}`,
      `  loss ${loss.verdict}. ${loss.lines.join(' ')}`,
    );
    return decided;
  }

  /** Executes a preview, or answers its question first. Returns false if only a backup can help. */
  private async follow({ decision, forecast }: Decided, flags: Flags): Promise<boolean> {
    const refusal = decision.conflict ?? forecast.obstacles[0];
    if (refusal !== undefined && this.prefersReturn(refusal, decision)) return bringBack(this.world);
    if (refusal !== undefined) {
      const answered = this.answer(refusal, decision, flags);
      if (answered === null) return false;
      demand(JSON.stringify(answered) !== JSON.stringify(flags), 'ends', `there is no way past: ${refusal.message}`);
      return this.follow(await this.preview(answered), answered);
    }
    const { world, outcome } = this;
    const changed = world.machines.filter(({ name }) => !hostsWith(decision, 'keep').includes(name));
    const isAwaited = ({ name, isStalled, leader }: Machine): boolean =>
      isStalled && leader !== null && hostsWith(decision, 'start').includes(name);
    demand(changed.length === 0 || !changed.every(isAwaited), 'ends', 'the run only waits');
    const check = watchRun(world, decision, flags.keep !== null || flags.overrides.length > 0);
    const { health, failedStarts } = await executeRun(world, decision);
    this.failedStarts = failedStarts;
    outcome.trail.push(`executed: ${health?.verdict ?? 'a step has failed'} ${failedStarts.join()}`);
    check(health);
    const isWhole = acknowledgedOn(world, world.leaders).length === world.ledger.length;
    if (!isWhole || decision.source !== null || decision.loss.verdict === 'none') return true;
    if (decision.atRisk.some(({ writes }) => writes.isKnown)) outcome.needlessWarnings += 1;
    else outcome.needlessNotes += 1;
    return true;
  }

  /** An operator scales back, and starts kubelets if told to. Half of the others switch the lost nodes off instead. */
  private prefersReturn({ hint }: InspectorError, { dispute }: Decision): boolean {
    if (dispute?.about !== 'nodes') return dispute?.about === 'scale';
    if (!hint.includes('--override') || this.world.chance.chance(0.5)) return true;
    switchOffLostNodes(this.world);
    return false;
  }

  private answer(refusal: InspectorError, { dispute }: Decision, flags: Flags): Flags | null {
    const { world, outcome } = this;
    const rule = refusal instanceof RefusedError ? refusal.rule : 'no-source';
    outcome.questions.push(rule);
    const score = (machine: Machine): number =>
      2 * acknowledgedOn(world, [machine]).length + Number(machine.leader !== null);
    const [best] = world.reachable.filter(({ disk }) => disk?.damage === null).toSorted((a, b) => score(b) - score(a));
    const [, keep, givenUp] = /add --keep (\S+) --replace (\S+)/.exec(refusal.hint) ?? [];
    if (keep !== undefined) return { ...flags, keep, replace: givenUp!.split(',') };
    if (rule === 'no-source') {
      demand(best === undefined || score(best) === 0, 'ends', `it asks for a backup, although ${best?.name} is intact`);
      return null;
    }
    if (rule === 'hosts-disagree')
      demand(
        this.story.inPods === true || this.story.events.some(({ kind }) => FORKING.includes(kind)),
        'no-needless-alarm',
        'there is only one history',
      );
    if (dispute?.about === 'states') {
      const odd = world.machines.filter((machine) => machine.leader !== null && !areEqual([machine, machine.leader]));
      demand(odd.length > 0, 'no-needless-alarm', 'the members are equal');
      // If the others are no majority without them, the way out is a snapshot of the right member.
      const { failuresTolerated } = listMembers(world, odd[0]!.leader!);
      return odd.length <= failuresTolerated ? { ...flags, replace: odd.map(({ name }) => name) } : null;
    }
    const [, flag, word = ''] = /add --(keep|override|replace) ([\w<>-]+)/.exec(refusal.hint) ?? [];
    if (flag === 'override') return { ...flags, overrides: [...new Set([...flags.overrides, word])] };
    if (flag === 'replace') return { ...flags, replace: [...new Set([...flags.replace, word])] };
    if (flag !== 'keep') return flags;
    if (best === undefined) return null;
    const isServed =
      world.leaders.length === 1 &&
      acknowledgedOn(world, world.leaders).length === acknowledgedOn(world, world.reachable).length;
    if (isServed) outcome.needlessQuestions += 1;
    return { ...flags, keep: word === '<host>' ? best.name : word };
  }
}
