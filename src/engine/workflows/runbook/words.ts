import { EXIT } from '../../errors.ts';
import type { Blank, RunbookStep } from './runbook.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import type { PlanName } from '../../operations/install/plan/commands.ts';
import { commandText, type ConnectionFlags } from '../../model/command.ts';
import { mdTable } from '../../model/markdown-text.ts';

/** The time that a new member gets to start and catch up, and the timeout of the step that waits for it. */
export const CATCH_UP = '1h';
export const CATCH_UP_STEP_TIMEOUT = '2h';

/** What the commands of a runbook need in order to reach and change a running cluster. */
export interface LiveWords {
  connection: ConnectionFlags;
  /** The value for `--confirm`. */
  confirm: string;
  /** A timestamp in file names, so that the files of an earlier runbook are not mistaken for this one's. */
  made: string;
}

/**
 * Adapts the command of a `wait`. The endpoints of a runbook may include that of the member that it removes. `member
 * list` then exits with 11 once all members are up, which has to end the wait too.
 */
export function waitCommand(wait: string): string {
  return new RegExp(`^${commandText('member list')}(?: [^;&|#\\n]*)?$`).test(wait)
    ? `${wait} || test $? -eq ${EXIT.unverifiable}`
    : wait;
}

/** Formats a time for file names, as in `20261224-112313`. */
export function madeAt(now: Date): string {
  return now.toISOString().slice(0, 19).replaceAll(/[-:]/g, '').replace('T', '-');
}

export function savedFile(name: string, { made }: LiveWords): string {
  return `${name}-${made}.snap`;
}

/** Saves a snapshot. The file gets its name only when it is complete, so an existing one is not saved again. */
export function saveStep(name: string, words: LiveWords): RunbookStep {
  const file = savedFile(name, words);
  return {
    id: 'snapshot',
    title: 'Save a snapshot',
    text: ['It is the only way to get the data back if everything goes wrong. Copy it to another machine.'],
    commands: [
      `test -e ${file} || ${commandText('snapshot save', [], { o: file, ...words.connection })}`,
      commandText('snapshot verify', [file]),
    ],
    isResumable: true,
    expect: 'VERIFIED, exit 0',
    otherwise: 'do not go on without one',
  };
}

/** How the commands of a recovery runbook name the plan and the cluster. */
export interface RunbookWords extends Omit<LiveWords, 'connection'> {
  plan: PlanName;
  /** The flags that reach the recovered cluster. Null if this tool cannot query that kind of cluster. */
  connection: ConnectionFlags | null;
  /** The operator's command that starts a member. If absent, members are started by hand. */
  start?: string | undefined;
  /** A practice cluster knows the addresses of its members. */
  isLab?: boolean;
  /** What `connection` leaves to the operator. */
  blanks?: readonly Blank[];
}

/** Starts a server with the operator's command, or asks the operator to confirm that it was started. */
export function startedBy(
  member: string,
  { start }: Pick<RunbookWords, 'start'>,
): Pick<RunbookStep, 'commands' | 'isDone'> {
  if (start === undefined) return { isDone: 'Is it started?' };
  return { commands: [`RAFT_INSPECTOR_MEMBER=${shellQuote(member)} sh -c ${shellQuote(start)}`] };
}

/** The table at the top of a runbook. */
export function factsTable(facts: Readonly<Record<string, string>>): string[] {
  return [...mdTable(['', ''], Object.entries(facts)), ''];
}
