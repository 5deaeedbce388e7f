import { plainText } from '../../model/markdown-text.ts';
import { parseDuration } from '../../model/measure-words.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { blanksIn, plainIntro, type Runbook, type RunbookStep, stepsToRun } from './runbook.ts';
import { waitCommand } from './words.ts';

const WAIT = '10m';

/** The helper functions of the script. It can ask questions only on a terminal, and keeps no journal. */
const FUNCTIONS = String.raw`
first=${'$'}{1:-1}
at=$first
trap 'stopped "$?"' EXIT

stopped() {
  [ "$1" -eq 0 ] || say '' "Stopped in step $at, exit $1. To go on there: sh $0 $at"
}

# Whether the step is to be taken: number, title
step() {
  [ "$1" -ge "$first" ] || return 1
  at=$1
  printf '\n== %s. %s\n' "$1" "$2" >&2
}

say() {
  printf '%s\n' "$@" >&2
}

# A question for a person; "no" or nothing stops
ask() {
  if ! (: </dev/tty) 2>/dev/null; then
    say "$1" 'Only a person can answer this: run the script on a terminal.'
    exit 5
  fi
  printf '%s ' "$1" >/dev/tty
  read -r answer </dev/tty || answer=''
  case $answer in
  '' | [Nn] | [Nn][Oo])
    say 'Not answered.'
    exit 5
    ;;
  esac
}

# Tries a command until it exits with 0: seconds, command
await() {
  left=$1
  until sh -c "$2"; do
    if [ "$left" -le 0 ]; then
      say "Not within $1 s: $2"
      exit 6
    fi
    sleep 2
    left=$((left - 2))
  done
}

# A value that has to be there: name, value, what it is
need() {
  if [ -z "$2" ]; then
    say "$1 is not filled in: $3"
    exit 2
  fi
}
`;

/** Renders a runbook as a POSIX shell script, which stops at the first failed command and can start at any step. */
export function renderScript(runbook: Runbook, { directory }: { directory: string }): string {
  const steps = stepsToRun(runbook);
  const used = new Set([
    'stopped',
    'step',
    'say',
    ...(steps.some(({ gate, isDone }) => (gate ?? isDone) !== undefined) ? ['ask'] : []),
    ...(steps.some(({ wait }) => wait !== undefined) ? ['await'] : []),
    ...(blanksIn(runbook).some(({ isOptional }) => isOptional !== true) ? ['need'] : []),
  ]);
  const lines = [
    '#!/bin/sh',
    ...[`Runbook: ${plainText(runbook.title)}`, '', ...plainIntro(runbook)].map((line) => `# ${line}`.trimEnd()),
    '# Run it with sh on a terminal. It stops at the first command that fails, and says how to go on from there.',
    '# shellcheck disable=SC2016',
    'set -eu',
    `cd ${shellQuote(directory)}`,
    ...FUNCTIONS.split(/\n(?=\n)/).filter((part) => {
      const name = /^(\w+)\(\) \{$/m.exec(part)?.[1];
      return name === undefined || used.has(name);
    }),
    ...blankLines(runbook),
    ...steps.flatMap((step, at) => ['', ...stepLines(step, at + 1)]),
    '',
    "say '' 'All steps are done.'",
  ];
  return `${lines.join('\n').replaceAll(/\n{3,}/g, '\n\n')}\n`;
}

function blankLines(runbook: Runbook): string[] {
  const blanks = blanksIn(runbook);
  if (blanks.length === 0) return [];
  return [
    '',
    '# Fill in between the quotes, or set the variables before',
    ...blanks.flatMap(({ name, what, isOptional }) => [
      `${name}=\${${name}:-''}`,
      `export ${name}`,
      ...(isOptional === true ? [] : [`need ${name} "$${name}" ${shellQuote(what)}`]),
    ]),
  ];
}

function stepLines(step: RunbookStep, n: number): string[] {
  const { title, text, commands = [], wait, expect, otherwise, gate, isDone, timeout = WAIT } = step;
  const hints = [
    ...text,
    ...(expect === undefined ? [] : [`Expect: ${expect}`]),
    ...(otherwise === undefined ? [] : [`If not: ${otherwise}`]),
  ].flatMap((words) => plainText(words).split('\n'));
  const question = gate ?? isDone;
  return [
    `if step ${n} ${shellQuote(plainText(title))}; then`,
    ...(hints.length === 0 ? [] : [`  say ${hints.map(shellQuote).join(' \\\n    ')}`]),
    ...commands.map((command) => `  ${command}`),
    ...(wait === undefined
      ? []
      : [`  await ${Math.ceil(parseDuration(timeout) / 1000)} ${shellQuote(waitCommand(wait))}`]),
    ...(question === undefined ? [] : [`  ask ${shellQuote(plainText(question))}`]),
    'fi',
  ];
}
