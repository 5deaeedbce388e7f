import fs from 'node:fs';
import path from 'node:path';
import { CheckFailedError, RefusedError } from '../../../errors.ts';
import type { ClusterKind } from '../../../live/cluster.ts';
import { cutHexNameFor, hexNameFor } from '../../../model/file-names.ts';
import { shellQuote } from '../../../model/shell-quote.ts';
import { sleep } from '../../../system/wait.ts';
import { forgetCommand, readOutputTail, runOnce, readCommandState } from '../../steps/command-once.ts';
import { type RunEvent, RunJournal } from '../../steps/run-journal.ts';

/** A member as it is passed to the operator's commands in their environment. */
export interface HookedMember {
  /** The member's name, as `member list` shows it. */
  readonly name: string;
  readonly id: string;
}

/** A stopped member, and the command that starts it. */
interface StoppedMember {
  readonly member: HookedMember;
  readonly start: string;
  readonly cwd: string;
}

/** The keys of a drill, which range from `<prefix>1` to `<prefix><upTo>`. */
export interface DrillKeys {
  readonly kind: ClusterKind;
  readonly clusterId: string;
  /** The id under which the drill has claimed the cluster. */
  readonly runId: string;
  readonly prefix: string;
  readonly upTo: number;
}

interface StagingEvent extends RunEvent {
  readonly event: 'stop' | 'started' | 'keys' | 'removed';
  readonly member?: HookedMember;
  /** The start command and its working directory. They are stored because the next run may be for another cluster. */
  readonly start?: string;
  readonly cwd?: string;
  readonly keys?: DrillKeys;
  /** For `stop`: the name of the commands' files. Earlier versions omit it, and used a shortened id. */
  readonly fileName?: string;
}

/** Commands that are run with `sh -c`. Their environment names the member. */
export interface Hooks {
  readonly stop: string;
  readonly start: string;
}

/** All staging drills of one history directory share a journal, so only one of them can run at a time. */
const PLAN_ID = 'staging';
const HOOK_MS = 5 * 60_000;
const ATTEMPTS = 3;
const RESTART_PAUSE_MS = 2000;

/**
 * Records which members a drill stops and which keys it writes, before it does either. If the drill is killed, the next
 * run can undo its changes.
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
          `another drill is already running on a cluster (${holder})`,
          'Wait for it, or end it with Ctrl-C, which restarts the members that it stopped',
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

  /** The members that are still down, each with a command line that the operator can paste to start it. */
  restartCommands(): { readonly name: string; readonly line: string }[] {
    return this.stopped().map(({ member, start }) => ({ name: member.name, line: hookLine(member, start) }));
  }

  /** The keys that have not been removed yet, or null. */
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

  /** The member is recorded as stopped before the command starts. @throws {CheckFailedError} When the command fails. */
  async stop(member: HookedMember, hooks: Hooks): Promise<void> {
    const [cwd, fileName] = [process.cwd(), hexNameFor(member.id)];
    for (const what of ['stop', 'start']) forgetCommand(path.join(this.directory, `${what}-${fileName}`));
    this.add({ event: 'stop', member, start: hooks.start, cwd, fileName });
    await this.run('stop', member, hooks.stop, cwd);
  }

  /**
   * Starts a member with the command that was recorded when it was stopped, and retries a few times. It first waits for
   * a stop command that is still running.
   * @param other A command to try if the recorded one fails, since the operator may have corrected it.
   * @throws {CheckFailedError} When every attempt fails.
   */
  async start(member: HookedMember, other?: string): Promise<void> {
    let down = this.stopped().find((stopped) => stopped.member.id === member.id);
    if (down === undefined) return;
    await this.finishStop(member);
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
        const isHanging = readCommandState(this.commandFile('start', member)).state === 'running';
        if (!(error instanceof CheckFailedError) || isHanging || attempt === ATTEMPTS) throw error;
        await sleep(RESTART_PAUSE_MS);
      }
    }
    this.noteStarted(member);
  }

  /** Records that the member is still down although its start command succeeded, so that the next run starts it. */
  noteStillDown(member: HookedMember): void {
    const last = this.events.findLast(({ event, member: other }) => event === 'stop' && other?.id === member.id);
    if (last === undefined) return;
    const { at: _at, planId: _planId, ...stop } = last;
    forgetCommand(this.commandFile('start', member));
    this.add(stop);
  }

  noteStarted(member: HookedMember): void {
    this.add({ event: 'started', member });
  }

  /** Removes the journal if nothing is left to undo. */
  override close(): void {
    const isDone = this.stopped().length === 0 && this.keys() === null;
    super.close();
    if (isDone) fs.rmSync(this.directory, { recursive: true, force: true });
  }

  /** A stop that finished after the start would undo it, so a hanging stop command is killed with its children. */
  private async finishStop(member: HookedMember): Promise<void> {
    const file = this.commandFile('stop', member);
    if (readCommandState(file).state !== 'running') return;
    const standing = await runOnce({ command: '', env: {}, file, timeoutMs: HOOK_MS });
    if (standing.state === 'running') process.kill(-Number(standing.pid), 'SIGTERM');
  }

  private async run(what: 'stop' | 'start', member: HookedMember, command: string, cwd: string): Promise<void> {
    const file = this.commandFile(what, member);
    const before = readCommandState(file);
    if (before.state === 'ended' && before.code !== 0) forgetCommand(file);
    const standing = await runOnce({ command, env: hookEnvironment(member), cwd, file, timeoutMs: HOOK_MS });
    if (standing.state === 'ended' && standing.code === 0) return;
    const words = readOutputTail(file);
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

  private commandFile(what: 'stop' | 'start', { id }: HookedMember): string {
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

/** The command line that runs a hook by hand: `RAFT_INSPECTOR_MEMBER=n2 ... sh -c '...'`. */
export function hookLine(member: HookedMember, command: string): string {
  const variables = Object.entries(hookEnvironment(member)).map(([name, value]) => `${name}=${shellQuote(value)}`);
  return [...variables, 'sh', '-c', shellQuote(command)].join(' ');
}
