// The backups of Gardener's etcd-backup-restore: full snapshots, and files with the changes after them. The names are
// `<Full or Incr>-<first revision>-<last revision>-<unix seconds>[.gz, .zlib or .Z][.final]`, and they lie in `v2/` or in
// `v1/Backup-<unix seconds>/` (its pkg/snapstore/snapshot.go).
import fs from 'node:fs';
import path from 'node:path';
import { blankReport, CheckList, concluded, type Verified } from '../../../disk/snapshots/check-list.ts';
import type { SnapshotFileType, SnapshotLocation } from '../../../disk/snapshots/reader.ts';
import { type Increments, sumIncrements } from '../../../model/increments.ts';
import { FileSha256 } from '../../../system/file-sha256.ts';
import { type FileSource, isDirectory, isFile } from '../../../system/file-source.ts';
import { listNeighbours } from '../../../system/neighbours.ts';
import { orElse } from '../../../system/or-else.ts';

const FORMAT = 'etcd-incremental';
const WRITER = { tool: 'etcd-backup-restore', restoreWith: 'etcdbrctl restore' };
const NAME = /^(Full|Incr)-(\d{1,15})-(\d{1,15})-(\d{1,11})(?:\.\w+){0,3}$/;
const V1_FOLDER = /^Backup-\d+$/;
const BEGINNING = '[{"etcdEvent":';
const HASH_BYTES = 32;

export const incrementType: SnapshotFileType = {
  format: FORMAT,
  isIncrement: true,
  matchContent: (source) => (source.read(0, BEGINNING.length).toString('latin1') === BEGINNING ? 'certain' : null),
  matchName: (name) => (parseName(name) === null ? null : 'certain'),
  isBackup: () => true,
  verify: verifyIncrement,
};

function parseName(file: string): { from: number; to: number; atMs: number } | null {
  const [, kind, from, to, seconds] = NAME.exec(path.basename(file)) ?? [];
  return kind === 'Incr' ? { from: Number(from), to: Number(to), atMs: Number(seconds) * 1000 } : null;
}

/** The content is a JSON array of events, and the SHA-256 of that (its pkg/snapshot/snapshotter/snapshotter.go). */
function verifyIncrement(source: FileSource, file: string): Verified {
  const list = new CheckList(source.name);
  const end = Math.max(0, source.size - HASH_BYTES);
  using sha256 = new FileSha256(source, end);
  if (sha256.digest(() => undefined).equals(source.read(end, HASH_BYTES)))
    list.pass('sha256', 'the appended SHA-256 matches the events');
  else if (source.read(0, 2).toString('latin1') === '[{')
    list.fail('sha256', `the SHA-256 of the first ${end} bytes is not the appended one`, end, {
      fix: 'No restore can go past this file. Take a new full snapshot',
    });
  else
    list.unknown(
      'format',
      'is named like an incremental backup, in a form that this tool does not read',
      `Check it with ${WRITER.tool}`,
    );
  const named = parseName(source.name);
  const revisions = named === null ? [] : [{ from: named.from, to: named.to }];
  const takenAt = named && new Date(named.atMs).toISOString();
  const increment = { ...WRITER, files: 1, revisions };
  return concluded({ ...blankReport(file, FORMAT, source.size), takenAt, increment }, list);
}

/** The backups in the folders of that tool below a directory. */
export function findInLayout(directory: string): SnapshotLocation[] {
  const folders = ['.', 'v1'].flatMap((parent) =>
    listNeighbours(path.join(directory, parent)).flatMap((name) =>
      V1_FOLDER.test(name) ? path.join(parent, name) : [],
    ),
  );
  return [...folders, 'v2']
    .flatMap((folder) => listNeighbours(path.join(directory, folder)).map((name) => path.join(folder, name)))
    .map((name) => ({ path: path.join(directory, name), name, looseFiles: [] }))
    .filter((location) => NAME.test(path.basename(location.name)) && isFile(location.path));
}

/** It goes by their names, so it also counts those that are damaged or in an unknown form. */
export function findLaterIncrements(snapshot: string, revision: number): Increments | null {
  const files = [...new Set([path.resolve(snapshot), orElse(() => fs.realpathSync(snapshot), snapshot)])];
  const names = files
    .map((file) => path.dirname(file))
    .flatMap((folder) => {
      const parent = V1_FOLDER.test(path.basename(folder)) ? path.dirname(folder) : folder;
      const root = /^v[12]$/.test(path.basename(parent)) ? path.dirname(parent) : parent;
      // The parts of an upload are in a directory that is named like their file.
      const beside = listNeighbours(folder).filter((name) => NAME.test(name) && !isDirectory(path.join(folder, name)));
      return [...beside, ...findInLayout(root).map(({ name }) => path.basename(name))];
    });
  const later = [...new Set(names)].flatMap((name) => parseName(name) ?? []).filter(({ to }) => to > revision);
  return sumIncrements(
    later.map(({ from, to }) => ({ ...WRITER, files: 1, revisions: [{ from: Math.max(from, revision + 1), to }] })),
  );
}
