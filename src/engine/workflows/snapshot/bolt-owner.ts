import { CorruptDataError } from '../../errors.ts';
import { BoltFile } from '../../formats/bbolt/file.ts';
import type { FileSource } from '../../system/file-source.ts';

/** Whose a bbolt file is, by its buckets: several programs use the format, and each calls its files what it likes. */
export type BoltOwner = 'etcd' | 'vault' | 'raft-log' | 'other';

/** What cannot be read is held to etcd's rules, which say where it is broken. */
export function boltOwner(source: FileSource): BoltOwner {
  let names: string[];
  try {
    names = BoltFile.open(source).bucketNames();
  } catch (error) {
    if (error instanceof CorruptDataError) return 'etcd';
    throw error;
  }
  const has = (...wanted: string[]): boolean => wanted.every((name) => names.includes(name));
  if (has('key') || has('meta')) return 'etcd';
  if (has('data', 'config')) return 'vault';
  return has('logs', 'conf') ? 'raft-log' : 'other';
}
