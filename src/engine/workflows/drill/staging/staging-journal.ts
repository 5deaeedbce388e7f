import fs from 'node:fs';
import path from 'node:path';
import { CheckFailedError, RefusedError } from '../../../errors.ts';
import type { ClusterKind } from '../../../live/cluster.ts';
import { cutHexNameFor, hexNameFor } from '../../../model/file-names.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import { forgetCommand, lastWordsOf, runOnce, standingOf } from '../../steps/command-once.ts';
import { type RunEvent, RunJournal } from '../../steps/run-journal.ts';

/** A member as the operator's commands know it, from their environment. */
export interface HookedMember {
  /** As `member list` shows it. */
  readonly name: string;
  readonly id: string;
}

/** A member that was stopped, and what starts it. */
interface StoppedMember {
  readonly member: HookedMember;
  readonly start: string;
  readonly cwd: string;
}

/** Where keys of a drill are: `<prefix>1` to `<prefix><upTo>`. */
export interface DrillKeys {
  readonly kind: ClusterKind;
  readonly clusterId: string;
  /** Of the drill, as the cluster knows it while it runs. */
  readonly runId: string;
  readonly prefix: string;
  readonly upTo: number;
}

interface StagingEvent extends RunEvent {
  readonly event: 'stop' | 'started' | 'keys' | 'removed';
  readonly member?: HookedMember;
  /** The command that starts the member, and where it was given: the next run may be about another cluster. */
  readonly start?: string;
  readonly cwd?: string;
  readonly keys?: DrillKeys;
  /** `stop`: how the files of its commands are named. Left out by earlier versions, which shortened the id. */
  readonly fileName?: string;
}

/** Commands through `sh -c`; they are told of the member in their environment. */
export interface Hooks {
  readonly stop: string;
  readonly start: string;
}

/** All staging drills of one history directory share a journal: at most one of them runs. */
const PLAN_ID = 'staging';
const HOOK_MS = 5 * 60_000;
const ATTEMPTS = 3;
const AGAIN_MS = 2000;

/**
 * Which members a drill on a running cluster has stopped, and which keys it wrote: noted before either is done, so that
 * the next run can take back what one that was killed left behind.
 */
export class StagingJournal extends RunJournal<StagingEvent> {
  /** @throws {RefusedError} `drill-running`. @throws {UsageError} When the directory cannot be written. */
  constructor(history: string) {
    super(
      path.join(history, PLAN_ID),
      PLAN_ID,
      (holder) =>
        new RefusedError(
          'drill-running',
          `another drill on a running cluster is under way (${holder})`,
          'Wait for it, or stop it with Ctrl-C: it starts again what it has stopped',
        ),
    );
  }

  /** Members that were stopped and are not known to be started, with the command that does it. */
  stopped(): StoppedMember[] {
    const down = new Map<string, StoppedMember>();
    for (const { event, member, start = '', cwd = '.' } of this.events) {
      if (event === 'stop' && member !== undefined) down.set(member.id, { member, start, cwd });
      if (event === 'started' && member !== undefined) down.delete(member.id);
    }
    return [...down.values()];
  }

  /** Keys that are still there; null: none. */
  keys(): DrillKeys | null {
    const last = this.events.findLast(({ event }) => event === 'keys' || event === 'removed');
    return last?.keys ?? null;
  }

  noteKeys(keys: DrillKeys): void {
    this.add({ event: 'keys', keys });
  }

  noteRemoved(): void {
    this.add({ event: 'removed' });
  }

  /** @throws {CheckFailedError} When the command fails. The member counts as stopped from before it begins. */
  async stop(member: HookedMember, hooks: Hooks): Promise<void> {
    const [cwd, fileName] = [process.cwd(), hexNameFor(member.id)];
    for (const what of ['stop', 'start']) forgetCommand(path.join(this.directory, `${what}-${fileName}`));
    this.add({ event: 'stop', member, start: hooks.start, cwd, fileName });
    await this.run('stop', member, hooks.stop, cwd);
  }

  /**
   * Starts a member with the command that was noted when it was stopped, and a few times if need be. A stop command
   * that is still at work is waited for.
   * @param other Tried where that one fails: it may have been mended since.
   * @throws {CheckFailedError} When it fails each time.
   */
  async start(member: HookedMember, other?: string): Promise<void> {
    let down = this.stopped().find((stopped) => stopped.member.id === member.id);
    if (down === undefined) return;
    await this.endOfStop(member);
    if (other !== undefined && other !== down.start) {
      const hasStarted = await this.run('start', member, down.start, down.cwd).then(
        () => true,
        () => false,
      );
      if (hasStarted) return this.noteStarted(member);
      down = { member, start: other, cwd: process.cwd() };
    }
    for (let attempt = 1; ; attempt += 1) {
      try {
        await this.run('start', member, down.start, down.cwd);
        break;
      } catch (error) {
        const isHanging = standingOf(this.fileOf('start', member)).state === 'running';
        if (!(error instanceof CheckFailedError) || isHanging || attempt === ATTEMPTS) throw error;
        await new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
      }
    }
    this.noteStarted(member);
  }

  /** The start command ended with 0 and the member is still down: the next run starts it again. */
  noteStillDown(member: HookedMember): void {
    const last = this.events.findLast(({ event, member: other }) => event === 'stop' && other?.id === member.id);
    if (last === undefined) return;
    const { at: _at, planId: _planId, ...stop } = last;
    forgetCommand(this.fileOf('start', member));
    this.add(stop);
  }

  noteStarted(member: HookedMember): void {
    this.add({ event: 'started', member });
  }

  /** Nothing is left to take back: the journal goes as well. */
  override close(): void {
    const isDone = this.stopped().length === 0 && this.keys() === null;
    super.close();
    if (isDone) fs.rmSync(this.directory, { recursive: true, force: true });
  }

  /** A stop that came after the start would undo it: one that hangs is ended, with all that it began. */
  private async endOfStop(member: HookedMember): Promise<void> {
    const file = this.fileOf('stop', member);
    if (standingOf(file).state !== 'running') return;
    const standing = await runOnce({ command: '', env: {}, file, timeoutMs: HOOK_MS });
    if (standing.state === 'running') process.kill(-Number(standing.pid), 'SIGTERM');
  }

  private async run(what: 'stop' | 'start', member: HookedMember, command: string, cwd: string): Promise<void> {
    const file = this.fileOf(what, member);
    const before = standingOf(file);
    if (before.state === 'ended' && before.code !== 0) forgetCommand(file);
    const standing = await runOnce({ command, env: hookEnvironment(member), cwd, file, timeoutMs: HOOK_MS });
    if (standing.state === 'ended' && standing.code === 0) return;
    const words = lastWordsOf(file);
    const end =
      standing.state === 'ended'
        ? `ended with ${standing.code}`
        : standing.state === 'running'
          ? `is still running after ${HOOK_MS / 60_000} minutes`
          : 'was killed';
    throw new CheckFailedError(
      `the ${what} command for ${member.name} ${end}${words === '' ? '' : `: ${words}`}`,
      `Try it by hand: ${hookLine(member, command)}`,
    );
  }

  private fileOf(what: 'stop' | 'start', { id }: HookedMember): string {
    const stops = this.events.filter(({ event }) => event === 'stop');
    const own = stops.findLast(({ member }) => member?.id === id);
    // Of the members that shared a shortened name, the one that was stopped last has the files.
    const cut = cutHexNameFor(id);
    const owner = stops.findLast(
      ({ member, fileName }) => fileName === undefined && cutHexNameFor(member?.id ?? '') === cut,
    );
    return path.join(this.directory, `${what}-${own !== undefined && own === owner ? cut : hexNameFor(id)}`);
  }
}

function hookEnvironment({ name, id }: HookedMember): Record<string, string> {
  return { RAFT_INSPECTOR_MEMBER: name, RAFT_INSPECTOR_MEMBER_ID: id };
}

/** The same by hand: `RAFT_INSPECTOR_MEMBER=n2 ... sh -c '...'`. */
export function hookLine(member: HookedMember, command: string): string {
  const variables = Object.entries(hookEnvironment(member)).map(([name, value]) => `${name}=${shellQuote(value)}`);
  return [...variables, 'sh', '-c', shellQuote(command)].join(' ');
}
