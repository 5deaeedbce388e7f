import type { CommandTable, GlobalOption, GlobalSwitch, Topic } from './generated/command-table.ts';
import { type Given, keepGiven, type Place } from './given-flags.ts';
import { shellQuote } from './shell-quote.ts';

/*
 * Commands that the tool suggests to the operator. They are values until `formatCommand` turns them into text. Their
 * names, flags and number of arguments are checked by the compiler against a table that is generated from the real
 * command definitions.
 */

export const PROGRAM = 'raft-inspector';

/** An argument or the value of a flag. It is quoted for the shell, unless it comes from `unquoted` or `placeholder`. */
export type Word = string | number | { readonly unquoted: string };

type Table = CommandTable<Word | undefined>;
type OptionValue = Word | readonly Word[] | null | undefined;

export type CommandId = keyof Table;

/** The flags of a command by name; one letter stands for the short form. False, null and undefined are left out. */
export type CommandFlags<Id extends CommandId> = {
  readonly [Name in Table[Id]['switches'] | GlobalSwitch]?: boolean | undefined;
} & { readonly [Name in Table[Id]['options'] | GlobalOption]?: OptionValue };

/** The flags that name a running cluster. `leader show` has no others. */
export type ConnectionFlags = CommandFlags<'leader show'>;

/** The compiler reports an unknown key only in an object literal. This type also reports those that a spread adds. */
type KnownFlags<Id extends CommandId, Given> = Given &
  NoInfer<{ readonly [Name in Exclude<keyof Given, keyof CommandFlags<Id>>]: never }>;

/** A command of this tool. */
export interface ToolCommand<Id extends CommandId | Topic | '' = CommandId | Topic | ''> {
  readonly id: Id;
  readonly args: readonly (Word | undefined)[];
  /** In the order in which they are printed. */
  readonly flags: Readonly<Record<string, OptionValue | boolean>>;
  /** Arguments that are not paths, such as keys. They follow the flags, after `--` if one begins with a dash. */
  readonly data?: readonly string[];
}

/** A line for the shell that is already text: a command of another program, or one that was read from a file. */
export interface ShellCommand {
  readonly line: string;
}

export type Command = ToolCommand | ShellCommand;

/** For example `command('member add', [name, address], { execute: true })`. */
export function command<Id extends CommandId, Given extends CommandFlags<Id> = CommandFlags<Id>>(
  id: Id,
  args: Table[Id]['args'] = [],
  flags?: KnownFlags<Id, Given>,
): ToolCommand<Id> {
  return { id, args, flags: flags ?? {} };
}

/** The same command with further flags. A flag that it already has keeps its position and gets the new value. */
export function withFlags<Id extends CommandId, Given extends CommandFlags<Id>>(
  base: ToolCommand<Id>,
  flags: KnownFlags<Id, Given>,
): ToolCommand<Id> {
  return { ...base, flags: { ...base.flags, ...flags } };
}

/** The command that prints the help of a command, of a topic, or of the whole tool. */
export function helpCommand(id: CommandId | Topic | '' = ''): ToolCommand {
  return { id, args: [], flags: { help: true } };
}

/** A command of another program, for example `shellCommand('mv', from, to)`. */
export function shellCommand(...words: readonly Word[]): ShellCommand {
  return { line: words.map(formatWord).join(' ') };
}

/** sudo alone would apply neither to a redirection nor to a second command. */
export function withSudo(line: string): string {
  return /[;&|<>\n]/.test(line) ? `sudo sh -c ${shellQuote(line)}` : `sudo ${line}`;
}

/** Text that the shell should interpret, such as a variable, or that is already quoted. */
export function unquoted(text: string): Word {
  return { unquoted: text };
}

/** A value that the reader has to fill in. It is printed as `<name>`. */
export function placeholder(name: string): Word {
  return unquoted(`<${name}>`);
}

/** Null when the tool runs as a library in another program. */
let given: Given | null = null;

/** From now on, each suggested command keeps those of the operator's flags that apply to it. */
export function suggestGivenFlags(typed: Given | null): void {
  given = typed;
}

/** Suggests a flag that the operator has not given, but will need, wherever a given one would be kept. */
export function suggestAlso(flag: string, value: Word): void {
  given &&= { ...given, flags: { [flag]: value, ...given.flags } };
}

/** The file with the password for sudo, and the profile that names it, if one does. */
let sudoPasswordFile: { readonly path: string; readonly profile?: string } | null = null;

/** From now on, each suggested command that may reach hosts names this file. */
export function suggestSudoPasswordFile(file: typeof sudoPasswordFile): void {
  sudoPasswordFile = file;
}

/** These commands find their hosts in a plan or a case. */
const WITH_STORED_HOSTS =
  /^(?:upgrade (?:run|abort|status)|runbook (?:run|render)|recover (?:run|apply|undo|status|verify|rehearse))/;
/** `[label=][user@]host:path`, but neither a URL nor `host:port`. */
const HOST_PATH = /^[^/:\s]+:(?!\/\/|\d+(?:,|$))/;

function withSudoPasswordFile(value: ToolCommand): ToolCommand {
  const { id, args, flags } = value;
  if (sudoPasswordFile === null || flags['help'] === true) return value;
  if (sudoPasswordFile.profile !== undefined && flags['profile'] === sudoPasswordFile.profile) return value;
  const isHosts = (word: Word | undefined): boolean =>
    typeof word === 'string' && (word === '--host' || word === '--profile' || HOST_PATH.test(word));
  const mayReachHosts = WITH_STORED_HOSTS.test(id) || [...args, ...flagWords(flags)].some(isHosts);
  return mayReachHosts ? { ...value, flags: { ...flags, 'sudo-password-file': sudoPasswordFile.path } } : value;
}

/** The command with all that the operator has given, and that applies to it. */
export function withGivenFlags(value: ToolCommand, place: Place): ToolCommand {
  const flags = given === null ? value.flags : (keepGiven(value, given, place) as ToolCommand['flags']);
  return withSudoPasswordFile({ ...value, flags });
}

/** The command as one line for any POSIX shell. */
export function formatCommand(value: Command): string {
  if ('line' in value) return value.line;
  return `${PROGRAM} ${formatArguments(withGivenFlags(value, 'text'))}`;
}

/** The part of a command after the name of the program. */
export function formatArguments({ id, args, flags, data = [] }: ToolCommand): string {
  const paths = args.flatMap((arg) => (arg === undefined ? [] : protectPath(arg)));
  const separator = data.some((word) => word.startsWith('-')) ? ['--'] : [];
  const words = [...paths, ...flagWords(flags), ...separator, ...data].map(formatWord);
  return [id, ...words].join(' ').trimStart();
}

/** Builds and formats a command in one step, for use inside a sentence or a document. */
export function commandText<Id extends CommandId, Given extends CommandFlags<Id> = CommandFlags<Id>>(
  id: Id,
  args?: Table[Id]['args'],
  flags?: KnownFlags<Id, Given>,
): string {
  return formatCommand(command<Id, Given>(id, args, flags));
}

/** `helpCommand` as text. */
export function helpText(id?: CommandId | Topic): string {
  return formatCommand(helpCommand(id));
}

/** The words of a command after the name of the program, without quotes. Plans and journals store them. */
export function commandWords({ id, args, flags }: ToolCommand): string[] {
  const words = [...id.split(' '), ...args.flatMap((arg) => arg ?? []), ...flagWords(flags)];
  return words.map((word) => (typeof word === 'object' ? word.unquoted : String(word)));
}

/** Flags as separate words. A flag with a list of values is repeated. */
export function flagWords<Value extends Word>(
  flags: Readonly<Record<string, Value | readonly Value[] | boolean | null | undefined>>,
): (Value | string)[] {
  return Object.entries(flags).flatMap(([name, value]) => {
    const flag = name.length === 1 ? `-${name}` : `--${name}`;
    if (value === undefined || value === null || value === false) return [];
    return value === true ? [flag] : ([value].flat() as Value[]).flatMap((word) => [flag, word]);
  });
}

function formatWord(word: Word): string {
  return typeof word === 'object' ? word.unquoted : shellQuote(String(word));
}

/** A path that begins with a dash would be read as flags. A single dash means stdin and stays as it is. */
function protectPath(arg: Word): Word {
  return typeof arg === 'string' && /^-./.test(arg) ? `./${arg}` : arg;
}
