// The history of a repository, in the form of the drill history.
import type { DrillRecord } from '../../model/drill-record.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showTime } from '../../model/measure-words.ts';
import { type Attempt, describeOutcome, idOfAttempt, mayBeRunning, startOf } from '../repository/attempts/attempt.ts';
import { findBasis, findChange } from '../repository/attempts/basis.ts';
import { MOST_ATTEMPTS, readAttempts } from '../repository/attempts/objects.ts';
import { readCatalog, readExistingCatalog } from '../repository/catalog.ts';
import type { ObjectStore } from '../repository/object-store.ts';
import { listOlderAttempts } from '../repository/protection/proofs.ts';
import { readTask } from '../repository/protection/tasks.ts';
import { DEFAULT_LABEL, recordOfAttempt } from './rehearsal-record.ts';
import { recordOfDrillAttempt } from './restore-attempt.ts';

export interface RepositoryHistory {
  /** The oldest first. */
  readonly records: DrillRecord[];
  readonly findings: Finding[];
  /** The ids of the rehearsals that have passed, and do not count for the present backup. */
  readonly outdated: ReadonlySet<string>;
}

/**
 * @param repeat Returns the command that makes another attempt like this one.
 * @throws {UnknownStoreError} If there is neither a backup nor an attempt.
 */
export async function readRepositoryHistory(
  store: ObjectStore,
  repeat: (attempt: Attempt, isEncrypted: boolean) => string,
): Promise<RepositoryHistory> {
  const [catalog, task, rehearsals, verifications, drills, restores] = await Promise.all([
    readCatalog(store),
    readTask(store, 'rehearsal'),
    readAttempts(store, 'rehearsal'),
    readAttempts(store, 'verification'),
    readAttempts(store, 'drill'),
    readAttempts(store, 'restore'),
  ]);
  const basis = await findBasis(catalog);
  const older = listOlderAttempts(task, catalog, basis).filter(({ id }) => !rehearsals.some((each) => each.id === id));
  const all = [...rehearsals, ...older, ...verifications, ...drills].sort((a, b) => startOf(a) - startOf(b));
  if (all.length === 0 && catalog.backups.length === 0) await readExistingCatalog(store);
  const running = all.filter((attempt) => mayBeRunning(attempt, catalog.nowMs));
  const ended = all.filter((attempt) => !running.includes(attempt));
  const again = (attempt: Attempt): string => repeat(attempt, (basis?.recipients.length ?? 0) > 0);

  const proofs = ended.filter(
    ({ kind, mode, outcome }) => kind === 'rehearsal' && mode !== 'point' && outcome === 'passed',
  );
  const changeOf = ({ content }: Attempt): string | null => findChange(content?.basis, basis);
  const lastProof = proofs.at(-1);
  const findings = running.map((attempt) =>
    warnOf(attempt, 'drill-unfinished', `has not ended on ${attempt.content?.host}`, ''),
  );
  for (const kind of ['rehearsal', 'verification', 'drill'] as const) {
    const last = ended.findLast((attempt) => attempt.kind === kind);
    if (last?.outcome === 'begun' || last?.outcome === 'killed')
      findings.push(warnOf(last, 'drill-unfinished', describeOutcome(last), again(last)));
  }
  for (const attempts of [rehearsals, verifications, drills]) {
    const oldest = attempts[MOST_ATTEMPTS - 1];
    if (oldest !== undefined)
      findings.push(warnOf(oldest, 'drill-history-cut', `is the oldest of the ${MOST_ATTEMPTS} that were read`, ''));
  }
  if (lastProof !== undefined && changeOf(lastProof) !== null)
    findings.push(
      warnOf(lastProof, 'drill-outdated', `does not count, because ${changeOf(lastProof)}`, again(lastProof)),
    );
  if (restores[0] !== undefined) findings.push(describeRestore(restores[0]));

  // A repository is of one cluster, also where an attempt has failed before it knew the product.
  const engine =
    catalog.backups[0]?.record.product ?? all.findLast(({ content }) => content?.product)?.content?.product;
  const run = { label: DEFAULT_LABEL, repository: store.location, engine: engine ?? 'unknown' };
  // All drills are of this repository, however it was spelt. Otherwise, a killed one would stay due as a drill of its own.
  const usual = drills.find(({ content }) => content?.drill)?.content?.drill;
  const toRecord = (attempt: Attempt): DrillRecord => {
    const own = { ...run, command: again(attempt) };
    if (attempt.kind !== 'drill') return recordOfAttempt(attempt, own);
    return recordOfDrillAttempt(attempt, { ...own, label: usual?.label ?? run.label, nodes: usual?.nodes ?? 1 });
  };
  return {
    records: ended.map(toRecord),
    findings,
    outdated: new Set(proofs.filter((proof) => changeOf(proof) !== null).map(idOfAttempt)),
  };
}

function describeRestore(attempt: Attempt): Finding {
  const message = `a real recovery restored this backup at ${showTime(startOf(attempt))}, which does not count as a drill`;
  return finding('real-restore', 'info', message);
}

function warnOf(attempt: Attempt, rule: string, problem: string, command: string): Finding {
  return finding(rule, 'warn', `the ${attempt.kind} that began at ${showTime(startOf(attempt))} ${problem}`, {
    fix: command && `Run ${command}`,
  });
}
