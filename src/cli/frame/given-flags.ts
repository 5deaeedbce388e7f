import type { Command, Interfaces } from '@oclif/core';
import { type ConnectionFlags, suggestGivenFlags } from '../../engine/model/command.ts';
import type { TakenProfile } from './take-profile.ts';

const LISTS = ['endpoint', 'host', 'container'];
const NAMES_CLUSTER = [...LISTS, 'statefulset', 'lab', 'profile'];

type Parsed = Pick<Interfaces.ParserOutput<any, any, any>, 'argv' | 'raw'> & {
  readonly flags?: Record<string, unknown>;
};

/**
 * Records the flags that the operator typed, without defaults, so that suggested commands repeat them.
 * @returns The flags that name a cluster.
 */
export function noteGivenFlags(
  id: string,
  { argv, raw, flags: parsed }: Parsed,
  commands: readonly Command.Cached[],
  profile: TakenProfile | null = null,
): ConnectionFlags {
  const flagsOf = (name: string) => commands.find((each) => each.id.replaceAll(':', ' ') === name)?.flags ?? {};
  const own = flagsOf(id);
  const typed = new Map<string, string[]>();
  for (const token of raw)
    if (token.type === 'flag') typed.set(token.flag, [...(typed.get(token.flag) ?? []), token.input]);
  // A distance would mean another moment by the time that a suggested command is typed.
  if (typeof parsed?.['before'] === 'string') typed.set('before', [parsed['before']]);
  // The flags that choose a point in a repository are kept together with it.
  const repo = profile?.values['repo'];
  if (typeof repo === 'string') typed.set('repo', [repo]);
  const flags = Object.fromEntries(
    [...typed].map(([name, values]) => {
      if (own[name]?.type === 'boolean') return [name, true];
      return [name, LISTS.includes(name) || values.length === 1 ? values.join(',') : values];
    }),
  ) as Record<string, string | string[] | true>;
  const takes = (other: string, name: string): boolean => {
    const flag = flagsOf(other)[name];
    if (flag === undefined || flag.type !== (flags[name] === true ? 'boolean' : 'option')) return false;
    return !Array.isArray(flags[name]) || (flag.type === 'option' && flag.multiple === true);
  };
  suggestGivenFlags({ id, args: argv, flags, takes, shorten: profile?.shorten });
  return Object.fromEntries(NAMES_CLUSTER.flatMap((name) => (name in flags ? [[name, flags[name]]] : [])));
}
