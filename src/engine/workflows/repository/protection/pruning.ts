// The scheduled prune.
import { InspectorError, RefusedError } from '../../../errors.ts';
import { resultOrError, unlessFailed } from '../../../live/failures.ts';
import type { Finding } from '../../../model/finding.ts';
import { counted, showSize } from '../../../model/measure-words.ts';
import { readCatalog } from '../catalog.ts';
import { recordDamage } from '../damage.ts';
import type { Retention } from '../history/retention.ts';
import type { ObjectStore } from '../object-store.ts';
import { describeKept, prune } from '../prune.ts';
import { confirmDamage } from '../verify.ts';
import { judgeEarlierPoints } from './losses.ts';
import type { TaskResult } from './tasks.ts';

/** `warning` is set if the bucket only hides what is removed, or if some log had to stay. */
export async function runPrune(
  store: ObjectStore,
  retention: Retention,
): Promise<{ result: TaskResult; warning?: Finding | undefined }> {
  const report = await resultOrError(prune(store, { ...retention, act: true }));
  if (report instanceof RefusedError && report.rule === 'no-good-backup') {
    await unlessFailed(recordDamagedSnapshots(store));
    return { result: { outcome: 'failed', detail: report.reason, foundDamage: true } };
  }
  if (report instanceof InspectorError) throw report;
  const { kept, removed, findings } = report;
  const warning =
    findings.find(({ rule }) => rule === 'not-thinned') ?? findings.find(({ rule }) => rule === 'versions-kept');
  const amount = `removed ${counted(removed.objects, 'object')}, ${showSize(removed.bytes)}. It keeps ${describeKept(kept)}`;
  const detail = warning === undefined ? amount : `${amount}; ${warning.message}`;
  const errors = findings.filter(({ severity }) => severity === 'error');
  const failure = errors.length > 0 ? await judgeErrors(store, errors) : null;
  return {
    result: failure === null ? { outcome: 'done', detail } : { ...failure, detail: `${failure.detail}. It ${detail}` },
    warning,
  };
}

/** A prune that is refused records nothing, and only a record leads to a new snapshot. */
async function recordDamagedSnapshots(store: ObjectStore): Promise<void> {
  for (const { record, defect } of (await readCatalog(store)).backups)
    if (defect === null) await recordDamage(store, { damaged: await confirmDamage(store, record) });
}

/** Returns null if they concern only earlier points, which another prune would not bring back. */
async function judgeErrors(store: ObjectStore, errors: readonly Finding[]): Promise<TaskResult | null> {
  const catalog = await readCatalog(store);
  // Every listing shows the other errors, and also when they have been repaired.
  const listed = new Set(catalog.findings.map(({ file }) => file));
  const hidden = errors.find(({ file }) => !listed.has(file));
  const concernsEarlierPoints = judgeEarlierPoints(catalog);
  const error = hidden ?? errors.find((each) => !concernsEarlierPoints(each));
  if (error === undefined) return null;
  const detail = `${error.file ?? 'the repository'}: ${error.message}`;
  return { outcome: 'failed', detail, ...(hidden !== undefined && { foundDamage: true }) };
}
