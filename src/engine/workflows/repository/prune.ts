import { RefusedError } from '../../errors.ts';
import { unlessFailed } from '../../live/failures.ts';
import { minOf } from '../../model/collections.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showTime } from '../../model/measure-words.ts';
import type { Progress } from '../../model/reading.ts';
import { readExistingCatalog } from './catalog.ts';
import { type Cleared, firstRecent, readCleared, recordCleared } from './cleared.ts';
import { type DamagedObject, recordDamage } from './damage.ts';
import { type KeptRules, showKept, toKeptRules } from './destination.ts';
import { UNFINISHED } from './directory-store.ts';
import { hasCalendar } from './history/calendar.ts';
import { isExpired } from './history/logs.ts';
import {
  findPresentMs,
  type KeepReason,
  listCutLogs,
  planPrune,
  type PrunePlan,
  type Retention,
} from './history/retention.ts';
import type { Catalog } from './history/types.ts';
import { joinSegments } from './join.ts';
import { isShipping, removeOldLeases } from './lease.ts';
import { listEverySegment, listLasting, listRecent } from './list-log.ts';
import { type ListedObject, type ObjectStore, removeAll } from './object-store.ts';
import { TASKS } from './protection/tasks.ts';
import { listSpentHistory } from './prune-history.ts';
import { readStored } from './read-log.ts';
import { EXPIRED, type Expired, REFUSAL, SNAPSHOTS, thinnedName, withoutSuffix } from './record.ts';
import { readReplaceable, removeOldVersions, writeReplaceable } from './replaceable.ts';
import { removeOldTrials } from './shipping/try-bucket.ts';
import { toLastingName } from './segment.ts';
import { checkStoredSnapshot, findDamage } from './verify.ts';

/** An upload that is unfinished after this long was interrupted. */
const ABANDONED_MS = 86_400_000;

const THINNED = Buffer.from('A prune has kept this snapshot, and has removed the backups directly after it.\n');

export interface PruneOptions extends Retention {
  readonly act: boolean;
  readonly progress?: Progress;
}

export interface PruneReport {
  /** What was asked for, and the time of the oldest snapshot that stays and is not known to be damaged. */
  readonly kept: KeptRules & { oldestAt: string };
  readonly snapshots: { object: string; takenAt: string; index: number; keptFor: KeepReason | null }[];
  readonly removed: { objects: number; bytes: number };
  /** The number of segments that were joined into larger objects. */
  readonly joined: number;
  readonly findings: Finding[];
}

/**
 * Removes the snapshots that no rule keeps, and the log that only they need. It first records what it will remove, so
 * the remains of an interrupted run are neither restored nor taken for damage, and the next run removes them.
 * @throws {RefusedError} `no-good-backup`.
 */
export async function prune(store: ObjectStore, options: PruneOptions): Promise<PruneReport> {
  const catalog = await readExistingCatalog(store);
  const { plan, damage } = await planWithChecksums(store, catalog, options);
  const earlier = catalog.contents.expired;
  const expired: Expired = {
    snapshots: [...earlier.snapshots, ...plan.expired.snapshots],
    logs: { ...earlier.logs },
  };
  for (const [history, index] of Object.entries(plan.expired.logs))
    expired.logs[history] = Math.max(index, expired.logs[history] ?? 0);

  const cleared = await readCleared(store);
  const removed = { objects: 0, bytes: 0 };
  async function* counted(objects: AsyncIterable<ListedObject> | ListedObject[]): AsyncGenerator<string> {
    for await (const { name, bytes } of objects) {
      removed.objects++;
      removed.bytes += bytes;
      yield name;
    }
  }
  let findings = [...catalog.findings, ...damage];
  let joined = 0;
  const times = [...plan.kept].flatMap(([backup, reason]) =>
    backup.defect === null && reason !== 'damaged' ? [backup.fromMs] : [],
  );
  const oldestMs = minOf(times);
  // The records stay for ever unless a calendar says how far back the repository is to reach.
  const spent = hasCalendar(options)
    ? listSpentHistory(store, catalog, { oldestMs, nowMs: findPresentMs(catalog, options) })
    : [];
  if (options.act) {
    const unmarked = await markThinned(store, plan, expired, earlier);
    for (const [history, index] of Object.entries(expired.logs))
      if ((await unlessFailed(keepFindable(store, history, index, cleared))) === null) delete expired.logs[history];
    // A repository that is full takes no journal, and needs the prune all the more.
    await unlessFailed(writeReplaceable(store, EXPIRED, expired));
    await removeRecords(store, expired, earlier);
    const { keepsVersions } = await removeAll(store, counted(listGarbage(store, expired, cleared)));
    await endJournal(store);
    // Some findings were about what is gone now.
    if (catalog.findings.length > 0) findings = [...(await readExistingCatalog(store)).findings, ...damage];
    if (keepsVersions) findings.push(VERSIONS_KEPT);
    findings.push(...unmarked);
    const tidied = await tidyUp(store, catalog, plan, cleared);
    joined = tidied.joined;
    removed.objects += tidied.objects;
    removed.bytes += tidied.bytes;
    await unlessFailed(recordDamage(store, { damaged: tidied.damaged }));
    await unlessFailed(removeInOrder(store, spent, removed));
  } else for (const objects of [listGarbage(store, expired, cleared), spent]) for await (const _ of counted(objects));

  const snapshots = catalog.backups.map((backup) => {
    const { object, takenAt, index } = backup.record;
    return { object, takenAt, index, keptFor: plan.kept.get(backup) ?? null };
  });
  const kept = { ...toKeptRules(options), oldestAt: new Date(oldestMs).toISOString() };
  return { kept, snapshots, removed, joined, findings };
}

export function describeKept(kept: PruneReport['kept']): string {
  return `${showKept(kept)}; the oldest time that stays is ${showTime(kept.oldestAt, 'up')}`;
}

/** Without its mark, the gap after a snapshot would look like damage. Its log then stays, and leaves `expired`. */
async function markThinned(store: ObjectStore, plan: PrunePlan, expired: Expired, earlier: Expired) {
  const findings: Finding[] = [];
  for (const backup of plan.thinned) {
    const file = thinnedName(backup.record);
    if ((await unlessFailed(store.put(file, [THINNED]))) !== null) continue;
    for (const history of listCutLogs(backup, expired)) expired.logs[history] = earlier.logs[history] ?? 0;
    const fix = 'Prune again. If this stays, free some space, or allow the prune to write below snapshots/';
    findings.push(
      finding('not-thinned', 'warn', 'the mark of a thinned snapshot cannot be written, so its log stays', {
        file,
        fix,
      }),
    );
  }
  return findings;
}

/** The order within one request is not defined, so each gets its own. */
async function removeInOrder(
  store: ObjectStore,
  objects: AsyncIterable<ListedObject> | ListedObject[],
  removed: PruneReport['removed'],
): Promise<void> {
  for await (const { name, bytes } of objects) {
    await store.remove([name]);
    removed.objects++;
    removed.bytes += bytes;
  }
}

/** If the bucket refuses that, the backups that it keeps must not stay hidden by the journal. */
async function removeRecords(store: ObjectStore, expired: Expired, earlier: Expired): Promise<void> {
  try {
    await removeAll(store, listNames(listExpiredSnapshots(store, expired, 'records')));
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    const gone = new Set(expired.snapshots);
    for await (const { name } of listExpiredSnapshots(store, expired, 'records')) gone.delete(withoutSuffix(name));
    const snapshots = [...new Set([...earlier.snapshots, ...gone])];
    await unlessFailed(writeReplaceable(store, EXPIRED, { snapshots, logs: earlier.logs }));
    throw error;
  }
}

/** A bucket may retain every object for some days. An empty journal then takes the place of this one. */
async function endJournal(store: ObjectStore): Promise<void> {
  await store.remove([EXPIRED.name]).catch((error: unknown) => {
    if (!(error instanceof RefusedError)) throw error;
  });
  if ((await readReplaceable(store, EXPIRED)) !== null)
    await writeReplaceable(store, EXPIRED, { snapshots: [], logs: {} });
}

/** A history is listed from its first lasting object on. If the prune would leave a recent one before that, it is copied. */
async function keepFindable(store: ObjectStore, history: string, firstNeeded: number, cleared: Cleared | null) {
  let lastingFrom: number | undefined;
  for await (const { first, tip } of listLasting(store, history, 0)) {
    if (tip.index < firstNeeded) continue;
    if (first <= firstNeeded + 1) return true;
    lastingFrom = first;
    break;
  }
  for await (const segment of listRecent(store, history, firstRecent(cleared, history), lastingFrom)) {
    if (segment.tip.index < firstNeeded) continue;
    await store.put(toLastingName(segment.name), [(await readStored(store, segment)).stored]);
    break;
  }
  return true;
}

/** Does what a shipper leaves undone if it may not delete. None of it is needed for a restore. */
async function tidyUp(store: ObjectStore, catalog: Catalog, { kept }: PrunePlan, cleared: Cleared | null) {
  const result = { joined: 0, objects: 0, bytes: 0, damaged: [] as DamagedObject[] };
  for (const history of new Set(Array.from(kept.keys(), (backup) => backup.history))) {
    if (history === null) continue;
    const from = { lasting: 0, recent: firstRecent(cleared, history) };
    const joined = await unlessFailed(joinSegments(store, history, { from }));
    if (joined === null) continue;
    result.joined += joined.count;
    result.objects += joined.removed.objects;
    result.bytes += joined.removed.bytes;
    result.damaged.push(...joined.damaged);
  }
  await unlessFailed(removeOldLeases(store));
  if (store.isBucket !== true) return result;
  // Only a bucket has to pass deleted objects in its listings, or refuses to replace an object.
  await unlessFailed(recordCleared(store, catalog, cleared));
  await unlessFailed(removeOldTrials(store));
  for (const name of [EXPIRED.name, REFUSAL.name, ...[...TASKS, 'omitted'].map((task) => `tasks/${task}.json`)])
    await unlessFailed(removeOldVersions(store, name));
  return result;
}

const VERSIONS_KEPT = finding('versions-kept', 'warn', 'the bucket keeps old versions, so no space was freed yet', {
  fix: 'Give it a lifecycle rule that expires noncurrent versions',
});

/** A snapshot was decoded completely before it was stored, so it is good as long as it has the same checksum. */
async function planWithChecksums(store: ObjectStore, catalog: Catalog, options: PruneOptions) {
  const facts = { damaged: new Set<string>(), isShipping: await isShipping(store) };
  const [checked, damage] = [new Set<string>(), [] as Finding[]];
  for (;;) {
    const plan = planPrune(catalog, options, facts);
    const unchecked = [...plan.trusted].filter(({ record }) => !checked.has(record.object));
    if (unchecked.length === 0) return { plan, damage };
    for (const { record } of unchecked) {
      const found = await findDamage(record.object, checkStoredSnapshot(store, record, options));
      checked.add(record.object);
      if (found.length > 0) facts.damaged.add(record.object);
      damage.push(...found);
      const damaged = found.map(({ message }) => ({ object: record.object, problem: message }));
      if (options.act) await unlessFailed(recordDamage(store, { damaged }));
    }
  }
}

async function* listNames(objects: AsyncIterable<ListedObject>): AsyncGenerator<string> {
  for await (const { name } of objects) yield name;
}

async function* listExpiredSnapshots(store: ObjectStore, expired: Expired, kind: 'records' | 'objects') {
  const names = new Set(expired.snapshots);
  for await (const object of store.list(SNAPSHOTS))
    if (names.has(withoutSuffix(object.name)) && object.name.endsWith('.json') === (kind === 'records')) yield object;
}

async function* listGarbage(
  store: ObjectStore,
  expired: Expired,
  cleared: Cleared | null,
): AsyncGenerator<ListedObject> {
  yield* listExpiredSnapshots(store, expired, 'objects');
  for await (const object of store.list(UNFINISHED))
    if (Number(/\/(\d{13})-/.exec(object.name)?.[1]) < Date.now() - ABANDONED_MS) yield object;
  for (const [history, firstNeeded] of Object.entries(expired.logs))
    for await (const segment of listEverySegment(store, history, {
      lasting: 0,
      recent: firstRecent(cleared, history),
    })) {
      if (segment.first >= firstNeeded) break;
      if (isExpired(segment, expired)) yield segment;
    }
}
