import { editCommandText, type FlagEdit, PLAIN_WORD, shellWord } from './edit-command.ts';
import { listAssignments } from './environment.ts';

/**
 * Sets a variable wherever an environment file has it, or else adds it. Null turns it into a comment. The result means
 * the same to systemd and to a shell.
 */
export function editVariable(text: string, name: string, value: string | null): string {
  const lineBreak = text.includes('\r\n') ? '\r\n' : '\n';
  const all = listAssignments(text);
  const found = all.filter((assignment) => assignment.name === name);
  if (found.length === 0 && value !== null) {
    const last = all.at(-1);
    const exported = last !== undefined && /^\s*export\s/.test(text.slice(last.start)) ? 'export ' : '';
    const quote = last === undefined ? '' : quoteOf(text.slice(last.valueStart, last.end));
    return `${text}${/(?:^|\n)$/.test(text) ? '' : lineBreak}${exported}${name}=${variableValue(value, quote)}${lineBreak}`;
  }
  return found.reduceRight((edited, { start, valueStart, end, comment }) => {
    const [before, after] = [edited.slice(0, start), edited.slice(end)];
    if (value === null) return before + edited.slice(start, end).replaceAll(/^/gm, '#') + after;
    // systemd would take a comment after the value for a part of it, so the comment gets a line of its own.
    const note = comment === '' ? '' : `${comment}${lineBreak}`;
    return (
      before +
      note +
      edited.slice(start, valueStart) +
      variableValue(value, quoteOf(edited.slice(valueStart, end))) +
      after
    );
  }, text);
}

/** Changes a flag in a variable that holds arguments, such as `ETCD_OPTS`. */
export function editArguments(text: string, name: string, edit: FlagEdit): string {
  const found = listAssignments(text).findLast((assignment) => assignment.name === name);
  if (found === undefined) return text;
  const raw = text.slice(found.valueStart, found.end);
  // Inside plain double quotes the text is edited as it stands, which keeps its line breaks and its variables.
  const inner = /^"((?:[^"\\]|\\\r?\n)*)"/.exec(raw)?.[1];
  const before = inner ?? found.value;
  const after = editCommandText(before, edit, shellWord);
  if (after === before) return text;
  if (inner === undefined) return editVariable(text, name, after);
  return text.slice(0, found.valueStart + 1) + after + text.slice(found.valueStart + 1 + inner.length);
}

function quoteOf(raw: string): string {
  return /^["']/.exec(raw)?.[0] ?? '';
}

/** @param quote The kind of quotes to use if they can hold the value, or none. */
export function variableValue(value: string, quote = ''): string {
  if (quote === '' && PLAIN_WORD.test(value)) return value;
  return quote === "'" && !value.includes("'") ? `'${value}'` : `"${value.replaceAll(/["\\$`]/g, '\\$&')}"`;
}
