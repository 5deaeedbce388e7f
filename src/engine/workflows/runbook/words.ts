import { EXIT } from '../../errors.ts';
import type { Blank, RunbookStep } from './runbook.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import type { PlanName } from '../recover/commands.ts';
import { commandText, type ConnectionFlags } from '../../model/command.ts';

/** How long a new member may take to start and to catch up; and the step in which it does. */
export const CATCH_UP = '1h';
export const WITH_CATCH_UP = '2h';

/** What the commands of a runbook need in order to reach and change a running cluster. */
export interface LiveWords {
  connection: ConnectionFlags;
  /** What `--confirm` takes. */
  confirm: string;
  /** Part of the names of its files: those of an earlier runbook are not taken for them. */
  made: string;
}

/**
 * The command of a `wait` as it is tried. The endpoints of a runbook may include that of the member which it removes.
 * `member list` then exits with 11 once all members are up, and that ends the wait as well.
 */
export function waitCommand(wait: string): string {
  return new RegExp(`^${commandText('member list')}(?: [^;&|#\\n]*)?$`).test(wait)
    ? `${wait} || test $? -eq ${EXIT.unverifiable}`
    : wait;
}

/** When a runbook was made, as file names have it: `20261224-112313`. */
export function madeAt(now: Date): string {
  return now.toISOString().slice(0, 19).replaceAll(/[-:]/g, '').replace('T', '-');
}

/** A snapshot before anything changes. Its file is complete once it has its name, so it is not taken twice. */
export function saveStep(name: string, words: LiveWords): RunbookStep {
  const file = `${name}-${words.made}.snap`;
  return {
    id: 'snapshot',
    title: 'Save a snapshot',
    text: ['Nothing else brings the data back when all goes wrong. Copy it to another machine.'],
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
export interface RunbookWords {
  plan: PlanName;
  /** What `--confirm` takes. */
  confirm: string;
  /** Part of the names of its files, as in {@link LiveWords}. */
  made: string;
  /** The flags that reach the recovered cluster. Null if this tool cannot query that kind of cluster. */
  connection: ConnectionFlags | null;
  /** The operator's command that starts a member; left out: people start them. */
  start?: string | undefined;
  /** A practice cluster knows the addresses of its members. */
  isLab?: boolean;
  /** What `connection` leaves to the operator. */
  blanks?: readonly Blank[];
}

/** Its server is started by the operator's command, or by a person who says so. */
export function startedBy(
  member: string,
  { start }: Pick<RunbookWords, 'start'>,
): Pick<RunbookStep, 'commands' | 'isDone'> {
  if (start === undefined) return { isDone: 'Is it started?' };
  return { commands: [`RAFT_INSPECTOR_MEMBER=${shellQuote(member)} sh -c ${shellQuote(start)}`] };
}
