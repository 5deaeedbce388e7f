import { CorruptDataError, RefusedError } from '../../errors.ts';
import type { Finding } from '../../model/finding.ts';
import { scratchDirectory } from '../../places/unpack-room.ts';
import { inParallel } from '../../system/parallel.ts';
import { type Catalog, damageFinding, listSegments, REQUESTS_AT_ONCE, type SnapshotRecord } from './catalog.ts';
import { decryptWith, type Transform } from './encryption.ts';
import { type FetchOptions, fetchSnapshot, readSegment, readStoredSnapshot } from './fetch.ts';
import type { ObjectStore } from './object-store.ts';
import type { Segment } from './segment.ts';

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
  { backups }: Catalog,
  options: FetchOptions,
): Promise<RepositoryVerification> {
  const result = { snapshots: backups.length, segments: 0, undecrypted: 0, findings: [] as Finding[] };
  const histories = new Map<string, Transform | null>();
  const directory = scratchDirectory(options.scratch);
  for (const { record, history } of backups) {
    const isLocked = options.identity === undefined && record.recipients.length > 0;
    const decrypt = isLocked ? null : await decryptWith(options.identity, record.recipients);
    if (history !== null) histories.set(history, decrypt);
    if (isLocked) result.undecrypted++;
    const reading =
      decrypt === null
        ? checkStoredSnapshot(store, record, options)
        : fetchSnapshot(store, record, decrypt, directory, options);
    result.findings.push(...(await findDamage(record.object, reading)));
  }
  for (const [history, decrypt] of histories) {
    const check = (segment: Segment) => findDamage(segment.name, readSegment(store, segment, decrypt));
    for await (const damage of inParallel(listSegments(store, history), REQUESTS_AT_ONCE, check)) {
      result.findings.push(...damage);
      if (decrypt === null) result.undecrypted++;
      result.segments++;
      options.progress?.(0, 0, `${result.segments} segments of the log`);
    }
  }
  return result;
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
