import fs from 'node:fs';
import path from 'node:path';
import { CorruptDataError } from '../../../errors.ts';
import { syncDirectory } from '../../../system/new-file.ts';
import type { MemberReading } from '../../../model/reading.ts';
import { etcdReader } from '../disk/reader.ts';
import { FileSource } from '../../../system/file-source.ts';
import { editBolt, type BucketEdit } from '../../../formats/bbolt/write/edit.ts';
import { writeFreshBolt } from '../../../formats/bbolt/write/fresh-file.ts';
import { carriedStore } from '../write/carried-store.ts';
import { confStateJson, memberJson } from '../write/member-json.ts';
import { encodeNormalEntry } from '../write/raft-messages.ts';
import { writeSnapFile } from '../write/snap-file.ts';
import { v2ClusterJson, v2StoreJson } from '../write/v2-store.ts';
import { writeSegment } from '../write/wal-segment.ts';
import type { BuildRequest } from '../../../disk/recovery-target.ts';
import { buildDb, bumpEdits, entryRewriter } from './bump.ts';
import type { RebuildParameters } from './parameters.ts';
import { firstKeptEntry, rebuiltFiles } from './rebuild-changes.ts';

/** `meta/confState` and the configuration in the log's snapshot record exist since 3.5. */
const FIRST_MINOR_WITH_CONF_STATE = 5;

export async function buildRebuild({ dataDir, into, parameters: given, progress }: BuildRequest): Promise<void> {
  const parameters = (await import('./parameters.ts')).rebuildSchema.parse(given);
  const { member, snapshot, clusterId, keepTo, term, minor, bump } = parameters;
  const reading = etcdReader.read(dataDir, { depth: 'log', ...(progress ? { progress } : {}) });
  const { wal, snap, db } = rebuiltFiles(parameters);
  for (const directory of [parameters.walDir, parameters.snapDir])
    fs.mkdirSync(path.join(into, directory), { recursive: true, mode: 0o700 });
  const confState = { voters: [member.id], learners: [] };
  writeStore(dataDir, path.join(into, snap), parameters);
  writeSegment(path.join(into, wal), {
    memberId: member.id,
    clusterId,
    snapshots: [{ position: snapshot, confState: minor >= FIRST_MINOR_WITH_CONF_STATE ? confState : null }],
    entries: entriesOf(reading, parameters),
    hardState: { term, vote: member.id, commit: keepTo },
  });
  const edits = [...memberEdits(parameters), ...(bump ? bumpEdits(bump.revision) : [])];
  if (parameters.dbFrom === null) buildEmptyDb(path.join(into, db), parameters, edits);
  else await buildDb(path.join(dataDir, parameters.dbFrom), path.join(into, db), edits);
  for (const directory of [parameters.walDir, parameters.snapDir]) syncDirectory(path.join(into, directory));
}

/** The `.snap`: its v2 store is the old one with this member alone in it, or a new one. */
function writeStore(dataDir: string, file: string, parameters: RebuildParameters): void {
  const { member, removed, version, snapshot, storeFrom } = parameters;
  const confState = { voters: [member.id], learners: [] };
  if (storeFrom === null) return writeSnapFile(file, snapshot, confState, v2StoreJson(member, removed, version));
  using source = FileSource.open(path.join(dataDir, storeFrom), storeFrom);
  writeSnapFile(file, snapshot, confState, carriedStore(source, v2ClusterJson(member, removed, version)));
}

/**
 * A db that has applied the first entry and holds no key: the server applies all that follow, and makes the buckets
 * that are missing.
 */
function buildEmptyDb(file: string, { snapshot, minor }: RebuildParameters, edits: readonly BucketEdit[]): void {
  const counter = (value: number): Buffer => {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(BigInt(value));
    return bytes;
  };
  writeFreshBolt(
    file,
    [
      { name: 'key', items: [] },
      {
        name: 'meta',
        items: [
          [Buffer.from('consistent_index'), counter(snapshot.index)],
          ...(minor >= FIRST_MINOR_WITH_CONF_STATE ? [[Buffer.from('term'), counter(snapshot.term)] as const] : []),
        ],
      },
    ],
    { freelist: 'none' },
  );
  editBolt(file, edits);
}

/** The entries that are kept, fitted to a bump; membership changes become empty ones of the same term and index. */
function* entriesOf(reading: MemberReading, parameters: RebuildParameters): Generator<Buffer> {
  const [from, to] = [firstKeptEntry(parameters), parameters.keepTo];
  const rewrite = entryRewriter(parameters.bump);
  let next = from;
  if (from > to) return;
  for (const record of reading.records({ from, to })) {
    if (record.type === 'damage') continue; // around the range; a hole in it shows in the next line
    if (record.index !== next)
      throw new CorruptDataError(
        record.file,
        record.byteOffset,
        `entry ${next} was expected`,
        'Make a new plan: the directory has changed since',
      );
    next++;
    yield encodeNormalEntry(record, record.kind === 'confChange' ? Buffer.alloc(0) : (rewrite(record) ?? record.data));
  }
  if (next <= to)
    throw new CorruptDataError(
      'the write-ahead log',
      0,
      `it ends before entry ${next}`,
      'Make a new plan: the directory has changed since',
    );
}

function memberEdits({ member, removed, minor }: RebuildParameters): BucketEdit[] {
  const edits: BucketEdit[] = [
    { bucket: 'members', kind: 'replace', items: [[member.id, memberJson(member)]] },
    { bucket: 'members_removed', kind: 'replace', items: removed.map((id) => [id, 'removed'] as const) },
  ];
  if (minor >= FIRST_MINOR_WITH_CONF_STATE)
    edits.push({ bucket: 'meta', kind: 'set', items: [['confState', confStateJson(member.id)]] });
  return edits;
}
