import crypto from 'node:crypto';
import { InspectorError, RefusedError, UnreachableError } from '../../errors.ts';
import type { EndpointState } from '../../live/endpoint-state.ts';
import { resultOrError, SEE_MEMBERS, unlessFailed } from '../../live/failures.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { Progress } from '../../model/reading.ts';
import { type DownloadedSnapshot, warnIfUnconfirmed } from '../../operations/snapshot/save.ts';
import { readCatalog } from './catalog.ts';
import { CheckedClock, warnOfClock } from './checked-clock.ts';
import { type FoundDescents, readDescents } from './descent.ts';
import { chooseRecipients, type EncryptionChoice } from './encryption-choice.ts';
import { encryptTo } from './encryption.ts';
import { type Admitted, judgeSnapshot } from './history/admission.ts';
import { describeUnplaced } from './history/findings.ts';
import { listOpenDescents, listSettled, mayBeRefused } from './history/kinship.ts';
import type { Observed, Placement } from './history/placement.ts';
import { describePoint } from './history/target.ts';
import type { Catalog } from './history/types.ts';
import { isShipping } from './lease.ts';
import type { Chunks, ObjectStore } from './object-store.ts';
import {
  FORMAT,
  nameByTime,
  nameHistory,
  recordName,
  REFUSAL,
  type SnapshotRecord,
  SNAPSHOTS,
  tagCluster,
  writeJson,
} from './record.ts';
import { describeRefusal, refuseCluster } from './refusal.ts';
import { type BackedUpCluster, STATUS_MS } from './source.ts';

export interface SaveOptions {
  /** Without any, those of the repository are used, so that an encrypted one stays encrypted. */
  readonly recipients: EncryptionChoice;
  readonly overrides: readonly string[];
  readonly progress?: Progress;
  /** Stores nothing that no majority has confirmed. A shipper never does. */
  readonly mustBeConfirmed?: boolean;
  /** Set by a shipper, whose snapshot then begins a history. */
  readonly log?: ShippedLog;
}

/** The log of the member that a shipper reads. */
export interface ShippedLog {
  /** Whether the shipper has been shipping to this repository until now. */
  readonly wasFollowed: boolean;
  /** @throws {RefusedError} `other-history`, if the member is not of the cluster of the snapshot. */
  check(snapshot: DownloadedSnapshot): Promise<void>;
  compare(catalog: Catalog): Promise<Pick<Observed, 'hasDiverged' | 'sharesEntries'>>;
}

export interface SavedSnapshot {
  readonly record: SnapshotRecord;
  readonly taken: DownloadedSnapshot;
  readonly relation: Placement['relation'];
  readonly findings: readonly Finding[];
}

/**
 * Takes a snapshot, decides where it belongs, and stores it. Nothing is uploaded before the snapshot is admitted, its
 * record is written only after the upload, and a refusal is lifted only after the record.
 * @throws {RefusedError} `other-cluster`.
 */
export async function saveToRepository(
  store: ObjectStore,
  source: BackedUpCluster,
  options: SaveOptions,
): Promise<SavedSnapshot> {
  // The catalog comes first, so a cluster that continues it cannot seem to be behind it.
  const catalog = await readCatalog(store);
  const recipients = chooseRecipients(catalog, options.recipients);
  const isPlainByChoice = recipients.length === 0 && wasDecided(catalog, options);
  const encrypt = await encryptTo(recipients);
  const isShipper = options.log !== undefined;
  const askAll = () => Promise.all(source.endpoints.map((endpoint) => source.ask(endpoint, STATUS_MS)));
  // So do the records of descent, which only a snapshot that is taken after them can settle.
  const reading = readDescents(store, await source.findRecordPlaces?.());
  const [members, earlier, found] = await Promise.all([source.readMembers(), askAll(), reading]);
  const addresses = members.flatMap((member) => member.addresses);
  if (!options.overrides.includes('other-cluster')) await upholdRefusal(catalog, found, earlier, options.log);
  const clock = new CheckedClock();
  await clock.compare(
    source,
    earlier.find(({ isLeader }) => isLeader) ??
      earlier.find(({ state }) => state === 'serving' || state === 'no-leader'),
  );

  const askedAt = new Date(Date.now()).toISOString();
  return source.withSnapshot(async (taken, read) => {
    if ((isShipper || options.mustBeConfirmed === true) && !taken.isCurrent)
      throw new UnreachableError(`no majority has confirmed the snapshot of ${taken.memberName}`, SEE_MEMBERS);
    const { aheadMs } = clock.read();
    const states = await askAll();
    const facts = describeCluster(source, taken, [...states, ...earlier], addresses);
    const seen: Observed = {
      ...facts,
      isCurrent: taken.isCurrent,
      applied: findApplied(states, taken, catalog),
      beginsHistory: isShipper,
      hasDiverged: false,
      sharesEntries: false,
      isShipping: !isShipper && (await isShipping(store)),
    };
    const admitted = await admit(store, { catalog, found }, { taken, seen }, options);
    const { clusterId, placement } = admitted;
    const { relation, ...place } = placement;

    const name = nameByTime(taken.takenAtMs);
    const object = nameObject(name, recipients);
    const record: SnapshotRecord = {
      format: FORMAT,
      object,
      ...(await upload(
        store,
        object,
        await encrypt(read()),
        recipients.length === 0 ? taken.sha256 : undefined,
        (bytes) => options.progress?.(bytes, taken.bytes, object),
      )),
      recipients,
      ...(isPlainByChoice && { isPlainByChoice: true }),
      takenAt: new Date(taken.takenAtMs).toISOString(),
      ...facts,
      fork: taken.report.fork,
      clusterId,
      history: isShipper ? nameHistory(name, place.timeline, tagCluster({ clusterId, recipients })) : null,
      ...place,
      completeAt: taken.isCurrent ? askedAt : null,
      needs: (taken.report.needs ?? []).map(({ detail }) => detail),
      sealId: taken.origin.sealId,
      ...(aheadMs !== 0 && { clockAheadMs: aheadMs }),
      ...(taken.isCurrent && relation !== 'unplaced' && settleDescents(catalog, found)),
      ...(isShipper && catalog.contents.shipped !== null && { previous: catalog.contents.shipped }),
    };
    await writeJson(store, recordName(record), record);
    if (admitted.liftsRefusal) await unlessFailed(store.remove([REFUSAL.name]));
    return {
      record,
      taken,
      relation,
      findings: [
        ...warnIfUnconfirmed(taken),
        ...explainPlacement(catalog, record, relation),
        ...describeUnusable(catalog, found),
        ...warnOfClock(aheadMs),
      ],
    };
  });
}

/** @throws {RefusedError} `other-cluster`, or as `ShippedLog.check`. */
async function admit(
  store: ObjectStore,
  { catalog, found }: { catalog: Catalog; found: FoundDescents },
  { taken, seen }: { taken: DownloadedSnapshot; seen: Observed },
  { overrides, log }: SaveOptions,
): Promise<Admitted> {
  // A log that is not of this cluster is no evidence. An empty cluster is refused as such all the same.
  const misfit = await resultOrError(log?.check(taken) ?? Promise.resolve());
  if (misfit instanceof InspectorError && !(misfit instanceof RefusedError)) throw misfit;
  const observed = { ...seen, ...(misfit === undefined && (await log?.compare(catalog))) };
  const judged = judgeSnapshot(catalog, observed, found.descents, !overrides.includes('other-cluster'));
  if (judged.verdict !== 'admitted')
    throw await refuseCluster(store, catalog, found, { ...judged, observed, endsShipping: log?.wasFollowed === true });
  if (misfit instanceof InspectorError) throw misfit;
  return judged;
}

/** Each record carries the whole list, because the earlier ones are pruned. */
function settleDescents(catalog: Catalog, { descents, unusable }: FoundDescents): { settles?: string[] } {
  const settles = new Set([...listSettled(catalog), ...[...descents, ...unusable].flatMap(({ id }) => id ?? [])]);
  return settles.size === 0 ? {} : { settles: [...settles] };
}

/** A record is reported until it is settled. A host that has not answered matters only for a refusal. */
function describeUnusable(catalog: Catalog, { unusable }: FoundDescents): Finding[] {
  const settled = listSettled(catalog);
  const fix = 'The snapshot is stored without it';
  return unusable
    .filter(({ id = '', isUnread }) => isUnread !== true && !settled.has(id))
    .map(({ problem }) => finding('descent-unusable', 'warn', problem, { fix }));
}

/** Says which cluster a snapshot is of, and how far that had come. */
function describeCluster(
  source: BackedUpCluster,
  taken: DownloadedSnapshot,
  states: readonly EndpointState[],
  addresses: readonly string[],
) {
  const { index, term, state, confState } = taken.report;
  return {
    product: source.kind,
    clusterId: findClusterId(states, taken),
    members: [...(confState?.voters ?? []), ...(confState?.learners ?? [])],
    addresses: [...new Set([...addresses, ...(taken.origin.addresses ?? [])])],
    index: index ?? 0,
    term,
    revision: state?.revision ?? null,
  };
}

function wasDecided({ backups }: Catalog, { recipients }: SaveOptions): boolean {
  return recipients !== undefined || backups.some(({ record }) => record.isPlainByChoice === true);
}

function nameObject(name: string, recipients: readonly string[]): string {
  return `${SNAPSHOTS}/${name}.snap${recipients.length === 0 ? '' : '.age'}`;
}

/** Credentials that may only take snapshots do not show it. */
function findClusterId(states: readonly EndpointState[], { member }: DownloadedSnapshot): string | null {
  const telling = states.filter(({ clusterId }) => clusterId !== null);
  return (
    (telling.find(({ memberId }) => memberId === member) ?? telling.find(({ state }) => state === 'serving'))
      ?.clusterId ?? null
  );
}

/** The leader and the member that took a confirmed snapshot are up to date. Any other one can only show progress. */
function findApplied(states: readonly EndpointState[], { member }: DownloadedSnapshot, { timelines }: Catalog) {
  const end = timelines[0]?.end.index ?? 0;
  const [best] = states
    .filter(({ state, index }) => state === 'serving' && index !== null)
    .filter(({ isLeader, memberId, index }) => isLeader || memberId === member || (index ?? 0) >= end)
    .sort((a, b) => (b.term ?? 0) - (a.term ?? 0) || (b.index ?? 0) - (a.index ?? 0));
  return best === undefined ? null : { index: best.index ?? 0, term: best.term ?? null };
}

/** @param known The digest of content that is stored as it was verified. */
async function upload(
  store: ObjectStore,
  object: string,
  content: Chunks,
  known: string | undefined,
  progress: (bytes: number) => void,
) {
  const hash = crypto.createHash('sha256');
  let bytes = 0;
  async function* measured(): AsyncGenerator<Uint8Array> {
    for await (const chunk of content) {
      if (known === undefined) hash.update(chunk);
      progress((bytes += chunk.length));
      yield chunk;
    }
  }
  await store.put(object, measured());
  return { bytes, sha256: known ?? hash.digest('hex') };
}

function explainPlacement({ timelines: [newest] }: Catalog, record: SnapshotRecord, relation: Placement['relation']) {
  if (relation === 'unplaced') return [describeUnplaced({ record })];
  if (relation !== 'replaces' || newest === undefined) return [];
  const message = `the cluster does not continue the backups that ended at ${describePoint(newest.end)}, so this snapshot begins timeline ${record.timeline}`;
  const fix =
    'That is expected after a restore or a forced recovery. Otherwise, find out why the cluster has lost writes';
  return [finding('history-replaced', 'warn', message, { fix })];
}

/**
 * This needs no snapshot, so a shipper that is refused does not burden the cluster.
 * @throws {RefusedError} `other-cluster`, unless something may speak for the cluster now.
 */
async function upholdRefusal(
  catalog: Catalog,
  found: FoundDescents,
  states: readonly EndpointState[],
  log?: ShippedLog,
) {
  const { refusal } = catalog;
  if (refusal === null || listOpenDescents(catalog, found.descents).some(({ id }) => !refusal.passedOver?.includes(id)))
    return;
  const isRefused = ({ state, clusterId, memberId }: EndpointState): boolean =>
    state !== 'serving' || mayBeRefused(refusal, { clusterId, members: memberId === null ? [] : [memberId] });
  if (states.every(isRefused) && (await log?.compare(catalog))?.sharesEntries !== true)
    throw describeRefusal(refusal, found);
}
