// A suggested command names the profile, and not the values that it would take from there.
import { isDeepStrictEqual } from 'node:util';
import { isRecord } from '../../model/is-record.ts';
import { parseDuration } from '../../model/measure-words.ts';
import { hideSecrets } from '../../model/secrets.ts';
import { orElse } from '../../system/or-else.ts';
import type { Profile } from './profile.ts';
import { type CommandLine, supply } from './supply.ts';

const DURATIONS = /^(?:rto|rpo|interval|.*-every)$/;

export interface ProfileInUse {
  readonly name: string;
  readonly profile: Profile;
  /** The flags that the operator has typed. */
  readonly typed: CommandLine['flags'];
}

/** Returns the flags of a command that takes `--profile`, with that in place of all that the profile supplies. */
export function shorten(line: CommandLine, { name, profile, typed }: ProfileInUse): CommandLine['flags'] {
  const { flags } = line;
  if ((flags['profile'] ?? name) !== name || flags['lab'] !== undefined || flags['help'] === true) return flags;
  const supplyWithout = (names: readonly string[]) =>
    supply({ ...line, flags: { ...without(flags, names), profile: name } }, profile);
  // Leaving out one flag may change what the command gets for another, as --repo does for a drill.
  const repeated = Object.keys(flags).reduce<string[]>((found, flag) => {
    const supplied = supplyWithout([...found, flag]);
    const isSame = (each: string) => each in supplied && says(each, flags[each], supplied[each], each in typed);
    return [...found, flag].every(isSame) ? [...found, flag] : found;
  }, []);
  return repeated.length === 0 ? flags : { ...without(flags, repeated), profile: name };
}

function without(flags: CommandLine['flags'], names: readonly string[]): CommandLine['flags'] {
  return Object.fromEntries(Object.entries(flags).filter(([name]) => !names.includes(name)));
}

/** A placeholder stands for a value that is secret or unknown, which is the profile's unless the operator has typed one. */
function says(flag: string, shown: unknown, supplied: unknown, isTyped: boolean): boolean {
  if (shown === undefined) return false;
  if (isRecord(shown) && 'unquoted' in shown) return !isTyped;
  const spell = (value: unknown): unknown =>
    DURATIONS.test(flag) ? orElse(() => parseDuration(String(value)), value) : String(value);
  const [words, own] = [[shown].flat().map(spell), [supplied].flat().map(spell)];
  return isDeepStrictEqual(words, own) || (!isTyped && isDeepStrictEqual(words, own.map(String).map(hideSecrets)));
}
