import { EXIT } from '../../errors.ts';
import { type RecoveryPlan, shortPlanId } from '../../model/plan.ts';
import type { Blank, RunbookStep } from './runbook.ts';

/** How long a new member may take to start and to catch up; and the step in which it does. */
export const CATCH_UP = '1h';
export const WITH_CATCH_UP = '2h';

/** How commands name a running cluster; each a piece of a command line, quoted already. */
export interface LiveWords {
  /** `--endpoint ...`. */
  connection: string;
  /** What `--confirm` takes. */
  confirm: string;
  /** Part of the names of its files: those of an earlier runbook are not taken for them. */
  made: string;
}

/** A command on the running cluster as it is typed: `liveCommand('member list', words)`. */
export function liveCommand(typed: string, { connection }: LiveWords): string {
  return `raft-inspector ${typed} ${connection}`.trimEnd();
}

/**
 * The command of a `wait` as it is tried. The endpoints of a runbook may include that of the member which it removes.
 * `member list` then exits with 11 once all members are up, and that ends the wait as well.
 */
export function waitCommand(wait: string): string {
  return /^raft-inspector member list(?: [^;&|#\n]*)?$/.test(wait)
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
      `test -e ${file} || ${liveCommand(`snapshot save -o ${file}`, words)}`,
      `raft-inspector snapshot verify ${file}`,
    ],
    isResumable: true,
    expect: 'VERIFIED, exit 0',
    otherwise: 'do not go on without one',
  };
}

/** How commands name the plan and the cluster; each a piece of a command line, quoted already. */
export interface RunbookWords {
  /** The plan and its case: `plan.json`, or nothing where the default finds it. */
  plan: string;
  /** What `--confirm` takes. */
  confirm: string;
  /** Part of the names of its files, as in {@link LiveWords}. */
  made: string;
  /**
   * How live commands reach the result: `--endpoint ...`; nothing where they find it; null: no live command speaks to
   * such clusters.
   */
  connection: string | null;
  /** The operator's command that starts a member; left out: people start them. */
  start?: string | undefined;
  /** A practice cluster knows the addresses of its members. */
  isLab?: boolean;
  /** What `connection` leaves to the operator. */
  blanks?: readonly Blank[];
  /** Quotes one word for a shell: names of members are data. */
  quote: (word: string) => string;
}

/** A command of this recovery as it is typed. */
export function command(verb: string, words: RunbookWords, ...flags: string[]): string {
  return ['raft-inspector recover', verb, words.plan, ...flags].filter((word) => word !== '').join(' ');
}

/** Without a plan undo only lists what can be taken back, so the id stands where the other commands need none. */
export function undoCommand(plan: RecoveryPlan, words: RunbookWords): string {
  return command(
    'undo',
    words.plan === '' || words.plan.startsWith('--')
      ? { ...words, plan: `${shortPlanId(plan)} ${words.plan}`.trim() }
      : words,
  );
}

/** Its server is started by the operator's command, or by a person who says so. */
export function startedBy(
  member: string,
  { start, quote }: Pick<RunbookWords, 'start' | 'quote'>,
): Pick<RunbookStep, 'commands' | 'isDone'> {
  if (start === undefined) return { isDone: 'Is it started?' };
  return { commands: [`RAFT_INSPECTOR_MEMBER=${quote(member)} sh -c ${quote(start)}`] };
}
