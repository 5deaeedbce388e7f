import path from 'node:path';
import { UnreadableError } from '../../../errors.ts';
import { FileSource } from '../../../system/file-source.ts';
import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { decodeServers, idsBySuffrage, type RaftServer, toServers } from '../disk/configuration.ts';
import { parseMeta, type SnapshotMeta, MAX_META_BYTES } from '../disk/snapshot-meta.ts';
import type { CheckList } from '../../../disk/snapshots/check-list.ts';
import { type TrialResult, type StateContent, countRecords } from './part-counter.ts';
import { timeInName } from './name.ts';

/** What meta.json says for a report: position, configuration, version, time. */
export function metaFields(
  meta: SnapshotMeta,
): Pick<SnapshotFileReport, 'term' | 'index' | 'confState' | 'peerAddresses' | 'formatVersion' | 'takenAt'> {
  return {
    term: meta.Term,
    index: meta.Index,
    ...describeServers(serversInMeta(meta)),
    formatVersion: meta.Version,
    takenAt: timeInName(meta.ID),
  };
}

function serversInMeta(meta: SnapshotMeta): readonly RaftServer[] | null {
  if (meta.Configuration) return toServers(meta.Configuration.Servers);
  return meta.Peers ? decodeServers(Buffer.from(meta.Peers, 'base64')) : null;
}

export function describeServers(
  servers: readonly RaftServer[] | null,
): Pick<SnapshotFileReport, 'confState' | 'peerAddresses'> {
  if (servers === null) return { confState: null };
  const peerAddresses = Object.fromEntries(servers.map(({ id, address }) => [id, [address]]));
  return { confState: idsBySuffrage(servers), peerAddresses };
}

/** Checks that the content is intact, and that its version and its index fit the snapshot. */
export function checkContent(
  list: CheckList,
  content: StateContent,
  meta: SnapshotMeta | null,
  where: { file: string; byteOffset: number },
): void {
  const { problem } = content;
  const fail = (detail: string): void => list.fail('content', detail, where.byteOffset, { file: where.file });
  if (content.trial !== undefined) checkTrial(list, content.trial, meta, where);
  if (problem !== null) return fail(`state.bin ${problem.message} (its byte ${problem.byteOffset})`);
  if (content.kind === 'opaque')
    return list.pass('content', "state.bin is in a format of the program's own: held to its checksum only");
  if (meta !== null && content.lastIndex !== null && content.lastIndex > meta.Index)
    return fail(`state.bin has reached index ${content.lastIndex}, past the snapshot's ${meta.Index}`);
  const found = content.kind === 'json' ? `${content.parts.length} parts` : `${countRecords(content)} records`;
  list.pass('content', `${found}, read to the end`);
  if (content.kind === 'json' && content.formatVersion === null) {
    list.note(
      'snapshot-format-version-missing',
      'warn',
      'its state carries no format version',
      'Have the program write a version: without one a later release cannot know what it reads',
    );
  }
}

function checkTrial(
  list: CheckList,
  trial: TrialResult,
  meta: SnapshotMeta | null,
  { file, byteOffset }: { file: string; byteOffset: number },
): void {
  const { newestIndex } = trial;
  if (meta !== null && newestIndex !== undefined && newestIndex > BigInt(meta.Index)) {
    const detail = `a record was modified at index ${newestIndex}, past the snapshot's ${meta.Index}`;
    return list.fail('trial-restore', detail, byteOffset, { file });
  }
  if (trial.ok === null)
    list.unknown('trial-restore', trial.detail, 'Restore it into a copy of the program to be sure');
  else if (trial.ok) list.pass('trial-restore', trial.detail);
  else list.fail('trial-restore', trial.detail, byteOffset, { file });
}

/** The version of what was read: the state's own where it is JSON, else the one of meta.json. */
export function contentVersion(content: StateContent | null, meta: SnapshotMeta | null): number | string | null {
  return content?.kind === 'json' ? content.formatVersion : (meta?.Version ?? null);
}

/** Reads the meta.json of a snapshot directory. If that fails, records a failed check and returns null. */
export function readMeta(list: CheckList, directory: string, name: string): SnapshotMeta | null {
  try {
    using source = FileSource.open(path.join(directory, 'meta.json'), `${name}/meta.json`);
    const meta =
      source.size > MAX_META_BYTES ? `meta.json has ${source.size} bytes` : parseMeta(source.read(0, source.size));
    if (typeof meta !== 'string') return meta;
    list.fail('meta', meta, 0, { file: `${name}/meta.json` });
  } catch (error) {
    if (!(error instanceof UnreadableError)) throw error;
    list.fail('meta', `meta.json: ${error.problem}`, null, { file: `${name}/meta.json` });
  }
  return null;
}
