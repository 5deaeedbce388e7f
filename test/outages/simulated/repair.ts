// Follows what `doctor` and `recover run` say, round after round, as an operator who knows where the data is.
import { type Decision, hostsWith } from '../../../src/engine/cluster/situation/decision.ts';
import { EXIT, type InspectorError, RefusedError } from '../../../src/engine/errors.ts';
import { formatCommand } from '../../../src/engine/model/command.ts';
import type { Verdict } from '../../../src/engine/workflows/doctor/diagnose/diagnose.ts';
import { acknowledgedOn, areEqual, checkAgreement, demand } from './checks.ts';
import { runDoctor } from './doctor.ts';
import type { Operator } from './operator.ts';
import { bringBack, switchOffLostNodes } from './pods.ts';
import { listMembers } from './present.ts';
import type { Stage } from './stage.ts';
import { type Ended, idOf } from './terminal.ts';
import { ALIAS, type Machine, type World } from './world.ts';

const ROUNDS = 8;
const NO_FLAGS: Flags = { keep: null, replace: [], overrides: [] };

interface Flags {
  readonly keep: string | null;
  readonly replace: readonly string[];
  readonly overrides: readonly string[];
}

export interface Tally {
  /** What a person had to decide. Repairing a network or a setting is not counted. */
  readonly questions: string[];
  /** Choices between histories, one of which held every acknowledged write. */
  needlessQuestions: number;
  /** Starts and replacements that named writes at risk, although every acknowledged write survived. */
  needlessWarnings: number;
  /** The same for the note that a log could not be compared. */
  needlessNotes: number;
}

/** With `killed`, the operator has lost the command, and somebody has to go on. */
export type RepairEnd = 'repaired' | 'needs-backup' | 'killed';

export class Repair {
  private readonly stage: Stage;
  private readonly world: World;

  /** @param mayBeForked Whether the story can make a second history. */
  constructor(
    private readonly operator: Operator,
    private readonly tally: Tally,
    private readonly mayBeForked: boolean,
  ) {
    this.stage = operator.stage;
    this.world = operator.stage.world;
  }

  async run(): Promise<RepairEnd> {
    const { world, stage, operator } = this;
    const slow = world.machines.filter(({ misses }) => misses > 0);
    const slowly = <T>(command: () => Promise<T>): Promise<T> => {
      for (const machine of slow) machine.misses = 1;
      return command();
    };
    for (let round = 0; round < ROUNDS; round++) {
      const { changes } = stage;
      const { diagnosis, next } = await slowly(() => this.askDoctor());
      const preview = await slowly(() => this.preview(NO_FLAGS));
      slow.length = 0;
      const { decision } = preview.decided ?? {};
      // The stand-in for the checks of `doctor` reads no record, and so knows nothing of an interrupted run.
      const isComparable = decision !== undefined && changes === stage.changes && !stage.hadUnrest;
      if (isComparable) checkAgreement(diagnosis, decision);
      // Half of the operators try the run before they look at the network.
      const looks = round > 0 || decision?.conflict !== null || world.chance.chance(0.5);
      if (diagnosis?.cause === 'cut-off' && looks && operator.reconnect()) continue;
      demand(diagnosis === null || next.length > 0, 'ends', 'doctor prints no command');
      const replace =
        next.length === 0 ? undefined : /--replace (\S+)/.exec(formatCommand(next.at(-1)!))?.[1]?.split(',');
      const flags = replace === undefined ? NO_FLAGS : { ...NO_FLAGS, replace };
      const end = await this.follow(flags === NO_FLAGS ? preview : await this.preview(flags), flags);
      if (end !== null) return end;
    }
    demand(false, 'ends', `it is not repaired after ${ROUNDS} rounds`);
  }

  /** Types an old command again, and makes the choice that its refusal offers. */
  async repeat({ words }: Ended): Promise<void> {
    const { problem } = await this.operator.type(words);
    const [, keep] = /add --keep ([\w-]+)/.exec(problem?.hint ?? '') ?? [];
    if (keep !== undefined && !words.includes('--keep')) await this.operator.type([...words, '--keep', keep]);
  }

  /** Undoes the last run, and accepts a loss of writes only if it is stated. */
  async undo(flags: readonly string[]): Promise<void> {
    const { operator } = this;
    let ended = await operator.previewAndExecute(['recover', 'undo', ...flags]);
    for (let round = 0; round < 3 && ended.exit !== null && ended.next[0] !== undefined; round++)
      ended = await operator.follow(ended, ended.next[0]);
  }

  private async askDoctor(): Promise<Verdict> {
    const ask = async () => ({ data: await runDoctor(this.world), screen: () => [] });
    const verdict = (await this.operator.run(['doctor'], ask)).data as Verdict;
    this.stage.tell(`  ${verdict.diagnosis?.cause ?? 'well'} ${verdict.diagnosis?.servers.join() ?? ''}`);
    return verdict;
  }

  private preview({ keep, replace, overrides }: Flags): Promise<Ended> {
    const spell = (name: string): string => this.operator.spell(name);
    return this.operator.type([
      'recover',
      'run',
      ...this.operator.hosts,
      ...(keep === null ? [] : ['--keep', spell(keep)]),
      ...(replace.length === 0 ? [] : ['--replace', replace.map(spell).join()]),
      ...overrides.flatMap((rule) => ['--override', rule]),
    ]);
  }

  /** Executes a preview, or answers its question first. Returns null if another round is needed. */
  private async follow(preview: Ended, flags: Flags): Promise<RepairEnd | null> {
    const { operator, world, stage } = this;
    const { decided, exit, next, problem } = preview;
    const undo = next.find((words) => idOf(words) === 'recover undo');
    if (exit !== EXIT.ok && operator.mend(preview)) return null;
    if (undo !== undefined && (decided === undefined || world.chance.chance(0.3))) {
      await this.undo(undo.slice(2));
      return null;
    }
    const refusal = decided && (decided.decision.conflict ?? decided.forecast.obstacles[0]);
    if (decided === undefined || (exit !== EXIT.ok && refusal === undefined)) {
      demand(!preview.isCalm, 'ends', `there is no way past: ${problem?.message}`);
      return null;
    }
    if (refusal === undefined) return this.execute(preview, decided.decision);
    if (!preview.isCalm) return null;
    if (world.inPods && this.prefersReturn(refusal, decided.decision)) {
      stage.disturb('the nodes and the scale come back', () => bringBack(world));
      return null;
    }
    const answered = this.answer(refusal, decided.decision, flags);
    if (answered === null) return 'needs-backup';
    demand(JSON.stringify(answered) !== JSON.stringify(flags), 'ends', `there is no way past: ${refusal.message}`);
    return this.follow(await this.preview(answered), answered);
  }

  private async execute(preview: Ended, decision: Decision): Promise<RepairEnd | null> {
    const { operator, world, tally, stage } = this;
    const changed = world.machines.filter(({ name }) => !hostsWith(decision, 'keep').includes(name));
    const isAwaited = ({ name, isStalled, leader }: Machine): boolean =>
      isStalled && leader !== null && hostsWith(decision, 'start').includes(name);
    demand(changed.length === 0 || !changed.every(isAwaited), 'ends', 'the run only waits');
    const next = preview.next.find((words) => words.includes('--execute'));
    let ended = next === undefined ? preview : await operator.follow(preview, next);
    const again = ended.next.find((words) => idOf(words) === 'recover run' && words.includes('--execute'));
    if (ended.problem !== null && again !== undefined && stage.chance.chance(0.5))
      ended = await operator.follow(ended, again);
    if (ended.exit === null) return 'killed';
    if (ended.problem !== null) operator.mend(ended);
    if (decision.hosts.every(({ action }) => action === 'keep'))
      return preview.isCalm && preview.changes === stage.changes ? this.finish() : null;
    const isWhole = acknowledgedOn(world, world.leaders).length === world.ledger.length;
    if (!isWhole || decision.source !== null || decision.loss.verdict === 'none') return null;
    if (decision.atRisk.some(({ writes }) => writes.isKnown)) tally.needlessWarnings += 1;
    else tally.needlessNotes += 1;
    return null;
  }

  private finish(): 'repaired' {
    const { reachable, leaders, isEtcd } = this.world;
    demand(
      leaders.length === 1 && reachable.every(({ leader }) => leader !== null),
      'ends',
      'nothing is left to do, and not all hosts serve',
    );
    demand(!isEtcd || areEqual(reachable), 'equal-members', 'nothing is left to do, and the members differ');
    return 'repaired';
  }

  /** An operator scales back, and starts kubelets if told to. Half of the others switch the lost nodes off instead. */
  private prefersReturn(refusal: InspectorError, { dispute }: Decision): boolean {
    if (!(refusal instanceof RefusedError) || refusal.rule !== 'nodes-unreachable') return dispute?.about === 'scale';
    if (!refusal.hint.includes('--override') || this.world.chance.chance(0.5)) return true;
    this.stage.disturb('the lost nodes are switched off', () => switchOffLostNodes(this.world));
    return false;
  }

  private answer(refusal: InspectorError, { dispute }: Decision, flags: Flags): Flags | null {
    const { world, tally } = this;
    const rule = refusal instanceof RefusedError ? refusal.rule : 'no-source';
    const hint = refusal.hint.replaceAll(ALIAS, '');
    tally.questions.push(rule);
    const score = (machine: Machine): number =>
      2 * acknowledgedOn(world, [machine]).length + Number(machine.leader !== null);
    // The operator does not rename a server to keep the copy on it, and chooses the next best host.
    const isOut = ({ name }: Machine): boolean => rule === 'unknown-server' && name === flags.keep;
    const usable = world.reachable.filter((machine) => machine.disk?.damage === null && !isOut(machine));
    const [best] = usable.toSorted((a, b) => score(b) - score(a));
    if (best !== undefined && world.machines.some(isOut)) return { ...flags, keep: best.name };
    const [, keep, givenUp] = /add --keep (\S+) --replace (\S+)/.exec(hint) ?? [];
    if (keep !== undefined) return { ...flags, keep, replace: givenUp!.split(',') };
    if (rule === 'no-source') {
      demand(best === undefined || score(best) === 0, 'ends', `it asks for a backup, although ${best?.name} is intact`);
      return null;
    }
    if (rule === 'hosts-disagree')
      demand(this.mayBeForked || this.stage.hadUnrest, 'no-needless-alarm', 'there is only one history');
    if (dispute?.about === 'states') {
      const odd = world.machines.filter((machine) => machine.leader !== null && !areEqual([machine, machine.leader]));
      demand(odd.length > 0, 'no-needless-alarm', 'the members are equal');
      // If the others are no majority without them, the way out is a snapshot of the right member.
      const { failuresTolerated } = listMembers(world, odd[0]!.leader!);
      return odd.length <= failuresTolerated ? { ...flags, replace: odd.map(({ name }) => name) } : null;
    }
    const [, flag, word = ''] = /add --(keep|override|replace) ([\w<>-]+)/.exec(hint) ?? [];
    if (flag === 'override') return { ...flags, overrides: [...new Set([...flags.overrides, word])] };
    if (flag === 'replace') return { ...flags, replace: [...new Set([...flags.replace, word])] };
    if (flag !== 'keep') return flags;
    if (best === undefined) return null;
    const isServed =
      world.leaders.length === 1 &&
      acknowledgedOn(world, world.leaders).length === acknowledgedOn(world, world.reachable).length;
    if (isServed) tally.needlessQuestions += 1;
    return { ...flags, keep: word === '<host>' ? best.name : word };
  }
}
