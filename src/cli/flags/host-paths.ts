import { UsageError } from '../../engine/errors.ts';
import { commandText } from '../../engine/model/command.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';
import { parseHostPath } from '../../engine/sites/paths/host-path.ts';

/**
 * A flag names a file or a directory if its value in the help says so: `<file>`, `<new dir>`, `<index|file>`. One
 * that also takes a path on a host says `<[host:]file>`.
 */
const PATH_VALUE = /^<(?:new |index\|)?(?:file|dir|path|plan)\b[^=]*>$/;
/** Arguments that name a local file or directory. Places, snapshots and evidence are read over ssh. */
const PATH_ARGUMENTS = ['plan', 'a', 'b', 'record', 'runbook', 'scenario', 'dir'];

const SNAPSHOT_ARGUMENTS = ['snapshot', 'older', 'newer'];

/** Outputs, which can be written locally and copied afterwards. */
const OUTPUTS = ['--output', '--log-file'];
/** Paths that the command must read or change on the host itself. */
const ON_HOST = [
  '--into',
  '--data',
  '--backup-dir',
  '--from',
  '--case',
  '--dir',
  '--lab',
  '--config',
  '--scratch',
  '--ready-file',
  '<dir>',
];
/** A secret that was given by mistake in place of its file is not repeated. */
const SECRET = /token|key/;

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
  // Where a host is allowed, `s3://bucket/name` must not lead to a login on the host s3.
  const mayBeRemote = [
    ...Object.keys(declared)
      .filter((name) => String(declared[name]?.helpValue).includes('[host:]'))
      .map((name) => flags[name]),
    ...(names.some((name) => SNAPSHOT_ARGUMENTS.includes(name)) ? argv : []),
  ];
  for (const value of mayBeRemote)
    if (typeof value === 'string' && parseHostPath(value)?.path.startsWith('//') === true)
      throw new UsageError(`${value} is a URL, and not a path`, 'Name a local path, or [user@]host:/path');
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
  if (name === '--log' && /^\s/.test(path))
    return new UsageError('--log takes a file, and this looks like the text of a log', 'Pipe the text into --log -', {
      next: [{ line: `printf '%s\\n' ${shellQuote(word)} | ${commandText('doctor', [], { log: '-' })}` }],
    });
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
