// Reads the history of a repository, and finds the results in a directory that are shown to be of it.
import path from 'node:path';
import type { DrillRecord } from '../../model/drill-record.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showTime } from '../../model/measure-words.ts';
import { type Basis, KINDS, nameRepository, type RepositoryPlace } from '../../model/proof.ts';
import { type Attempt, describeOutcome, idOfAttempt, mayBeRunning, startOf } from '../repository/attempts/attempt.ts';
import { findBasis } from '../repository/attempts/basis.ts';
import { findFirstBackupMs } from '../repository/attempts/due.ts';
import { MOST_ATTEMPTS, readAttempts } from '../repository/attempts/objects.ts';
import { readCatalog, readExistingCatalog } from '../repository/catalog.ts';
import { locateRepository } from '../repository/destination.ts';
import type { Backup, Catalog } from '../repository/history/types.ts';
import type { ObjectStore } from '../repository/object-store.ts';
import { listOlderAttempts } from '../repository/protection/proofs.ts';
import { readTask } from '../repository/protection/tasks.ts';
import { DEFAULT_LABEL, reportAttempt } from './attempt-report.ts';
import { findRepository } from './page.ts';

export interface RepositoryHistory {
  /** As it was given. */
  readonly source: string;
  readonly repository: RepositoryPlace;
  readonly product: string;
  readonly basis: Basis | null;
  readonly firstBackupMs: number;
  /** The oldest first. */
  readonly records: DrillRecord[];
  readonly findings: Finding[];
}

/**
 * @param repeat Returns the command that makes another attempt like this one.
 * @param own The results in a directory. One that the repository has too is taken from there, because it is complete.
 * @throws {UnknownStoreError} If there is neither a backup nor an attempt.
 */
export async function readRepositoryHistory(
  store: ObjectStore,
  repeat: (attempt: Attempt, isEncrypted: boolean) => string,
  own: readonly DrillRecord[] = [],
): Promise<RepositoryHistory> {
  const [catalog, task, repository, ...lists] = await Promise.all([
    readCatalog(store),
    readTask(store, 'rehearsal'),
    locateRepository(store.location),
    ...KINDS.map((kind) => readAttempts(store, kind)),
  ]);
  const basis = await findBasis(catalog);
  const stored = lists.flat();
  const older = listOlderAttempts(task, catalog, basis).filter(({ id }) => !stored.some((each) => each.id === id));
  const all = [...stored, ...older].sort((a, b) => startOf(a) - startOf(b));
  if (all.length === 0 && catalog.backups.length === 0) await readExistingCatalog(store);
  const running = all.filter((attempt) => mayBeRunning(attempt, catalog.nowMs));
  const ended = all.filter((attempt) => !running.includes(attempt));
  const again = (attempt: Attempt): string => repeat(attempt, (basis?.recipients.length ?? 0) > 0);

  const findings = running.map((attempt) =>
    warnOf(attempt, 'drill-unfinished', `has not ended on ${attempt.content?.host}`, ''),
  );
  for (const [at, kind] of KINDS.entries()) {
    const [last, oldest] = [ended.findLast((attempt) => attempt.kind === kind), lists[at]?.[MOST_ATTEMPTS - 1]];
    if (last?.outcome === 'begun' || last?.outcome === 'killed')
      findings.push(warnOf(last, 'drill-unfinished', describeOutcome(last), again(last)));
    if (oldest !== undefined)
      findings.push(warnOf(oldest, 'drill-history-cut', `is the oldest of the ${MOST_ATTEMPTS} that were read`, ''));
    if (last?.kind === 'restore') {
      const message = `a real recovery restored this backup at ${showTime(startOf(last))}, which does not count as a drill`;
      findings.push(finding('real-restore', 'info', message));
    }
  }

  // A repository is of one product, also where an attempt has failed before it knew that.
  const product =
    catalog.backups[0]?.record.product ??
    all.findLast(({ content }) => content?.product)?.content?.product ??
    'unknown';
  const subject = { source: store.location, repository, product };
  const records = new Map(
    ended.map((attempt) => {
      const label = attempt.kind === 'drill' ? store.location : DEFAULT_LABEL;
      return [idOfAttempt(attempt), reportAttempt(attempt, { ...subject, label, command: again(attempt) })];
    }),
  );
  const known = {
    catalog,
    backups: new Map(catalog.backups.map((backup) => [backup.record.object, backup])),
    clusterIds: new Set(catalog.backups.map(({ record }) => record.clusterId)),
  };
  for (const record of own) {
    const proof = await tieProof(record, records.get(record.drillId), known, repository);
    if (proof !== undefined) records.set(record.drillId, { ...record, proof });
  }
  const sorted = [...records.values()].sort((a, b) => a.startedAt.localeCompare(b.startedAt));
  const times = sorted.map(({ startedAt }) => ({ atMs: Date.parse(startedAt) }));
  return { ...subject, basis, firstBackupMs: findFirstBackupMs(catalog, times), records: sorted, findings };
}

/**
 * A result is of a repository that has the same attempt, or the snapshot that it has restored. A user who may not write
 * there leaves no attempt, and snapshots are pruned, so the place and the cluster together show it too.
 */
async function tieProof(
  record: DrillRecord,
  kept: DrillRecord | undefined,
  { catalog, backups, clusterIds }: { catalog: Catalog; backups: Map<string, Backup>; clusterIds: Set<string | null> },
  repository: RepositoryPlace,
): Promise<DrillRecord['proof']> {
  const { proof } = record;
  if (proof?.repository == null) return undefined;
  if (kept?.proof !== undefined && kept.proof.outcome !== 'begun') return kept.proof;
  const object = path.basename((record.restore?.snapshot ?? record.backup)?.path ?? '');
  const backup = backups.get(`snapshots/${object}`);
  const basis = proof.basis ?? (backup && (await findBasis(catalog, backup))) ?? undefined;
  const isOfCluster = basis?.clusterId !== undefined && clusterIds.has(basis.clusterId);
  const isThere = findRepository(record) === nameRepository(repository) && (isOfCluster || record.verdict !== 'pass');
  return isThere || (kept ?? backup) !== undefined ? { ...proof, repository, basis } : undefined;
}

function warnOf(attempt: Attempt, rule: string, problem: string, command: string): Finding {
  return finding(rule, 'warn', `the ${attempt.kind} that began at ${showTime(startOf(attempt))} ${problem}`, {
    fix: command && `Run ${command}`,
  });
}
