// Writes docs/refusals.md from the catalogue in src/engine/rules. Run it with `node --import tsx`. `--check` only
// compares and exits 1 on a difference.
import { SECTIONS } from '../src/engine/rules/catalogue.ts';
import { OVERRIDES } from '../src/engine/rules/overrides.ts';
import { writeOrCheck } from './manifest.mjs';

const row = (...cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;

function liftedBy(id, note) {
  const commands = Object.keys(OVERRIDES).filter((command) => OVERRIDES[command].includes(id));
  if (commands.length === 0) return 'never';
  return `${commands.map((command) => `\`${command}\``).join(', ')}${note === undefined ? '' : ` (${note})`}`;
}

function section({ title, note, rules }) {
  return [
    `## ${title}`,
    '',
    ...(note === undefined ? [] : [note, '']),
    row('rule', 'cause', 'what to do', 'lifted by `--override`'),
    '|---|---|---|---|',
    ...Object.entries(rules).map(([id, { cause, remedy, isDrift, overrideNote }]) =>
      row(`\`${id}\``, `${isDrift ? '*(exit 7)* ' : ''}${cause}`, remedy, liftedBy(id, overrideNote)),
    ),
    '',
  ];
}

const page = [
  '# Refusals: every rule, and what to do',
  '',
  '<!-- Generated from src/engine/rules by `npm run docs`. Do not edit. -->',
  '',
  'A refused command exits with 4. It exits with 7 if the data no longer matches the plan, and those rules are marked',
  "*(exit 7)*. The message begins with the rule's id. No data was changed unless the rule's row says otherwise.",
  '',
  'With `--json`, the id is in `error.rule`. A preview of `recover apply`, `recover undo` or `recover bootstrap` lists',
  'all rules that would refuse the change in `refusals`.',
  '',
  '`--override <rule>` lifts a rule only for the commands in the last column. A plan records the rules that it lifted,',
  'and apply and undo record them in their journal. Apply, undo and `leader stepdown` then ask you to confirm the',
  'cluster id, except in a practice cluster ([3-recover.md](guide/3-recover.md)).',
  '',
  'A rule that several commands check is listed under the topic where it is most common.',
  '',
  ...SECTIONS.flatMap(section),
];
writeOrCheck(new Map([['docs/refusals.md', page.join('\n')]]), [], 'refusals');
