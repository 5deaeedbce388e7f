import path from 'node:path';
import type { PickReport } from '../../model/pick-report.ts';
import type { RecoveryPlan } from '../../model/plan.ts';
import { productNamed } from '../../products/index.ts';
import { openPlaces } from '../../places/open.ts';
import { applyPlan } from '../recover/apply/apply.ts';
import type { OperatorFacts } from '../recover/pick/facts.ts';
import { type SurveyedDisk, surveyDisks } from '../recover/pick/open-survey.ts';
import { examine } from '../recover/pick/pick.ts';
import { makePlan } from '../recover/plan/make-plan.ts';
import { verifyRecovery } from '../rehearsal/verify.ts';
import { checkTruth, type Held } from './ground-truth.ts';
import type { Measure } from './judge.ts';
import { growBy } from './membership.ts';
import type { ScenarioResult } from './scenario.ts';
import type { DrillStage } from './stage/drill-stage.ts';
import { growPhase, NO_SERVICE } from '../../model/drill-names.ts';
import { commandText, flagWords } from '../../model/command.ts';

const VERIFY_MS = 60_000;
const GROW_MS = 60_000;
const NOTHING_LACKED: Held = { lacks: new Set(), lackedAt: [] };

/** Data directories or archives, by the label of the member. */
type Disks = Readonly<Record<string, string>>;

/** The loss of service that a recovery ends. */
export interface Outage {
  readonly lostAt: number;
  readonly lostBy: string;
  /** What the RTO is measured from, as objectives call it. */
  readonly event: string;
}

/** What is recovered from, and what the operator knows besides. */
export interface Rescue {
  readonly disks: Disks;
  readonly facts?: OperatorFacts;
  /** The same as flags. */
  readonly factFlags?: { readonly restored?: string; readonly 'seen-commit'?: number };
  readonly overrides?: string[];
  /** Where the rebuilt member is reached, when the configuration of its disk means another machine. */
  readonly selfAddress?: string;
  /** Looks at what was found before anything is built from it. */
  readonly afterIdentify?: (found: Identified, held: Held) => Promise<void> | void;
}

/** What is known after the disks were read. */
export interface Identified {
  readonly disks: SurveyedDisk[];
  readonly report: PickReport;
}

/** A cluster that was brought back. */
export interface Rescued {
  readonly found: Identified;
  readonly plan: RecoveryPlan;
  readonly outcome: Pick<ScenarioResult, 'rto' | 'decision' | 'beyondReach'>;
}

/**
 * The steps of the disaster recovery manual, each a phase of its own: identify, rebuild, check, grow, and reopen where
 * the drill says.
 */
export async function rescue(stage: DrillStage, outage: Outage, wanted: Rescue): Promise<Rescued> {
  const { recorder } = stage;
  const found = await recorder.phase('identify', () => identify(stage, wanted));
  // Before a backup is taken in nothing was written: there is nothing to compare with.
  const held = stage.traffic.writes.length === 0 ? NOTHING_LACKED : await checkTruth(stage, found);
  await wanted.afterIdentify?.(found, held);
  const plan = await recorder.phase('rebuild', () => rebuild(stage, found, wanted));
  await recorder.phase('check', () => check(stage, plan));
  const rto = await regrow(stage, outage, plan.joins);
  return { found, plan, outcome: { rto, decision: decisionLines(found), beyondReach: held.lacks } };
}

/**
 * Brings a checked cluster of one back to its full strength, and lets clients in before or after, as the drill says.
 * Gives how long there was no service.
 */
export async function regrow(
  stage: DrillStage,
  { lostAt, lostBy, event }: Outage,
  joins: readonly { readonly member: string; readonly settings?: readonly string[] }[],
): Promise<Measure> {
  const { recorder } = stage;
  const reopen = async (): Promise<Measure> => {
    const openedAt = stage.nowMs();
    await stage.openTraffic();
    const toMs = await stage.acknowledgedAfter(openedAt);
    const to = 'first acknowledged write';
    recorder.brackets.push({ name: NO_SERVICE, fromMs: lostAt, toMs, fromEvent: lostBy, toEvent: to });
    return { ms: toMs - lostAt, from: event, to };
  };
  const early = stage.file.reopen === 'after-check' ? await recorder.phase('reopen', reopen) : null;
  const joining = joins.map(({ member, settings }) => ({ name: stage.memberMeant(member), settings }));
  // Servers that get their votes by themselves are started together, as an operator does: each waits for its own.
  for (const group of productNamed(stage.kind).membership.joinsByItself ? [joining] : joining.map((one) => [one]))
    await recorder.phase(growPhase(group.map(({ name }) => name)), () =>
      Promise.all(group.map(({ name, settings }) => growBy(stage, name, GROW_MS, settings))),
    );
  return early ?? recorder.phase('reopen', reopen);
}

/** How many members a rebuilt cluster grows to: five at most, whatever it had. */
export function targetOf({ file }: DrillStage): 3 | 5 {
  return file.nodes > 3 ? 5 : 3;
}

/** Reads disks and picks the source: `recover collect` and `recover pick`. */
async function identify(stage: DrillStage, { disks, facts, factFlags = {} }: Rescue): Promise<Identified> {
  const places = placesOf(stage, disks);
  const surveyed = await stage.recorder.step(commandText('recover collect', places, { case: 'case' }), () =>
    survey(stage, disks),
  );
  const evidence = surveyed.map((disk) => disk.evidence);
  const report = await stage.recorder.step(
    commandText('recover pick', places, { ...factFlags, explain: true }),
    async () => examine(evidence, facts).report,
    (picked) => (picked.source === null ? 9 : 0),
  );
  return { disks: surveyed, report };
}

/** The same reading without a step of its own: for looking at what really happened. */
export async function survey(stage: DrillStage, disks: Disks): Promise<SurveyedDisk[]> {
  const words = Object.entries(disks).map(([label, directory]) => `${label}=${directory}`);
  return surveyDisks(await openPlaces(words, { need: 'records' }), { tool: stage.options.tool.version });
}

/** The pick, as lines of a report. */
function decisionLines({ report }: Identified): string[] {
  const { quorum } = report;
  return [
    `SOURCE ${report.source ?? 'none'}  LOSS ${report.loss.verdict.toUpperCase()} (${report.loss.proof})`,
    ...report.ranking.map(({ rank, label, lastEntry: { term, index }, commitFloor, health, disqualified, reason }) =>
      [
        `${disqualified === null ? `${rank}.` : '-'} ${label}`,
        `last entry ${term}/${index}`,
        `floor ${commitFloor}`,
        health,
        disqualified ?? reason,
      ].join('  '),
    ),
    `Quorum   ${quorum.voters} voters, ${quorum.surveyed} read, ${quorum.needed} more would prove it`,
    `Loss     ${report.loss.statement}`,
    `Why      ${report.loss.why}`,
    ...(report.loss.inDoubt === null ? [] : [`In doubt ${report.loss.inDoubt.from}-${report.loss.inDoubt.to}, kept`]),
  ];
}

/** A cluster of one, made of the source beside its data: `recover plan` and `recover apply --into`. Gives the plan. */
async function rebuild(stage: DrillStage, found: Identified, wanted: Rescue): Promise<RecoveryPlan> {
  const { recorder } = stage;
  const { disks, facts = {}, factFlags = {}, overrides = [], selfAddress } = wanted;
  const targetMembers = targetOf(stage);
  const typed = commandText('recover plan', placesOf(stage, disks), {
    ...factFlags,
    'self-address': selfAddress,
    'target-members': targetMembers,
    override: overrides,
    case: 'case',
  });
  const plan = await recorder.step(typed, () =>
    makePlan({
      disks: found.disks,
      report: found.report,
      facts,
      factWords: flagWords(factFlags).map(String),
      inDoubt: 'keep',
      newClusterId: 'auto',
      bumpRevision: null,
      selfAddress: selfAddress ?? null,
      targetMembers,
      overrides,
      tool: stage.options.tool.version,
      dead: [],
      connection: null,
    }),
  );
  const { id, into, world: applying } = stage.recovery(plan);
  const place = found.disks.find(({ evidence }) => evidence.report.label === plan.source)?.place ?? null;
  const dataDir = plan.dataDir === null ? place?.directory : undefined;
  const target = into === null ? undefined : `lab/${id}`;
  const confirm = into === null ? plan.cluster.clusterId : plan.outcome.clusterId?.slice(0, 12);
  await recorder.step(commandText('recover apply', [], { case: 'case', into: target, execute: true, confirm }), () =>
    applyPlan(
      plan,
      { caseDir: null, overrides, ...(into !== null && { into }), ...(dataDir !== undefined && { dataDir }) },
      applying,
    ),
  );
  return plan;
}

/** Starts the rebuilt member, alone, and checks it against the plan: `recover verify`. */
async function check(stage: DrillStage, plan: RecoveryPlan): Promise<void> {
  const { id } = stage.recovery(plan);
  await stage.startAlone(id);
  const report = await stage.recorder.step(
    commandText('recover verify', [], { case: 'case', ...stage.flags }),
    () =>
      stage.live((cluster) => {
        const { endpoints } = stage.connection();
        return verifyRecovery(plan, cluster, { timeoutMs: VERIFY_MS, endpoints, dataDir: stage.dataOf(id) });
      }),
    ({ verdict }) => (verdict === 'verified' ? 0 : 3),
  );
  const judged = report.checks.filter(({ ok }) => ok !== null);
  const wrong = judged.filter(({ ok }) => ok === false);
  stage.recorder.check(
    'the rebuilt cluster is verified',
    report.verdict === 'verified',
    wrong[0] === undefined ? `${judged.length} of ${judged.length} checks` : `${wrong[0].name}: ${wrong[0].detail}`,
  );
  if (report.verdict !== 'verified')
    throw new Error(`the rebuilt cluster is not as planned: ${wrong.map(({ name }) => name).join(', ')}`);
}

function placesOf({ options }: DrillStage, disks: Disks): string[] {
  return Object.entries(disks).map(([label, directory]) => `${label}=${path.relative(options.scratch, directory)}`);
}
