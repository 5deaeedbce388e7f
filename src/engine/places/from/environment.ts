import type { ServerFiles } from './files.ts';
import { substitute, unresolved } from './launch.ts';

/** One `NAME=value` of an environment file, with its place in the text. `end` is before the line break. */
export interface Assignment {
  readonly name: string;
  /** The value as systemd reads it. */
  readonly value: string;
  readonly start: number;
  readonly valueStart: number;
  readonly end: number;
  /** What a shell takes for a comment after the value. */
  readonly comment: string;
  /** The value as a shell reads it, with each dollar sign that is only text doubled. */
  readonly template: string;
}

/**
 * Parses the `NAME=value` lines of an environment file. Quotes group parts of a value, and a backslash continues a
 * line. `#` and `;` begin a comment only at the start of a line. A leading `export` is ignored.
 * @see man 5 systemd.exec, EnvironmentFile=
 */
export function parseEnvironmentFile(text: string): Map<string, string> {
  return new Map(listAssignments(text).map(({ name, value }) => [name, value]));
}

/**
 * Reads an environment file that no unit names. On a host, a script reads it with a shell then, so it may have comments
 * after values, and refer to earlier variables and to the host's name. No command in it is run.
 */
export function readScriptEnvironment(text: string, files: ServerFiles): Map<string, string> {
  if (files.mayBeCopies) return parseEnvironmentFile(text);
  const name = files.hostName();
  const known = new Map(
    Object.entries({ HOSTNAME: name, hostname: name, 'uname -n': name, 'hostname -s': name.split('.')[0] }),
  );
  const variables = new Map<string, string>();
  for (const assignment of listAssignments(text)) {
    const value = substitute(
      assignment.template,
      /\$\$|\$\{(\w+)(?::?-([^}]*))?\}|\$(\w+)|\$\(([^)]*)\)|`([^`]*)`/g,
      (all, ...groups) => {
        const [long, fallback, short, command, quoted] = groups;
        const reference = long ?? short ?? command ?? quoted;
        return reference === undefined
          ? '$'
          : (variables.get(reference) ?? known.get(reference) ?? fallback ?? unresolved(all));
      },
    );
    variables.set(assignment.name, value);
  }
  return variables;
}

export function listAssignments(written: string): Assignment[] {
  // For systemd, a carriage return alone ends a line too.
  const text = written.replaceAll(/\r(?!\n)/g, '\n');
  const assignments: Assignment[] = [];
  const line = /[ \t]*(?:export[ \t]+)?([A-Za-z_][A-Za-z0-9_]*)=|[^\n]*\n?/gy;
  for (let start = 0; start < text.length;) {
    line.lastIndex = start;
    const name = line.exec(text)?.[1];
    const valueStart = line.lastIndex;
    if (name === undefined) start = valueStart;
    else {
      const parsed = parseValue(text, valueStart);
      assignments.push({ name, start, valueStart, ...parsed });
      start = parsed.end;
    }
  }
  return assignments;
}

function parseValue(text: string, from: number): Pick<Assignment, 'value' | 'end' | 'comment' | 'template'> {
  const parts: { text: string; isLiteral: boolean }[] = [];
  let keep = 0; // Trailing blanks count only within quotes.
  let comment: { at: number; keep: number } | null = null;
  let quote: string | null = null;
  let at = from;
  const add = (part: string, isLiteral: boolean): void => void (keep = parts.push({ text: part, isLiteral }));
  for (; at < text.length; at += 1) {
    const character = text[at] ?? '';
    if (character === '\\' && quote !== "'") {
      at += 1;
      const next = text[at] ?? '';
      if (next === '\r' && text[at + 1] === '\n') at += 1;
      else if (next !== '\n') add(quote === '"' && !'"\\$`'.includes(next) ? `\\${next}` : next, true);
      keep = parts.length;
    } else if (quote !== null) {
      if (character === quote) quote = null;
      else add(character, quote === "'");
    } else if (character === '\n') break;
    else if ((character === '"' || character === "'") && comment === null) {
      quote = character;
      keep = parts.length;
    } else if (/\s/.test(character)) {
      if (parts.length > 0) parts.push({ text: character, isLiteral: true });
    } else {
      if (character === '#' && /[ \t]/.test(text[at - 1] ?? '')) comment ??= { at, keep };
      add(character, false);
    }
  }
  const end = Math.min(text[at - 1] === '\r' ? at - 1 : at, text.length);
  const forShell = parts.slice(0, comment?.keep ?? keep);
  return {
    value: parts
      .slice(0, keep)
      .map((part) => part.text)
      .join(''),
    end,
    comment: comment === null ? '' : text.slice(comment.at, end),
    template: forShell.map((part) => (part.isLiteral && part.text === '$' ? '$$' : part.text)).join(''),
  };
}
