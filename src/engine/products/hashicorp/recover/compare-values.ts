import path from 'node:path';
import { type CompareValues, NOTHING_COMPARED, readOne, readWhileAllowed } from '../../../disk/value-check.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { counted } from '../../../model/measure-words.ts';
import { FileSource, listDirectory } from '../../../system/file-source.ts';
import { partialOf } from '../../../system/partial-file.ts';
import { findLayout } from '../disk/layout.ts';
import { BoltLog } from '../disk/raft-boltdb/reader.ts';
import { differsFromLog, listComparable } from '../disk/vault-file.ts';
import { DATA_BUCKET } from '../disk/vault-pages.ts';
import { replayVaultLog } from '../disk/vault-replay.ts';
import { decodeVaultState } from '../disk/vault-state.ts';
import { readResult } from './result-checks.ts';

/** Compares the last write of each key in Vault's log with a partial vault.db, the newest first. */
export const compareVaultValues: CompareValues = async (directory, link) => {
  const layout = findLayout(directory);
  if (layout?.vault == null) return { ...NOTHING_COMPARED, doubt: 'there is no vault.db' };
  using source = FileSource.open(path.join(layout.root, layout.vault), layout.vault);
  const bolt = await readOne(link, () => BoltFile.open(source));
  const [applied, bucket] = await readOne(
    link,
    () => [decodeVaultState(source, bolt), bolt.bucket(DATA_BUCKET)] as const,
  );
  if (applied === null) return NOTHING_COMPARED;
  const replay = replayVaultLog(new BoltLog(layout.root, layout.log, layout.program).records({}, false), applied.index);
  const writes = listComparable(applied, replay).sort(([, a], [, b]) => b.index - a.index);
  const differs = await readWhileAllowed(
    link,
    1,
    writes.map((write) => () => differsFromLog(bucket, write)),
  );
  const keys = writes.filter((_, at) => differs[at]).map(([key]) => key);
  const oldest = writes[differs.length - 1]?.[1].index;
  return {
    entries: oldest === undefined ? null : { from: oldest, to: applied.index },
    damage: keys.length === 0 ? null : `${layout.vault} and the log differ in ${counted(keys.length, 'key')}`,
    keys,
    doubt: null,
    // The values are encrypted, and Vault takes none from a client as they are stored.
    findRepairs: null,
  };
};

/** Fetches the snapshots of Consul or Nomad that fit the allowance, the newest first, and verifies their checksums. */
export const verifySnapshots: CompareValues = async (directory, link) => {
  const layout = findLayout(directory);
  if (layout === null) return NOTHING_COMPARED;
  const snapshots = path.join(layout.root, layout.snapshots.directory);
  const indexOf = (name: string): number => Number(name.split('-')[1]);
  let hasFetched = false;
  for (const name of listDirectory(snapshots).sort((a, b) => indexOf(b) - indexOf(a))) {
    const partial = partialOf(path.join(snapshots, name, 'state.bin'));
    while (partial !== null && !partial.isComplete) {
      const before = link.spent;
      const { pieceBytes } = link;
      partial.want(partial.tailStart - pieceBytes);
      await link.fetch();
      hasFetched ||= partial.isComplete;
      // A part of a snapshot proves nothing, so one that is far too large is given up at once.
      if (link.spent >= 1 || (link.spent - before) * (partial.tailStart / pieceBytes) > 8) break;
    }
    if (partial?.isComplete === false) break;
  }
  const bad = hasFetched ? readResult(directory).report.snapshots.some(({ status }) => status === 'bad') : false;
  return { ...NOTHING_COMPARED, damage: bad ? 'a snapshot does not have its checksum' : null };
};
