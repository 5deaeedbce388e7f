import { NO_SERVICE } from '../../../model/drill-names.ts';
import { showDuration, showList } from '../../../model/measure-words.ts';
import type { ReportPage } from '../../../model/report-page.ts';
import type { RunEvent, RunReport } from '../../../model/run-report.ts';
import { settleAll } from '../../../system/parallel.ts';
import { buildRunPage } from '../../recover/report/page.ts';
import { listRunEvents } from '../../recover/report/statement.ts';
import { numbersWrites } from '../engines.ts';
import { audit } from '../finish.ts';
import type { ScenarioResult } from '../scenario.ts';
import type { OwnClusterStage } from '../stage/own-cluster-stage.ts';
import { CouldNotRunError, InterruptedError } from '../stage/stage.ts';
import { DrillHosts } from '../staging/drill-hosts.ts';
import type { Stretch } from '../timeline.ts';

const SERVED_MS = 120_000;
const READ_MS = 60_000;
/** How long the clients write to the remaining members before the next one is killed. */
const BETWEEN_KILLS_MS = 1000;
/** Where indexes cannot be compared, a survivor is expected to hold the writes that are older than this. */
const REPLICATION_MS = 2000;

interface Loss {
  readonly dead: readonly string[];
  readonly isLeaderFirst: boolean;
  readonly firstAt: number;
  readonly lostAt: number;
}

/** Kills the majority of the operator's own cluster, sets its data aside, and recovers with `recover run`. */
export async function loseQuorumOnHosts(stage: OwnClusterStage): Promise<ScenarioResult> {
  const { recorder, file, members } = stage;
  const { control: hosts, recoverCommand } = stage.own;
  if (!(hosts instanceof DrillHosts) || recoverCommand === null)
    throw new CouldNotRunError('a recovery needs the hosts of the cluster');
  const { dead, isLeaderFirst, firstAt, lostAt } = await recorder.phase('lose the majority', () => killMajority(stage));
  const atOnce = file.kill === 'at-once';
  const broken =
    `The servers on ${showList(dead)}, a majority of ${members.length}, were ${stage.onlyShutsDown ? 'shut down' : 'killed with SIGKILL'} under load, ` +
    `${atOnce ? 'at once' : 'one after the other'}. ` +
    'Their services were kept from restarting, and their data was set aside as if the disks were lost.';
  const survivors = members.filter((id) => !dead.includes(id));
  await recorder.phase('set data aside', () => setAside(stage, hosts, dead));
  const unseen = await findUnseenWrites(stage, hosts, survivors, lostAt);
  stage.traffic.disregard(unseen);

  const beganAt = stage.nowMs();
  const { report, page } = await recover(stage, hosts, recoverCommand).catch((error: unknown) =>
    putBack(stage, error, broken, beganAt),
  );
  const wholeAt = stage.nowMs();
  const servedAt = await stage.acknowledgedAfter(file.reopen === 'after-grow' ? wholeAt : beganAt, SERVED_MS);
  const from = 'the majority is lost';
  const to = `first acknowledged write${file.reopen === 'after-grow' ? ' at full strength' : ''}`;
  recorder.brackets.push({ name: NO_SERVICE, fromMs: lostAt, toMs: servedAt, fromEvent: from, toEvent: to });
  await stage.waitUntilHealthy();
  for (const { name, ok, detail } of page.checks) recorder.check(name, ok, detail);
  const isRehearsed = report.events.some(({ step, status }) => step === 'rehearse' && status === 'done');
  return {
    rto: { ms: servedAt - lostAt, from, to },
    election: atOnce || !isLeaderFirst ? null : stage.election(firstAt, 'the leader killed', lostAt),
    kill: file.kill,
    decision: page.decision,
    beyondReach: await keepLost(stage, unseen),
    broken,
    done:
      `While the clients kept trying, recover run rebuilt the cluster from ${report.source} and added the other hosts. ` +
      `All ${members.length} voters were healthy ${showDuration(wholeAt - lostAt)} after the loss. ` +
      'The earlier data is still on each host; the steps below say where.',
    proven:
      'The cluster can be rebuilt from a minority with one command, and every acknowledged write that the survivor held is still there.',
    notTested: [
      'The recovery began at once, so the time that people need to notice and to decide is not included.',
      'No machine or network failed, and no new host had to be set up.',
      ...(isRehearsed ? [] : ['The recovery was not rehearsed on a copy first.']),
    ].join(' '),
  };
}

async function killMajority(stage: OwnClusterStage): Promise<Loss> {
  const leader = await stage.leader();
  const dead = stage.victims.toSorted((a, b) => Number(b === leader) - Number(a === leader));
  const killedAt: number[] = [];
  for (const ids of stage.file.kill === 'at-once' ? [dead] : dead.map((id) => [id])) {
    if (killedAt.length > 0) {
      await stage.leader(SERVED_MS);
      await stage.acknowledgedAfter(stage.nowMs(), SERVED_MS);
      await stage.pause(BETWEEN_KILLS_MS);
    }
    killedAt.push(await stage.kill(ids));
  }
  const lostAt = stage.recorder.setZero(killedAt.at(-1) ?? 0, 'the majority is lost');
  return { dead, isLeaderFirst: dead[0] === leader, firstAt: killedAt[0] ?? 0, lostAt };
}

async function setAside(stage: OwnClusterStage, hosts: DrillHosts, ids: readonly string[]): Promise<void> {
  const { runId } = stage.own;
  const one = async (id: string): Promise<string> => {
    const place = await hosts.setAside(id, runId);
    stage.parts.set(id, 'killed, and its data set aside');
    return place === null ? 'it had none' : `kept in ${place}`;
  };
  await settleAll(ids.map((id) => stage.onHost(id, 'set the data aside', () => one(id))));
}

/** Runs `recover run`, and returns its report as data and as a page. */
async function recover(
  stage: OwnClusterStage,
  hosts: DrillHosts,
  recoverCommand: string,
): Promise<{ report: RunReport; page: ReportPage }> {
  const { runId } = stage.own;
  const phases = new Map<string, Stretch>();
  const run = (): Promise<RunReport> => hosts.recover(runId, (event) => noteRunEvent(stage, event, phases));
  const report = await stage
    .change(() => stage.recorder.step(recoverCommand, run))
    .finally(() => stage.rebuilding.clear());
  stage.isRecovered = true;
  if (report.source !== null) stage.parts.set(report.source, 'survivor, and source of the recovery');
  return { report, page: await buildRunPage(report) };
}

/** The steps of the recovery become phases of the drill. */
function noteRunEvent(stage: OwnClusterStage, event: RunEvent, phases: Map<string, Stretch>): void {
  const { step, host, endedAt, status } = event;
  const name = host === null ? step : `${step} ${host}`;
  const isRebuilding = host !== null && (step === 'apply' || step === 'join');
  if (endedAt === null) {
    phases.set(name, stage.recorder.begin(name));
    if (isRebuilding) stage.rebuilding.add(host);
    return;
  }
  if (isRebuilding) stage.rebuilding.delete(host);
  const phase = phases.get(name);
  if (phase !== undefined) {
    phase.toMs = stage.nowMs();
    phase.ok = status === 'done' || status === 'skipped';
  }
  stage.recorder.events.push(...listRunEvents([event]));
}

/**
 * The acknowledged writes (`key mark`) that no survivor has applied. They can exist only after a kill at once, since the
 * last majority before a kill one by one needs a survivor.
 */
async function findUnseenWrites(
  stage: OwnClusterStage,
  hosts: DrillHosts,
  survivors: readonly string[],
  lostAt: number,
): Promise<Set<string>> {
  if (stage.file.kill !== 'at-once') return new Set();
  const states = await Promise.all(survivors.map((id) => hosts.ask(id)));
  const held = Math.max(...states.map(({ revision, index }) => revision ?? index ?? Number.POSITIVE_INFINITY));
  const canCompare = numbersWrites(stage.kind) && Number.isFinite(held);
  const unseen = stage.traffic.writes.filter(
    ({ outcome, revision, endedAt }) =>
      outcome === 'ok' && (canCompare ? revision > held : endedAt > lostAt - REPLICATION_MS),
  );
  return new Set(unseen.map(({ key, mark }) => `${key} ${mark}`));
}

/** Most of those writes were in a survivor's log all the same. Returns the ones that were not. */
async function keepLost(stage: OwnClusterStage, unseen: ReadonlySet<string>): Promise<Set<string>> {
  if (unseen.size === 0) return new Set();
  const state = await stage.readAll(READ_MS);
  return new Set([...unseen].filter((write) => state?.has(write.slice(0, write.indexOf(' '))) !== true));
}

/** Brings the original members back after a failed recovery, checks their data, and fails the drill. */
async function putBack(stage: OwnClusterStage, error: unknown, broken: string, beganAt: number): Promise<never> {
  if (error instanceof InterruptedError) throw error;
  const { recorder, traffic } = stage;
  const reason = `the recovery failed: ${(error as Error).message}`;
  await traffic.stop();
  const isBack = await recorder.phase('put back', () => stage.putBack());
  const outcome = isBack
    ? 'The original members were put back on their original data, and are healthy.'
    : 'The original members could not be put back, so the cluster still needs attention.';
  stage.story = { broken, done: `The drill tried recover run, and ${reason}. ${outcome}` };
  const state = isBack ? await stage.readAll(READ_MS).catch(() => null) : null;
  if (state !== null) {
    const before = traffic.writes.filter(({ endedAt }) => endedAt < beganAt);
    const { acknowledged, lost } = audit(before, state);
    const detail = `${acknowledged - lost.length} of ${acknowledged}`;
    recorder.check('the original members have every write from before the loss', lost.length === 0, detail);
  }
  throw new Error(reason, { cause: error });
}
