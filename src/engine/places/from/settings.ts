import { UsageError } from '../../errors.ts';

/** What a server was told, by the names of its own flags: `data-dir`, `name`, `listen-client-urls`. */
export type Settings = Map<string, string>;

export const NAME_IT = 'Name the data directory itself';

/** How a server is started, and how a path that it uses is found from here. */
export interface Launch {
  /** The file that was named, for messages. */
  readonly file: string;
  /** The program, where one that is known stands on the command line. */
  readonly program: Program | null;
  /** Flags in their order, by name without dashes. */
  readonly flags: readonly { readonly name: string; readonly value: string }[];
  /** Words that are neither flags nor values of flags, the program left out. */
  readonly words: readonly string[];
  readonly environment: ReadonlyMap<string, string>;
  /** Files with more variables that are not there, though the server cannot start without them. */
  readonly missing: readonly string[];
  /** @throws {UsageError} When it cannot be told. */
  readonly locate: (path: string) => string;
  /** Whether the directory that the server runs in is known, so that its default below that is, too. */
  readonly hasWorkingDirectory: boolean;
}

const PROGRAMS = ['etcd', 'consul', 'nomad', 'vault', 'rqlited', 'raft-inspector', 'k3s', 'rke2'] as const;
export type Program = (typeof PROGRAMS)[number];

/**
 * Longest word of a command line that Linux takes: a few variables that name each other could make one without an end.
 */
const MAX_WORD = 128 * 1024;

/**
 * `text` with what `pattern` finds replaced. @throws {UsageError} When that grows beyond what any program could be
 * given.
 */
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

/** Stands around what could not be put in place, so that it is noticed where it matters only. */
const OPEN = '\u0000';

export function unresolved(what: string): string {
  return `${OPEN}${what}${OPEN}`;
}

/** @throws {UsageError} When something in a path could not be put in place. */
export function refuseUnresolved(file: string, value: string): void {
  const [before = '', what, after = ''] = value.split(OPEN);
  if (what !== undefined)
    throw new UsageError(`${file} names ${before}${what}${after}, and the value of ${what} is not known`, NAME_IT);
}

/** A name in which everything is in place, else null. */
export function resolved(name: string | null): string | null {
  return name === null || name.includes(OPEN) ? null : name;
}

export interface Command extends Pick<Launch, 'program' | 'flags' | 'words'> {
  /** Variables that the command line itself sets for the program. */
  readonly assigned: readonly (readonly [string, string])[];
}

/**
 * A command line taken apart: where the server's own words begin, and its flags. `--a=b`, `--a b` and `-a b` are one.
 */
export function readCommand(words: readonly string[]): Command {
  const at = words.findIndex((word) => programIn(word) !== null);
  // `env ETCD_NAME=n1 etcd`, or the same in a shell.
  const assigned = words.slice(0, Math.max(0, at)).flatMap((word): [string, string][] => {
    const match = /^([A-Za-z_]\w*)=(.*)$/s.exec(word);
    return match === null ? [] : [[match[1] ?? '', match[2] ?? '']];
  });
  const own = words.slice(at + 1);
  const flags: { name: string; value: string }[] = [];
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
    flags.push({ name: toKey(match[1]), value: match[2] ?? (takesNext ? following : '') });
    if (takesNext) next += 1;
  }
  return { program: at === -1 ? null : programIn(words[at] ?? ''), flags, words: rest, assigned };
}

/** `/usr/local/bin/etcd-3.5`, or the image of a container: `quay.io/coreos/etcd:v3.5.1`. */
function programIn(word: string): Program | null {
  const name = /^(?:[^\s=]*\/)?([a-z][a-z0-9-]*?)(?:-v?\d[\w.]*)?(?:[:@][\w.:-]+)?$/.exec(word)?.[1];
  return PROGRAMS.find((program) => program === name) ?? null;
}

/** `data_dir`, `ETCD_DATA_DIR` without its prefix and `dataDir` are one name. */
export function toKey(name: string): string {
  return name
    .replaceAll(/([a-z0-9])([A-Z])/g, '$1-$2')
    .toLowerCase()
    .replaceAll('_', '-');
}

/** The variables that etcd reads, by the names of its flags. */
export function etcdVariables(environment: ReadonlyMap<string, string>): Settings {
  const settings: Settings = new Map();
  for (const [name, value] of environment)
    if (/^ETCD_[A-Z]/.test(name) && value !== '') settings.set(toKey(name.slice(5)), value);
  return settings;
}

/** The first of `keys` that has a value. */
export function first(settings: ReadonlyMap<string, string>, ...keys: string[]): string | null {
  for (const key of keys) {
    const value = settings.get(key);
    if (value !== undefined && value !== '') return value;
  }
  return null;
}
