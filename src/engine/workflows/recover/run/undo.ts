import { DriftError, PartialError, RefusedError, UsageError } from '../../../errors.ts';
import { findInterruptedSetAside, finishInterruptedChange, undoDataChange } from '../../../sites/data.ts';
import { unfinishedJournal } from '../../../sites/data/change.ts';
import { listData } from '../../../sites/data/listing.ts';
import type { Host } from '../../../sites/host.ts';
import { placesBeside } from '../../../sites/record-places.ts';
import type { ClusterAccess } from '../../../sites/servers/access.ts';
import { Change } from '../../../operations/change/change.ts';
import type { Gate, Permit } from '../../../operations/change/gate.ts';
import { readRecords } from '../../../operations/change/records.ts';
import { findRemoval, RemovedError } from '../../../operations/change/removals.ts';
import { examineUndo } from './examine-undo.ts';
import type { Command } from '../../../model/command.ts';
import { showList } from '../../../model/measure-words.ts';
import { productNamed } from '../../../products/index.ts';
import { admitTogether } from '../../../operations/restart/stop-together.ts';
import { findDependents } from '../../../operations/restart/dependents.ts';
import type { HostServer, ServerHints } from '../../../sites/servers/find-server.ts';
import { refuseStops } from '../../../operations/observe/lost-files.ts';
import { findServer, undoSettingsChange } from '../../../sites/platforms.ts';
import type { RunJournal } from './journal.ts';
import { liftBlocksOn } from '../../../operations/rejoin/blocks.ts';
import { machinesToBlock } from './old-case.ts';
import { recordUndo } from './record-descent.ts';
import { incidentReport, keepReport } from './report.ts';
import { RunCase } from './run-case.ts';
import { describeRun, refuseNewerRecord, runIdOf } from './shared-case.ts';
import { transportOf } from '../../../sites/transports.ts';
import { settleAll } from '../../../system/parallel.ts';

/** The answer of `recover undo` for a case of `recover run`. */
export interface RunUndoReport {
  readonly state: 'preview' | 'undone' | 'already-undone';
  /** Whether this command has changed anything. It is set with `--execute`. */
  readonly changed?: boolean;
  readonly caseDir: string;
  /** The word for `--confirm`. */
  readonly confirm: string;
  /** Whether the rebuilt cluster was started, so that it may hold writes which the old data lacks. */
  readonly mayHaveWrites: boolean;
  /** The machines of the old voters that the run has blocked or noted. That is taken back. */
  readonly unblocks: readonly string[];
  /** The pods that were out of reach and got the stop mark, which is taken off. Absent if there are none. */
  readonly unfences?: readonly string[];
  /** The hosts whose servers are sealed when they start again. Absent if there are none. */
  readonly sealed?: readonly string[];
  readonly hosts: readonly UndoneHost[];
}

export interface UndoneHost {
  readonly host: string;
  /** Whether its data and settings are put back. Otherwise the run only stopped its server. */
  readonly isChanged: boolean;
  /** Whether its server was running before the run, and is therefore started again. */
  readonly isStarted: boolean;
  /** Set for a pod, which Kubernetes starts again in any case. */
  readonly isSupervised?: true;
  /** Where the data of the rebuilt cluster is kept afterwards. */
  readonly keptIn: readonly string[];
  /** The addresses of old voters that it had blocked until the undo. */
  readonly unblocked: readonly string[];
}

export interface UndoRunOptions {
  readonly caseDir: string;
  /** They must include every host that the run has touched. */
  readonly hosts: readonly Host[];
  readonly hints: ServerHints;
  readonly access: ClusterAccess;
  /** Returns the error if the operator has not accepted that the writes of the new cluster are taken back. */
  readonly refuseLoss?: (() => Error) | undefined;
  /** Set if the undo is a part of another change, whose lock it shares. */
  readonly within?: Change;
  readonly onWarning?: (text: string) => void;
}

/** @throws {RefusedError} `no-way-back`, if the run changed the members of a cluster that kept its majority. */
export function previewRunUndo(journal: RunJournal): RunUndoReport {
  const confirmed = journal.all('confirmed');
  const isRebuild = confirmed.some(({ preview }) => preview.source !== null);
  const { caseDir, changes, events } = journal;
  if (!isRebuild || (journal.all('change').length > 0 && journal.all('rebuild').length === 0))
    throw new RefusedError(
      'no-way-back',
      `the run in ${caseDir} started or replaced members of a cluster that kept its data, so there is nothing to undo`,
      'A replaced member cannot return under its old id. Its old data is still on its host, in the place that the report names',
    );
  const touched = new Set(
    [...changes, ...events.filter(({ step }) => step === 'stop')].flatMap(({ host }) => host ?? []),
  );
  const hosts = [...touched].sort().map((host) => {
    const first = confirmed.find(({ preview }) =>
      preview.hosts.some((row) => row.host === host && row.action !== 'missing'),
    );
    const isChanged = changes.some((change) => change.host === host);
    // A server without data would found a cluster of its own.
    const hadData = first?.preview.hosts.find((row) => row.host === host)?.action !== 'join';
    const isStarted = hadData && first?.running.includes(host) === true;
    const isSupervised = first?.targets.some((target) => transportOf(target).restartsServers) === true;
    return { host, isChanged, isStarted, ...(isSupervised && { isSupervised }), keptIn: [], unblocked: [] };
  });
  const unfences = [...new Set(events.flatMap(({ step, host }) => (step === 'fence' ? (host ?? []) : [])))].sort();
  const startsSealed = confirmed.some(({ preview }) => productNamed(preview.product).server?.startsSealed === true);
  const sealed = hosts.flatMap(({ host, isStarted, isSupervised }) =>
    startsSealed && (isStarted || isSupervised) ? host : [],
  );
  return {
    state: journal.all('undone').length > 0 ? 'already-undone' : 'preview',
    caseDir,
    confirm: confirmed[0]?.preview.confirm ?? '',
    mayHaveWrites: journal.all('starting').length > 0 && journal.all('undoing').length === 0,
    unblocks: [...new Set(confirmed.flatMap(({ preview }) => machinesToBlock(preview)))],
    ...(unfences.length > 0 && { unfences }),
    ...(sealed.length > 0 && { sealed }),
    hosts,
  };
}

export function movedOnError({ caseDir }: RunUndoReport, next: readonly Command[]): DriftError {
  return new DriftError(
    'data-moved-on',
    `the cluster of ${caseDir} has been started, and the old data lacks whatever it has accepted since`,
    'To go back anyway, add --override data-moved-on. The newer data is then set aside on each host',
    [],
    { next },
  );
}

/**
 * Puts the data and settings of every host back as they were before a run, and starts the servers that were running
 * then. The data of the rebuilt cluster is set aside. An interrupted undo is finished by calling this again.
 */
export async function undoRun(options: UndoRunOptions): Promise<RunUndoReport> {
  const { caseDir, hosts, within, onWarning: warn } = options;
  const runCase = new RunCase(caseDir);
  runCase.open();
  let own: Change | undefined;
  try {
    const { journal } = runCase;
    if (journal.lines.length === 0)
      return { state: 'already-undone', caseDir, confirm: '', mayHaveWrites: false, unblocks: [], hosts: [] };
    const preview = previewRunUndo(journal);
    if (preview.state === 'already-undone') return preview;
    const unnamed = preview.hosts.filter(({ host }) => !hosts.some(({ name }) => name === host));
    if (unnamed.length > 0)
      throw new UsageError(
        `the run has also changed ${showList(unnamed.map(({ host }) => host))}`,
        'Name all its hosts',
      );
    const touched = hosts.filter(({ name }) => preview.hosts.some(({ host }) => host === name));
    const request = { command: 'recover undo', kind: 'recovery', hosts: touched, lock: 'strict', warn } as const;
    const undone = await putBack(journal, preview, touched, within ?? (own = await Change.begin(request)), options);
    return { ...preview, state: 'undone', changed: true, hosts: undone };
  } finally {
    runCase.close();
    await own?.release();
  }
}

async function putBack(
  journal: RunJournal,
  preview: RunUndoReport,
  hosts: readonly Host[],
  change: Change,
  { hints, access, refuseLoss, within, hosts: named, onWarning }: UndoRunOptions,
) {
  const { gate } = change;
  const servers = await settleAll(hosts.map((host) => findServer(host, hints)));
  const rows = preview.hosts.flatMap((row) =>
    servers.filter(({ host }) => host.name === row.host).map((server) => ({ row, server })),
  );
  const [{ pending, found, hasMovedOn, refusal }, records] = await Promise.all([
    examineUndo(journal, servers, access),
    placesBeside(servers).then(readRecords),
  ]);
  if (within === undefined) refuseNewerRecord(records, journal);
  const removal = findRemoval(runIdOf(journal.recorded), records.removals);
  if (removal !== null) throw new RemovedError(removal);
  if (refusal !== null) throw refusal;
  if (hasMovedOn && refuseLoss !== undefined) throw refuseLoss();
  await refuseStops(pending);
  if (within === undefined && hasMovedOn) await change.claim(() => access.open(pending), 'check');
  const permitFor = (server: HostServer): Permit =>
    refuseLoss === undefined ? { kind: 'confirmed-outage' } : { kind: 'idle', server, access };
  const stops = pending.map((server) => ({ server, permit: permitFor(server) }));
  const stopAll = await admitTogether(stops, gate, access);
  journal.note({ event: 'undoing', found });
  // The record of a later run stays, because that may have to be continued or undone.
  const isSuperseded = records.found.recovery?.replaces.includes(runIdOf(journal.recorded) ?? '') === true;
  const record = isSuperseded ? null : change.record(records, describeRun(journal));
  // This comes first, because a spare that boots without its data would found a cluster of its own.
  const enabled = journal.all('enabling', journal.recorded).map(({ host }) => host);
  await settleAll(servers.filter(({ host }) => enabled.includes(host.name)).map(disableAgain));
  // Old and new members must never meet, so all are stopped before any data goes back.
  await stopAll();
  const undone = await settleAll(
    rows.map(async ({ row, server }) => {
      const keptIn = row.isChanged ? await gate.overwrite(row.host, () => undoChanges(server, journal)) : [];
      // With its old data, the server belongs to the old cluster again, and needs the old voters for a majority.
      return { ...row, keptIn, unblocked: await liftBlocksOn(server, preview.unblocks) };
    }),
  );
  journal.note({ event: 'undoing', isDataBack: true });
  await recordUndo(journal, servers, onWarning);
  const started = await settleAll(rows.map(async ({ row, server }) => row.isStarted && startAgain(server, gate)));
  // A caller that holds the lock has stopped servers itself, and starts them when their data is back.
  if (within === undefined) await settleAll(rows.map(async ({ server }) => server.service.release?.()));
  const fenced = named.filter(({ name }) => preview.unfences?.includes(name));
  await settleAll(fenced.map(async ({ orchestrator }) => orchestrator?.unfence()));
  // The revision has gone back by the bump, and programs that have seen the raised one would wait for it.
  if (journal.all('starting').length > 0 && journal.all('rebuild').some(({ rebuild }) => rebuild.isKubernetes))
    await settleAll((await settleAll(servers.map(findDependents))).map((dependents) => dependents.restart()));
  journal.note({ event: 'undone' });
  await record?.end(false, true);
  await keepReport(incidentReport(journal, 'undone', null));
  return undone.map((row, at) => ({ ...row, isStarted: started[at] === true }));
}

async function disableAgain({ service: { autostart } }: HostServer): Promise<void> {
  if ((await autostart?.read()) === 'enabled') await autostart?.disable();
}

/** Returns where the data of the rebuilt cluster is now. */
async function undoChanges(server: HostServer, journal: RunJournal): Promise<string[]> {
  const keptIn: string[] = [];
  await finishUnlistedChange(server, journal);
  for (const { changeId } of journal.changes.filter(({ host }) => host === server.host.name).reverse()) {
    await undoSettingsChange(server, changeId);
    keptIn.push(...[(await undoDataChange(server.data, changeId)).keptIn ?? []].flat());
  }
  return keptIn;
}

/** A pod that was in a crash loop may have been seen running, and now fails as it did then. */
async function startAgain({ host, service }: HostServer, gate: Gate): Promise<boolean> {
  try {
    await gate.start(host.name, service);
    return true;
  } catch (error) {
    if (service.release === undefined || !(error instanceof PartialError)) throw error;
    return false;
  }
}

/** A join makes changes that the journal does not list: it sets a useless attempt aside, and gives a container its first data. */
async function finishUnlistedChange({ data, host }: HostServer, { changes }: RunJournal): Promise<void> {
  const listing = await listData(data);
  const open = host.abilities.changesSettings ? findInterruptedSetAside(listing) : unfinishedJournal(listing);
  if (open !== undefined && !changes.some(({ changeId }) => open.name.endsWith(changeId)))
    await finishInterruptedChange(data);
}
