// The part of `drill run restore --repo` that is recorded in the repository.
import path from 'node:path';
import { InspectorError, RefusedError } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { FINISHED_CHECK, OWN_CHECK_PREFIX } from '../../../model/drill-names.ts';
import type { DrillRecord, DrillRestore } from '../../../model/drill-record.ts';
import type { Finding } from '../../../model/finding.ts';
import { showList } from '../../../model/measure-words.ts';
import { missedWords } from '../../../report/words.ts';
import { readCatalog } from '../catalog.ts';
import type { DamagedObject } from '../damage.ts';
import type { Catalog } from '../history/types.ts';
import type { ObjectStore } from '../object-store.ts';
import { type Ending, type Evidence, idOfAttempt, newAttempt } from './attempt.ts';
import { findBasis } from './basis.ts';
import { hideCommands, toDrillEvidence } from './drill-evidence.ts';
import { Recorder } from './recorder.ts';

export type DrillOutcome = Exclude<Ending['outcome'], 'killed'>;

export interface DrillAttemptOptions {
  readonly tool: string;
  readonly isChosenPoint: boolean;
  /** With it, a drill that is killed still says where a copy of the data may be left. */
  readonly place?: DrillRestore['place'];
}

export interface DrillAttempt {
  /** The id that the record of the drill gets. */
  readonly drillId: string;
  /** Says what could not be recorded. It is complete only after the end. */
  readonly findings: Finding[];
  /**
   * Only the first ending counts. A missed objective is `check-failed`.
   * @param error What has ended the drill early. Only its rule or its code is stored, because a message can quote a server.
   */
  end(record: DrillRecord, outcome: DrillOutcome, damage?: readonly DamagedObject[], error?: unknown): Promise<void>;
}

/** Records that a restore drill begins. A repository that cannot be written gives a finding, and no error. */
export async function beginDrillAttempt(store: ObjectStore, options: DrillAttemptOptions): Promise<DrillAttempt> {
  const { tool, isChosenPoint, place } = options;
  const attempt = newAttempt('drill', isChosenPoint ? 'point' : 'manual', tool);
  const recorder = new Recorder(store, { ...attempt, content: attempt.content && { ...attempt.content, place } });
  await recorder.begin();
  await recorder.readFailedChecks();
  // It is read before the download, so that a proof is never credited to a later change.
  const catalog = await unlessFailed(readCatalog(store));
  return {
    drillId: idOfAttempt(attempt),
    get findings() {
      return recorder.findings;
    },
    async end(record, outcome, damage = [], error) {
      await recorder.noteDamage({ damaged: damage });
      const own = record.checks.filter(({ name }) => name.startsWith(OWN_CHECK_PREFIX));
      await recorder.noteChecks(own.map(({ name, ok }) => ({ command: name.slice(OWN_CHECK_PREFIX.length), ok })));
      await recorder.end({
        outcome,
        detail: outcome === 'passed' ? 'the backup was restored' : explainFailure(record, outcome, damage, error),
        ...describeDrill(record),
        ...(catalog && (await describeBackup(catalog, record))),
      });
    },
  };
}

function describeDrill(record: DrillRecord): Omit<Evidence, 'detail'> {
  const { snapshot, reached, place } = record.restore ?? {};
  const phases = record.phases.map(({ name, ok, startedAt, durationMs }) => {
    return { name, ok, atMs: Date.parse(startedAt) - Date.parse(record.startedAt), durationMs };
  });
  return {
    product: record.engine,
    place,
    ...(snapshot && {
      snapshot: {
        object: `snapshots/${path.basename(snapshot.path)}`,
        bytes: snapshot.bytes,
        takenAt: snapshot.takenAt,
      },
    }),
    ...(reached && { reached }),
    phases: hideCommands(phases, 'name'),
    checks: hideCommands(record.checks, 'name').map(({ name, ok }) => ({ name, ok })),
    drill: toDrillEvidence(record),
  };
}

async function describeBackup(catalog: Catalog, { restore }: DrillRecord): Promise<Pick<Evidence, 'basis'>> {
  const backup = catalog.backups.find(({ record }) => record.sha256 === restore?.snapshot?.sha256);
  return { basis: (await findBasis(catalog, backup)) ?? undefined };
}

/** The record's own sentence can quote a server or a check, and thus stored values. */
function explainFailure(
  { checks, objectives, phases, restore }: DrillRecord,
  outcome: DrillOutcome,
  [damaged]: readonly DamagedObject[],
  error: unknown,
): string {
  const failed = hideCommands(checks, 'name').filter(({ name, ok }) => ok === false && name !== FINISHED_CHECK);
  const phase = hideCommands(phases, 'name').find(({ ok }) => !ok);
  const reasons = [
    damaged === undefined ? [] : `${damaged.object} ${damaged.problem}`,
    damaged === undefined && outcome === 'damaged' ? 'an object of the backup is damaged or missing' : [],
    describeError(error) ?? [],
    failed.length === 0 ? [] : `these checks did not pass: ${showList(failed.map(({ name }) => name))}`,
    objectives.filter(({ ok, measured }) => !ok && measured !== null).map((missed) => missedWords(missed)),
    failed.length === 0 && phase !== undefined ? `the phase "${phase.name}" did not succeed` : [],
    restore?.cleanUp.isDone === false ? 'the targets were not cleaned up' : [],
  ].flat();
  return reasons.join('; ') || 'it ended before its checks';
}

function describeError(error: unknown): string | null {
  if (!(error instanceof InspectorError)) return null;
  if (!(error instanceof RefusedError)) return `it ended with the error ${error.code}`;
  return error.rule === 'wrong-key'
    ? 'no private key that opens the backup was given (wrong-key)'
    : `it was refused by the rule ${error.rule}`;
}
