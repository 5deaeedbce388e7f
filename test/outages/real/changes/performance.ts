// One story from its first command to its verdict.
import { EXIT } from '../../../../src/engine/errors.ts';
import { pause } from '../../../helpers/pause.ts';
import { LENIENT } from '../../../hosts/drill-on-bed.ts';
import { quote, type Running } from '../../../hosts/bed/processes.ts';
import type { Judgement } from '../judge.ts';
import { findRefusal } from '../robot.ts';
import { holdsWithin } from '../stage.ts';
import { judgeChange } from './judge.ts';
import type { Site } from './site.ts';
import { type ChangeStory, isRecovery } from './story.ts';
import { isExecution, type Person, Team, type Typed } from './team.ts';
import { Witness } from './witness.ts';

const ROUNDS = 4;
const BLINK_MS = 5000;
const SETTLE_MS = 8000;
const LEASE_MS = 17_000;
const HANDOVERS: readonly ChangeStory['event'][] = ['handover', 'stale', 'renamed'];
const SOURCE = 3;
const MEMBERS_AFTER: Partial<Record<ChangeStory['change'], number[]>> = { move: [1, 2, 4], remove: [1, 2] };

export class Performance {
  private readonly witness: Witness;
  private readonly team: Team;
  /** The event, from the moment at which it has begun. */
  private event: Promise<void> | null = null;
  private hostOff: number | null = null;
  private wasHostNamed: boolean | null = null;
  private rivalLine = '';
  private processes: readonly string[] = [];

  /** @param site Must have been prepared for the story. */
  constructor(
    private readonly site: Site,
    private readonly story: ChangeStory,
  ) {
    this.witness = new Witness(site);
    this.team = new Team(site, this.witness, story);
  }

  get trail(): readonly string[] {
    return this.team.trail;
  }

  /** @throws If the story cannot be set up. */
  async play(): Promise<Judgement> {
    const { site, story, team, witness } = this;
    let isFinished: boolean;
    try {
      isFinished = await this.operate();
    } finally {
      await witness.end();
    }
    const { history, questions, announced } = team;
    const missing = await site.listMissing();
    site.note(`${site.listAcknowledged().length} keys were acknowledged, and ${missing.length} are missing`);
    const { harms } = witness;
    const { wasHostNamed } = this;
    return judgeChange({ story, history, questions, announced, missing, harms, isFinished, wasHostNamed });
  }

  private async operate(): Promise<boolean> {
    const { site, story, team } = this;
    if (story.change === 'restart' || story.change === 'hook') this.processes = await site.listProcesses();
    if (story.change === 'undo') await this.interruptRecovery();
    const [line] = await Promise.all([
      this.preview('alice', await this.chooseCommand()),
      story.event === 'rival' && this.prepareRival(),
    ]);
    this.at(story.step, (subject) => {
      team.trail.push(`<${story.event}>`);
      this.event = this.strike(subject);
      this.event.catch(() => undefined);
    });
    const first = await team.type('alice', line);
    if (this.event === null) throw new Error(`The command has ended with ${first.code} before the step ${story.step}.`);
    await this.event;

    if (story.event === 'sleep' && (await this.isReached(SETTLE_MS))) return true;
    if (story.event === 'kill') return this.persist('alice', await team.type('alice', line));
    if (!HANDOVERS.includes(story.event)) return this.persist('alice', first);
    const isFinished = await this.persist('bob', await this.followDoctor('bob'));
    if (story.event !== 'stale' || !isFinished) return isFinished;
    await pause(2000);
    const repeated = await team.type('alice', line);
    if (isRecovery(story)) await team.type('alice', 'raft-inspector recover undo --execute');
    return repeated.code === EXIT.ok && this.isReached(SETTLE_MS);
  }

  private async chooseCommand(): Promise<string> {
    const { site, story, team } = this;
    switch (story.change) {
      case 'recover':
      case 'lossy':
        return team.onCluster('recover run');
      case 'undo':
        return 'raft-inspector recover undo';
      case 'rebuild':
      case 'move':
        return team.onCluster(`member replace ${site.name(3)} ${site.name(story.change === 'move' ? 4 : 3)}`);
      case 'remove':
        return team.onCluster(`member remove ${site.memberName(3)}`);
      case 'restart':
      case 'hook':
        return team.onCluster(`upgrade plan ${await site.planFlags(story.change === 'hook')} -o plan.yaml`);
      case 'drill':
        await site.start('alice', `printf %s ${quote(`scenario: quorum-loss-3\n${LENIENT}`)} >drill.yaml`).ended;
        return team.onCluster('drill run drill.yaml');
    }
  }

  private async preview(who: Person, line: string): Promise<string> {
    const { answer, execution } = await this.team.preview(who, line);
    if (execution === null) throw new Error(`There is nothing to execute: ${findRefusal(answer)?.message}`);
    if (answer.findings.some(({ rule }) => rule === 'still-running')) {
      this.team.trail.push('<stop>');
      this.witness.expectFailure(3);
      await this.site.kill(3);
    }
    return execution;
  }

  /** Carol repairs a broken cluster, and restarts a sound one. She knows of no spare host. */
  private async prepareRival(): Promise<void> {
    const { site, story, team } = this;
    const isBroken = isRecovery(story) || story.change === 'rebuild';
    const command = isBroken ? 'recover run' : `upgrade plan ${await site.planFlags(true)} -o rival.yaml`;
    this.rivalLine = await this.preview('carol', team.onCluster(command).replace(`,${site.name(4)}`, ''));
  }

  private async interruptRecovery(): Promise<void> {
    const { team } = this;
    const line = await this.preview('alice', team.onCluster('recover run'));
    this.at('start2', () => void team.running?.killGroup());
    await team.type('alice', line);
  }

  /** Acts once, if Alice's command is running when this step is recorded. */
  private at(step: string, act: (subject: number | undefined) => void): void {
    const { site, team, witness } = this;
    const from = witness.steps.length;
    const verb = `${step.slice(0, -1)} `;
    witness.onStep = ({ record, text }) => {
      const alike = witness.steps.slice(from).filter((each) => each.record === record && each.text.startsWith(verb));
      if (alike.length < Number(step.at(-1)) || team.running?.hasEnded !== false) return;
      witness.onStep = null;
      act(site.hosts.find((n) => text.includes(site.name(n))));
    };
  }

  private async strike(subject = SOURCE): Promise<void> {
    const { site, story, team, witness } = this;
    const other = subject === 1 ? 2 : 1;
    site.note(`event: ${story.event}`);
    switch (story.event) {
      case 'crash':
      case 'blink':
        witness.expectFailure(other);
        await site.kill(other);
        return story.event === 'blink' ? pause(BLINK_MS).then(() => site.revive(other)) : undefined;
      case 'power':
        witness.expectFailure(other);
        this.hostOff = other;
        return site.powerOff(other);
      case 'reboot':
      case 'source-reboot': {
        const n = story.event === 'reboot' ? subject : SOURCE;
        witness.expectFailure(n);
        return site.powerOff(n).then(() => site.powerOn(n));
      }
      case 'return':
        return site.powerOn(1);
      case 'source-restart':
        witness.expectFailure(SOURCE);
        return site.restart(SOURCE);
      case 'kill':
      case 'handover':
      case 'stale':
      case 'renamed':
        return void (await team.running?.killGroup());
      case 'nap':
      case 'sleep':
        return this.suspend(team.running!);
      case 'rival': {
        const { running } = team;
        const { data } = await team.type('carol', this.rivalLine);
        if (data?.changed === true && running?.hasEnded === false) witness.harms.push('two changes have run at once');
      }
    }
  }

  /** A command that a colleague has overtaken has to end at once, and to say so. */
  private async suspend(running: Running): Promise<void> {
    const { site, story, team, witness } = this;
    void running.killGroup('SIGSTOP');
    await pause(LEASE_MS);
    const typed = team.history.length;
    if (story.event === 'sleep') await this.persist('bob', await this.followDoctor('bob'));
    const isOvertaken = team.history.slice(typed).some(({ data }) => data?.changed === true);
    const look = async (): Promise<string> => JSON.stringify([await site.listProcesses(), await site.readRecords()]);
    const before = isOvertaken && (await look());
    team.trail.push('<wake>');
    const { code, stdout } = await running.killGroup('SIGCONT');
    if (!isOvertaken) return;
    if ((await look()) !== before) witness.harms.push('the woken command has changed a server or a record');
    else if (code !== EXIT.unreachable || !/taken over by \S+@/.test(stdout))
      witness.harms.push(`the woken command exits with ${code}, and does not say who has taken over`);
  }

  /** Goes on until a command has succeeded and the goal holds. */
  private async persist(who: Person, first: Typed): Promise<boolean> {
    const { story, team } = this;
    let last = first;
    for (let round = 0; !last.hasTimedOut; round++) {
      if (last.code === EXIT.ok && last.line.includes(' recover undo'))
        last = await team.carryOut(
          who,
          last.next.find((each) => each.includes(' recover run')) ?? team.onCluster('doctor'),
        );
      const isContent = last.code === EXIT.ok || !isExecution(last.line);
      if (isContent && (await this.isReached(last.code === EXIT.ok ? SETTLE_MS : 0))) return true;
      if (round === ROUNDS || (last.code === EXIT.ok && last.line.includes(' doctor '))) break;
      const again = last.code === EXIT.ok ? undefined : last.next.find((each) => each.startsWith('raft-inspector '));
      // The same command cannot help while another server is down.
      const isDown = (await this.switchOn(last)) || (story.event === 'crash' && round === 0);
      last =
        again !== undefined && !isDown && round % 2 === 0
          ? await team.carryOut(who, again)
          : await this.followDoctor(who);
    }
    return false;
  }

  /** A person brings the host back, once a command has ended without it. */
  private async switchOn(last: Typed): Promise<boolean> {
    const { site, hostOff } = this;
    if (hostOff === null) return false;
    this.hostOff = null;
    this.wasHostNamed = JSON.stringify([last.error, last.findings]).includes(site.name(hostOff));
    this.team.trail.push('<power-on>');
    await site.powerOn(hostOff);
    await site.revive(hostOff);
    return true;
  }

  /** Carries out what `doctor` prints. If a server has failed, its repair comes before a planned change. */
  private async followDoctor(who: Person): Promise<Typed> {
    const { story, team } = this;
    let last = await team.type(who, team.onCluster('doctor', who));
    const isPlanned = (line: string): boolean => /^raft-inspector (member|upgrade) /.test(line);
    const isHandedOver = HANDOVERS.includes(story.event) || story.event === 'sleep';
    const lines = isHandedOver ? last.next : last.next.toSorted((a, b) => Number(isPlanned(a)) - Number(isPlanned(b)));
    for (const line of lines) {
      last = await team.carryOut(who, line);
      if (isPlanned(line) && last.code === EXIT.ok) break;
    }
    return last;
  }

  private isReached(withinMs: number): Promise<boolean> {
    const { site, story, witness, processes } = this;
    const members = MEMBERS_AFTER[story.change] ?? [1, 2, 3];
    return witness.withoutWrites(() =>
      holdsWithin(withinMs, async () => {
        if (!(await site.isWhole(members))) return false;
        return processes.length === 0 || (await site.listProcesses()).every((each, at) => each !== processes[at]);
      }),
    );
  }
}
