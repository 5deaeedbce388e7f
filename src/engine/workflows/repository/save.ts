import crypto from 'node:crypto';
import { RefusedError, UnreachableError } from '../../errors.ts';
import type { EndpointState } from '../../live/endpoint-state.ts';
import { SEE_MEMBERS, unlessFailed } from '../../live/failures.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showTime } from '../../model/measure-words.ts';
import type { Progress } from '../../model/reading.ts';
import { type DownloadedSnapshot, warnIfUnconfirmed } from '../../operations/snapshot/save.ts';
import { readCatalog } from './catalog.ts';
import { chooseRecipients, type EncryptionChoice } from './encryption-choice.ts';
import { encryptTo } from './encryption.ts';
import { type Admitted, judgeSnapshot } from './history/admission.ts';
import { describeUnplaced } from './history/findings.ts';
import { mayBeRefused, type Observed, type Placement } from './history/placement.ts';
import { describePoint } from './history/target.ts';
import type { Catalog, Timeline } from './history/types.ts';
import { isShipping } from './lease.ts';
import type { Chunks, ObjectStore } from './object-store.ts';
import {
  FORMAT,
  nameByTime,
  nameHistory,
  recordName,
  type Refusal,
  REFUSAL,
  type SnapshotRecord,
  SNAPSHOTS,
  tagCluster,
  writeJson,
} from './record.ts';
import { writeReplaceable } from './replaceable.ts';
import { type BackedUpCluster, STATUS_MS } from './source.ts';

export interface SaveOptions {
  /** Without any, those of the repository are used, so that an encrypted one stays encrypted. */
  readonly recipients: EncryptionChoice;
  readonly overrides: readonly string[];
  readonly progress?: Progress;
  /** Stores nothing that no majority has confirmed. A shipper never does. */
  readonly mustBeConfirmed?: boolean;
  /**
   * Set by a shipper, whose snapshot then begins a history. It checks the snapshot against its member, and returns
   * whether that member has committed other entries than the repository holds.
   */
  readonly compareWithMember?: (snapshot: DownloadedSnapshot, catalog: Catalog) => Promise<boolean>;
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
  const isGuarded = !options.overrides.includes('other-cluster');
  const isShipper = options.compareWithMember !== undefined;
  const askAll = () => Promise.all(source.endpoints.map((endpoint) => source.ask(endpoint, STATUS_MS)));
  const [addresses, earlier] = await Promise.all([source.readAddresses(), askAll()]);
  if (isGuarded) upholdRefusal(catalog, earlier);

  const askedAt = new Date(Date.now()).toISOString();
  return source.withSnapshot(async (taken, read) => {
    if ((isShipper || options.mustBeConfirmed === true) && !taken.isCurrent)
      throw new UnreachableError(`no majority has confirmed the snapshot of ${taken.memberName}`, SEE_MEMBERS);
    const states = await askAll();
    const facts = describeCluster(source, taken, [...states, ...earlier], addresses);
    const observed: Observed = {
      ...facts,
      isCurrent: taken.isCurrent,
      applied: findApplied(states, taken, catalog),
      beginsHistory: isShipper,
      hasDiverged: false,
      isShipping: !isShipper && (await isShipping(store)),
    };
    // An empty cluster is refused for that reason, also if the shipper's own member is not part of it.
    await admit(store, catalog, observed, isGuarded);
    const hasDiverged = (await options.compareWithMember?.(taken, catalog)) ?? false;
    const admitted = await admit(store, catalog, { ...observed, hasDiverged }, isGuarded);
    const { clusterId, placement } = admitted;
    const { relation, ...place } = placement;

    const name = nameByTime(taken.takenAtMs);
    const object = nameObject(name, recipients);
    const record: SnapshotRecord = {
      format: FORMAT,
      object,
      ...(await upload(store, object, await encrypt(read()), (bytes) =>
        options.progress?.(bytes, taken.bytes, object),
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
      ...(isShipper && catalog.contents.shipped !== null && { previous: catalog.contents.shipped }),
    };
    await writeJson(store, recordName(record), record);
    if (admitted.liftsRefusal) await unlessFailed(store.remove([REFUSAL.name]));
    return {
      record,
      taken,
      relation,
      findings: [...warnIfUnconfirmed(taken), ...explainPlacement(catalog, record, relation)],
    };
  });
}

/** @throws {RefusedError} `other-cluster`. */
async function admit(store: ObjectStore, catalog: Catalog, observed: Observed, isGuarded: boolean): Promise<Admitted> {
  const judged = judgeSnapshot(catalog, observed, isGuarded);
  if (judged.verdict === 'stranger') throw refuseStranger(store, judged.known);
  if (judged.verdict === 'emptied') throw describeRefusal(await storeRefusal(store, judged.newest, observed));
  return judged;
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

async function upload(store: ObjectStore, object: string, content: Chunks, progress: (bytes: number) => void) {
  const hash = crypto.createHash('sha256');
  let bytes = 0;
  async function* measured(): AsyncGenerator<Uint8Array> {
    for await (const chunk of content) {
      hash.update(chunk);
      progress((bytes += chunk.length));
      yield chunk;
    }
  }
  await store.put(object, measured());
  return { bytes, sha256: hash.digest('hex') };
}

function explainPlacement({ timelines: [newest] }: Catalog, record: SnapshotRecord, relation: Placement['relation']) {
  if (relation === 'unplaced') return [describeUnplaced({ record })];
  if (relation !== 'replaces' || newest === undefined) return [];
  const message = `the cluster does not continue the backups that ended at ${describePoint(newest.end)}, so this snapshot begins timeline ${record.timeline}`;
  const fix =
    'That is expected after a restore or a forced recovery. Otherwise, find out why the cluster has lost writes';
  return [finding('history-replaced', 'warn', message, { fix })];
}

function refuseStranger({ location }: ObjectStore, known: SnapshotRecord): RefusedError {
  return new RefusedError(
    'other-cluster',
    `${location} holds the backups of the ${known.product} cluster ${known.clusterId ?? `of ${known.members.join(', ')}`}, and this is another one`,
    'Give each cluster its own repository. If this one has replaced the other, add --override other-cluster once',
  );
}

/** The refusal is stored, because the empty cluster would pass this check as soon as it has taken enough writes. */
async function storeRefusal(store: ObjectStore, newest: Timeline, observed: Observed): Promise<Refusal> {
  const refusal: Refusal = {
    refusedAt: new Date(Date.now()).toISOString(),
    clusterId: observed.clusterId,
    foundIndex: observed.index,
    timeline: newest.number,
    index: newest.end.index,
  };
  await writeReplaceable(store, REFUSAL, refusal);
  return refusal;
}

/** This needs no snapshot, so a shipper that is refused does not burden the cluster. */
function upholdRefusal({ refusal }: Catalog, states: readonly EndpointState[]): void {
  const serving = states.filter(({ state }) => state === 'serving');
  if (refusal !== null && serving.every((state) => mayBeRefused(refusal, { ...state, index: state.index ?? Infinity })))
    throw describeRefusal(refusal);
}

function describeRefusal({ refusedAt, foundIndex, index }: Refusal): RefusedError {
  return new RefusedError(
    'other-cluster',
    `the cluster seems to have started again without its data: at ${showTime(refusedAt)} it was at entry ${foundIndex}, and the repository reaches entry ${index}`,
    'Restore it from the repository, unless it was rewound on purpose. When its present data is what you want to back up, run snapshot save --repo once with --override other-cluster',
  );
}
