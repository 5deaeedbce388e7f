// Types one command on the laptop, and reads its answer.
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { quote, type Running } from '../../hosts/bed/processes.ts';
import { UNSEAL_KEY_FILE } from '../../hosts/bed/products/vault.ts';
import { ownFlags } from '../../hosts/recover-product.ts';
import { silence } from './network.ts';
import type { Stage } from './stage.ts';

export const COMMAND_LIMIT_MS = 120_000;

export interface Answer {
  readonly code: number;
  readonly hasTimedOut: boolean;
  readonly data: (Partial<RunReport> & { readonly diagnosis?: { cause: string; summary: string } | null }) | null;
  readonly error: { rule?: string; message: string; hint?: string } | null;
  readonly findings: readonly { rule?: string; message: string; fix?: string }[];
  readonly next: readonly string[];
  /** Everything that the command printed, for the message of an assertion. */
  readonly said: string;
}

/** Adds `--json`, and what only the operator knows: how to unseal. */
export function completeLine({ bed }: Stage, line: string): string {
  if (!line.startsWith('raft-inspector '))
    return line.replaceAll(/vault operator unseal -address\S* ?\S*:8200'?/g, `$& "$(cat ${UNSEAL_KEY_FILE})"`);
  const startsServers = /^raft-inspector (recover run|member (replace|add)) /.test(line);
  const bare = line.replaceAll(/ --json| --unseal-command '?<command>'?/g, '');
  const flags = startsServers && !bare.includes('--unseal-command') ? ownFlags(bed) : [];
  return [bare, ...flags.map(quote), '--json'].join(' ');
}

function parseEnvelope(stdout: string): Partial<Answer> {
  try {
    return JSON.parse(stdout) as Partial<Answer>;
  } catch {
    return {};
  }
}

function renderAnswer({ data, error, findings, next }: Answer): string {
  const { situation, summary, loss, risks, diagnosis } = data ?? {};
  const hosts = situation && data?.hosts?.map(({ host, found, action }) => `${host}: ${found} -> ${action}`);
  return Object.entries({ situation, summary, loss, risks, hosts, diagnosis, findings, error, next })
    .filter(([, value]) => value)
    .map(([name, value]) => `  ${name}: ${JSON.stringify(value)}`)
    .join('\n');
}

/** Waits for the end of a command, which is killed if it takes too long. */
export async function readAnswer(running: Running, note: Stage['note'], limitMs = COMMAND_LIMIT_MS): Promise<Answer> {
  let hasTimedOut = false;
  const timer = setTimeout(() => {
    hasTimedOut = true;
    void running.killGroup();
  }, limitMs);
  const { code, stdout, stderr } = await running.ended.finally(() => clearTimeout(timer));
  const { data = null, error = null, findings = [], next = [] } = parseEnvelope(stdout);
  const answer = { code, hasTimedOut, data, error, findings, next, said: `${stderr}\n${stdout}` };
  note(`exit ${code}\n${stderr}${renderAnswer(answer)}`);
  return answer;
}

/** Types a line of shell, as the tool prints it. */
export async function typeLine(stage: Stage, line: string): Promise<Answer> {
  const { bed, note, slow } = stage;
  const releases = await Promise.all([...slow].filter((n) => bed.isOn(n)).map((n) => silence(stage, n)));
  slow.clear();
  note(`$ ${line}`);
  const running = bed.spawnOnLaptop(['sh', '-c', completeLine(stage, line)]);
  const answer = readAnswer(running, note);
  await Promise.all(releases.map((release) => release(running)));
  return answer;
}

/** Types a command such as `recover run --keep etcd-1`, with all hosts of the cluster. */
export function typeOnHosts(stage: Stage, command: string): Promise<Answer> {
  return typeLine(stage, `raft-inspector ${command} ${stage.bed.hostFlags().join(' ')}`);
}
