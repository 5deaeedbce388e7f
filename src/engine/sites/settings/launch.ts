import path from 'node:path';
import { UsageError } from '../../errors.ts';
import type { HostProcess } from '../processes.ts';
import { firstSetting, type ServerCommand, type ServerProgram, type SettingRole } from '../../model/host-rules.ts';
import { FAMILIES } from '../../products/index.ts';
import { readProcFile, tryReadLink } from '../../system/proc.ts';

/**
 * The rules by which an environment file is read.
 * - `systemd`: those of `EnvironmentFile=`. Before version 254, a backslash continues a comment too.
 * - `shell`: those of a shell that sources the file.
 * - `lenient`: those of systemd, but `export` is accepted. They are for a file whose reader is not known.
 */
export type EnvironmentRules = 'systemd' | 'systemd-254' | 'shell' | 'lenient';

/** An environment file, and how the program that starts the server reads it. */
export interface EnvironmentFile {
  readonly file: string;
  readonly rules: EnvironmentRules;
}

export const HOST_RULES = FAMILIES.flatMap(({ host }) => host ?? []);
export const SERVER_PROFILES = HOST_RULES.flatMap(({ servers }) => servers);
export const PROGRAMS = SERVER_PROFILES.flatMap(({ programs }) => programs);
export const SWITCHES = HOST_RULES.flatMap(({ switches }) => switches);
export const LISTS = HOST_RULES.flatMap(({ lists }) => lists);

export const NAME_IT = 'Name the data directory itself';

/** Returns the value of the setting that has this role, under the name that any product gives it. */
export function findSetting(settings: ReadonlyMap<string, string>, role: SettingRole): string | null {
  return firstSetting(settings, ...HOST_RULES.flatMap(({ settingNames }) => settingNames[role] ?? []));
}

/** How a server is started, and how to find the paths that it uses. */
export interface Launch extends ServerCommand {
  /** The file that the operator named, for messages. */
  readonly file: string;
  /** Null if the command line names no known program. */
  readonly program: ServerProgram | null;
  /** The words up to and including the program. Empty if the command line names no known program. */
  readonly start: readonly string[];
  /** The files from which the environment was read. A later one wins. */
  readonly environmentFiles: readonly EnvironmentFile[];
  /** Whether the server runs in a container. */
  readonly isContained: boolean;
  /** Set for a container whose working directory is not left to its image. */
  readonly namesWorkingDirectory?: boolean;
  /** Required environment files that do not exist. */
  readonly missing: readonly string[];
  /** Translates a path of the server into a path on this host. @throws {UsageError} When that is not possible. */
  readonly locate: (path: string) => string;
}

/** The longest argument that Linux accepts. Variables that refer to each other could otherwise grow without limit. */
const MAX_WORD = 128 * 1024;

/** Replaces the matches of `pattern`. @throws {UsageError} When the result is too long for a command line. */
export function substitute(
  text: string,
  pattern: RegExp,
  valueOf: (all: string, ...groups: (string | undefined)[]) => string,
): string {
  let added = 0;
  return text.replaceAll(pattern, (all: string, ...groups: (string | undefined)[]) => {
    const value = valueOf(all, ...groups);
    added += value.length;
    if (added > MAX_WORD) throw new UsageError('the variables of this configuration expand without end', NAME_IT);
    return value;
  });
}

/** Surrounds a variable whose value is unknown, so that it causes an error only where it is used. */
const UNRESOLVED_MARK = '\u0000';

export function unresolved(what: string): string {
  return `${UNRESOLVED_MARK}${what}${UNRESOLVED_MARK}`;
}

/** @throws {UsageError} When the path contains a variable whose value is unknown. */
export function refuseUnresolved(file: string, value: string): void {
  const [before = '', what, after = ''] = value.split(UNRESOLVED_MARK);
  if (what !== undefined)
    throw new UsageError(`${file} names ${before}${what}${after}, and the value of ${what} is not known`, NAME_IT);
}

/** Returns null for a name that contains a variable whose value is unknown. */
export function resolved(name: string | null): string | null {
  return name === null || name.includes(UNRESOLVED_MARK) ? null : name;
}

export interface ParsedCommand extends Pick<Launch, 'program' | 'flags' | 'words' | 'start'> {
  /** The variables that the command line sets for the program. */
  readonly assigned: readonly (readonly [string, string])[];
}

/** Finds the server program in a command line and parses its flags. `--a=b`, `--a b` and `-a b` are equivalent. */
export function parseCommand(words: readonly string[]): ParsedCommand {
  const at = words.findIndex((word) => findProgram(scriptToProgram(word)) !== null);
  // `env ETCD_NAME=n1 etcd`, or the same in a shell.
  const assigned = parseAssignments(words.slice(0, Math.max(0, at))).filter(([name]) => /^[A-Za-z_]\w*$/.test(name));
  const own = words.slice(at + 1);
  const flags: ParsedCommand['flags'][number][] = [];
  const rest: string[] = [];
  for (let next = 0; next < own.length; next += 1) {
    const word = own[next] ?? '';
    const match = /^--?([A-Za-z][A-Za-z0-9_-]*)(?:=(.*))?$/s.exec(word);
    if (match?.[1] === undefined) {
      rest.push(word);
      continue;
    }
    const following = own[next + 1];
    const takesNext = match[2] === undefined && following !== undefined && !following.startsWith('-');
    const value = match[2] ?? (takesNext ? following : undefined);
    flags.push({ name: toKey(match[1]), value: value ?? '', ...(value === undefined && { isSwitch: true }) });
    if (takesNext) next += 1;
  }
  return {
    program: at === -1 ? null : findProgram(scriptToProgram(words[at] ?? '')),
    flags,
    words: rest,
    assigned,
    start: words.slice(0, at + 1),
  };
}

/** Recognises a path such as `/usr/local/bin/etcd-3.5`, or an image such as `quay.io/coreos/etcd:v3.5.1`. */
function findProgram(word: string): ServerProgram | null {
  const name = /^(?:[^\s=]*\/)?([a-z][a-z0-9-]*?)(?:-v?\d[\w.]*)?(?:[:@][\w.:-]+)?$/.exec(word)?.[1];
  return PROGRAMS.find((program) => program.name === name) ?? null;
}

/** Splits each `NAME=value` at its first equals sign. Other words are left out. */
export function parseAssignments(words: readonly string[]): [string, string][] {
  return words.flatMap((word): [string, string][] => {
    const at = word.indexOf('=');
    return at > 0 ? [[word.slice(0, at), word.slice(at + 1)]] : [];
  });
}

/** Converts `data_dir`, `DATA_DIR` and `dataDir` to `data-dir`. */
export function toKey(name: string): string {
  return name
    .replaceAll(/([a-z0-9])([A-Z])/g, '$1-$2')
    .toLowerCase()
    .replaceAll('_', '-');
}

const ESCAPES: Readonly<Record<string, string>> = {
  a: '\u0007',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  s: ' ',
};

/**
 * Splits a line into words as systemd does. Quotes group words, and a backslash
 * escapes the next character or stands for a control character.
 * @see man 5 systemd.service, COMMAND LINES; man 7 systemd.syntax, QUOTING
 */
export function splitWords(line: string): string[] {
  const words: string[] = [];
  let word: string | null = null;
  let quote: string | null = null;
  for (let at = 0; at < line.length; at += 1) {
    const character = line[at] ?? '';
    if (character === '\\' && at + 1 < line.length) {
      const [taken, length] = decodeEscape(line, at + 1);
      word = (word ?? '') + taken;
      at += length;
    } else if (quote !== null) {
      if (character === quote) quote = null;
      else word = (word ?? '') + character;
    } else if (character === '"' || character === "'") {
      quote = character;
      word ??= '';
    } else if (/\s/.test(character)) {
      if (word !== null) words.push(word);
      word = null;
    } else word = (word ?? '') + character;
  }
  if (word !== null) words.push(word);
  return words;
}

/** Decodes the escape sequence after a backslash, and returns its value and its length. */
function decodeEscape(line: string, at: number): [string, number] {
  const code = /^(?:x([0-9a-fA-F]{2})|([0-7]{3})|u([0-9a-fA-F]{4}))/.exec(line.slice(at, at + 5));
  if (code !== null) {
    const [all, hex, octal, unicode] = code;
    const value = octal === undefined ? Number.parseInt(hex ?? unicode ?? '0', 16) : Number.parseInt(octal, 8);
    return [String.fromCharCode(value), all.length];
  }
  const character = line[at] ?? '';
  return [ESCAPES[character] ?? character, 1];
}

/**
 * Reads the command line and environment of a running server. Returns null if it has exited or belongs to another user.
 * Paths are resolved as the server sees them, since a container has its own root.
 */
export function readProcessLaunch(pid: number, proc = '/proc'): Launch | null {
  const known = path.join(proc, String(pid));
  const words = readStrings(path.join(known, 'cmdline'));
  if (words === null || words.length === 0) return null;
  const environment = new Map(parseAssignments(readStrings(path.join(known, 'environ')) ?? []));
  const isContained = (tryReadLink(known, 'root') ?? '/') !== '/';
  return processLaunch({ pid, words, environment, workingDirectory: tryReadLink(known, 'cwd'), isContained }, proc);
}

/** Describes how a process was started. */
export function processLaunch(
  {
    pid,
    words,
    environment,
    workingDirectory,
    isContained,
  }: Pick<HostProcess, 'pid' | 'words' | 'environment' | 'workingDirectory' | 'isContained'>,
  proc = '/proc',
): Launch {
  return {
    file: `process ${pid}`,
    ...parseCommand(words),
    environmentFiles: [],
    isContained,
    environment,
    missing: [],
    hasWorkingDirectory: workingDirectory !== null,
    locate(name) {
      refuseUnresolved(`process ${pid}`, name);
      const inside = path.resolve(workingDirectory ?? '/', name);
      return isContained ? path.join(proc, String(pid), 'root', inside) : inside;
    },
  };
}

/** Returns the server program that a process runs, or null for anything else, such as `consul members`. */
export function processProgram(pid: number, proc = '/proc'): ServerProgram | null {
  return commandProgram(readStrings(path.join(proc, String(pid), 'cmdline')) ?? []);
}

/** The same for the words of a command line. */
export function commandProgram([executable = '', ...words]: readonly string[]): ServerProgram | null {
  // The options of an interpreter come before its script.
  const at = words.findIndex((word) => !word.startsWith('-'));
  const interpreted = findProgram(scriptToProgram(words[at] ?? ''));
  const isScript = interpreted?.script != null;
  const program = isScript ? interpreted : findProgram(executable);
  return program !== null && startsServer(program, words.slice(isScript ? at + 1 : 0)) ? program : null;
}

/** Whether the program runs a server when it gets these arguments. */
export function startsServer({ subcommand, otherCommands }: ServerProgram, words: readonly string[]): boolean {
  return (subcommand === null || words.includes(subcommand)) && !otherCommands.includes(words[0] ?? '');
}

/** Replaces the path of a program's script by the name of the program. */
function scriptToProgram(word: string): string {
  return PROGRAMS.find(({ script }) => script?.test(word))?.name ?? word;
}

/** Reads a file of strings that each end with a zero byte. */
function readStrings(file: string): string[] | null {
  return readProcFile(file)?.replace(/\0$/, '').split('\0') ?? null;
}
