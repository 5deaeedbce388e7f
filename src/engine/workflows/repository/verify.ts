import type { KeyChange } from '../../disk/replay.ts';
import { CorruptDataError, RefusedError } from '../../errors.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { showTime } from '../../model/measure-words.ts';
import type { ReplicatedEntry } from '../../model/reading.ts';
import { scratchDirectory } from '../../sites/paths/unpack-room.ts';
import { PRODUCTS } from '../../products/index.ts';
import { inParallel } from '../../system/parallel.ts';
import { copyEntry } from '../../operations/replay/stream.ts';
import { firstRecent, readCleared } from './cleared.ts';
import { decryptWith, type Transform } from './encryption.ts';
import { type FetchOptions, fetchSnapshot, readStoredSnapshot } from './fetch.ts';
import { damageFinding } from './history/findings.ts';
import { isExpired } from './history/logs.ts';
import type { Catalog } from './history/types.ts';
import { listEverySegment } from './list-log.ts';
import { type ObjectStore, REQUESTS_AT_ONCE } from './object-store.ts';
import { openSegment, readStored, unpackSegments, VanishedError } from './read-log.ts';
import type { SnapshotRecord } from './record.ts';
import { decodeEntries, type Segment } from './segment.ts';

export interface RepositoryVerification {
  readonly snapshots: number;
  readonly segments: number;
  /** The objects of which only the checksum was checked, because no private key was given. */
  readonly undecrypted: number;
  readonly findings: Finding[];
}

/** Reads every object that a restore could need. @throws {RefusedError} `wrong-key`. */
export async function verifyRepository(
  store: ObjectStore,
  { backups, contents, timelines }: Catalog,
  options: FetchOptions,
): Promise<RepositoryVerification> {
  const result = { snapshots: backups.length, segments: 0, undecrypted: 0, findings: [] as Finding[] };
  const histories = new Map<string, Transform | null>();
  const directory = scratchDirectory(options.scratch);
  for (const backup of backups) {
    const { record, history } = backup;
    const isLocked = options.identity === undefined && record.recipients.length > 0;
    const decrypt = isLocked ? null : await decryptWith(options.identity, record.recipients);
    if (history !== null) histories.set(history, decrypt);
    if (isLocked) result.undecrypted++;
    const reading =
      decrypt === null
        ? checkStoredSnapshot(store, record, options)
        : fetchSnapshot(store, backup, decrypt, directory, options);
    result.findings.push(...(await findDamage(record.object, reading)));
  }
  const product = PRODUCTS.find(({ name }) => name === backups[0]?.record.product);
  const rules = await product?.data?.loadReplayRules();
  /** For each history, the entries that change the keys of the seal. */
  const rotations = new Map<string, ReplicatedEntry[]>();
  const cleared = await readCleared(store);
  for (const [history, decrypt] of histories) {
    const found: ReplicatedEntry[] = [];
    rotations.set(history, found);
    const noteRotations = (content: Buffer): void => {
      if (rules?.listKeyChanges == null) return;
      for (const entry of decodeEntries(content)) if (rules.needsSnapshot(entry)) found.push(copyEntry(entry));
    };
    const read = async (segment: Segment): Promise<void> => {
      if (isExpired(segment, contents.expired)) return;
      for (const inner of await unpackSegments(store, await readStored(store, segment))) {
        if (decrypt === null) result.undecrypted++;
        else noteRotations(await openSegment(store, inner, decrypt));
        result.segments++;
        options.progress?.(0, 0, `${result.segments} segments of the log`);
      }
    };
    // The catalog reports what is missing. A segment that goes after it was listed has been joined or pruned.
    const check = (segment: Segment) => findDamage(segment.name, read(segment).catch(unlessVanished));
    for await (const damage of inParallel(
      listEverySegment(store, history, { lasting: 0, recent: firstRecent(cleared, history) }),
      REQUESTS_AT_ONCE,
      check,
    ))
      result.findings.push(...damage);
  }
  for (const timeline of timelines) {
    const entries = timeline.histories.flatMap(({ history }) => rotations.get(history) ?? []);
    const once = new Map(entries.toSorted((a, b) => a.index - b.index).map((entry) => [entry.index, entry]));
    result.findings.push(...(rules?.listKeyChanges?.(once.values()) ?? []).map(describeKeyChange));
  }
  return result;
}

/** A shipper takes a snapshot where a change begins, so the log may lack the entries that describe the new keys. */
function describeKeyChange({ from, at, needs }: KeyChange): Finding {
  const time = at === null ? '' : `, at ${showTime(at)}`;
  const later = needs?.detail ?? 'the keys that were valid after the change';
  return finding(
    'unseal-keys-changed',
    'info',
    `the seal was changed at entry ${from}${time}. A restore up to entry ${from - 1} needs the former unseal keys, and a later one needs ${later}`,
  );
}

function unlessVanished(error: unknown): void {
  if (!(error instanceof VanishedError)) throw error;
}

export async function checkStoredSnapshot(
  store: ObjectStore,
  record: SnapshotRecord,
  options: Pick<FetchOptions, 'progress'>,
) {
  for await (const _ of readStoredSnapshot(store, record, options));
}

export async function findDamage(name: string, reading: Promise<unknown>): Promise<Finding[]> {
  try {
    await reading;
    return [];
  } catch (error) {
    if (error instanceof CorruptDataError) return [damageFinding(name, error.problem)];
    if (error instanceof RefusedError && error.rule === 'bad-snapshot') return [damageFinding(name, error.reason)];
    throw error;
  }
}
