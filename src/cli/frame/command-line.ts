/** The information needed to find the command in a command line. */
export interface Catalogue {
  /** Ids of the commands, words separated by colons. */
  readonly ids: readonly string[];
  /** All flags, with their dashes, and whether each takes a value. */
  readonly flags: Readonly<Record<string, boolean>>;
}

/** The help topics that explain shared flags. Their text is loaded only when help is shown. */
export const FLAG_TOPIC_NAMES = ['connection', 'engine', 'options'];

/** What a command line asks for. */
export type Asked =
  | { kind: 'root'; flags: string[] }
  | { kind: 'topic'; topic: string }
  | { kind: 'command'; id: string; argv: string[] }
  | { kind: 'unknown'; words: string };

export interface CommandLine {
  readonly asked: Asked;
  readonly isHelp: boolean;
}

/**
 * Finds the command that the words name. Flags may come before it. A first word with a slash or a dot in it is a place,
 * and means `inspect member`.
 */
export function readCommandLine(words: readonly string[], catalogue: Catalogue): CommandLine {
  const isHelp = words[0] === 'help' || wordsBeforeData(words).some(isHelpFlag);
  return { asked: find(isHelp ? withoutHelp(words) : words, catalogue), isHelp };
}

const isHelpFlag = (word: string): boolean => ['--help', '-help', '-h'].includes(word);

/** The words of a line that asks for help, without those that do the asking. */
export function withoutHelp(words: readonly string[]): string[] {
  return words.slice(words[0] === 'help' ? 1 : 0).filter((word) => !isHelpFlag(word));
}

function find(words: readonly string[], { ids, flags }: Catalogue): Asked {
  let start = 0;
  while ((words[start] ?? '').startsWith('-') && words[start] !== '--') {
    if (takesValue(words[start] ?? '')) start += 1;
    start += countListWords(words.slice(start));
  }
  const lead = words.slice(0, start);
  const rest = words.slice(start);
  const end = rest.findIndex((word) => word.startsWith('-'));
  const named = end === -1 ? rest : rest.slice(0, end);
  if (lead[0] === '--version' || lead[0] === '-v') return { kind: 'command', id: 'version', argv: words.slice(1) };
  const [first, second] = named;
  if (first === undefined) return { kind: 'root', flags: lead.filter((word) => word.startsWith('-')) };
  for (let count = Math.min(named.length, 2); count > 0; count -= 1) {
    const id = named.slice(0, count).join(':');
    if (ids.includes(id)) return { kind: 'command', id, argv: [...lead, ...rest.slice(count)] };
  }
  const isTopic = FLAG_TOPIC_NAMES.includes(first) || ids.some((id) => id.startsWith(`${first}:`));
  if (isTopic && second === undefined) return { kind: 'topic', topic: first };
  if (!isTopic && /[/.]/.test(first)) return { kind: 'command', id: 'inspect:member', argv: [...lead, ...rest] };
  return { kind: 'unknown', words: isTopic ? `${first} ${second}` : first };

  /** A misspelled flag is treated like the nearest real one, so that its value is not mistaken for the command. */
  function takesValue(flag: string): boolean {
    const name = flag in flags ? flag : nearest(flag, Object.keys(flags));
    return name !== undefined && flags[name] === true && !flag.includes('=');
  }
}

/** The number of words in a list such as `a, b ,c`. It goes on as long as a comma stands between two words. */
export function countListWords(words: readonly string[]): number {
  const last = words.findIndex((word, at) => {
    const next = words[at + 1];
    return next === undefined || next.startsWith('-') || !(word.endsWith(',') || next.startsWith(','));
  });
  return Math.max(last + 1, 1);
}

/** The words before `--`: those after it are data. */
export function wordsBeforeData(words: readonly string[]): readonly string[] {
  const end = words.indexOf('--');
  return end === -1 ? words : words.slice(0, end);
}

/** The value of a flag, given as the next word or after an equals sign. */
export function valueIn(words: readonly string[], flag: string): string | undefined {
  const at = words.findLastIndex((word) => word === flag || word.startsWith(`${flag}=`));
  return words[at] === flag ? words[at + 1] : words[at]?.slice(flag.length + 1);
}

/** The word that was probably meant, or undefined if none is similar enough. */
export function nearest(asked: string, words: readonly string[]): string | undefined {
  const [best] = words.map((word) => ({ word, cost: editDistance(asked, word) })).sort((a, b) => a.cost - b.cost);
  return best !== undefined && best.cost <= Math.max(1, Math.floor(best.word.length / 3)) ? best.word : undefined;
}

/**
 * The Levenshtein distance, in which two neighbours that are swapped count as one slip. Words longer than 64 characters
 * are not treated as typing mistakes.
 */
export function editDistance(a: string, b: string): number {
  if (a.length > 64 || b.length > 64) return Number.POSITIVE_INFINITY;
  let earlier: number[] = [];
  let row = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 1; i <= a.length; i += 1) {
    const next = [i];
    for (let j = 1; j <= b.length; j += 1) {
      const replaced = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      const isSwapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      const swapped = isSwapped ? (earlier[j - 2] ?? 0) + 1 : replaced;
      next.push(Math.min(replaced, swapped, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    earlier = row;
    row = next;
  }
  return row[b.length] ?? 0;
}
