// Sorts past runs by the backup that each is evidence of, so that none counts for another.
import path from 'node:path';
import type { DrillRecord } from '../../model/drill-record.ts';
import { nameRepository, type RepositoryPlace } from '../../model/proof.ts';
import type { BackupEvidence, Proof } from '../repository/attempts/due.ts';
import { findTypedRepository } from './old-records.ts';
import { findRepository } from './page.ts';
import type { RepositoryHistory } from './repository-history.ts';

export interface PastRuns {
  /** The oldest first. */
  readonly records: readonly DrillRecord[];
  /** Those that were read. Without any, the records say which backups there are. */
  readonly repositories: readonly RepositoryHistory[];
}

/** A repository, or the files of one cluster. */
export interface Backup extends BackupEvidence {
  readonly name: string;
  readonly repository: RepositoryPlace | null;
  /** What `--repo` takes for it. */
  readonly source: string | undefined;
  readonly product: string;
  readonly runs: readonly DrillRecord[];
}

export function listBackups({ records, repositories }: PastRuns): Backup[] {
  if (repositories.length > 0)
    return repositories.map(({ records: runs, ...known }) => {
      return { ...known, name: known.repository.location, runs, proofs: listProofs(runs) };
    });
  const groups = new Map<string, DrillRecord[]>();
  const nameFiles = readFileNames(records);
  for (const run of records.filter(({ proof }) => proof !== undefined)) {
    const key = findRepository(run) ?? `${run.engine} ${nameFiles(run)}`;
    if (groups.get(key)?.push(run) === undefined) groups.set(key, [run]);
  }
  const all = [...groups.values()];
  return all.filter((runs) => !isContinued(runs, all)).map((runs) => describeBackup(runs, nameFiles));
}

/** The repository was not read, so its last run that has recorded a basis stands for the present backup. */
function describeBackup(runs: DrillRecord[], nameFiles: (run: DrillRecord) => string): Backup {
  const last = runs.findLast(({ engine }) => engine !== 'unknown') ?? (runs[0] as DrillRecord);
  const repository = last.proof?.repository ?? null;
  const proofs = listProofs(runs);
  const basis = proofs.findLast((proof) => proof.basis !== undefined && proof.mode !== 'point')?.basis;
  const taken = runs.map(({ backup, restore }) => Date.parse((restore?.snapshot ?? backup)?.takenAt ?? ''));
  return {
    name: repository?.location ?? nameFiles(last),
    repository,
    source: repository?.location,
    product: last.engine,
    runs,
    proofs: proofs.map((proof) => ({ ...proof, basis: proof.basis ?? basis })),
    basis,
    // An old file says nothing about the time since which files are rehearsed or kept.
    firstBackupMs: Math.min(proofs[0]?.atMs ?? Infinity, ...(repository === null ? [] : taken.filter(Number.isFinite))),
  };
}

function listProofs(runs: readonly DrillRecord[]): Proof[] {
  return runs.flatMap(({ proof, startedAt }) => (proof === undefined ? [] : { ...proof, atMs: Date.parse(startedAt) }));
}

/** Files are known by their label. A drill has none, and takes that of its directory if only one is rehearsed there. */
function readFileNames(records: readonly DrillRecord[]): (run: DrillRecord) => string {
  const labels = new Map<string, Set<string | undefined>>();
  const locate = (file: string, engine: string): string => `${engine} ${path.dirname(file)}`;
  for (const { backup, cluster, engine, proof } of records)
    if (backup !== undefined && proof?.repository === null)
      labels.set(locate(backup.path, engine), (labels.get(locate(backup.path, engine)) ?? new Set()).add(cluster?.id));
  return ({ restore, cluster, engine }) => {
    const [label, ...others] =
      restore === undefined ? [cluster?.id] : (labels.get(locate(restore.source, engine)) ?? []);
    return label === undefined || others.length > 0 ? (cluster?.id ?? '') : `the files labelled ${label}`;
  };
}

/**
 * An old result has only the spelling of its repository, such as a relative path. It cannot count for a later one with
 * that spelling, and must not stay due beside it for ever.
 */
function isContinued(runs: readonly DrillRecord[], all: readonly DrillRecord[][]): boolean {
  const last = runs.at(-1) as DrillRecord;
  const place = last.proof?.repository;
  if (place == null) return false;
  const continues = (run: DrillRecord): boolean =>
    run.startedAt > last.startedAt &&
    findRepository(run) !== null &&
    findTypedRepository(run) === nameRepository(place);
  return all.some((others) => others !== runs && others.some(continues));
}
