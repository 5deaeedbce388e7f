// Writes docs/troubleshooting.md from the causes that `doctor` can name. Run it with `node --import tsx`. `--check` only
// compares and exits 1 on a difference.
import * as sharedCauses from '../src/engine/model/causes.ts';
import { FAILED_STARTS, SYSTEM_ERRORS } from '../src/engine/model/system-messages.ts';
import { PRODUCTS } from '../src/engine/products/index.ts';
import { writeOrCheck } from './manifest.mjs';

const rules = await Promise.all(PRODUCTS.map(({ health }) => health.loadLogRules?.()));
const signs = rules.flatMap((each) => [...(each?.messages ?? []), ...(each?.readings ?? [])]);
const causes = new Set([
  ...Object.values(sharedCauses),
  ...[...signs, ...SYSTEM_ERRORS, ...FAILED_STARTS].flatMap((each) => each.causes ?? []),
]);

function section({ id, summary, check, repair, returns }) {
  const command = ['recover', 'replace'].includes(returns) ? ' Use [`recover run`](guide/3-recover.md).' : '';
  return [`## ${id}`, '', `${summary}.`, '', `**Check:** ${check}.`, '', `**Repair:** ${repair}.${command}`, ''];
}

const page = [
  '# Troubleshooting: causes and their repairs',
  '',
  '<!-- Generated from the causes in src/engine by `npm run docs`. Do not edit. -->',
  '',
  'To look up a log message, give the log to [`doctor`](guide/2-diagnose.md). With access to the hosts, it also makes the',
  'checks that tell the causes apart, and prints the commands for your cluster.',
  '',
  '```sh',
  'raft-inspector doctor --log server.log',
  'raft-inspector doctor --host etcd-1,etcd-2,etcd-3',
  '```',
  '',
  'Each heading below is the id of a cause, which `doctor --json` gives in `data.diagnosis.cause`.',
  '',
  ...[...causes].sort((a, b) => (a.id < b.id ? -1 : 1)).flatMap(section),
];
writeOrCheck(new Map([['docs/troubleshooting.md', page.join('\n')]]), [], 'troubleshooting');
