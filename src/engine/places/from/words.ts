import { substitute, unresolved } from './settings.ts';

const ESCAPES: Readonly<Record<string, string>> = {
  a: '\u0007',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  s: ' ',
};

/**
 * Words of a line as systemd splits it, and near enough as a shell does: quotes group and go, a backslash makes the
 * next character plain or stands for a control character.
 * @see man 5 systemd.service, COMMAND LINES; man 7 systemd.syntax, QUOTING
 */
export function splitWords(line: string): string[] {
  const words: string[] = [];
  let word: string | null = null;
  let quote: string | null = null;
  for (let at = 0; at < line.length; at += 1) {
    const character = line[at] ?? '';
    if (character === '\\' && at + 1 < line.length) {
      const [taken, length] = escaped(line, at + 1);
      word = (word ?? '') + taken;
      at += length;
    } else if (quote !== null) {
      if (character === quote) quote = null;
      else word = (word ?? '') + character;
    } else if (character === '"' || character === "'") {
      quote = character;
      word ??= '';
    } else if (/\s/.test(character)) {
      if (word !== null) words.push(word);
      word = null;
    } else word = (word ?? '') + character;
  }
  if (word !== null) words.push(word);
  return words;
}

/** What stands behind a backslash, and how many characters that took. */
function escaped(line: string, at: number): [string, number] {
  const code = /^(?:x([0-9a-fA-F]{2})|([0-7]{3})|u([0-9a-fA-F]{4}))/.exec(line.slice(at, at + 5));
  if (code !== null)
    return [
      String.fromCharCode(
        code[2] === undefined ? Number.parseInt(code[1] ?? code[3] ?? '0', 16) : Number.parseInt(code[2], 8),
      ),
      code[0].length,
    ];
  const character = line[at] ?? '';
  return [ESCAPES[character] ?? character, 1];
}

/**
 * Words of a command line in which a shell's script (`sh -c '...'`) is taken apart as well, with the variables that the
 * shell would put in.
 */
export function withoutShell(words: readonly string[], environment: ReadonlyMap<string, string>): string[] {
  return words.flatMap((word, at) =>
    /^-[a-z]*c$/.test(words[at - 1] ?? '') || word.includes('\n')
      ? splitWords(word).map((splitWord) =>
          substitute(
            splitWord,
            /\$(?:\{(\w+)\}|(\w+))/g,
            (all, long, short) => environment.get(long ?? short ?? '') ?? unresolved(all),
          ),
        )
      : [word],
  );
}
