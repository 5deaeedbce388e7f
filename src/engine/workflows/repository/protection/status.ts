// Answers "am I protected?" from a repository alone.
import { type DoctorCheck, good, warning, wrong } from '../../../model/doctor-check.ts';
import { showDuration, showTime } from '../../../model/measure-words.ts';
import { PRODUCTS } from '../../../products/index.ts';
import { readStanding, type Standing } from '../attempts/standing.ts';
import { describeClock } from '../checked-clock.ts';
import { findNewest } from '../history/target.ts';
import { type Backup, type Catalog, isFuture, isUsable, type Point } from '../history/types.ts';
import { findWeakness } from '../history/weakness.ts';
import { type ReadBackPromise, readHeldLease, readWaitingShipper, type WaitingShipper } from '../lease.ts';
import type { ObjectStore } from '../object-store.ts';
import { type Omission, readOmission, type Sighting, updateOmission } from '../omission.ts';
import { chooseAgeLimit } from './age-limit.ts';
import { checkProof, checkVerification, describeTime, READ_THE_LOG } from './attempt-checks.ts';
import { checkEncryption, checkOmission } from './content-checks.ts';
import { findOldestMs } from './losses.ts';
import { type Proofs, readProofs, toTaskResult } from './proofs.ts';
import { GRACE_MS, isOverdue, readTasks, type TaskRecord, type TaskRecords } from './tasks.ts';

/** The same limit as that of the alert. */
const BEHIND_MS = 60_000;
const NO_SHIPPER = 'no shipper is running';
const CHECK_THE_JOB = 'Check the job that runs snapshot save, or start snapshot follow';

export interface Protection {
  /** Every write that was acknowledged before this time can be restored. Null if no time is proven. */
  completeAt: string | null;
  /** A disaster now would lose the writes of at most this long. */
  lossMs: number | null;
  /** The host of the shipper that is running, or null. */
  shipper: string | null;
  /** The earliest time that can be restored, or null. */
  oldestAt: string | null;
  /** When a restore of the present backup last succeeded on a real server. */
  provenAt: string | null;
  /** What a restore needs besides the repository. */
  needs: string[];
  tasks: TaskRecords;
  checks: DoctorCheck[];
}

export interface ProtectionFacts {
  readonly catalog: Catalog;
  readonly store: Pick<ObjectStore, 'location' | 'isBucket'>;
  /** The operator's limit for the age of the newest state. */
  readonly maxAgeMs: number | undefined;
  readonly omission: Omission | null;
  /** One without a `format` is of a version that takes the word of its own member for a proof. */
  readonly shipper: {
    readonly host: string;
    readonly intervalMs?: number | undefined;
    readonly format?: number | undefined;
    readonly readBack?: ReadBackPromise | undefined;
    readonly doubt?: { readonly message: string; readonly hint: string } | undefined;
    readonly clockAheadMs?: number | undefined;
  } | null;
  /** A shipper that runs without the lease. */
  readonly waiting?: Pick<WaitingShipper, 'host' | 'message' | 'hint'> | null;
  readonly tasks: TaskRecords;
  readonly proofs: Proofs;
  readonly verifications: Standing;
  /** The title of the product, if a restore runs its program to apply the log. */
  readonly replayingProgram: string | null;
  /** Whether a log can replace the keys that unseal its snapshot. */
  readonly hasSeal?: boolean;
}

/** @param sighting What the cluster says about omitted data, if it was asked. */
export async function readProtection(
  store: ObjectStore,
  catalog: Catalog,
  maxAgeMs?: number,
  sighting?: Sighting | null,
): Promise<Protection> {
  const product = PRODUCTS.find(({ name }) => name === catalog.backups[0]?.record.product);
  const [shipper, tasks, verifications, omission, rules] = await Promise.all([
    readHeldLease(store),
    readTasks(store),
    readStanding(store, 'verification', catalog.nowMs),
    readOmission(store),
    product?.data?.loadReplayRules(),
  ]);
  return judgeProtection({
    catalog,
    store,
    maxAgeMs,
    omission: sighting == null ? omission : updateOmission(omission, sighting),
    shipper,
    waiting: shipper === null ? await readWaitingShipper(store) : null,
    tasks,
    proofs: await readProofs(store, catalog, tasks.rehearsal, catalog.nowMs),
    verifications,
    hasSeal: rules?.listKeyChanges != null,
    replayingProgram: rules?.apply == null ? null : (product?.title ?? null),
  });
}

export function judgeProtection(facts: ProtectionFacts): Protection {
  const { catalog, store, shipper, tasks, proofs } = facts;
  const { nowMs } = catalog;
  const newest = findNewest(listRestorable(catalog));
  const shippedMs = newest.reduce((latest, backup) => Math.max(latest, findShippedMs(catalog, backup)), 0);
  const isProven = shipper === null || shipper.format !== undefined;
  const completeMs = Math.max(findNewestSnapshot(catalog)?.atMs ?? 0, isProven ? shippedMs : 0);
  const weakness = findWeakness(catalog);
  const everyMs = tasks.rehearsal?.everyMs;
  const isEncrypted = newest.some(({ record }) => record.recipients.length > 0);
  return {
    completeAt: toTime(completeMs),
    lossMs: completeMs === 0 ? null : Math.max(0, nowMs - completeMs),
    shipper: shipper?.host ?? null,
    oldestAt: toTime(findOldestMs(catalog)),
    provenAt: toTime(proofs.provenMs),
    needs: newest[0] === undefined ? [] : listNeeds(newest[0], facts),
    tasks: {
      ...tasks,
      rehearsal: tasks.rehearsal && { ...tasks.rehearsal, succeededAt: null, ...toTaskResult(proofs) },
    },
    checks: [
      weakness === null ? checkLoss(facts, newest, { completeMs, shippedMs }) : checkWeakness(weakness, facts),
      ...checkClock(facts),
      ...checkOmission(facts.omission),
      ...checkReadBack(facts),
      checkProof(proofs, { everyMs, isWeak: weakness !== null, nowMs, repo: store.location, isEncrypted }),
      ...checkVerification(facts.verifications, nowMs),
      ...checkTask('snapshots', tasks.snapshot, nowMs),
      ...checkTask('pruning', tasks.prune, nowMs),
      checkEncryption(catalog, store.isBucket === true),
    ],
  };
}

function toTime(atMs: number): string | null {
  return atMs === 0 ? null : new Date(atMs).toISOString();
}

function checkWeakness(weakness: string, { shipper }: ProtectionFacts): DoctorCheck {
  const save = 'Take a new snapshot with snapshot save --repo, or start snapshot follow';
  const wait = `The shipper on ${shipper?.host} takes a new snapshot by itself. If this stays for minutes, read its log`;
  return wrong('backup', weakness, shipper === null ? save : wait);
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
function findShippedMs({ reports, nowMs }: Catalog, { history, lastIndex }: Backup): number {
  const shipped = reports.get(history ?? '') ?? null;
  return shipped === null || shipped.index > lastIndex || isFuture(shipped.completeAtMs, nowMs)
    ? 0
    : shipped.completeAtMs;
}

function checkLoss(
  facts: ProtectionFacts,
  newest: readonly Backup[],
  { completeMs, shippedMs }: { completeMs: number; shippedMs: number },
): DoctorCheck {
  const { shipper, waiting, tasks, maxAgeMs = Infinity } = facts;
  const { nowMs } = facts.catalog;
  const start = 'Start snapshot follow';
  if (newest.length === 0) return wrong('backup', 'no backup of the present cluster can be restored', start);
  if (completeMs === 0)
    return wrong('backup', 'nothing proves up to which time the backup is complete', `Check the clocks. ${start}`);
  const loss = `a disaster now would lose the writes since ${describeTime(completeMs, nowMs)}`;
  if (nowMs - completeMs > maxAgeMs)
    return inBrief(
      `a disaster would lose more than the limit of ${showDuration(maxAgeMs)}`,
      wrong(
        'backup',
        `${loss}, which is more than the limit of ${showDuration(maxAgeMs)}`,
        (shipper ?? waiting) == null ? CHECK_THE_JOB : READ_THE_LOG,
      ),
    );
  if (shipper !== null) {
    if (nowMs - completeMs > BEHIND_MS + (shipper.intervalMs ?? 0))
      return inBrief(
        `the shipper on ${shipper.host} is behind`,
        wrong('backup', `${loss}, although a shipper runs on ${shipper.host}`, READ_THE_LOG),
      );
    if (shipper.doubt !== undefined)
      return inBrief(
        shipper.doubt.message,
        warning('backup', `${loss}, but ${shipper.doubt.message}`, shipper.doubt.hint),
      );
    return good('backup', `${loss}, at most`);
  }
  if (waiting != null)
    return inBrief(
      `the shipper waits: ${waiting.message}`,
      wrong('backup', `${loss}. The shipper on ${waiting.host} runs, and waits: ${waiting.message}`, waiting.hint),
    );
  const schedule = tasks.snapshot;
  // A shipper that has run since then need not have written that record.
  if (schedule?.isOnlyBackup === true && Date.parse(schedule.endedAt) >= shippedMs) {
    const detail = `${loss}. Only snapshots are stored, one every ${showDuration(schedule.everyMs)}`;
    const isLate = nowMs - completeMs > schedule.everyMs + Math.min(GRACE_MS, schedule.everyMs + BEHIND_MS);
    return isLate
      ? inBrief('the next snapshot is overdue', wrong('backup', `${detail}, and the next is overdue`, READ_THE_LOG))
      : good('backup', detail);
  }
  const wasShipped = schedule !== null || newest.some(({ history }) => history !== null);
  // A shipper that gets nowhere gives its lease up.
  if (wasShipped)
    return inBrief(
      NO_SHIPPER,
      wrong('backup', `${loss}, and ${NO_SHIPPER}`, `${start}. If it has been started, read its log`),
    );
  return checkJob(facts, nowMs - completeMs, `${loss}, and ${NO_SHIPPER}`);
}

const inBrief = (brief: string, check: DoctorCheck): DoctorCheck => ({ ...check, brief });

/** Judges a repository that only `snapshot save` fills. */
function checkJob({ catalog, maxAgeMs }: ProtectionFacts, ageMs: number, detail: string): DoctorCheck {
  const limit = chooseAgeLimit(catalog.backups.filter(({ fromMs }) => !isFuture(fromMs, catalog.nowMs)));
  if (ageMs <= (maxAgeMs ?? limit.ms)) return inBrief(NO_SHIPPER, warning('backup', detail, 'Start snapshot follow'));
  const fix = `${CHECK_THE_JOB}. If the job is meant to pause for so long, give doctor a limit with --max-age`;
  return inBrief(
    `the newest snapshot is ${showDuration(ageMs)} old`,
    wrong('backup', `${detail}. That is more than ${limit.words}`, fix),
  );
}

function checkClock({ shipper }: ProtectionFacts): DoctorCheck[] {
  if (shipper?.clockAheadMs === undefined) return [];
  const { message, hint } = describeClock(shipper.clockAheadMs, `the shipper on ${shipper.host}`);
  return [warning('backup-clock', message, hint)];
}

/** Damage that is younger than the last reading may not be known yet. Versions up to 0.4.0 read nothing back. */
function checkReadBack({ shipper, catalog: { nowMs } }: ProtectionFacts): DoctorCheck[] {
  if (shipper?.readBack === undefined) return [];
  const { atMs, limitMs } = shipper.readBack;
  const read = `all that the newest restore needs was read or written after ${describeTime(atMs, nowMs)}`;
  const limit = showDuration(limitMs);
  return nowMs - atMs > limitMs
    ? [wrong('read-back', `${read}, although the shipper should have read it again within ${limit}`, READ_THE_LOG)]
    : [good('read-back', `${read}; damage is found within ${limit}`)];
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
