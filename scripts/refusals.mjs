// Writes docs/refusals.md from the catalogue in src/engine/rules. Run it with `node --import tsx`. `--check` only
// compares and exits 1 on a difference.
import { SECTIONS } from '../src/engine/rules/catalogue.ts';
import { OVERRIDES } from '../src/engine/rules/overrides.ts';
import { writeOrCheck } from './manifest.mjs';

function rule([id, { cause, remedy, isDrift, overrideNote }]) {
  const line = `- **\`${id}\`**${isDrift ? ' (exit 7)' : ''}: ${cause} ${remedy}`;
  const commands = Object.keys(OVERRIDES).filter((command) => OVERRIDES[command].includes(id));
  if (commands.length === 0) return line;
  const note = overrideNote === undefined ? '' : ` (${overrideNote})`;
  return `${line} *Override:* ${commands.map((command) => `\`${command}\``).join(', ')}${note}.`;
}

function section({ title, note, rules }) {
  return [`## ${title}`, '', ...(note === undefined ? [] : [note, '']), ...Object.entries(rules).map(rule), ''];
}

const page = [
  '# Refusals: every rule, and what to do',
  '',
  '<!-- Generated from src/engine/rules by `npm run docs`. Do not edit. -->',
  '',
  'A refused command exits with 4, or with 7 if the data no longer matches the plan. The message begins with the id of the',
  'rule. No data was changed unless the rule says otherwise.',
  '',
  'With `--json`, the id is in `error.rule`. A preview of `recover apply`, `recover undo` or `recover bootstrap` lists',
  'all rules that would refuse the change in `refusals`.',
  '',
  '`--override <rule>` lifts a rule only for the commands that follow *Override*. Other rules cannot be lifted. A plan',
  'records the rules that it lifted, and apply and undo record them in their journal. Apply, undo and `leader stepdown`',
  'then ask you to confirm the cluster id, except in a practice cluster.',
  '',
  ...SECTIONS.flatMap(section),
];
writeOrCheck(new Map([['docs/refusals.md', page.join('\n')]]), [], 'refusals');
