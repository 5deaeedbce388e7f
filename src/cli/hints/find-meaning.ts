// Finds the commands that the first words of a line stand for.
import type { CommandId, ToolCommand } from '../../engine/model/command.ts';
import { FLAG_TOPIC_NAMES } from '../frame/command-line.ts';
import { FLAG_HABITS, LEADING_WORDS, type Meaning, MEANINGS, WEAK_WORDS } from './table.ts';
import { type Definition, ownFlag } from '../frame/typed-values.ts';
import { similarName, splitLine } from './typed-line.ts';

export interface Reading extends Omit<Meaning, 'phrases'> {
  /** Whether the words are the command itself, mean it, or only look like it. */
  readonly by: 'name' | 'meaning' | 'spelling';
  /** The line without the words that named the command. */
  readonly rest: readonly string[];
}

type Match = Omit<Reading, 'rest'> & { readonly length: number };

export const nameOf = ({ id }: Pick<Definition, 'id'>): CommandId => id.replaceAll(':', ' ') as CommandId;
const bare = (id: string): ToolCommand => ({ id: id as CommandId, args: [], flags: {} });

const BY_PHRASE = new Map(MEANINGS.toReversed().flatMap((each) => each.phrases.map((phrase) => [phrase, each])));

/** What else the name of a command may mean to somebody who comes from another tool. */
export const otherMeaningOf = (id: CommandId): Meaning | undefined => BY_PHRASE.get(id);

/** Returns null if the words mean nothing that is known. A line of flags alone is taken to be meant for `doctor`. */
export function findMeaning(line: readonly string[], commands: readonly Definition[]): Reading | null {
  const all = splitLine(line, (name, next) => mayTakeValue(name, next, commands)).filter(
    (each) => each.kind === 'word',
  );
  const words = all.map(({ text }) => text.toLowerCase());
  const names = commands.map(nameOf);
  const start = words.findIndex((word, at) => !isPassedOver(word, words.slice(at + 1), names));
  if (start === -1) {
    const isVersion = line.some((word) => /^--?v(?:ersion)?$/i.test(word));
    const rest = line.filter((_word, at) => !all.some((word) => word.at === at));
    return { by: 'meaning', ways: [bare(isVersion ? 'version' : 'doctor')], rest: isVersion ? [] : rest };
  }
  // After the name of another client, `snapshot restore` means what it means there.
  const foreign = start > 0 ? findExact(words.slice(start), []) : null;
  const match = foreign?.length === 2 ? foreign : findMatch(words.slice(start), names);
  if (match === null) return null;
  const { length, by, ...found } = match;
  // The second of `backup etcd`, `restore cluster` and `delete the key` says nothing either.
  const used = all.filter(({ text }, at) => at < start + length || (at === start + length && isFiller(text, match)));
  const isAsTyped = start === 0 && used.every(({ text }, at) => text === words[at]);
  const rest = line.filter((_word, at) => !used.some((word) => word.at === at));
  // `status` knows only profiles, so with anything else the word has the meaning that it has in other tools.
  const other = !isAsTyped && rest.length > 0 && found.ways[0]?.id === 'status' ? otherMeaningOf('status') : undefined;
  return { ...(other ?? found), by: by === 'name' && !isAsTyped ? 'meaning' : by, rest };
}

function isFiller(word: string, { by, ways }: Match): boolean {
  return by !== 'name' && ['cluster', 'now', 'from', 'to'].includes(word) && !ways[0]?.id.startsWith('kv');
}

function isPassedOver(word: string, following: readonly string[], names: readonly string[]): boolean {
  if (LEADING_WORDS.includes(word)) return true;
  if (!WEAK_WORDS.includes(word) || findExact([word, ...following], names)?.length === 2) return false;
  const [next = ''] = following;
  // The word after `get` is a key, unless it is something that kubectl shows.
  if (word === 'get') return /^(?:pods?|po|sts|statefulsets?|status|health|snapshots|backups)$/.test(next);
  return [...LEADING_WORDS, ...WEAK_WORDS].includes(next) || findExact(following, names) !== null;
}

function findMatch(words: readonly string[], names: readonly string[]): Match | null {
  const [first = '', second] = words;
  const exact = findExact(words, names);
  if (exact !== null && (exact.by === 'name' || exact.length === 2)) return exact;
  const topics = [...new Set(names.filter((name) => name.includes(' ')).map((name) => name.split(' ')[0] ?? ''))];
  const pair = second === undefined ? undefined : findPair(first, second, names, topics);
  if (pair !== undefined) return { by: 'spelling', ways: [bare(pair)], length: 2 };
  if (exact !== null) return exact;
  if (topics.includes(first)) return { by: 'meaning', ways: [bare(first)], length: 1 };
  // A verb without its topic, such as `pick`, or both in one word.
  const verbs = names.filter((name) => name.endsWith(` ${first}`) || name === first.replace(/[-_:]/, ' '));
  if (verbs.length > 0) return { by: 'spelling', ways: verbs.map(bare), length: 1 };
  const joined = findExact(first.split(/[-_:]/), names);
  if (joined?.length === 2) return { ...joined, length: 1 };
  return findMisspelled(first, names, topics);
}

function findMisspelled(word: string, names: readonly string[], topics: readonly string[]): Match | null {
  const own = similarName(word, [...topics, ...names, ...FLAG_TOPIC_NAMES]);
  if (own !== undefined) return { by: 'spelling', ways: [bare(own)], length: 1 };
  // Short words differ from too many others by one letter.
  const everyday = [...BY_PHRASE.keys()].filter((phrase) => phrase.length > 4 && !phrase.includes(' '));
  return findExact([similarName(word, everyday) ?? ''], names);
}

function findExact(words: readonly string[], names: readonly string[]): Match | null {
  for (let length = Math.min(words.length, 2); length > 0; length -= 1) {
    const phrase = words.slice(0, length).join(' ');
    if (names.includes(phrase)) return { by: 'name', ways: [bare(phrase)], length };
    const meaning = BY_PHRASE.get(phrase);
    if (meaning !== undefined) return { ...meaning, by: 'meaning', length };
  }
  return null;
}

/** A topic and a verb, in the wrong order or misspelled. */
function findPair(first: string, second: string, names: readonly string[], topics: readonly string[]) {
  if (names.includes(`${second} ${first}`)) return `${second} ${first}`;
  const topic = similarName(first, topics) ?? first;
  const verbs = names.filter((name) => name.startsWith(`${topic} `)).map((name) => name.slice(topic.length + 1));
  const verb = verbs.includes(second) ? second : similarName(second, verbs);
  return verb === undefined ? undefined : `${topic} ${verb}`;
}

/** Until the command is known, a flag takes a value if the first thing that is known of it says so. */
function mayTakeValue(name: string, next: string, commands: readonly Definition[]): boolean {
  const own = commands.flatMap((command) => ownFlag(command, name) ?? []);
  if (own.length > 0) return own.every(({ type }) => type === 'option');
  const habit = FLAG_HABITS.find(({ names, value }) => names.includes(name) && value?.test(next) !== false);
  if (habit !== undefined) return habit.isSwitch !== true;
  const meant = similarName(
    name,
    commands.flatMap(({ flags }) => Object.keys(flags)),
  );
  return meant !== undefined && mayTakeValue(meant, next, commands);
}
