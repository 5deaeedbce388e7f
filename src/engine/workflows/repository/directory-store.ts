import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { InspectorError, UnreachableError } from '../../errors.ts';
import { makeDirectories } from '../../system/durable.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { syncDirectory } from '../../system/new-file.ts';
import { orElse } from '../../system/or-else.ts';
import { findDenial } from '../../system/denial.ts';
import type { Chunks, ListedObject, ObjectStore, Removal } from './object-store.ts';
import { SNAPSHOTS } from './record.ts';
import { isDiskFull } from '../../system/full-disk.ts';

/** Objects are written in this folder, and then renamed. */
export const UNFINISHED = 'unfinished';

/** A repository in a directory, which only its owner may read. */
export class DirectoryStore implements ObjectStore {
  constructor(readonly location: string) {}

  async *list(folder: string, after = ''): AsyncGenerator<ListedObject> {
    const directory = this.pathTo(folder);
    const names = (await this.unlessMissing(directory, fs.promises.readdir(directory))) ?? [];
    for (const name of names.map((own) => path.posix.join(folder, own)).sort()) {
      if (name <= after && !after.startsWith(`${name}/`)) continue;
      const stat = fs.statSync(this.pathTo(name), { throwIfNoEntry: false });
      if (stat?.isDirectory() === true) yield* this.list(name, after);
      else if (stat?.isFile() === true) yield { name, bytes: stat.size };
    }
  }

  async get(name: string): Promise<AsyncIterable<Uint8Array> | null> {
    const file = this.pathTo(name);
    return (await this.unlessMissing(file, fs.promises.open(file)))?.createReadStream() ?? null;
  }

  async put(name: string, content: Chunks): Promise<void> {
    const [file, aside] = [this.pathTo(name), this.pathTo(`${UNFINISHED}/${Date.now()}-${crypto.randomUUID()}`)];
    const makeDirectory = (directory: string, mode: number): void => {
      REAL_FILES.makeDirectory(directory, mode);
      this.handOver(directory);
    };
    try {
      makeDirectories({ ...REAL_FILES, makeDirectory }, path.dirname(aside), 0o700);
      await fs.promises.writeFile(aside, content, { flag: 'wx', mode: 0o600, flush: true });
      this.handOver(aside);
      makeDirectories({ ...REAL_FILES, makeDirectory }, path.dirname(file), 0o700);
      fs.renameSync(aside, file);
      syncDirectory(path.dirname(file));
    } catch (error) {
      orElse(() => fs.rmSync(aside), undefined);
      throw this.failure(file, error);
    }
  }

  async sync(name: string): Promise<void> {
    try {
      for (let entry = name; entry !== '.'; entry = path.dirname(entry))
        syncDirectory(this.pathTo(path.dirname(entry)));
    } catch (error) {
      throw this.failure(this.pathTo(name), error);
    }
  }

  async remove(names: readonly string[]): Promise<Removal> {
    for (const file of names.map((name) => this.pathTo(name))) await this.unlessMissing(file, fs.promises.unlink(file));
    // Only an empty folder can be removed. The folders at the top stay.
    for (const parent of new Set(names.map((name) => path.dirname(name))))
      for (let folder = parent; folder.includes('/'); folder = path.dirname(folder))
        orElse(() => fs.rmdirSync(this.pathTo(folder)), undefined);
    return { keepsVersions: false };
  }

  /** What root adds goes to the user who stores the backups, whose shipper could not read it otherwise. */
  private handOver(entry: string): void {
    const owner = process.getuid?.() === 0 ? REAL_FILES.facts(this.pathTo(SNAPSHOTS)) : null;
    // A network filesystem may not let root do that.
    if (owner !== null && owner.uid !== 0) orElse(() => fs.lchownSync(entry, owner.uid, owner.gid), undefined);
  }

  private pathTo(name: string): string {
    return path.resolve(this.location, name);
  }

  private unlessMissing<T>(file: string, call: Promise<T>): Promise<T | null> {
    return call.catch((error: unknown) => {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw this.failure(file, error);
    });
  }

  private failure(file: string, cause: unknown): unknown {
    const { code, syscall } = cause as NodeJS.ErrnoException;
    if (cause instanceof InspectorError || syscall === undefined) return cause;
    if (code === 'EACCES') return findDenial(cause);
    // A shipper tries again after this, also at its start, and the advice is that of a repository.
    return isDiskFull(cause)
      ? new UnreachableError(`the repository ${this.location} is full`, 'Make room, for example with snapshot prune')
      : new UnreachableError(
          `${file} cannot be used (${code})`,
          'Check that the repository is a directory, and is mounted',
          { cause },
        );
  }
}
