import path from 'node:path';
import {
  type Match,
  type SnapshotFileType,
  type SnapshotLocation,
  type SnapshotReader,
} from '../../disk/snapshots/reader.ts';
import { UnreadableError } from '../../errors.ts';
import {
  type Packed,
  detectPacking,
  detectFormat,
  RAFT_FILES,
  type Signature,
} from '../../formats/archives/signature.ts';
import type { UnpackDirectory } from '../../formats/archives/unpack.ts';
import { finding, type Finding } from '../../model/finding.ts';
import { STORES } from '../../products/index.ts';
import { FileSource, isDirectory, isFile, listDirectory } from '../../system/file-source.ts';
import { isText } from './stranger.ts';

/** Backups without an extension, as k3s and cron jobs name them: `etcd-snapshot-cp1-1643147887`, `backup-2026-12-18`. */
const BACKUP_NAME = /^[^.]*(?:snapshot|backup|[-_]\d{8,})[^.]*$/i;
const PACKED_ENDING = /\.(?:gz|zip|tgz|tar|zlib|Z|final)$/i;

/** What the content of a file shows. At most one of `type` and `packed` is set. */
interface Identified {
  readonly signature: Signature;
  readonly type: SnapshotFileType | null;
  readonly packed: Packed | null;
}

/** Whether a file begins like a snapshot, or like an archive that may hold one. */
export async function isSnapshotPath(file: string): Promise<boolean> {
  if (!isFile(file)) return false;
  using source = FileSource.open(file);
  const { type, packed } = (await SnapshotFinder.load()).identify(source);
  return type !== null || packed !== null;
}

/** Finds snapshots and tells their format, using the snapshot readers of all stores. */
export class SnapshotFinder {
  private readonly types: readonly SnapshotFileType[];

  private constructor(
    readonly readers: readonly SnapshotReader[],
    private readonly listsIncrements: boolean,
  ) {
    this.types = readers.flatMap(({ files }) => files);
  }

  static async load({ listsIncrements = false } = {}): Promise<SnapshotFinder> {
    const described = new Set(STORES.flatMap(({ snapshots }) => snapshots ?? []));
    return new SnapshotFinder(
      await Promise.all([...described].map((snapshots) => snapshots.loadReader())),
      listsIncrements,
    );
  }

  identify(source: FileSource): Identified {
    const signature = detectFormat(source);
    const type =
      signature === 'gzip' || signature === 'zip'
        ? null
        : (this.bestMatch((candidate) => candidate.matchContent(source, signature))?.type ?? null);
    return { signature, type, packed: type === null ? detectPacking(source, signature) : null };
  }

  /** For a file whose content shows nothing: what it should have been, going by its name. */
  matchName(name: string): { type: SnapshotFileType; match: Match } | null {
    return this.bestMatch((type) => type.matchName(name));
  }

  formatByName(name: string): string {
    return this.matchName(name)?.type.format ?? 'unknown';
  }

  /** The snapshots that a server keeps in a directory or, if there are none, the backup files in it. */
  findInDirectory(directory: string, findings: Finding[]): SnapshotLocation[] {
    const kept = this.findKept(directory, findings);
    if (kept.some(({ looseFiles }) => looseFiles === undefined)) return kept;
    if (kept.length > 0) {
      const beside = listDirectory(directory).filter(
        (name) => !kept.some(({ looseFiles }) => looseFiles?.includes(name)),
      );
      return [...this.selectBackups(directory, beside, findings), ...kept];
    }
    const folders = [...new Set(this.readers.flatMap((reader) => reader.folders))];
    for (const folder of ['.', ...folders.sort((a, b) => a.split('/').length - b.split('/').length)]) {
      const names = listDirectory(path.join(directory, folder)).map((name) => path.join(folder, name));
      const files = this.selectBackups(directory, names, findings);
      if (files.length > 0) return files;
    }
    return [];
  }

  /** The snapshots in an unpacked archive. A single file is taken to be the snapshot, whatever it contains. */
  findInArchive({ directory, files }: UnpackDirectory, findings: Finding[]): SnapshotLocation[] {
    const [only] = files;
    if (files.length === 1 && only !== undefined)
      return [{ path: path.join(directory, only), name: path.basename(only) }];
    const kept = this.findKept(directory, findings);
    return kept.length > 0 ? kept : this.selectBackups(directory, files, findings);
  }

  /** Whether the name of a file says that it was meant to be a backup. */
  isNamedAsBackup(name: string): boolean {
    return /\.(?:snap|db)$/.test(name) || BACKUP_NAME.test(name.replace(PACKED_ENDING, '').replace(PACKED_ENDING, ''));
  }

  /** Whether an unpacked archive holds a snapshot, or a part of one. */
  holdsSnapshot({ directory, files }: UnpackDirectory): boolean {
    if (this.readers.some((reader) => reader.find(directory, []).length > 0)) return true;
    return files.some(
      (name) =>
        RAFT_FILES.has(path.basename(name)) || this.looksLikeSnapshot({ path: path.join(directory, name), name }),
    );
  }

  private findKept(directory: string, findings: Finding[]): SnapshotLocation[] {
    const kept = this.readers.flatMap((reader) => reader.find(directory, findings));
    return kept.filter(({ name }) => this.listsIncrements || !this.isNamedAsIncrement(name));
  }

  isNamedAsIncrement(name: string): boolean {
    return this.types.some((type) => type.isIncrement === true && type.matchName(name) !== null);
  }

  private bestMatch(test: (type: SnapshotFileType) => Match): { type: SnapshotFileType; match: Match } | null {
    const matches = this.types.map((type) => ({ type, match: test(type) }));
    return matches.find(({ match }) => match === 'certain') ?? matches.find(({ match }) => match !== null) ?? null;
  }

  /** Selects the files that are snapshots or are named like one, and reports the others in a finding. */
  private selectBackups(directory: string, names: readonly string[], findings: Finding[]): SnapshotLocation[] {
    const found: SnapshotLocation[] = [];
    const others: string[] = [];
    for (const name of names) {
      const location = { path: path.join(directory, name), name };
      if (isDirectory(location.path) || (!this.listsIncrements && this.isNamedAsIncrement(name))) continue;
      if (this.looksLikeSnapshot(location)) found.push(location);
      else others.push(name);
    }
    if (found.length > 0 && others.length > 0) findings.push(skippedFiles(others));
    return found;
  }

  /** A file that only has the name of a snapshot counts too, because it is probably a backup that went wrong. */
  private looksLikeSnapshot(location: SnapshotLocation): boolean {
    const name = path.basename(location.name);
    if (/\.(?:snap|db)$/.test(name) || this.isNamedAsIncrement(name)) return true;
    const isNamed = BACKUP_NAME.test(name.replace(/\.final$/, '').replace(PACKED_ENDING, ''));
    try {
      using source = FileSource.open(location.path, location.name);
      const { signature, type, packed } = this.identify(source);
      if (type === null && (signature === 'unknown' || signature === 'empty')) return isNamed;
      // Compressed text is more often a log file than a backup.
      return isNamed || packed?.packing !== 'gzip' || !isText(packed.head);
    } catch (error) {
      if (error instanceof UnreadableError) return false; // a socket, a FIFO, or another user's file
      throw error;
    }
  }
}

export function skippedFiles(names: readonly string[]): Finding {
  const shown = names.slice(0, 5).map((name) => JSON.stringify(name.slice(0, 80)));
  const rest = names.length > shown.length ? ` and ${names.length - shown.length} more` : '';
  return finding('snapshot-other-files', 'info', `no snapshots, and passed over: ${shown.join(', ')}${rest}`);
}
