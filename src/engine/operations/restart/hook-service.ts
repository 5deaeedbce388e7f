import { CheckFailedError, UnreachableError, UsageError } from '../../errors.ts';
import type { Service } from '../../sites/services/service.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { memberOf } from '../../live/member-list.ts';
import { type Forecast, mergeForecasts } from '../../model/forecast.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { checkCommand } from '../steps/check-command.ts';
import {
  type CommandState,
  explainFailure,
  forgetCommand,
  readCommandState,
  readOutput,
  runOnce,
} from '../steps/command-once.ts';
import { readAboveTraces } from '../../sites/services/log-tail.ts';

const ASK_MS = 5000;

export type HookVerb = 'stop' | 'start' | 'restart' | 'prepare';

/** ssh exits with this code when its connection ends, as it does in a reboot. */
const CONNECTION_LOST = 255;

/** A hook has ended in a way that leaves open whether it has done its work. */
export class HookCutOffError extends CheckFailedError {}

/** The operator's commands, which run on this machine through `sh -c`. A drill has two, and so has an upgrade. */
export type HookCommands = Readonly<Partial<Record<HookVerb, string>>>;

/** A member as it is passed to the operator's commands in their environment. */
export interface HookedMember {
  /** The member's name, as `member list` shows it. */
  readonly name: string;
  readonly id: string;
}

export interface HookSetup {
  readonly member: HookedMember;
  readonly commands: HookCommands;
  /** The file that records the state of a command, so that it does not run twice if this process is killed. */
  readonly stateFile: (verb: HookVerb) => string;
  /** How long a command is waited for. */
  readonly timeoutMs: number;
  /** Tells whether the member runs. Null if the commands are needed before the cluster can answer. */
  readonly cluster: Pick<LiveCluster, 'memberList'> | null;
  /** Variables besides those that name the member. */
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
}

/**
 * Stops and starts a member with the operator's hooks. It has no access to the host, so a call ends when its command
 * does, and the caller has to watch the cluster for the effect. A command outlives this process. One that is still
 * running is waited for, and one that has succeeded is not repeated until it is forgotten.
 */
export class HookService implements Service {
  readonly kind = 'hooks';
  readonly title: string;

  constructor(private readonly setup: HookSetup) {
    this.title = setup.member.name;
  }

  /** Whether the leader sees the member as healthy. @throws {UnreachableError} If no leader can be asked. */
  async isRunning(): Promise<boolean> {
    const list = await this.setup.cluster?.memberList({ timeoutMs: ASK_MS });
    if (list !== undefined && memberOf(list, this.setup.member.id)?.healthy === true) return true;
    if (list?.leader == null) throw new UnreachableError('the cluster has no leader that could report on it', '');
    return false;
  }

  stop(): Promise<void> {
    return this.run('stop');
  }

  /** The operator's command decides which signal the process gets. */
  kill(): Promise<void> {
    return this.stop();
  }

  /** Without a start command, the restart command starts the member. A command that has failed is run again. */
  async start(): Promise<void> {
    await this.finishStop();
    const verb = this.setup.commands.start === undefined ? 'restart' : 'start';
    const before = this.stateOf(verb);
    if (before.state === 'ended' && before.code !== 0) this.forget(verb);
    await this.run(verb);
  }

  restart(): Promise<void> {
    return this.run('restart');
  }

  /** Runs the command that installs a version. It is run again each time, unless an earlier call has left it running. */
  async prepare(): Promise<void> {
    if (this.stateOf('prepare').state === 'ended') this.forget('prepare');
    await this.run('prepare');
  }

  /** Waits for a command that an earlier run has started, and throws if it fails. */
  async awaitEnd(verb: HookVerb): Promise<void> {
    if (['running', 'ended'].includes(this.stateOf(verb).state)) await this.run(verb);
  }

  forecast(): Promise<Forecast> {
    return forecastHooks(this.setup.commands);
  }

  /** The server's log is out of reach, so this is what the command that starts it has printed. */
  readLog(lines: number): Promise<string | null> {
    const file = this.setup.stateFile(this.setup.commands.start === undefined ? 'restart' : 'start');
    return readAboveTraces(lines, async (depth) => {
      const output = depth === null ? readOutput(file) : readOutput(file, depth * 128);
      return (
        output
          .trimEnd()
          .split('\n')
          .slice(-(depth ?? lines))
          .join('\n') || null
      );
    });
  }

  stateOf(verb: HookVerb): CommandState {
    return readCommandState(this.setup.stateFile(verb));
  }

  /** Lets the next call run the command again. */
  forget(verb: HookVerb): void {
    forgetCommand(this.setup.stateFile(verb));
  }

  /** A stop that finished after the start would undo it, so a hanging stop command is killed with its children. */
  private async finishStop(): Promise<void> {
    const { stateFile, timeoutMs, commands } = this.setup;
    if (commands.start === undefined || this.stateOf('stop').state !== 'running') return;
    const end = await runOnce({ command: '', env: {}, file: stateFile('stop'), timeoutMs });
    if (end.state === 'running') process.kill(-Number(end.pid), 'SIGTERM');
  }

  /** @throws {CheckFailedError} When the command fails, or is still running after the timeout. */
  private async run(verb: HookVerb): Promise<void> {
    const { member, commands, timeoutMs, env, cwd = process.cwd() } = this.setup;
    const [command, file] = [commands[verb], this.setup.stateFile(verb)];
    if (command === undefined) throw new UsageError(`there is no ${verb} command for ${member.name}`, '');
    const end = await runOnce({ command, env: hookEnvironment(member, env), cwd, file, timeoutMs });
    if (end.state === 'ended' && end.code === 0) return;
    const subject = `the ${verb} command for ${member.name}`;
    const code = end.state === 'ended' ? end.code : null;
    const output = explainFailure(file, code);
    const cause = output === '' ? '' : `: ${output}`;
    if (end.state === 'running')
      throw new CheckFailedError(
        `${subject} is still running after ${Math.round(timeoutMs / 1000)} s${cause}`,
        `Its output is in ${file}.log. Run the same command again to keep waiting, or end it first: kill -- -${end.pid}`,
      );
    this.forget(verb);
    throw new (code === CONNECTION_LOST ? HookCutOffError : CheckFailedError)(
      `${subject} ${code === null ? 'was killed' : `ended with ${code}`}${cause}`,
      `Fix it${verb === 'prepare' ? '' : `, or ${verb} the member by hand`}, then run the same command again`,
    );
  }
}

/** Finds the hooks that cannot be started. They are the same for all members. */
export async function forecastHooks(commands: HookCommands): Promise<Forecast> {
  const checks = Object.entries(commands).map(([verb, command]) =>
    checkCommand(command, { what: `the ${verb} command` }),
  );
  return mergeForecasts(await Promise.all(checks));
}

export function hookEnvironment({ name, id }: HookedMember, more: HookSetup['env'] = {}): Record<string, string> {
  return { RAFT_INSPECTOR_MEMBER: name, RAFT_INSPECTOR_MEMBER_ID: id, ...more };
}

/** The command line that runs a hook by hand: `RAFT_INSPECTOR_MEMBER=n2 ... sh -c '...'`. */
export function hookLine(member: HookedMember, command: string): string {
  const variables = Object.entries(hookEnvironment(member)).map(([name, value]) => `${name}=${shellQuote(value)}`);
  return [...variables, 'sh', '-c', shellQuote(command)].join(' ');
}
