import type { Command } from '@oclif/core';
import { PROGRAM } from '../../engine/model/command.ts';
import { FLAG_TOPICS, type FlagTopic, STEPS, type Topic, TOPICS } from './topics.ts';

type Flag = Command.Flag.Cached;
export type Row = readonly [term: string, text: string];

/** A command in the manifest, with the fields that `BaseCommand` adds. */
export type Described = Command.Cached & { commonFlags?: readonly string[]; controlsServices?: boolean };

/** A part of a page. The terminal, the man pages and docs/commands.md each print it in their own way. */
export interface Section {
  readonly title: string;
  /** An empty line starts a paragraph, and an indented paragraph is printed as it is. */
  readonly text?: string;
  readonly commands?: readonly string[];
  readonly rows?: readonly Row[];
}

export interface Page {
  readonly summary: string;
  readonly usage: readonly string[];
  /** Each is a command line, preceded by its comment if it has one. */
  readonly examples: readonly (readonly string[])[];
  /** What `-h` shows beside the usage and the first examples. */
  readonly essentials: readonly Section[];
  /** What `--help` shows. */
  readonly sections: readonly Section[];
}

const nameOf = ({ id }: Described): string => id.replaceAll(':', ' ');
const commandRow = (command: Described): Row => [nameOf(command), command.summary ?? ''];
const hasContent = ({ text, commands, rows }: Section): boolean => (text ?? commands ?? rows ?? '').length > 0;

/**
 * The flags that help and completion offer. A command that stops nothing still accepts the service flags,
 * and repeats them in the commands that it suggests.
 */
export function offeredFlags({ flags, controlsServices = false }: Described): Flag[] {
  return Object.values(flags).filter((flag) => controlsServices || flag.helpGroup !== 'SERVICE');
}

/** The page of a command, by its id, or of a topic. */
export function pageOf(id: string, all: readonly Described[]): Page {
  const [command, topic, flagTopic] = [all.find((each) => each.id === id), TOPICS[id], FLAG_TOPICS[id]];
  if (command !== undefined) return commandPage(command, all);
  if (topic !== undefined) return topicPage(id, topic, all);
  if (flagTopic !== undefined) return flagPage(flagTopic, all);
  throw new RangeError(`there is no help for ${id}`);
}

/** The commands of a topic in the order of use, under their headings. */
export function groupsOf(topic: string, all: readonly Described[]): { title: string; members: Described[] }[] {
  return Object.entries(TOPICS[topic]?.groups ?? {}).map(([title, verbs]) => ({
    title,
    members: verbs
      .split(' ')
      .flatMap((verb) => all.find(({ id }) => id === `${topic}:${verb}`) ?? all.filter(({ id }) => id === verb)),
  }));
}

function commandPage(command: Described, all: readonly Described[]): Page {
  const [name, args, flags] = [nameOf(command), Object.values(command.args), offeredFlags(command)];
  const many = command.strict === false ? '...' : '';
  const required = flags.filter((flag) => flag.required);
  const words = args.map((arg) => (arg.required ? `<${arg.name}${many}>` : `[${arg.name}${many}]`));
  const usage = [command.usage ?? [name, ...words, ...required.map(flagTerm), '[flags]'].join(' ')].flat();
  const argumentRows = args.map((arg): Row => [`<${arg.name}>`, arg.description ?? '']);
  const common = [...argumentRows, ...[...required, ...flagsNamed(command.commonFlags ?? [], flags)].map(flagRow)];
  const sharedGroups = Object.values(FLAG_TOPICS).flatMap(({ groups }) => groups);
  const ownGroups = flags.flatMap(({ helpGroup }) => helpGroup ?? []).filter((group) => !sharedGroups.includes(group));
  const shared = Object.entries(FLAG_TOPICS).flatMap(([topic, { groups }]): Row[] => {
    const names = groups.flatMap((group) => flagsOfGroup(group, flags)).map((flag) => `--${flag.name}`);
    return names.length === 0 ? [] : [[`help ${topic}`, names.join(', ')]];
  });
  const examples = examplesOf(command);
  return {
    summary: command.summary ?? '',
    usage: usage.map((line) => `${PROGRAM} ${line}`),
    examples,
    essentials: [{ title: args.length > 0 ? 'ARGUMENTS AND COMMON FLAGS' : 'COMMON FLAGS', rows: common }],
    sections: [
      { title: 'DESCRIPTION', text: command.description ?? '' },
      { title: 'EXAMPLES', commands: examples.flat() },
      { title: 'ARGUMENTS', rows: argumentRows },
      ...flagSections([...new Set(['FLAGS', ...ownGroups])], flags),
      { title: 'SHARED FLAGS', text: `Run "${PROGRAM} help <topic>" for their meaning.`, rows: shared },
      { title: 'RELATED COMMANDS', rows: groupsOf(command.id, all).flatMap(({ members }) => members.map(commandRow)) },
    ].filter(hasContent),
  };
}

function topicPage(name: string, { summary, description = '' }: Topic, all: readonly Described[]): Page {
  const groups = groupsOf(name, all);
  const lists = groups.map(({ title, members }) => ({
    title,
    rows: members.map(commandRow).map(([term, text], at): Row => [title === STEPS ? `${at + 1}  ${term}` : term, text]),
  }));
  const others = groups.slice(1).map(({ title, members }) => ({
    title,
    text: members.map((command) => nameOf(command).replace(`${name} `, '')).join(', '),
  }));
  const examples = (groups[0]?.members ?? []).slice(0, 3).map((command) => examplesOf(command)[0]?.slice(-1) ?? []);
  const sections = [
    { title: 'DESCRIPTION', text: description },
    { title: 'EXAMPLES', commands: examples.flat() },
  ];
  return {
    summary,
    usage: [`${PROGRAM} ${name} <command> [flags]`],
    examples,
    essentials: [...lists.slice(0, 1), ...others],
    sections: [...sections, ...lists].filter(hasContent),
  };
}

function flagPage(topic: FlagTopic, all: readonly Described[]): Page {
  const covered = all.flatMap(offeredFlags).filter(({ helpGroup = '' }) => topic.groups.includes(helpGroup));
  const flags = [...new Map(covered.map((flag) => [flag.name, flag])).values()];
  const examples = topic.examples.map((words) => [`${PROGRAM} ${words}`]);
  return {
    summary: topic.summary,
    usage: [`${PROGRAM} <command> [flags]`],
    examples,
    essentials: [{ title: 'COMMON FLAGS', rows: flagsNamed(topic.commonFlags, flags).map(flagRow) }],
    sections: [
      { title: 'DESCRIPTION', text: topic.description },
      { title: 'EXAMPLES', commands: examples.flat() },
      ...flagSections(topic.groups, flags),
    ],
  };
}

function examplesOf(command: Described): string[][] {
  return (command.examples ?? []).map((example) => {
    const [words = '', comment] = (typeof example === 'string' ? example : example.command).split('# ');
    const line = (words.includes(`${PROGRAM} `) ? words : `${PROGRAM} ${nameOf(command)} ${words}`).trim();
    return comment === undefined ? [line] : [`# ${comment}`, line];
  });
}

const flagsNamed = (names: readonly string[], flags: readonly Flag[]): Flag[] =>
  names.flatMap((name) => flags.filter((flag) => flag.name === name));

const flagsOfGroup = (group: string, flags: readonly Flag[]): Flag[] =>
  flags.filter(({ helpGroup = 'FLAGS' }) => helpGroup === group);

const flagSections = (groups: readonly string[], flags: readonly Flag[]): Section[] =>
  groups.map((title) => ({ title, rows: flagsOfGroup(title, flags).map(fullFlagRow) }));

function flagTerm(flag: Flag): string {
  const name = `${flag.char === undefined ? '' : `-${flag.char}, `}--${flag.name}`;
  return flag.type === 'boolean' ? name : `${name} ${String(flag.helpValue ?? flag.options?.join('|') ?? '<value>')}`;
}

function flagRow(flag: Flag): Row {
  const usual = flag.type === 'option' && flag.default !== undefined ? ` (default ${String(flag.default)})` : '';
  return [flagTerm(flag), `${flag.summary ?? ''}${flag.required ? ' (required)' : usual}`];
}

/** Adds what `-h` leaves out. */
export function fullFlagRow(flag: Flag): Row {
  const [term, summary] = flagRow(flag);
  const repeats = flag.type === 'option' && flag.multiple ? 'May be repeated' : '';
  const aliases = (flag.aliases ?? []).map((alias) => `Also spelled --${alias}`);
  return [term, [summary, flag.description, repeats, ...aliases].filter(Boolean).join('. ')];
}
