// Writes a page of log messages for each product into docs/troubleshooting, and their causes into
// docs/troubleshooting.md. Run it with `node --import tsx`. `--check` only compares and exits 1 on a difference.
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import * as sharedCauses from '../src/engine/model/causes.ts';
import { FAILED_STARTS, SYSTEM_ERRORS } from '../src/engine/model/system-messages.ts';
import { PRODUCTS } from '../src/engine/products/index.ts';
import { vocabularyOf } from '../src/engine/workflows/doctor/log/vocabulary.ts';
import { writeOrCheck } from './manifest.mjs';

const CAPTURED = path.resolve(import.meta.dirname, '../fixtures/logs');
const FOLDER = 'docs/troubleshooting';
const GENERATED = "<!-- Generated from each product's log-messages.ts by `npm run docs`. Do not edit. -->";

function capturedLines(product) {
  const below = (directory) =>
    fs
      .readdirSync(directory)
      .filter((name) => name.startsWith(product))
      .map((name) => fs.readFileSync(path.join(directory, name)));
  const stories = below(path.join(CAPTURED, 'stories')).flatMap((packed) => JSON.parse(zlib.gunzipSync(packed)).logs);
  return [...below(CAPTURED), ...stories].join('\n').split('\n');
}

const tables = [];
for (const { name, title, health } of PRODUCTS) {
  const rules = await health.loadLogRules?.();
  if (rules === undefined) continue;
  const seen = capturedLines(name).map((text) => vocabularyOf(rules).interpret({ text, level: null }).message);
  tables.push({
    name,
    title,
    messages: rules.messages,
    seen,
    narrowed: rules.readings?.flatMap((each) => each.causes ?? []),
  });
}
const anyProduct = { name: 'any-product', title: 'any product', messages: [...SYSTEM_ERRORS, ...FAILED_STARTS] };
const pages = [...tables, anyProduct];
const seen = new Set(tables.flatMap((table) => table.seen));
const causes = new Set([
  ...Object.values(sharedCauses),
  ...tables.flatMap(({ narrowed }) => narrowed ?? []),
  ...pages.flatMap(({ messages }) => messages).flatMap((each) => each.causes),
]);

function messagePage(page) {
  const rows = [...new Set(page.messages)].map((message) => {
    const links = message.causes.map(({ id }) => `[${id}](../troubleshooting.md#${id})`).join(', ');
    return `| \`${message.text.trim()}\` | ${links} | ${seen.has(message) ? 'seen' : 'read'} |`;
  });
  return [
    `# Log messages of ${page.title}`,
    '',
    GENERATED,
    '',
    page === anyProduct
      ? 'These messages come from the operating system, systemd and common libraries. Each product has [its own page](../troubleshooting.md#messages).'
      : `Search this page for your message, and then the [messages of any product](${anyProduct.name}.md).`,
    '',
    'In a message, `…` stands for any text. The most likely cause comes first. A message marked *seen* was logged by a',
    'real server in the tests. One marked *read* is known only from a program, a report or documentation.',
    '',
    '| message | possible causes | source |',
    '|---|---|---|',
    ...rows,
    '',
  ];
}

function causeSection({ id, summary, check, repair, returns }) {
  const command = ['recover', 'replace'].includes(returns) ? ' Use [`recover run`](guide/3-recover.md) for that.' : '';
  return [`### ${id}`, '', `${summary}.`, '', `- **Check:** ${check}.`, `- **Repair:** ${repair}.${command}`, ''];
}

const index = [
  '# Troubleshooting: from a log message to a repair',
  '',
  GENERATED,
  '',
  'Look up your message on the page of its product, or let [`doctor`](guide/2-diagnose.md) do it. With access to the hosts, it',
  'makes the checks that tell the causes apart, and prints the commands for your cluster.',
  '',
  '```sh',
  'raft-inspector doctor --log server.log',
  'raft-inspector doctor --host etcd-1,etcd-2,etcd-3',
  '```',
  '',
  '## Messages',
  '',
  ...pages.map(({ name, title }) => `- [Messages of ${title}](troubleshooting/${name}.md)`),
  '',
  '## Causes',
  '',
  'Each heading is the id that `doctor --json` gives in `data.diagnosis.cause`.',
  '',
  ...[...causes].sort((a, b) => (a.id < b.id ? -1 : 1)).flatMap(causeSection),
];
const files = new Map([
  [`${FOLDER}.md`, index.join('\n')],
  ...pages.map((page) => [`${FOLDER}/${page.name}.md`, messagePage(page).join('\n')]),
]);
const present = fs.readdirSync(path.resolve(import.meta.dirname, '..', FOLDER)).map((name) => `${FOLDER}/${name}`);
const stale = present.filter((file) => !files.has(file));
writeOrCheck(files, stale, 'troubleshooting');
