/**
 * Variables of an environment file: `NAME=value` lines, where quotes may group parts of a value, a backslash at the end
 * goes on in the next line, and `#` or `;` begins a comment at the start of a line only. `export`, which a shell wants,
 * is passed over.
 * @see man 5 systemd.exec, EnvironmentFile=
 */
export function parseEnvironmentFile(text: string): Map<string, string> {
  const variables = new Map<string, string>();
  const start = /[ \t]*(?:export[ \t]+)?([A-Za-z_][A-Za-z0-9_]*)=|[^\n]*\n?/gy;
  for (let at = 0; at < text.length;) {
    start.lastIndex = at;
    const match = start.exec(text);
    if (match === null) break;
    at = start.lastIndex;
    if (match[1] === undefined) continue;
    const [value, end] = valueAt(text, at);
    variables.set(match[1], value);
    at = end;
  }
  return variables;
}

/** The value that begins at `at`, and where the next line begins. */
function valueAt(text: string, from: number): [string, number] {
  let value = '';
  let keep = 0; // blanks at the end count only within quotes
  let quote: string | null = null;
  let at = from;
  for (; at < text.length; at += 1) {
    const character = text[at] ?? '';
    if (character === '\\' && quote !== "'") {
      at += 1;
      const next = text[at] ?? '';
      if (next === '\r' && text[at + 1] === '\n') at += 1;
      else if (next !== '\n') value += quote === '"' && !'"\\$`'.includes(next) ? `\\${next}` : next;
      keep = value.length;
    } else if (quote !== null) {
      if (character === quote) quote = null;
      else value += character;
      keep = value.length;
    } else if (character === '\n') break;
    else if (character === '"' || character === "'") quote = character;
    else if (/\s/.test(character)) value += value === '' ? '' : character;
    else {
      value += character;
      keep = value.length;
    }
  }
  return [value.slice(0, keep), at + 1];
}
