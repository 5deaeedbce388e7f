import type { Command } from '@oclif/core';
import { commandText } from '../../engine/model/command.ts';
import { FLAG_TOPIC_NAMES } from '../frame/command-line.ts';
import { offeredFlags } from '../help/pages.ts';

export interface FlagWords {
  /** With dashes: `--format`, `-o`. */
  names: string[];
  summary: string;
  takesValue: boolean;
  values: readonly string[];
}

export interface CommandWords {
  /** As typed: `inspect member`. */
  name: string;
  summary: string;
  flags: FlagWords[];
  /** Values of the first argument that are known when the script is made. */
  values: readonly string[];
  /** What else the first argument may be: a file, or a plan of a case in this directory. */
  others: 'none' | 'files' | 'plans';
}

/**
 * The commands and flags to complete, read once from the manifest: completion scripts are static and never start the
 * tool.
 * @param names Names that the first argument of a command may be besides a file, by the command's id.
 */
export function buildVocabulary(
  commands: readonly Command.Loadable[],
  names: Readonly<Record<string, readonly string[]>> = {},
): CommandWords[] {
  return commands
    .filter((command) => !command.hidden)
    .map((command): CommandWords => {
      const [argument = '', { options } = {}] = Object.entries(command.args)[0] ?? [];
      return {
        name: command.id.replaceAll(':', ' '),
        summary: command.summary ?? '',
        flags: offeredFlags(command)
          .map((flag) => ({
            names: [`--${flag.name}`, ...(flag.char === undefined ? [] : [`-${flag.char}`])],
            summary: flag.summary ?? '',
            takesValue: flag.type === 'option',
            values: flag.type === 'option' ? (flag.options ?? []) : [],
          }))
          .sort((a, b) => ((a.names[0] ?? '') < (b.names[0] ?? '') ? -1 : 1)),
        values: options ?? names[command.id] ?? [],
        others: options !== undefined ? 'none' : argument === 'plan' ? 'plans' : 'files',
      };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** First words and, for topics, the verbs below them. */
function groupByTopic(commands: readonly CommandWords[]): Map<string, string[]> {
  const topics = new Map<string, string[]>();
  for (const { name } of commands) {
    const [first = '', second] = name.split(' ');
    const verbs = topics.get(first) ?? [];
    if (second !== undefined) verbs.push(second);
    topics.set(first, verbs);
  }
  return topics.set('help', [...topics.keys(), ...FLAG_TOPIC_NAMES]);
}

export const SHELLS = ['bash', 'zsh', 'fish'] as const;
export type Shell = (typeof SHELLS)[number];

/** The completion script of a shell, and how to load it as a comment on top. */
export function completionScript(shell: Shell, commands: readonly CommandWords[]): string[] {
  return { bash: bashScript, zsh: zshScript, fish: fishScript }[shell](commands);
}

/** Prints the first characters of the ids of the plans that lie here: what `recover show` and the like take. */
const PLAN_IDS = `sed -n 's/.*"planId": *"\\([0-9a-f]\\{6\\}\\).*/\\1/p' case-*/plan*.json 2>/dev/null`;

const single = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

/**
 * What bash and zsh spell alike: finds the command in the words before the cursor, and offers the values of a flag, the
 * flags, the next word of the command, or its first argument.
 */
function sharedBody(
  commands: readonly CommandWords[],
  offer: (words: readonly string[]) => string,
  { files, plans }: { files: string; plans: string },
): string[] {
  const values: string[] = [];
  const flags: string[] = [];
  const first: string[] = [];
  for (const command of commands) {
    for (const flag of command.flags.filter((flag) => flag.takesValue)) {
      const patterns = flag.names.map((name) => single(`${command.name} ${name}`)).join('|');
      values.push(`    ${patterns}) ${flag.values.length > 0 ? offer(flag.values) : files}; return ;;`);
    }
    flags.push(`    ${single(command.name)}) ${offer([...command.flags.flatMap((flag) => flag.names), '--help'])} ;;`);
    const places = [
      ...(command.values.length > 0 ? [offer(command.values)] : []),
      ...(command.others === 'plans' ? [plans] : []),
      ...(command.others === 'none' ? [] : [files]),
    ];
    if (places.length > 1 || command.others === 'none')
      first.push(`    ${single(command.name)}) ${places.join('; ')} ;;`);
  }
  const topics = groupByTopic(commands);
  const verbs = [...topics]
    .filter(([, list]) => list.length > 0)
    .map(([topic, list]) => `    ${single(topic)}) ${offer(list)} ;;`);
  return [
    '    case "${typed:+$typed }$word" in',
    `      ${names(commands)}) typed="\${typed:+$typed }$word"; command=$typed ;;`,
    '      *) break ;;',
    '    esac',
    '  done',
    '  case "$command $prev" in',
    ...values,
    '  esac',
    '  if [[ $cur == -* ]]; then',
    '    case "$command" in',
    ...flags.map((line) => `  ${line}`),
    '    esac',
    '    return',
    '  fi',
    '  case "$command" in',
    `    '') ${offer([...topics.keys(), '--version'])}`,
    `      ${files} ;;`,
    ...verbs,
    ...first,
    `    *) ${files} ;;`,
    '  esac',
  ];
}

function bashScript(commands: readonly CommandWords[]): string[] {
  const offer = (words: readonly string[]): string => `COMPREPLY+=($(compgen -W ${single(words.join(' '))} -- "$cur"))`;
  const files = 'COMPREPLY+=($(compgen -f -- "$cur"))';
  const plans = `COMPREPLY+=($(compgen -W "$(${PLAN_IDS})" -- "$cur"))`;
  return [
    '# bash completion for raft-inspector. Load it with: source <(raft-inspector autocomplete bash)',
    '_raft_inspector() {',
    '  local IFS=$\' \\n\' cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]} typed="" command="" word i',
    '  COMPREPLY=()',
    '  if [[ $cur == "=" ]]; then cur=""',
    '  elif [[ $prev == "=" ]]; then prev=${COMP_WORDS[COMP_CWORD-2]}; fi',
    '  for ((i = 1; i < COMP_CWORD; i++)); do',
    '    word=${COMP_WORDS[i]}',
    '    [[ $word == -* || $word == "=" ]] && continue',
    ...sharedBody(commands, offer, { files, plans }),
    '}',
    'complete -o filenames -F _raft_inspector raft-inspector',
  ];
}

/** Every word sequence that is a topic or a command, as a case pattern. */
function names(commands: readonly CommandWords[]): string {
  return [...new Set([...groupByTopic(commands).keys(), ...commands.map((command) => command.name)])]
    .map(single)
    .join('|');
}

function zshScript(commands: readonly CommandWords[]): string[] {
  const offer = (words: readonly string[]): string => `compadd -- ${words.map(single).join(' ')}`;
  const plans = `compadd -- $(sh -c ${single(PLAN_IDS)})`;
  return [
    '#compdef raft-inspector',
    '# zsh completion for raft-inspector. Load it with: source <(raft-inspector autocomplete zsh)',
    '_raft_inspector() {',
    '  local typed="" command="" word prev=${words[CURRENT-1]} cur=${words[CURRENT]} i',
    '  if [[ $cur == --*=* ]]; then prev=${cur%%=*}; compset -P "*="; cur=""; fi',
    '  for ((i = 2; i < CURRENT; i++)); do',
    '    word=${words[i]}',
    '    [[ $word == -* ]] && continue',
    ...sharedBody(commands, offer, { files: '_files', plans }),
    '}',
    'if [ "$funcstack[1]" = "_raft_inspector" ]; then _raft_inspector "$@"; else compdef _raft_inspector raft-inspector; fi',
  ];
}

function fishScript(commands: readonly CommandWords[]): string[] {
  const quoted = (text: string): string => `'${text.replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`;
  const lines = [
    `# fish completion for raft-inspector. Load it with: ${commandText('autocomplete', ['fish'])} | source`,
    'function __raft_inspector_at',
    '    set -l typed (commandline -opc | string match -v -- "-*")[2..-1]',
    '    test (count $typed) -ge (count $argv); or return 1',
    '    test (count $argv) -eq 0; and return 0',
    '    test "$typed[1..(count $argv)]" = "$argv"',
    'end',
    'function __raft_inspector_exactly',
    '    set -l typed (commandline -opc | string match -v -- "-*")[2..-1]',
    '    test "$typed" = "$argv"',
    'end',
  ];
  for (const [topic, verbs] of groupByTopic(commands)) {
    const summary = commands.find((command) => command.name === topic)?.summary ?? '';
    const about = summary === '' ? '' : ` -d ${quoted(summary)}`;
    lines.push(`complete -c raft-inspector -n '__raft_inspector_exactly' -a ${quoted(topic)}${about}`);
    for (const verb of verbs) {
      const below = commands.find((command) => command.name === `${topic} ${verb}`)?.summary ?? '';
      lines.push(
        `complete -c raft-inspector -f -n '__raft_inspector_exactly ${topic}' -a ${quoted(verb)} -d ${quoted(below)}`,
      );
    }
  }
  for (const command of commands) {
    const at = `complete -c raft-inspector -n '__raft_inspector_exactly ${command.name}'`;
    if (command.values.length > 0)
      lines.push(`${at}${command.others === 'none' ? ' -f' : ''} -a ${quoted(command.values.join(' '))}`);
    if (command.others === 'plans') lines.push(`${at} -a ${quoted(`(sh -c ${quoted(PLAN_IDS)})`)}`);
    for (const flag of command.flags) {
      const spelled = flag.names
        .map((name) => (name.startsWith('--') ? `-l ${name.slice(2)}` : `-s ${name.slice(1)}`))
        .join(' ');
      const value = flag.takesValue ? (flag.values.length > 0 ? ` -x -a ${quoted(flag.values.join(' '))}` : ' -r') : '';
      lines.push(
        `complete -c raft-inspector -n '__raft_inspector_at ${command.name}' ${spelled}${value} -d ${quoted(flag.summary)}`,
      );
    }
  }
  return lines;
}
