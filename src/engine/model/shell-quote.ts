import { UNSAFE_CHARACTERS } from './control-characters.ts';

/** Words that every shell takes as they are. */
const BARE = /^[A-Za-z0-9_@%+=:,./-]+$/;
/**
 * A line feed, taken from the default IFS (blank, tab, line feed). zsh has a NUL as the fourth character, which would cut
 * the word short, so there the first expansion is empty and the second one supplies the line feed.
 */
const LINE_END = '"${IFS##??${ZSH_VERSION+*}}"${ZSH_VERSION+$\'\\n\'}';

/**
 * One word for any POSIX shell, dash included: bare where that is safe, single-quoted elsewhere. Characters that must
 * not reach a terminal (controls, direction marks) are spelled as octal bytes for `printf`, since `$'..'` is known to
 * bash and zsh only.
 * @see POSIX.1-2017, Shell Command Language 2.2 (Quoting), and `printf`
 */
export function shellQuote(word: string): string {
  if (BARE.test(word)) return word;
  // A command substitution drops trailing line feeds, so they are appended after it.
  const end = /\n*$/.exec(word)?.[0] ?? '';
  const text = word.slice(0, word.length - end.length);
  if (word === '') return "''";
  const quoted =
    text.search(UNSAFE_CHARACTERS) < 0 ? singleQuoted(text) : `"$(printf ${singleQuoted(forPrintf(text))})"`;
  return `${text === '' ? '' : quoted}${LINE_END.repeat(end.length)}`;
}

export function singleQuoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * As a format that gives the text back. A dash in front would be read as an option, `!` between double quotes as a
 * command of the history.
 */
function forPrintf(text: string): string {
  const format = text.replace(/[\\%]/g, (text) => (text === '%' ? '%%' : '\\\\'));
  return format.replace(/^-|!/g, octalBytes).replace(UNSAFE_CHARACTERS, octalBytes);
}

function octalBytes(character: string): string {
  return [...Buffer.from(character)].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('');
}
