import { PROGRAM } from '../../engine/model/command.ts';
import { wrapAfter } from '../render/style.ts';
import { type Described, pageOf, type Row, type Section } from './pages.ts';
import { FLAG_TOPICS, ROOT_HELP } from './topics.ts';

const MAX_TERM = 28;
/** A screen has 24 lines, and the prompt takes one. */
const SHORT_LINES = 23;
const MAX_WIDTH = { short: 80, full: 100 };

/** The help for a command or a topic, or for the whole tool if `id` is empty. */
export function help(id: string, all: readonly Described[], length: 'short' | 'full', columns: number): string[] {
  if (id === '') return ROOT_HELP.split('\n');
  const width = Math.min(columns, MAX_WIDTH[length]);
  const { summary, usage, examples, essentials, sections } = pageOf(id, all);
  const render = (shown: readonly Section[]): string[] => [
    ...wrapAfter('', summary, width),
    '',
    ...usage.flatMap((line, at) => wrapAfter(at === 0 ? 'Usage: ' : '   or: ', line, width)),
    ...shown.flatMap((section) => sectionLines(section, width)),
  ];
  if (length === 'full') return render(sections);
  const short = (count: number): string[] => [
    ...render([{ title: 'EXAMPLES', commands: examples.slice(0, count).flat() }, ...essentials]),
    '',
    `Full help: ${PROGRAM} ${id in FLAG_TOPICS ? `help ${id}` : `${id.replaceAll(':', ' ')} --help`}`,
  ];
  return short(3).length <= SHORT_LINES ? short(3) : short(2);
}

function sectionLines(section: Section, width: number): string[] {
  return [
    '',
    section.title,
    ...(section.text === undefined ? [] : paragraphs(section.text, '  ', width)),
    ...(section.commands ?? []).flatMap((line) => commandLines(line, width)),
    ...rows(section.rows ?? [], width),
  ];
}

/** Terms with their text beside them; below a term that is too long for its column. */
function rows(list: readonly Row[], width: number): string[] {
  const column = Math.max(0, ...list.map(([term]) => term.length).filter((length) => length <= MAX_TERM)) + 4;
  return list.flatMap(([term, text]) => {
    const isLong = term.length > column - 4;
    const head = isLong ? ' '.repeat(column) : `  ${term}`.padEnd(column);
    return [...(isLong ? [`  ${term}`] : []), ...wrapAfter(head, text, width)];
  });
}

/** Wraps help text. A line break counts as a space, an empty line starts a paragraph, and indented lines are kept. */
function paragraphs(text: string, indent: string, width: number): string[] {
  return text
    .trim()
    .split(/\n\n+/)
    .flatMap((paragraph, at) => [
      ...(at === 0 ? [] : ['']),
      ...(paragraph.startsWith(' ')
        ? paragraph.split('\n').map((line) => indent + line)
        : wrapAfter(indent, paragraph.replaceAll('\n', ' '), width)),
    ]);
}

/** An example, broken before a flag where it is too long, so that it can be pasted. */
function commandLines(example: string, width: number): string[] {
  if (example.startsWith('#') || example.length + 2 <= width) return [`  ${example}`];
  const lines: string[] = [];
  for (const part of example.split(/ (?=-)/)) {
    const line = lines.at(-1);
    if (line === undefined) lines.push(`  ${part}`);
    else if (line.length + part.length + 3 <= width) lines[lines.length - 1] = `${line} ${part}`;
    else lines.splice(-1, 1, `${line} \\`, `      ${part}`);
  }
  return lines;
}
