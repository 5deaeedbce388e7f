// Turns a command line that cannot be run into an error that leads to one that can.
import { UsageError } from '../../engine/errors.ts';
import { type CommandId, formatCommand, helpCommand, PROGRAM, type ToolCommand } from '../../engine/model/command.ts';
import { looksLikeSecret } from '../../engine/model/secrets.ts';
import { valueIn } from '../frame/command-line.ts';
import { withoutSecrets } from '../frame/hide-secrets.ts';
import type { Rejected } from '../frame/failure.ts';
import type { Definition } from '../frame/typed-values.ts';
import { correct } from './correct.ts';
import { findMeaning, nameOf, otherMeaningOf, type Reading } from './find-meaning.ts';

interface Hint {
  readonly notes: readonly string[];
  readonly next: readonly ToolCommand[];
}

/** For a line that names no command. @param problem What is wrong with it. */
export function explainUnknown(
  problem: string,
  line: readonly string[],
  commands: readonly Definition[],
  wants: 'help' | 'run',
): UsageError {
  const reading = findMeaning(line, commands);
  if (reading === null) return new UsageError(problem, 'See the list of commands', { next: [helpCommand()] });
  const { notes, next } =
    wants === 'help' ? { notes: [], next: reading.ways.map(({ id }) => helpCommand(id)) } : findHint(reading, commands);
  const likely = reading.ways.find(({ id }) => id === next[0]?.id) ?? reading.ways[0];
  const lead = reading.note ?? `Did you mean: ${PROGRAM} ${likely?.id}`;
  return usageError(problem, { notes: [lead, ...notes], next });
}

/** For a line that a command's parser has rejected. Returns null if there is nothing to add to the parser's words. */
export function explainRejected(
  id: CommandId,
  argv: readonly string[],
  rejected: Rejected,
  commands: readonly Definition[],
): UsageError | null {
  const { flags, words } = rejected;
  const help = helpCommand(id);
  // A key that the shell has split into words cannot be told from the rest of the line.
  if (argv.some((word) => word.endsWith('-----BEGIN')) || words.some(looksLikeSecret))
    return new UsageError(
      `${id} was given something that looks like a key or a token, which is not shown here`,
      'Put it into a file, and name that file',
      { next: [help] },
    );
  const isMisplaced = flags.length + words.length > 0;
  if (!isMisplaced && !lacksRequiredFlag(id, argv, commands)) return null;
  const reading = chooseReading(id, argv, isMisplaced, commands);
  const { notes, next } = findHint(reading, commands);
  const all = [reading.note ?? [], notes].flat();
  const hint = { notes: all.length > 0 ? all : ['See its help'], next: [...next, help] };
  return usageError(describeProblem(id, rejected), hint);
}

function describeProblem(id: CommandId, { flags: [flag], words, problem }: Rejected): string {
  if (flag !== undefined) return `${id} has no flag ${flag.split('=')[0]}`;
  return words.length === 0 ? problem : `${id} does not take "${withoutSecrets(words).join(' ')}"`;
}

function lacksRequiredFlag(id: CommandId, argv: readonly string[], commands: readonly Definition[]): boolean {
  const flags = Object.values(commands.find((each) => nameOf(each) === id)?.flags ?? {});
  return flags.some(({ name, required }) => required === true && valueIn(argv, `--${name}`) === undefined);
}

/** The command that was typed, unless its next word says otherwise, or the line only fits what its name means elsewhere. */
function chooseReading(
  id: CommandId,
  argv: readonly string[],
  isMisplaced: boolean,
  commands: readonly Definition[],
): Reading {
  const meant = findMeaning([...id.split(' '), ...argv], commands);
  if (meant?.by === 'meaning') return meant;
  const way = { id, args: [], flags: {} };
  const other = otherMeaningOf(id);
  const fits = isMisplaced && correct(way, argv, commands).command !== null;
  return other === undefined || fits
    ? { by: 'name', ways: [way], rest: argv }
    : { ...other, by: 'meaning', rest: argv };
}

function findHint({ by, ways, rest, dropsRest }: Reading, commands: readonly Definition[]): Hint {
  if (dropsRest === true) return { notes: [], next: ways };
  const corrections = ways.map((way) => correct(way, rest, commands));
  const fitting = corrections.flatMap(({ command }) => command ?? []);
  const {
    meant = [],
    notes = [],
    see = [],
  } = corrections.find(({ command }) => command !== null) ?? corrections[0] ?? {};
  const all = [...(by === 'name' ? meant.map((name) => `Did you mean --${name}?`) : []), ...notes];
  if (fitting.length === 0) return { notes: all, next: [...see, ...ways.map(({ id }) => helpCommand(id))] };
  if (by === 'name') return { notes: all, next: fitting };
  // The operator has consented to what they typed, and not to a guess.
  const previews = fitting.map((each) => ({ ...each, flags: { ...each.flags, execute: false, confirm: undefined } }));
  return { notes: all, next: previews };
}

function usageError(problem: string, { notes, next }: Hint): UsageError {
  const distinct = new Map(next.map((each) => [formatCommand(each), each]));
  return new UsageError(problem, [...new Set(notes)].join('\n'), { next: [...distinct.values()] });
}
