// Finds and removes what the tool has left on the operator's machine. A case counts as this cluster's only if the
// hosts know its run, and never by the names in it.
import fs from 'node:fs';
import path from 'node:path';
import { isRecord, tryParseJson } from '../../../model/is-record.ts';
import { shortPlanId } from '../../../model/plan.ts';
import { REMOVALS_FILE } from '../../../operations/change/removals.ts';
import {
  CASE_BACKUPS,
  CASE_COPIES,
  CASE_EVIDENCE,
  caseDirectories,
  planFiles,
  planIn,
  readPlanText,
} from '../../../operations/install/case/case-files.ts';
import { REAL_WORLD } from '../../../operations/install/world.ts';
import { lockRunDirectory } from '../../../operations/steps/run-lock.ts';
import { looksLikeEvidence } from '../../../sites/paths/evidence-file.ts';
import { readSmallFile, removeTree } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { WORK_DIRECTORY } from '../../../system/not-data.ts';
import { orElse } from '../../../system/or-else.ts';
import { stateDirectory } from '../../../system/state-directory.ts';
import { RUN_JOURNAL, RunJournal } from '../run/journal.ts';
import { type Found, IS_LINK, type LeftoverKind, NOT_OWN } from './leftover.ts';

/** What the hosts and the cluster know. */
export interface KnownToCluster {
  readonly clusterId: string | null;
  /** The ids of its present and earlier members. */
  readonly members: readonly string[];
  readonly upgrades: readonly string[];
  hasRun(runId: string): boolean;
  /** The id of the finished change that has applied a plan. */
  changeOfPlan(planId: string): string | undefined;
}

export interface LocalPlaces {
  /** The case that the operator has named. Otherwise those in the working directory count. */
  readonly caseDir: string | undefined;
  /** The directory with the records of drills. */
  readonly history: string;
}

const MEMBER_JOURNAL = /^member-.*\.journal\.ndjson$/;
const DATA =
  /^(?:copies|backups|preview|(?:kept|restored)-\d{8}T.*|raft-inspector-(?:rehearsal|replay|result)-.*|\.raft-inspector-partial-.*)$/;
const PAPERS =
  /^(?:evidence|report\.html|previewed-without-loss|(?:journal|transcript|run)\.ndjson|(?:run|plan(?:-\d+)?|rehearsal|verification|loss-time|first-loss|members)\.json)$/;
/** A copy ends with a digest. One that could be a date may be the operator's. */
const COPY = /-(?!20\d\d[01]\d[0-3]\d)[\da-f]{8}(?:\.json.*|\.new.*|-until-\d{8}T\d{9}Z)?$/;
const UPGRADE_PLAN = /^([\da-f-]{36})\.yaml$/;
const DRILL_CASE = /\.case(?:\.start)?$/;
const MAX_JOURNAL_BYTES = 8 * 1024 ** 2;
const UNFINISHED = 'It is not finished, so somebody may still need it.';

const IN_STATE: Readonly<Record<string, LeftoverKind>> = {
  changes: 'record',
  [REMOVALS_FILE]: 'record',
  locks: 'generation',
  repositories: 'repository-note',
};

const namesIn = (directory: string): string[] => orElse(() => fs.readdirSync(directory).toSorted(), []);
const isLink = (file: string): boolean => REAL_FILES.facts(file)?.kind === 'link';
const isOfTool = (name: string): boolean => [MEMBER_JOURNAL, DATA, PAPERS].some((pattern) => pattern.test(name));

/**
 * The paths of what the tool has put into a case, relative to it. A case may be the working directory, in which `backups`
 * may as well be a repository, so the folders with such ordinary names are not taken whole.
 */
function listParts(caseDir: string): string[] {
  const plans = orElse(() => planFiles(caseDir), []).flatMap((file) => {
    const plan = orElse(() => tryParseJson(readPlanText(file)), undefined);
    return isRecord(plan) && typeof plan['planId'] === 'string' ? shortPlanId({ planId: plan['planId'] }) : [];
  });
  const folders: Readonly<Record<string, (name: string) => boolean>> = {
    [CASE_BACKUPS]: (name) => plans.some((id) => name.startsWith(`${id}-`)),
    [CASE_COPIES]: (name) => COPY.test(name),
    [CASE_EVIDENCE]: (name) => looksLikeEvidence(path.join(caseDir, CASE_EVIDENCE, name)),
  };
  return namesIn(caseDir)
    .filter(isOfTool)
    .flatMap((name) => {
      const [isOwn, folder] = [folders[name], path.join(caseDir, name)];
      if (isOwn === undefined) return name;
      return isLink(folder) ? [] : namesIn(folder).flatMap((each) => (isOwn(each) ? path.join(name, each) : []));
    });
}

const topOf = (part: string): string => part.split(path.sep)[0] ?? part;

/** The cases to look at, as absolute paths. */
export function listCases({ caseDir, history }: LocalPlaces): string[] {
  const ofDrills = namesIn(history).flatMap((name) => (DRILL_CASE.test(name) ? path.join(history, name) : []));
  const cases = caseDir === undefined ? [...caseDirectories(), ...ofDrills] : [caseDir];
  return cases.map((directory) => path.resolve(directory)).filter((each) => listParts(each).length > 0);
}

export async function findOnThisMachine(places: LocalPlaces, known: KnownToCluster): Promise<Found[]> {
  const cases = listCases(places).map(async (directory): Promise<Found> => {
    if (isLink(directory)) return { ...describe('case', [directory]), obstacle: IS_LINK };
    const parts = listParts(directory);
    const files = parts.map((part) => path.join(directory, part));
    const holdsData = parts.some((part) => DATA.test(topOf(part)) && measure([path.join(directory, part)]).files > 0);
    const judged = await judgeCase(directory, parts.map(topOf), known).catch((error: unknown) => ({
      obstacle: `It cannot be read, so it may be unfinished: ${(error as Error).message}.`,
    }));
    return { ...describe('case', files), path: directory, holdsData, ...judged };
  });
  const state = stateDirectory();
  const inState = namesIn(state).flatMap((name) =>
    name === 'upgrades' ? [] : describe(IN_STATE[name] ?? 'unknown', [path.join(state, name)]),
  );
  const evidence = namesIn(places.history).flatMap((name) =>
    DRILL_CASE.test(name) ? [] : path.resolve(places.history, name),
  );
  return [
    ...(await Promise.all(cases)),
    ...[path.join(state, 'upgrades'), path.resolve(WORK_DIRECTORY)].flatMap((each) => findUpgradePlans(each, known)),
    ...inState,
    ...(evidence.length === 0 ? [] : [{ ...describe('drill-evidence', evidence), path: path.resolve(places.history) }]),
  ];
}

function findUpgradePlans(directory: string, { upgrades }: KnownToCluster): Found[] {
  return namesIn(directory).flatMap((name) => {
    const [, planId] = UPGRADE_PLAN.exec(name) ?? [];
    if (planId === undefined) return [];
    const files = [name, `${name}.run`].map((each) => path.join(directory, each));
    const foreign = upgrades.includes(planId) ? undefined : NOT_OWN;
    return { ...describe('upgrade-plan', files), obstacle: [directory, ...files].some(isLink) ? IS_LINK : foreign };
  });
}

/** Every part of a case has to be of this cluster, and finished. */
async function judgeCase(
  directory: string,
  names: readonly string[],
  known: KnownToCluster,
): Promise<Pick<Found, 'changes' | 'obstacle'>> {
  const journal = new RunJournal(directory);
  const runs = [
    ...new Set(journal.all('confirmed', [...journal.earlier, ...journal.recorded]).map(({ runId }) => runId)),
  ];
  const plans = await Promise.all(planFiles(directory).map(planIn));
  // A run may have made plans that it has not used.
  const endedAt = journal.recorded.at(-1)?.at ?? '';
  const byHand = plans.filter((plan) => plan === null || plan.createdAt > endedAt);
  const applied = byHand.flatMap((plan) => (plan && known.changeOfPlan(plan.planId)) ?? []);
  const ofMembers = names
    .filter((name) => MEMBER_JOURNAL.test(name))
    .map((name) => judgeMemberJournal(path.join(directory, name), known));
  const changes = [...runs, ...applied];
  if (!runs.every((id) => known.hasRun(id)) || ofMembers.includes('foreign') || changes.length + ofMembers.length === 0)
    return { changes, obstacle: NOT_OWN };
  const isBegunByHand = applied.length < byHand.length || (changes.length === 0 && names.includes('evidence'));
  return {
    changes,
    obstacle: journal.isUnfinished || isBegunByHand || ofMembers.includes('open') ? UNFINISHED : undefined,
  };
}

/** Two clusters may have one name, so a step also has to name one of the members. */
function judgeMemberJournal(file: string, { clusterId, members }: KnownToCluster): 'foreign' | 'open' | 'ended' {
  const text = readSmallFile(REAL_FILES, file, MAX_JOURNAL_BYTES)?.toString() ?? '';
  const lines = text.split('\n').map(tryParseJson).filter(isRecord);
  const head = lines.findLast(({ event }) => event === 'run');
  const steps = Array.isArray(head?.['steps']) ? head['steps'].map(String) : [];
  const isOwn = steps.some((step) => step.split(' ').some((word) => members.includes(word)));
  if (head === undefined || head['clusterId'] !== clusterId || !isOwn) return 'foreign';
  const last = lines.at(-1);
  return last?.['event'] === 'ended' && last['status'] !== 'failed' && last['step'] === steps.at(-1) ? 'ended' : 'open';
}

function describe(kind: LeftoverKind, files: readonly string[]): Found {
  const { bytes, newestMs } = measure(files);
  return { host: null, kind, path: files[0] ?? '', bytes, ageMs: Math.max(0, Date.now() - newestMs), changes: [] };
}

/** A backup consists of links to the files of a copy. A mere look adds a line to the transcript, and does not count. */
function measure(roots: readonly string[]): { files: number; bytes: number; newestMs: number } {
  const sizes = new Map<number, number>();
  let newestMs = 0;
  const visit = (file: string): void => {
    const facts = orElse(() => REAL_FILES.facts(file), null);
    if (facts === null) return;
    if (!file.endsWith('transcript.ndjson') || roots.length === 1)
      newestMs = Math.max(newestMs, Number(facts.mtimeNs / 1_000_000n));
    if (facts.kind === 'directory') for (const name of namesIn(file)) visit(path.join(file, name));
    else sizes.set(facts.inode, facts.allocatedBytes);
  };
  for (const root of roots) visit(root);
  return { files: sizes.size, bytes: [...sizes.values()].reduce((sum, size) => sum + size, 0), newestMs };
}

/** Whether `recover undo`, `status` or `report` would find something in it. */
export function holdsRecovery(caseDir: string): boolean {
  return namesIn(caseDir).includes(RUN_JOURNAL) || orElse(() => planFiles(caseDir), ['unread']).length > 0;
}

/**
 * What shows whose it is goes last, so that the next command finds the rest after a kill. The operator's own files in a
 * case stay.
 * @throws {RefusedError} If another command is using it.
 */
export function removeOnThisMachine({ kind, path: place }: Found): void {
  if (kind === 'upgrade-plan') {
    const inUse = { rule: 'upgrade-running', reason: `a command is using ${place}`, hint: 'Wait for its end' } as const;
    if (REAL_FILES.facts(`${place}.run`) !== null) lockRunDirectory(`${place}.run`, inUse).release();
    for (const file of [`${place}.run`, place]) removeTree(REAL_FILES, file);
    return;
  }
  const rank = (name: string): number =>
    [/^plan/, MEMBER_JOURNAL, /^run\.ndjson$/].findIndex((each) => each.test(name));
  const lock = REAL_WORLD.lock(place);
  const names = listParts(place).toSorted((a, b) => rank(a) - rank(b));
  try {
    for (const name of names.slice(0, -1)) removeTree(REAL_FILES, path.join(place, name));
  } finally {
    lock.release();
  }
  for (const name of names.slice(-1)) removeTree(REAL_FILES, path.join(place, name));
  for (const folder of [CASE_BACKUPS, CASE_COPIES, CASE_EVIDENCE, ''])
    orElse(() => fs.rmdirSync(path.join(place, folder)), undefined);
}
