// Completes the parsed flags of a command with the values of its profile, so that the command sees ordinary flags.
import type { Interfaces } from '@oclif/core';
import { UsageError } from '../../engine/errors.ts';
import { RESTORE_DRILL } from '../../engine/model/drill-names.ts';
import type { Shortening } from '../../engine/model/given-flags.ts';
import { orElse } from '../../engine/system/or-else.ts';
import { readProfile } from '../../engine/workflows/profiles/profile.ts';
import { shorten } from '../../engine/workflows/profiles/shorten.ts';
import {
  type CommandLine,
  isMeant,
  type Supplied,
  supply,
  takesValues,
} from '../../engine/workflows/profiles/supply.ts';

type Declared = Readonly<Record<string, Interfaces.Flag<unknown>>>;

export interface TakenProfile {
  /** The parsed values of the flags that the profile adds. */
  readonly values: Readonly<Record<string, unknown>>;
  readonly shorten: Shortening | undefined;
}

/**
 * @param line Its flags are those that were typed, and the defaults.
 * @throws {UsageError} If the profile is invalid, or lacks the repository that a typed flag needs.
 */
export async function takeProfile(name: string, line: CommandLine, declared: Declared): Promise<TakenProfile> {
  const meant = await withDrillFile(line);
  const isRead = isMeant(line) && ('profile' in line.flags || takesValues(meant));
  const profile = isRead ? await readProfile(name, process.env) : null;
  const supplied = profile === null ? {} : supply(meant, profile);
  const values: Record<string, unknown> = {};
  for (const [flag, value] of Object.entries(supplied))
    if (declared[flag] !== undefined) values[flag] = await parseValue(declared[flag], value);
  // doctor --repo alone would not look at the cluster.
  if (line.id === 'doctor' && 'repo' in values) values['profile'] = name;
  const needy = Object.keys(line.flags).find((flag) => declared[flag]?.dependsOn?.includes('repo'));
  if (needy !== undefined && (values['repo'] ?? line.flags['repo']) === undefined)
    throw new UsageError(
      `--${needy} needs a repository, and this command takes none from the profile ${name}`,
      profile !== null && profile.repo === undefined ? 'Add --repo, or the key repo to the profile' : 'Add --repo',
    );
  return {
    values,
    shorten: profile === null ? undefined : (each) => shorten(each, { name, profile, typed: line.flags }),
  };
}

/** A file for the restore drill gets what `restore` gets, and keeps its own objectives. */
async function withDrillFile(line: CommandLine): Promise<CommandLine> {
  const [word] = line.args;
  if (line.id !== 'drill run' || typeof word !== 'string' || !/[./]/.test(word)) return line;
  const { openDrill } = await import('../../engine/workflows/drill/source.ts');
  // The command reports a file that cannot be read.
  const file = orElse(() => openDrill(word, undefined).file, null);
  if (file?.scenario !== RESTORE_DRILL) return line;
  const flags = { rto: file.objectives?.rtoMs, rpo: file.objectives?.rpoMs, ...line.flags };
  return { ...line, args: [RESTORE_DRILL], flags };
}

async function parseValue(flag: Interfaces.Flag<unknown>, value: Supplied[string]): Promise<unknown> {
  if (flag.type === 'boolean') return true;
  const parse = flag.parse as (text: string, context: unknown, flag: unknown) => Promise<unknown>;
  const words = [value].flat().map(String);
  const values =
    flag.delimiter === undefined ? words : words.flatMap((word) => word.split(',').map((each) => each.trim()));
  const parsed = await Promise.all(values.map((word) => parse(word, {}, flag)));
  return flag.multiple === true ? parsed : parsed[0];
}
