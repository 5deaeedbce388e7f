import { randomBytes } from 'node:crypto';
import { UsageError } from '../engine/errors.ts';
import type { MemberList } from '../engine/live/member-list.ts';
import type { DrillOptions } from '../engine/workflows/drill/run.ts';
import type { Scenario } from '../engine/workflows/drill/scenario.ts';
import type { DrillSource } from '../engine/workflows/drill/source.ts';
import { hookLine, StagingJournal } from '../engine/workflows/drill/staging/staging-journal.ts';
import { consentTo } from './consent.ts';
import { escapeLine } from './escape.ts';
import { withCluster } from './live-command.ts';
import type { LiveFlagValues, OpenedCluster } from './live-flags.ts';
import { manner } from './manner.ts';
import { writeError } from './output.ts';
import { stagingPlanScreen } from './render/staging-plan.ts';
import type { Lines, Style } from './render/style.ts';

const ASK_MS = 10_000;
const REACH_MS = 2000;

/** How a drill on a running cluster was asked for. */
export interface StagingWords {
  readonly flags: LiveFlagValues;
  readonly hookStop: string | undefined;
  readonly hookStart: string | undefined;
  readonly confirm: string | undefined;
  readonly history: string;
  /** The same command again. */
  readonly command: string;
  readonly isQuiet: boolean;
  /** Told of the journal before anything is stopped. */
  readonly onJournal: (journal: StagingJournal) => void;
}

type Staging = NonNullable<DrillOptions['staging']>;

/** Runs the drill on what it is given. */
type Work<T> = (source: DrillSource, staging: Staging) => Promise<T>;

/**
 * Shows what a drill will do to a running cluster, asks for the cluster's id, and hands over what the drill needs. What
 * an earlier drill left behind when it was killed is undone first.
 * @throws {UsageError} Without both hooks, or for a drill that needs more than to stop members.
 */
export async function onStagingCluster<T>(source: DrillSource, work: Work<T>, words: StagingWords): Promise<T> {
  const hooks = hooksOf(words);
  const { refuseScenario } = await import('../engine/workflows/drill/staging/staging-plan.ts');
  const { scenarioOf } = await import('../engine/workflows/drill/scenarios/index.ts');
  const { startEarlier, undoEarlier } = await import('../engine/workflows/drill/staging/take-back.ts');
  const scenario = scenarioOf(source.file.scenario);
  refuseScenario(scenario);
  const journal = new StagingJournal(words.history);
  words.onJournal(journal);
  const tell = (line: string): void => show(() => [line]);
  try {
    const earlier = await startEarlier(journal, hooks.start, tell);
    const { 'cluster-kind': kind = earlier?.kind, ...flags } = words.flags;
    return await withCluster({ ...flags, 'cluster-kind': kind }, async (opened) => {
      if (earlier !== null) await undoEarlier(opened.cluster, journal, tell);
      return agreed(opened, { source, scenario, hooks, journal, words }, work);
    });
  } finally {
    journal.close();
  }
}

interface Asked {
  readonly source: DrillSource;
  readonly scenario: Scenario;
  readonly hooks: Staging['hooks'];
  readonly journal: StagingJournal;
  readonly words: StagingWords;
}

/** Plans, asks, and works on a cluster that is well. */
async function agreed<T>(
  { cluster, endpoints, isLab, through }: OpenedCluster,
  { source, scenario, hooks, journal, words }: Asked,
  work: Work<T>,
): Promise<T> {
  const { planStaging, tryKey } = await import('../engine/workflows/drill/staging/staging-plan.ts');
  const { takeKeysBack } = await import('../engine/workflows/drill/staging/take-back.ts');
  const { claimCluster } = await import('../engine/workflows/upgrade/claim.ts');
  const list = await cluster.memberList({ timeoutMs: ASK_MS });
  const { clusterId } = list;
  const runId = `drill-${randomBytes(4).toString('hex')}`;
  const seed = source.file.seed ?? String(randomBytes(3).readUIntBE(0, 3));
  const plan = planStaging(cluster, list, scenario, { load: source.file.load, runId, seed });
  if (!words.isQuiet) show((style) => stagingPlanScreen(plan, hooks, endpoints, style));
  const severe = 'the drill stops members of this cluster';
  await consentTo({ execute: true, confirm: words.confirm, clusterId, isLab, severe, preview: () => [] });
  await tryKey(cluster, plan.prefix);
  const routes: Staging['cluster'][] = [];
  try {
    journal.noteKeys({ kind: cluster.kind, clusterId, runId, prefix: plan.prefix, upTo: 0 });
    await claimCluster(cluster, runId);
    for (const route of await routesOf(endpoints, cluster.kind, { list, through })) routes.push(await through(route));
    const onStop = (name: string, line: string): void => {
      if (!words.isQuiet) show(() => [`${' '.repeat(11)}if ${name} stays down: ${line}`]);
    };
    const { command } = words;
    const staging = { cluster, routes, endpoints, list, hooks, journal, runId, plan, onStop, command };
    return await work({ ...source, file: { ...source.file, seed } }, staging);
  } finally {
    await Promise.all(routes.map((route) => route.close()));
    // Usually the drill has done so: this is for one that did not begin.
    if (journal.stopped().length === 0) await takeKeysBack(cluster, journal);
  }
}

/** The members that a drill left down, and what starts each, to be typed as it stands. */
export function leftDown(journal: StagingJournal | null): { readonly name: string; readonly line: string }[] {
  return (journal?.stopped() ?? []).map(({ member, start }) => ({ name: member.name, line: hookLine(member, start) }));
}

function hooksOf({ hookStop = '', hookStart = '' }: StagingWords): Staging['hooks'] {
  const missing = [hookStop.trim() === '' ? '--hook-stop' : [], hookStart.trim() === '' ? '--hook-start' : []].flat();
  if (missing.length === 0) return { stop: hookStop, start: hookStart };
  throw new UsageError(
    `a drill on a cluster of yours stops and starts its members with your commands. Missing: ${missing.join(', ')}`,
    'Such as --hook-stop \'ssh "$RAFT_INSPECTOR_MEMBER" sudo systemctl stop etcd\'. For a drill on a practice cluster ' +
      'leave out --endpoint and the hooks',
  );
}

/**
 * Ways to the cluster by every address where it takes clients, each with another one first. Members may announce
 * addresses that cannot be reached from here: waiting for those would look like an outage.
 */
async function routesOf(
  endpoints: readonly string[],
  kind: Staging['cluster']['kind'],
  { list, through }: { readonly list: MemberList; readonly through: OpenedCluster['through'] },
): Promise<string[][]> {
  // Members of the embedded engine take clients and peers at one address.
  const announced = list.members.flatMap(({ addresses, clientUrls = [] }) =>
    kind === 'native' ? addresses : clientUrls,
  );
  const answers = async (endpoint: string): Promise<string[]> => {
    const cluster = await through([endpoint]);
    return cluster
      .probe({ timeoutMs: REACH_MS })
      .then(
        () => [endpoint],
        () => [],
      )
      .finally(() => cluster.close());
  };
  const others = announced.filter((address) => !endpoints.includes(address));
  const all = [...endpoints, ...(await Promise.all([...new Set(others)].map(answers))).flat()];
  return all.map((_, at) => [...all.slice(at), ...all.slice(0, at)]);
}

function show(lines: (style: Style) => Lines | string[]): void {
  const { errorStyle, errorColour } = manner();
  for (const line of lines(errorStyle)) writeError(`${escapeLine(line, errorColour)}\n`);
}
