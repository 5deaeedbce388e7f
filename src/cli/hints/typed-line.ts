// Splits a command line that the parser has rejected, with the flags of other tools in it.
import { nearest } from '../frame/command-line.ts';

export interface TypedWord {
  readonly kind: 'word';
  readonly text: string;
  /** Its position on the line. */
  readonly at: number;
}

export interface TypedFlag {
  readonly kind: 'flag';
  /** With its dashes, and without its value. */
  readonly spelling: string;
  readonly name: string;
  readonly value: string | undefined;
}

export type Typed = TypedWord | TypedFlag;

/** One dash is as good as two, as in the clients of Consul, Nomad and Vault. */
const FLAG = /^(--?([^=-][^=]*))(?:=(.*))?$/s;

/** @param takesValue Says whether a flag takes the word that follows it. */
export function splitLine(words: readonly string[], takesValue: (name: string, next: string) => boolean): Typed[] {
  const typed: Typed[] = [];
  let isData = false;
  for (let at = 0; at < words.length; at += 1) {
    const [text = '', next] = words.slice(at, at + 2);
    const [, spelling, name = '', inline] = (isData ? null : FLAG.exec(text)) ?? [];
    if (text === '--' && !isData) isData = true;
    else if (spelling === undefined) typed.push({ kind: 'word', text, at });
    else {
      const takesNext = inline === undefined && next !== undefined && !FLAG.test(next) && takesValue(name, next);
      typed.push({ kind: 'flag', spelling, name, value: takesNext ? next : inline });
      if (takesNext) at += 1;
    }
  }
  return typed;
}

/** The name that was probably meant: one that is spelled almost alike, or the only one that begins in this way. */
export function similarName(name: string, names: readonly string[]): string | undefined {
  if (name.length < 3) return undefined;
  const longer = [...new Set(names.filter((each) => each.startsWith(name)))];
  const alike = nearest(
    name.toLowerCase(),
    names.filter((each) => each.length > 2),
  );
  return alike ?? (longer.length === 1 ? longer[0] : undefined);
}
