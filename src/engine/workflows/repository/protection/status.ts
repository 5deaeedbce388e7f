// Answers "am I protected?" from a repository alone.
import { type DoctorCheck, good, warning, wrong } from '../../../model/doctor-check.ts';
import { showDuration, showTime } from '../../../model/measure-words.ts';
import { PRODUCTS } from '../../../products/index.ts';
import { findShipped } from '../history/model.ts';
import { findNewest } from '../history/target.ts';
import { type Backup, type Catalog, isFuture, isUsable, type Point } from '../history/types.ts';
import { readHeldLease } from '../lease.ts';
import type { ObjectStore } from '../object-store.ts';
import { GRACE_MS, isOverdue, lastSuccessMs, readTasks, type TaskRecord, type TaskRecords } from './tasks.ts';

/** The same limit as that of the alert. */
const BEHIND_MS = 60_000;
const READ_THE_LOG = 'Read the log of snapshot follow';

export interface Protection {
  /** Every write that was acknowledged before this time can be restored. Null if no time is proven. */
  completeAt: string | null;
  /** A disaster now would lose the writes of at most this long. */
  lossMs: number | null;
  /** The host of the shipper that is running, or null. */
  shipper: string | null;
  /** When a restore on a real server last succeeded. */
  provenAt: string | null;
  /** What a restore needs besides the repository. */
  needs: string[];
  tasks: TaskRecords;
  checks: DoctorCheck[];
}

export interface ProtectionFacts {
  readonly catalog: Catalog;
  /** One without a `format` is of a version that takes the word of its own member for a proof. */
  readonly shipper: {
    readonly host: string;
    readonly intervalMs?: number | undefined;
    readonly format?: number | undefined;
  } | null;
  readonly tasks: TaskRecords;
  /** The title of the product, if a restore runs its program to apply the log. */
  readonly replayingProgram: string | null;
  /** Whether a log can replace the keys that unseal its snapshot. */
  readonly hasSeal?: boolean;
}

export async function readProtection(store: ObjectStore, catalog: Catalog): Promise<Protection> {
  const product = PRODUCTS.find(({ name }) => name === catalog.backups[0]?.record.product);
  const [shipper, tasks, rules] = await Promise.all([
    readHeldLease(store),
    readTasks(store),
    product?.data?.loadReplayRules(),
  ]);
  return judgeProtection({
    catalog,
    shipper,
    tasks,
    hasSeal: rules?.listKeyChanges != null,
    replayingProgram: rules?.apply == null ? null : (product?.title ?? null),
  });
}

export function judgeProtection(facts: ProtectionFacts): Protection {
  const { catalog, shipper, tasks } = facts;
  const newest = findNewest(listRestorable(catalog));
  const shippedMs = Math.max(0, ...newest.map((backup) => findShippedMs(catalog, backup)));
  const isProven = shipper === null || shipper.format !== undefined;
  const completeMs = Math.max(findNewestSnapshot(catalog)?.atMs ?? 0, isProven ? shippedMs : 0);
  const provenMs = lastSuccessMs(tasks.rehearsal, catalog.nowMs);
  return {
    completeAt: completeMs === 0 ? null : new Date(completeMs).toISOString(),
    lossMs: completeMs === 0 ? null : Math.max(0, catalog.nowMs - completeMs),
    shipper: shipper?.host ?? null,
    provenAt: provenMs === 0 ? null : new Date(provenMs).toISOString(),
    needs: newest[0] === undefined ? [] : listNeeds(newest[0], facts),
    tasks,
    checks: [
      checkLoss(facts, newest, { completeMs, shippedMs }),
      checkProof(tasks.rehearsal, catalog.nowMs),
      ...checkTask('snapshots', tasks.snapshot, catalog.nowMs),
      ...checkTask('pruning', tasks.prune, catalog.nowMs),
    ],
  };
}

/** The newest snapshot that a majority has confirmed, and the time before which it holds every write. */
export function findNewestSnapshot(catalog: Catalog): Point | undefined {
  return listRestorable(catalog)
    .filter(({ record }) => record.completeAt !== null)
    .map(({ record, fromMs }) => ({
      index: record.index,
      atMs: Math.min(fromMs, Date.parse(record.completeAt ?? record.takenAt)),
    }))
    .filter(({ atMs }) => !isFuture(atMs, catalog.nowMs))
    .sort((a, b) => b.atMs - a.atMs)[0];
}

function listRestorable({ timelines: [newest] }: Catalog): Backup[] {
  return (newest?.backups ?? []).filter((backup) => isUsable(backup) && !backup.isUnplaced);
}

/** Only the shipper's own proof counts, and only if all that it had shipped by then is still there. */
function findShippedMs({ contents, nowMs }: Catalog, { history, lastIndex }: Backup): number {
  const shipped = findShipped(contents, history ?? undefined);
  return shipped === null || shipped.index > lastIndex || isFuture(shipped.completeAtMs, nowMs)
    ? 0
    : shipped.completeAtMs;
}

function checkLoss(
  { catalog: { nowMs }, shipper, tasks }: ProtectionFacts,
  newest: readonly Backup[],
  { completeMs, shippedMs }: { completeMs: number; shippedMs: number },
): DoctorCheck {
  const start = 'Start snapshot follow';
  if (newest.length === 0) return wrong('backup', 'no backup of the present cluster can be restored', start);
  if (completeMs === 0)
    return wrong('backup', 'nothing proves up to which time the backup is complete', `Check the clocks. ${start}`);
  const loss = `a disaster now would lose the writes since ${describeTime(completeMs, nowMs)}`;
  if (shipper !== null) {
    if (nowMs - Math.max(completeMs, shippedMs) > BEHIND_MS + (shipper.intervalMs ?? 0))
      return wrong('backup', `${loss}, although a shipper runs on ${shipper.host}`, READ_THE_LOG);
    if (shipper.format !== undefined) return good('backup', `${loss}, at most`);
    const doubt = `The shipper on ${shipper.host} is of an older version, which does not prove its log complete`;
    return warning('backup', `${loss}, at most. ${doubt}`, 'Upgrade the tool on that host, and restart the shipper');
  }
  const schedule = tasks.snapshot;
  // A shipper that has run since then need not have written that record.
  if (schedule?.isOnlyBackup === true && Date.parse(schedule.endedAt) >= shippedMs) {
    const detail = `${loss}. Only snapshots are stored, one every ${showDuration(schedule.everyMs)}`;
    const isLate = nowMs - completeMs > schedule.everyMs + Math.min(GRACE_MS, schedule.everyMs + BEHIND_MS);
    return isLate ? wrong('backup', `${detail}, and the next is overdue`, READ_THE_LOG) : good('backup', detail);
  }
  const wasShipped = schedule !== null || newest.some(({ history }) => history !== null);
  // A shipper that gets nowhere gives its lease up.
  const fix = wasShipped ? `${start}. If it has been started, read its log` : start;
  return (wasShipped ? wrong : warning)('backup', `${loss}, and no shipper is running`, fix);
}

function checkProof(record: TaskRecord | null, nowMs: number): DoctorCheck {
  const provenMs = lastSuccessMs(record, nowMs);
  const proven =
    provenMs === 0 ? 'no proven restore is recorded' : `a restore was last proven at ${describeTime(provenMs, nowMs)}`;
  if (record === null) return warning('restore', proven, 'Add --rehearse-every 7d to snapshot follow');
  if (record.outcome === 'failed')
    return wrong('restore', `the last rehearsal failed: ${record.detail}; ${proven}`, 'Run snapshot rehearse --repo');
  if (record.outcome === 'incomplete')
    return warning('restore', `${proven}. The last rehearsal was incomplete: ${record.detail}`, READ_THE_LOG);
  return isOverdue(record, nowMs)
    ? warning('restore', `${proven}, and the next is overdue`, READ_THE_LOG)
    : good('restore', proven);
}

function checkTask(name: string, record: TaskRecord | null, nowMs: number): DoctorCheck[] {
  if (record === null) return [];
  const failure = `failed at ${showTime(record.endedAt)}: ${record.detail}`;
  if (record.foundDamage === true)
    return [wrong(name, failure, 'Run snapshot verify --repo, and store a new snapshot with snapshot save --repo')];
  if (record.outcome !== 'done') return [warning(name, failure, READ_THE_LOG)];
  const detail = `every ${showDuration(record.everyMs)}, last at ${showTime(record.succeededAt ?? record.endedAt)}`;
  return [isOverdue(record, nowMs) ? warning(name, `overdue: ${detail}`, READ_THE_LOG) : good(name, detail)];
}

function listNeeds({ record, history }: Backup, { replayingProgram, hasSeal = false }: ProtectionFacts): string[] {
  const {
    recipients,
    needs = ['any keys that snapshot rehearse names, because an older version has not recorded them'],
  } = record;
  return [
    ...(recipients.length === 0 ? [] : [`the private age key for ${recipients.join(' or ')}`]),
    ...needs,
    ...(history !== null && hasSeal
      ? ['or the unseal keys of a later rotation, if snapshot verify --repo lists one']
      : []),
    ...(history === null || replayingProgram === null
      ? []
      : [`the program of ${replayingProgram}, which applies the log`]),
    "the servers' settings and certificates, and any password or token of the time of the backup",
  ];
}

function describeTime(atMs: number, nowMs: number): string {
  return `${showTime(atMs)} (${showDuration(Math.max(0, nowMs - atMs))} ago)`;
}
