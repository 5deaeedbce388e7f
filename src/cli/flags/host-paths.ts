import fs from 'node:fs';
import { isIPv4 } from 'node:net';
import { UsageError } from '../../engine/errors.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';

/** `[user@]host:path`, as scp reads it. The path may be empty. */
const HOST_PATH = /^((?:\w[\w.-]*@)?(?:[A-Za-z0-9][\w.-]*|\[[0-9A-Fa-f:.%]+\])):(.*)$/s;
/** A name whose first colon is in a time of day, such as `backup-2026-12-26T05:51:25Z.snap`. */
const TIME_OF_DAY = /^[^:]*(?:\d:[0-5]\d:[0-5]\d|(?:[01]\d|2[0-3]):[0-5]\d(?!\d))/;

/** A flag names a file or a directory if its value in the help says so: `<file>`, `<new dir>`, `<index|file>`. */
const PATH_VALUE = /^<(?:new |index\|)?(?:file|dir|path|plan)\b[^=]*>$/;
/** Arguments that name a local file or directory. `place` and the evidence `file` are read over ssh. */
const PATH_ARGUMENTS = [
  'plan',
  'a',
  'b',
  'snapshot',
  'older',
  'newer',
  'record',
  'runbook',
  'scenario',
  'dir',
  'directory',
];

/** Outputs, which can be written locally and copied afterwards. */
const OUTPUTS = ['--output', '--log-file'];
/** Paths that the command must read or change on the host itself. */
const ON_HOST = [
  '--into',
  '--data',
  '--backup-dir',
  '--wal-dir',
  '--from',
  '--case',
  '--dir',
  '--lab',
  '--config',
  '--scratch',
  '--ready-file',
  '<dir>',
  '<directory>',
];
/** A secret that was given by mistake in place of its file is not repeated. */
const SECRET = /token|key/;

/**
 * The host and the path of a word that names something on another host; null for a local name. A word with a colon
 * before its first slash is local if it exists here, or if that colon is in a time of day.
 */
export function parseHostPath(word: string): { host: string; path: string } | null {
  const [, host, path] = HOST_PATH.exec(word) ?? [];
  if (host === undefined || path === undefined) return null;
  if (TIME_OF_DAY.test(word) && !isIPv4(host.replace(/^.*@/, ''))) return null;
  // `a:b/new` is in the local directory `a:b`, if there is one. A directory `host:` is only ever made by mistake.
  const [first = word] = word.split('/');
  return fs.existsSync(first.endsWith(':') ? word : first) ? null : { host, path };
}

/** A command's flag definitions and its parsed command line. */
interface CommandLine {
  readonly declared: Readonly<Record<string, { readonly type: string; readonly helpValue?: unknown }>>;
  readonly flags: Readonly<Record<string, unknown>>;
  readonly args: Readonly<Record<string, unknown>>;
  /** All arguments in order. Those beyond the declared ones repeat the last of them. */
  readonly argv: readonly unknown[];
}

/**
 * Prevents a `[user@]host:path` from being used as a local name, in every flag and argument that is not read over ssh.
 * @throws {UsageError} Before anything is read or created.
 */
export function refuseHostPaths({ declared, flags, args, argv }: CommandLine): void {
  const names = Object.keys(args);
  const given = [
    ...Object.entries(declared)
      .filter(([, { helpValue }]) => typeof helpValue === 'string' && PATH_VALUE.test(helpValue))
      .flatMap(([name]) => [flags[name]].flat().map((value) => ({ name: `--${name}`, value }))),
    ...argv.flatMap((value, at) => {
      const name = names[Math.min(at, names.length - 1)] ?? '';
      return PATH_ARGUMENTS.includes(name) ? [{ name: `<${name}>`, value }] : [];
    }),
  ];
  for (const { name, value } of given)
    if (typeof value === 'string' && parseHostPath(value) !== null) throw notLocal(name, value);
}

/** @param name The flag, or the argument in angle brackets, that was given `word`. */
export function notLocal(name: string, word: string): UsageError {
  const { host = '', path = '' } = parseHostPath(word) ?? {};
  const what = name.startsWith('--') ? name : 'this command';
  if (SECRET.test(name))
    return new UsageError(
      `${what} takes a file on this machine, and its value has the form host:path`,
      'Copy the file to this machine. Write ./ before a local name that contains a colon',
    );
  const local = `If you mean a local path, write ${shellQuote(`./${word}`)}`;
  if (path.startsWith('//'))
    return new UsageError(`${word} is a URL, and ${what} takes a path on this machine`, `Name a local path. ${local}`);
  const way = OUTPUTS.includes(name)
    ? `Name a local path, and copy the result afterwards: scp -rp <local path> ${shellQuote(word)}`
    : ON_HOST.includes(name)
      ? `Log in to ${host} and run the command there, with ${shellQuote(path || '.')} as the path`
      : `Run the command on ${host}, or copy it to this machine first: scp -rp ${shellQuote(word)} .`;
  return new UsageError(`${word} is on another host, and ${what} takes a path on this machine`, `${way}\n${local}`);
}
