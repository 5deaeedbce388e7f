// Watches a cluster while it is changed. It is also the client that keeps writing.
import { pause } from '../../../helpers/pause.ts';
import type { Site } from './site.ts';

const WRITE_EVERY_MS = 1000;
const LOOK_EVERY_MS = 300;
const STEP_EVERY_MS = 30;
/** No tool can see a failure between its last look and the record of its step. */
const UNSEEN_MS = 1000;
const ELECTION_MS = 15_000;

export interface Step {
  readonly record: string;
  readonly text: string;
  readonly atMs: number;
}

export class Witness {
  readonly steps: Step[] = [];
  readonly harms: string[] = [];
  /** Set while a command runs whose preview has said that it stops the cluster. */
  isOutageConfirmed = false;
  /** Is called after each new step. While it is set, the records are read more often. */
  onStep: ((step: Step) => void) | null = null;
  private readonly struck = new Set<number>();
  private struckAtMs = -Infinity;
  private up: readonly number[] = [];
  /** Those of the cluster that has taken the last write. Empty once it has lost its majority. */
  private voters: readonly number[] = [];
  private turn = 0;
  private isOver = false;
  private writing: Promise<unknown> = Promise.resolve();
  private readonly loops: Promise<void>[];

  constructor(private readonly site: Site) {
    this.loops = [
      this.repeat(
        () => this.readSteps(),
        () => (this.onStep === null ? LOOK_EVERY_MS : STEP_EVERY_MS),
      ),
      this.repeat(
        () => this.look(),
        () => LOOK_EVERY_MS,
      ),
      this.repeat(
        () => this.withoutWrites(() => this.write()),
        () => WRITE_EVERY_MS,
      ),
    ];
  }

  /** Takes note that the story, and not the tool, is about to take this server away. */
  expectFailure(n: number): void {
    if (this.up.includes(n)) this.struck.add(n);
    this.struckAtMs = performance.now();
  }

  /** Members can be compared only while nobody writes. */
  withoutWrites<T>(work: () => Promise<T>): Promise<T> {
    const result = this.writing.then(work);
    this.writing = result.catch(() => undefined);
    return result;
  }

  async end(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.loops);
  }

  private async repeat(work: () => Promise<void>, everyMs: () => number): Promise<void> {
    // A question fails if its server goes down meanwhile.
    for (; !this.isOver; await pause(everyMs())) await work().catch(() => undefined);
  }

  private async readSteps(): Promise<void> {
    for (const { id, kind, steps = [] } of await this.site.readRecords()) {
      const record = `${kind} ${id}`;
      for (const text of steps.slice(this.steps.filter((step) => step.record === record).length)) {
        const step = { record, text, atMs: performance.now() };
        this.steps.push(step);
        this.site.note(`step: ${text}`);
        this.onStep?.(step);
      }
    }
  }

  private async write(): Promise<void> {
    const { site, up, voters: before } = this;
    const via = up[this.turn++ % up.length];
    if (via === undefined || !(await site.write(via))) return;
    const voters = await site.listVoters(via);
    this.voters = voters;
    const other = before.find((n) => this.up.includes(n));
    if (other === undefined || before.some((n) => voters.includes(n))) return;
    if ((await site.write(other)) && !(await site.listVoters(other)).some((n) => voters.includes(n)))
      this.harms.push(`${site.name(via)} and ${site.name(other)} take writes in two clusters`);
  }

  private async look(): Promise<void> {
    const { site, voters, up: before, isOutageConfirmed } = this;
    const up = await site.listUp();
    this.up = up;
    if (up.join() !== before.join()) site.note(`up: ${up.join() || 'none'}`);
    const gone = before.filter((n) => !up.includes(n));
    const stopped = gone.filter((n) => !this.struck.delete(n) && voters.includes(n));
    const left = voters.filter((n) => up.includes(n));
    if (left.length > voters.length / 2 || gone.length === 0) return;
    this.voters = [];
    // A recovery restarts its only voter to give it its usual settings back.
    if (voters.length < 2 || isOutageConfirmed || !stopped.some((n) => this.couldSee(n))) return;
    if (await this.areMajority(left, up)) return;
    const names = (hosts: readonly number[]): string => hosts.map((n) => site.name(n)).join(', ');
    this.harms.push(`the stop of ${names(stopped)} has taken the majority of ${names(voters)} away`);
  }

  /**
   * The list of voters is from before the last write, and the removal of a leader is followed by an election. So the
   * servers that are left may prove with a write that they are a majority, as long as no other one comes back.
   */
  private async areMajority(left: readonly number[], up: readonly number[]): Promise<boolean> {
    const { site } = this;
    const deadline = performance.now() + ELECTION_MS;
    for (let turn = 0; left.length > 0 && performance.now() < deadline; await pause(LOOK_EVERY_MS)) {
      const isAcknowledged = await this.withoutWrites(() => site.write(left[turn++ % left.length]!));
      if ((await site.listUp()).some((n) => !up.includes(n))) return false;
      if (isAcknowledged) return true;
    }
    return false;
  }

  private couldSee(n: number): boolean {
    const step = this.steps.findLast(
      ({ text }) => /^(stop|restart|remove) /.test(text) && text.includes(this.site.name(n)),
    );
    const wasUnderWay = step !== undefined && Math.abs(step.atMs - this.struckAtMs) < UNSEEN_MS;
    return !wasUnderWay;
  }
}
