import { UnreadableError, UsageError } from '../../errors.ts';
import type { Finding } from '../../model/finding.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import { verifySnapshotPath } from './index.ts';
import type { RecordSink, VerifyOptions } from '../../disk/snapshots/reader.ts';
import { ENCRYPTED_CHECK, type Verified } from '../../disk/snapshots/check-list.ts';
import { commandText } from '../../model/command.ts';
import { RecordTable } from './record-table.ts';

type DiffOptions = VerifyOptions & { maxChanges: number };

export interface RecordChange {
  readonly type: string;
  readonly key: string;
  readonly change: 'added' | 'changed' | 'removed';
}

export interface ChangedPart {
  readonly type: string;
  added: number;
  changed: number;
  removed: number;
  same: number;
}

export interface SnapshotDiff {
  readonly older: SnapshotFileReport;
  readonly newer: SnapshotFileReport;
  readonly parts: readonly ChangedPart[];
  /** The first changes, in the order of type and key. */
  readonly changes: readonly RecordChange[];
  readonly findings: readonly Finding[];
}

/**
 * Compares two snapshots of the same format record by record, and verifies both. Each is read once.
 * @throws {UsageError} When a path holds several snapshots, or the formats differ.
 * @throws {UnreadableError} When one is damaged.
 */
export async function diffSnapshots(
  older: string,
  newer: string,
  { maxChanges, ...options }: DiffOptions,
): Promise<SnapshotDiff> {
  const table = new RecordTable();
  const { report: first, findings: ofFirst } = await read(older, table.sinkFor('older'), options);
  const { report: second, findings: ofSecond } = await read(newer, table.sinkFor('newer'), options);
  if (first.format !== second.format)
    throw new UsageError(
      `${older} is ${first.format}, ${newer} is ${second.format}`,
      'Compare two snapshots of one kind',
    );
  const parts = new Map<string, ChangedPart>();
  const changes: RecordChange[] = [];
  table.compare((type, change, readKey) => {
    const part = parts.get(type) ?? { type, added: 0, changed: 0, removed: 0, same: 0 };
    parts.set(type, part);
    part[change] += 1;
    if (change !== 'same') changes.push({ type, key: readKey(), change });
    // Sort and trim now and then, so that memory use does not grow.
    if (changes.length > 2 * maxChanges + 1000) changes.sort(byPlace).splice(maxChanges);
  });
  const findings = [...ofFirst, ...ofSecond];
  if (parts.size === 0 && second.parts.length === 0)
    throw new UsageError(
      `${newer}: the content of ${second.format} cannot be told apart`,
      'Compare what the restored servers say',
    );
  const byType = [...parts.values()].sort((a, b) => (a.type < b.type ? -1 : 1));
  return { older: first, newer: second, parts: byType, changes: changes.sort(byPlace).slice(0, maxChanges), findings };
}

async function read(target: string, records: RecordSink, options: VerifyOptions): Promise<Verified> {
  const { reports, findings } = await verifySnapshotPath(target, { ...options, depth: 'restore', records });
  const [report, ...others] = reports;
  if (report === undefined || others.length > 0)
    throw new UsageError(`${target} holds ${reports.length} snapshots`, `Name one: ${commandText('snapshot list')}`);
  const locked = report.checks.find(({ name }) => name === ENCRYPTED_CHECK);
  if (locked !== undefined)
    throw new UsageError(`${target} ${locked.detail}`, 'Add --encryption-key-file or --encryption-key-command');
  const broken = report.checks.find(({ ok }) => ok === false);
  if (broken !== undefined)
    throw new UnreadableError(
      target,
      `${broken.name}: ${broken.detail}`,
      `See ${commandText('snapshot verify', [target])}`,
    );
  return { report, findings };
}

function byPlace(a: RecordChange, b: RecordChange): number {
  return a.type === b.type ? (a.key < b.key ? -1 : 1) : a.type < b.type ? -1 : 1;
}
