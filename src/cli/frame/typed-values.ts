// Rewrites values as people type them into the form that the parser takes: lists with spaces after their commas, times
// without quotes, and choices in any case.
import type { Command } from '@oclif/core';
import { countTimeWords } from '../flags/time.ts';
import { countListWords } from './command-line.ts';

/** A command as the manifest describes it. */
export type Definition = Pick<Command.Cached, 'id' | 'flags' | 'args' | 'strict'>;
export type FlagDefinition = Definition['flags'][string];

export function ownFlag({ flags }: Definition, name: string): FlagDefinition | undefined {
  return Object.values(flags).find((flag) => [flag.name, flag.char, ...(flag.aliases ?? [])].includes(name));
}

/** Returns the words of a command, as its parser is to get them. */
export function tidyValues(words: readonly string[], command: Definition): string[] {
  const tidied: string[] = [];
  const isFlag = (word: string): boolean => word.startsWith('--') || /^-[a-z]$/.test(word);
  for (let at = 0; at < words.length; at += 1) {
    const [word = '', ...rest] = words.slice(at);
    if (word === '--') return [...tidied, word, ...rest];
    const [, spelling = '', name = '', inline] = /^(--?([^=]+))(?:=(.*))?$/s.exec(word) ?? [];
    const flag = isFlag(spelling) ? ownFlag(command, name) : undefined;
    const typed = inline === undefined ? rest : [inline, ...rest];
    if (flag?.type !== 'option' || typed[0] === undefined || isFlag(typed[0]))
      tidied.push(spelling === '' ? tidyArgument(word, rest, command) : word);
    else {
      const { values, count } = readValues(typed, flag, command);
      tidied.push(...values.flatMap((value) => (inline === undefined ? [spelling, value] : `${spelling}=${value}`)));
      at += inline === undefined ? count : count - 1;
    }
  }
  return tidied;
}

/**
 * Returns the values of a flag, and the number of words that they take up.
 * @param words The value as the shell has passed it, and all words after it.
 */
export function readValues(
  words: readonly string[],
  flag: FlagDefinition,
  command: Definition,
): { values: string[]; count: number } {
  const { helpValue = '', multiple = false, options } = flag.type === 'option' ? flag : {};
  if (helpValue === '<time>' || flag.name === 'until') {
    const count = countTimeWords(words);
    return { values: [words.slice(0, count).join(' ')], count };
  }
  const isOneList = String(helpValue).startsWith('<a,b');
  // A shell command or an answer may end in a comma, and a key may begin with one.
  const isList = isOneList || (multiple && !/<command>|<text>/.test(String(helpValue)));
  const mayBeKey = 'key' in command.args && words[0]?.endsWith(',') === false;
  const count = isList && !mayBeKey ? countListWords(words) : 1;
  const taken = words.slice(0, count);
  // Only a comma at the edge of a word separates here, because a path may contain one. No word can contain a zero byte.
  // The empty value that an unset variable leaves stays, so that a flag can refuse it.
  const values = count === 1 || isOneList ? [taken.join('')] : taken.join('\0').split(/\0?,\0|\0,|,$/);
  return { values: values.map((value) => value.replaceAll(/[^,\s]+/g, (each) => spell(each, options))), count };
}

function tidyArgument(word: string, rest: readonly string[], { args, strict }: Definition): string {
  const isContinued = strict === false && /.,$/.test(word) && countListWords([word, ...rest]) > 1;
  const options = Object.values(args).flatMap((arg) => arg.options ?? []);
  return isContinued ? word.slice(0, -1) : spell(word, options);
}

function spell(word: string, options: readonly string[] = []): string {
  return options.find((option) => option.toLowerCase() === word.toLowerCase()) ?? word;
}
