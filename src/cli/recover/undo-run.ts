import path from 'node:path';
import { InspectorError, UsageError } from '../../engine/errors.ts';
import { resultOrError } from '../../engine/live/failures.ts';
import { type Finding, finding } from '../../engine/model/finding.ts';
import { readRecords } from '../../engine/operations/change/records.ts';
import { placesBeside, sharedPlaceOf } from '../../engine/sites/record-places.ts';
import { type FoundServers, findServers } from '../../engine/sites/servers/usable-servers.ts';
import { examineUndo } from '../../engine/workflows/recover/run/examine-undo.ts';
import { type LiveFlagValues, namesHosts, profileOf } from '../cluster/live-flags.ts';
import { type OpenedHosts, openHosts } from '../flags/hosts.ts';
import { warningLines } from '../render/screen.ts';
import { type Command, command, placeholder, withFlags } from '../../engine/model/command.ts';
import { caseDirectories, planFiles } from '../../engine/operations/install/case/case-files.ts';
import { RUN_JOURNAL, RunJournal } from '../../engine/workflows/recover/run/journal.ts';
import { findRunCases, hostFlagsOfRun } from '../../engine/workflows/recover/run/run-case.ts';
import { adoptRecordedRun, findOwnCase, readRecordedRun } from '../../engine/workflows/recover/run/shared-case.ts';
import { movedOnError, previewRunUndo, type RunUndoReport, undoRun } from '../../engine/workflows/recover/run/undo.ts';
import type { Answer } from '../frame/base-command.ts';
import { consentTo, executeFlags } from '../frame/change-command.ts';
import { withPartialResult } from '../frame/failure.ts';
import { showWarning } from '../frame/output-options.ts';
import { runUndoLines } from '../render/run.ts';
import { pathExists } from '../../engine/system/permission.ts';
import { productNamed } from '../../engine/products/index.ts';
import { shellQuote } from '../../engine/model/shell-quote.ts';

/**
 * The journal of the run in the given case, or of the only run below the working directory that has not been undone.
 * @throws {UsageError} If there are several.
 */
export function findRunToUndo(caseDir: string | undefined): RunJournal | null {
  if (caseDir !== undefined) {
    const journal = pathExists(path.join(caseDir, RUN_JOURNAL)) ? new RunJournal(caseDir) : null;
    return journal?.lines.length === 0 ? null : journal;
  }
  const runs = findRunCases();
  const rebuilds = runs.filter((journal) => journal.all('confirmed').some(({ preview }) => preview.source !== null));
  // A run that only started or replaced members has nothing to undo, and must not hide a plan that has.
  const hasPlans = caseDirectories().some((directory) => planFiles(directory).length > 0);
  const all = rebuilds.length > 0 || hasPlans ? rebuilds : runs.slice(0, 1);
  const [newest, ...older] = all.filter((journal) => journal.all('undone').length === 0);
  if (newest === undefined || older.length === 0) return newest ?? all[0] ?? null;
  throw new UsageError(
    `there are several runs here: ${[newest, ...older].map((journal) => journal.caseDir).join(', ')}`,
    `Choose one. The newest is --case ${shellQuote(newest.caseDir)}`,
  );
}

/** A run, and the hosts on which it was made. */
export interface OpenedRun {
  readonly journal: RunJournal;
  /** Null if the journal alone gives the answer. */
  readonly opened: OpenedHosts | null;
  readonly findServers: () => Promise<FoundServers | InspectorError>;
}

type RunFlags = Partial<LiveFlagValues> & { readonly case?: string | undefined };

/**
 * Whether the flags mean the run that is recorded on hosts. A case comes before the hosts of a profile, and so does
 * any case in the working directory if only the environment names the profile.
 */
export async function meansRunOnHosts(flags: RunFlags): Promise<boolean> {
  if (namesHosts(flags)) return true;
  const cases = flags.case === undefined ? (flags.profile === undefined ? caseDirectories() : []) : [flags.case];
  return !cases.some(pathExists) && namesHosts(await profileOf(flags, process.env));
}

/**
 * Opens the run that the flags mean. The record beside the servers may know more of it than the case on this machine,
 * which is then brought up to date. The caller closes the hosts.
 * @throws {UsageError} If hosts are named, and no run is recorded there.
 */
export async function openRun(flags: RunFlags): Promise<OpenedRun | null> {
  const isOnHosts = await meansRunOnHosts(flags);
  const local = isOnHosts ? null : findRunToUndo(flags.case);
  if (local === null && !isOnHosts) return null;
  const isOver =
    local !== null &&
    hostFlagsOfRun(local).statefulset === undefined &&
    previewRunUndo(local).state === 'already-undone';
  if (isOver)
    return { journal: local, opened: null, findServers: () => Promise.resolve({ servers: [], unusable: [] }) };
  const given = local === null ? flags : { ...hostFlagsOfRun(local, 'all'), ...withValues(flags) };
  const opened = (await openHosts(given as LiveFlagValues)) as OpenedHosts;
  let found: ReturnType<OpenedRun['findServers']> | undefined;
  const find = () => (found ??= resultOrError(findServers(opened.hosts, opened.hints)));
  try {
    return { journal: await followRun(opened, find, local, flags.case), opened, findServers: find };
  } catch (error) {
    await opened.close();
    throw error;
  }
}

function withValues(flags: RunFlags): RunFlags {
  return Object.fromEntries(Object.entries(flags).filter(([, value]) => value !== undefined));
}

async function followRun(
  opened: OpenedHosts,
  find: OpenedRun['findServers'],
  local: RunJournal | null,
  caseDir: string | undefined,
): Promise<RunJournal> {
  const shared = await sharedPlaceOf(opened.hosts);
  const found = shared === undefined ? await find() : { servers: [] };
  if (found instanceof InspectorError) {
    if (local === null) throw found;
    return local;
  }
  const { run, doubt } = readRecordedRun(
    await readRecords(shared === undefined ? await placesBeside(found.servers) : [shared]),
  );
  const directory = local?.caseDir ?? caseDir;
  const hasJournal = directory !== undefined && pathExists(path.join(directory, RUN_JOURNAL));
  // The hosts themselves show what a later run has changed, but the volumes of running pods do not.
  if (run !== undefined && (!hasJournal || shared !== undefined || findOwnCase(run, directory) !== undefined))
    return new RunJournal(adoptRecordedRun(run, opened, directory));
  if (hasJournal) return new RunJournal(directory);
  const reason = doubt === undefined ? '' : `, because ${doubt}`;
  throw new UsageError(
    `no run is recorded for ${opened.names.statefulset ?? 'these hosts'}${reason}`,
    'Name the directory of the run with --case. It is on the machine on which the run was made',
  );
}

/**
 * Adds what the hosts show to what the journal says. The undo itself looks again, and fails if it cannot.
 * @throws {RefusedError} `other-plan`, `no-way-back`.
 */
async function previewOnHosts({ journal, opened, findServers }: OpenedRun): Promise<[RunUndoReport, Finding[]]> {
  const preview = previewRunUndo(journal);
  if (opened === null || preview.state === 'already-undone') return [preview, []];
  const isTouched = (name: string): boolean => preview.hosts.some(({ host }) => host === name);
  const examine = async () => {
    const found = await findServers();
    const failure =
      found instanceof InspectorError ? found : found.unusable.find(({ host }) => isTouched(host.name))?.error;
    if (failure !== undefined || found instanceof InspectorError) throw failure;
    return examineUndo(
      journal,
      found.servers.filter(({ host }) => isTouched(host.name)),
      opened.access,
    );
  };
  const examined = await resultOrError(examine());
  if (examined instanceof InspectorError) {
    const message = `${examined.message}. This is what the case directory has recorded, and the undo is not checked yet`;
    return [preview, [finding('host-not-asked', 'warn', message, { fix: examined.hint })]];
  }
  if (examined.refusal !== null) throw examined.refusal;
  return [{ ...preview, mayHaveWrites: preview.mayHaveWrites || examined.hasMovedOn }, []];
}

/** Previews or carries out the undo of a whole `recover run`. */
export async function undoRunAnswer(
  run: OpenedRun,
  flags: { readonly execute: boolean; readonly confirm: string | undefined },
  isOverridden: boolean,
  changing: (resume: Command) => void,
): Promise<Answer<RunUndoReport>> {
  const { journal, opened } = run;
  const [preview, findings] = await previewOnHosts(run);
  const { caseDir, confirm, mayHaveWrites } = preview;
  const answer = (data: RunUndoReport, next: Command[]): Answer<RunUndoReport> => ({
    data,
    next,
    findings: data.state === 'preview' ? findings : [],
    screen: (style) => [
      ...runUndoLines(data, style),
      ...(data.state === 'preview' ? warningLines(findings, style) : []),
    ],
  });
  if (preview.state === 'already-undone' || opened === null)
    return answer({ ...preview, ...(flags.execute && { changed: false }) }, []);
  const executing = (losesWrites: boolean): Command =>
    withFlags(
      command('recover undo', [], { case: caseDir, override: losesWrites ? ['data-moved-on'] : [] }),
      executeFlags(confirm, losesWrites),
    );
  const again = executing(mayHaveWrites);
  const refuseLoss = isOverridden ? undefined : () => movedOnError(preview, [executing(true)]);
  if (flags.execute && mayHaveWrites && refuseLoss !== undefined) throw refuseLoss();
  const consent = await consentTo({
    ...flags,
    clusterId: confirm,
    isLab: false,
    severe: mayHaveWrites ? 'writes that the new cluster has accepted are taken back' : null,
    preview: (style) => runUndoLines(preview, style),
  });
  if (consent === 'preview') return answer(preview, [again]);

  changing(again);
  const undone = await undoRun({ ...opened, caseDir, refuseLoss, onWarning: showWarning }).catch((error: unknown) => {
    const isBegun = error instanceof InspectorError && error.next.length === 0 && new RunJournal(caseDir).isUndoing;
    throw isBegun ? withPartialResult(error, { data: null, next: [again] }) : error;
  });
  const hostFlags = hostFlagsOfRun(journal, 'all');
  const salvage = mayHaveWrites ? putBackCommand(undone, journal, hostFlags) : [];
  return answer({ ...undone, mayHaveWrites }, [command('recover run', [], hostFlags), ...salvage]);
}

/** Once the old cluster serves, this previews which keys of the new one it lacks. */
function putBackCommand(
  { hosts }: RunUndoReport,
  journal: RunJournal,
  hostFlags: ReturnType<typeof hostFlagsOfRun>,
): Command[] {
  const source = hosts.find(({ host }) => host === journal.all('rebuild').at(-1)?.rebuild.host);
  const { preview, targets = [] } = journal.all('confirmed').at(-1) ?? {};
  const target = targets[preview?.hosts.findIndex(({ host }) => host === source?.host) ?? -1];
  const [place] = source?.keptIn ?? [];
  if (place === undefined || !target || preview === undefined || !productNamed(preview.product).data?.loadKeyRules)
    return [];
  return [command('kv restore', [], { prefix: placeholder('prefix'), source: `${target}:${place}`, ...hostFlags })];
}
