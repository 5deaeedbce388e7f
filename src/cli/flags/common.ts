import { Args, Flags, type Interfaces } from '@oclif/core';
import type { Redaction } from '../frame/escape.ts';
import { UsageError } from '../../engine/errors.ts';
import { parseDuration, parseSize } from '../../engine/model/measure-words.ts';

export const FORMATS = ['table', 'json', 'ndjson', 'yaml', 'md'] as const;
export type Format = (typeof FORMATS)[number];

const DURATION = '<duration>';
const UNITS_MS = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000 });

/** Writes a duration so that its flag takes it again. */
function spellDuration(ms: number): string {
  const [unit = 'ms', size = 1] = UNITS_MS.find(([, each]) => ms >= each && ms % each === 0) ?? [];
  return `${ms / size}${unit}`;
}

/** A flag whose value is `250ms`, `5s`, `2m`; parsed to milliseconds. */
export const durationFlag = Flags.custom<number>({
  helpValue: DURATION,
  parse: async (text) => parseDuration(text),
});

/** A flag whose value is `64KiB`, `1GB`; parsed to bytes. */
export const sizeFlag = Flags.custom<number>({ helpValue: '<size>', parse: async (text) => parseSize(text) });

/** Spread into a flag that may be given several times: takes one value each time, so it never consumes arguments. */
export const REPEATABLE = { multiple: true, multipleNonGreedy: true } as const;

/** A flag with a text value. `helpValue` names the value in the help, as in `<file>`. */
export const textFlag = (helpValue: string, summary: string, more: Partial<Record<Relation, string[]>> = {}) =>
  Flags.string({ helpValue, summary, ...more });
type Relation = 'aliases' | 'dependsOn' | 'exclusive';

/** A flag whose value is one of `options`. */
export const choiceFlag = (options: readonly string[], summary: string) => Flags.string({ options, summary });

/** A flag with a text value that may be repeated. */
export const textsFlag = (helpValue: string, summary: string) => Flags.string({ ...REPEATABLE, helpValue, summary });

/** A flag that may be repeated, and whose values may also be separated by commas. */
export const listFlag = (helpValue: string, summary: string, more: ListOptions = {}) =>
  Flags.string({ ...REPEATABLE, delimiter: ',', helpValue, summary, ...more });
type ListOptions = Pick<Partial<Interfaces.OptionFlag<string>>, 'helpGroup' | 'options' | 'dependsOn'> & {
  parse?: (text: string) => Promise<string>;
};

/** `--check`. An unset variable gives an empty command, which the shell would let pass. */
export const checkFlag = (summary: string, more: { helpGroup?: string } = {}) =>
  Flags.string({ ...REPEATABLE, helpValue: '<command>', summary, ...more, parse: refuseEmptyCheck });

async function refuseEmptyCheck(command: string): Promise<string> {
  if (command.trim() !== '') return command;
  throw new UsageError('the command is empty, so it would always pass', 'Give a command, or leave the flag out');
}

/** A flag whose value is a whole number of at least `min`. */
export const countFlag = (min: number, summary: string, helpValue = '<n>') =>
  Flags.integer({ helpValue, min, summary });

/** `--output`, also spelled `-o`. */
export const outputFlag = (helpValue: string, summary: string) => Flags.string({ char: 'o', helpValue, summary });

/** Shorthands for declaring the flags of one section of a command's help. Only `--help` shows a `description`. */
export function flagsIn(helpGroup: string) {
  const text = (helpValue: string, summary: string, description?: string) =>
    Flags.string({ helpGroup, helpValue, summary, ...(description && { description }) });
  return {
    text,
    texts: (helpValue: string, summary: string) => Flags.string({ ...REPEATABLE, helpGroup, helpValue, summary }),
    list: (helpValue: string, summary: string, options?: readonly string[]) =>
      listFlag(helpValue, summary, { helpGroup, ...(options && { options }) }),
    /** The first one is the default. */
    choice: <const T extends string>(options: readonly [T, ...T[]], summary: string) =>
      Flags.option({ options, default: options[0] })({ helpGroup, summary }),
    count: (min: number, summary: string) => Flags.integer({ helpGroup, helpValue: '<n>', min, summary }),
    toggle: (summary: string, more: { exclusive?: string[] } = {}) => Flags.boolean({ helpGroup, summary, ...more }),
    certificates: {
      cacert: text('<file>', 'CA certificate (PEM)'),
      cert: text('<file>', 'Client certificate (PEM)'),
      key: text('<file>', 'Private key for --cert (PEM)'),
    },
  };
}

/** Declares the flags that `help engine` explains. */
export const engineFlag = flagsIn('EMBEDDED ENGINE').text;

/** What each command takes from it is decided in `workflows/profiles/supply.ts`. */
export const profileFlag = flagsIn('CLUSTER').text('<name>', 'Cluster from your configuration file');

/** The parsed values of a set of flags. Each may be left out. */
export type Values<F extends Interfaces.FlagInput> = Partial<Interfaces.InferredFlags<F>>;

/** The flags that the operator gave, for repeating them in a suggested command. Default values are left out. */
export function givenFlags<F extends Interfaces.FlagInput>(definitions: F, values: Values<F>): Values<F> {
  const given = Object.entries(definitions).flatMap(([name, flag]) => {
    const value: unknown = (values as Record<string, unknown>)[name];
    const isLeftOut = value === undefined || value === false || value === flag.default;
    return isLeftOut
      ? []
      : [[name, flag.type === 'option' && flag.helpValue === DURATION ? spellDuration(Number(value)) : value]];
  });
  return Object.fromEntries(given) as Values<F>;
}

/** Joins the values of the flags that name a cluster, so that a suggested command has each flag once. */
export function withJoinedLists<T extends { [Name in 'endpoint' | 'host' | 'container']?: string[] | undefined }>(
  flags: T,
): T {
  const join = (values: string[] | undefined) => values && [values.join(',')];
  return { ...flags, endpoint: join(flags.endpoint), host: join(flags.host), container: join(flags.container) };
}

/** The values of a flag that may be repeated or hold a comma-separated list. */
export function splitCommas(words: readonly string[]): string[] {
  return words.flatMap((word) => word.split(',').map((part) => part.trim())).filter((part) => part !== '');
}

const helpGroup = 'GLOBAL';
const { text, list, toggle } = flagsIn(helpGroup);

/** The flags that every command takes. A subclass lists only its own flags. */
export const globalFlags = {
  json: toggle('Print the result as JSON'),
  format: Flags.string({ helpGroup, options: FORMATS, summary: 'Output format (default table)' }),
  'no-color': toggle('Turn colours off (NO_COLOR and TERM=dumb do the same)'),
  quiet: toggle('Do not print progress or suggested next steps to stderr', { exclusive: ['verbose'] }),
  verbose: toggle('Show long lists in full, and a stack trace when the tool itself fails'),
  override: list('<rule-id>', 'Override the refusal with this rule id, if the command allows it'),
  timeout: durationFlag({ helpGroup, summary: 'Give up after this long (exit 6): 250ms, 5s, 2m' }),
  redact: Flags.option({ options: ['none', 'values', 'all'] as const, default: 'values' as Redaction })({
    helpGroup,
    summary: 'What to hide: none, values, or all (values are hidden and keys are hashed)',
  }),
  'log-file': text('<path>', 'Append a log of this run to the file, as JSON lines'),
  'sudo-password-file': text('<file>', 'File with the password for sudo on the hosts (default: asked on a terminal)'),
  'ask-sudo-password': toggle('Ask for the password for sudo at the start', { exclusive: ['sudo-password-file'] }),
};

/** One place: `[label=]path`. Commands that take several also set `static strict = false` and read `argv`. */
export const placeArg = Args.custom<string>({
  description: 'Data directory, store or WAL file, archive or evidence file, as [label=][[user@]host:]path',
});

/** The WAL directory of a server that keeps it apart from its data. */
export const walDirFlag = Flags.string({
  helpValue: '<[host:]dir>',
  summary: 'WAL directory, if it is outside the data directory; for host:path, it is read on that host',
});

export const snapshotArg = Args.string({
  required: true,
  description: 'Snapshot file, snapshot directory or data directory: path or [user@]host:path',
});
