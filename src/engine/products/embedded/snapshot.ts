import path from 'node:path';
import { learnersOf, votersOf } from '../../raft/core/configuration.ts';
import { StorageDamagedError } from '../../raft/ports/damage.ts';
import type { SnapshotManifest } from '../../raft/ports/snapshot-files.ts';
import { decodeRecord } from '../../raft/native/kv-record.ts';
import { isBuiltIn } from '../../model/machine-names.ts';
import { KvStateHash } from '../../raft/native/kv-state-hash.ts';
import { readKvStream } from '../../raft/native/kv-stream.ts';
import { chunkOffset, PART_SUFFIX, SNAPSHOT_SUFFIX, UNCONFIRMED_HEADER } from '../../raft/native/snapshot-layout.ts';
import { type FileSource, isFile, listDirectory } from '../../system/file-source.ts';
import { checkSnapshotFile, hasServiceContent, readSnapshotContent, isNativeSnapshot } from './disk/snapshot-check.ts';
import { blankReport, CheckList, concluded, ENCRYPTED_CHECK, type Verified } from '../../disk/snapshots/check-list.ts';
import { type SnapshotLocation, type SnapshotReader, type VerifyOptions } from '../../disk/snapshots/reader.ts';
import { decodeKey, splitKey, UsageCounter } from '../../disk/snapshots/usage.ts';
import type { UsageRow } from '../../model/snapshot-file.ts';
import { commandText } from '../../model/command.ts';

const MAGIC_BYTES = 8;

type Part = Verified['report']['parts'][number];

interface KeyCount {
  readonly keys: number;
  readonly revision: number;
  readonly parts: Part[];
  readonly usage: UsageRow[] | undefined;
}

/** The most kinds of rows that are counted separately. No state machine has this many. */
const MAX_PARTS = 32;
const FIX_KEY = 'Give the key with --encryption-key-file or --encryption-key-command';
const FIX_BASE = `Copy the whole snapshots directory of the member. ${commandText('snapshot save')} writes one file that needs no other`;

/** `<term>-<index>-<random>.snap`. */
const SNAPSHOT_FILE = /(?:^|\/)\d{1,16}-(\d{1,16})-[0-9a-f]{16}\.snap$/;

export const nativeSnapshotReader: SnapshotReader = {
  files: [
    {
      format: 'native',
      matchContent: (source) => (isNativeSnapshot(source) ? 'certain' : null),
      matchName: (name) => (SNAPSHOT_FILE.test(name) ? 'certain' : null),
      isBackup: () => true,
      verify: verifyNativeSnapshot,
    },
  ],
  folders: ['snapshots'],
  find: (directory) =>
    ['.', 'snapshots'].map((folder) => listSnapshots(directory, folder)).find((found) => found.length > 0) ?? [],
  verifyArchive: null,
  findIncrements: null,
  stampHead: (head, { isUnconfirmed }) =>
    isUnconfirmed && head.subarray(0, MAGIC_BYTES).equals(UNCONFIRMED_HEADER.subarray(0, MAGIC_BYTES))
      ? { bytes: UNCONFIRMED_HEADER, holdsTime: false, endsInSha256: false }
      : null,
};

function listSnapshots(directory: string, folder: string): SnapshotLocation[] {
  const index = ({ name }: SnapshotLocation): number => Number(SNAPSHOT_FILE.exec(name)?.[1]);
  return listDirectory(path.join(directory, folder))
    .map((name) => ({ path: path.join(directory, folder, name), name: path.join(folder, name) }))
    .filter((location) => SNAPSHOT_FILE.test(location.name) && isFile(location.path))
    .sort((a, b) => index(b) - index(a));
}

/**
 * Verifies a snapshot file of the embedded engine: the trailer, the manifest, each chunk's checksum and the SHA-256.
 * The kv content is counted, and a trial restore also recomputes its digest.
 */
export async function verifyNativeSnapshot(
  source: FileSource,
  file: string,
  options: VerifyOptions = {},
): Promise<Verified> {
  const list = new CheckList(source.name);
  const { manifest, problems, lockedBy } = checkSnapshotFile(source, options.keys);
  options.progress?.(source.size, source.size, source.name);
  const blank = blankReport(file, 'native', source.size);
  if (source.name.endsWith(PART_SUFFIX))
    list.note(
      'snapshot-unfinished',
      'warn',
      'is named as one that was being written or received',
      'Nothing to do: the member continues it, or removes it',
    );
  for (const { check, byteOffset, problem } of problems)
    list.fail(check, problem, byteOffset, check === 'base' ? { fix: FIX_BASE } : {});
  if (manifest === null) return concluded(blank, list);
  if (problems.length === 0) {
    notePassedChecks(list, manifest, lockedBy);
    checkName(list, path.basename(file), manifest);
  }
  const isReadable = problems.length === 0 && lockedBy === null;
  const isOfService = !isBuiltIn(manifest.machine) || (isReadable && hasServiceContent(source, options.keys));
  const keys = isReadable && !isOfService ? await countKeys(source, manifest, list, options) : null;
  if (options.depth === 'restore' && problems.length === 0 && isOfService)
    list.unknown(
      'trial-restore',
      `the state machine ${manifest.machine} is not known to this tool`,
      `Let that machine restore it: ${commandText('snapshot rehearse', [file])} with --machine-module`,
    );
  const report = { ...blank, ...describeSnapshot(manifest, keys) };
  const { clusterId, machine, chainHash } = manifest;
  const addresses = manifest.configuration.configuration.members.map(({ address }) => address);
  const isUnconfirmed = source.read(0, UNCONFIRMED_HEADER.length).equals(UNCONFIRMED_HEADER);
  return { ...concluded(report, list, isUnconfirmed), origin: { clusterId, machine, chainHash, addresses } };
}

/** @param lockedBy The id of the key that was not given, or null if the content could be read. */
function notePassedChecks(list: CheckList, manifest: SnapshotManifest, lockedBy: string | null): void {
  list.pass(
    'manifest',
    `cluster ${manifest.clusterId}, generation ${manifest.generation}, machine ${manifest.machine}`,
  );
  if (manifest.base !== null)
    list.pass(
      'base',
      `an increment on ${manifest.base.id}${SNAPSHOT_SUFFIX}: keep the files of this directory together`,
    );
  list.pass('chunks', `the checksums of ${manifest.chunks} chunks hold`);
  if (lockedBy === null) list.pass('sha256', 'the SHA-256 of the content is that of the manifest');
  else
    list.unknown(
      ENCRYPTED_CHECK,
      `is encrypted with key ${lockedBy}: its checksums hold, its content was not read`,
      FIX_KEY,
    );
}

/** @param keys Null if the content was not counted. */
function describeSnapshot(manifest: SnapshotManifest, keys: KeyCount | null) {
  const { configuration } = manifest.configuration;
  return {
    term: manifest.term,
    index: manifest.index,
    confState: { voters: votersOf(configuration), learners: learnersOf(configuration) },
    peerAddresses: Object.fromEntries(configuration.members.map(({ id, address }) => [id, [address]])),
    parts: keys?.parts ?? [],
    ...(keys?.usage && { usage: keys.usage }),
    state: { revision: keys?.revision ?? null, keys: keys?.keys ?? null, hash: manifest.stateHash },
    formatVersion: manifest.version,
    takenAt: new Date(Math.min(manifest.takenAtMs, 253_402_300_799_999)).toISOString(),
  };
}

/** A member finds a snapshot by its id, which is the file's name. A copy may have any other name. */
function checkName(list: CheckList, name: string, manifest: SnapshotManifest): void {
  const named = name.endsWith(SNAPSHOT_SUFFIX) ? name.slice(0, -SNAPSHOT_SUFFIX.length) : '';
  if (/^\d+-\d+-[0-9a-f]{16}$/.test(named)) list.checkName(named, manifest.id);
}

async function countKeys(
  source: FileSource,
  manifest: SnapshotManifest,
  list: CheckList,
  { depth, records, keys: keyring, countsUsage }: VerifyOptions,
): Promise<KeyCount | null> {
  const hash = KvStateHash.empty();
  const parts = new Map<string, Part>();
  const usage = countsUsage === true ? new UsageCounter() : undefined;
  const isTrial = depth === 'restore';
  let [keys, sessions, revision] = [0, 0, 0];
  try {
    for await (const { of, record } of readKvStream(readSnapshotContent(source, keyring))) {
      const pair = decodeRecord(`snapshot ${manifest.id}`, new Uint8Array(), record);
      if (isTrial) hash.add(pair.key, pair.value, pair.revision);
      if (of === 'pairs') records?.put('key', Buffer.from(pair.key).toString('utf8'), pair.value);
      else records?.put('session', Buffer.from(pair.key).toString('hex'), pair.value);
      if (of === 'pairs') keys++;
      else sessions++;
      if (manifest.machine !== 'kv')
        countRow(parts, of === 'pairs' ? kindOfRow(manifest, pair.key) : 'session answer', record);
      if (usage !== undefined) countUsage(usage, of, pair.key, record);
      revision = Math.max(revision, pair.revision);
    }
  } catch (error) {
    if (!(error instanceof StorageDamagedError || error instanceof RangeError)) throw error;
    list.fail(
      'content',
      `record ${sessions + keys + 1} of the content does not decode: ${error.message}`,
      chunkOffset(0),
    );
    return null;
  }
  if (revision > manifest.index)
    list.fail('content', `a key was written at ${revision}, the snapshot ends at ${manifest.index}`, chunkOffset(0));
  else list.pass('content', `${keys} keys, none newer than index ${manifest.index}`);
  if (isTrial && hash.toString() === manifest.stateHash)
    list.pass('trial-restore', `${keys} keys restored, their digest is the manifest's`);
  else if (isTrial)
    list.fail(
      'trial-restore',
      `${keys} keys give the state hash ${hash.toString().slice(0, 16)}…, the manifest says ` +
        `${manifest.stateHash.slice(0, 16)}…`,
      chunkOffset(0),
    );
  if (manifest.machine === 'kv') parts.set('keys', { type: 'keys', count: keys, bytes: manifest.bytes });
  return { keys, revision, parts: [...parts.values()], usage: usage?.end() };
}

/** The key of an answer is the id of a client's session. */
function countUsage(usage: UsageCounter, of: string, key: Uint8Array, record: Uint8Array): void {
  if (of === 'pairs') usage.add('keys', splitKey(decodeKey(key)), record.length);
  else usage.add('session answers', [], record.length);
}

/** The keys of the jobs, config and registry machines start with the kind of row, such as `job/` or `instance/`. */
function kindOfRow({ machine }: SnapshotManifest, key: Uint8Array): string {
  return `${machine}: ${/^[a-z]*/.exec(Buffer.from(key.subarray(0, 16)).toString('latin1'))?.[0]}`;
}

function countRow(parts: Map<string, Part>, type: string, record: Uint8Array): void {
  const part = parts.get(type);
  if (part === undefined && parts.size === MAX_PARTS) return;
  parts.set(type, { type, count: (part?.count ?? 0) + 1, bytes: (part?.bytes ?? 0) + record.length });
}
