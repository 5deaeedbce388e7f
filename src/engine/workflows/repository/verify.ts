import fs from 'node:fs';
import path from 'node:path';
import type { KeyChange } from '../../disk/replay.ts';
import { CorruptDataError, RefusedError } from '../../errors.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { counted, showTime } from '../../model/measure-words.ts';
import type { ReplicatedEntry } from '../../model/reading.ts';
import { scratchDirectory } from '../../sites/paths/unpack-room.ts';
import { inParallel } from '../../system/parallel.ts';
import { copyEntry } from '../../operations/replay/stream.ts';
import type { Ending } from './attempts/attempt.ts';
import { loadReplayRules } from './attempts/basis.ts';
import { type Recorder, toEnding } from './attempts/recorder.ts';
import { readCatalog, readExistingCatalog } from './catalog.ts';
import { type Cleared, firstRecent, readCleared } from './cleared.ts';
import type { Damage, DamagedObject } from './damage.ts';
import { decryptWith, type Transform } from './encryption.ts';
import { type FetchOptions, fetchSnapshot, readStoredSnapshot } from './fetch.ts';
import { damageFinding } from './history/findings.ts';
import { isExpired } from './history/logs.ts';
import type { Backup, Catalog } from './history/types.ts';
import { listEverySegment } from './list-log.ts';
import { type ObjectStore, REQUESTS_AT_ONCE } from './object-store.ts';
import { listAdvisedFindings } from './protection/losses.ts';
import { catchDamage, openSegment, readStored, unpackSegments, VanishedError } from './read-log.ts';
import type { Expired, SnapshotRecord } from './record.ts';
import { decodeEntries, type Segment } from './segment.ts';

/** Small snapshots are read side by side up to about this size, so that not each costs a round trip. */
const BYTES_AT_ONCE = 16 * 1024 ** 2;

export interface RepositoryVerification {
  readonly snapshots: number;
  readonly segments: number;
  /** The objects of which only the checksum was checked, because no private key was given. */
  readonly undecrypted: number;
  /** The catalog that takes account of what was found. */
  readonly catalog: Catalog;
  /** Those of that catalog, and what only reading shows. */
  readonly findings: Finding[];
}

/**
 * Reads every object, also those that are recorded as damaged, and adds the result to the history.
 * @throws {RefusedError} `wrong-key`.
 */
export async function verifyRepository(
  store: ObjectStore,
  recorder: Recorder,
  options: FetchOptions,
): Promise<RepositoryVerification> {
  await recorder.begin();
  try {
    const known = await readExistingCatalog(store);
    const recorded = known.contents.damaged;
    const reading = new Reading(store, recorded, options);
    // What was found is recorded also if a later object cannot be read.
    await reading
      .readAll(recorded.size === 0 ? known : await readCatalog(store, new Map()))
      .finally(() => recorder.noteDamage(reading));
    const { counts, damaged, intact } = reading;
    const left = new Map(recorded);
    for (const object of intact) left.delete(object);
    for (const { object, problem } of damaged) left.set(object, problem);
    const catalog = damaged.length + intact.length === 0 ? known : await readCatalog(store, left);
    const own = reading.findings.filter(({ file }) => file === null || !catalog.contents.damaged.has(file));
    const named = new Set(own.map(({ file }) => file));
    const findings = [...listAdvisedFindings(catalog).filter(({ file }) => file === null || !named.has(file)), ...own];
    await recorder.end({ ...judgeReading(catalog, findings, reading), read: counts });
    return { ...counts, catalog, findings };
  } catch (error) {
    await recorder.end(toEnding(error));
    throw error;
  }
}

function isAbout(findings: readonly Finding[], object: string | null): boolean {
  return object !== null && findings.some(({ file }) => file === object);
}

function judgeReading(catalog: Catalog, findings: readonly Finding[], { counts, damaged }: Reading): Ending {
  const product = catalog.backups[0]?.record.product;
  const [first, ...others] = findings.filter(({ severity }) => severity === 'error');
  if (first === undefined) {
    const detail = counts.undecrypted === 0 ? 'every object was decoded' : 'every object has its checksum';
    return { outcome: 'passed', detail, product };
  }
  if (damaged.length === 0 && !isAbout(catalog.findings, first.file))
    return { outcome: 'failed', detail: `${first.file} has its checksum, and cannot be decoded here`, product };
  const more = others.length === 0 ? '' : `, and ${counted(others.length, 'further error')}`;
  return { outcome: 'damaged', detail: `${first.file} ${first.message}${more}`, product };
}

/** One pass over the objects of a repository. */
class Reading {
  readonly counts = { snapshots: 0, segments: 0, undecrypted: 0 };
  readonly findings: Finding[] = [];
  readonly damaged: DamagedObject[] = [];
  /** The objects that were recorded as damaged, and are not. */
  readonly intact: string[] = [];

  constructor(
    private readonly store: ObjectStore,
    private readonly recorded: Damage,
    private readonly options: FetchOptions,
  ) {}

  async readAll(catalog: Catalog): Promise<void> {
    const { identity, scratch } = this.options;
    /** Null where the key is missing. */
    const keys = new Map<string, Transform | null>();
    const directory = scratchDirectory(scratch);
    const read = async (backup: Backup) => {
      const { record, history } = backup;
      const isLocked = identity === undefined && record.recipients.length > 0;
      const decrypt = isLocked ? null : await decryptWith(identity, record.recipients);
      return { record, history, decrypt, found: await this.readSnapshot(backup, decrypt, directory) };
    };
    const largest = catalog.backups.reduce((most, { record }) => Math.max(most, record.bytes), 1);
    const width = Math.min(REQUESTS_AT_ONCE, Math.ceil(BYTES_AT_ONCE / largest));
    for await (const { record, history, decrypt, found } of inParallel(catalog.backups, width, read)) {
      if (history !== null) keys.set(history, decrypt);
      this.findings.push(...found);
      if (found.length > 0) this.damaged.push(...(await confirmDamage(this.store, record)));
    }
    const [rules, cleared] = await Promise.all([loadReplayRules(catalog), readCleared(this.store)]);
    const removed = { expired: catalog.contents.expired, cleared };
    for (const { histories } of catalog.timelines) {
      /** The entries that change the keys of the seal, by their index. */
      const rotations = new Map<number, ReplicatedEntry>();
      const noteRotations = (content: Buffer): void => {
        if (rules?.listKeyChanges == null) return;
        for (const entry of decodeEntries(content))
          if (rules.needsSnapshot(entry)) rotations.set(entry.index, copyEntry(entry));
      };
      for (const { history } of histories) await this.readLog(history, keys.get(history), removed, noteRotations);
      const entries = [...rotations.values()].sort((a, b) => a.index - b.index);
      this.findings.push(...(rules?.listKeyChanges?.(entries) ?? []).map(describeKeyChange));
    }
  }

  private async readSnapshot(backup: Backup, decrypt: Transform | null, directory: string): Promise<Finding[]> {
    const { store, options } = this;
    const { record, defect } = backup;
    this.counts.snapshots++;
    if (decrypt === null) this.counts.undecrypted++;
    // The catalog reports one that is missing, or in an archive class of the bucket.
    if (defect === 'no-object' || defect === 'damaged') return [];
    const own = fs.mkdtempSync(path.join(directory, 'snapshot-'));
    const reading =
      decrypt === null
        ? checkStoredSnapshot(store, record, options)
        : fetchSnapshot(store, backup, decrypt, own, options);
    const found = await findDamage(record.object, reading).finally(() => fs.rmSync(own, { recursive: true }));
    if (found.length === 0) this.noteIntact(record.object, decrypt !== null);
    return found;
  }

  /** @param decrypt Undefined if the log has no snapshot, so that only its checksums can be checked. */
  private async readLog(
    history: string,
    decrypt: Transform | null | undefined,
    { expired, cleared }: { expired: Expired; cleared: Cleared | null },
    onContent: (content: Buffer) => void,
  ): Promise<void> {
    const { store, counts } = this;
    const read = async (segment: Segment): Promise<void> => {
      if (isExpired(segment, expired) || segment.isArchived === true) return;
      for (const inner of await unpackSegments(store, await readStored(store, segment))) {
        if (decrypt === null) counts.undecrypted++;
        else if (decrypt !== undefined) onContent(await openSegment(store, inner, decrypt));
        counts.segments++;
        this.options.progress?.(0, 0, `${counts.segments} segments of the log`);
      }
      this.noteIntact(segment.name, decrypt != null);
    };
    // The catalog reports what is missing. A segment that goes after it was listed has been joined or pruned.
    const check = (segment: Segment) => findDamage(segment.name, read(segment).catch(unlessVanished));
    const segments = listEverySegment(store, history, { lasting: 0, recent: firstRecent(cleared, history) });
    for await (const found of inParallel(segments, REQUESTS_AT_ONCE, check)) {
      this.findings.push(...found);
      this.damaged.push(...found.map(({ file, message }) => ({ object: file ?? '', problem: message })));
    }
  }

  /** A checksum does not disprove a record, which may be about the content. */
  private noteIntact(object: string, wasDecoded: boolean): void {
    if (wasDecoded && this.recorded.has(object)) this.intact.push(object);
  }
}

/**
 * Reads a snapshot again that could not be opened. It was decoded before it was stored, so if it still has its checksum,
 * the fault lies with this machine or with a key that the command was given.
 */
export function confirmDamage(store: ObjectStore, record: SnapshotRecord): Promise<DamagedObject[]> {
  return catchDamage(record.object, checkStoredSnapshot(store, record, {}));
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
