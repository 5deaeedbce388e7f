/**
 * Characters that could move the cursor, hide text or reorder a line: C0 and C1 controls, DEL, line separators and
 * Unicode direction overrides. A key can be anything that a client sent, so these must never reach a terminal or a
 * page.
 */
export const UNSAFE_CHARACTERS =
  // oxlint-disable-next-line no-control-regex -- control characters are what this file is about
  /[\u0000-\u001f\u007f-\u009f\u2028\u2029\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]/g;

const SHORT: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t', '\b': '\\b' };

/** Returns an escape such as `\n`, `\x1b` or `\u202e`. */
export function spellCharacter(character: string): string {
  const code = character.charCodeAt(0);
  return (
    SHORT[character] ??
    (code < 0x100 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`)
  );
}

/** Escapes control characters, direction overrides and lone surrogates. The result is also valid in XML. */
export function printable(text: string): string {
  return text.replace(UNSAFE_CHARACTERS, spellCharacter).replace(/\p{Cs}|[\ufffe\uffff]/gu, spellCharacter);
}

/** Splits text into lines and expands tabs. All other control characters are escaped. */
export function printableLines(text: string): string[] {
  const lines = text.replaceAll('\r\n', '\n').split('\n');
  if (lines.at(-1) === '') lines.pop();
  return lines.map((line) => printable(line.replaceAll('\t', '    ')));
}
