// An operator who types `doctor`, and then only what the tool prints.
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { repairNetwork } from './network.ts';
import { observe, observeUntil, renderObservation } from './observe.ts';
import { waitForService } from './servers.ts';
import { listReachable, type Stage } from './stage.ts';
import { type Answer, COMMAND_LIMIT_MS, typeLine, typeOnHosts } from './terminal.ts';

const ROUNDS = 5;
/** The most commands that may follow from one line of `doctor`. */
const CHAIN_LENGTH = 8;

export interface FirstAnswers {
  /** The cause that the first `doctor` names, if any. */
  diagnosis: string | null;
  /** Of the first preview of `recover run`. Null if there was none. */
  situation: RunReport['situation'] | null;
  loss: RunReport['loss']['verdict'] | null;
}

export interface Operation {
  readonly first: FirstAnswers;
  readonly trail: string[];
  /** The rules of the refusals that needed a person, and `cut-off` for a repair of the network. */
  readonly questions: string[];
  /** For each execution, the preview that led to it. */
  readonly executed: Answer['data'][];
  /** Null if the robot gave up, because it made no progress. */
  end: 'finished' | 'needs backup' | 'timed out' | 'false success' | null;
  lastMessage: string;
}

/** The host with most acknowledged keys. Among equals, it is one that serves in the largest cluster. */
async function findBestHost(stage: Stage, { mustServe = false } = {}): Promise<string> {
  const count = (keys: readonly string[]): number =>
    keys.filter((key) => stage.ledger.acknowledged.includes(key)).length;
  const { hosts } = await observe(stage);
  const serving = hosts.filter(({ isServing }) => isServing);
  const candidates = mustServe && serving.length > 0 ? serving : hosts;
  const [best] = candidates.toSorted((a, b) => count(b.keys) - count(a.keys) || b.voters.length - a.voters.length);
  return stage.bed.name(best!.host);
}

/** The flags that a hint offers and the line does not have yet, or null. */
export async function chooseFlags(stage: Stage, line: string, hint: string): Promise<string | null> {
  const route = /--snapshot (\S+\.snap) --replace [\w,-]*\w/.exec(hint);
  if (route !== null && !line.includes('--snapshot')) {
    await stage.bed.client(['rm', '-f', route[1]!]);
    const save = `raft-inspector snapshot save --host ${await findBestHost(stage, { mustServe: true })} --output ${route[1]}`;
    return (await typeLine(stage, save)).code === 0 ? route[0] : null;
  }
  const host = `${stage.product}-\\d`;
  const flag = `(?:--keep (?:<host>|${host})|--replace ${host}(?:,${host})*|--override [\\w-]+)`;
  const offers = [...hint.matchAll(new RegExp(`${flag}(?: ${flag})*`, 'g'))]
    .map(([offer]) => offer)
    .filter((offer) => !line.includes(offer) && !(offer.includes('--keep') && line.includes('--keep')));
  if (!offers.some((offer) => offer.includes('--keep'))) return offers[0] ?? null;
  const best = await findBestHost(stage);
  const filled = offers.map((offer) => offer.replace('<host>', best));
  return filled.find((offer) => offer.includes(`--keep ${best}`)) ?? filled[0]!;
}

/** Ends the operation if the command hung, or called a cluster good whose members differ. */
async function checkAnswer(stage: Stage, operation: Operation, answer: Answer, judgesCluster: boolean): Promise<void> {
  if (answer.hasTimedOut) {
    operation.end = 'timed out';
    operation.lastMessage = `no end within ${COMMAND_LIMIT_MS / 1000} s: ${answer.said.trim().split('\n').at(-1)}`;
  } else if (judgesCluster && answer.code === 0) {
    const seen = await observeUntil(stage, 5000, ({ differs }) => !differs);
    if (!seen.differs) return;
    operation.end = 'false success';
    operation.lastMessage = `exit 0 while members differ: ${renderObservation(seen)}`;
  }
}

export function findRefusal({ error, findings }: Answer): Answer['error'] {
  const [finding] = findings;
  if (error !== null || finding === undefined) return error;
  return { ...finding, hint: finding.fix ?? '' };
}

async function reconnect(stage: Stage, operation: Operation): Promise<void> {
  operation.questions.push('cut-off');
  operation.trail.push('network');
  await repairNetwork(stage);
}

/** Types a line, and returns the one that follows from its answer, or null. */
async function takeStep(stage: Stage, operation: Operation, line: string): Promise<string | null> {
  const answer = await typeLine(stage, line);
  const { code, data, next } = answer;
  const isExecution = line.includes(' --execute');
  const refusal = code === 0 ? null : findRefusal(answer);
  const command = /^(?:raft-inspector )?(\S*)/.exec(line)![1]!;
  const step = isExecution ? 'execute' : (data?.situation ?? command);
  operation.trail.push(code === 0 ? step : `${step}=${refusal?.rule ?? code}`);
  operation.lastMessage = refusal?.message ?? data?.summary ?? `${command} exited with ${code}`;
  operation.first.situation ??= data?.situation ?? null;
  operation.first.loss ??= data?.loss?.verdict ?? null;
  await checkAnswer(stage, operation, answer, command === 'recover' && (isExecution || data?.situation === 'healthy'));
  if (operation.end !== null) return null;

  if (code === 0) {
    const execution = next.find((each) => each.includes(' --execute'));
    if (isExecution || execution === undefined) return null;
    operation.executed.push(data);
    return execution;
  }
  const [, stuck] = /the server on \w+-(\d) leads .* does not step down/.exec(refusal?.message ?? '') ?? [];
  if (stuck !== undefined) {
    operation.questions.push('start-cannot-help');
    operation.trail.push('restart');
    await stage.bed.restart(Number(stuck));
    await waitForService(stage);
    return null;
  }
  if (!refusal?.rule) return null;
  if (refusal.rule === 'peers-unreachable' && stage.cut.size > 0) {
    await reconnect(stage, operation);
    return line;
  }
  const preview = line.replaceAll(/ --execute| --confirm \S+/g, '');
  const flags = await chooseFlags(stage, preview, refusal.hint ?? '');
  if (flags === null) {
    if (refusal.rule === 'no-source') operation.end = 'needs backup';
    return null;
  }
  operation.questions.push(refusal.rule);
  operation.trail.push(flags);
  return `${preview} ${flags}`;
}

async function playRound(stage: Stage, operation: Operation): Promise<void> {
  const answer = await typeOnHosts(stage, 'doctor');
  const diagnosis = answer.data?.diagnosis ?? null;
  if (operation.trail.length === 0) operation.first.diagnosis = diagnosis?.cause ?? null;
  operation.trail.push(`[${diagnosis?.cause ?? `exit ${answer.code}`}]`);
  operation.lastMessage = diagnosis?.summary ?? findRefusal(answer)?.message ?? 'doctor finds nothing';
  await checkAnswer(stage, operation, answer, true);
  if (operation.end !== null) return;
  // On a busy machine, a check can fail although there is nothing to repair.
  if (answer.data !== null && diagnosis === null && (answer.code === 0 || (await observe(stage)).isWhole)) {
    operation.end = 'finished';
    return;
  }
  if (diagnosis?.cause === 'cut-off' && stage.cut.size > 0) {
    await reconnect(stage, operation);
    await waitForService(stage);
    return;
  }
  if (answer.next.some((printed) => printed.includes('--snapshot <file>'))) {
    operation.end = 'needs backup';
    return;
  }
  const lastResort = /raft-inspector recover run .*--replace \S+/.exec(diagnosis?.repair ?? '') ?? [];
  for (const printed of answer.next.length > 0 ? answer.next : lastResort) {
    let line: string | null = printed;
    for (let count = 0; count < CHAIN_LENGTH && line !== null && operation.end === null; count++)
      line = await takeStep(stage, operation, line);
  }
  // `doctor` is never content while a host is off.
  const isHostOff = listReachable(stage).length < stage.bed.members.length;
  if (isHostOff && operation.end === null && (await observe(stage)).isWhole) operation.end = 'finished';
}

/** Follows the tool until the cluster is repaired, or a round repeats the one before it. */
export async function operate(stage: Stage): Promise<Operation> {
  const first = { diagnosis: null, situation: null, loss: null };
  const operation: Operation = { first, trail: [], questions: [], executed: [], end: null, lastMessage: '' };
  let previous = '';
  for (let round = 0; round < ROUNDS && operation.end === null; round++) {
    const from = operation.trail.length;
    await playRound(stage, operation);
    const steps = [...operation.trail.slice(from), operation.lastMessage.replaceAll(/ [\d.]+/g, '')].join();
    if (steps === previous) break;
    previous = steps;
  }
  return operation;
}
